"""feed.py - hands what comes to a callback, one after the other. If the callback returns an
awaitable, the next one waits until that is done, and holds credit meanwhile.

The node merges updates of a topic that wait there. While the callback waits for an answer, updates
come that it has no time for, because they stand before the answer. Beyond the window they are
merged here, in the same way."""

from __future__ import annotations

import asyncio
import inspect
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, Protocol, TypeVar, cast

from .callbacks import FAILURES, LOG, Stop, is_own_cancellation, must_be_callable
from .numbers import Reason
from .session import Session

FOR_LOOP = object()  # as a callback: none was named, so iterate() it. None would be a mistake


class Mergeable(Protocol):
    """What can take the place of an earlier one that waits."""

    def merged(self, later: Any) -> Any:
        """Returns the later one, as it is told in the place of both."""


Item = TypeVar("Item")


@dataclass(slots=True)
class _Waiting(Generic[Item]):
    """One that waits, the bytes that it came in, and the topic that it can be merged by."""

    item: Item
    size: int
    topic: str


class Feed(Generic[Item]):
    """What one callback is to get. If it fails, that is logged, and the next one comes."""

    def __init__(self, session: Session, callback: Callable[[Item], Any], name: str,
                 failed: Callable[[Item], None] = lambda _: None) -> None:
        must_be_callable(callback)
        self._failed = failed
        self._session, self._callback, self._name = session, callback, name
        self._queue: deque[_Waiting[Item]] = deque()
        self._last: dict[str, _Waiting[Item]] = {}  # of those that wait, each topic's last one
        self._task: asyncio.Task[None] | None = None
        self.stopped: asyncio.Future[None] = session.loop.create_future()
        session.stops.add(self.stop)

    def put(self, item: Item, size: int, topic: str = "") -> None:
        """Adds one. size: the bytes that it came in; topic: what it can be merged by."""
        if self._task is not None:
            self._session.window.hold(size)
            self._queue.append(_Waiting(item, size, topic))
            if topic:
                self._last[topic] = self._queue[-1]
            return
        waits_for = self._call(item)
        if waits_for is not None:
            self._session.window.hold(size)
            self._task = self._session.loop.create_task(self._work(waits_for, item, size))

    def merge(self, topic: str, item: Item) -> bool:
        """Merges an update into the last one of its topic that waits, if the window is full."""
        if topic not in self._last or not self._session.window.is_full():
            return False
        waiting = self._last[topic]  # other feeds have the same item, so it can't be changed
        waiting.item = cast(Mergeable, waiting.item).merged(item)
        return True

    async def done(self) -> None:
        """Waits until the callback has finished with all that has come."""
        if self._task is not None:
            await asyncio.wait([self._task])

    def is_empty(self) -> bool:
        """Whether nothing waits for the callback."""
        return not self._queue

    def backlog(self) -> int:
        """Returns how many items the callback has yet to finish."""
        return len(self._queue) + (self._task is not None)

    def is_current(self) -> bool:
        """Whether the caller is the callback itself."""
        return self._task is not None and self._task is asyncio.current_task()

    def stop(self) -> None:
        """Ends it. The callback is cancelled if it is at work."""
        self._session.stops.discard(self.stop)
        if not self.stopped.done():
            self.stopped.set_result(None)
        if self._task is not None and self._task is not asyncio.current_task():
            self._session.cancel(self._task)
        self._clear()

    def _clear(self) -> None:
        while self._queue:
            self._session.window.release(self._queue.popleft().size)
        self._last.clear()

    def _call(self, item: Item) -> Awaitable[Any] | None:
        try:
            result = self._callback(item)
        except FAILURES:
            self._report(item)
            return None
        return result if result is not None and inspect.isawaitable(result) else None

    def _report(self, item: Item) -> None:
        LOG.exception("the callback of %s failed", self._name)
        self._failed(item)

    async def _work(self, waits_for: Awaitable[Any] | None, item: Item, size: int) -> None:
        try:
            while True:
                try:
                    if waits_for is not None:
                        await waits_for
                except FAILURES as why:
                    if is_own_cancellation(why):
                        raise
                    self._report(item)
                finally:
                    self._session.release(size)
                if not self._queue:
                    break
                waiting = self._queue.popleft()
                if self._last.get(waiting.topic) is waiting:
                    del self._last[waiting.topic]
                item, size = waiting.item, waiting.size
                waits_for = self._call(item)
        finally:
            self._task = None
            self._clear()  # else the next one would overtake these, if the task was cancelled


Begin = Callable[[Callable[[Item], Any]], Awaitable[tuple[Feed[Item], Stop]]]


async def iterate(session: Session, begin: Begin[Item], is_last: Callable[[Item], bool],
                  is_acknowledged: bool = False) -> AsyncGenerator[Item, None]:
    """Yields what a callback would get, until the loop is left, or the session or the feed ends.
    begin(callback) returns the callback's feed, and what ends it.
    is_acknowledged: the callback finishes only when the loop's body has"""
    waiting: asyncio.Queue[Item] = asyncio.Queue(1)

    async def put_and_wait(item: Item) -> None:
        await waiting.put(item)
        await waiting.join()

    feed, end = await begin(put_and_wait if is_acknowledged else waiting.put)
    closed, stopped, is_over = session.closed, feed.stopped, False
    try:
        while not is_over:
            following = asyncio.ensure_future(waiting.get())
            try:
                await asyncio.wait((following, closed, stopped),
                                   return_when=asyncio.FIRST_COMPLETED)
            finally:
                is_over = not following.done()
                following.cancel()
            if not is_over:
                item = following.result()
                yield item
                waiting.task_done()
                is_over = is_last(item)
    finally:
        await end()
    if closed.done() and closed.result().reason != Reason.CLOSED_BY_CLIENT:
        session.check()  # raises why
