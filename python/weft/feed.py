"""feed.py - hands what comes to a callback, one after the other. If the callback returns an
awaitable, the next one waits until that is done, and holds credit meanwhile.

The node merges updates of a topic that wait there. While the callback waits for an answer, updates
come that it has no time for, because they stand before the answer. Beyond the window they are
merged here, in the same way, unless the session's conflation is off.

Updates that the node marks as mergeable are merged as soon as the callback lags. While a callback
blocks the event loop, newer values collect in the socket, where nothing can merge them. So delivery
pauses for a moment after slow callbacks, and the client only reads."""

from __future__ import annotations

import asyncio
import inspect
from collections import deque
from collections.abc import Awaitable, Callable
from contextvars import copy_context
from dataclasses import dataclass
from time import monotonic
from typing import Any, Generic, Literal, Protocol, TypeVar, cast

from .callbacks import FAILURES, LOG, InContext, is_own_cancellation, must_be_callable
from .session import Session

FOR_LOOP = object()  # as a callback: none was named, so return an iterator. None is a mistake
# A callback that is this fast passes a whole window in 0.1 s, so it gets every update.
ALLOWANCE_S, LAG_S_MAX = 0.0001, 0.025
# A pause takes a tenth of the lag that causes it, up to the time for reading a window.
PAUSE_DIVISOR, PAUSE_S_MAX = 10, 0.02

Merging = Literal["never", "if_full", "if_slow"]  # when an update may be merged


class Mergeable(Protocol):
    """What can take the place of an earlier one that waits."""

    def merged(self, later: Any, is_gap: bool = True) -> Any:
        """Returns the later one, as it is told in the place of both."""


Item = TypeVar("Item")


@dataclass(slots=True)
class _Waiting(Generic[Item]):
    """One that waits, the bytes that it came in, and the topic that it can be merged by."""

    item: Item
    size: int
    topic: str
    merging: Merging
    has_spare_turn: bool = False  # the update after it was merged into an earlier position


class Feed(Generic[Item]):
    """What one callback is to get. If it fails, that is logged, and the next one comes. Each
    call starts from the context in which the feed was created."""

    def __init__(self, session: Session, callback: Callable[[Item], Any], name: str,
                 failed: Callable[[Item], None] = lambda _: None) -> None:
        must_be_callable(callback)
        self._failed, self._context = failed, copy_context()
        self._session, self._callback, self._name = session, callback, name
        self._queue: deque[_Waiting[Item]] = deque()
        self._last: dict[str, _Waiting[Item]] = {}  # of those that wait, each topic's last one
        self._task: asyncio.Task[None] | None = None
        self._lag = 0.0  # time in callbacks of mergeable updates, less an allowance for each
        self._called_at = 0.0  # when the last of these callbacks began
        self._is_slow = False  # mergeable updates merge, until the queue is empty
        self.is_mergeable = False  # the item that the callback has
        self.stopped: asyncio.Future[None] = session.loop.create_future()
        session.stops.add(self.stop)

    def put(self, item: Item, size: int, topic: str = "", merging: Merging = "if_full") -> None:
        """Adds one. size: the bytes that it came in; topic: what it can be merged by."""
        if self._task is not None:
            self._session.window.hold(size)
            if merging == "if_slow" and monotonic() - self._called_at > LAG_S_MAX:
                self._begin_merging()
            self._append(_Waiting(item, size, topic, merging))
            return
        waits_for = self._call(item, merging)
        if waits_for is not None or self._lag > LAG_S_MAX:
            self._session.window.hold(size)
            self._task = self._session.loop.create_task(self._work(waits_for, size))

    def merge(self, topic: str, item: Item) -> bool:
        """Merges an update into the last one of its topic that waits, if the window is full."""
        if topic not in self._last or not self._session.window.is_full():
            return False
        waiting = self._last[topic]  # other feeds have the same item, so it can't be changed
        if waiting.merging == "never":
            return False
        waiting.item, waiting.merging = cast(Mergeable, waiting.item).merged(item), "if_full"
        return True

    def _append(self, later: _Waiting[Item]) -> None:
        """Queues one, or merges it into the position of its topic's last one."""
        older = self._last.get(later.topic) if self._is_slow else None
        if older is not None and older.merging == later.merging == "if_slow":
            self._session.window.release(older.size)
            older.item = cast(Mergeable, older.item).merged(later.item, is_gap=False)
            older.size = later.size
            self._queue[-1].has_spare_turn = True
            return
        self._queue.append(later)
        if later.topic:
            self._last[later.topic] = later

    def _pop(self) -> _Waiting[Item]:
        first = self._queue.popleft()
        if self._last.get(first.topic) is first:
            del self._last[first.topic]
        if first.has_spare_turn:
            self._use_spare_turn()
        return first

    def _use_spare_turn(self) -> None:
        """Moves the oldest mergeable update that is the only one of its topic to the front."""
        passed: set[str] = set()
        for at, each in enumerate(self._queue):
            if (each.merging == "if_slow" and each.topic not in passed
                    and self._last.get(each.topic) is each):
                each.has_spare_turn = False
                del self._queue[at]
                self._queue.appendleft(each)
                return
            passed.add(each.topic or getattr(each.item, "path", ""))  # messages have no `topic`

    def _begin_merging(self) -> None:
        if self._is_slow:
            return
        waiting, self._queue, self._last, self._is_slow = self._queue, deque(), {}, True
        for each in waiting:
            self._append(each)

    def _add_lag(self) -> None:
        lag = self._lag + monotonic() - self._called_at - ALLOWANCE_S
        self._lag = lag if lag > 0 else 0.0

    async def _pause(self) -> None:
        """Lets the client read. Repeats that once if other code has blocked the loop meanwhile."""
        pause, self._lag = min(self._lag / PAUSE_DIVISOR, PAUSE_S_MAX), 0.0
        self._begin_merging()
        self._session.grant()
        for _ in range(2):
            due = monotonic() + pause
            if not self._session.closed.done():  # a loop would end before its last value
                await asyncio.wait([self._session.closed], timeout=pause)
            if monotonic() - due < LAG_S_MAX:
                break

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
        self._is_slow = False

    def _call(self, item: Item, merging: Merging) -> Awaitable[Any] | None:
        self.is_mergeable = merging == "if_slow"
        if self.is_mergeable:
            self._called_at = monotonic()
        context = self._context.copy()
        try:
            result = context.run(self._callback, item)
        except FAILURES:
            context.run(self._report, item)
            result = None
        if result is not None and inspect.isawaitable(result):
            return InContext(context, self._finish(result, item))
        if self.is_mergeable:
            self._add_lag()
        return None

    async def _finish(self, result: Awaitable[Any], item: Item) -> None:
        try:
            await result
        except FAILURES as why:
            if is_own_cancellation(why):
                raise
            self._report(item)

    def _report(self, item: Item) -> None:
        LOG.exception("the callback of %s failed", self._name)
        self._failed(item)

    async def _work(self, waits_for: Awaitable[Any] | None, size: int) -> None:
        try:
            while True:
                try:
                    if waits_for is not None:
                        await waits_for
                finally:
                    self._session.release(size)
                if self.is_mergeable and waits_for is not None:
                    self._add_lag()
                if self._lag > LAG_S_MAX:
                    await self._pause()
                if not self._queue:
                    break
                waiting = self._pop()
                size = waiting.size
                waits_for = self._call(waiting.item, waiting.merging)
        finally:
            self._task = None
            self._clear()  # else the next one would overtake these, if the task was cancelled
