"""channel.py - what goes between a session and one node: messages both ways, their counts, and the
calls that the node has to answer. It can have several connections in a row."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from . import wire
from .acks import Acks
from .backlog import SLICE_S, WORK, Backlog
from .credit import Credit, Window
from .link import Connection, Link, Unreachable
from .numbers import Code, Kind
from .outbox import LargeMessage, Outbox
from .wire import LARGE_BYTES, UNCONFLATED, Message

# These have no place in the order of callbacks, so they overtake the backlog.
_URGENT = frozenset({Kind.CANCEL, Kind.STREAM_ACK, Kind.WELCOME, Kind.REFUSED, Kind.PONG, Kind.MOVE,
                     Kind.RENEW})
# As plain ints, because looking up a member of an enum costs as much as a function call.
_PING, _GRANT, _GOODBYE = map(int, (Kind.PING, Kind.GRANT, Kind.GOODBYE))
_PACKS = frozenset({Kind.REQUESTS, Kind.RESPONSES})
_UNNUMBERED_MAX = _GOODBYE
_header_of, _HEADER_BYTES = wire.HEADER.pack, wire.HEADER.size
BATCH_S = 0.0002  # shorter jobs share a frame, which would cost more than they do
NODE_LOST = "its node was lost before it answered"  # the text of calls that a failover cuts

Receiver = Callable[["Channel", Message], None]


class Channel:
    """Passes each message to the receiver of its kind, or else to receive(channel, message). Calls
    lost(channel, why) when a connection ends by itself."""

    def __init__(self, window: Window, backlog: Backlog, receivers: Mapping[int, Receiver],
                 receive: Receiver, lost: Callable[[Channel, str], None]) -> None:
        self.loop = asyncio.get_running_loop()
        self.outbox, self.credit, self.acks = Outbox(), Credit(window), Acks(self.say)
        self.calls: dict[int, tuple[asyncio.Future[Message], float]] = {}  # and when they end
        self.streams: dict[int, Callable[[Message], None]] = {}  # calls with many answers
        self.node = self.address = ""
        self.is_open = False
        self.is_drained = False  # as in the GOODBYE of a node that the session has left
        self.skips = 0  # resumptions that have skipped some of the node's messages
        self.acknowledges = False  # as in WELCOME
        self.is_unconflated = False  # the current frame has had the flag UNCONFLATED
        self.heard = 0.0  # when the last frame came
        self.read_at = 0.0  # when the current message was read, by the backlog's clock
        self.greeting: asyncio.Future[None] | None = None  # HELLO has no answer yet
        self._receivers, self._receive, self._lost = receivers, receive, lost
        self._link = Link(self._frame, self.flush, self._ended)
        self._urgent: list[bytes] = []  # frames of the connection that it could not take yet
        self._goodbye = b""  # the frame that follows the outbox
        self.is_flushing = False  # flush() is scheduled
        self._backlog = backlog
        self._flushed_at = self._job_began = 0.0

    def _ended(self, why: str) -> None:
        """The connection has ended by itself."""
        self._backlog.park(self)
        what = f"the connection to {self.node} at {self.address} was lost" if self.is_open \
            else "closed the connection before opening a session"
        self._lost(self, what + (why and f": {why}"))

    async def greet(self, connection: Connection, hello: bytes) -> None:
        """Takes the connection, sends HELLO, and waits until WELCOME or REFUSED ends `greeting`.
        Raises Unreachable."""
        self.hang_up()
        self._urgent.clear()
        self._goodbye = b""
        self._link, self.address = connection.link, connection.address
        self._link.bind(self._frame, self.flush, self._ended)
        self.greeting = greeting = self.loop.create_future()
        if connection.loss is not None:
            self._ended(connection.loss)
        try:
            async with asyncio.timeout(connection.timeout):
                self._link.send(wire.ENVELOPE + hello)
                await greeting
        except TimeoutError:
            if self.is_open:  # WELCOME came in the same turn of the loop
                return
            self.hang_up()
            raise Unreachable("accepted the connection but opened no session: is it a client port "
                              "(7310)?") from None
        finally:
            self.greeting = None

    def hang_up(self, linger_ms: int = 0) -> None:
        """Closes the connection."""
        self._backlog.park(self)
        self.is_open = False
        self._link.close(linger_ms)

    # ---- sending ----

    def say(self, kind: int, fields: bytes = b"", body: bytes = b"", number: int = 0,
            flags: int = 0) -> None:
        """Queues a numbered message. All that is said in one turn of the loop shares a frame."""
        head = _header_of(kind, flags, len(fields), len(body), number) + fields
        if len(body) < LARGE_BYTES:
            self.outbox.put(head + body)
        else:
            message = LargeMessage(head)
            message.body = bytes(body)
            self.outbox.put(message)
        if not self.is_flushing:
            self.is_flushing = True
            self._backlog.defer(self.flush)

    def reply(self, kind: int, fields: bytes, body: bytes, number: int) -> None:
        """Queues a response or decision. Further handlers may block the loop before its turn ends,
        so this sends at once unless a frame has just left and no handler has blocked lately."""
        self.say(kind, fields, body, number)
        backlog = self._backlog
        if backlog.eager_replies or backlog.clock() - self._flushed_at > SLICE_S:
            backlog.eager_replies = max(backlog.eager_replies - 1, 0)
            self.flush()

    def begin_job(self) -> float:
        """Returns the time at which a job with a slot starts. If the previous one has blocked, its
        response leaves first, because the node sends more work only when it has that."""
        now = self._backlog.clock()
        if self.is_flushing and now - self._job_began > BATCH_S:
            self.flush()
            now = self._backlog.clock()
        self._job_began = now
        return now

    def flush(self) -> None:
        """Sends what waits. A GRANT that is due shares the last frame."""
        self.is_flushing = False
        if self.outbox.bytes:
            self._flushed_at = self._backlog.clock()
        if self._urgent:
            self._flush_urgent()
        if not self.is_open:
            return
        grant = b"" if self._urgent else self._take_grant()
        if not self.outbox.flush(self._link.send, grant) and grant:
            self._send_urgent(grant)
        if self._goodbye and not self.outbox.bytes and self._link.send(self._goodbye):
            self._goodbye = b""
        self.grant()  # if it was withheld until now

    def part(self, **fields: Any) -> None:
        """Sends GOODBYE after all that waits, because the node reads nothing behind it."""
        encoded = wire.encode("client_goodbye", fields)
        self._goodbye = wire.ENVELOPE + wire.message(Kind.GOODBYE, encoded, b"", 0)
        self.flush()

    def tell(self, kind: int, schema: str = "", correlation: int = 0, **fields: Any) -> None:
        """Sends a message that belongs to the connection, not to the session, at once."""
        encoded = wire.encode(schema, fields) if schema else b""
        self._send_urgent(wire.message(kind, encoded, b"", correlation))

    def _send_urgent(self, message: bytes) -> None:
        self._urgent.append(wire.ENVELOPE + message)
        self._flush_urgent()

    def _flush_urgent(self) -> None:
        while self._urgent and self._link.send(self._urgent[0]):
            del self._urgent[0]

    def has_moved(self) -> bool:
        """Whether bytes have moved on the connection since the last call."""
        return self._link.has_moved()

    def is_receiving(self) -> bool:
        """Whether another frame, or a part of one, has arrived."""
        return self._link.is_receiving()

    def grant(self) -> None:
        """Sends GRANT at once if one is due."""
        if self.credit.may_be_due() and (grant := self._take_grant()):
            self._send_urgent(grant)

    def _take_grant(self) -> bytes:
        """Returns a GRANT if one is due, which the caller must send. Responses are never refused,
        so it is withheld while many of them wait to be sent."""
        credit, window = self.credit, self.credit.window
        if not (credit.may_be_due() and self.is_open and
                self.outbox.answer_bytes <= window.bytes_max):
            return b""
        # Extra credit for answers would only lengthen the backlog, behind which they wait.
        grant = credit.grant(not self._backlog.is_active and
                             (bool(self.calls) or window.awaits_stream()))
        if grant is None:
            return b""
        return wire.message(_GRANT, wire.encode("client_grant", {
            "received_seq": credit.received, "messages_limit": grant[0], "bytes_limit": grant[1]}))

    # ---- receiving ----

    def _frame(self, frame: wire.Frame) -> None:
        backlog = self._backlog
        self.heard, self.read_at = self.loop.time(), backlog.clock()
        self.is_unconflated, calls = False, len(self.calls)
        backlog.begin_frame(self)
        try:
            self._dispatch(wire.messages(frame), self.credit)
        except wire.Malformed as why:
            self._malformed(why)
        finally:
            backlog.end_frame(self)
        # This flush follows the tasks that the frame has woken. Their next calls thus leave in the
        # same turn of the loop, and GRANT shares their frame.
        if not self.is_flushing and (len(self.calls) < calls or self.credit.may_be_due()):
            self.is_flushing = True
            backlog.defer(self.flush)

    def _dispatch(self, messages: Iterable[Message], credit: Credit | None) -> None:
        """Delivers messages, or queues them behind those that wait.
        credit: which counts them; None for those of a pack, which is one numbered message"""
        backlog, receivers = self._backlog, self._receivers
        for message in messages:
            kind, flags, _, fields, body = message
            if credit is not None and kind > _UNNUMBERED_MAX:
                credit.took(_HEADER_BYTES + len(fields) + len(body))
            if flags & UNCONFLATED:
                self.is_unconflated = True
            if kind not in receivers:
                self._dispatch_own(message)
            elif (kind in _URGENT if backlog.is_active else
                  kind not in WORK or backlog.may_start()):
                receivers[kind](self, message)
            else:
                backlog.put(self, message)

    def _dispatch_own(self, message: Message) -> None:
        """Handles a message of the connection, a pack, or the answer to a rare call."""
        kind, backlog = message.kind, self._backlog
        if kind in _PACKS:
            self._dispatch(wire.unpack(message), None)
        elif kind == _PING:
            self.tell(Kind.PONG, correlation=message.correlation)
        elif kind == _GRANT:
            self.outbox.acknowledge(wire.decode("client_grant", message.fields)
                                    .get("received_seq", 0))
        elif kind == _GOODBYE:
            backlog.park(self)
            self._receive(self, message)
        elif backlog.is_active and kind not in _URGENT:
            backlog.put(self, message)
        else:
            self._receive(self, message)

    def deliver_late(self, message: Message, read_at: float, is_unconflated: bool) -> None:
        """Delivers a message from the backlog, with the state of its frame."""
        self.read_at, self.is_unconflated = read_at, is_unconflated
        try:
            self._receivers.get(message.kind, self._receive)(self, message)
        except wire.Malformed as why:
            self._malformed(why)

    def _malformed(self, why: wire.Malformed) -> None:
        self._backlog.park(self)
        self._lost(self, f"{self.address} sent malformed data: {why}")

    def answer(self, message: Message) -> None:
        """Hands an answer to its call, if that still waits."""
        call = self.calls.pop(message.correlation, None)
        if call is not None:
            if not call[0].done():
                call[0].set_result(message)
        elif message.correlation in self.streams:
            self.streams[message.correlation](message)

    def forget(self, number: int, kind: int) -> None:
        """Forgets a call whose task has stopped waiting. It is not sent any more, and a request is
        cancelled at the node."""
        self.calls.pop(number, None)
        self.outbox.end(number)
        if kind == Kind.REQUEST:
            self.say(Kind.CANCEL, number=number)

    def has_call(self, number: int) -> bool:
        """Returns whether a call still waits for its answer."""
        return number in self.calls or number in self.streams

    def end_call(self, number: int, code: Code, text: str, flags: int = 0) -> None:
        """Ends a call without the node."""
        self.answer(Message(Kind.ERROR, flags, number,
                            wire.encode("client_error", {"code": code, "text": text}), b""))

    def end_late_calls(self, text: str) -> None:
        """Ends the calls that the node should have ended by now."""
        now = self.loop.time() - self._backlog.lag()  # a timely answer may wait there
        late = [number for number, call in self.calls.items() if call[1] < now]
        unsent = self.outbox.waiting_calls() if late else set()
        for number in late:
            self.outbox.end(number)
            self.end_call(number, Code.TIMEOUT, text, wire.UNSENT if number in unsent else 0)

    def end_calls(self, code: Code, text: str, but: Iterable[int] = ()) -> None:
        """Ends all calls, but some."""
        for number in (set(self.calls) | set(self.streams)).difference(but):
            self.end_call(number, code, text)
