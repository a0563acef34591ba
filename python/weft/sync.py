"""sync.py - SyncClient: the methods of Client, for threads that wait. It has no logic of its own,
and takes its signatures from Client. background.py has the threads."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine
from contextvars import copy_context
from functools import partial, wraps
from types import TracebackType
from typing import Any, Concatenate, ParamSpec, TypeVar, cast, overload

from .background import CALLER, current_loop, in_thread, running_loop, start_loop
from .callbacks import LOG, Stop
from .client import Client, options_with
from .durations import Duration, seconds
from .feed import FOR_LOOP
from .inbox import DeadLetter
from .options import Options
from .room_users import User
from .rooms import Room
from .servers import Servers
from .signals import on_stop_signal
from .streams import Stream
from .sync_connection import Connection
from .sync_iterators import SyncIterator, SyncStream
from .updates import Update
from .wire import SessionId

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")

CONCURRENCY = 8  # the default for a handler, each of whose calls takes a thread
__tracebackhide__ = True  # pytest shows the program's call instead


def _blocking(method: Callable[Concatenate[Client, Arguments], Coroutine[Any, Any, Result]],
              pins: bool = False) -> Callable[Concatenate[SyncClient, Arguments], Result]:
    """Makes a method that waits for the result. pins: a new session would lack its effect"""
    @wraps(method)
    def call(self: SyncClient, /, *given: Any, **named: Any) -> Result:
        return self._call(method, given, named, pins)

    return cast(Any, call)  # type: ignore[no-any-return]


def _registering(method: Callable[Concatenate[Client, Arguments], Coroutine[Any, Any, Stop]],
                 **defaults: Any
                 ) -> Callable[Concatenate[SyncClient, Arguments], Callable[[], None]]:
    """Makes a method that registers a callback, and returns a plain function that ends that."""
    @wraps(method)
    def call(self: SyncClient, /, *given: Any, **named: Any) -> Callable[[], None]:
        return _stopper(self._call(method, given, defaults | named, pins=True))

    call.__doc__ = (f"{method.__doc__}\n\n        In a SyncClient, the callback runs in a thread, "
                    "and the returned function is plain." +
                    "".join(f"\n        `{name}` is {value} by default."
                            for name, value in defaults.items()))
    return cast(Any, call)  # type: ignore[no-any-return]


def _streaming(method: Callable[Concatenate[Client, Arguments], Stream]
               ) -> Callable[Concatenate[SyncClient, Arguments], SyncStream]:
    async def begin(client: Client, *given: Any, **named: Any) -> Stream:
        stream = method(client, *given, **named)
        await stream._reader.wait_for_first()  # a web framework can still send an error page
        return stream

    @wraps(method)
    def call(self: SyncClient, /, *given: Any, **named: Any) -> SyncStream:
        return SyncStream(start_loop(), self._call(begin, given, named), self)

    call.__doc__ = """Sends a request, waits for the first piece, and returns the pieces for a `for`
        loop. A failure before that piece raises Error here, and a later one in the loop. Leaving
        the loop cancels the handler. The options are those of Client.stream()."""
    return cast(Any, call)  # type: ignore[no-any-return]


def _stopper(stop: Stop) -> Callable[[], None]:
    async def run() -> None:
        await stop()

    loop = start_loop()
    return lambda: loop.run(run)


async def _read(client: Client, name: str) -> Any:
    return getattr(client, name)


class SyncClient:
    """A session in a weft cluster, for programs without asyncio. Its methods are those of Client,
    and wait for their results.

        client = weft.SyncClient("127.0.0.1:7310")
        print(client.request("hello", "Ada"))

    All threads can share one client. It connects at its first call in each process, so it can be
    created before a server forks, and it closes when the program exits. Handlers and subscriptions
    stay in the process that has made them.

    Callbacks are plain functions. They run in threads of the library, and may call the client."""

    _connection: Connection | None = None

    def __init__(self, servers: str = "127.0.0.1:7310", options: Options = Options(),
                 **named: Any) -> None:
        """Takes the arguments of Client, and starts neither a connection nor a thread."""
        Servers(servers)  # raises ValueError now, rather than in the first call
        self._servers, self._options = servers, options_with(options, named)
        self._context = copy_context()
        self._has_warned = False

    # ---- in the loop's thread ----

    def _connect(self, renews: bool = False) -> Connection:
        """Returns this process's connection. renews: replace one that the program has closed"""
        loop, found = start_loop(), self._connection
        if found is None or found.loop is not loop or (renews and found.is_closed):
            found = self._connection = Connection(loop, self._servers, self._options, self._context)
        return found

    async def _invoke(self, method: Callable[..., Awaitable[Result]], given: tuple[Any, ...],
                      named: dict[str, Any], pins: bool) -> Result:
        connection = self._connect()
        client = await connection.get(seconds(named.get("timeout")) or None)

        def adapt(value: Any) -> Any:
            is_handler = method is Client.handle
            return in_thread(value, connection, is_handler) if callable(value) else value

        if pins or method is Client.request_matching:  # only these take callbacks
            given = tuple(map(adapt, given))
            named = {name: adapt(value) for name, value in named.items()}
        result = await method(client, *given, **named)
        connection.is_pinned |= pins
        return result

    # ---- in the program's threads ----

    def _call(self, method: Callable[..., Awaitable[Result]], given: tuple[Any, ...],
              named: dict[str, Any], pins: bool = False) -> Result:
        loop = start_loop()
        if running_loop() not in (None, loop) and not self._has_warned:
            self._has_warned = True
            LOG.warning("a SyncClient blocks the event loop that calls it; use weft.Client there")
        return loop.run(lambda: self._invoke(method, given, named, pins))

    def _end(self, how: Callable[[Client], Awaitable[bool]]) -> bool:
        return start_loop().run(lambda: self._connect().end(how))

    def open(self) -> None:
        """Opens the session now instead of at the first call, or another one after close(). Raises
        what Client.open() does; the next call then tries again."""
        start_loop().run(lambda: self._connect(renews=True).get())

    def close(self) -> bool:
        """Closes this process's session as Client.close() does. Further calls raise Closed."""
        return self._end(Client.close)

    def detach(self) -> bool:
        """Like close(), but a durable session remains. The end of `with` does the same."""
        return self._end(Client.detach)

    def shutdown(self, timeout: Duration = 10.0) -> bool:
        """Stops a worker gracefully as Client.shutdown() does. In a callback of this client, it
        only starts the shutdown and returns False, because it would wait for that callback."""
        limit = seconds(timeout)

        async def shut_down() -> bool:
            connection = self._connect()
            if connection.client is not None and connection.is_pinned:  # handlers may still call
                await connection.client.shutdown(limit)
            return await connection.end(lambda client: client.shutdown(limit))

        if self._connection is not None and CALLER.get() is self._connection:
            start_loop().submit(shut_down)
            return False
        return start_loop().run(shut_down)

    def serve_forever(self, shutdown_timeout: Duration = 10.0) -> bool:
        """Lets the handlers and subscriptions work until SIGTERM or SIGINT, then calls shutdown()
        and returns its result. It also returns once the program has closed the client. Raises
        Closed if the session ends for another reason, so that a worker exits with an error and its
        supervisor restarts it. Only the main thread receives signals."""
        loop, limit = start_loop(), seconds(shutdown_timeout)

        async def get() -> Client:
            connection = self._connect()
            connection.is_pinned = True
            return connection.client if connection.is_closed and connection.client else \
                await connection.get()

        client = loop.run(get)
        with on_stop_signal(partial(loop.submit, partial(client.shutdown, limit))):
            return loop.run(partial(client.serve_forever, limit))

    def __enter__(self) -> SyncClient:
        self.open()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        start_loop().run(lambda: self._connect().leave(kind is not None))

    def __del__(self) -> None:
        connection = self._connection
        if connection is not None and not (connection.is_pinned or connection.is_closed):
            connection.loop.submit(connection.leave)

    @property
    def session(self) -> SessionId:
        """The id of the session, which is opened if necessary."""
        return cast(SessionId, self._call(_read, ("session",), {}))

    @property
    def principal(self) -> str:
        """The session's user as the node authenticated it, also by token; empty if anonymous."""
        return cast(str, self._call(_read, ("principal",), {}))

    @property
    def node(self) -> str:
        """The name of the node that hosts the session."""
        return cast(str, self._call(_read, ("node",), {}))

    @property
    def resumed(self) -> bool:
        """Whether the last connection continued an existing session."""
        return cast(bool, self._call(_read, ("resumed",), {}))

    @property
    def is_open(self) -> bool:
        """Whether this process's session has a connection now. It does not open one."""
        found = self._connection
        client = found.client if found is not None and found.loop is current_loop() else None
        return client is not None and client.is_open

    login = _blocking(Client.login, pins=True)

    # ---- requests ----

    request = _blocking(Client.request)
    call = _blocking(Client.call)
    stream = _streaming(Client.stream)
    request_matching = _blocking(Client.request_matching)
    handle = _registering(Client.handle, concurrency=CONCURRENCY)
    unhandle = _blocking(Client.unhandle)
    handle_logins = _registering(Client.handle_logins, concurrency=CONCURRENCY)
    handle_missing = _registering(Client.handle_missing)

    # ---- topics and messages ----

    set = _blocking(Client.set)
    append = _blocking(Client.append)
    remove = _blocking(Client.remove)
    fetch = _blocking(Client.fetch)
    emit = _blocking(Client.emit)
    publish = _blocking(Client.publish)
    history = _blocking(Client.history)
    erase = _blocking(Client.erase)
    replace = _blocking(Client.replace)
    keep = _blocking(Client.keep)
    unkeep = _blocking(Client.unkeep)
    rules = _blocking(Client.rules)
    unsubscribe = _blocking(Client.unsubscribe)
    stale_subscriptions = _blocking(Client.stale_subscriptions)
    drop_stale_subscriptions = _blocking(Client.drop_stale_subscriptions)

    @overload
    def subscribe(self, selector: str, callback: Callable[[Update], Any], *,
                  last: int | None = None, late: bool = False, amendments: bool = False,
                  emitted: bool = False, delivery: int | None = None, group: str = "",
                  skip_own: bool = False, replay: str = "always", manual_ack: bool = False,
                  max_attempts: int | None = None, dead_letter: DeadLetter | None = None
                  ) -> Callable[[], None]: ...

    @overload
    def subscribe(self, selector: str, *, last: int | None = None, late: bool = False,
                  amendments: bool = False, emitted: bool = False, delivery: int | None = None,
                  group: str = "", skip_own: bool = False, replay: str = "always",
                  manual_ack: bool = False, max_attempts: int | None = None,
                  dead_letter: DeadLetter | None = None) -> SyncIterator[Update]: ...

    def subscribe(self, selector: str, callback: Any = FOR_LOOP, **options: Any) -> Any:
        """Subscribes with the options of Client.subscribe(), and returns once that is in effect.
        The callback receives one update at a time, and the result is a function that ends the
        subscription. Without a callback, the result is an iterator; a message of level 1 or 2 is
        then acknowledged when the program asks for the next one."""
        async def begin(client: Client, **named: Any) -> Any:
            if callable(named.get("dead_letter")):
                named["dead_letter"] = in_thread(named["dead_letter"], self._connection)
            updates: Any = client.subscribe(selector, **named)
            await updates.start()
            return updates

        if callback is FOR_LOOP:  # it need not pin the session, because it raises Closed itself
            return SyncIterator(start_loop(), self._call(begin, (), options), self)
        return _stopper(self._call(cast(Any, Client.subscribe), (selector, callback), options,
                                   pins=True))

    # ---- sessions, rooms and the cluster ----

    list_sessions = _blocking(Client.list_sessions)
    get_session = _blocking(Client.get_session)
    close_sessions = _blocking(Client.close_sessions)
    disconnect_sessions = _blocking(Client.disconnect_sessions)
    set_properties = _blocking(Client.set_properties)
    change_roles = _blocking(Client.change_roles)
    set_conflated = _blocking(Client.set_conflated)
    subscribe_sessions = _blocking(Client.subscribe_sessions)
    unsubscribe_sessions = _blocking(Client.unsubscribe_sessions)
    listen_sessions = _registering(Client.listen_sessions)
    unlisten_sessions = _blocking(Client.unlisten_sessions)
    listen_members = _registering(Client.listen_members)
    unlisten_members = _blocking(Client.unlisten_members)
    grants = _blocking(Client.grants)
    set_grants = _blocking(Client.set_grants)
    rooms = _blocking(Client.rooms)
    members = _blocking(Client.members)
    handlers = _blocking(Client.handlers)
    handler_stats = _blocking(Client.handler_stats)
    status = _blocking(Client.status)
    counters = _blocking(Client.counters)
    log = _blocking(Client.log)
    verdicts = _blocking(Client.verdicts)

    def room(self, path: str) -> SyncRoom:
        """Returns a handle that reads a room. Entering and watching one takes a Client."""
        return SyncRoom(self, path)


class SyncRoom:
    """A room, as a backend sees it from outside."""

    def __init__(self, client: SyncClient, path: str) -> None:
        self._client, self.path = client, path

    def users(self, *, timeout: Duration = 0) -> list[User]:
        """Returns the users that are in the room."""
        return self._call(Room.users, timeout)

    def count(self, *, timeout: Duration = 0) -> int:
        """Returns how many users are in the room."""
        return self._call(Room.count, timeout)

    def _call(self, method: Callable[..., Awaitable[Result]], timeout: Duration) -> Result:
        return self._client._call(lambda client, **named: method(client.room(self.path), **named),
                                  (), {"timeout": timeout})
