"""options.py - what a program can choose for its client."""

from __future__ import annotations

import ssl
import sys
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from math import inf
from typing import TYPE_CHECKING, Any, Union

from .durations import Duration
from .emit_fields import Will
from .errors import Error
from .hooks import Call, Hook
from .wire import SessionId

if TYPE_CHECKING:
    from .requests import Request

Secret = Union[bytes, str]


@dataclass(frozen=True)
class Opened:
    """The session is open."""

    session: SessionId
    node: str  # name of the node that hosts it
    mesh: str
    address: str  # of the connection
    is_resumed: bool  # it is the same session as before, perhaps at another node
    is_recovered: bool  # and no message was lost in between: it is the same node
    dropped: tuple[str, ...] = ()  # keys of properties that the node did not take


@dataclass(frozen=True)
class Withdrawn:
    """The cluster has ended a registration, because a permission was revoked or an operator
    requested it. Unless the program stops it, the client retries a handler every 1 to 5 s, and
    requests a listener or room again when the session moves or is replaced."""

    what: str  # "handler", "subscription", "listener"; "room": this client is not in it any more
    path: str  # or selector; of a listener: "sessions", "members" or a room
    error: Error | None = None  # the node's error, if any


@dataclass(frozen=True)
class Options:
    """Client options, all with defaults. Times are in seconds. Callbacks may be async."""

    mesh: str = ""  # the cluster's name that the node must have; empty: any
    principal: str = ""  # the user's name; empty: anonymous
    # A password or token, or a function that returns one and may be async.
    # The function is called before each connection, and before the login expires.
    credentials: Secret | Callable[[], Secret | Awaitable[Secret]] = field(default=b"", repr=False)
    properties: Mapping[str, str] = field(default_factory=dict)  # offered: the node may drop them
    key_file: str | None = None  # your secret key, made by `weftctl key new`
    server_keys: str | None = None  # public keys of the nodes: files, folders or keys, with ','
    timeout: float = 10.0  # the default for calls, and the limit of open()
    connect_timeout: float = 5.0  # of one attempt at one address
    reconnect: float = 60.0  # how long the session outlives a lost connection
    # Keepalive interval; the connection is dropped after 1.5 times this. 0: 5, or 60 if the client
    # knows no other node and lacks `retry`.
    silence: float = 0.0
    window: int = 1024  # messages that the node may send ahead of your callbacks
    window_bytes: int = 2 * 1024 * 1024  # and their bytes
    queue_bytes: int = 16 * 1024 * 1024  # of calls that may wait to be sent; beyond: OVERLOADED
    client_type: str = "python"  # $ClientType
    environment: str = ""  # $Environment; empty: versions of Python and weft
    opened: Callable[[Opened], Any] | None = None  # called for each connection with a session
    # Gets updates of topics that another session has subscribed this one to.
    pushed: Callable[[Any], Any] | None = None
    lost: Callable[[str], Any] | None = None  # the connection was lost, or an attempt failed: why
    ended: Callable[[Withdrawn], Any] | None = None  # for example, after a revocation
    # The trust store for wss://: a file or directory of CA certificates (PEM), or
    # your own ssl.SSLContext. None: the system's authorities.
    tls: ssl.SSLContext | str | None = None
    wait: bool = False  # open() keeps trying until a node is reachable
    # Resends set, append, publish, erase and replace after a lost connection or node, in order,
    # until the call's timeout. Each is executed at most once.
    # It also resends emit at level 1, which may then be delivered twice, and at level 2 while the
    # node has the message's key: on the same node, or in a durable session.
    # The client leaves a node that lacks writes.min_members once another one accepts its session.
    retry: bool = False
    # Names the session. It replaces the principal's session of that name on any node, whose client
    # closes with the reason REPLACED. The next three options require a name.
    name: str = ""
    # How long the session outlives its connection, rounded up to seconds. Above 0 it is durable: it
    # keeps its subscriptions with `emitted`, and queues their messages of levels 1 and 2.
    expiry: Duration = 0
    fresh: bool = False  # the first connection discards the existing session
    # Is emitted if the connection is lost, or if an exception leaves `async with`. close() and
    # detach() discard it.
    will: Will | None = None
    deltas: bool = True  # False: the node sends large values whole, and the client keeps no copy
    # Logs a hint if subscribe(), fetch() or history() finds nothing because the path holds another
    # kind of data. It takes extra calls and subscriptions. The default is on under `python -X dev`.
    debug: bool = sys.flags.dev_mode
    # `async def hook(call, next)` surrounds each request(), call(), stream() and
    # request_matching(). It may change call.headers, and must then `await next()` once, which lasts
    # until the end of the call and raises its error.
    around_request: Hook[Call] | None = None
    # `async def hook(request, next)` surrounds each call of a request handler, until the end of its
    # stream. The handler sees the context variables that the hook sets.
    around_handler: Hook[Request] | None = None
    # For development: callers receive the text of a handler's unexpected exception, which may
    # contain secrets. By default it is only logged.
    expose_errors: bool = False

    def __post_init__(self) -> None:
        """Takes a timedelta for a time, and None for a default. Raises ValueError, which names the
        option."""
        if not isinstance(self.properties, Mapping):
            raise ValueError(f"properties is {self.properties!r:.60}, and must be a dict")
        for name in "around_request", "around_handler":
            if not (getattr(self, name) is None or callable(getattr(self, name))):
                raise ValueError(f"{name} is {getattr(self, name)!r:.60}, and must be an async "
                                 "function")
        for name, (least, most) in _NUMBERS.items():
            value = getattr(self, name)
            if isinstance(value, timedelta):
                value = value.total_seconds()
            elif value is None:
                value = getattr(type(self), name)
            try:
                is_good = bool(least <= value <= most)
            except TypeError:
                is_good = False
            if not is_good:
                raise ValueError(f"{name} is {value!r:.60}, and can be a number from {least} to "
                                 f"{most}")
            object.__setattr__(self, name, value)


_MOST_S, _MOST = 4_000_000, (1 << 32) - 1  # as milliseconds, times fit into the same field
_NUMBERS = {
    "timeout": (0, inf), "connect_timeout": (0, inf), "reconnect": (0, _MOST_S),
    "silence": (0, inf), "window": (1, _MOST), "window_bytes": (1, _MOST), "queue_bytes": (0, inf)}
