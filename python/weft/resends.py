"""resends.py - sends a request again: while it waits for a handler (`wait`), and if it is
idempotent and its node is lost.

1. A failover does not extend the deadline: the time of the attempts that it has cut is deducted.
2. A cut attempt may have run, so every later failure has may_have_run, whatever its code.
3. A stream's attempt raises if it fails after a piece, so that is never sent again."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from . import wire
from .channel import NODE_LOST
from .errors import Error
from .nested import Parent
from .numbers import Code, Kind
from .responses import success_of
from .session import Session
from .wire import Message

WAIT_PAUSE_S = 0.05  # between two attempts to find a handler
_TIMEOUT_S_MIN = 0.002  # the wire has whole milliseconds, and 0 means the node's default
_NOT_SERVED = {Code.NO_HANDLER, Code.UNHANDLED, Code.OFFLINE, Code.CLUSTER_ROUTING}
_REQUEST, _ERROR = int(Kind.REQUEST), int(Kind.ERROR)  # looking up an enum's member is slow
_CUT = wire.encode("client_error", {"code": Code.SESSION_CLOSED, "text": NODE_LOST})

Attempt = Callable[[float], Awaitable[Message]]  # takes the seconds of its timeout that are spent


async def call_idempotent(session: Session, fields: bytes, body: bytes, timeout: float) -> Message:
    """Like Session.call(), for an idempotent request without a parent or `wait`. It prepares
    nothing for a second attempt until the first one is cut."""
    channel, sent_at = session.here, session.loop.time()
    number, future = session.send(_REQUEST, fields, body, timeout)
    try:
        answer = await future
    except asyncio.CancelledError:
        channel.forget(number, _REQUEST)
        raise
    if answer.kind != _ERROR or not _is_cut(session, answer):
        return answer
    return await _resend(session, fields, body, timeout, session.loop.time() - sent_at)


def _resend(session: Session, fields: bytes, body: bytes, timeout: float, spent: float
            ) -> Awaitable[Message]:
    def attempt(spent: float) -> Awaitable[Message]:
        left = timeout - spent
        request = {**wire.decode("request", fields), "timeout_ms": int(left * 1000)}
        return session.call(_REQUEST, wire.encode("request", request), body, left)

    return send_until_served(session, attempt, timeout, 0, None, True, spent)


def _is_cut(session: Session, answer: Message) -> bool:
    """Returns whether a failover has ended the attempt, and the client continues."""
    return answer.kind == _ERROR and answer.fields == _CUT and not session.is_leaving


async def send_until_served(session: Session, attempt: Attempt, timeout: float, wait: float,
                            parent: Parent | None, is_idempotent: bool, spent: float | None = None
                            ) -> Message:
    """Makes attempts, and returns the last one's answer. Raises Error instead if that is a failure
    after a cut attempt. spent: the seconds that cut attempts have taken, or None if there are none
    """
    clock = session.loop.time
    until = clock() + wait
    try:
        while True:
            if spent is not None and timeout - spent < _TIMEOUT_S_MIN:
                raise Error(Code.TIMEOUT, NODE_LOST)
            sent_at = clock()
            answer = await attempt(spent or 0)
            if is_idempotent and _is_cut(session, answer):
                spent = (spent or 0) + clock() - sent_at
            elif clock() < until and _is_worth_waiting(answer, parent):
                await asyncio.sleep(WAIT_PAUSE_S)
            else:
                if spent is not None:
                    success_of(answer)
                return answer
    except Error as why:
        why.may_have_run |= spent is not None
        raise


def _is_worth_waiting(answer: Message, parent: Parent | None) -> bool:
    """Returns whether no handler was found, and the parent has time for another attempt."""
    is_late = parent is not None and parent.is_open and parent.left() <= WAIT_PAUSE_S
    return (answer.kind == Kind.RESPONSE and not is_late and
            wire.decode_known("response", answer.fields)["outcome"] in _NOT_SERVED)
