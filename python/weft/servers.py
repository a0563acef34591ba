"""servers.py - decides which server a client dials next, and when.

A round tries each server once. The first round after a lost connection begins with the last
server, because its node has what was under way; if that node stops or is silent, it comes last.
Then come the other servers that the program named, one of which may be a load balancer, then nodes
that a node named, and last the program's servers that have left the cluster."""

from __future__ import annotations

import ipaddress
import math
import random
import re
import time
from collections.abc import Iterable
from typing import NamedTuple

from .failures import BestFailure

DEFAULT_PORTS = {"": 7310, "ws": 80, "wss": 443}
DEFAULT_PATH = "/weft"  # of the WebSocket on a node's web port
PAUSE_S, PAUSE_MAX_S = 0.2, 10.0  # after a round without a session; doubles
MOVING_PAUSE_MAX_S = 0.5  # a draining node waits only 5 s for the move
RETURN_S = 0.1  # spreads the clients of a lost node over so much time
DESTINATION_S = 2.5  # for the nodes that MOVE names: half of what a node waits for the move
SERVERS_MAX = 512

_HOST = re.compile(r"[A-Za-z0-9._-]*")
_URL = re.compile(r"(wss?)://([^/?#@]*)([/?][!-\"$-~]*)?", re.IGNORECASE)


def address_of(text: str) -> str:
    """Returns `host:port` for an entry such as `eu-a`, `tcp://eu-a:7320`, `:7320` or `::1`, and
    `wss://host:port/path` for the address of a WebSocket."""
    url = _URL.fullmatch(text)
    if url is not None:
        scheme, host, path = url[1].lower(), url[2], url[3] or ""
        if path[:1] != "/" or path == "/" or path[:2] == "/?":
            path = DEFAULT_PATH + path.removeprefix("/")
        return f"{scheme}://{_host_and_port(text, host, DEFAULT_PORTS[scheme])}{path}"
    entry = text[6:] if text[:6].lower() == "tcp://" else text
    if "://" in entry:
        raise ValueError(f"{text!r} is not a server: use host or host:port, or ws://host:port/weft "
                         "or wss://host:port/weft for a web port. The user's name and credentials "
                         "are options")
    return _host_and_port(text, entry, DEFAULT_PORTS[""])


def _host_and_port(text: str, entry: str, default: int) -> str:
    """Completes the host and port in the text."""
    host, colon, port = entry.rpartition(":")
    if not colon or entry.endswith("]"):
        host, port = entry, str(default)
    elif ":" in host and not host.startswith("["):
        host, port = entry, str(default)  # an IPv6 address without brackets
    try:
        if ":" in host or "[" in host:
            host = f"[{ipaddress.IPv6Address(host.strip('[]'))}]"
        is_host = host[:1] == "[" or _HOST.fullmatch(host) is not None
        is_good = bool(entry) and is_host and 0 < int(port) < 65536
    except ValueError:
        is_good = False
    if not is_good:
        raise ValueError(f"{text!r} is not a server: use host or host:port")
    return f"{host or '127.0.0.1'}:{port}"


class Address(NamedTuple):
    """The parts of what address_of() returns."""

    scheme: str  # ws or wss; empty: ZeroMQ
    host: str
    port: int
    path: str


def parts_of(address: str) -> Address:
    """Takes a complete address apart."""
    scheme, _, rest = address.partition("://") if is_web(address) else ("", "", address)
    place, slash, path = rest.partition("/")
    host, _, port = place.rpartition(":")
    return Address(scheme, host.strip("[]"), int(port), slash + path)


def is_web(address: str) -> bool:
    """Whether a complete address is that of a WebSocket."""
    return "://" in address


class Destination(NamedTuple):
    """The nodes to which MOVE sends a client. In an ordinary search the nearest node wins, so this
    one begins with a round in which HELLO repeats the names, and all other nodes refuse."""

    nodes: str
    addresses: list[str]
    is_optional: bool  # a client that reaches none of them stays


class Servers:
    """The servers of one client."""

    def __init__(self, text: str) -> None:
        if not isinstance(text, str):
            raise ValueError(f"the servers are {text!r:.60}, and must be a string such as "
                             "'host-a,host-b:7320'")
        self.given = [address_of(each.strip()) for each in text.split(",")]
        if len(self.given) > SERVERS_MAX:
            raise ValueError(f"more than {SERVERS_MAX} servers")
        self.told: list[str] = []
        self.current = ""
        self.host = ""  # the IP address of the last session
        self._home = ""  # its server, if the session is to resume there
        self._nodes: set[str] = set()  # given servers that were advertised at some time
        self._hosts: list[str] = []  # of the name that was resolved last
        self._names_several = False  # a given name has had several addresses of one family
        self._next_destination: Destination | None = None
        self.destination: Destination | None = None  # of this round
        self._destination_end = 0.0
        self._pause_max = PAUSE_MAX_S
        self._rounds = 0
        self.best_failure = BestFailure()  # since the last session
        self._is_return = False
        self._pause_min = 0.0
        self._ordinary_round: list[str] = []  # follows that of a destination
        self._round = random.sample(self.given, len(self.given))

    def learn(self, addresses: Iterable[str]) -> None:
        """Replaces the nodes that a node named, unless it names none: then it only keeps them to
        itself. They are addresses for ZeroMQ: if the program named WebSockets alone, it may have no
        way there, and no encryption."""
        told = self._usable(addresses)
        self.told = told[:SERVERS_MAX] or self.told
        self._nodes |= set(self.given).intersection(told)

    def _usable(self, addresses: Iterable[str]) -> list[str]:
        usable = []
        for address in () if all(map(is_web, self.given)) else addresses:
            try:
                usable.append(address_of(address))
            except ValueError:
                pass  # a node without a client port that others can reach
        return usable

    def has_several(self) -> bool:
        """Whether the program has given several addresses, or a name that has had several."""
        return len(set(self.given)) > 1 or self._names_several

    def set_destination(self, destination: Destination | None) -> bool:
        """Sets where the client goes when it next leaves its node. Returns False, and sets none, if
        no node is named or the client's only address may be a load balancer."""
        is_set = bool(destination and destination.nodes and (self.has_several() or self._nodes))
        self._next_destination = destination if is_set else None
        return is_set

    def is_move_optional(self) -> bool:
        destination = self._next_destination or self.destination
        return destination is not None and destination.is_optional

    def wanted_nodes(self) -> str:
        """Returns `nodes` for HELLO."""
        is_wanted = time.monotonic() < self._destination_end
        return self.destination.nodes if self.destination and is_wanted else ""

    def destination_wait(self) -> float | None:
        """Returns how long a destination's round still waits for slow attempts, once it has dialled
        all of its servers. Otherwise returns None."""
        if self.destination is None or self._round:
            return None
        return self._destination_end - time.monotonic()

    def end_destination(self) -> None:
        """Continues with an ordinary search."""
        self.destination = None
        self._round = self._ordinary_round

    def next(self) -> tuple[str, float]:
        """Returns the next server, and how long to wait before dialling it."""
        pause = 0.0
        if not self._round:
            self._rounds += 1
            pause = min(PAUSE_S * 2 ** min(self._rounds - 1, 7), self._pause_max)
            pause = random.uniform(pause / 2, pause)
            self._round = self._order()
        elif self._is_return:
            pause = random.uniform(0, RETURN_S)
        pause = max(pause, self._pause_min)
        self._is_return, self._pause_min = False, 0.0
        self.current = self._round.pop(0)
        return self.current, pause

    def delay(self, pause: float) -> None:
        """Makes the next pause at least so long."""
        self._pause_min = pause

    def has_others(self) -> bool:
        """Whether another node is known. An IPv4 and an IPv6 address may be those of one node."""
        v6 = sum(":" in host for host in self._hosts)
        return max(len(self.given), len(self.told), v6, len(self._hosts) - v6) > 1

    def has_choice(self) -> bool:
        """Whether there is more than one address to dial."""
        return len(self._hosts) > 1 or len({*self.given, *self.told}) > 1

    def is_home(self, server: str, host: str) -> bool:
        """Whether this is the first attempt to resume at the session's node, or its lookup."""
        return self._rounds == 0 and server == self._home and host in ("", self.host)

    def sort(self, hosts: list[str]) -> list[str]:
        """Orders the addresses of a name as a round orders the servers."""
        self._hosts = hosts
        v6 = sum(":" in host for host in hosts)
        self._names_several |= self.current in self.given and max(v6, len(hosts) - v6) > 1
        if not self.host:
            return hosts
        return sorted(random.sample(hosts, len(hosts)), key=lambda host: host == self.host,
                      reverse=bool(self._home))

    def is_first_round(self) -> bool:
        """Whether some servers were not tried since the last session."""
        return self._rounds == 0

    def again(self) -> None:
        """Makes the current server the next one."""
        self._round.insert(0, self.current)

    def opened(self) -> None:
        """Notes that the current server gave a session."""
        self._rounds = 0
        self.destination = self._next_destination = None
        self.best_failure = BestFailure()

    def failed(self, why: Exception, was_connected: bool) -> None:
        """Notes that an attempt at the current server has failed."""
        self.best_failure.note(self.current, self._rounds, why, was_connected)

    def lost(self, is_last: bool, is_moving: bool = False) -> None:
        """Begins a new round, to leave the current server or to resume there. is_last: its node is
        of no more use; is_moving: it drains, and is still connected"""
        self._rounds = 0
        self._is_return = True
        self._home = "" if is_last else self.current
        self._pause_max = MOVING_PAUSE_MAX_S if is_moving else PAUSE_MAX_S
        self._round = [each for each in self._order() if each != self.current]
        at = len(self._round) if is_last else 0
        if is_last and self.current in self.given and self.current not in self._nodes:
            at = sum(self._rank(each) == 0 for each in self._round)  # it may be a load balancer
        self._round.insert(at, self.current)
        self.destination, self._next_destination = self._next_destination if is_last else None, None
        if self.destination is not None:
            self._begin_destination(self.destination)

    def _begin_destination(self, destination: Destination) -> None:
        """Covers the nodes' addresses, and the given ones that may lead to them."""
        first = self._usable(random.sample(destination.addresses, len(destination.addresses)))
        unknown = [each for each in self._round if each in self.given and each not in self._nodes]
        self._ordinary_round, self._round = self._round, list(dict.fromkeys(first + unknown))
        self._destination_end = (math.inf if destination.is_optional
                                 else time.monotonic() + DESTINATION_S)

    def _rank(self, server: str) -> int:
        if server not in self.given:
            return 1
        return 2 if server in self._nodes and server not in self.told else 0

    def _order(self) -> list[str]:
        known = list(dict.fromkeys(self.given + self.told))
        return sorted(random.sample(known, len(known)), key=self._rank)
