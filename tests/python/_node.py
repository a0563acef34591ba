"""_node.py - nodes in this process, for tests of the Python client: each answers as weftd does, or
as a test tells it to. No socket is opened."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import Callable
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "python"))
from weft import dealer, wire  # noqa: E402
from weft.link import Unreachable  # noqa: E402
from weft.numbers import Code, Kind, Reason, Type  # noqa: E402
from weft.wire import Message, SessionId  # noqa: E402

STANDS = {Kind.REGISTER, Kind.UNREGISTER, Kind.SUBSCRIBE, Kind.UNSUBSCRIBE, Kind.LISTEN,
          Kind.UNLISTEN, Kind.REAUTHENTICATE, Kind.KEEP, Kind.DELTAS_OFF}
TOKEN = b"t" * 32


class Mesh:
    """Nodes at 127.0.0.1:1, 127.0.0.1:2 .. named a, b .. In `with`, clients reach only these."""

    def __init__(self, count: int = 1) -> None:
        self.nodes = [Node(self, chr(ord("a") + at), f"127.0.0.1:{at + 1}")
                      for at in range(count)]
        self.is_down = False  # no node can be reached
        self.homes: dict[SessionId, tuple[Node, int]] = {}  # session -> its node, its epoch
        self.welcome: dict[str, Any] = {}  # further fields of each WELCOME
        self.topics: dict[str, tuple[int, int, bytes]] = {}  # path -> type, n, value

    def __enter__(self) -> Mesh:
        self._dealer = dealer.Dealer
        dealer.Dealer = lambda address, _, *calls: Link(self, address, *calls)
        return self

    def __exit__(self, *_: Any) -> None:
        dealer.Dealer = self._dealer


class Node:
    """One node. `heard` has all that clients said to it."""

    def __init__(self, mesh: Mesh, name: str, address: str) -> None:
        self.mesh, self.name, self.address = mesh, name, address
        self.heard: list[Message] = []
        self.received: dict[SessionId, int] = {}  # session -> numbered messages
        self.links: list[Link] = []
        self.asker: Link | None = None
        self.is_down = False  # it can't be reached
        self.handshake_s = 0.0
        self.refusal: dict[str, Any] = {}  # the fields of REFUSED, with which it answers HELLO
        self.is_hung = False  # it takes connections and says nothing
        self.is_slow = False  # it answers nothing but HELLO and PING

    def count(self, *kinds: Kind) -> int:
        """How many messages of these kinds it has heard."""
        return sum(message.kind in kinds for message in self.heard)

    def say(self, kind: Kind, /, schema: str = "", body: bytes = b"", number: int = 0,
            **fields: Any) -> None:
        """Says something on the connection that a message came over, else on its last one."""
        message = wire.message(kind, wire.encode(schema, fields) if schema else b"", body, number)
        (self.asker or self.links[-1]).hear(wire.ENVELOPE + message)

    def update(self, path: str, n: int, value: str = "", **more: Any) -> None:
        """Sends a topic's value."""
        self.say(Kind.UPDATE, "topic_update", value.encode(), path=path, type=Type.STRING, term=1,
                 instance=1, n=n, **more)

    def take(self, link: Link, frame: bytes) -> None:
        """Takes a client's frame."""
        if self.is_hung:
            return
        self.asker = link
        for message in wire.messages(frame):
            self.heard.append(message)
            if message.kind > Kind.GOODBYE and link.session is not None:
                self.received[link.session] += 1
            if message.kind == Kind.HELLO and self._refuses(message):
                self.say(Kind.REFUSED, "client_refused", **self.refusal)
            elif message.kind == Kind.HELLO:
                self._welcome(link, wire.decode("client_hello", message.fields),
                              message.correlation)
            elif message.kind == Kind.GOODBYE:
                self.say(Kind.GOODBYE, "client_goodbye", reason=Reason.CLOSED_BY_CLIENT)
            elif message.kind == Kind.PING:
                self.say(Kind.PONG, number=message.correlation)
            elif not self.is_slow:
                self._answer(message)
        self.asker = None

    def _refuses(self, hello: wire.Message) -> bool:
        """Like a real node, it reports a missing session only to a client that resumes one."""
        if self.refusal.get("code") == Code.NO_SUCH_SESSION:
            return "session" in wire.decode("client_hello", hello.fields)
        return bool(self.refusal)

    def _welcome(self, link: Link, hello: dict[str, Any], number: int) -> None:
        homes = self.mesh.homes
        session = hello.get("session") or SessionId(7, len(homes) + 1)
        home, epoch = homes.get(session, (self, 0))
        is_here = session in homes and home is self
        if is_here and hello.get("received_seq") == 2 ** 64 - 1:
            self.say(Kind.REFUSED, "client_refused", code=Code.INVALID_MESSAGE)
            return
        if not is_here:
            epoch += session in homes
            self.received[session] = 0
        homes[session] = self, epoch
        link.session = session
        self.say(Kind.WELCOME, "client_welcome", wire.groups_encode("node_address", (
            {"node": node.name, "address": node.address} for node in self.mesh.nodes)), number,
            version=1, session=session, token=b"" if "session" in hello else TOKEN, node=self.name,
            reconnect_ms=hello.get("reconnect_ms", 0), epoch=epoch, recovered=is_here,
            received_seq=self.received[session], resumed_seq=hello.get("received_seq", 0),
            **self.mesh.welcome)

    def _answer(self, message: Message) -> None:
        number = message.correlation
        if message.kind in STANDS or (message.kind == Kind.ACK and message.flags):
            self.say(Kind.DONE, number=number)
        elif message.kind == Kind.REQUEST:
            self.say(Kind.RESPONSE, "response", message.body, number, outcome=Code.OK,
                     type=wire.decode("request", message.fields)["type"])
        elif message.kind == Kind.SET:
            self._set(message, wire.decode("topic_set", message.fields))
        elif message.kind == Kind.FETCH:
            rows = [{"path": path, "type": kind, "term": 1, "instance": 1, "n": n, "value": value}
                    for path, (kind, n, value) in self.mesh.topics.items()]
            self.say(Kind.TOPICS, "topic_rows", wire.groups_encode("topic_row", rows), number,
                     code=Code.OK, total=len(rows))

    def _set(self, message: Message, fields: dict[str, Any]) -> None:
        topics, path = self.mesh.topics, fields["path"]
        kind, n, value = topics.get(path, (fields["type"], 0, b""))
        code = Code.OK
        if path not in topics and fields.get("mode") == 2:
            code = Code.NO_SUCH_TOPIC
        elif kind != fields["type"]:
            code = Code.TOPIC_EXISTS_MISMATCH
        elif message.body[:fields.get("expected_bytes", 0)] not in (b"", value):
            code = Code.UNSATISFIED_CONSTRAINT
        else:
            n += 1
            topics[path] = kind, n, message.body[fields.get("expected_bytes", 0):]
        self.say(Kind.TOPIC, "topic_result", number=message.correlation, code=code, term=1,
                 instance=1, n=n)


class Link:
    """A connection: what dealer.Dealer is to a client."""

    def __init__(self, mesh: Mesh, address: str, on_frame: Callable[[bytes], None],
                 on_room: Callable[[], None], on_lost: Callable[[str], None]) -> None:
        self.mesh, self.address, self.on_frame, self.on_lost = mesh, address, on_frame, on_lost
        self.node: Node | None = None
        self.session: SessionId | None = None

    def bind(self, on_frame: Callable[[bytes], None], _: Callable[[], None],
             on_lost: Callable[[str], None]) -> None:
        """Replaces the callbacks."""
        self.on_frame, self.on_lost = on_frame, on_lost

    async def connect(self) -> None:
        """Connects, as a kernel does: also to a node that hangs."""
        self.node = next((node for node in self.mesh.nodes if node.address == self.address), None)
        if self.node is None or self.node.is_down or self.mesh.is_down:
            raise Unreachable("nothing answers")
        self.node.links.append(self)
        if self.node.handshake_s:
            await asyncio.sleep(self.node.handshake_s)

    def send(self, frame: bytes) -> bool:
        """Sends a frame."""
        if self.node is not None:
            asyncio.get_running_loop().call_soon(self.node.take, self, bytes(frame))
        return True

    def hear(self, frame: bytes) -> None:
        """Hands the client a frame."""
        if self.node is not None:
            self.on_frame(frame)

    def is_receiving(self) -> bool:
        """Frames arrive whole."""
        return False

    def has_moved(self) -> bool:
        """No bytes are on their way."""
        return False

    def cut(self) -> None:
        """Loses the connection."""
        self.close()
        self.on_lost("")

    def close(self, _: int = 0) -> None:
        """Closes it."""
        self.node = None
