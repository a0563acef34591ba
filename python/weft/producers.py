"""producers.py - the handler's side of a streamed response: takes pieces from a generator, and
sends them as the caller's window permits.

1. A piece is taken first and then waits for room, so that its production overlaps the round trip.
2. Pieces wait in a batch only until the generator suspends. One that blocks the loop instead cannot
   be foreseen, so after a blocking step its next few pieces are sent singly.
3. A generator that never suspends yields the loop every TURN_S.
4. Nothing is sent for a cancelled job, because the channel's next node reuses its number."""

from __future__ import annotations

import asyncio
import math
import struct
from collections.abc import AsyncIterable, Callable, Iterator
from typing import Any

from . import wire
from .channel import Channel
from .errors import Error
from .jobs import Job, Jobs
from .nested import Parent
from .numbers import Kind
from .responses import TEXT_BYTES
from .session import Session
from .values import value_encode
from .wire import Message

BATCH_BYTES = 16 * 1024  # no piece joins a message that would then be longer
TURN_S = 0.001  # about a default window of small pieces; a longer step counts as blocking
EAGER_PIECES = 8  # few, because a process that was merely preempted looks blocked too
# A timer runs after the readers of its turn. With sleep(0), the generator would go first again.
_AFTER_READERS_S = 1e-9
_LENGTH = struct.Struct("<I")
_OUTCOME_BYTES = len(wire.encode("response", {"outcome": 0}))

# Encodes the response's headers. Raises Error if they are invalid, or too large beside this body.
EncodeHeaders = Callable[[bytes], bytes]


class StreamFailure(Exception):
    """The library has ended a handler's stream. Its text is complete without a traceback."""


def is_stream(value: object) -> bool:
    """Returns whether a handler's result is a stream. A list is not: it is a JSON value."""
    return isinstance(value, (AsyncIterable, Iterator))


class Producers:
    """The streams that a client's handlers send."""

    def __init__(self, session: Session, jobs: Jobs) -> None:
        self.session, self.jobs = session, jobs
        self._blocked = 0  # producers that wait for room
        self._expected_until = 0.0
        session.receivers[Kind.STREAM_ACK] = self._acknowledged

    async def run(self, parent: Parent, path: str, pieces: Any, headers: EncodeHeaders) -> None:
        """Sends all pieces of a request's stream, and closes their iterator in any case."""
        is_async = isinstance(pieces, AsyncIterable)
        iterator: Any = aiter(pieces) if is_async else pieces
        try:
            job = self.jobs.get(parent.work)
            if job is None or job.parent is not parent:  # the handler has ignored its cancellation
                raise asyncio.CancelledError
            job.producer = producer = Producer(self, job, path, headers, is_async)
            await producer.send_all(iterator, is_async)
        finally:
            if is_async and hasattr(iterator, "aclose"):
                await iterator.aclose()
            elif not is_async and hasattr(iterator, "close"):
                iterator.close()

    async def wait_for_ack(self, room: asyncio.Future[None], gap: float) -> None:
        """Waits for room. The acknowledgement comes behind all that the node holds for this
        session, so it gets extra credit, as the answer to a call does. That ends after `gap`, or a
        paused caller would suspend the backpressure on the worker's subscriptions."""
        session = self.session
        self._blocked += 1
        self._expected_until = max(self._expected_until, session.loop.time() + gap)
        session.window.waiters.add(self._is_expecting)
        if session.window.held:
            session.grant()
        try:
            await room
        finally:
            self._blocked -= 1
            if not self._blocked:
                session.window.waiters.discard(self._is_expecting)

    def _is_expecting(self) -> bool:
        return self.session.loop.time() < self._expected_until

    def _acknowledged(self, channel: Channel, message: Message) -> None:
        job = self.jobs.get((channel, message.correlation))
        if job is not None and job.producer is not None:
            job.producer.acknowledge(wire.decode("stream_ack", message.fields).get("consumed", 0))


class Producer:
    """One stream. Raises StreamFailure if its request does not take one."""

    def __init__(self, producers: Producers, job: Job, path: str, headers: EncodeHeaders,
                 is_async: bool) -> None:
        fields = wire.decode("request", job.fields)
        if not fields.get("window"):
            raise StreamFailure(f"the handler of {path} streams its response; call it with "
                                "stream() instead of request()")
        session = producers.session
        self.offset = 0  # after the last message that was sent
        self._producers, self._job, self._path, self._headers = producers, job, path, headers
        self._window: int = fields["window"]
        self._gap: float = fields.get("gap_ms", math.inf) / 1000
        self._limit = self._window  # a piece may begin only below this offset
        self._room: asyncio.Future[None] | None = None  # while it waits for that
        self._batch = bytearray()
        self._type = 0  # of the batch's pieces
        self._batch_max = min(BATCH_BYTES, session.message_bytes_max // 2)
        self._eager = 0 if is_async else EAGER_PIECES  # pieces that are still to be sent singly
        self._clock = session.backlog.clock
        self._turn_ends: float | None = None  # None: it has not run in this turn of the loop
        self._stepped_at = 0.0  # when the generator was last resumed in this turn

    async def send_all(self, iterator: Any, is_async: bool) -> None:
        """Sends the pieces. If the iterator raises, those that it has yielded are still sent."""
        self._begin_turn()
        try:
            if is_async:
                async for value in _Unwrapped(iterator):
                    if (piece := self._offer(value)) is not None:
                        await self._put(*piece)
            else:
                for value in iterator:
                    if (piece := self._offer(value)) is not None:
                        await self._put(*piece)
        finally:
            self._send_batch()

    def _offer(self, value: Any) -> tuple[int, bytes] | None:
        """Adds a piece to the open batch, or returns it encoded if that takes more."""
        try:
            piece = kind, body = value_encode(value)
        except Error as why:
            raise self._unsendable(why) from None
        now, batch = self._clock(), self._batch
        if self._turn_ends is None:
            return piece
        if now > self._turn_ends:
            if now - self._stepped_at > TURN_S:
                self._eager = EAGER_PIECES
            return piece
        size = len(batch)
        if (not size or kind != self._type or self.offset + size >= self._limit or
                size + _LENGTH.size + len(body) > self._batch_max):
            return piece
        batch += _LENGTH.pack(len(body))
        batch += body
        self._stepped_at = now
        return None

    async def _put(self, kind: int, body: bytes) -> None:
        """Begins a new batch with this piece, once the window has room."""
        try:
            headers = self._headers(body) if not self.offset else b""
            self._producers.session.check_size(len(body) + TEXT_BYTES)
        except Error as why:
            raise self._unsendable(why) from None
        channel = self._job.work[0]
        if self._batch:
            self._send_batch()
            channel.flush()
        while self._is_live() and self.offset >= self._limit:
            self._room = channel.loop.create_future()
            await self._producers.wait_for_ack(self._room, self._gap)
        if not self._is_live():
            raise asyncio.CancelledError
        self._type = kind
        if self._eager or not self.offset or len(body) > self._batch_max // 2:
            self._eager = max(self._eager - 1, 0)
            self._send(_LENGTH.pack(len(body)) + body, headers)
            channel.flush()
        else:
            self._batch += _LENGTH.pack(len(body)) + body
        if self._turn_ends is not None and self._clock() > self._turn_ends:
            await asyncio.sleep(_AFTER_READERS_S)
        self._begin_turn()

    def _begin_turn(self) -> None:
        """Notes that the generator is about to run."""
        self._stepped_at = self._clock()
        if self._turn_ends is None:
            self._turn_ends = self._stepped_at + TURN_S
            self._job.work[0].loop.call_soon(self._end_turn)

    def _end_turn(self) -> None:
        self._turn_ends = None
        self._send_batch()

    def _is_live(self) -> bool:
        return self._producers.jobs.get(self._job.work) is self._job

    def _send_batch(self) -> None:
        if self._batch:
            self._send(bytes(self._batch))
            self._batch.clear()

    def _send(self, body: bytes, headers: bytes = b"") -> None:
        if not self._is_live():
            return
        channel, number = self._job.work
        fields = wire.encode("stream_data", {"type": self._type, "offset": self.offset,
                                             "headers": headers})
        channel.reply(Kind.STREAM_DATA, fields, body, number)
        if not self.offset:
            self._producers.jobs.drop_deadline(self._job)
        self.offset += len(body) + wire.STREAM_MESSAGE_BYTES

    def acknowledge(self, consumed: int) -> None:
        """Moves the window."""
        self._limit = max(self._limit, min(consumed, self.offset) + self._window)
        if self._room is not None and not self._room.done() and self.offset < self._limit:
            self._room.set_result(None)

    def end_fields(self) -> bytes:
        """Encodes `is_stream` and `offset`, which are the last fields of a response."""
        return wire.encode("response", {"outcome": 0, "is_stream": True,
                                        "offset": self.offset})[_OUTCOME_BYTES:]

    def _unsendable(self, why: Error) -> StreamFailure:
        return StreamFailure(f"the handler of {self._path} has yielded a piece that can't be sent: "
                             f"{why.text}")


class _Unwrapped:
    """Gives `async for` an iterator that may lack __aiter__."""

    def __init__(self, iterator: Any) -> None:
        self._iterator = iterator

    def __aiter__(self) -> Any:
        return self._iterator
