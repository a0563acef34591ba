"""callbacks.py - calls what the program gave. A callback that fails is logged, and ends nothing.

Each call runs in its own copy of the context in which its callback was registered. All messages are
read in one context, so a context variable that one call sets, such as its user, would otherwise be
seen by the calls after it."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextvars import Context
from typing import Any

from .errors import Error
from .numbers import Code

Stop = Callable[[], Awaitable[None]]  # ends what a call has begun

LOG = logging.getLogger("weft")

_NOTIFYING: set[asyncio.Future[None]] = set()  # async callbacks of the options that are at work

# What a program's callback can fail with. It ends with CancelledError, which is no Exception, if a
# task that it waits for was cancelled.
FAILURES = (Exception, asyncio.CancelledError)


def is_own_cancellation(why: BaseException) -> bool:
    """Tells whether the current task was cancelled. If not, a CancelledError came out of what the
    task waited for."""
    task = asyncio.current_task()
    return isinstance(why, asyncio.CancelledError) and task is not None and task.cancelling() > 0


def must_be_callable(callback: object) -> None:
    """Raises Error for a callback that is none: else that showed only when something comes."""
    if not callable(callback):
        raise Error(Code.INVALID_ARGUMENT, f"the callback is {callback!r}, which can't be called")


class InContext(Generator[Any, Any, None]):
    """Awaits a coroutine in another context than that of the current task. Unlike a task of its
    own, that takes no turn of the event loop, and the coroutine stays part of the current task."""

    __slots__ = ("_context", "_coroutine")

    def __init__(self, context: Context, coroutine: Coroutine[Any, Any, None]) -> None:
        self._context, self._coroutine = context, coroutine

    def __await__(self) -> Generator[Any, Any, None]:
        return self

    def __next__(self) -> Any:
        return self._context.run(self._coroutine.send, None)

    def send(self, value: Any) -> Any:
        return self._context.run(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._context.run(self._coroutine.throw, *error)

    def close(self) -> None:
        self._context.run(self._coroutine.close)


def notify(context: Context, callback: Callable[[Any], Any] | None, what: Any) -> None:
    """Calls a callback of the options in a copy of the context. Its failure is only logged."""
    if callback is not None:
        context.copy().run(_notify, callback, what)


def _notify(callback: Callable[[Any], Any], what: Any) -> None:
    try:
        result = callback(what)
        if inspect.isawaitable(result):
            task = asyncio.ensure_future(_finish(result))
            _NOTIFYING.add(task)  # asyncio itself may drop a task
            task.add_done_callback(_NOTIFYING.discard)
    except FAILURES:
        LOG.exception("a callback in the options failed")


async def _finish(waits_for: Awaitable[Any]) -> None:
    try:
        await waits_for
    except FAILURES as why:
        if is_own_cancellation(why):
            raise
        LOG.exception("a callback in the options failed")
