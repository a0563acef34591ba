"""attempts.py - overlapping connection attempts, as in Happy Eyeballs (RFC 8305).

The next address is dialled when the last one has failed or is slow, so a silent address does not
delay a live one. HELLO is sent on one connection at a time, because each would open or move a
session. The other attempts continue meanwhile, in case that node refuses."""

from __future__ import annotations

import asyncio
import ipaddress
import math
import socket
from collections.abc import Awaitable, Callable
from typing import Any

from .channel import Channel
from .dialer import Dialer
from .link import Connection, Unreachable
from .servers import Servers, parts_of

DELAY_S = 0.25  # until the next address is dialled too; RFC 8305 recommends it
# Only the session's node resumes it without loss, so it gets time to repeat a lost SYN.
HOME_DELAY_S = 1.25

Target = tuple[str, str]  # a server and one of its IP addresses; without one, the name's lookup


class Declined(Exception):
    """An optional move has reached none of its nodes."""


async def _resolve(server: str) -> list[str]:
    parts = parts_of(server)
    try:
        return [str(ipaddress.ip_address(parts.host))]
    except ValueError:
        found = await asyncio.get_running_loop().getaddrinfo(parts.host, parts.port,
                                                             type=socket.SOCK_STREAM)
        return list(dict.fromkeys(str(each[4][0]) for each in found))


class Attempts:
    """The search for a node. hello() is awaited before each server is dialled, because a node waits
    only 5 s for HELLO, and credentials may take longer. It returns a function that encodes it."""

    def __init__(self, servers: Servers, dialer: Dialer,
                 hello: Callable[[], Awaitable[Callable[[], bytes]]]) -> None:
        self._servers, self._dialer, self._make_hello = servers, dialer, hello
        self._loop = asyncio.get_running_loop()
        self._hello: Callable[[], bytes] = bytes
        self._pending: dict[Target, asyncio.Task[Any]] = {}
        self._queue: list[Target] = []
        self._newest: Target | None = None  # the attempt that delays the next one
        self._delay_end = self._backoff_end = 0.0
        self._woken: asyncio.Future[None] = self._loop.create_future()

    async def reach(self, channel: Channel, first_limit: float = math.inf) -> None:
        """Returns when the channel has a session. Raises what its `greeting` raises, or why
        servers.current was not reached; call it again to continue.
        first_limit: seconds for an attempt of the first round"""
        while True:
            target = next((each for each, task in self._pending.items() if task.done()), None)
            if target is None:
                await self._advance(first_limit)
                continue
            task, (server, host) = self._pending.pop(target), target
            self._servers.current = server
            try:
                if not host:
                    self._queue[:0] = [(server, each) for each in self._servers.sort(task.result())]
                    continue
                await channel.greet(task.result(), self._hello())
            except Exception as why:
                self._servers.failed(why, task.exception() is None)
                if not isinstance(why, Unreachable) or all(
                        server != other or not ip for other, ip in (*self._pending, *self._queue)):
                    raise
            else:
                self._servers.host = host
                self.drop()
                return

    async def _advance(self, first_limit: float) -> None:
        """Starts the next attempt if it is due, or waits for that or for a result."""
        now = self._loop.time()
        if self._newest in self._pending and now < self._delay_end:
            await self._wait(self._delay_end - now)
        elif not self._queue and (left := self._servers.destination_wait()) is not None:
            if self._pending and left > 0:
                await self._wait(left)
            elif self._servers.is_move_optional():
                raise Declined
            else:
                self._servers.end_destination()
        elif not self._queue:
            server, pause = self._servers.next()
            self._queue.append((server, ""))
            self._backoff_end = now + pause
        elif not self._queue[0][1] and now < self._backoff_end:
            await self._wait(self._backoff_end - now)
        elif (target := self._queue.pop(0)) not in self._pending:
            await self._start(target, first_limit if self._servers.is_first_round() else math.inf)

    async def _wait(self, seconds: float) -> None:
        self._woken = self._loop.create_future()
        await asyncio.wait([*self._pending.values(), self._woken],
                           return_when=asyncio.FIRST_COMPLETED,
                           timeout=None if seconds == math.inf else seconds)

    def skip_backoff(self) -> None:
        """Ends the pause before the next attempt, and lets the later ones begin short again."""
        self._backoff_end = 0.0
        self._servers.opened()
        self._woken.cancel()

    async def _start(self, target: Target, limit: float) -> None:
        server, host = target
        if host:
            self._pending[target] = asyncio.create_task(self._dialer.connect(server, host, limit))
        else:
            self._servers.current = server
            self._hello = await self._make_hello()
            self._pending[target] = asyncio.create_task(_resolve(server))
        delay = HOME_DELAY_S if self._servers.is_home(server, host) else DELAY_S
        self._newest = target
        self._delay_end = self._loop.time() + (delay if self._servers.has_choice() else math.inf)

    def drop(self) -> None:
        """Ends the attempts in progress."""
        for task in self._pending.values():
            task.cancel()
            task.add_done_callback(_discard)
        self._pending.clear()
        self._queue.clear()


def _discard(task: asyncio.Task[Any]) -> None:
    if not task.cancelled() and task.exception() is None and isinstance(task.result(), Connection):
        task.result().link.close()
