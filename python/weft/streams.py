"""streams.py - the caller's side of a streamed response.

    _Loop --> Stream --> Reader <-- its task, its timer and the channel

The request runs in a task, so that `around_request` can surround it without its context reaching
the body of the loop. Nothing in the library refers to a Stream or a _Loop. Python therefore drops
the _Loop as soon as its `async for` is left, which is the only sign of a `break`.

1. Messages wait undecoded in the reader, outside the session's window, so a slow loop delays
   nothing else. The stream's own window bounds them.
2. The iteration ends normally only after an OK whose offset is the expected one. Any other end,
   including the program's own, raises on every further attempt to take a piece."""

from __future__ import annotations

import asyncio
import math
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import nullcontext, suppress
from contextvars import copy_context
from typing import Any

from . import wire
from .channel import Channel
from .emit_fields import Header
from .errors import Error
from .nested import Parent, abandon
from .numbers import Code, Kind
from .responses import headers_of, success_of
from .session import GRACE_S, SWEEP_S, Session
from .values import value_decode
from .wire import Message

WINDOW_BYTES, WINDOW_BYTES_MAX = 64 * 1024, 4 * 1024 * 1024
TOTAL_S_MAX = (2 ** 32 - 1) // 1000
_LOST = "some of its messages were lost while the connection was down"


def stream_fields(window: object, total: float) -> dict[str, int]:
    """Returns the fields of a REQUEST that takes a stream. Raises Error, which names the option."""
    if not isinstance(window, int) or isinstance(window, bool) or \
            not 1 <= window <= WINDOW_BYTES_MAX:
        raise Error(Code.INVALID_ARGUMENT, f"window is {window!r:.60}, but must be a number of "
                    f"bytes from 1 to {WINDOW_BYTES_MAX}")
    if total == math.inf:
        total = 0
    if not 0 <= total <= TOTAL_S_MAX:
        raise Error(Code.INVALID_ARGUMENT, f"total_timeout is {total:g} s, but must be at most "
                    f"{TOTAL_S_MAX} s, or 0 for no limit")
    return {"window": window, "total_ms": math.ceil(total * 1000)}


class Reader:
    """The state of one stream. run(reader) calls attempt() until it is served, then finish()."""

    def __init__(self, session: Session, run: Callable[[Reader], Awaitable[None]], window: int,
                 total: float) -> None:
        self.headers: tuple[Header, ...] = ()
        self._session, self._run, self._context = session, run, copy_context()
        self._window, self._total = window, total or math.inf
        self._task: asyncio.Task[None] | None = None
        self._is_over = False  # nothing more arrives, and `around_request` has returned
        self._failure: BaseException | None = None
        self._waiters: list[asyncio.Future[None]] = []
        # What has arrived:
        self._messages: deque[tuple[int, bytes]] = deque()  # the type and body of each
        self._pieces: list[bytes] = []  # the rest of the current message, last piece first
        self._type = 0  # of these
        self._count = 0  # pieces of the current message and all earlier ones
        self._is_cut = False  # the handler has sent pieces, even if none has arrived
        self._received = self._opened = self._acknowledged = 0  # offsets
        # The attempt in flight:
        self._channel: Channel = session.here
        self._number = self._skips = 0
        self._answer: asyncio.Future[Message] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._gap = self._piece_due = self._end_due = math.inf

    # ---- the program's side ----

    def start(self) -> None:
        """Sends the request, unless that is done."""
        if self._task is None and not self._is_over:
            self._session.check()
            self._task = self._session.loop.create_task(self._request(), context=self._context)
            self._task.add_done_callback(self._ended)

    async def take(self, is_loop: bool = False) -> Any:
        """Returns the next piece. A cancelled call loses nothing, and can be repeated. That of a
        loop stops the stream, because a traceback can keep a comprehension's iterator alive."""
        while not self._pieces:
            self._session.check_loop()
            if self._messages:
                self._open_message()
            elif self._is_over:
                raise self._error()
            else:
                try:
                    await self._wait()
                except asyncio.CancelledError:
                    if is_loop:
                        self.stop()
                    raise
        piece = self._pieces.pop()
        if not self._pieces:
            self._acknowledge()
        return value_decode(self._type, piece)

    async def wait_for_first(self) -> None:
        """Waits until the first piece or the end has arrived. Raises a failure before a piece."""
        try:
            while not (self._pieces or self._messages or self._is_over):
                await self._wait()
        except asyncio.CancelledError:
            self.stop()
            raise
        if self._failure is not None and not (self._pieces or self._messages):
            raise self._error()

    def _open_message(self) -> None:
        self._type, body = self._messages.popleft()
        try:
            self._pieces = wire.stream_pieces(body)[::-1]
        except wire.Malformed as why:
            self.stop(Error(Code.INVALID_MESSAGE, str(why)))
        self._count += len(self._pieces)
        self._opened += len(body) + wire.STREAM_MESSAGE_BYTES

    def _acknowledge(self) -> None:
        """Sends STREAM_ACK if it is due. It leaves at once, because the loop's body may block."""
        if (2 * (self._opened - self._acknowledged) >= self._window and
                self._answer is not None and not self._answer.done()):
            self._acknowledged = self._opened
            fields = wire.encode("stream_ack", {"consumed": self._opened})
            self._channel.say(Kind.STREAM_ACK, fields, number=self._number)
            self._channel.flush()

    async def _wait(self) -> None:
        self.start()
        session = self._session
        if self._received and not self._waiters:
            self._piece_due = session.loop.time() + self._gap + GRACE_S
        self._waiters.append(waiter := session.loop.create_future())
        if session.window.held:
            session.grant()
        try:
            await waiter
        finally:
            self._waiters.remove(waiter)

    def _is_waiting(self) -> bool:
        return bool(self._waiters) and not self._messages

    def _wake(self) -> None:
        for waiter in self._waiters:
            if not waiter.done():
                waiter.set_result(None)

    def _error(self) -> BaseException:
        """Returns what ends the iteration."""
        why = self._failure
        if why is None:
            return StopAsyncIteration()
        if isinstance(why, Error) and (self._is_cut or self._count):
            error = Error(why.code, f"the stream is incomplete after {self._count} pieces: "
                          f"{why.text}")
            error.incomplete = error.may_have_run = True
            error.headers, error.app_code = why.headers or self.headers, why.app_code
            return error
        return why

    def stop(self, why: Error | None = None) -> None:
        """Drops the remaining pieces and cancels the request, unless the stream was read to its
        end. The garbage collector may call it in any thread, and in the middle of anything."""
        if self._is_over and not self._pieces and not self._messages and why is None:
            return
        self._failure = why or Error(Code.CANCELLED, "the program has left the stream",
                                     is_sent=self._task is not None)
        self._is_over = True
        self._count -= len(self._pieces)
        self._pieces, self._messages = [], deque()
        if self._task is not None and not self._task.done():
            with suppress(RuntimeError):  # the loop has closed
                self._session.loop.call_soon_threadsafe(self._task.cancel)

    async def close(self) -> None:
        """Like stop(), and waits until the cancellation is queued."""
        self._session.check_loop()
        self.stop()
        if self._task is not None and not self._task.done():
            await asyncio.wait([self._task])

    # ---- the request ----

    async def _request(self) -> None:
        if not self._is_over:
            await self._run(self)

    def _ended(self, task: asyncio.Task[None]) -> None:
        failure = Error(Code.CANCELLED, "the task of its request was cancelled") \
            if task.cancelled() else task.exception()
        if not self._is_over:
            self._is_over, self._failure = True, failure
        del self._run  # it holds the request's value
        self._wake()

    async def attempt(self, encode: Callable[..., bytes], body: bytes, timeout: float,
                      parent: Parent | None, spent: float) -> Message:
        """Sends the request and returns its final answer. Raises Error instead if that is a failure
        after a piece, so that nothing retries it.
        spent: seconds that earlier attempts have taken. The node gets the whole timeout, because
            that also limits each gap"""
        session, correlation = self._session, 0
        self._channel = channel = session.here
        if parent is not None and not parent.is_open:
            parent = None
        first = timeout - spent
        if parent is not None:
            timeout, correlation = parent.inherit(channel, timeout)
            first = min(first, timeout)
        fields = encode(timeout, parent=correlation)
        session.check(len(fields) + len(body))
        self._number, self._skips, self._gap = session.number(), channel.skips, timeout
        answered: asyncio.Future[Message] = session.loop.create_future()
        self._answer = answered
        channel.streams[self._number] = self._receive
        channel.say(Kind.REQUEST, fields, body, self._number, wire.WANTS_ANSWER)
        self._piece_due = session.loop.time() + first + GRACE_S
        self._end_due = session.loop.time() + self._total - spent + GRACE_S
        self._watch()
        try:
            with session.window.awaiting(self._is_waiting), \
                    nullcontext() if parent is None else parent.adopt(channel, self._number, True):
                if session.window.held:
                    session.grant()
                answer = await answered
        except BaseException:
            if channel.streams.pop(self._number, None) is not None:
                abandon(channel, self._number)
            raise
        finally:
            if self._timer is not None:
                self._timer.cancel()
        if self._is_cut:
            success_of(answer)
        return answer

    def _receive(self, message: Message) -> None:
        if self._answer is None or self._answer.done():
            return
        if message.kind != Kind.STREAM_DATA:
            if message.kind == Kind.RESPONSE:
                self._is_cut |= "offset" in wire.decode_known("response", message.fields)
            del self._channel.streams[self._number]
            self._answer.set_result(message)
            return
        fields = wire.decode("stream_data", message.fields)
        self._is_cut = True
        if fields.get("offset", 0) != self._received:
            self._fail(Error(Code.OUTCOME_UNKNOWN, _LOST))
        elif self._received >= self._acknowledged + self._window:
            self._fail(Error(Code.INVALID_MESSAGE, "the node has sent more than the window"))
        elif not self._is_over:
            if not self._received:
                self.headers = headers_of(fields)
            self._received += len(message.body) + wire.STREAM_MESSAGE_BYTES
            self._messages.append((fields["type"], message.body))
            self._wake()

    def _fail(self, why: Error) -> None:
        if self._answer is not None and not self._answer.done():
            self._answer.set_exception(why)

    def finish(self, answer: Message) -> None:
        """Takes the final answer. Raises Error unless it completes the stream."""
        fields = success_of(answer)
        if fields.get("offset", 0) != self._received:
            raise Error(Code.OUTCOME_UNKNOWN, _LOST)
        self.headers = headers_of(fields)
        if "is_stream" not in fields and not self._is_over:
            self._type, self._pieces, self._count = fields.get("type", 0), [answer.body], 1
            self._wake()

    def _watch(self) -> None:
        """Ends a stream that the node should have ended by now. After the first piece, only the
        node can time the gaps, unless it is unreachable or its answer may have been lost."""
        session, channel = self._session, self._channel
        now = session.loop.time() - session.backlog.lag()  # a timely message may wait there
        due = self._piece_due
        if self._received and not (self._is_waiting() and
                                   (not channel.is_open or channel.skips != self._skips)):
            due = self._piece_due = now + self._gap + GRACE_S
        if now < min(due, self._end_due):
            delay = min(due, self._end_due) - now
            self._timer = session.loop.call_later(max(delay, SWEEP_S / 10), self._watch)
        else:
            self._fail(Error(Code.TIMEOUT, session.why_no_answer(),
                             is_sent=self._number not in channel.outbox.waiting_calls()))


class Stream:
    """The pieces of one response, which stream() returns. Iterate over it once with `async for`,
    or call anext(). Leaving the loop, `async with`, aclose() or dropping it cancels the rest."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    @property
    def headers(self) -> tuple[Header, ...]:
        """The response's headers: from the first piece on those that were set before it, and at the
        end all of them."""
        return self._reader.headers

    def __aiter__(self) -> AsyncIterator[Any]:
        return _Loop(self)

    async def __anext__(self) -> Any:
        return await self._reader.take()

    async def aclose(self) -> None:
        """Cancels the request, unless it has ended."""
        await self._reader.close()

    async def __aenter__(self) -> Stream:
        self._reader.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._reader.close()

    def __del__(self) -> None:
        self._reader.stop()


class _Loop(AsyncIterator[Any]):
    """The iterator that one `async for` holds until it is left. Its methods are not coroutines,
    because their frames would keep it alive in a traceback."""

    def __init__(self, stream: Stream) -> None:
        self._stream, self._reader = stream, stream._reader

    def __anext__(self) -> Coroutine[Any, Any, Any]:
        return self._reader.take(is_loop=True)

    def aclose(self) -> Coroutine[Any, Any, None]:
        return self._reader.close()

    def __del__(self) -> None:
        self._reader.stop()
