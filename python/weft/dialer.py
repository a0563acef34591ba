"""dialer.py - reaches a server: looks its name up, and tries its addresses and keys. ZeroMQ is
loaded only if a server needs it."""

from __future__ import annotations

import asyncio
import math
from functools import partial
from typing import TYPE_CHECKING

from .channel import Channel
from .link import Unreachable
from .options import Options
from .servers import is_web, parts_of
from .websocket import WebSocket, tls_of

if TYPE_CHECKING:
    from .dealer import Dealer

ADOPTION_S = 10.0  # a login waits this long for a durable session whose node was lost
KEY_TRIES = 16  # at one address: a load balancer may show each node's key in turn


def _load_dealer() -> type[Dealer]:
    """Loads ZeroMQ."""
    try:
        from . import dealer
    except ImportError as why:
        raise ImportError(f"{why}: host:port needs pyzmq (`pip install pyzmq`); ws:// and wss:// "
                          "do without") from None
    return dealer.Dealer


class Dialer:
    """What a client dials with. given: the servers that the program named"""

    def __init__(self, options: Options, given: list[str]) -> None:
        self._timeout = options.connect_timeout + (ADOPTION_S if options.expiry else 0)
        self._keys, self._tls = None, None
        if not all(map(is_web, given)):
            self._dealer = _load_dealer()
        if (options.key_file or options.server_keys) is not None:
            from .keys import read_keys
            self._keys = read_keys(options.key_file, options.server_keys)
        for server in given:
            if server.startswith("wss:"):
                self._tls = tls_of(options.tls)
            elif is_web(server) and self._keys is not None:
                raise ValueError(f"{server} is not encrypted, but keys were given: use wss://, or "
                                 "omit the keys")
        self._key_at: dict[str, int] = {}  # address -> the key that fitted

    async def reach(self, channel: Channel, server: str, hello: bytes,
                    limit: float = math.inf) -> None:
        """Connects the channel to the server. Returns once the channel's `greeting` has ended well.
        limit: seconds for one attempt, if that is less than the options allow
        Raises what `greeting` raises, Unreachable, or OSError for a name that is not known."""
        parts = parts_of(server)
        found = await asyncio.get_running_loop().getaddrinfo(parts.host, parts.port, type=1)
        hosts = list(dict.fromkeys(str(each[4][0]) for each in found))
        timeout = min(limit, self._timeout)
        for host in hosts:
            try:
                if parts.scheme:
                    tls = self._tls if parts.scheme == "wss" else None
                    await channel.greet(partial(WebSocket, parts, host, tls), server, hello,
                                        timeout)
                else:
                    await self._try_keys(channel, f"[{host}]:{parts.port}" if ":" in host
                                         else f"{host}:{parts.port}", hello, timeout)
                return
            except Unreachable:
                if host == hosts[-1]:
                    raise

    async def _try_keys(self, channel: Channel, address: str, hello: bytes, timeout: float
                        ) -> None:
        if self._keys is None:
            await channel.greet(partial(self._dealer, address, None), address, hello, timeout)
            return
        servers = self._keys.servers
        tries = len(servers) if len(servers) == 1 else max(len(servers), KEY_TRIES)
        first = self._key_at.get(address, 0)
        for at in range(first, first + tries):
            keys = self._keys.public, self._keys.secret, servers[at % len(servers)]
            try:
                await channel.greet(partial(self._dealer, address, keys), address, hello, timeout)
                self._key_at[address] = at % len(servers)
                return
            except Unreachable as why:
                if not why.is_broken_off or at == first + tries - 1:
                    raise
