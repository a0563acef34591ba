"""retries.py - the option `retry`: gives each write an identity, and resends it until it is
answered. The cluster executes each identity at most once.

(R1) A write is encoded only when a connection can take it, so that `age_ms`, `after` and `settled`
     are current.
(R2) After a failed attempt, its path sends nothing until its other attempts have ended, because the
     sequencer refuses those too. Other paths continue.
(R3) A removal has no identity. It waits for all earlier writes, and later ones wait until it is
     sent.
(R4) All attempts in flight use one connection, which keeps their order during a migration.
(R5) An error has may_have_run if any attempt may have been executed. Even a failed condition does
     not rule that out: the attempt may have run on the other side of a partition.
(R6) Emitted messages share one lane, because they are ordered across paths. Level 1 may be
     delivered twice. Level 2 is resent only to a node that has its key.
(R7) A refusal by the rate limit is retried, and its delay applies to all waiting writes. The
     backlog of a lost connection leaves as one burst, however slowly the program wrote it."""

from __future__ import annotations

import asyncio
import secrets
from dataclasses import dataclass
from functools import partial
from math import ceil
from typing import Any

from . import wire
from .channel import Channel
from .errors import Error, error_of
from .numbers import Code, Kind
from .session import Session, fields_of
from .wire import Message, SessionId

# The first retry is immediate. Later pauses double, up to about the duration of a takeover.
PAUSE_S, PAUSE_MAX_S = 0.02, 0.25
RECEIPT_S = 600.0  # nodes deduplicate for this long, so a later retry is never answered
FIELDS_BYTES = 128  # counted for each waiting write, beside its path and value

# SESSION_CLOSED: the node was lost. MOVED: it was lost before it received the attempt.
_TRANSIENT = {Code.CLUSTER_REPARTITION, Code.OUTCOME_UNKNOWN, Code.SESSION_CLOSED, Code.MOVED}
SCHEMAS = {Kind.SET: "topic_set", Kind.REMOVE: "topic_remove", Kind.EMIT: "emit"}


def result_of(answer: Message) -> dict[str, Any]:
    """Returns the fields of the answer to a SET, REMOVE or EMIT, or raises its Error."""
    if answer.kind == Kind.EMITTED:
        return wire.decode("emit_result", answer.fields)
    if answer.kind != Kind.TOPIC:
        raise error_of(answer)
    fields = wire.decode("topic_result", answer.fields)
    if fields["code"] != Code.OK:
        raise Error(fields["code"], fields.get("text", ""))
    return fields


def _is_final(answer: Message) -> bool:
    """Whether the cluster has no record of a write's earlier attempts."""
    return answer.kind == Kind.TOPIC and \
        bool(wire.decode("topic_result", answer.fields).get("is_final"))


def _lane_key(kind: Kind, fields: dict[str, Any]) -> str | Kind:
    return str(fields["path"]) if kind == Kind.SET else kind


@dataclass(slots=True, eq=False, repr=False)
class _Lane:
    """The unanswered writes to one path."""

    last: _Write | None = None
    in_flight: int = 0
    waiting: int = 0
    pause: float = 0.0
    due: float = 0.0


@dataclass(slots=True, eq=False, repr=False)
class _Write:
    """A write or a removal whose call has not ended. It has no generated repr, which would follow
    its links each time that asyncio, in debug mode, cancels its timer."""

    seq: int
    kind: Kind
    fields: dict[str, Any]
    body: bytes
    deadline: float
    result: asyncio.Future[dict[str, Any]]
    lane: _Lane
    previous: _Write | None  # in its lane
    next: _Write | None = None
    timer: asyncio.TimerHandle | None = None  # while it waits to be sent
    attempt: tuple[Channel, int] | None = None  # in flight, with its correlation
    error: Error | None = None  # the first uncertain outcome, or else the last refusal
    # Of its first attempt:
    first_at: float = 0.0
    session: SessionId | None = None
    user: object = None
    key_epoch: int = 0

    def size(self) -> int:
        return FIELDS_BYTES + len(self.fields.get("path", "")) + len(self.body)


class Retries:
    """The unanswered writes of one client."""

    def __init__(self, session: Session) -> None:
        self._session, self._loop = session, session.loop
        self._producer = SessionId(secrets.randbits(64), secrets.randbits(64))
        self._writes: dict[int, _Write] = {}  # by seq
        self._lanes: dict[str | Kind, _Lane] = {}  # SETs by path, others by kind
        self._last, self._settled = 0, 1
        self._in_flight, self._channel = 0, session.here
        self._waiting_bytes = self._waiting_removals = 0
        self._is_paused = False  # writes have waited for a connection, and go first
        self._limited_until = 0.0  # the end of the rate limit's delay
        self._timer: asyncio.TimerHandle | None = None
        session.connected.append(self._connected)
        session.closed.add_done_callback(lambda _: self._closed())

    async def call(self, kind: Kind, fields: dict[str, Any], body: bytes, timeout: float
                   ) -> dict[str, Any]:
        """Sends a write or a removal, and returns its result. The timeout covers all attempts."""
        session = self._session
        session.check(len(body), self._waiting_bytes)
        lane = self._lanes.setdefault(_lane_key(kind, fields), _Lane())
        self._last += 1
        write = _Write(self._last, kind, fields, bytes(body), self._loop.time() + timeout,
                       self._loop.create_future(), lane, lane.last)
        if lane.last is not None:
            lane.last.next = write
        lane.last = self._writes[write.seq] = write
        self._is_paused = self._is_paused or not self._is_connected()
        try:
            if self._is_paused or self._waiting_removals or lane.waiting or self._is_behind(write):
                self._wait(write)
            else:
                self._send(write)
            return await write.result
        finally:
            self._settle(write)  # if the caller was cancelled

    def _is_connected(self) -> bool:
        here = self._session.here
        return here.is_open and (not self._in_flight or self._channel is here)

    def _is_behind(self, write: _Write) -> bool:
        """Whether it is a removal that must wait for earlier writes."""
        return write.kind == Kind.REMOVE and write.seq != self._settled

    def _connected(self) -> None:
        if self._writes:
            self._is_paused = True
            for lane in self._lanes.values():
                lane.pause = lane.due = 0.0
            self._schedule(0)

    def _closed(self) -> None:
        for write in [each for each in self._writes.values() if each.timer is not None]:
            self._fail(write, self._closed_error())

    def _closed_error(self) -> Error:
        why = self._session.closed.result()
        return Error(why.code_of_calls(), why.text, is_sent=False)

    def _send(self, write: _Write) -> None:
        session, now, fields = self._session, self._loop.time(), write.fields
        if write.error is None:
            write.first_at, write.session, write.user = now, session.id, session.user
            write.key_epoch = session.key_epoch
        if write.kind != Kind.REMOVE:
            fields = {**fields, "seq": write.seq, "after": write.previous and write.previous.seq}
        if write.kind == Kind.SET:
            fields = {**fields, "producer": self._producer, "settled": self._settled,
                      "age_ms": write.error and 1 + ceil((now - write.first_at) * 1000)}
        try:
            number, answer = session.send(write.kind, fields_of(fields, SCHEMAS[write.kind]),
                                          write.body, write.deadline - now)
        except Error as why:
            self._fail(write, why)
            return
        if write.kind != Kind.REMOVE:
            session.resent.add(number)
        self._channel = session.here
        write.attempt = session.here, number
        write.lane.in_flight += 1
        self._in_flight += 1
        answer.add_done_callback(partial(self._answered, write))

    def _end_attempt(self, write: _Write) -> None:
        if write.attempt is None:
            return
        (channel, number), write.attempt = write.attempt, None
        if channel.calls.pop(number, None) is not None:
            channel.outbox.end(number)
        self._session.resent.discard(number)
        write.lane.in_flight -= 1
        self._in_flight -= 1
        if not self._in_flight and self._is_paused:
            self._schedule(0)

    def _answered(self, write: _Write, answer: asyncio.Future[Message]) -> None:
        self._end_attempt(write)
        if write.result.done():  # the caller was cancelled
            return
        try:
            result = result_of(answer.result())
        except Error as why:
            if not _is_final(answer.result()):
                self._attempt_failed(write, why)
            elif write.error is None or write.error.may_have_run or self._session.closed.done():
                self._fail(write, why)
            else:  # all earlier attempts were refused, so their records are not needed
                write.error = None
                self._retry(write)
        except wire.Malformed as why:
            self._fail(write, Error(Code.INVALID_MESSAGE, str(why)))
        else:
            if write.kind != Kind.REMOVE:
                self._session.end_quorum_search()
            self._settle(write)
            write.result.set_result(result)

    def _attempt_failed(self, write: _Write, error: Error) -> None:
        is_unrouted = write.kind == Kind.EMIT and error.code == Code.CLUSTER_ROUTING
        if not (error.code in _TRANSIENT or is_unrouted or error.retry_after) or (
                write.kind == Kind.REMOVE):
            self._fail(write, error)
            return
        if error.retry_after:
            self._limited_until = self._loop.time() + error.retry_after
        # Only the text distinguishes a lack of members from a change of sequencers.
        if error.code == Code.CLUSTER_REPARTITION and "writes.min_members" in error.text:
            self._session.begin_quorum_search()
        if error.code != Code.MOVED and not (write.error and write.error.may_have_run):
            write.error = error
        if self._session.closed.done():
            self._fail(write, self._closed_error())
        else:
            self._retry(write)

    def _retry(self, write: _Write) -> None:
        self._wait(write)
        lane = write.lane
        if not lane.in_flight:
            lane.due = self._loop.time() + lane.pause
            self._schedule(lane.pause)
            lane.pause = min(max(2 * lane.pause, PAUSE_S), PAUSE_MAX_S)

    def _wait(self, write: _Write) -> None:
        write.timer = self._loop.call_at(write.deadline, self._expire, write)
        self._count_waiting(write, 1)

    def _stop_waiting(self, write: _Write) -> None:
        if write.timer is not None:
            write.timer.cancel()
            write.timer = None
            self._count_waiting(write, -1)

    def _count_waiting(self, write: _Write, sign: int) -> None:
        write.lane.waiting += sign
        self._waiting_bytes += sign * write.size()
        if write.kind == Kind.REMOVE:
            self._waiting_removals += sign

    def _expire(self, write: _Write) -> None:
        if write.error is not None and not write.error.may_have_run:
            self._fail(write, write.error)
        else:
            self._fail(write, Error(Code.TIMEOUT, self._session.why_no_answer(), is_sent=False))

    def _fail(self, write: _Write, error: Error) -> None:
        if write.error is not None and write.error.may_have_run:
            error.may_have_run = True
        self._settle(write)
        if not write.result.done():
            write.result.set_exception(error)

    def _settle(self, write: _Write) -> None:
        """Forgets a write whose call has ended, and wakes those that waited for it."""
        if self._writes.pop(write.seq, None) is None:
            return
        lane = write.lane
        self._end_attempt(write)
        self._stop_waiting(write)
        if write.previous is not None:
            write.previous.next = write.next
        else:
            lane.pause = lane.due = 0.0
        if write.next is not None:
            write.next.previous = write.previous
        else:
            lane.last = write.previous
        if lane.last is None:
            del self._lanes[_lane_key(write.kind, write.fields)]
        while self._settled <= self._last and self._settled not in self._writes:
            self._settled += 1
        if not self._writes:
            self._is_paused = False
        elif not lane.in_flight and self._waiting_bytes:
            self._schedule(0)

    def _schedule(self, pause: float) -> None:
        """Sends waiting writes after a pause, unless that is due earlier."""
        due = self._loop.time() + pause
        if self._timer is not None:
            if self._timer.when() <= due:
                return
            self._timer.cancel()
        self._timer = self._loop.call_at(due, self._send_waiting)

    def _send_waiting(self) -> None:
        self._timer = None
        self._is_paused = bool(self._writes) and not self._is_connected()
        if self._is_paused:
            return
        now, resumed = self._loop.time(), set()
        for write in list(self._writes.values()):
            lane = write.lane
            if write.timer is None or write.result.done():
                continue
            if self._is_behind(write):
                break
            if lane.in_flight and lane not in resumed:
                continue
            if (due := max(lane.due, self._limited_until)) > now:
                self._schedule(due - now)
            elif write.deadline <= now:
                self._expire(write)
            elif write.error is not None and not self._may_resend(write, now):
                self._fail(write, write.error)
            else:
                resumed.add(lane)
                self._stop_waiting(write)
                self._send(write)

    def _may_resend(self, write: _Write, now: float) -> bool:
        """Identities are per principal, so an attempt is not resent after a login."""
        session = self._session
        if (write.kind == Kind.EMIT and "key" in write.fields and write.error is not None and
                write.error.may_have_run and write.key_epoch != session.key_epoch):
            return False
        return (write.user is not None and write.user is session.user and
                now - write.first_at < RECEIPT_S and
                (not write.fields.get("remove_with_session") or write.session == session.id))
