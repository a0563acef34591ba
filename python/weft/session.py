"""session.py - keeps one session open: connects, resumes, and carries messages both ways.

    run() -> Attempts -> HELLO -> _welcomed() -> open .. _over -> run() dials again

If the same node takes the session back, each side repeats what the other has not received. At
another node the session goes on with its properties and topics; calls that were under way end, and
what stands (handlers, subscriptions, listeners) is said again.

A named session has no token. Each connection logs in by name, and continues the session only if
that is durable. REPLACED is final, so two clients never take turns."""

from __future__ import annotations

import asyncio
import math
import platform
import random
import weakref
from asyncio import get_running_loop
from collections.abc import Callable, Mapping
from contextvars import copy_context
from typing import Any

from . import ownership, wire
from .acks import Acks
from .attempts import Attempts, Declined
from .backlog import Backlog
from .callbacks import LOG, notify
from .channel import NODE_LOST, Channel, Receiver
from .credentials import Credentials, NoCredentials
from .credit import INBOX_WINDOW, Window
from .dialer import Dialer
from .emit_fields import named_encode
from .errors import Closed, Error, code_of, error_of
from .link import NoSocket, Unreachable
from .numbers import VERSION, Code, Kind, Reason
from .options import Opened, Options, Secret
from .outbox import number_of
from .servers import Destination, Servers
from .silence import SILENCE_S, Silence
from .standing import Standings
from .wire import Message

# A call ends here so long after its deadline, if the node has not ended it. All calls share a
# timer: one for each would take a third of what a call costs.
GRACE_S, SWEEP_S = 0.25, 0.25
MESSAGE_BYTES = 1024 * 1024  # that nodes take, unless WELCOME names another limit
RENEW_S = 30.0  # that a node may need to decide about a login
GOODBYE_S = 1.0  # to wait for the node's, when the client closes
UPLOAD_S = 90.0  # the same while bytes are moving; a node gives one frame no longer either
LEAVE_S, POLL_S = 5.0, 0.01  # for it to reconnect; a node may wait 3 s for the session's record
# A name, or a load balancer, may lead back to the silent node, which still accepts connections. So
# each server gets so long in the first round.
HURRY_S = 1.0
# The duration of a quorum search, and the minimum interval between two. It covers three nodes that
# each wait 3 s for the session's record.
QUORUM_SEARCH_S = 10.0
# Its received_seq. Any address may lead to the session's own node, which would replace the working
# connection. Nodes refuse to resume from this position.
QUORUM_SEARCH_SEQ = 2 ** 64 - 1

# Another node, or this one later, may accept the client.
_TRANSIENT = {Code.NOT_READY, Code.LIMIT_REACHED, Code.OVERLOADED, Code.CLUSTER_ROUTING,
              Code.CLUSTER_REPARTITION, Code.INTERNAL, Code.LEAVING, Code.MOVED}
# Calls that wait to be sent go to whichever node comes next. An UNSUBSCRIBE does too, even if it
# was sent: the next node may have the session's topics.
_UNSUBSCRIBE = frozenset({Kind.UNSUBSCRIBE})
_CALLS = _UNSUBSCRIBE | {Kind.REQUEST, Kind.CANCEL, Kind.COMMAND, Kind.SET, Kind.REMOVE,
                         Kind.FETCH, Kind.KEEP, Kind.REAUTHENTICATE, Kind.EMIT}
_HEADER_BYTES = wire.HEADER.size

_OTHER_LOOP = ("the client belongs to another event loop: make one for each, or call "
               "asyncio.run_coroutine_threadsafe(.., loop)")
_FORKED = "the connection belongs to another process since fork(); create a client in each process"


class Refused(Exception):
    """A node gave no session, and another one may."""


# Why a server gives no session. UnicodeError is for a name that can't be looked up.
_NO_SESSION = (Unreachable, Refused, NoCredentials, OSError, UnicodeError)


class Session:
    """One session. `receivers` says what handles a kind of message; answers find their call."""

    is_transferable = True  # its links decide

    def __init__(self, servers: str, options: Options) -> None:
        self.options = options
        self.context = copy_context()  # from which the callbacks of the options start
        self.servers = Servers(servers)
        try:
            self.loop = asyncio.get_running_loop()
        except RuntimeError:
            raise RuntimeError("a client needs a running event loop: create it in the coroutine "
                               "passed to asyncio.run()") from None
        self.id: wire.SessionId | None = None
        self.principal = ""
        self.takes_deltas = self.is_durable = False
        self.is_resumed = self.is_resumed_by_name = False  # by the last connection
        self.key_epoch = 0  # changes when the node lacks the keys of earlier level 2 messages
        self.message_bytes_max = MESSAGE_BYTES  # that the node takes
        self.failure = ""  # why the last attempt to connect failed
        self.opened: asyncio.Future[None] = self.loop.create_future()
        self.closed: asyncio.Future[Closed] = self.loop.create_future()
        self.window = Window(options.window, options.window_bytes)
        self.backlog = Backlog(self.window, self.grant)
        self.receivers: dict[int, Receiver] = {Kind.RESPONSE: Channel.answer,
                                               Kind.TOPIC: Channel.answer}
        self.here = self._new_channel()
        self.former: Channel | None = None  # of a node that drains, and ends what it began
        self.standings = Standings(self)
        self.left: list[Callable[[Channel], None]] = []  # called when a node's numbers are void
        # Called at a new node: whether the session is still the same.
        self.begun: list[Callable[[bool], None]] = []
        self.resumed: list[Callable[[], None]] = []  # called when messages may have been lost
        self.skipped: list[Callable[[], None]] = []  # called when some certainly have
        self.connected: list[Callable[[], None]] = []  # called for each connection with a session
        self.resent: set[int] = set()  # calls that their owner encodes again for another node
        self.user: object = object()  # replaced by each login; None during one
        self.is_shutting_down = False  # its handlers are withdrawn for good
        self.is_leaving = False  # the client is closing or closed
        self.leaving: list[Callable[[], None]] = []  # called when that begins
        self.stops: set[Callable[[], None]] = set()  # called when the client closes
        self._last = 0  # correlation
        self._credentials = Credentials(options)
        self._named = named_encode(options.name, options.fresh, options.expiry, options.will)
        self._attempts = Attempts(self.servers, Dialer(options, self.servers.given), self._hello)
        self._server = ""  # of the current connection
        self._is_draining = False  # its node has sent MOVE
        self._token, self._epoch = b"", 0
        self._over: asyncio.Future[bool] = self.loop.create_future()  # True: try the node last
        self._is_begun = False
        self._is_end_confirmed = False  # a node has reported that the session is closed
        self.is_delivered = False  # it has answered GOODBYE, and no failover has lost an emit
        self._has_lost_emits = False  # a failover has dropped unconfirmed messages of level 0
        self._runner: asyncio.Task[Any] | None = None  # the task of run()
        self.is_abandoned = False  # another process has it since a fork
        self._timers: weakref.WeakSet[asyncio.TimerHandle] = weakref.WeakSet()
        self._is_hurried = False  # the last node fell silent
        self._silence = Silence(options.silence or (SILENCE_S if options.retry else 0),
                                self.servers, self._fell_silent)
        # Writes and messages wait for the former node, so its loss must be noticed soon too.
        self._former_silence = Silence(options.silence or SILENCE_S, self.servers,
                                       lambda _: self._end_former())
        self._sweeper: asyncio.TimerHandle | None = None
        self._move: asyncio.Task[None] | None = None
        self._quorum_search: asyncio.TimerHandle | None = None  # ends _move, if that is one
        self._next_quorum_search = 0.0
        self._changing: dict[Channel, int] = {}  # how many changes each node has to answer
        self._order, self._waiting = asyncio.Lock(), 0  # of those that wait for a draining node
        self._renewal: asyncio.Task[None] | None = None

    def _new_channel(self) -> Channel:
        return Channel(self.window, self.backlog, self.receivers, self._receive, self._break)

    # ---- calls ----

    def number(self) -> int:
        """A new correlation."""
        self._last += 1
        return self._last

    def check(self, size: int = 0, waiting: int = 0) -> None:
        """Raises what keeps a call with so many bytes from being made. waiting: bytes that are
        queued outside the outbox"""
        if self.is_abandoned:
            raise Closed(Reason.CONNECTION_LOST, _FORKED)
        if get_running_loop() is not self.loop:
            raise Error(Code.INVALID_ARGUMENT, _OTHER_LOOP)
        if self.closed.done():
            why = self.closed.result()
            raise Closed(why.reason, why.text, why.code)
        if not self._is_begun:
            raise Error(Code.SESSION_CLOSED, "the client is not open: use it in `async with`, or "
                        "await open() first", is_sent=False)
        outbox = self.here.outbox
        if outbox.bytes - outbox.answer_bytes + waiting > self.options.queue_bytes:
            raise Error(Code.OVERLOADED, f"more than {self.options.queue_bytes} bytes wait to be "
                        "sent (queue_bytes in the options)")
        if size > self.message_bytes_max - _HEADER_BYTES:
            self.check_size(size)

    def check_loop(self) -> None:
        """Raises Error in another event loop. Calls use it if they change state or wait before they
        reach check(). Cleaning up after a closed session is harmless anywhere."""
        if not self.closed.done() and asyncio.get_running_loop() is not self.loop:
            self.check()

    def check_size(self, size: int) -> None:
        """Raises Error if the node would not accept a message of so many bytes."""
        if size + _HEADER_BYTES > self.message_bytes_max:
            raise Error(Code.LIMIT_REACHED, f"the message has {size} bytes; the limit is "
                        f"{self.message_bytes_max}")

    def is_moving(self) -> bool:
        """Whether two nodes may send messages, now or soon."""
        return self._move is not None or self.former is not None

    def send(self, kind: int, fields: bytes, body: bytes, timeout: float, is_exempt: bool = False,
             channel: Channel | None = None) -> tuple[int, asyncio.Future[Message]]:
        """Sends a call, by default on the current channel. Returns its correlation and its answer.
        is_exempt: the client's own call, which must not fail because the outbox is full"""
        if not is_exempt:
            self.check(len(fields) + len(body))
        channel = channel or self.here
        self._last = number = self._last + 1
        future: asyncio.Future[Message] = self.loop.create_future()
        channel.calls[number] = future, self.loop.time() + timeout + GRACE_S
        channel.say(kind, fields, body, number, wire.WANTS_ANSWER)
        if self._sweeper is None:
            self._sweeper = self.loop.call_later(SWEEP_S, self._sweep)
        return number, future

    async def call(self, kind: int, fields: bytes, body: bytes, timeout: float,
                   is_exempt: bool = False) -> Message:
        """Sends a message and waits for its answer. If it is cancelled, tells the node."""
        channel = self.here
        number, future = self.send(kind, fields, body, timeout, is_exempt)
        try:
            return await future
        except asyncio.CancelledError:
            channel.forget(number, kind)
            raise

    async def change(self, kind: int, fields: bytes, body: bytes, timeout: float) -> Message:
        """Like call(), for writes and commands by ID, which must keep their order."""
        self.check_loop()
        if self.former is not None or self._waiting:
            await self._wait_for_former()
        here = self.here
        self._changing[here] = self._changing.get(here, 0) + 1
        try:
            return await self.call(kind, fields, body, timeout)
        finally:
            self._changing[here] -= 1
            if not self._changing[here]:
                del self._changing[here]

    async def _wait_for_former(self) -> None:
        """While a node drains, changes wait until it has answered those before, so that they reach
        the mesh in their order."""
        self._waiting += 1
        try:
            async with self._order:
                while self.former is not None and self._changing.get(self.former):
                    calls = [call[0] for call in self.former.calls.values()]
                    if calls:
                        await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
                    else:  # the last one has its answer, and did not read it yet
                        await asyncio.sleep(0)
        finally:
            self._waiting -= 1

    async def login(self, principal: str, credentials: Secret | None, timeout: float) -> None:
        """Gives the session another user. New sessions get that user, too."""
        self.check_loop()
        if credentials is None:
            try:
                credentials = await self._credentials.of_another()
            except NoCredentials as why:
                raise Error(Code.ACCESS_DENIED, str(why)) from None
        self.user = None
        try:
            await self._log_in(principal, credentials, timeout)
        finally:
            self.user = object()
        self._credentials.replace(principal, credentials)

    async def _log_in(self, principal: str, credentials: Secret, timeout: float,
                      is_renewal: bool = False) -> None:
        fields = fields_of({"principal": principal, "credentials": credentials,
                            "is_renewal": is_renewal}, "reauthenticate")
        answer = await self.call(Kind.REAUTHENTICATE, fields, self._offered(), timeout, is_renewal)
        if answer.kind == Kind.ERROR:
            raise error_of(answer)
        if not is_renewal:
            self.principal = answer.body.decode(errors="replace")

    def _asked_to_renew(self) -> None:
        if self._renewal is None:
            self._renewal = self.loop.create_task(self._renew(self.here))

    async def _renew(self, channel: Channel) -> None:
        """Renews the login. If that fails, the node asks again."""
        try:
            credentials = await self._credentials.fresh()
            if channel is self.here:  # else the new node got fresh ones with HELLO
                await self._log_in(self._credentials.principal, credentials, RENEW_S, True)
        except NoCredentials:
            pass  # that is in the log
        except Error as why:
            LOG.warning("the login was not renewed: %s", why)
        finally:
            self._renewal = None

    def _sweep(self) -> None:
        """Ends calls that are late. Goes on as long as there are calls."""
        self._sweeper = None
        for channel in (self.here, self.former):
            if channel is not None and channel.calls:
                channel.end_late_calls(self.why_no_answer())
                self._sweeper = self._sweeper or self.loop.call_later(SWEEP_S, self._sweep)

    def why_no_answer(self) -> str:
        text = "no response before the deadline"
        if self.window.is_exhausted():
            text += (f": it waits behind {self.window.held} messages that callbacks have not "
                     "finished")
        elif not self.here.is_open:
            text += f", as there is no connection: {self.servers.best_failure.text or self.failure}"
        return text

    def why_no_session(self) -> str:
        return self.servers.best_failure.text or self.failure or (
            "the credentials function has not returned" if self._credentials.are_asked()
            else "no server has answered yet")

    def release(self, size: int) -> None:
        """Notes that a callback has finished with a message: nodes may send more."""
        self.window.release(size)
        self.grant()

    def grant(self) -> None:
        """Sends the credit that is due."""
        if not self.here.is_flushing:  # a flush grants too
            self.here.grant()
        if self.former is not None:
            self.former.grant()

    def call_later(self, delay: float, callback: Callable[..., object], *arguments: Any) -> None:
        """Sets a timer that ends with the session, so that it keeps no closed client in memory."""
        self._timers.add(self.loop.call_later(delay, callback, *arguments))

    def cancel(self, task: asyncio.Task[None]) -> None:
        """Cancels the task of a callback behind its first step: without one, what it has to do at
        its end would not be done."""
        self.loop.call_soon(task.cancel)

    # ---- connecting ----

    async def run(self) -> None:
        """Keeps the session open until it ends for good."""
        self._is_begun, self._runner = True, asyncio.current_task()
        ownership.register(self)
        try:
            while True:
                self._over = self.loop.create_future()
                try:
                    await self._attempts.reach(self.here, HURRY_S if self._is_hurried else math.inf)
                except _NO_SESSION as why:
                    self.failure = f"{self.servers.current}: {why}"
                    self._lost()
                    if isinstance(why, NoSocket) and self.id is None:
                        raise Error(Code.LIMIT_REACHED, str(why)) from None
                    continue
                is_last = await self._over
                self.servers.current = self._server
                self.servers.lost(is_last)
                self._lost()
        except Closed as why:
            self.end(why)
        except asyncio.CancelledError:  # also if the program ends without close()
            self._say_goodbye(self.is_durable, True)
            self._credentials.stop()
            self._attempts.drop()
            if self.opened.done():
                self.end(Closed(Reason.CLOSED_BY_CLIENT))
            else:  # open() was cancelled, and may be called again
                self.here.hang_up()
            raise
        except Error:  # for the call that opens the session
            raise
        except Exception as why:
            LOG.exception("internal error in the client")
            self.end(Closed(Reason.INTERNAL_ERROR, repr(why), Code.INTERNAL))

    def _lost(self) -> None:
        self._silence.stop()
        self.here.hang_up()
        if self.is_durable:
            self.here.acks.suspend()
        LOG.info("no connection: %s", self.failure)
        notify(self.context, None if self.is_leaving else self.options.lost, self.failure)

    def _receive(self, channel: Channel, message: Message) -> None:
        """Handles a message that has no receiver."""
        kind = message.kind
        if kind == Kind.WELCOME:
            self._welcomed(channel, message)
        elif kind == Kind.REFUSED:
            self._refused(channel, message)
        elif kind == Kind.GOODBYE:
            self._goodbye(channel, message)
        elif kind == Kind.MOVE:
            self._asked_to_move(channel, message)
        elif kind == Kind.PONG:
            if message.body and channel is self.here:  # new members may shorten the idle timeout
                self._learn(message.body)
                self._silence.begin(channel)
        elif kind == Kind.RENEW:
            self._asked_to_renew()
        elif message.correlation:
            channel.answer(message)
        elif kind == Kind.ERROR:
            LOG.warning("an emitted message was not delivered: %s", error_of(message))

    def _learn(self, nodes: bytes) -> None:
        self.servers.learn(row["address"] for row in wire.groups_decode("node_address", nodes))

    async def _hello(self) -> Callable[[], bytes]:
        is_known = self.id is not None and bool(self._token)
        credentials = await (self._credentials.latest() if is_known else self._credentials.fresh())
        options = self.options
        environment = f"Python {platform.python_version()}, weft {VERSION}"
        fields: dict[str, Any] = {
            "version_min": 1, "version_max": 1, "mesh": options.mesh,
            "client_type": options.client_type, "environment": options.environment or environment,
            "principal": self._credentials.principal, "credentials": credentials,
            "reconnect_ms": int(options.reconnect * 1000), "takes_packs": True,
            "takes_large": True, "resends_calls": True, "window": INBOX_WINDOW,
            "takes_pieces": True, "takes_deltas": options.deltas, "can_move": True,
            "returns_at_once": True, "takes_addresses": True, "takes_mergeable": True,
            "takes_paths": True, **self._named}
        if self._named:
            fields.update(previous=self.id)
        if self.id is not None and self._token:
            received = QUORUM_SEARCH_SEQ if self._quorum_search else self.here.credit.received
            fields.update(session=self.id, token=self._token, epoch=self._epoch,
                          received_seq=received)

        def encode() -> bytes:
            fields.update(takes_any_node=self.servers.has_several(),  # known after the lookup
                          nodes=self.servers.wanted_nodes())
            if "will" in fields:
                fields.update(ping_interval_s=math.ceil(min(self._silence.interval(), 0xffff)))
            return wire.message(Kind.HELLO, fields_of(fields, "client_hello"), self._offered(), 1,
                                wire.WANTS_ANSWER)
        encode()  # a wrong option raises here, before a server is dialled
        return encode

    def _offered(self) -> bytes:
        """Encodes the properties that each login offers."""
        return wire.groups_encode("property", (
            {"key": key, "value": value} for key, value in self.options.properties.items()))

    def _welcomed(self, channel: Channel, message: Message) -> None:
        """The session is open. The node's messages may follow in the same frame."""
        if channel.greeting is None or channel.greeting.done():
            return
        fields = wire.decode("client_welcome", message.fields)
        epoch, token = fields.get("epoch", 0), fields.get("token", b"")
        is_resumed = bool(self._token) and fields["session"] == self.id
        is_same_node = is_resumed and epoch == self._epoch
        is_recovered = is_same_node and fields.get("recovered", False)
        if channel is not self.here:
            if not is_resumed or is_same_node:
                channel.greeting.set_exception(Refused("the session did not move"))
                return
            self._switch_to(channel)
        self._adopt(fields, is_resumed)
        channel.node, channel.is_open = fields["node"], True
        if is_same_node:
            self._resume(channel, fields)
        else:
            self._token = b"" if self._named else token or (self._token if is_resumed else b"")
            self.key_epoch += not self.is_resumed_by_name
            channel.acknowledges = fields.get("acknowledges", False)
            self._begin(channel, channel.acknowledges or fields.get("reconnect_ms", 0) > 0,
                        is_resumed)
        if self.former is not None:  # the frame that commits a move must register the handlers
            channel.flush()
        channel.grant()  # at once: only then another node takes the session over
        if is_same_node and not is_recovered:
            for callback in self.resumed:
                callback()
        channel.flush()
        self._opened(channel, Opened(
            fields["session"], channel.node, fields.get("mesh", ""), channel.address,
            self.is_resumed, is_recovered, self._dropped(fields.get("dropped", b""))), message.body)

    def _resume(self, channel: Channel, fields: dict[str, Any]) -> None:
        """Continues at the same node, from the positions in its WELCOME."""
        has_skipped = fields.get("resumed_seq", 0) != channel.credit.received
        channel.credit.begin(fields.get("resumed_seq", 0))
        channel.outbox.rewind(fields.get("received_seq", 0))
        if has_skipped:
            channel.skips += 1
            for callback in self.skipped:
                callback()

    def _adopt(self, fields: dict[str, Any], is_resumed: bool) -> None:
        """Notes the fields of WELCOME. is_resumed: by the token"""
        self.id, self._epoch = fields["session"], fields.get("epoch", 0)
        self.message_bytes_max = fields.get("message_bytes_max", 0) or MESSAGE_BYTES
        self.takes_deltas = fields.get("takes_deltas", False)
        self.is_durable = fields.get("expiry_s", 0) > 0
        self.is_resumed_by_name = fields.get("is_resumed", False)
        self.is_resumed = is_resumed or self.is_resumed_by_name
        self._named.pop("is_fresh", None)
        self.principal = fields.get("principal", "")

    def _opened(self, channel: Channel, opened: Opened, nodes: bytes) -> None:
        self.servers.opened()
        self._credentials.accepted()
        self._learn(nodes)
        self.failure, self._server = "", self.servers.current
        self._is_hurried = self._is_draining = False
        self._silence.begin(channel)
        if channel.greeting is not None:
            channel.greeting.set_result(None)
        if not self.opened.done():
            self.opened.set_result(None)
        if opened.dropped:
            LOG.warning("the session does not have the properties %s: the nodes' "
                        "auth.client_properties does not list them", ", ".join(opened.dropped))
        for callback in self.connected:
            callback()
        notify(self.context, None if self.is_leaving else self.options.opened, opened)

    def _dropped(self, bits: bytes) -> tuple[str, ...]:
        dropped = int.from_bytes(bits, "little")
        return tuple(key for at, key in enumerate(self.options.properties) if dropped >> at & 1)

    def _begin(self, channel: Channel, keeps_sent: bool, is_resumed: bool) -> None:
        """Begins at a node that has nothing of what was under way."""
        self._note_loss(channel)
        channel.credit.begin(0)
        if not self.is_resumed_by_name:
            channel.acks.is_muted = True
            channel.acks = Acks(channel.say)
        channel.acks.is_muted = False
        # Repeating an old UNSUBSCRIBE would interrupt a durable subscription that was made again.
        waiting = channel.outbox.restart(_CALLS, frozenset() if self._named else _UNSUBSCRIBE)
        channel.outbox.keeps_sent = keeps_sent
        for leave in self.left:
            leave(channel)
        for callback in self.begun:
            callback(is_resumed)
        for message in waiting:
            if message[0] == Kind.UNSUBSCRIBE:  # the selector may stand again
                channel.outbox.put(message)
        for standing in {} if self.is_leaving else self.standings.all:
            self.standings.repeat(standing)
        for message in waiting:
            if message[0] in (Kind.SET, Kind.EMIT) and number_of(message) in self.resent:
                channel.end_call(number_of(message), Code.MOVED, "no node has received it")
            elif message[0] == Kind.REQUEST and not channel.has_call(number_of(message)):
                continue  # it was cancelled with the request that its handler served
            elif message[0] != Kind.UNSUBSCRIBE:
                channel.outbox.put(message)
        alive = {standing.number for standing in self.standings.all} | set(map(number_of, waiting))
        channel.end_calls(Code.SESSION_CLOSED, NODE_LOST, alive)

    def _note_loss(self, channel: Channel) -> None:
        """Records it if a node is left with messages of level 0 that it has not confirmed. They are
        not repeated, and have no call that could fail."""
        if not self._has_lost_emits and channel.outbox.has_unconfirmed_emits(
                counts_waiting=channel is not self.here):
            self._has_lost_emits = True
            LOG.warning("emitted messages of level 0 may be lost: the connection ended before the "
                        "node confirmed them")

    def _refused(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("client_refused", message.fields)
        code, text = code_of(fields["code"]), fields.get("text", "")
        if channel.greeting is None or channel.greeting.done():
            return
        retry_after = fields.get("retry_after_ms", 0) / 1000
        self._learn(message.body)
        if channel is self.here:
            if fields.get("reason"):  # the session was closed while the client was away
                self._is_end_confirmed = True
                channel.greeting.set_exception(Closed(fields["reason"], text))
                return
            if code == Code.NO_SUCH_SESSION and self._token:
                self._token = b""  # no node has it any more: open a new one, here
                self.servers.again()
                self._attempts.drop()
            elif code == Code.ACCESS_DENIED and (pause := self._denied(retry_after)) is not None:
                self.servers.delay(pause)
                self._attempts.drop()
            elif code not in _TRANSIENT:
                closed = Closed(Reason.ACCESS_DENIED, text, code)
                closed.retry_after = retry_after or None
                channel.greeting.set_exception(closed)
                return
        elif self._quorum_search and code == Code.NO_SUCH_SESSION and "writes.min_members" in text:
            # A majority has no replica of the session, so the client can write only in a new one.
            self._break(self.here, f"{self.here.node} is cut off from the majority", is_last=True)
            return
        channel.greeting.set_exception(Refused(f"{code.name}: {text}"))

    def _denied(self, retry_after: float) -> float | None:
        """Returns the pause before a denied login is repeated, or None if the denial is final. A
        retry delay means that no authentication handler could decide."""
        if retry_after and self.id is not None:
            return random.uniform(retry_after, 2 * retry_after)
        return self._credentials.denied()

    # ---- going to another node because this one drains or lacks members ----

    def _asked_to_move(self, channel: Channel, message: Message) -> None:
        if channel is not self.here:
            return
        fields = wire.decode("client_move", message.fields)
        nodes = fields.get("nodes", "")
        destination = Destination(nodes, [
            row["address"] for row in wire.groups_decode("node_address", message.body)
            if row["node"] in nodes.split(",")], fields.get("is_optional", False))
        if not destination.is_optional:
            self._learn(message.body)
            if self._quorum_search is not None or self.servers.is_move_optional():
                self._stop_search()
            self.servers.set_destination(destination)
            self._is_draining = True
            self._move_if_due()
        elif self._token and not self.is_moving() and self.servers.set_destination(destination):
            self._move = self.loop.create_task(self._search())

    def _move_if_due(self) -> None:
        """Begins to leave a draining node, once an earlier move has ended."""
        if self._is_draining and self._token and not self.is_moving():
            self._move = self.loop.create_task(self._search())

    def begin_quorum_search(self) -> None:
        """Searches for another node, because this one refuses writes for lack of members."""
        now = self.loop.time()
        if (now >= self._next_quorum_search and self.here.is_open and self._token and
                not self.is_moving()):
            self._next_quorum_search = now + QUORUM_SEARCH_S
            self._quorum_search = self.loop.call_later(QUORUM_SEARCH_S, self.end_quorum_search)
            self._move = self.loop.create_task(self._search())

    def end_quorum_search(self) -> None:
        """Ends that search, but not a move from a draining node."""
        if self._quorum_search is not None:
            self._stop_search()

    def _cancel_quorum_timer(self) -> None:
        if self._quorum_search is not None:
            self._quorum_search.cancel()
        self._quorum_search = None

    def _switch_to(self, channel: Channel) -> None:
        """Continues on the channel that the search has opened."""
        self.former, self.here = self.here, channel
        for standing in self.standings.all:
            self.former.streams.pop(standing.number, None)
        # The new node may have copied the session before the former one received these.
        for message in self.former.outbox.unacknowledged(Kind.UNSUBSCRIBE):
            channel.outbox.put(message)
        if self._quorum_search is None:
            self._former_silence.begin(self.former)
        else:  # a node that is cut off never learns of the move, so this is a failover
            self._cancel_quorum_timer()
            self.former.is_drained = True  # otherwise the gap would be reported twice
            self._end_former()

    async def _search(self) -> None:
        """Dials until another node takes the session, an optional move fails, or _stop_search() is
        called."""
        self.servers.current = self._server
        self.servers.lost(True, is_moving=self._is_draining)
        channel = self._new_channel()
        while channel is not self.here:
            try:
                await self._attempts.reach(channel)
            except _NO_SESSION as why:
                LOG.info("can't move to %s: %s", self.servers.current, why)
            except Declined:
                self.servers.current = self._server
                self.servers.opened()
                break
            finally:
                if channel is not self.here:  # also if the client closes meanwhile
                    channel.hang_up()
        self._move = None
        self._move_if_due()

    def _stop_search(self) -> None:
        if self._move is not None:
            self._move.cancel()
        if self.servers.is_move_optional():
            self.servers.opened()
        self._move, self._is_draining = None, False
        self._cancel_quorum_timer()
        self._attempts.drop()

    def _end_former(self, is_closing: bool = False) -> None:
        """The node that drained has no part in the session any more."""
        former, self.former = self.former, None
        if former is not None:
            self._former_silence.stop()
            former.hang_up()
            if not is_closing:
                self._note_loss(former)
            former.acks.is_muted = True
            for leave in self.left:
                leave(former)
            former.end_calls(Code.SESSION_CLOSED, NODE_LOST)
            self._move_if_due()

    # ---- the end of a connection or session ----

    def _goodbye(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("client_goodbye", message.fields)
        reason, text = fields["reason"], fields.get("text", "")
        if channel is not self.here:
            channel.is_drained = fields.get("is_drained", False)
            is_orderly = reason in (Reason.MOVED, Reason.CLOSED_BY_CLIENT)  # these have no count
            channel.outbox.acknowledge(2 ** 64 if is_orderly else fields.get("received_seq", 0))
            self._break(channel, text)
        elif reason == Reason.NODE_STOPPING:
            if "received_seq" in fields or channel.acknowledges:  # the rest goes to the next node
                channel.outbox.rewind(fields.get("received_seq", 0))
            # A node that keeps running sends its clients away with the same reason.
            what = "closed the connection" if fields.get("cause") or text else "is stopping"
            self._break(channel, f"{channel.node} {what}{text and ': '}{text}", is_last=True)
        elif reason == Reason.MOVED:
            self._token = b""  # another client has gone on with it
            self._break(channel, "another client took the session over")
        elif ((reason == Reason.CONNECTION_LOST and self._named) or  # it logs in again by name
              (reason == Reason.QUEUE_LIMIT_REACHED and self.is_durable)):
            self._break(channel, text or str(Reason(reason)))
        elif not self._over.done():
            self._token, self._is_end_confirmed = b"", True
            self.is_delivered = reason == Reason.CLOSED_BY_CLIENT and not self._has_lost_emits
            self._over.set_exception(Closed(reason, text))

    def _break(self, channel: Channel, why: str, is_last: bool = False) -> None:
        """Gives a connection up. If it was the session's, run() dials again, the same node first
        or last."""
        channel.is_open = False
        if channel is self.former:
            self._end_former()
        elif channel.greeting is not None and not channel.greeting.done():
            channel.greeting.set_exception(Unreachable(why, True))
        elif channel is self.here and not self._over.done():
            self.failure = why
            self._stop_search()
            self._over.set_result(is_last)

    def _fell_silent(self, why: str) -> None:
        self._is_hurried = True
        self._break(self.here, why, is_last=True)

    def _begin_leaving(self) -> None:
        self.is_leaving = True
        for channel in (self.here, self.former or self.here):
            channel.acks.stop()
        for callback in self.leaving:
            callback()

    def _say_goodbye(self, detach: bool, fire_will: bool) -> None:
        if self.here.is_open:
            if self.former is not None:
                self.former.acks.leave(detach)
            self.here.acks.leave(detach)
            self.here.part(reason=Reason.CLOSED_BY_CLIENT, detach=detach,
                           fire_will=fire_will and self.options.will is not None)

    async def _part(self, detach: bool, fire_will: bool) -> None:
        """Sends GOODBYE if there is a connection, and waits for the node's while bytes are moving.
        First, the node of a resumed session may repeat the deliveries whose ACKs it has missed."""
        here, deadline = self.here, self.loop.time() + 2 * GOODBYE_S
        while (self.is_resumed_by_name and here.acks.awaits_stubs() and here.is_open and
               self.loop.time() < deadline):
            await asyncio.sleep(POLL_S)
        if here.is_open:
            self._say_goodbye(detach, fire_will)
            over, deadline = self._over, self.loop.time() + UPLOAD_S
            here.has_moved()  # from here on
            await asyncio.wait([over], timeout=GOODBYE_S)
            while not over.done() and here.has_moved() and self.loop.time() < deadline:
                await asyncio.wait([over], timeout=SILENCE_S)  # a slow link moves bytes in bursts

    async def leave(self, detach: bool, fire_will: bool) -> None:
        """Ends the session or only its connection. A durable session or a will would treat a lost
        GOODBYE as a crash, so their client reconnects until a node confirms it. Logs a warning
        if none has."""
        has_session = self.id is not None and not self.closed.done()
        self._begin_leaving()
        await self._part(detach, fire_will)
        self._attempts.skip_backoff()
        deadline = self.loop.time() + LEAVE_S
        while (self.is_durable or (self.options.will and self.id)) and not self.closed.done():
            if self.loop.time() > deadline:
                break
            if self.here.is_open:
                self._fell_silent(f"{self.here.node} has not answered GOODBYE")
            await asyncio.sleep(POLL_S)
            await self._part(detach, fire_will)
        if has_session and not self._is_end_confirmed:
            why = self.closed.result().text if self.closed.done() else ""
            LOG.warning("no node has confirmed the close: %s",
                        why or self.failure or f"{self.here.node} has not answered GOODBYE")

    def abandon(self) -> None:
        """Leaves the session to another process. Its calls end if this one runs the loop again."""
        if not self.closed.done():
            self.is_abandoned, self.here.is_open = True, False
            self.backlog.abandon()
            if not self.loop.is_closed():
                self.loop.call_soon_threadsafe(self._end_abandoned)

    def _end_abandoned(self) -> None:
        self.end(Closed(Reason.CONNECTION_LOST, _FORKED))
        if self._runner is not None:
            self._runner.cancel()

    def end(self, why: Closed) -> None:
        """Ends all calls. Nothing follows."""
        self._silence.stop()
        self.here.hang_up(linger_ms=int(GOODBYE_S * 1000))
        self._stop_search()
        if self._renewal is not None:
            self._renewal.cancel()
        self._credentials.stop()
        self._end_former(is_closing=True)
        if self.closed.done():
            return
        self.closed.set_result(why)
        self._begin_leaving()
        answered = [standing.number for standing in self.standings.all if standing.first.done()]
        self.here.end_calls(why.code_of_calls(), why.text, answered)
        for leave in self.left:
            leave(self.here)
        for timer in list(self._timers):
            timer.cancel()


def check_target(session: object) -> None:
    """Raises Error for an empty session ID, which the wire cannot tell from no target at all."""
    if not session or session == wire.SessionId(0, 0):
        raise Error(Code.INVALID_ARGUMENT, f"the target {session!r} is not a session ID")


def fields_of(values: Mapping[str, Any], schema: str) -> bytes:
    """Encodes the fields of a call. Raises Error INVALID_ARGUMENT, which names the field."""
    try:
        return wire.encode(schema, values)
    except (ValueError, TypeError) as why:
        raise Error(Code.INVALID_ARGUMENT, str(why)) from None
