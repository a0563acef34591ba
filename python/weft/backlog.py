"""backlog.py - holds requests and logins back while handlers keep the client from its socket.

    running --handlers have run for SLICE_S--> reading --nothing more has arrived--> running

Handlers normally start as their requests are read. A blocking handler would leave later requests in
the socket, where their deadlines pass unnoticed and each CANCEL is behind its request. So after a
slow slice nothing starts until the event loop has sent the responses and read all that has arrived.

1. Messages that follow a waiting request wait too, so that callbacks keep their order. Only CANCEL,
   STREAM_ACK and the messages that manage the connection overtake them.
2. Whatever waits counts against the window. The queue advances without any help from the node, so a
   full window cannot deadlock it.
3. When a connection ends, its requests are parked until the session resumes at the same node, and
   dropped if it does not. Its other messages are delivered at once, before the loss is reported.
4. An async handler may start in a later turn of the loop than its call, and may block too. Its task
   therefore checks again, and takes precedence over the queue."""

from __future__ import annotations

import asyncio
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable
from contextvars import copy_context
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

from .credit import Window
from .numbers import Kind
from .preemption import Usage, thread_usage, was_only_preempted
from .wire import Message, new_tuple

if TYPE_CHECKING:
    from .channel import Channel

SLICE_S = 0.005  # as Python's thread switch interval; enough for a window of trivial handlers
# After a slice this long, so many replies leave singly, or a fast handler's would wait while the
# next one blocks. They are few, so that a process which has paused only once soon batches again.
BLOCKED_S, EAGER_REPLIES = 0.012, 32
READ_TURNS_MAX = 64  # asyncio reads 256 KiB in a turn, so these cover a default window
WAKE_MAX = 64  # tasks per turn; if the first one blocks, the others have woken in vain
WORK = frozenset({Kind.REQUEST, Kind.AUTHENTICATE})  # the messages that start a handler
_REQUEST = int(Kind.REQUEST)


class _Waiting(NamedTuple):
    channel: Channel
    message: Message
    size: int
    read_at: float
    is_unconflated: bool


def _clock_of(loop: asyncio.AbstractEventLoop) -> Callable[[], float]:
    """Returns the loop's clock, without the cost of its wrapper. That of other loops, such as
    uvloop, stands still while a callback runs."""
    is_own = isinstance(loop, asyncio.BaseEventLoop) and (
        getattr(loop.time, "__func__", None) is not asyncio.BaseEventLoop.time)
    return loop.time if is_own else time.monotonic


class Backlog:
    """The received messages of a session that wait. Calls grant() when credit may be due."""

    def __init__(self, window: Window, grant: Callable[[], None]) -> None:
        self._loop = loop = asyncio.get_running_loop()
        self.clock = _clock_of(loop)
        self.now = 0.0  # when may_start() last read the clock
        # The client's own work and log lines do not belong to the handler that scheduled them.
        self._soon = partial(loop.call_soon, context=copy_context())
        self.is_active = False  # something waits, so later messages must wait too
        self.eager_replies = 0  # that are still to be sent singly
        self._window, self._grant = window, grant
        self._waiting: OrderedDict[Hashable, _Waiting] = OrderedDict()
        self._parked: dict[Hashable, _Waiting] = {}
        self._tasks: dict[object, asyncio.Future[None]] = {}  # that wait to start, oldest first
        self._resumed = asyncio.Event()  # wakes the tasks whose connection had ended
        self._slice_began: float | None = None
        # Sampled at the slice's second handler, which spares a lone request the system call.
        self._usage: Usage = None
        self._is_reading = False
        self._source: Channel | None = None  # of the last frame, until _read() has noticed it
        self._deferred: list[Callable[[], None]] | None = None  # a list while a frame is read

    # ---- the end of a turn ----

    def defer(self, callback: Callable[[], None]) -> None:
        """Calls back when the work at hand is done: in the loop's next turn, or at the end of the
        frame that is being read if no other follows. That saves a lone request a turn."""
        if self._deferred is None:
            self._soon(callback)
        else:
            self._deferred.append(callback)

    def begin_frame(self, channel: Channel) -> None:
        """Notes that a frame has arrived. end_frame() must follow its messages."""
        self._deferred = self._deferred or []
        if self._is_reading:
            self._source = channel

    def end_frame(self, channel: Channel) -> None:
        """Runs or schedules what the frame's messages have deferred."""
        deferred, self._deferred = self._deferred, None
        if deferred:
            is_last = not (self.is_active or channel.is_receiving())
            for callback in deferred:
                if is_last:
                    callback()
                else:
                    self._soon(callback)

    # ---- starting handlers ----

    def may_start(self) -> bool:
        """Returns whether a handler may start now. If not, the queue advances after reading."""
        if self._is_reading:
            return False
        self.now = now = self.clock()
        if self._slice_began is None:
            self._slice_began = now
            self._usage = None
            self.defer(self._end_slice)
        elif now - self._slice_began > SLICE_S:
            self._begin_reading()
            return False
        elif self._usage is None and self.clock is time.monotonic:
            self._usage = thread_usage()
        return True

    def may_start_task(self) -> bool:
        """Like may_start(), for an async handler. If not, its task must await its_turn()."""
        return not self._tasks and self.may_start()

    async def its_turn(self, channel: Channel) -> None:
        """Waits until the current task may start its handler for this channel."""
        while True:
            key = object()
            try:
                while channel.is_open:
                    self.is_active = True
                    self._tasks[key] = woken = self._loop.create_future()
                    await woken
                    if channel.is_open and self.may_start():
                        return
            finally:
                self._tasks.pop(key, None)
            await self._resumed.wait()
            self._begin_reading()

    def _end_slice(self) -> None:
        assert self._slice_began is not None
        length, self._slice_began = self.clock() - self._slice_began, None
        if length > BLOCKED_S and not was_only_preempted(self._usage, BLOCKED_S):
            self.eager_replies = EAGER_REPLIES
        if length > SLICE_S:
            self._begin_reading()

    def _begin_reading(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            # Scheduled callbacks run before the readers of their turn, so the first one is skipped.
            self._soon(self._soon, self._read, READ_TURNS_MAX)
            self._source = None

    def _read(self, turns: int) -> None:
        """Yields to the loop until a turn has brought no frame, and none is incomplete."""
        source, self._source = self._source, None
        if source is None and self._waiting:
            last = next(reversed(self._waiting.values())).channel
            source = last if last.is_receiving() else None
        if source is not None and turns:
            self._soon(self._read, turns - 1)
        else:
            self._is_reading = False
            self._advance()

    def _advance(self) -> None:
        """Wakes the oldest tasks, or else delivers messages until the slice ends."""
        if self._is_reading:
            return
        try:
            for woken in islice(self._tasks.values(), WAKE_MAX):
                if not woken.done():
                    woken.set_result(None)
            while self._waiting and not self._tasks and self.may_start():
                key, waiting = self._waiting.popitem(False)
                if waiting.channel.is_open:
                    self._deliver(waiting)
                else:
                    self._waiting[key] = waiting
                    self._waiting.move_to_end(key, last=False)
                    self.park(waiting.channel)
        finally:
            self.is_active = bool(self._waiting or self._tasks)
            if self.is_active and not self._is_reading:
                self._soon(self._advance)
        self._grant()

    def _deliver(self, waiting: _Waiting) -> None:
        channel, message, size, read_at, is_unconflated = waiting
        self._window.release(size)
        channel.deliver_late(message, read_at, is_unconflated)

    # ---- the queue ----

    def put(self, channel: Channel, message: Message) -> None:
        """Queues a message of the frame that the channel is reading."""
        kind, _, correlation, fields, body = message
        key: Hashable = channel, correlation
        if kind != _REQUEST or key in self._waiting or (self._parked and key in self._parked):
            key = object()
        size = len(fields) + len(body)
        self._window.hold(size)
        self._waiting[key] = new_tuple(_Waiting, (channel, message, size, channel.read_at,
                                                  channel.is_unconflated))
        self.is_active = True

    def cancel(self, work: tuple[Channel, int]) -> float | None:
        """Drops a request if it waits, and returns when it was read, or else None."""
        waiting = self._waiting.pop(work, None)
        if waiting is None:
            return None
        self._window.release(waiting.size)
        return waiting.read_at

    def lag(self) -> float:
        """Returns how long the oldest message has waited."""
        return self.clock() - next(iter(self._waiting.values())).read_at if self._waiting else 0

    def has_work(self, channel: Channel | None = None) -> bool:
        """Returns whether a request or login waits, by default of any channel."""
        return any(each.message.kind in WORK and channel in (None, each.channel)
                   for queue in (self._parked, self._waiting) for each in queue.values())

    def park(self, channel: Channel) -> None:
        """Parks the requests and logins of a connection that ends, and delivers the rest."""
        for key in [key for key, each in self._waiting.items() if each.channel is channel]:
            waiting = self._waiting.pop(key, None)  # a malformed message makes this reentrant
            if waiting is not None and waiting.message.kind in WORK:
                self._parked[key] = waiting
            elif waiting is not None:
                self._deliver(waiting)

    def resume(self) -> None:
        """Returns the parked messages and tasks to the front of the queue."""
        self._resumed.set()
        self._resumed.clear()
        if self._parked:
            self._waiting = OrderedDict({**self._parked, **self._waiting})
            self._parked, self.is_active = {}, True
            self._begin_reading()

    def drop_work(self, channel: Channel | None = None) -> None:
        """Drops the requests and logins that can no longer be answered, by default all."""
        for queue in (self._parked, self._waiting):
            for key, each in list(queue.items()):
                if each.message.kind in WORK and channel in (None, each.channel):
                    self._window.release(queue.pop(key).size)

    def abandon(self) -> None:
        """Leaves all messages to another process."""
        self._waiting.clear()
        self._parked.clear()
