"""slots.py - a handler's `concurrency`: how many of its calls run at once, and which one is next.

A node enforces the number too, but it sends requests ahead, it does not count those that are
addressed to the session, and during a move two nodes send requests."""

from __future__ import annotations

import asyncio
import inspect
from collections import OrderedDict
from collections.abc import Callable
from typing import Any

from .errors import Error
from .numbers import Code

SLOTS_MAX = 65535


def check_concurrency(concurrency: object) -> None:
    """Raises Error INVALID_ARGUMENT unless it is a number of slots, or 0 for no limit."""
    if (not isinstance(concurrency, int) or isinstance(concurrency, bool) or
            not 0 <= concurrency <= SLOTS_MAX):
        raise Error(Code.INVALID_ARGUMENT, f"concurrency is {concurrency!r:.60}, but must be an "
                    f"integer from 1 to {SLOTS_MAX}, or 0 for no limit")


class Slots:
    """A FIFO semaphore. Unlike asyncio's, it can be resized, and can take a slot back from a task
    that ignores its cancellation."""

    def __init__(self) -> None:
        self.report: Callable[[], None] = lambda: None  # see occupancy.py
        self.stopped_at: float | None = None  # when its handler was unregistered
        self._count = 0
        self._holders: set[object] = set()
        self._waiting: OrderedDict[object, asyncio.Future[None]] = OrderedDict()

    def resize(self, count: int) -> None:
        """Sets the number of slots. Holders beyond it keep theirs."""
        self._count = count
        self._admit()

    def is_full(self) -> bool:
        """Returns whether a further holder would have to wait."""
        return len(self._holders) >= self._count

    async def acquire(self, holder: object) -> None:
        """Waits for a slot. release() must follow, even if this is cancelled."""
        if len(self._holders) < self._count:
            self._holders.add(holder)
        else:
            self._waiting[holder] = admitted = asyncio.get_running_loop().create_future()
            await admitted

    def release(self, holder: object) -> None:
        """Frees the holder's slot or its place in the queue, if it has one."""
        self._holders.discard(holder)
        self._waiting.pop(holder, None)
        self._admit()

    def _admit(self) -> None:
        while self._waiting and len(self._holders) < self._count:
            holder, admitted = self._waiting.popitem(last=False)
            if not admitted.cancelled():
                self._holders.add(holder)
                admitted.set_result(None)


async def call_when_awaited(handler: Callable[[Any], Any], incoming: Any) -> Any:
    """Defers the call of a handler with `concurrency` until it has a slot, because a plain function
    may start its work at once, as one that returns a future does."""
    result = handler(incoming)
    return await result if inspect.isawaitable(result) else result
