"""logins.py - decides who may log in, and hears of topics that are missing."""

from __future__ import annotations

import asyncio
import inspect
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field
from math import ceil
from typing import Any

from . import wire
from .callbacks import FAILURES, LOG, Stop, is_own_cancellation, must_be_callable
from .channel import Channel
from .durations import Duration, seconds
from .errors import Error
from .feed import Feed
from .grants import Claims, claims_encode
from .jobs import Job, Jobs, Work
from .numbers import Code, Kind
from .paths import normal_path
from .records import NOBODY
from .requests import Handler, Requests
from .slots import check_concurrency
from .wire import Message, SessionId

TO_LOGIN, TO_MISSING = 2, 3  # kinds of handlers, as REGISTER has them
ALLOW, DENY, ABSTAIN = 1, 2, 3
RETRY_LATER, RETRY_FAILED = 1, 2  # make DENY temporary

# A node takes no decision with other ones, and the login would wait for it in vain.
_KEY = re.compile(r"""[^\s"'()\[\],]{1,128}""")
_ROLE = re.compile(r"""(?!\*$)[^\s"'\\()\[\],]{1,64}""")
PROPERTIES_MAX, ROLES_MAX = 120, 32
MISSING_RETRIES = 5  # limited, because the client does not learn that a subscriber has left
CONCURRENCY_MAX = 1024  # of missing-topic callbacks; each notice compares all their queues
CLAIMS_BYTES_MAX = 60000  # encoded; this only keeps the message's fields under 64 KiB


@dataclass(frozen=True)
class Decision:
    """The result of Login.allow(), deny(), abstain() or retry_later()."""

    code: int
    body: bytes = b""
    lasts_ms: int = 0  # plus 1; 0: for ever
    claims: bytes = b""
    retry: int = 0


_UNAVAILABLE, _FAILED = Decision(DENY, retry=RETRY_LATER), Decision(DENY, retry=RETRY_FAILED)


@dataclass(frozen=True)
class Login:
    """An authentication or reauthentication attempt at any node."""

    name: str  # of the handler
    principal: str  # as the client claims; may be empty
    credentials: bytes = field(repr=False)
    session: SessionId
    properties: dict[str, str]  # keys with $ are set by the node, the others by the client
    timeout: float  # seconds left to decide

    @property
    def secret(self) -> str:
        """The credentials as text."""
        return self.credentials.decode(errors="replace")

    def allow(self, *, principal: str | None = None, roles: Iterable[str] = (),
              properties: Mapping[str, str] | None = None, lasts: Duration | None = None,
              claims: Claims | None = None) -> Decision:
        """Accepts the login with these roles and properties. Raises Error INVALID_ARGUMENT for an
        invalid role, key or claim.
        principal: by default, the one that the client claims
        lasts: the login's lifetime, within which the client must renew it; by default, unlimited
        claims: the values that `*{claim.NAME}` matches in permissions; at most 4 KiB. A claim that
            is None is omitted"""
        roles = [roles] if isinstance(roles, str) else list(roles)
        given = dict(properties or {})
        for what, names, rule in (("role", roles, _ROLE), ("key", given, _KEY)):
            for name in names:
                if not rule.fullmatch(name):
                    raise Error(Code.INVALID_ARGUMENT, f"{name!r} can't be a {what}")
        if len(given) > PROPERTIES_MAX or len(set(roles)) > ROLES_MAX:
            raise Error(Code.INVALID_ARGUMENT, f"a login can have at most {ROLES_MAX} roles and "
                        f"{PROPERTIES_MAX} properties")
        if principal is not None:
            given["$Principal"] = principal
        if roles:
            given["$Roles"] = ",".join(f'"{role}"' for role in roles)
        try:
            encoded = claims_encode({} if claims is None else claims)
            if len(encoded) > CLAIMS_BYTES_MAX:
                raise ValueError("the claims are too large; the limit is 4 KiB")
            return Decision(ALLOW, wire.properties_encode(given), _lasts_ms(lasts), encoded)
        except ValueError as why:
            raise Error(Code.INVALID_ARGUMENT, str(why)) from None

    def deny(self) -> Decision:
        """Rejects the login."""
        return Decision(DENY)

    def abstain(self) -> Decision:
        """Defers to the next step of auth.chain."""
        return Decision(ABSTAIN)

    def retry_later(self) -> Decision:
        """Refuses the login temporarily, so that a reconnecting client keeps trying. No later step
        is consulted."""
        return _UNAVAILABLE


def _lasts_ms(lasts: Duration | None) -> int:
    """A length of time as a DECISION has it."""
    return 0 if lasts is None else min(max(ceil(seconds(lasts) * 1000), 0), 1 << 63) + 1


@dataclass(frozen=True)
class Missing:
    """A session has subscribed to a selector that matches no topic. The subscription remains, so it
    receives a topic that is created later."""

    selector: str
    session: SessionId  # the subscriber
    properties: dict[str, str]
    nodes: tuple[str, ...] = ()  # the nodes that forwarded the notice
    coalesced: int = 0  # notices of this selector that were left out since the last one


class Logins(Requests):
    """Authentication and missing-topic handlers."""

    def _init_logins(self) -> None:
        self._deciding = Jobs(self._session, lambda job: self._decide(job.work, _UNAVAILABLE))
        self._session.receivers[Kind.AUTHENTICATE] = self._authenticate
        self._session.receivers[Kind.MISSING_TOPIC] = self._missing
        self._session.left.append(self._deciding.cancel_all)

    async def handle_logins(self, name: str, decide: Callable[[Login], Any], *,
                            concurrency: int = 0) -> Stop:
        """Registers an authentication handler for the step `handler:NAME` of auth.chain.
        decide(login) may be async, and returns login.allow(..), deny(), abstain() or retry_later().
        Any other result denies the login. An exception refuses it temporarily, and counts toward
        auth.failures_per_address. After login.timeout, the call is cancelled and auth.on_timeout
        applies. Returns an async function that unregisters the handler.
        concurrency: how many logins it decides at once, up to 65,535; 0 means no limit"""
        must_be_callable(decide)
        check_concurrency(concurrency)
        self._deciding.answers_all |= concurrency > 0
        return await self._serve(TO_LOGIN, name, decide, concurrency, concurrency=concurrency)

    async def handle_missing(self, path: str, callback: Callable[[Missing], Any], *,
                             concurrency: int = 1) -> Stop:
        """Calls callback(missing) for each subscription at or below the path that matches no topic.
        If several handlers match, one with the longest path is called. A callback that raises is
        retried for 31 s. Returns an async function that unregisters the handler.
        concurrency: how many calls of an async callback may run at once"""
        def put(missing: Missing, size: int, failures: int = 0) -> None:
            feed = min(feeds, key=Feed.backlog)
            if not feed.stopped.done():
                feed.put((missing, size, failures), size)

        def retry(item: tuple[Missing, int, int]) -> None:
            missing, size, failures = item
            if failures < MISSING_RETRIES:
                self._session.call_later(2 ** failures, put, missing, size, failures + 1)

        def stop_feeds() -> None:
            for feed in feeds:
                feed.stop()

        must_be_callable(callback)
        if not isinstance(concurrency, int) or not 1 <= concurrency <= CONCURRENCY_MAX:
            raise Error(Code.INVALID_ARGUMENT, f"concurrency is {concurrency!r}, but must be an "
                        f"integer from 1 to {CONCURRENCY_MAX}")
        path = normal_path(path)
        feeds: list[Feed[tuple[Missing, int, int]]] = [
            Feed(self._session, lambda item: callback(item[0]), f"missing topics below {path}",
                 retry) for _ in range(concurrency)]
        try:
            end = await self._serve(TO_MISSING, path, put)
        except BaseException:
            stop_feeds()
            raise

        async def stop() -> None:
            self._session.check_loop()
            try:
                await end()
            finally:
                stop_feeds()

        return stop

    def _authenticate(self, channel: Channel, message: Message) -> None:
        work = channel, message.correlation
        now = self._session.backlog.now
        try:
            fields = wire.decode("authenticate", message.fields)
            login = Login(
                fields["name"], fields.get("principal", ""), fields.get("credentials", b""),
                fields.get("session", NOBODY), wire.properties_decode(message.body),
                fields["timeout_ms"] / 1000 - (now - channel.read_at))
        except wire.Malformed as why:
            LOG.error("malformed login: %s", why)
            self._decide(work, None)
            return
        if login.timeout <= 0:  # auth.on_timeout applies
            self._deciding.skip(work, now + login.timeout)
            return
        handler = self._find_handler(TO_LOGIN, login.name, is_exact=True)
        if handler is None:
            self._decide(work, _UNAVAILABLE)
        else:
            handler.context.copy().run(self._start_login, handler, login, work, now + login.timeout)

    def _start_login(self, handler: Handler, login: Login, work: Work, deadline: float) -> None:
        """Calls a handler. The task of an async one inherits the current context."""
        try:
            decision = handler.call(login)
        except FAILURES:
            LOG.exception("the login handler %s failed", login.name)
            decision = _FAILED
        if inspect.isawaitable(decision):
            job = Job(work, deadline, None, handler.slots)
            self._deciding.start(job, self._wait(job, login, decision))
        else:
            self._decide(work, decision)

    async def _wait(self, job: Job, login: Login, waits_for: Awaitable[Any]) -> None:
        jobs = self._deciding
        try:
            if jobs.may_begin(job, waits_for) or await jobs.wait_to_begin(job, waits_for):
                # The handler has the login already, but has not run yet.
                object.__setattr__(login, "timeout", job.deadline - self._session.backlog.clock())
                await self._decide_in_time(job, login, waits_for)
        finally:
            jobs.end(job)

    async def _decide_in_time(self, job: Job, login: Login, waits_for: Awaitable[Any]) -> None:
        decision, deadline = _FAILED, asyncio.timeout(login.timeout)
        try:
            async with deadline:
                decision = await waits_for
        except FAILURES as why:
            if is_own_cancellation(why):
                raise
            LOG.exception("the login handler %s failed", login.name)
        # The node's timer may fire after this one, so a reply could preempt auth.on_timeout.
        if not deadline.expired() and self._deciding.claim_answer(job):
            self._decide(job.work, decision)

    def _decide(self, work: Work, decision: Any) -> None:
        if not isinstance(decision, Decision):
            decision = Decision(DENY)
        work[0].reply(Kind.DECISION, wire.encode("decision", {
            "code": decision.code, "lasts_ms": decision.lasts_ms, "claims": decision.claims,
            "retry": decision.retry}), decision.body, work[1])

    def _missing(self, _: Channel, message: Message) -> None:
        fields = wire.decode("missing_topic", message.fields)
        missing = Missing(fields["selector"], fields["session"],
                          wire.properties_decode(message.body),
                          tuple(filter(None, fields.get("nodes", "").split(","))),
                          fields.get("coalesced", 0))
        handler = self._find_handler(TO_MISSING, missing.selector)
        if handler is not None:  # its feeds provide the context
            handler.call(missing, len(message.fields) + len(message.body))
