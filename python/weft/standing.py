"""standing.py - what the client says again at each node: handlers, subscriptions and listeners."""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from collections.abc import Callable, Coroutine
from functools import partial
from typing import TYPE_CHECKING, Any

from . import wire
from .callbacks import LOG, notify
from .errors import Error, error_of
from .numbers import Code, Kind
from .options import Withdrawn
from .wire import Message

if TYPE_CHECKING:
    from .session import Session

# What stands, and what ends it. The fields are the same.
_WHAT = {Kind.REGISTER: "handler", Kind.SUBSCRIBE: "subscription", Kind.LISTEN: "listener"}
_ENDS = {Kind.REGISTER: Kind.UNREGISTER, Kind.SUBSCRIBE: Kind.UNSUBSCRIBE,
         Kind.LISTEN: Kind.UNLISTEN}
# A repetition that is refused with one of these is retried, with exponential backoff.
_TEMPORARY = frozenset({Code.LIMIT_REACHED, Code.NOT_READY, Code.OVERLOADED})
RETRY_S, RETRY_MAX_S = 0.1, 5.0
# With the option `retry`, a first call that is refused with NOT_READY is retried until its timeout.
# A node below writes.min_members refuses it, and soon catches up or sends the client to another.
FIRST_CALL_RETRY_S = 0.25
# A withdrawn handler is registered again, because its permission may return. With their jitter, the
# pauses grow from 1 s to at most 5 s.
RECOVERY_S, RECOVERY_MAX_S, RECOVERY_JITTER = 1.0, 4.0, 1.25

Confirmation = Coroutine[Any, Any, None]  # waits for the node's answer, and raises its refusal


class Standing:
    """Something that the client says again at each node: a handler, subscription or listener."""

    def __init__(self, kind: Kind, fields: bytes, path: str, what: str = "") -> None:
        self.kind, self.fields, self.path = kind, fields, path
        self.what = what or _WHAT[kind]
        self.number = 0  # the correlation it was said with last
        self.is_answered = False
        self.retry: asyncio.TimerHandle | None = None  # after a temporary refusal
        self.retry_until = 0.0  # the last time at which a refused first call is retried
        self.is_withdrawn = False  # the node has ended it; the next one may take it
        self.was_withdrawn = False  # at any time, so the program may consider it ended
        self.recovery_pause = 0.0  # before the next attempt to restore a withdrawn handler, if any
        self.is_ended_by_owner = False  # give_up() does not end it at the node
        self.first: asyncio.Future[Message] = asyncio.get_running_loop().create_future()
        self.says: Callable[[], tuple[bytes, bytes]] = lambda: (fields, b"")  # fields and body
        self.when_withdrawn: Callable[[Error | None], object] = lambda _: None
        self.when_restored: Callable[[], object] = lambda: None

    def __str__(self) -> str:
        return f"the {self.what} {self.path}"

    def is_handler(self) -> bool:
        """Whether it is a handler of any kind. Rooms are registered too, but are none."""
        return self.what == _WHAT[Kind.REGISTER]

    def is_refused(self) -> bool:
        """Whether the node has answered with an error."""
        return self.first.done() and self.first.result().kind == Kind.ERROR


class Standings:
    """All that stands in a session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.all: dict[Standing, None] = {}  # in the order in which they began
        self._said: Counter[tuple[int, bytes]] = Counter()  # how many of them are the same

    def begin(self, standing: Standing) -> Confirmation:
        """Sends it at once. The caller must await the result, which forgets it after an error, and
        also ends it at the node after a timeout or cancellation."""
        session = self._session
        session.check()
        if session.options.retry:
            standing.retry_until = (session.loop.time() + session.options.timeout -
                                    2 * FIRST_CALL_RETRY_S)
        self.all[standing] = None
        self._said[standing.kind, standing.fields] += 1
        self.repeat(standing)
        return self._confirm(standing)

    async def _confirm(self, standing: Standing) -> None:
        session = self._session
        try:
            async with asyncio.timeout(session.options.timeout):
                with session.window.awaiting(lambda: True):
                    message = await asyncio.shield(standing.first)
        except BaseException as why:
            self.give_up(standing)
            if isinstance(why, TimeoutError):
                raise Error(Code.TIMEOUT, session.why_no_answer()) from None
            raise
        if message.kind != Kind.DONE:
            self.forget(standing)
            raise error_of(message)

    async def end(self, standing: Standing) -> None:
        """Does not say it any more, and tells the node. Waits for its answer if there is a
        connection."""
        session = self._session
        if not session.here.is_open:
            self.give_up(standing)
            return
        self.forget(standing)
        if not self._is_shared(standing):
            answer = await session.call(_ENDS[standing.kind], standing.fields, b"",
                                        session.options.timeout, is_exempt=True)
            if answer.kind == Kind.ERROR:
                LOG.info("the end of %s: %s", standing, error_of(answer))

    def give_up(self, standing: Standing) -> None:
        """Does not say it any more, and tells the node without waiting for its answer."""
        if standing not in self.all:
            return
        self.forget(standing)
        if not (standing.is_refused() or standing.is_ended_by_owner or self._is_shared(standing)):
            self._session.here.say(_ENDS[standing.kind], standing.fields, b"",
                                   self._session.number(), wire.WANTS_ANSWER)

    def _is_shared(self, standing: Standing) -> bool:
        """Whether the same stands for another part of the program."""
        return self._said[standing.kind, standing.fields] > 0

    def repeat(self, standing: Standing, pause: float = RETRY_S) -> None:
        """Says it again. pause: the least delay until a retry, if it is refused temporarily"""
        if standing.retry is not None:
            standing.retry.cancel()
            standing.retry = None
        streams = self._session.here.streams
        streams.pop(standing.number, None)
        standing.number = self._session.number()
        standing.is_answered = standing.is_withdrawn = False
        streams[standing.number] = partial(self._answered, standing, pause)
        self._session.here.say(standing.kind, *standing.says(), standing.number, wire.WANTS_ANSWER)

    def _retry(self, standing: Standing, pause: float) -> None:
        if standing in self.all and not self._session.is_leaving:
            self.repeat(standing, pause)

    def _answered(self, standing: Standing, pause: float, message: Message) -> None:
        """Takes the node's answer. The first one is for the call that waits."""
        loop = self._session.loop
        if (message.kind == Kind.ERROR and not standing.first.done() and
                loop.time() < standing.retry_until and error_of(message).code == Code.NOT_READY):
            standing.retry = loop.call_later(FIRST_CALL_RETRY_S, self._retry, standing, pause)
            return
        if standing.recovery_pause:
            error = error_of(message) if message.kind == Kind.ERROR else None
            # A conflict means that this node has the handler: only a former one had withdrawn it.
            if error is not None and error.code != Code.HANDLER_CONFLICT:
                self.recover(standing, error.retry_after or 0)
            else:
                standing.recovery_pause, standing.is_answered = 0, True
                LOG.info("%s is registered again", standing)
            return
        is_repetition = standing.first.done() and not standing.is_answered
        if is_repetition and message.kind == Kind.ERROR:
            error = error_of(message)
            if error.code in _TEMPORARY:
                if pause == RETRY_S and error.retry_after is None:
                    LOG.warning("%s is not restored yet: %s", standing, error)
                standing.retry = loop.call_later(
                    max(pause, error.retry_after or 0) * random.uniform(1, 1.5),
                    self._retry, standing, min(2 * pause, RETRY_MAX_S))
                return
        standing.is_answered = True
        if not standing.first.done():
            standing.first.set_result(message)
        elif message.kind == Kind.ERROR:
            self.withdrawn(standing, error_of(message))
        else:
            standing.when_restored()

    def withdrawn(self, standing: Standing, error: Error | None = None) -> None:
        """The node has ended it."""
        standing.is_withdrawn = standing.was_withdrawn = True
        if standing.is_handler():
            self.recover(standing)
        LOG.warning("the node ends %s: %s", standing,
                    error or "the session may not have it any more, or another one has ended it")
        notify(self._session.context, self._session.options.ended,
               Withdrawn(standing.what, standing.path, error))
        standing.when_withdrawn(error)

    def recover(self, standing: Standing, retry_after: float = 0) -> None:
        """Schedules the next attempt to register a withdrawn handler, and ignores earlier ones."""
        self._session.here.streams.pop(standing.number, None)
        if standing.retry is not None:
            standing.retry.cancel()
        pause = standing.recovery_pause or RECOVERY_S
        standing.recovery_pause = min(2 * pause, RECOVERY_MAX_S)
        standing.retry = self._session.loop.call_later(
            max(pause, retry_after) * random.uniform(1, RECOVERY_JITTER), self._retry, standing,
            RETRY_S)

    def forget(self, standing: Standing) -> None:
        """Does not say it any more."""
        self._session.here.streams.pop(standing.number, None)
        if standing in self.all:
            del self.all[standing]
            same = standing.kind, standing.fields
            self._said[same] -= 1
            if not self._said[same]:
                del self._said[same]
