"""eager.py - starts a task at once, instead of in the next turn of the event loop.

A handler that never waits then ends before the next request is read. It costs no turn of the loop,
and a burst of requests does not keep a task alive for each. Every handler still has a task of its
own, so asyncio.current_task(), timeouts and cancellation work as in any other."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Coroutine
from contextvars import copy_context
from typing import Any


def start_task(loop: asyncio.AbstractEventLoop, coroutine: Coroutine[Any, Any, None]
               ) -> asyncio.Task[None]:
    """Creates a task with a copy of the current context, and runs it until it first waits. It
    starts later if the program's task factory decides so, and in some cases under Python 3.11."""
    if loop.get_task_factory() is not None:
        return loop.create_task(coroutine)
    if sys.version_info >= (3, 12):
        return asyncio.Task(coroutine, loop=loop, eager_start=True)
    else:
        # Python 3.11 has no eager tasks, so take the first step out of the loop's queue and run it.
        # Other loops, such as uvloop, hide their queue, and no task can be entered inside another.
        ready: Any = getattr(loop, "_ready", ())
        context, first = copy_context(), len(ready)
        task = asyncio.Task(coroutine, loop=loop, context=context)  # type: ignore[call-arg]
        if asyncio.current_task(loop) is None:
            for at in range(first, len(ready)):  # other threads may have appended callbacks too
                if (step := ready[at])._context is context:
                    del ready[at]
                    step._run()
                    break
        return task
