"""sync_connection.py - the asynchronous client that serves a SyncClient in one process.

    none --first call--> opening --> open --close()--> closed --open()--> opening
      ^---------------------'-failed   '--ended by the cluster--> none, unless it is pinned

A web server's worker has nobody to restart it when its session is closed, so the next call opens
another. That would silently lose handlers, subscriptions or a login, and two clients of one name
would replace each other forever. Such a client is pinned to its session, and raises Closed."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import Context
from copy import copy
from dataclasses import replace
from typing import Any

from .background import Background, in_thread
from .client import Client
from .errors import Closed, Error
from .numbers import Code, Reason
from .options import Options


class Connection:
    """Only the loop's thread calls its methods. It never refers to its SyncClient."""

    def __init__(self, loop: Background, servers: str, options: Options, context: Context) -> None:
        self.loop = loop
        self.client: Client | None = None
        self.is_pinned = bool(options.name)
        self.is_closed = False  # by the program
        self._servers, self._context = servers, context
        self._opening: asyncio.Task[None] | None = None  # which all waiting calls share
        self._order = asyncio.Lock()  # of the options' callbacks
        callbacks: dict[str, Any] = {
            name: self._in_order(callback) for name in ("opened", "lost", "ended", "pushed")
            if (callback := getattr(options, name)) is not None}
        if callable(options.credentials):
            callbacks["credentials"] = in_thread(options.credentials, self)
        self._options = replace(options, **callbacks)

    def _in_order(self, callback: Callable[[Any], Any]) -> Callable[[Any], Awaitable[None]]:
        async def call(event: Any) -> None:
            async with self._order:
                await in_thread(callback, self)(event)

        return call

    async def get(self, timeout: float | None = None) -> Client:
        """Returns the client, once it has had a session. Raises what Client.open() does.
        timeout: that of the call, which may be shorter than the client's"""
        client = self.client
        if self._opening is None and not self.is_closed:
            if client is not None and (self.is_pinned or not client._session.closed.done()):
                return client
            self.client = client = self._context.copy().run(Client, self._servers, self._options)
            self._opening = self.loop.create_task(self._open(client), context=self._context.copy())
            self._opening.add_done_callback(lambda task: task.cancelled() or task.exception())
            self.loop.at_exit.add(self.leave)
        if (opening := self._opening) is not None:
            await asyncio.wait([opening], timeout=timeout)
        if self.is_closed or client is None or opening is None or opening.cancelled():
            raise Closed(Reason.CLOSED_BY_CLIENT, "the program has closed the client")
        if not opening.done():
            raise Error(Code.TIMEOUT, f"no session within {timeout:g} s: "
                        f"{client._session.why_no_session()}", is_sent=False)
        if (why := opening.exception()) is not None:
            raise copy(why) if isinstance(why, Error) else why  # each thread adds its traceback
        return client

    async def _open(self, client: Client) -> None:
        try:
            await client.open()
        except Exception:
            self.client = None
            self.loop.at_exit.discard(self.leave)
            raise
        finally:
            self._opening = None

    async def end(self, how: Callable[[Client], Awaitable[bool]]) -> bool:
        """Closes the client with this method of it. Without a session, nothing can be lost."""
        self.is_closed = True
        if (opening := self._opening) is not None:
            opening.cancel()
            await asyncio.wait([opening])
            self._opening = None  # if it had not begun
        try:
            return self.client is None or await how(self.client)
        finally:
            if self.client is None or self.client._session.closed.done():
                self.loop.at_exit.discard(self.leave)

    async def leave(self, is_failure: bool = True) -> bool:
        """Ends as `async with` does. is_failure: emit the will"""
        async def leave(client: Client) -> bool:
            await client.__aexit__(Exception if is_failure else None, None, None)
            return True

        return await self.end(leave)
