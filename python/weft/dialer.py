"""dialer.py - connects to one address, with TLS or with each server key in turn. ZeroMQ is
loaded only if a server needs it."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from .link import Connection, Unreachable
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

    async def connect(self, server: str, host: str, limit: float) -> Connection:
        """Connects to one address of a server, and completes the transport's handshake. Raises
        Unreachable. limit: seconds for the attempt, if that is less than the options allow"""
        parts, timeout = parts_of(server), min(limit, self._timeout)
        if parts.scheme:
            tls = self._tls if parts.scheme == "wss" else None
            return await Connection(partial(WebSocket, parts, host, tls), server, timeout).open()
        address = f"[{host}]:{parts.port}" if ":" in host else f"{host}:{parts.port}"
        if self._keys is None:
            return await Connection(partial(self._dealer, address, None), address, timeout).open()
        servers = self._keys.servers
        tries = len(servers) if len(servers) == 1 else max(len(servers), KEY_TRIES)
        at = self._key_at.get(address, 0)
        while True:
            keys = self._keys.public, self._keys.secret, servers[at]
            try:
                connection = Connection(partial(self._dealer, address, keys), address, timeout)
                await connection.open()
                self._key_at[address] = at
                return connection
            except Unreachable as why:
                at, tries = (at + 1) % len(servers), tries - 1
                if not why.is_broken_off or not tries:
                    raise
