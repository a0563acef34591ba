"""client.py - a client: one session in the mesh, and all that a program does with it."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from functools import partial
from types import TracebackType
from typing import Any

from .callbacks import LOG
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
from .shutdown import Shutdown
from .signals import on_stop_signal
from .wire import SessionId

# Words of other libraries.
_OPTIONS = {"user": "principal", "username": "principal", "password": "credentials",
            "token": "credentials"}


def options_with(options: Options, named: dict[str, Any]) -> Options:
    """Returns the options, overridden by a constructor's keyword arguments."""
    return replace(options, **{_OPTIONS.get(name, name): value for name, value in named.items()})


class Client(Logins, Messages, Emitter, Rooms, Grants):
    """A session in a weft cluster.

        async with weft.Client("127.0.0.1:7310") as client:
            print(await client.request("hello", "Ada"))

    After a lost connection, the client resumes the session at the same node or fails over to
    another. The Python guide describes the outcome of calls in flight."""

    def __init__(self, servers: str = "127.0.0.1:7310", options: Options = Options(),
                 **named: Any) -> None:
        """Creates a client without connecting. Raises ValueError for invalid servers or keys.
        servers: one or more "host[:port]", separated by commas; the first to try is random
        named: individual options, such as principal="ada", which override `options`. `user` and
            `username` are aliases of `principal`; `password` and `token` of `credentials`"""
        self._session = Session(servers, options_with(options, named))
        self._init_requests()
        self._init_logins()
        self._init_topics()
        self._init_emitter()
        self._init_events()
        self._init_rooms()
        self._task: asyncio.Task[None] | None = None
        self._shutdown = Shutdown(self._session, [self._at_work, self._deciding], self._stopping,
                                  self._inbox)
        self._closer: asyncio.Task[None] | None = None  # of shutdown(), which may be cancelled
        self._is_closing = False  # the program has asked for that
        self._session.closed.add_done_callback(self._log_end)

    def _log_end(self, closed: asyncio.Future[Closed]) -> None:
        """Logs an end that the program has not asked for, and might otherwise never notice."""
        session, why = self._session, closed.result()
        if (why.reason != Reason.CLOSED_BY_CLIENT and session.opened.done() and
                not (session.is_abandoned or self._is_closing)):
            LOG.warning("the session is closed permanently (%s): %s", why.reason, why.text)

    async def open(self) -> None:
        """Opens the session. Raises Closed if a node refuses it permanently, and Error TIMEOUT if
        none responds within the client's timeout. With the option `wait`, it keeps trying. A
        cancelled call can be repeated."""
        session = self._session
        session.check_loop()
        if session.is_abandoned or (self._task is None and session.closed.done()):
            session.check()
        if self._task is None:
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
        raise Error(Code.TIMEOUT, f"no session within {session.options.timeout:g} s: {failure}",
                    is_sent=False)

    async def login(self, principal: str, credentials: Secret | None = None, *,
                    timeout: Duration = 30) -> None:
        """Reauthenticates the session, possibly as another principal, whose roles it receives.
        Raises Error ACCESS_DENIED and leaves the session unchanged if the login is denied.
        A credentials function must return this principal's credentials from now on; it is also
        called if `credentials` is omitted."""
        await self._session.login(principal, credentials, seconds(timeout))

    async def close(self) -> bool:
        """Closes the session, even a durable one. Calls in flight fail with CANCELLED. Returns
        False if messages may be lost: no node has confirmed the close, or an earlier failover has
        dropped unconfirmed emits of level 0, both of which are also logged, or the session had
        ended for another reason."""
        return await self._close(False)

    async def shutdown(self, timeout: Duration = 10.0) -> bool:
        """Stops a worker gracefully: withdraws all handlers, finishes the requests and logins that
        it has received, and ends as detach() does. It also finishes the messages of levels 1 and 2
        that it has received in a durable session or a group; later ones wait for its successor.
        Meanwhile calls work, but registering a handler fails with SESSION_CLOSED. Returns True if
        all work has finished, and False if some was cancelled, as it is after `timeout` seconds.

        A handler or callback starts it with asyncio.create_task(), without awaiting it. One that
        awaits it waits for itself, and is cancelled at the time limit. Cancelling the call does not
        stop the shutdown."""
        session, shutdown = self._session, self._shutdown
        deadline = session.loop.time() + seconds(timeout)
        if session.is_abandoned or self._task is None or session.closed.done():
            await self.detach()
            return shutdown.is_complete
        session.check_loop()
        shutdown.deadline = min(shutdown.deadline, deadline)
        if self._closer is None:
            if not session.is_leaving:
                shutdown.confirmations = self._withdraw_handlers()
            self._closer = session.loop.create_task(self._close_when_idle())
        await asyncio.shield(self._closer)
        return shutdown.is_complete

    async def serve_forever(self, shutdown_timeout: Duration = 10.0) -> bool:
        """Lets the handlers and subscriptions work until SIGTERM or SIGINT, then calls shutdown()
        and returns its result. It also returns once the program has closed the client. Raises
        Closed if the session ends for another reason, so that a worker exits with an error and its
        supervisor restarts it. Only the main thread receives signals."""
        session, limit = self._session, seconds(shutdown_timeout)
        session.check_loop()
        if self._task is None:
            session.check()
        stopping = asyncio.Event()
        stopped = session.loop.create_task(stopping.wait())
        waiting: list[asyncio.Future[Any]] = [stopped, session.closed]
        try:
            with on_stop_signal(partial(session.loop.call_soon_threadsafe, stopping.set)):
                await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
        finally:
            stopped.cancel()
        if session.closed.done() and session.closed.result().reason != Reason.CLOSED_BY_CLIENT:
            session.check()  # raises Closed
        return await self.shutdown(limit)

    async def _close_when_idle(self) -> None:
        session = self._session
        await self._shutdown.wait()
        if session.is_leaving:  # a second GOODBYE could turn a close() into a detach()
            await asyncio.wait([session.closed],
                               timeout=max(self._shutdown.deadline - session.loop.time(), 0))
        await self.detach()

    async def detach(self) -> bool:
        """Like close(), but a durable session remains. Messages whose callbacks have not finished
        are delivered again. The end of `async with` does the same."""
        return await self._close(self._session.is_durable)

    async def _close(self, detach: bool, fire_will: bool = False) -> bool:
        if self._session.is_abandoned:
            return False
        if self._task is not None and asyncio.get_running_loop() is not self._session.loop:
            self._session.check_loop()
            return self._session.is_delivered  # its task cannot be awaited here
        self._is_closing = not self._session.closed.done()
        await self._session.leave(detach, fire_will)
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])
        self._session.end(Closed(Reason.CLOSED_BY_CLIENT))
        for stop in list(self._session.stops):
            stop()
        return self._session.is_delivered or self._session.id is None

    async def wait_closed(self) -> Closed:
        """Waits until the session is closed permanently, and returns the reason. A worker uses
        serve_forever() instead, which raises it."""
        self._session.check_loop()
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
        """The session's user as the node authenticated it, also by token; empty if anonymous."""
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
