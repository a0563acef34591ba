"""emitter.py - sends emitted messages.

Level 0 is not answered, so a round trip follows each burst, and emit() waits for that of the burst
before. This paces the program by what the node has processed."""

from __future__ import annotations

import asyncio
import secrets
from typing import Any

from . import wire
from .durations import Duration
from .emit_fields import Absent, Headers, emit_encode, plain_emit_fields
from .numbers import Kind
from .session import fields_of
from .topics import Topics
from .values import Value, value_encode
from .wire import Message

# A message counts for at least 512 bytes, so two bursts have at most 1,024. That is the default
# window, which is all that a subscriber in the same event loop can receive in one turn.
BURST_BYTES, MESSAGE_BYTES = 256 * 1024, 512
YIELD_S = 0.005  # a loop that only emits lets its messages leave, and other tasks run, this often
_EMIT, _ABSENT = int(Kind.EMIT), Absent.VALUE  # looking up a member of an enum is slow


class Emitter(Topics):
    """The part of a client that emits messages."""

    def _init_emitter(self) -> None:
        self._key = secrets.randbits(62)  # a durable session may hold those of an earlier process
        self._unreleased: set[int] = set()  # keys whose release is not confirmed
        self._burst_bytes = 0
        self._clock, self._yield_at = self._session.backlog.clock, 0.0
        self._last_burst: asyncio.Future[Message] | None = None
        self._burst_before: asyncio.Future[Message] | None = None
        self._session.connected.append(self._release_again)

    async def emit(self, path: str, value: Value | Absent = Absent.VALUE, *, headers: Headers = (),
                   delivery: int = 0, retain: bool = False, ttl: Duration | None = None,
                   with_sender: bool = False, timeout: Duration = 0) -> int:
        """Sends a message to the subscriptions with `emitted`, through their nodes only. Returns
        the number of subscribers whose inbox was full.
        delivery  0: at most once. Without `retain`, the call returns once the message is queued,
                  later if the node is behind, and a refusal is only logged. 1: at least once, and
                  2: exactly once; both return when all interested nodes have the message
        headers   a dict, or pairs that may repeat a name: at most 32 KiB, or 3 KiB with `retain`
        retain    also store the value as the path's topic. Without a value, remove the topic
        ttl       discard the message if it is undelivered after this time, and expire a retained
                  value: 1 s to 10 years
        with_sender  subscribers receive this session's authenticated principal"""
        if (type(delivery) is int and type(path) is str and ttl is None and value is not _ABSENT and
                not (delivery or headers or retain or with_sender)):
            kind, body = value_encode(value)
            encoded = plain_emit_fields(path, kind)
        else:
            fields, body = emit_encode(path, value, headers, delivery, retain, ttl)
            if with_sender:
                fields["with_sender"] = True
            if delivery or retain:
                return await self._emit_answered(fields, body, timeout)
            encoded = fields_of(fields, "emit")
        session, size = self._session, len(encoded) + len(body)
        session.check(size)
        session.here.say(_EMIT, encoded, body)
        self._burst_bytes += size if size > MESSAGE_BYTES else MESSAGE_BYTES
        if (self._burst_bytes >= BURST_BYTES or self._burst_before is not None or
                self._clock() > self._yield_at):
            await self._pace()
        return 0

    async def _emit_answered(self, fields: dict[str, Any], body: bytes, timeout: Duration) -> int:
        if fields["delivery"] == 2:
            fields["key"] = self._key = self._key + 1
        try:
            dropped: int = (await self._change(Kind.EMIT, fields, body, timeout)).get("dropped", 0)
        finally:
            if "key" in fields:
                self._release(fields["key"])
        return dropped

    async def _pace(self) -> None:
        """Waits if the node is more than a burst behind, and lets the loop run now and then."""
        session, clock = self._session, self._clock
        if self._burst_bytes >= BURST_BYTES:
            self._burst_bytes = 0
            self._burst_before = self._last_burst
            self._last_burst = session.send(Kind.ACK, b"", b"", session.options.timeout, True)[1]
        if self._burst_before is not None and not self._burst_before.done():
            await asyncio.shield(self._burst_before)  # after a timeout, the outbox fills
        else:
            self._burst_before = None
            if clock() <= self._yield_at:
                return
            await asyncio.sleep(0)
        self._yield_at = clock() + YIELD_S

    def _release(self, key: int) -> None:
        """Lets the node forget a key. A durable session keeps it even on another node."""
        session = self._session
        if session.closed.done():
            return
        channel, number = session.here, session.number()

        def answered(answer: Message) -> None:
            del channel.streams[number]
            if answer.kind == Kind.DONE or not session.is_durable:
                self._unreleased.discard(key)

        self._unreleased.add(key)
        channel.streams[number] = answered
        channel.say(Kind.ACK, wire.encode("emit_ack", {"key": key}), b"", number, wire.WANTS_ANSWER)

    def _release_again(self) -> None:
        if self._session.is_resumed_by_name:
            for key in list(self._unreleased):
                self._release(key)
        else:
            self._unreleased.clear()
