"""client.py - a client: one session in the mesh, and all that a program does with it."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from types import TracebackType
from typing import Any

from .durations import Duration, seconds
from .emitter import Emitter
from .errors import Closed, Error
from .grants import Grants
from .logins import Logins
from .messages import Messages
from .numbers import Code, Reason
from .options import Options, Secret
from .rooms import Rooms
from .session import Session
from .wire import SessionId

# Words of other libraries.
_OPTIONS = {"user": "principal", "username": "principal", "password": "credentials",
            "token": "credentials"}


class Client(Logins, Messages, Emitter, Rooms, Grants):
    """A session in the mesh.

        async with weft.Client("127.0.0.1:7310") as client:
            print(await client.request("hello", "Ada"))

    If the connection is lost, the session goes on at the same node or at another one. README.md
    says what becomes of calls under way."""

    def __init__(self, servers: str = "127.0.0.1:7310", options: Options = Options(),
                 **named: Any) -> None:
        """servers: "host[:port],..", one or several. The client begins with any of them.
        named: single options, such as principal="ada", in the place of those in `options`. `user`
               and `username` mean `principal`, `password` and `token` mean `credentials`
        Raises ValueError for servers or keys that can't be used."""
        own = {_OPTIONS.get(name, name): value for name, value in named.items()}
        self._session = Session(servers, replace(options, **own))
        self._init_requests()
        self._init_logins()
        self._init_topics()
        self._init_emitter()
        self._init_events()
        self._init_rooms()
        self._task: asyncio.Task[None] | None = None

    async def open(self) -> None:
        """Opens the session. Raises Closed if a node refuses it for good, and Error TIMEOUT if none
        answers within the options' timeout. With the option `wait` it goes on. If the call is
        cancelled, it leaves nothing behind, and can be made again."""
        session = self._session
        if self._task is None:
            if session.closed.done():
                session.check()
            self._task = session.loop.create_task(session.run())
        waiting: list[asyncio.Future[Any]] = [session.opened, session.closed, self._task]
        try:
            limit = None if session.options.wait else session.options.timeout
            await asyncio.wait(waiting, timeout=limit, return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            self._task.cancel()
            self._task = None
            raise
        if session.opened.done():
            return
        failure = session.why_no_session()
        if session.closed.done():
            why = session.closed.result()
            error = Closed(why.reason, why.text, why.code)
            error.retry_after = why.retry_after
            raise error
        task = self._task
        await self.close()
        if task.done() and not task.cancelled():
            task.result()  # raises what went wrong
        raise Error(Code.TIMEOUT, f"no session within {session.options.timeout:g} s: {failure}")

    async def login(self, principal: str, credentials: Secret | None = None, *,
                    timeout: Duration = 30) -> None:
        """Goes on as another user, or renews the login of this one. The session gets that user's
        roles. Raises Error ACCESS_DENIED if nothing has changed.
        If the options have a function for credentials, it has to prove this user from now on, and
        is asked if you name none here."""
        await self._session.login(principal, credentials, seconds(timeout))

    async def close(self) -> None:
        """Ends the session, also a durable one. Calls in flight end with CANCELLED."""
        await self._close(False)

    async def detach(self) -> None:
        """Like close(), but a durable session remains. Messages whose callbacks have not finished
        are delivered again. The end of `async with` does the same."""
        await self._close(self._session.is_durable)

    async def _close(self, detach: bool, fire_will: bool = False) -> None:
        await self._session.leave(detach, fire_will)
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])
        self._session.end(Closed(Reason.CLOSED_BY_CLIENT))
        for stop in list(self._session.stops):
            stop()

    async def wait_closed(self) -> Closed:
        """Waits until the session has ended for good. Returns why."""
        return await asyncio.shield(self._session.closed)

    async def __aenter__(self) -> Client:
        await self.open()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        trace: TracebackType | None) -> None:
        if self._session.options.name:
            await self._close(self._session.is_durable, fire_will=kind is not None)
        else:
            await self.close()

    @property
    def session(self) -> SessionId:
        """The id of the session."""
        if self._session.id is None:
            raise Error(Code.SESSION_CLOSED, "the client has had no session yet")
        return self._session.id

    @property
    def principal(self) -> str:
        """The session's user as the node authenticated it, also from a token; empty if anonymous.
        With a node older than 0.4.0, it is the name that the client gave."""
        return self._session.principal

    @property
    def node(self) -> str:
        """The name of the node that hosts the session."""
        return self._session.here.node

    @property
    def resumed(self) -> bool:
        """Whether the last connection continued an existing session."""
        return self._session.is_resumed

    @property
    def is_open(self) -> bool:
        """Whether the session has a connection now."""
        return self._session.here.is_open
