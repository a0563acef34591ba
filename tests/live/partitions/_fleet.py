"""_fleet.py - durable MQTT devices behind HAProxy, and what sessions.safety `majority` owes them.

The devices never start clean, their sessions do not expire, and they unsubscribe only between two
faults. The checkers of _promises.py are given no partition, so none of their exceptions applies."""

import asyncio
import collections
import dataclasses
import datetime
import math
import random
import time
import types

import _balancers
import _mqtt
import _promises
from _devices import LOGIN_S, PLAIN_TOPICS, POOL_TOPIC, PORT, TOPICS, Device, Lost, Message, now
from _mesh import LIMIT_S
from _mqtt import HOUR_S, V3, V5
from _partitions import WEB_PORT
from _promises import WILL_GRACE_S
from _runs import Fault

BALANCER = types.SimpleNamespace(host="127.0.0.1", node_name="the balancer")
DEVICES, PUBLISHERS = 12, 4
PING_S = 6           # a device gives up on a frozen node well within the grace period
PUBLISH_IDS = 30000  # packet identifiers below it are those of subscriptions
QUIET_S = 1          # between the departure of the sleeping devices and a fault


class Violated(Exception):
    """Its argument is a list of (kind, device, text)."""


@dataclasses.dataclass
class Outage:
    began: float
    grace_began: float  # the same, or when the majority returned


def start_balancer(mesh, nodes):
    servers = "".join(f"    server {node.node_name} {node.host}:{PORT}\n" for node in nodes)
    _balancers.run_haproxy(mesh, PORT, f"""
global
    nbthread 1
    maxconn 200
{_balancers.HAPROXY_DEFAULTS}
listen mqtt
    bind {BALANCER.host}:{PORT}
    balance roundrobin
    retries 0
    option httpchk GET /readyz
    default-server check port {WEB_PORT} inter 1s fall 2 rise 1
{servers}""")


class RoamingDevice(Device):
    """Drops a connection only if its pings go unanswered, because that would justify a will."""

    def __init__(self, fleet, name, version, qos):
        super().__init__(name, version, qos, HOUR_S, fleet.note)
        self.fleet, self.draw = fleet, random.Random(fleet.random.random())
        self.patience_s, self.wakes_at = HOUR_S, 0
        self.ended = {}  # the number of a login -> when its connection ended
        self.wanted, self.to_drop, self.is_publisher = set(), None, False
        self.published, self.outgoing = 0, None

    def is_settled(self):
        return self.is_connected() and self.unanswered is None

    def on_delivery(self, connection, got):
        repeats = self.repeats
        super().on_delivery(connection, got)
        if got.kind != _mqtt.PUBLISH:
            return
        text = f"{got.payload.decode()} on {got.topic}"
        self.note(f"receives {text}, QoS {got.qos}, identifier {got.id}, DUP {got.dup:d}")
        if self.repeats > repeats and got.qos == 2 and got.topic in PLAIN_TOPICS:
            self.fleet.repeated.append(("repeated QoS 2", self, text))

    async def on_refusal(self):
        await self.leave()

    async def publish(self):
        """Publishes a message, or continues with the one that the last connection left open."""
        is_retry = self.outgoing is not None
        if not is_retry:
            self.published += 1
            self.outgoing = self.fleet.new_message()
        message, id, qos = self.outgoing, PUBLISH_IDS + self.published, 1 + self.published % 2
        if message.acknowledged == math.inf:
            self.note(f"publishes {message.name} on {message.topic}, QoS {qos}, DUP {is_retry:d}")
            data = _mqtt.publish_packet(self.version, message.topic, message.name.encode(), qos, id,
                                        dup=is_retry)
            got = await self.connection.ask(data, _mqtt.PUBACK if qos == 1 else _mqtt.PUBREC, id,
                                            self.patience_s)
            self.note(f"has published {message.name} with the code {got.code:#x}")
            if got.code < 0x80:
                message.acknowledged = now()
                self.fleet.unchecked.append(message)
        if qos == 2 and message.acknowledged < math.inf:
            await self.connection.ask(_mqtt.ack_packet(_mqtt.PUBREL, id), _mqtt.PUBCOMP, id,
                                      self.patience_s)
        self.outgoing = None

    async def keep_pinging(self):
        while True:
            await asyncio.sleep(1)
            try:
                if self.is_connected():
                    await self.connection.ask(_mqtt.packet(_mqtt.PINGREQ), _mqtt.PINGRESP, 0,
                                              PING_S)
            except Lost as why:
                self.note(f"has pinged in vain: {why}")

    async def act(self):
        if self.is_publisher:
            await self.publish()
        topic, self.to_drop = self.to_drop, None
        if topic in self.topics():
            await self.unsubscribe(topic)
        choice, missing = self.draw.random(), sorted(self.wanted.difference(self.topics()))
        if now() < self.wakes_at or choice < 0.01:
            await self.leave()
        elif missing and choice < 0.05:
            await self.subscribe(self.draw.choice(missing))
        else:
            await asyncio.sleep(max(0.02, self.fleet.cluster.pause_s))

    async def live(self):
        while True:
            while now() < self.wakes_at and not self.is_connected():
                await asyncio.sleep(0.1)
            try:
                if not self.is_connected():
                    await self.login(BALANCER, LOGIN_S)
                while self.is_connected():
                    await self.act()
                self.note("is disconnected")
            except Lost as why:
                self.note(f"is disconnected: {why}")
            self.ended[len(self.logins) - 1] = now()
            await asyncio.sleep(self.draw.uniform(0.2, 1))


class Fleet:
    def __init__(self, seed):
        self.random, self.fault, self.cluster = random.Random(f"fleet {seed}"), Fault(), None
        self.story, self.tasks, self.repeated = [], [], []
        self.outages, self.counts = [Outage(now(), now())], collections.Counter()
        self.unchecked, self.messages = [], []  # acknowledged; those that verify() is checking
        self.witness = RoamingDevice(self, "witness", V5, 1)
        self.devices = [RoamingDevice(self, f"d{number}", self.random.choice([V3, V5]),
                                      self.random.choice([1, 2, 2])) for number in range(DEVICES)]
        for number, device in enumerate(self.devices):
            device.is_publisher = number < PUBLISHERS
            device.wanted = set(self.random.sample(TOPICS, 3))
        self.devices.append(self.witness)

    def clock(self, moment):
        """Formats a time as the nodes' logs do."""
        wall = datetime.datetime.fromtimestamp(time.time() - now() + moment, datetime.timezone.utc)
        return f"{wall:%T.%f}"[:-3]

    def note(self, text):
        self.story.append(f"{self.clock(now())} {text}")

    def new_message(self):
        self.counts["messages"] += 1
        number = self.counts["messages"]
        return Message(f"m{number}", TOPICS[number % len(TOPICS)], BALANCER, now())

    async def start(self, cluster):
        self.cluster = cluster
        start_balancer(cluster.mesh, cluster.nodes)
        for device in self.devices:
            await device.login(BALANCER, LOGIN_S)
            device.note(f"has protocol level {device.version} and QoS {device.qos}")
            for topic in sorted(device.wanted) or ["wills"]:
                await device.subscribe(topic)
            self.launch(device)

    def launch(self, device):
        self.tasks += map(asyncio.create_task, (device.live(), device.keep_pinging()))

    def add_newcomer(self):
        """Its session begins just before the fault, or during it."""
        device = RoamingDevice(self, f"new{len(self.outages)}", V5, 2)
        device.wanted = {self.random.choice(PLAIN_TOPICS)}
        device.wakes_at = now() + self.random.uniform(0, self.random.choice([0.7, 10]))
        self.devices.append(device)
        self.launch(device)

    async def prepare(self):
        """Makes room for new subscriptions, and sends devices to sleep for a part of the fault."""
        for device in self.random.sample(self.devices[:DEVICES], DEVICES // 2):
            device.to_drop = self.random.choice(sorted(device.wanted - {POOL_TOPIC}))
        for device in self.random.sample(self.devices[PUBLISHERS:DEVICES], 3):
            device.wakes_at = now() + self.random.choice([self.random.uniform(3, 20), math.inf])
        await asyncio.sleep(QUIET_S + self.cluster.pause_s)
        self.add_newcomer()

    def begin_outage(self):
        for device in self.devices:
            device.to_drop = None
        self.outages.append(Outage(now(), now()))

    def false_wills(self):
        """No device fails, so a will is justified only if a fault has kept its device away until
        the grace period was over."""
        for device in self.devices:
            for number, login in enumerate(device.logins):
                if (seen := self.witness.received.get(f"{device.name} {number}")) is None:
                    continue
                ended = device.ended.get(number, math.inf)
                back = min([math.inf, *(each.confirmed for each in device.logins[number + 1:])])
                outage = [each for each in self.outages if each.began < min(back, seen)][-1]
                if not outage.began - QUIET_S < ended < outage.grace_began + WILL_GRACE_S < back:
                    yield "false will", device, (
                        f"seen at {self.clock(seen)}, of its login at {self.clock(login.began)}; "
                        f"that ended {ended - outage.grace_began:.1f} s and the next succeeded "
                        f"{back - outage.grace_began:.1f} s after {self.clock(outage.grace_began)}")

    def violations(self):
        for task in self.tasks:
            if task.done() and not task.cancelled():
                task.result()
        return [*_promises.wrong_sessions(self), *self.repeated, *self.false_wills()]

    async def wait_for_none(self, find):
        """Waits until find() yields no violations."""
        end = now() + LIMIT_S
        while found := list(find()):
            if now() > end:
                raise Violated([*self.violations(), *found])
            await asyncio.sleep(0.3)

    async def verify(self):
        """Wakes all devices, and requires every message that has been acknowledged. New messages on
        all topics show that each subscription still exists."""
        began = now()
        self.note("cluster must deliver everything")
        for device in self.devices:
            device.wakes_at = 0
        await self.wait_for_none(lambda: (("no service", each, "it cannot log in or subscribe")
                                          for each in self.devices if not each.is_settled()))
        await self.wait_for_none(lambda: (
            ("no service", each, f"{each.outgoing.name} is not answered")
            for each in self.devices if each.outgoing and each.outgoing.sent < began))
        began = now()
        await self.wait_for_none(lambda: (
            ("no service", self.devices[0], f"nothing is acknowledged on {topic}")
            for topic in set(TOPICS) - {m.topic for m in self.unchecked if m.sent > began}))
        self.messages, self.unchecked = self.unchecked, []
        await self.wait_for_none(lambda: _promises.lost_messages(self))
        self.counts["acknowledged messages"] += len(self.messages)
        self.counts["checked deliveries"] += sum(message.name in device.received for
                                                 device, message, _ in _promises.deliveries(self))
        if found := self.violations():
            raise Violated(found)

    async def finish(self):
        """Outlasts the last grace period. A real will then shows that the witness receives them."""
        await asyncio.sleep(WILL_GRACE_S)
        self.counts["wills after the grace period"] = len(self.witness.received)
        casualty = Device("casualty", V5, 1, HOUR_S, self.note)
        await casualty.login(BALANCER, LOGIN_S)
        casualty.connection.close()
        await self.wait_for_none(lambda: [] if "casualty 0" in self.witness.received else
                                 [("missing will", casualty, "its connection was lost")])
        await self.verify()
