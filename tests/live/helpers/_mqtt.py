"""_mqtt.py - an MQTT 3.1.1 and 5 client that sends raw packets, and nodes with an MQTT port.

    a = start(mesh, "a")
    reader, writer = connect(a, "reader"), connect(a, "writer", version=V3)
    reader.subscribe("a/#", 1)
    writer.publish("a/b", b"21.5", qos=1)
    expect_messages(reader, writer, [b"21.5"])

The client validates the format of every packet that it receives."""

import collections
import dataclasses
import socket
import struct
import uuid
from typing import Any, Iterable, Optional, Sequence, Union

import _web
from _mesh import LIMIT_S, Failed, Mesh, Node, check
from _websocket import WebSocket

V3, V5 = 4, 5  # protocol levels
(CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP, SUBSCRIBE, SUBACK, UNSUBSCRIBE,
 UNSUBACK, PINGREQ, PINGRESP, DISCONNECT, AUTH) = range(1, 16)
NO_LOCAL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, RETAINED_NEVER = 0x04, 0x08, 0x10, 0x20
MALFORMED, PROTOCOL_ERROR, BAD_LOGIN, NOT_AUTHORIZED = 0x81, 0x82, 0x86, 0x87
SHUTTING_DOWN, TAKEN_OVER, TOO_LARGE = 0x8B, 0x8E, 0x95
HOUR_S = 3600

# name -> (identifier, type). A type is a struct format, or one of the words below.
PROPERTIES = {
    "payload_format": (1, "B"), "message_expiry": (2, "I"), "content_type": (3, "text"),
    "response_topic": (8, "text"), "correlation": (9, "bytes"), "subscription_id": (11, "varint"),
    "session_expiry": (17, "I"), "assigned_id": (18, "text"), "server_keepalive": (19, "H"),
    "auth_method": (21, "text"), "auth_data": (22, "bytes"), "wants_problems": (23, "B"),
    "will_delay": (24, "I"), "wants_response_info": (25, "B"), "response_info": (26, "text"),
    "server_reference": (28, "text"), "reason": (31, "text"), "receive_max": (33, "H"),
    "alias_max": (34, "H"), "alias": (35, "H"), "qos_max": (36, "B"), "has_retain": (37, "B"),
    "user": (38, "pair"), "packet_max": (39, "I"), "has_wildcards": (40, "B"),
    "has_subscription_ids": (41, "B"), "has_shared": (42, "B"),
}
NAMES = {identifier: (name, kind) for name, (identifier, kind) in PROPERTIES.items()}
REPEATABLE = ("user", "subscription_id")
PUBLISH_CODES = {0, 0x10, 0x80, 0x83, 0x87, 0x90, 0x91, 0x97, 0x99}
# The reason codes that an MQTT 5 server may send in each packet.
CODES = {
    CONNACK: {0, *range(0x80, 0x8B), 0x8C, 0x90, 0x95, 0x97, *range(0x99, 0x9E), 0x9F},
    PUBACK: PUBLISH_CODES, PUBREC: PUBLISH_CODES, PUBREL: {0, 0x92}, PUBCOMP: {0, 0x92},
    SUBACK: {0, 1, 2, 0x80, 0x83, 0x87, 0x8F, 0x91, 0x97, 0x9E, 0xA1, 0xA2},
    UNSUBACK: {0, 0x11, 0x80, 0x83, 0x87, 0x8F, 0x91},
    DISCONNECT: {0, *range(0x80, 0x84), 0x87, 0x89, 0x8B, *range(0x8D, 0x91), *range(0x93, 0xA3)},
}
CODES_V3 = {CONNACK: set(range(6)), SUBACK: {0, 1, 2, 0x80}}

Text = Union[str, bytes]
Properties = dict[str, Any]  # a list as the value repeats the property


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def string(text: Text) -> bytes:
    data = text.encode() if isinstance(text, str) else text
    return struct.pack(">H", len(data)) + data


def packet(kind: int, body: bytes = b"", flags: Optional[int] = None) -> bytes:
    if flags is None:
        flags = 2 if kind in (PUBREL, SUBSCRIBE, UNSUBSCRIBE) else 0
    return bytes([kind << 4 | flags]) + varint(len(body)) + body


def encode_properties(version: int, properties: Properties) -> bytes:
    if version != V5:
        return b""
    data = b""
    for name, values in properties.items():
        identifier, kind = PROPERTIES[name]
        for value in values if isinstance(values, list) else [values]:
            data += bytes([identifier]) + (
                string(value[0]) + string(value[1]) if kind == "pair" else
                string(value) if kind in ("text", "bytes") else
                varint(value) if kind == "varint" else struct.pack(">" + kind, value))
    return varint(len(data)) + data


@dataclasses.dataclass
class Will:
    topic: Text
    payload: bytes = b"offline"
    qos: int = 1
    retain: bool = False
    properties: Properties = dataclasses.field(default_factory=dict)


def connect_packet(version: int, name: Text, *, clean: bool = True, keepalive: int = 0,
                   will: Optional[Will] = None, user: Optional[Text] = None,
                   password: Optional[Text] = None, protocol: str = "MQTT", flags: int = 0,
                   **properties: Any) -> bytes:
    """flags: further bits of the connect flags."""
    payload = string(name)
    if will is not None:
        flags |= 0x04 | will.qos << 3 | will.retain << 5
        payload += encode_properties(version, will.properties) + string(will.topic) + \
            string(will.payload)
    for bit, text in ((0x80, user), (0x40, password)):
        if text is not None:
            flags |= bit
            payload += string(text)
    head = string(protocol) + struct.pack(">BBH", version, flags | clean << 1, keepalive)
    return packet(CONNECT, head + encode_properties(version, properties) + payload)


def publish_packet(version: int, topic: Text, payload: bytes = b"x", qos: int = 0, id: int = 1, *,
                   retain: bool = False, dup: bool = False, **properties: Any) -> bytes:
    body = string(topic) + (struct.pack(">H", id) if qos else b"")
    return packet(PUBLISH, body + encode_properties(version, properties) + payload,
                  dup << 3 | qos << 1 | retain)


def subscribe_packet(version: int, filters: Iterable[tuple[Text, int]], id: int = 1,
                     **properties: Any) -> bytes:
    return packet(SUBSCRIBE, struct.pack(">H", id) + encode_properties(version, properties) +
                  b"".join(string(text) + bytes([options]) for text, options in filters))


def unsubscribe_packet(version: int, filters: Iterable[Text], id: int = 1) -> bytes:
    return packet(UNSUBSCRIBE, struct.pack(">H", id) + encode_properties(version, {}) +
                  b"".join(map(string, filters)))


def ack_packet(kind: int, id: int, code: int = 0) -> bytes:
    return packet(kind, struct.pack(">H", id) + (bytes([code]) if code else b""))


@dataclasses.dataclass
class Packet:
    kind: int
    size: int = 0
    id: int = 0
    codes: Sequence[int] = ()
    is_present: bool = False
    topic: str = ""
    payload: bytes = b""
    qos: int = 0
    retain: bool = False
    dup: bool = False
    properties: Properties = dataclasses.field(default_factory=dict)

    def __repr__(self) -> str:
        """Shortens the payload, because each check formats its packet."""
        return f"Packet({dict(vars(self), payload=self.payload[:400])})"

    @property
    def code(self) -> int:
        return self.codes[0] if self.codes else 0


class Reader:
    def __init__(self, data: bytes) -> None:
        self.rest = data

    def take(self, count: int) -> bytes:
        check(len(self.rest) >= count, "a field ends within its packet")
        taken, self.rest = self.rest[:count], self.rest[count:]
        return taken

    def value(self, kind: str) -> Any:
        if kind == "pair":
            return self.value("text"), self.value("text")
        if kind == "text":
            return self.value("bytes").decode()
        if kind == "bytes":
            return self.take(self.value("H"))
        if kind == "varint":
            digit = self.value("B")
            return digit if digit < 128 else digit & 127 | self.value("varint") << 7
        return struct.unpack(">" + kind, self.take(struct.calcsize(">" + kind)))[0]

    def properties(self) -> Properties:
        found: Properties = {}
        inner = Reader(self.take(self.value("varint")))
        while inner.rest:
            name, kind = NAMES[inner.value("B")]
            if name in REPEATABLE:
                found.setdefault(name, []).append(inner.value(kind))
            else:
                check(name not in found, f"the property {name} occurs once")
                found[name] = inner.value(kind)
        return found


def decode(version: int, first: int, body: bytes) -> Packet:
    got, reader, flags = Packet(first >> 4), Reader(body), first & 15
    check(got.kind in (PUBLISH, PINGRESP, *CODES), f"a server sends no packet of type {got.kind}")
    check(got.kind != DISCONNECT or version == V5, "an MQTT 3.1.1 server sends no DISCONNECT")
    if got.kind == PUBLISH:
        got.dup, got.qos, got.retain = bool(flags & 8), flags >> 1 & 3, bool(flags & 1)
        check(got.qos < 3 and (got.qos > 0 or not got.dup), f"valid PUBLISH flags: {flags}")
        got.topic = reader.value("text")
    else:
        check(flags == (2 if got.kind == PUBREL else 0), f"reserved flags: {first:#x}")
    if got.kind == CONNACK:
        check(body[0] < 2 and not (body[0] and body[1]), f"valid CONNACK flags: {body!r}")
        got.is_present = bool(reader.value("B"))
    elif got.qos > 0 or got.kind not in (PUBLISH, PINGRESP, DISCONNECT):
        got.id = reader.value("H")
        check(got.id != 0, "a packet identifier is not 0")
    has_list = got.kind in (SUBACK, UNSUBACK)
    if got.kind != PUBLISH and not has_list and reader.rest:
        got.codes = [reader.value("B")]
    if version == V5 and (reader.rest or has_list or got.kind in (PUBLISH, CONNACK)):
        got.properties = reader.properties()
    if has_list:
        got.codes = list(reader.take(len(reader.rest)))
    check(got.kind == PUBLISH or not reader.rest, f"nothing follows the last field: {body[:99]!r}")
    got.payload = reader.rest
    allowed = (CODES if version == V5 else CODES_V3).get(got.kind, set())
    check(set(got.codes) <= allowed, f"defined reason codes: {got}")
    return got


class WebSocketStream:
    """Presents a WebSocket as a socket. Each write is one frame."""

    def __init__(self, websocket: WebSocket) -> None:
        check(websocket.status == 101, f"the node accepts the WebSocket: {websocket.status}")
        self.websocket, self.sendall, self.close = websocket, websocket.send, websocket.close

    def recv(self, _: int) -> bytes:
        opcode, payload = self.websocket.receive()
        check(opcode in (None, WebSocket.BINARY, WebSocket.CLOSE), f"a binary frame: {opcode}")
        return bytes(payload) if opcode == WebSocket.BINARY else b""


class Client:
    """One connection. It acknowledges deliveries while `acknowledges` is set; otherwise PUBREL is
    queued among the messages."""

    def __init__(self, node: Any, version: int = V5, sock: Any = None) -> None:
        if sock is None:
            sock = socket.create_connection(node.mqtt, timeout=LIMIT_S)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sock, self.version, self.acknowledges = sock, version, True
        self.connack = Packet(CONNACK)
        self.messages: collections.deque[Packet] = collections.deque()
        self.buffer, self.last_id, self.has_connack = bytearray(), 0, False

    def send(self, data: bytes) -> None:
        self.sock.sendall(data)

    def read(self, count: int) -> bytes:
        """Returns fewer bytes only at the end of the connection."""
        while len(self.buffer) < count:
            try:
                more = self.sock.recv(1 << 16)
            except ConnectionResetError:
                more = b""
            except TimeoutError:
                raise Failed(f"no packet within {LIMIT_S} s") from None
            if not more:
                break
            self.buffer += more
        data = bytes(self.buffer[:count])
        del self.buffer[:count]
        return data

    def receive(self) -> Optional[Packet]:
        """Returns the next packet, or None at the end of the connection."""
        head = self.read(2)
        if len(head) < 2:
            return None
        while head[-1] & 128 and (digit := self.read(1)):
            head += digit
        size = Reader(head[1:]).value("varint")
        check(varint(size) == head[1:], f"the length has its shortest encoding: {head!r}")
        body = self.read(size)
        if len(body) < size:
            return None
        got = decode(self.version, head[0], body)
        got.size = len(head) + size
        check((got.kind == CONNACK) != self.has_connack, f"one CONNACK comes first: {got}")
        self.has_connack = True
        return got

    def step(self) -> Optional[Packet]:
        """Receives one packet, and queues or acknowledges it if it belongs to a delivery."""
        got = self.receive()
        if got is None or got.kind not in (PUBLISH, PUBREL):
            return got
        if got.kind == PUBLISH or not self.acknowledges:
            self.messages.append(got)
        if self.acknowledges:
            self.acknowledge(got)
        return got

    def acknowledge(self, got: Packet, code: int = 0) -> None:
        if got.id != 0:
            kind = PUBCOMP if got.kind == PUBREL else PUBACK if got.qos == 1 else PUBREC
            self.send(ack_packet(kind, got.id, code))

    def expect(self, kind: int, id: int = 0) -> Packet:
        """Returns the next packet that is no delivery, which must have this type and identifier."""
        while (got := self.step()) is not None and got.kind in (PUBLISH, PUBREL):
            pass
        if got is None or (got.kind, got.id) != (kind, id):
            raise Failed(f"expected packet type {kind} with identifier {id}, received {got}")
        return got

    def message(self) -> Packet:
        while not self.messages:
            got = self.step()
            check(got is not None and got.kind in (PUBLISH, PUBREL), f"a message, not {got}")
        return self.messages.popleft()

    def next_id(self) -> int:
        self.last_id = self.last_id % 65535 + 1
        return self.last_id

    def login(self, name: Text, **options: Any) -> Packet:
        self.send(connect_packet(self.version, name, **options))
        self.connack = self.expect(CONNACK)
        return self.connack

    def try_login(self, name: Text, **options: Any) -> bool:
        """Logs in. Returns False if the node refuses temporarily, in either of its two ways."""
        self.send(connect_packet(self.version, name, **options))
        got = self.step()
        if got is None or (got.kind, got.code) == (CONNACK, 0x88 if self.version == V5 else 3):
            self.close()
            return False
        check((got.kind, got.code) == (CONNACK, 0), f"{name!r} may connect: {got}")
        self.connack = got
        return True

    def subscribe(self, text: Text, options: int = 1, **properties: Any) -> None:
        code = self.try_subscribe([(text, options)], **properties)[0]
        check(code == options & 3, f"the subscription to {text!r} is granted: {code:#x}")

    def try_subscribe(self, filters: list[tuple[Text, int]], **properties: Any) -> list[int]:
        self.send(subscribe_packet(self.version, filters, self.next_id(), **properties))
        return list(self.expect(SUBACK, self.last_id).codes)

    def unsubscribe(self, *filters: Text) -> list[int]:
        self.send(unsubscribe_packet(self.version, filters, self.next_id()))
        return list(self.expect(UNSUBACK, self.last_id).codes)

    def try_publish(self, topic: Text, payload: bytes = b"x", qos: int = 1, **options: Any) -> int:
        """Publishes, completes the exchange, and returns the reason code."""
        id = self.next_id()
        self.send(publish_packet(self.version, topic, payload, qos, id, **options))
        code = self.expect(PUBACK if qos == 1 else PUBREC, id).code if qos else 0
        if qos == 2 and code < 0x80:
            self.release(id)
        return code

    def publish(self, topic: Text, payload: bytes = b"x", qos: int = 1, **options: Any) -> None:
        code = self.try_publish(topic, payload, qos, **options)
        check(code < 0x80, f"the publish to {topic!r} is accepted: {code:#x}")

    def publish_many(self, messages: Sequence[tuple[str, bytes]], **options: Any) -> None:
        """Publishes at QoS 1, with up to 500 messages in flight."""
        for start in range(0, len(messages), 500):
            batch = [(self.next_id(), *message) for message in messages[start:start + 500]]
            self.send(b"".join(publish_packet(self.version, topic, payload, 1, id, **options)
                               for id, topic, payload in batch))
            for id, topic, _ in batch:
                check(self.expect(PUBACK, id).code < 0x80, f"the publish to {topic} is accepted")

    def release(self, id: int) -> Packet:
        self.send(ack_packet(PUBREL, id))
        return self.expect(PUBCOMP, id)

    def ping(self) -> None:
        self.send(packet(PINGREQ))
        self.expect(PINGRESP)

    def wait_closed(self) -> Optional[int]:
        """Waits until the node closes the connection. Returns the code of its DISCONNECT or
        refusing CONNACK, if any."""
        self.acknowledges, code = False, None
        while (got := self.step()) is not None:
            check(code is None, f"nothing follows the reason code {code}: {got}")
            if got.kind == DISCONNECT or (got.kind == CONNACK and got.code != 0):
                check(got.kind == CONNACK or "session_expiry" not in got.properties, f"{got}")
                code = got.code
        self.close()
        return code

    def expect_closed(self, *codes: Optional[int]) -> None:
        """Requires the end of the connection, in MQTT 5 with one of these reason codes. None stands
        for no DISCONNECT."""
        code = self.wait_closed()
        check(code in (codes if self.version == V5 else [None]), f"closed with {codes}: {code}")

    def disconnect(self, code: int = 0, **properties: Any) -> None:
        """Sends DISCONNECT, and waits until the node has closed the connection."""
        body = bytes([code]) + encode_properties(V5, properties) if code or properties else b""
        self.send(packet(DISCONNECT, body))
        self.wait_closed()

    def close(self) -> None:
        self.sock.close()


def connect(node: Any, name: Text = "", version: int = V5, *, persistent: bool = False,
            acknowledges: bool = True, sock: Any = None, **options: Any) -> Client:
    """Opens a session. persistent: resumes an existing one, and outlives the connection."""
    client = Client(node, version, sock)
    client.acknowledges = acknowledges
    if persistent:
        options = {"clean": False, "session_expiry": HOUR_S, **options}
    connack = client.login(name, **options)
    check(connack.code == 0, f"{name!r} may connect: {connack}")
    return client


def resume(node: Any, name: Text, version: int = V5, **options: Any) -> Client:
    client = connect(node, name, version, persistent=True, **options)
    check(client.connack.is_present, f"the session {name!r} is present")
    return client


def remaining_messages(reader: Client, writer: Client) -> list[Packet]:
    """Returns all that the reader receives before a marker. The writer retains the marker and the
    reader then subscribes to it, so it follows both earlier messages and earlier replays."""
    marker = f"marker/{uuid.uuid4().hex}"
    writer.publish(marker, retain=True)
    reader.subscribe(marker)
    found = []
    while (got := reader.message()).topic != marker:
        found.append(got)
    if not reader.acknowledges:
        reader.acknowledge(got)
    reader.unsubscribe(marker)
    return found


def expect_messages(reader: Client, writer: Client, payloads: Sequence[bytes]) -> list[Packet]:
    """Requires exactly these payloads, in this order, and returns their messages."""
    found = [reader.message() for _ in payloads]
    found += remaining_messages(reader, writer)
    check([got.payload for got in found] == list(payloads),
          f"expected {list(payloads)[:20]}, received {[got.payload for got in found][:40]}")
    return found


def settings(*pairs: str) -> list[str]:
    return [word for pair in pairs for word in ("--set", pair)]


# For tests of the codes with which a node refuses or disconnects a client that should try again.
WITH_REASONS = settings("mqtt.silent_close=false")


def start(mesh: Mesh, name: str, *words: str, **options: Any) -> Node:
    """Starts a node with MQTT and web ports. node.mqtt is the address of the plain MQTT port."""
    node = _web.start(mesh, name, "--mqtt", *settings("mqtt.port=0"), *words, **options)
    node.mqtt = "127.0.0.1", int(node.wait_log(r" listening .* mqtt=\S+:(\d+)").group(1))
    return node


def cluster(mesh: Mesh, count: int, *words: str) -> list[Node]:
    nodes = [start(mesh, "a", *words)]
    nodes += [start(mesh, name, *words, seeds=nodes[:1]) for name in "bcde"[:count - 1]]
    mesh.wait_agreed(*nodes)
    return nodes
