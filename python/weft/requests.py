"""requests.py - requests: to a path, a session or a filter; and the handlers that serve them."""

from __future__ import annotations

import asyncio
import inspect
import math
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import AbstractContextManager, nullcontext
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from functools import lru_cache, partial
from types import CoroutineType, EllipsisType
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from . import wire
from .callbacks import FAILURES, Stop, is_own_cancellation, must_be_callable
from .channel import Channel
from .durations import Duration, seconds
from .emit_fields import Header, Headers, headers_decode, request_headers_encode
from .errors import Error, code_of, error_of
from .feed import Feed
from .hooks import Call, Hook, run_around, send_around
from .jobs import Job, Jobs, Work
from .nested import PARENT, Parent, abandon
from .numbers import Code, Kind, Type
from .occupancy import Occupancy
from .outcomes import failure_encode, fit_text, is_deliberate
from .paths import normal_path
from .producers import Producers, is_stream
from .records import NOBODY, NodeAnswer, Previous, answers_of, nodes_of
from .resends import call_idempotent, send_until_served
from .responses import TEXT_BYTES, headers_of, success_of
from .session import Session, check_target, fields_of
from .slots import Slots, call_when_awaited, check_concurrency
from .standing import Standing
from .streams import WINDOW_BYTES, Reader, Stream, stream_fields
from .values import Value, value_decode, value_encode
from .wire import Message, SessionId

TO_PATH, TO_SESSION = 1, 4  # kinds of handlers, as REGISTER has them
_SHUTTING_DOWN = "the client is shutting down, and registers no handlers"
_PLAIN = {str, bytes, int, float, bool, dict, list, type(None)}  # isawaitable() is slow for these
_MICROSECONDS_MAX = 2 ** 32 - 1
_SHARE_WHOLE = 10000  # the wire has hundredths of a percent
_REQUEST, _RESPONSE = int(Kind.REQUEST), int(Kind.RESPONSE)  # looking up an enum's member is slow
_RUN_TAG, _WAIT_TAG = 15, 16  # the last fields of a response


@dataclass(slots=True)
class Request:
    """An incoming request."""

    path: str
    value: Any
    type: int  # of the value
    sender: SessionId
    timeout: float  # seconds left to answer
    is_direct: bool = False  # sent to this session itself
    properties: dict[str, str] = field(default_factory=dict)  # of the sender, if asked for
    affinity: str = ""  # the caller's key, which is no identity; at a sticky path, its session ID
    headers: tuple[Header, ...] = ()
    _response_headers: Any = field(default=None, repr=False, compare=False)
    _as_parent: Parent | None = field(default=None, repr=False, compare=False)

    @property
    def response_headers(self) -> Any:
        """The headers of the response, also if the handler raises. It is a dict to fill in, unless
        the handler assigns another dict or (name, value) pairs."""
        if self._response_headers is None:
            self._response_headers = {}
        return self._response_headers

    @response_headers.setter
    def response_headers(self, headers: Any) -> None:
        self._response_headers = headers

    @property
    def direct(self) -> bool:
        """Alias of is_direct."""
        return self.is_direct


@dataclass(frozen=True)
class Response:
    """The result of call()."""

    value: Any
    headers: tuple[Header, ...] = ()


@dataclass(frozen=True)
class Part:
    """One session's response to request_matching()."""

    session: SessionId
    code: Code  # OK: there is a value
    value: Any = None
    text: str = ""
    name: str = field(default="", compare=False)  # of a named session; needs view_session
    headers: tuple[Header, ...] = field(default=(), compare=False)
    principal: str = field(default="", compare=False)  # empty if anonymous; needs view_session
    app_code: str | None = None  # that the handler has given to Reject or Fail


@dataclass(frozen=True)
class Parts:
    """The result of request_matching(). With the code OK, every matching session has a part,
    except for those of `silent_nodes` and `stranded_nodes`."""

    code: Code
    text: str = ""
    sent: int = 0
    answered: int = 0
    nodes_asked: int = 0
    nodes_answered: int = 0
    nodes: list[NodeAnswer[Any]] = field(default_factory=list)
    parts: list[Part] = field(default_factory=list)  # empty if a callback took them
    silent_nodes: tuple[str, ...] = ()  # lost nodes that may only be frozen or cut off
    stranded_nodes: tuple[str, ...] = ()  # absent nodes with the only copies of durable sessions
    stranded_sessions: int = 0  # those sessions, whether or not they match; needs view_session


RequestHandler = Callable[[Request], Any]
ParentOption = Request | EllipsisType | None  # `...`: the request that the current handler serves


@dataclass(frozen=True, slots=True)
class Handler:
    """A registered handler of any kind."""

    call: Callable[..., Any]
    context: Context  # of its registration; each call runs in a copy
    slots: Slots | None  # if it has `concurrency`


def _request_fields(path: str, kind: int, timeout: float, is_idempotent: bool,
                    to: SessionId | None, affinity: str | None = None, headers: Headers = (),
                    parent: int = 0, **stream: int) -> bytes:
    """Encodes the fields of a request to a path or session. Raises Error."""
    if to is not None:
        check_target(to)
    if affinity is not None and not isinstance(affinity, str):
        raise Error(Code.INVALID_ARGUMENT, f"affinity is {affinity!r:.60}, and must be a string")
    if affinity and to is not None:
        raise Error(Code.INVALID_ARGUMENT, "affinity selects one of a path's handlers, so it can't "
                    "be combined with `to`")
    return fields_of({"path": normal_path(path), "type": kind, "timeout_ms": int(timeout * 1000),
                      "is_idempotent": is_idempotent, "to": to, "affinity": affinity,
                      "headers": request_headers_encode(headers), "parent": parent, **stream},
                     "request")


def _parent_of(option: ParentOption) -> Parent | None:
    """Returns the unanswered request from which a new one inherits, if any."""
    if option is ...:
        parent = PARENT.get()
    elif option is None or isinstance(option, Request):
        parent = option._as_parent if option else None
    else:
        raise Error(Code.INVALID_ARGUMENT, f"parent is {option!r:.60}, and must be a handler's "
                    "request, or None")
    return parent if parent is not None and parent.is_open else None


def _adopted(parent: Parent | None, channel: Channel, number: int) -> AbstractContextManager[None]:
    return nullcontext() if parent is None else parent.adopt(channel, number)


@lru_cache(maxsize=1024)
def _fields_after_path(kind: int, timeout: float, is_idempotent: bool, to: SessionId | None
                       ) -> bytes:
    """Without a key or headers, a program sends the same fields again and again, except for the
    path, which may contain an ID."""
    return wire.without_path(_request_fields("any", kind, timeout, is_idempotent, to))


class _Envelope(NamedTuple):
    """The fields of an incoming request, other than its path."""

    type: int
    sender: SessionId
    timeout: float
    is_direct: bool
    properties: dict[str, str]
    affinity: str
    headers: tuple[Header, ...]
    may_hand_back: bool


@lru_cache(maxsize=1024)
def _envelope_of(fields_after_path: bytes) -> _Envelope:
    """Decodes them. Raises Malformed."""
    fields = wire.decode("request", wire.path_field(b"") + fields_after_path)
    return _Envelope(
        fields["type"], fields.get("sender", NOBODY), fields.get("timeout_ms", 0) / 1000,
        "to" in fields,
        wire.properties_decode(fields["properties"]) if "properties" in fields else {},
        fields.get("affinity_used", ""), headers_of(fields), "may_hand_back" in fields)


_OK_FIELDS = {kind.value: wire.encode("response", {"outcome": Code.OK, "type": kind})
              for kind in Type}
_OK_TYPES = {fields: kind for kind, fields in _OK_FIELDS.items()}
_HANDED_BACK = wire.encode("response", {"outcome": Code.MOVED})


class Requests:
    """Request/reply."""

    _session: Session

    def _init_requests(self) -> None:
        # What the session has registered, by kind and path: a callback, or the room that it is in.
        self._handlers: dict[tuple[int, str], tuple[Any, Standing]] = {}
        # Handlers that serve what is in transit, until the node has confirmed their end.
        self._stopping: dict[tuple[int, str], tuple[Any, Standing]] = {}
        # A path's next registration shares the slots with the calls that still run or wait.
        self._slots: WeakValueDictionary[tuple[int, str], Slots] = WeakValueDictionary()
        self._at_work = Jobs(self._session, self._give_up)
        self._producers = Producers(self._session, self._at_work)
        self._around_request = self._session.options.around_request
        receivers = self._session.receivers
        receivers[Kind.STREAM_DATA] = Channel.answer
        receivers[Kind.REQUEST] = self._requested
        receivers[Kind.CANCEL] = self._cancelled
        receivers[Kind.UNREGISTER] = self._unregistered
        backlog = self._session.backlog
        self._session.left += self._at_work.cancel_all, backlog.drop_work
        self._session.skipped.append(self._end_streams_after_loss)
        self._session.leaving.append(backlog.drop_work)
        self._session.connected += backlog.resume, self._at_work.note_connection

    # ---- asking ----

    async def request(self, path: str, value: Value = b"", *, to: SessionId | None = None,
                      timeout: Duration = 0, idempotent: bool = False, wait: Duration = 0,
                      affinity: str | None = None, headers: Headers = (),
                      parent: ParentOption = ..., is_idempotent: bool = False) -> Any:
        """Sends a request and returns the response's value. Raises Error, whose may_have_run shows
        whether the request may have been executed. Cancelling the call cancels the request.
        to: send it to this session instead of the path's handlers
        timeout: in seconds, at most 300; 0 means the client's timeout
        idempotent, or is_idempotent: it may be executed twice, so it is retried within its timeout
            if the handler's node or this client's is lost
        wait: seconds to wait for a handler to register or reconnect, before `timeout` starts
        affinity: a key of at most 256 bytes. Requests with the same key and path reach the same
            handler while the path's handlers stay the same. Not with `to`
        headers: a dict or (name, value) pairs of strings, at most 32 KiB. Names that begin with `:`
            or `weft-` are reserved
        parent: the unanswered request whose deadline and cancellation apply to this one too. By
            default it is the one that the calling handler serves. Pass None for background work"""
        send = self._send if self._around_request is None else self._send_around
        answer = await send(path, value, to, timeout, idempotent or is_idempotent, wait, affinity,
                            headers, parent)
        kind = _OK_TYPES.get(answer.fields) if answer.kind == _RESPONSE else None
        if kind is None:
            kind = int(success_of(answer).get("type", 0))
        return value_decode(kind, answer.body)

    async def call(self, path: str, value: Value = b"", *, to: SessionId | None = None,
                   timeout: Duration = 0, idempotent: bool = False, wait: Duration = 0,
                   affinity: str | None = None, headers: Headers = (),
                   parent: ParentOption = ..., is_idempotent: bool = False) -> Response:
        """Like request(), but returns the response's value together with its headers."""
        send = self._send if self._around_request is None else self._send_around
        answer = await send(path, value, to, timeout, idempotent or is_idempotent, wait, affinity,
                            headers, parent)
        fields = success_of(answer)
        return Response(value_decode(fields.get("type", 0), answer.body), headers_of(fields))

    def stream(self, path: str, value: Value = b"", *, to: SessionId | None = None,
               timeout: Duration = 0, total_timeout: Duration = 0, window: int = WINDOW_BYTES,
               idempotent: bool = False, wait: Duration = 0, affinity: str | None = None,
               headers: Headers = (), parent: ParentOption = ..., is_idempotent: bool = False
               ) -> Stream:
        """Returns the pieces of a response, for `async for`. The request is sent when the iteration
        or an `async with` begins, and leaving either cancels the handler. A plain response is one
        piece. A failure raises Error after all pieces that have arrived; if there were any, it is
        `incomplete`, and the request is never retried.
        timeout: for the first piece, and then for each gap. A pause of the caller does not count
        total_timeout: seconds for the whole stream, including pauses; 0 means no limit
        window: bytes that the handler may send ahead of the loop, at most 4 MiB
        The other options are those of request()."""
        gap, patience = seconds(timeout) or self._session.options.timeout, seconds(wait)
        kind, body = value_encode(value)
        outer, limits = _parent_of(parent), stream_fields(window, seconds(total_timeout))
        headers = headers_decode(request_headers_encode(headers))  # as they are now
        idempotent = idempotent or is_idempotent
        encode = partial(_request_fields, path, kind, is_idempotent=idempotent, to=to,
                         affinity=affinity, **limits)

        async def send(reader: Reader, headers: Headers) -> None:
            attempt = partial(reader.attempt, partial(encode, headers=headers), body, gap, outer)
            reader.finish(await send_until_served(self._session, attempt, gap, patience, outer,
                                                  idempotent))

        def run(reader: Reader) -> Awaitable[None]:
            if self._around_request is None:
                return send(reader, headers)
            call = Call(normal_path(path), {}, to, is_stream=True)
            return send_around(self._around_request, call, headers, partial(send, reader))

        return Stream(Reader(self._session, run, window, seconds(total_timeout)))

    def _send_around(self, path: str, value: Value, to: SessionId | None, timeout: Duration,
                     is_idempotent: bool, wait: Duration, affinity: str | None, headers: Headers,
                     option: ParentOption) -> Awaitable[Message]:
        """Like _send(), inside the option `around_request`."""
        async def send(headers: Headers) -> Message:
            answer = await self._send(path, value, to, timeout, is_idempotent, wait, affinity,
                                      headers, option)
            success_of(answer)  # the hook receives a failure as an exception
            return answer

        assert self._around_request is not None
        return send_around(self._around_request, Call(normal_path(path), {}, to), headers, send)

    def _send(self, path: str, value: Value, to: SessionId | None, timeout: Duration,
              is_idempotent: bool, wait: Duration, affinity: str | None, headers: Headers,
              option: ParentOption) -> Awaitable[Message]:
        """Encodes a request, and returns the coroutine that sends it and returns its answer."""
        timeout = (0 if timeout == 0 else seconds(timeout)) or self._session.options.timeout
        kind, body = value_encode(value)
        parent = None if option is ... and PARENT.get() is None else _parent_of(option)
        if wait or parent is not None:
            if isinstance(headers, Iterator):
                headers = tuple(headers)  # each attempt encodes them
            encode = partial(_request_fields, path, kind, is_idempotent=is_idempotent, to=to,
                             affinity=affinity, headers=headers)
            attempt = partial(self._attempt, encode, body, timeout, parent)
            return send_until_served(self._session, attempt, timeout, seconds(wait), parent,
                                     is_idempotent)
        if affinity is None and not headers:
            fields = (wire.path_field(normal_path(path).encode()) +
                      _fields_after_path(kind, timeout, is_idempotent, to))
        else:
            fields = _request_fields(path, kind, timeout, is_idempotent, to, affinity, headers)
        if is_idempotent:
            return call_idempotent(self._session, fields, body, timeout)
        return self._session.call(_REQUEST, fields, body, timeout)

    def _attempt(self, encode: Callable[..., bytes], body: bytes, timeout: float,
                 parent: Parent | None, spent: float) -> Awaitable[Message]:
        timeout -= spent
        if parent is not None and parent.is_open:
            return self._send_child(encode, body, timeout, parent)
        return self._session.call(Kind.REQUEST, encode(timeout), body, timeout)

    async def _send_child(self, encode: Callable[..., bytes], body: bytes, timeout: float,
                          parent: Parent) -> Message:
        channel = self._session.here
        timeout, correlation = parent.inherit(channel, timeout)
        number, answer = self._session.send(Kind.REQUEST, encode(timeout, parent=correlation), body,
                                            timeout)
        try:
            with parent.adopt(channel, number):
                return await answer
        finally:
            if channel.calls.pop(number, None) is not None:  # its task was cancelled
                abandon(channel, number)

    async def request_matching(self, matching: str = "", path: str = "", value: Value = b"", *,
                               filter: str = "", part: Callable[[Part], Any] | None = None,
                               timeout: Duration = 0, headers: Headers = (),
                               parent: ParentOption = ...) -> Parts:
        """Sends a request to every session that matches a filter, including this one. Check the
        result's `code`, which shows whether it was denied, or responses are missing.
        matching, or filter: the session filter
        part: receives each response as it arrives, instead of the result. If it is async, it
            applies backpressure to the responders
        headers, parent: as in request()"""
        matching = filter or matching
        send = partial(self._send_matching, matching, path, value, part, timeout, parent)
        if self._around_request is None:
            return await send(headers)
        return await send_around(self._around_request, Call(normal_path(path), {}, filter=matching),
                                 headers, send)

    async def _send_matching(self, matching: str, path: str, value: Value,
                             part: Callable[[Part], Any] | None, timeout: Duration,
                             parent: ParentOption, headers: Headers) -> Parts:
        session = self._session
        timeout = seconds(timeout) or session.options.timeout
        kind, body = value_encode(value)
        if not matching:  # on the wire that is a request to the path's handler
            raise Error(Code.INVALID_FILTER, "the filter is empty; `all` matches every session")
        outer, correlation = _parent_of(parent), 0
        if outer is not None:
            timeout, correlation = outer.inherit(session.here, timeout)
        fields = fields_of({"path": normal_path(path), "type": kind, "filter": matching,
                            "timeout_ms": int(timeout * 1000), "parent": correlation,
                            "headers": request_headers_encode(headers)}, "request")
        session.check(len(fields) + len(body))
        parts: list[Part] = []
        feed = Feed(session, part or parts.append, f"the request to {matching}")
        ended: asyncio.Future[Message] = session.loop.create_future()

        def answered(message: Message) -> None:
            if message.kind == Kind.PART:
                feed.put(_part_of(message), len(message.body))
            elif message.kind != Kind.SPREAD and not ended.done():
                ended.set_result(message)

        number, channel = session.number(), session.here
        channel.streams[number] = answered
        channel.say(Kind.REQUEST, fields, body, number, wire.WANTS_ANSWER)
        try:
            async with asyncio.timeout(timeout + 1):
                with session.window.awaiting(feed.is_empty), _adopted(outer, channel, number):
                    message = await ended
                await feed.done()
        except BaseException as why:
            abandon(channel, number)
            if isinstance(why, TimeoutError):
                raise Error(Code.TIMEOUT) from None
            raise
        finally:
            channel.streams.pop(number, None)
            feed.stop()
        return _parts_of(message, parts)

    # ---- answering ----

    async def handle(self, path: str, handler: RequestHandler, *, direct: bool = False,
                     shared: bool = False, keys: str = "", properties: str = "",
                     concurrency: int = 0, sticky: bool = False, share: float | None = None,
                     version: str = "", is_direct: bool = False, is_shared: bool = False,
                     is_sticky: bool = False) -> Stop:
        """Registers a cluster-wide handler for the path and its descendants. Returns an async
        function that unregisters it, as unhandle() does.

        handler(request) returns the response, and may be async. The text of Reject, Fail or
        Overloaded reaches the caller; any other exception is logged, and becomes HANDLER_ERROR with
        a fixed text. The handler is cancelled if the caller stops waiting, and is not started for a
        request that has expired. If the node withdraws it, the client registers it again once that
        is permitted.

        A handler streams its response if it is a generator, or returns any other iterator or async
        iterable. Callers read that with stream(), and the generator waits while they are slow.
        direct, or is_direct: handle only requests addressed to this session and exactly this path
        shared, or is_shared: distribute requests evenly among the path's handlers on all nodes
        keys, or properties: the sender's properties to include, separated by commas. *F selects all
            fixed properties and *U all others
        concurrency: how many requests it serves at once, up to 65,535; 0 means no limit. Further
            ones wait or go to other workers, or fail with OVERLOADED if they cannot finish in time
        sticky, or is_sticky: a request without `affinity` has its caller's session as the key
        share: the fraction of the path's requests, or of its keys, that this handler receives, from
            0 to 1. The handlers without a share divide the rest
        version: the program's version, at most 64 bytes, which `weftctl handler ls` shows"""
        must_be_callable(handler)
        check_concurrency(concurrency)
        if self._session.options.around_handler is not None:
            handler = partial(self._handle_around, self._session.options.around_handler, handler)
        path = normal_path(path)
        is_sticky = sticky or is_sticky
        fields: dict[str, Any] = {"keys": keys or properties, "is_shared": shared or is_shared}
        if is_direct or direct:
            for name, is_given in (("sticky", is_sticky), ("share", share is not None),
                                   ("version", bool(version))):
                if is_given:
                    raise Error(Code.INVALID_ARGUMENT, f"{name} does not apply to a direct handler")
            return await self._serve(TO_SESSION, path, handler, concurrency, **fields)
        fields.update(_share_fields(share), version=version)
        self._at_work.answers_all |= concurrency > 0
        return await self._serve(TO_PATH, path, handler, concurrency, concurrency=concurrency,
                                 hands_back=concurrency > 0, is_sticky=is_sticky, **fields)

    async def _serve(self, kind: int, path: str, handler: Callable[..., Any], limit: int = 0, /,
                     **fields: Any) -> Stop:
        """Registers a handler of any kind. limit: how many of its calls may run at once"""
        if self._session.is_shutting_down:
            self._session.check()
            raise Error(Code.SESSION_CLOSED, _SHUTTING_DOWN, is_sent=False)
        former = self._handlers.get((kind, path))
        if former is not None and not former[1].was_withdrawn:
            raise Error(Code.HANDLER_CONFLICT, f"this client already serves {path}")
        slots = None
        if limit:
            slots = self._slots.setdefault((kind, path), Slots())
            slots.stopped_at = None
            slots.resize(limit)
            handler = partial(call_when_awaited, handler)
        fields = {"kind": kind, "path": path, **fields}
        standing = Standing(Kind.REGISTER, fields_of(fields, "registration"), path)
        if slots is not None and kind == TO_PATH:
            Occupancy(self._session, self._at_work, slots, standing, fields)
        return await self._register(kind, Handler(handler, copy_context(), slots), standing)

    async def _register(self, kind: int, handler: Any, standing: Standing) -> Stop:
        """Registers something, in the place of what the node has withdrawn."""
        self._session.check_loop()
        key = kind, standing.path
        former = self._handlers.get(key)
        if former is not None and former[1].is_withdrawn:
            self._session.standings.forget(former[1])
        elif former is not None:  # the client has tried to restore it, so the node may have it
            self._session.check()
            self._session.standings.give_up(former[1])
        self._handlers[key] = entry = handler, standing
        try:
            await self._session.standings.begin(standing)
        except BaseException:
            # After a shutdown has interrupted the registration, requests may still be in transit.
            is_serving = self._session.is_shutting_down and standing.is_handler()
            if self._handlers.get(key) is entry and not is_serving:
                del self._handlers[key]
            raise

        async def stop() -> None:
            if self._handlers.get(key) is entry:
                await self._unregister(key)

        return stop

    async def _unregister(self, key: tuple[int, str]) -> None:
        self._session.check_loop()
        if self._session.is_shutting_down:  # it is withdrawn, and must serve what is in transit
            return
        self._stopping[key] = entry = self._handlers.pop(key)
        session, former = self._session, None
        if session.former is not None:  # during a move, the old node routes to the handler too
            former = session.send(Kind.UNREGISTER, entry[1].fields, b"", session.options.timeout,
                                  True, session.former)[1]
        if isinstance(entry[0], Handler) and entry[0].slots is not None:
            entry[0].slots.stopped_at = session.backlog.clock()
            session.loop.call_soon(self._hand_back_waiting, entry[0].slots)  # behind UNREGISTER
        try:
            await session.standings.end(entry[1])
            if former is not None:
                await former
        finally:
            if self._stopping.get(key) is entry:
                del self._stopping[key]

    async def unhandle(self, path: str, *, direct: bool = False, is_direct: bool = False) -> None:
        """Unregisters the handler of exactly this path. It serves until the node confirms, and
        requests in progress still complete. Those that a node has sent ahead go to other workers.
        Without a connection, it stops at once."""
        key = TO_SESSION if is_direct or direct else TO_PATH, normal_path(path)
        if key not in self._handlers:
            raise Error(Code.INVALID_ARGUMENT, f"this client does not serve {path}")
        await self._unregister(key)

    def _withdraw_handlers(self) -> list[asyncio.Future[Message]]:
        """Unregisters all handlers for good, but keeps them for what still arrives. Returns the
        nodes' confirmations."""
        session, confirmations = self._session, []
        session.is_shutting_down = True
        for handler, standing in self._handlers.values():
            if not standing.is_handler():
                continue
            if not standing.first.done():
                session.here.end_call(standing.number, Code.SESSION_CLOSED, _SHUTTING_DOWN)
            session.standings.forget(standing)
            for channel in filter(None, (session.here, session.former)):
                confirmations.append(session.send(Kind.UNREGISTER, standing.fields, b"", math.inf,
                                                  True, channel)[1])
            if handler.slots is not None:
                handler.slots.stopped_at = session.backlog.clock()
                self._hand_back_waiting(handler.slots)
        return confirmations

    def _hand_back_waiting(self, slots: Slots) -> None:
        """Returns to the nodes what they have sent ahead to a handler that is unregistered."""
        for job in [] if self._session.is_leaving else list(self._at_work.values()):
            if job.slots is slots and job.may_hand_back and self._at_work.withdraw(job.work):
                _hand_back(job.work)

    def _find_handler(self, kind: int, path: str, is_exact: bool = False) -> Handler | None:
        """Returns the handler of the path or of the nearest path above it, or None."""
        while path:
            found = self._handlers.get((kind, path)) or self._stopping.get((kind, path))
            if found is not None:
                handler: Handler = found[0]
                return handler
            path = "" if is_exact else path.rpartition("/")[0]
        return None

    def _requested(self, channel: Channel, message: Message) -> None:
        work = channel, message.correlation
        try:
            path, rest = wire.split_path(message.fields)
            kind, sender, timeout, is_direct, properties, affinity, headers, may_hand_back = \
                _envelope_of(rest)
        except wire.Malformed as why:
            self._respond(work, Code.REJECTED, f"the client can't read the request: {why}")
            return
        deadline, backlog = math.inf, self._session.backlog
        if timeout:
            deadline = channel.read_at + timeout
            timeout -= backlog.now - channel.read_at
            if timeout <= 0:  # the node reports the timeout
                self._at_work.skip(work, deadline, channel.read_at)
                return
        handler = self._find_handler(TO_SESSION if is_direct else TO_PATH, path, is_direct)
        if may_hand_back and (handler is None or _is_unwanted(handler, channel.read_at)):
            _hand_back(work)
        elif handler is None:
            self._respond(work, Code.REJECTED, "the path is not served any more")
        else:
            parent = Parent(work, deadline, backlog.clock)
            request = Request(path, value_decode(kind, message.body), kind, sender, timeout,
                              is_direct, properties.copy(), affinity, headers, None, parent)
            handler.context.copy().run(self._start, handler, request, parent, message,
                                       may_hand_back)

    def _start(self, handler: Handler, request: Request, parent: Parent, message: Message,
               may_hand_back: bool) -> None:
        """Calls a handler. The task of an async one inherits the current context."""
        work = parent.work
        PARENT.set(parent)
        try:
            answer = handler.call(request)
            if type(answer) is not CoroutineType and (type(answer) in _PLAIN or
                                                      not inspect.isawaitable(answer)):
                if type(answer) in _PLAIN or not is_stream(answer):
                    parent.is_open = False
                    self._answer(work, request, answer)
                    return
                answer = self._produce(request, answer)
        except FAILURES as why:
            parent.is_open = False
            self._failed(work, request, why)
            return
        job = Job(work, parent.deadline, len(message.body) + len(message.fields), handler.slots,
                  parent, message.fields)
        if handler.slots is not None and not request.is_direct:
            job.read_at, job.may_hand_back = work[0].read_at, may_hand_back
            job.is_uncounted = work[0] is not self._session.here
        self._at_work.start(job, self._finish(job, parent, request, answer))
        if job.is_uncounted and handler.slots is not None:
            handler.slots.report()

    async def _finish(self, job: Job, parent: Parent, request: Request, answer: Awaitable[Any]
                      ) -> None:
        """Answers when the handler has finished, unless nobody waits any more."""
        jobs = self._at_work
        try:
            if jobs.may_begin(job, answer) or await jobs.wait_to_begin(job, answer):
                if job.task is not None and job.deadline < math.inf:  # it starts late
                    request.timeout = max(job.deadline - self._session.backlog.now, 0)
                value = await answer
                if type(value) not in _PLAIN and is_stream(value):
                    await self._produce(request, value)
                if jobs.claim_answer(job):
                    if job.producer is None:
                        self._answer(job.work, request, value,
                                     b"" if job.read_at is None else self._times(job))
                    else:
                        self._end_stream(job, request, job.producer.end_fields())
        except FAILURES as why:
            if is_own_cancellation(why):
                raise
            if jobs.claim_answer(job):
                self._failed(job.work, request, why, self._times(job), _failure_fields(job))
        finally:
            parent.close()
            jobs.end(job)

    async def _handle_around(self, hook: Hook[Request], handler: RequestHandler, request: Request
                             ) -> Any:
        """Calls a handler inside the option `around_handler`."""
        async def serve() -> Any:
            value = await call_when_awaited(handler, request)
            return await self._produce(request, value) if is_stream(value) else value

        return await run_around("around_handler", hook, request, serve)

    async def _produce(self, request: Request, pieces: Any) -> None:
        """Sends all pieces of a handler's stream, but not its end."""
        assert request._as_parent is not None
        await self._producers.run(request._as_parent, request.path, pieces,
                                  partial(self._response_headers, request))

    def _end_stream(self, job: Job, request: Request, end: bytes) -> None:
        fields = wire.encode("response", {"outcome": Code.OK,
                                          "headers": self._response_headers(request)})
        job.work[0].reply(Kind.RESPONSE, fields + self._times(job) + end, b"", job.work[1])

    def _times(self, job: Job) -> bytes:
        """Encodes the fields `run_us` and `wait_us` of a job that ends now, if it reports them."""
        if job.read_at is None:
            return b""
        now = self._session.backlog.clock()
        if job.started_at is None:
            return _duration_field(_WAIT_TAG, now - job.read_at)
        return (_duration_field(_RUN_TAG, now - job.started_at, 1) +
                _duration_field(_WAIT_TAG, job.started_at - job.read_at))

    def _answer(self, work: Work, request: Request, value: Any, times: bytes = b"") -> None:
        kind, body = value_encode(value)
        fields = _OK_FIELDS[kind]
        if request._response_headers:
            fields = wire.encode("response", {"outcome": Code.OK, "type": kind,
                                              "headers": self._response_headers(request, body)})
        self._session.check_size(len(body) + TEXT_BYTES)
        work[0].reply(_RESPONSE, fields + times, body, work[1])

    def _response_headers(self, request: Request, body: bytes = b"") -> bytes:
        """Encodes them. Raises Error if they are invalid, or too large together with the body."""
        headers = request_headers_encode(request._response_headers)
        self._session.check_size(len(body) + len(headers) + TEXT_BYTES)
        return headers

    def _failed(self, work: Work, request: Request, why: BaseException, times: bytes = b"",
                stream_end: bytes = b"") -> None:
        headers = b""
        try:
            headers = self._response_headers(request)
        except Exception as invalid:  # an iterable of the program's can raise anything
            if is_deliberate(why):
                why = invalid
        fields, last = failure_encode(why, request.path, headers, bool(stream_end),
                                      self._session.options.expose_errors)
        work[0].reply(Kind.RESPONSE, fields + times + stream_end + last, b"", work[1])

    def _give_up(self, job: Job) -> None:
        self._respond(job.work, Code.HANDLER_ERROR, "the request has expired or was cancelled",
                      times=self._times(job) + _failure_fields(job))

    def _end_streams_after_loss(self) -> None:
        """Ends the streams whose CANCEL may be among the messages that a resumption has lost. They
        have no deadline, so their handlers would wait forever. For a stream that begins later, the
        node repeats the CANCEL."""
        for job in list(self._at_work.values()):
            if job.work[0] is self._session.here and (end := _failure_fields(job)):
                self._at_work.claim_answer(job)
                self._respond(job.work, Code.HANDLER_ERROR, "the handler's client has lost "
                              "messages while it reconnected", times=self._times(job) + end)
                self._at_work.cancel(job.work)

    def _respond(self, work: Work, code: Code, text: str, times: bytes = b"") -> None:
        fields = wire.encode("response", {"outcome": code, "message": fit_text(text)})
        work[0].reply(Kind.RESPONSE, fields + times, b"", work[1])

    def _cancelled(self, channel: Channel, message: Message) -> None:
        work = channel, message.correlation
        is_recall = wire.decode_known("cancel", message.fields).get("is_recall")
        read_at = self._session.backlog.cancel(work)
        if is_recall:
            if read_at is not None or self._at_work.withdraw(work):
                _hand_back(work)
            return
        if read_at is not None:
            self._at_work.skip(work, read_at=read_at)
        self._at_work.cancel(work)

    def _unregistered(self, _: Channel, message: Message) -> None:
        """The node has ended a registration: the session may not have it any more."""
        fields = wire.decode("registration", message.fields)
        found = self._handlers.get((fields["kind"], fields["path"]))
        if found is not None and found[1].recovery_pause:  # this may overtake an attempt's DONE
            self._session.standings.recover(found[1])
        elif found is not None and found[1].is_answered:
            self._session.standings.withdrawn(found[1])


def _share_fields(share: object) -> dict[str, Any]:
    """Returns the fields of REGISTER for a handler's share. Raises Error."""
    if share is None:
        return {}
    if isinstance(share, (int, float)) and not isinstance(share, bool):
        if 0 <= share <= 1:  # a tiny share is not rounded to none at all
            return {"has_share": True, "share": max(round(share * _SHARE_WHOLE), int(share > 0))}
        if 1 < share <= 100:
            raise Error(Code.INVALID_ARGUMENT, f"share is {share:g}, but must be a fraction from 0 "
                        f"to 1: write {share / 100:g} for {share:g}%")
    raise Error(Code.INVALID_ARGUMENT, f"share is {share!r:.60}, but must be a fraction from 0 to "
                "1, such as 0.1 for 10%")


def _duration_field(tag: int, duration: float, least_us: int = 0) -> bytes:
    """Encodes a field of microseconds. wire.encode() would take a third of a short job's time."""
    count = int(duration * 1e6) or least_us
    if count < 1 << 8:
        return bytes((tag, 1, count)) if count > 0 else b""
    if count < 1 << 16:
        return bytes((tag, 2, count & 0xff, count >> 8))
    return bytes((tag, 4)) + min(count, _MICROSECONDS_MAX).to_bytes(4, "little")


def _failure_fields(job: Job) -> bytes:
    """Encodes the fields that mark a failure as the end of a stream, if a piece has been sent."""
    return job.producer.end_fields() if job.producer is not None and job.producer.offset else b""


def _is_unwanted(handler: Handler, read_at: float) -> bool:
    """Returns whether a request that was sent ahead is better served elsewhere: its handler is
    unregistered, and it has waited in the backlog since before that, or would have to wait."""
    slots = handler.slots
    return slots is not None and slots.stopped_at is not None and (
        read_at <= slots.stopped_at or slots.is_full())


def _hand_back(work: Work) -> None:
    work[0].reply(Kind.RESPONSE, _HANDED_BACK, b"", work[1])


def _part_of(message: Message) -> Part:
    fields = wire.decode("part", message.fields)
    code = code_of(fields["outcome"])
    value = value_decode(fields.get("type", 0), message.body) if code == Code.OK else None
    return Part(fields["session"], code, value, fields.get("message", ""), fields.get("name", ""),
                headers_of(fields), fields.get("principal", ""), fields.get("app_code"))


def _parts_of(message: Message, parts: list[Part]) -> Parts:
    if message.kind == Kind.ERROR:
        raise error_of(message)
    fields: Mapping[str, Any] = wire.decode("response", message.fields)
    return Parts(code_of(fields["outcome"]), fields.get("message", ""), fields.get("sent", 0),
                 fields.get("answered", 0), fields.get("nodes_asked", 0),
                 fields.get("nodes_answered", 0), answers_of(Previous, message.body), parts,
                 nodes_of(fields, "silent_nodes"), nodes_of(fields, "stranded_nodes"),
                 fields.get("stranded_sessions", 0))
