"""nested.py - passes a request's deadline and cancellation on to the requests that its handler
makes, through any client. That ends when the handler has returned or raised."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from math import ceil

from .channel import Channel
from .errors import Error
from .numbers import Code, Kind

_CANCELLED = "the request that its handler serves was cancelled or has expired"
_ANSWERED = "the handler that opened it has ended; use parent=None for a lasting stream"


class Parent:
    """An incoming request, as its children see it. It holds no value, because the contexts of
    background tasks keep it alive."""

    __slots__ = ("work", "deadline", "clock", "is_open", "is_cancelled", "_children")

    def __init__(self, work: tuple[Channel, int], deadline: float, clock: Callable[[], float]
                 ) -> None:
        self.work, self.deadline, self.clock = work, deadline, clock
        self.is_open = True  # its handler has not ended
        self.is_cancelled = False
        self._children: dict[tuple[Channel, int], bool] | None = None  # True: a stream

    def left(self) -> float:
        """Returns the seconds until its deadline."""
        return self.deadline - self.clock()

    def inherit(self, channel: Channel, timeout: float) -> tuple[float, int]:
        """Returns the timeout and the field `parent` of a child on this channel. Raises Error if
        nobody waits for the result any more."""
        left = self.left()
        if left <= 0 or self.is_cancelled:
            raise Error(Code.TIMEOUT if left <= 0 else Code.CANCELLED, _CANCELLED, is_sent=False)
        if left < timeout:
            timeout = (ceil(left * 1000) + 0.5) / 1000  # the wire has whole milliseconds, and no 0
        return timeout, self.work[1] if channel is self.work[0] else 0

    @contextmanager
    def adopt(self, channel: Channel, number: int, is_stream: bool = False) -> Iterator[None]:
        """Makes a request in flight its child."""
        if self._children is None:
            self._children = {}
        self._children[channel, number] = is_stream
        try:
            yield
        finally:
            del self._children[channel, number]

    def cancel(self) -> None:
        """Cancels its children, unless its handler has ended."""
        if not self.is_open or self.is_cancelled:
            return
        self.is_cancelled = True
        self._cancel_children(list(self._children or ()), _CANCELLED)

    def close(self) -> None:
        """Its handler has ended. Streams are cancelled, because no deadline would end them."""
        self.is_open = False
        if self._children:
            self._cancel_children([child for child, is_stream in list(self._children.items())
                                   if is_stream], _ANSWERED)

    def _cancel_children(self, children: list[tuple[Channel, int]], why: str) -> None:
        for channel, number in children:
            if channel.loop is self.work[0].loop:
                _cancel_child(channel, number, why)
            else:
                with suppress(RuntimeError):  # that loop has closed
                    channel.loop.call_soon_threadsafe(_cancel_child, channel, number, why)


def _cancel_child(channel: Channel, number: int, why: str) -> None:
    if channel.has_call(number):
        abandon(channel, number)
        channel.end_call(number, Code.CANCELLED, why)


def abandon(channel: Channel, number: int) -> None:
    """Cancels a request at the node, or keeps it from being sent."""
    channel.outbox.end(number)
    channel.say(Kind.CANCEL, number=number)


# The request that the current handler serves.
PARENT: ContextVar[Parent | None] = ContextVar("weft_parent", default=None)
