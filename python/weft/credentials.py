"""credentials.py - what proves who the user is: as the program gave it, or as its function says.

The function is asked before each connection, and when the node wants the login to be renewed. It is
asked once at a time."""

from __future__ import annotations

import asyncio
import inspect
from contextvars import copy_context

from . import wire
from .callbacks import FAILURES, LOG, is_own_cancellation
from .options import Options, Secret

# A session that goes on needs them only if its login ends soon. Nodes ask for them again then, so a
# slow function does not keep a lost connection from coming back.
RESUME_WAIT_S = 2.0
# Pauses before a denied reconnect is retried. After a sleep, login libraries return the expired
# token until they have refreshed it. Retries are few, so that a revoked user is logged out soon and
# does not use up auth.failures_per_address.
DENIED_PAUSES_S = (1.0, 3.0, 9.0)


class NoCredentials(Exception):
    """The function gave none."""


class Credentials:
    """The user's name, and what proves it."""

    def __init__(self, options: Options) -> None:
        self.principal = options.principal
        given = options.credentials
        self._ask = given if callable(given) else None
        self._context = copy_context()
        self._last: Secret = b"" if callable(given) else given
        self._asking: asyncio.Task[Secret] | None = None
        self._retries: list[float] = []  # pauses that are left; none before the first session

    def accepted(self) -> None:
        """Notes that a node has accepted them."""
        self._retries = [] if self._ask is None else list(DENIED_PAUSES_S)

    def denied(self) -> float | None:
        """Notes that a node has denied them. Returns the pause before the function is asked again,
        or None if the denial is final."""
        return self._retries.pop(0) if self._retries else None

    def are_asked(self) -> bool:
        """Whether the function is at work."""
        return self._asking is not None

    async def of_another(self) -> Secret:
        """Returns what is to prove another user, if the program does not say it."""
        return b"" if self._ask is None else await self.fresh()

    def replace(self, principal: str, credentials: Secret) -> None:
        """Notes another user. If there is a function, it has to prove that one from now on."""
        self.principal, self._last = principal, credentials

    async def fresh(self) -> Secret:
        """Returns them. Raises NoCredentials."""
        if self._ask is None:
            return self._last
        if self._asking is None:
            self._asking = self._context.copy().run(lambda: asyncio.create_task(self._call()))
            self._asking.add_done_callback(self._asked)
        try:
            return await asyncio.shield(self._asking)
        except FAILURES as why:
            if is_own_cancellation(why):
                raise
            raise NoCredentials(f"the credentials function failed: {why!r}") from None

    async def latest(self) -> Secret:
        """Returns fresh ones if they come soon, else the last ones."""
        try:
            async with asyncio.timeout(RESUME_WAIT_S):
                return await self.fresh()
        except (NoCredentials, TimeoutError):
            return self._last

    async def _call(self) -> Secret:
        assert self._ask is not None
        result = self._ask()
        if inspect.isawaitable(result):
            result = await result
        if not isinstance(result, (bytes, str)):
            raise TypeError(f"it returned {type(result).__name__}, not str or bytes")
        wire.encode("reauthenticate", {"credentials": result})  # raises if they are too long
        self._last = result
        return result

    def _asked(self, asking: asyncio.Task[Secret]) -> None:
        self._asking = None
        if not asking.cancelled() and asking.exception() is not None:
            LOG.warning("the credentials function failed", exc_info=asking.exception())

    def stop(self) -> None:
        """Ends the function if it is at work."""
        if self._asking is not None:
            self._asking.cancel()
