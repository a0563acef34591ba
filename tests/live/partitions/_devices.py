"""_devices.py - MQTT clients for asyncio that record what they have requested, and what the cluster
has confirmed and delivered. _promises.py checks these records."""

import asyncio
import dataclasses
import math
import time

import _mqtt
from _mqtt import V3, V5

PORT = 1883
PLAIN_TOPICS = ["data/0", "data/1", "data/2"]
SOLO_TOPIC = "solo"  # each device has a group of its own, which is owed every message
POOL_TOPIC = "pool"  # all devices share one group
TOPICS = [*PLAIN_TOPICS, SOLO_TOPIC, POOL_TOPIC]
SHORT_EXPIRY_S = 6   # a copy on the other side of a partition becomes overdue
LOGIN_S = 12         # a node refuses a login after 10 s

now = time.monotonic


class Lost(Exception):
    """The connection has ended, or its client has given up on it."""


class Connection:
    """Passes PUBLISH and PUBREL to on_delivery, and each other packet to whoever awaits it."""

    def __init__(self, node, version, on_delivery=None):
        self.node, self.version, self.on_delivery = node, version, on_delivery
        self.answers, self.last_id, self.writer = {}, 0, None
        self.has_ended = asyncio.Event()

    async def login(self, name, limit_s, **options):
        try:
            reader, self.writer = await asyncio.open_connection(self.node.host, PORT)
        except OSError as why:
            raise Lost(repr(why)) from None
        self.task = asyncio.create_task(self.receive(reader))
        connack = await self.ask(_mqtt.connect_packet(self.version, name, **options),
                                 _mqtt.CONNACK, 0, limit_s)
        if connack.code != 0:
            self.close()
            raise Lost(f"CONNACK {connack.code:#x}")
        return connack

    async def receive(self, reader):
        try:
            while True:
                head = await reader.readexactly(2)
                while head[-1] & 128:
                    head += await reader.readexactly(1)
                body = await reader.readexactly(_mqtt.Reader(head[1:]).value("varint"))
                got = _mqtt.decode(self.version, head[0], body)
                if got.kind in (_mqtt.PUBLISH, _mqtt.PUBREL):
                    self.on_delivery(self, got)
                elif (answer := self.answers.pop((got.kind, got.id), None)) and not answer.done():
                    answer.set_result(got)
                    await asyncio.sleep(0)  # a CONNACK takes effect before the deliveries after it
        except (OSError, asyncio.IncompleteReadError):
            pass
        finally:
            self.close()

    def send(self, data):
        if not self.has_ended.is_set():
            self.writer.write(data)

    def next_id(self):
        self.last_id += 1
        return self.last_id

    async def ask(self, data, kind, id, limit_s):
        if self.has_ended.is_set():
            raise Lost("closed")
        answer = self.answers[kind, id] = asyncio.get_running_loop().create_future()
        timer = asyncio.get_running_loop().call_later(limit_s, self.close, "no answer")
        self.send(data)
        got = await answer
        timer.cancel()
        if isinstance(got, str):
            raise Lost(got)
        return got

    def close(self, why="closed"):
        self.has_ended.set()
        if self.writer is not None:
            self.writer.close()
        while self.answers:
            if not (answer := self.answers.popitem()[1]).done():
                answer.set_result(why)


@dataclasses.dataclass
class Message:
    name: str
    topic: str
    node: object
    sent: float
    acknowledged: float = math.inf


class Publisher:
    """Stays with one node, so that each side of a partition has traffic."""

    def __init__(self, node, messages):
        self.node, self.messages, self.connection = node, messages, None

    async def connect(self):
        if self.connection is None or self.connection.has_ended.is_set():
            connection = Connection(self.node, V5)
            await connection.login(f"publisher-{self.node.node_name}", LOGIN_S)
            self.connection = connection

    async def publish(self, topic, qos):
        """Returns whether the message was acknowledged."""
        connection, id = self.connection, self.connection.next_id()
        message = Message(f"m{len(self.messages)}", topic, self.node, now())
        self.messages.append(message)
        data = _mqtt.publish_packet(V5, topic, message.name.encode(), qos, id)
        try:
            got = await connection.ask(data, _mqtt.PUBACK if qos == 1 else _mqtt.PUBREC, id, 60)
        except Lost:
            return False
        if got.code < 0x80:
            message.acknowledged = now()
            if qos == 2:
                connection.send(_mqtt.ack_packet(_mqtt.PUBREL, id))
        return got.code < 0x80


@dataclasses.dataclass
class Subscription:
    """It may deliver from `requested` to `ended`, and must from `confirmed` to `doubted`."""
    topic: str
    requested: float
    node: object = None          # that has confirmed it
    confirmed: float = math.inf
    doubted: float = math.inf
    ended: float = math.inf
    is_waived: bool = False      # the client's act or an expiry may have discarded its messages


@dataclasses.dataclass
class Login:
    node: object
    is_clean: bool
    began: float
    confirmed: float = math.inf
    is_present: bool = False
    had_session: bool = False    # the client had one that no Clean Start had ended
    may_have_expired: bool = False
    has_left: bool = False       # by DISCONNECT, and the node has closed the connection


class Device:
    """A client that keeps its state between connections, and repeats what was not answered."""

    def __init__(self, name, version, qos, expiry_s, note):
        self.name, self.version, self.qos, self.expiry_s = name, version, qos, expiry_s
        self.note = lambda text: note(f"{name} {text}")
        self.subscriptions, self.logins, self.received = [], [], {}
        self.held = set()  # packet identifiers of QoS 2 that await their PUBREL
        self.connection, self.unanswered, self.repeats = None, None, 0
        self.has_session, self.seen, self.patience_s = False, 0.0, LOGIN_S

    def is_connected(self):
        return self.connection is not None and not self.connection.has_ended.is_set()

    def topics(self):
        return [each.topic for each in self.subscriptions if each.doubted == math.inf]

    def on_delivery(self, connection, got):
        if got.kind == _mqtt.PUBREL:
            self.held.discard(got.id)
            connection.send(_mqtt.ack_packet(_mqtt.PUBCOMP, got.id))
            return
        name = got.payload.decode()
        if got.qos == 2 and got.id in self.held:
            self.note(f"discards {name}, because it holds the identifier {got.id}")
        else:
            self.repeats += name in self.received
            self.received.setdefault(name, now())
        if got.qos == 2:
            self.held.add(got.id)
        connection.send(_mqtt.ack_packet(_mqtt.PUBREC if got.qos == 2 else _mqtt.PUBACK, got.id))

    def doubt(self, topics, is_waived):
        for each in self.subscriptions:
            if each.topic in topics:
                each.doubted = min(each.doubted, now())
                each.is_waived |= is_waived

    def end(self, topics):
        for each in self.subscriptions:
            if each.topic in topics:
                each.ended = min(each.ended, now())

    async def login(self, node, limit_s, is_clean=False, is_durable=True):
        """A Clean Start of MQTT 3.1.1 is never durable."""
        login = Login(node, is_clean, now(), had_session=self.has_session and not is_clean)
        will = _mqtt.Will("wills", f"{self.name} {len(self.logins)}".encode())
        self.logins.append(login)
        self.note(f"connects to {node.node_name}" + " with Clean Start" * is_clean +
                  " and no expiry" * (not is_durable))
        if is_clean:
            self.doubt(TOPICS, is_waived=True)
        connection = Connection(node, self.version, self.on_delivery)
        connack = await connection.login(self.name, limit_s, clean=is_clean, will=will,
                                         session_expiry=self.expiry_s * is_durable)
        self.note(f"is connected to {node.node_name}, Session Present {connack.is_present:d}")
        login.confirmed, login.is_present = now(), connack.is_present
        login.may_have_expired = now() - self.seen > self.expiry_s - 1
        if not connack.is_present:
            self.held.clear()
            self.unanswered = None
            self.doubt(TOPICS, is_waived=login.may_have_expired)
        if is_clean:
            self.end(TOPICS)
        self.connection, self.seen = connection, now()
        self.has_session = is_durable and not (is_clean and self.version == V3)
        if self.unanswered is not None:
            await self.request(*self.unanswered)

    async def request(self, topic, subscription):
        """Subscribes, or unsubscribes if `subscription` is None."""
        group = {SOLO_TOPIC: f"$share/{self.name}/", POOL_TOPIC: "$share/all/"}.get(topic, "")
        connection, id = self.connection, self.connection.next_id()
        self.unanswered = topic, subscription
        self.note(f"{'subscribes to' if subscription else 'unsubscribes from'} {topic}")
        if subscription is None:
            data = _mqtt.unsubscribe_packet(self.version, [group + topic], id)
            got = await connection.ask(data, _mqtt.UNSUBACK, id, self.patience_s)
        else:
            data = _mqtt.subscribe_packet(self.version, [(group + topic, self.qos)], id)
            got = await connection.ask(data, _mqtt.SUBACK, id, self.patience_s)
        self.note(f"has the answer {got.code:#x}")
        if got.code >= 0x80:
            await self.on_refusal()
            raise Lost("refused")
        if subscription is None:
            self.end([topic])
        else:
            subscription.confirmed, subscription.node = now(), connection.node
        self.unanswered = None

    async def on_refusal(self):
        self.connection.close()

    async def subscribe(self, topic):
        self.subscriptions.append(Subscription(topic, now()))
        await self.request(topic, self.subscriptions[-1])

    async def unsubscribe(self, topic):
        self.doubt([topic], is_waived=True)
        await self.request(topic, None)

    async def ping(self):
        sent = now()
        await self.connection.ask(_mqtt.packet(_mqtt.PINGREQ), _mqtt.PINGRESP, 0, self.patience_s)
        self.seen = sent

    async def leave(self):
        self.note("disconnects")
        self.connection.send(_mqtt.packet(_mqtt.DISCONNECT))
        try:
            await asyncio.wait_for(self.connection.has_ended.wait(), self.patience_s)
            self.logins[-1].has_left = True
        except TimeoutError:
            self.connection.close()
