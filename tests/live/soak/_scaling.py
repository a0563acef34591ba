"""_scaling.py - a plan for _soak.py where the cluster grows and shrinks by several nodes at once,
behind HAProxy (leastconn) and with rebalance.auto. The MQTT clients and the checker are those of
_mqtt_soak.py; native clients report into the same history."""

import asyncio
import json
import os
import random
import time

import _mqtt_soak
from _balancers import HAPROXY
from _machines import MQTT_PORT, host_of, metrics
from _mesh import LIMIT_S, check, sized
from _mqtt_checker import Life
from _mqtt_soak import BALANCER, Clients, summarize
from _partitions import WEB_PORT
from _python import weft
from _soak import Workload, eventually

NODES_MIN, NODES_MAX, STEP_MAX, MACHINES = 2, 8, 4, 100
STEP_MIN = sized(2, 1)  # the gate has only two steps, which must both change several nodes
# Enough that 15% of the mean exceeds a round's tolerance of 5 clients and 5 offline sessions.
MQTT_DEVICES, NATIVE_DEVICES = 600, 60
BALANCE_S = 150
URL = f"ws://{BALANCER.host}:{WEB_PORT}/weft"
FILTER = "has $Name"

_mqtt_soak.KEEPALIVE_S = 60  # no node falls silent here


def start_balancer(mesh):
    text = "global\n    nbthread 1\n    maxconn 4000\n"
    text += f"""listen weft
    mode tcp
    bind {BALANCER.host}:{MQTT_PORT}
    bind {BALANCER.host}:{WEB_PORT}
    timeout connect 5s
    timeout client 30m
    timeout server 30m
    balance leastconn
    option redispatch 1
    option httpchk GET /readyz
    default-server check port {WEB_PORT} inter 1s fall 2 rise 1
""" + "".join(f"    server n{index} {host_of(index)}\n" for index in range(MACHINES))
    path = os.path.join(mesh.folder, "haproxy.cfg")
    with open(path, "w") as file:
        file.write(text)
    mesh.run("haproxy", [HAPROXY, "-db", "-f", path]).wait_log(f"n{MACHINES - 1} is DOWN")


class NativeDevice:
    def __init__(self, clients, index):
        self.clients, self.name, self.client, self.session = clients, f"native{index}", None, None

    def record(self, update):
        if update.missed:  # check_session records the lost session
            return
        value = update.value if isinstance(update.value, str) else bytes(update.value).decode()
        with self.clients.lock:
            self.clients.history.arrivals[self.name].append((self.clients.now(), value))

    def check_session(self):
        self.session = self.session or self.client.session
        if self.client.session != self.session:
            self.clients.history.lost_sessions.append((self.clients.now(), self.name))

    async def open(self):
        self.client = weft.Client(URL, name=self.name, expiry=3600,
                                  will=weft.Will(f"will/{self.name}", self.name, delivery=1))
        await self.client.open()
        self.check_session()
        await self.client.subscribe("fleet/1", self.record, emitted=True, delivery=1)

    async def leave(self):
        self.check_session()
        await self.client.detach()
        self.client = None


class Fleet(Workload):
    """Devices with wills, of which a changing third is offline, get broadcasts and commands."""

    settings = ("rebalance.auto=true", "stop.delay=3s", "sessions.per_address=10000")
    mqttjs = ""

    async def start(self):
        start_balancer(self.cluster.mesh)
        self.chance, self.tick, self.round, self.confirmed = random.Random(), 0, 0, 0
        self.samples, self.incomplete = [], 0
        clients = self.clients = Clients(self.mqttjs, self.chance)
        self.devices = [clients.create("unit", index) for index in range(MQTT_DEVICES)]
        self.natives = [NativeDevice(clients, index) for index in range(NATIVE_DEVICES)]
        self.senders = [clients.create("sender", index) for index in range(2)]
        await asyncio.to_thread(self.start_mqtt)
        for native in self.natives:
            await native.open()
        for native in self.natives[::3]:
            await native.leave()
        self.controller = weft.Client(URL)
        await self.controller.open()
        self.cluster.clients.append(self.controller)
        await eventually(self.command, "a command succeeds")
        self.sampling = asyncio.create_task(self.sample())
        self.commanding = asyncio.create_task(self.keep_commanding())

    def start_mqtt(self):
        clients = self.clients
        for qos, sender in enumerate(self.senders, 1):
            sender.topic, sender.qos = f"fleet/{qos}", qos
            readers = self.devices + (self.natives if qos == 1 else [])
            clients.readers[sender.topic] = [each.name for each in readers]
            sender.open()
        for device in self.devices:
            device.life = f"will:{device.name}"
            clients.history.lives[device.life] = Life()
            device.open()
        clients.wait_connected()
        for device in self.devices:
            device.send("subscribe", "fleet/+")
        clients.wait(lambda: all(each.is_subscribed for each in self.devices), "all subscribe")
        for device in self.devices[::3]:
            device.leave("disconnect")
        clients.start()

    async def sample(self):
        while True:
            nodes = list(self.cluster.nodes)
            values = await asyncio.to_thread(lambda: list(map(metrics, nodes)))
            self.samples.append((round(self.clients.now(), 1), {
                node.node_name: int(each["weft_sessions"]) for node, each in zip(nodes, values)}))
            await asyncio.sleep(2)

    async def keep_commanding(self):
        while True:
            await self.command()
            await asyncio.sleep(3)

    async def command(self):
        """Checks that no session has escaped the last successful command, and sends another."""
        self.round += 1
        try:
            rows = (await self.controller.list_sessions(FILTER, keys="round", limit=2000)).rows
            escaped = [row for row in rows if int(row.properties.get("round", 0)) < self.confirmed]
            check(not escaped, f"no session has escaped command {self.confirmed}: {escaped}")
            result = await self.controller.set_properties(weft.Matching(FILTER),
                                                          {"round": str(self.round)})
        except weft.Error as error:
            print(f"  command {self.round}: {error}", flush=True)
            result = None
        if result is not None and result.is_complete and result.failed == 0:
            self.confirmed = self.round
        else:
            self.incomplete += 1
        return self.confirmed == self.round

    async def step(self):
        self.tick += 1
        for task in (self.sampling, self.commanding):
            if task.done():
                task.result()
        if self.tick % 10 == 0:
            sender = self.senders[self.tick // 10 % 2]
            with self.clients.lock:
                sender.send("publish", sender.topic, f"{sender.name}:{self.tick}", sender.qos)

    async def replaced(self):
        """Exchanges offline devices for connected ones. That happens between the rounds, because a
        device that leaves just as it is evicted cannot discard its will."""
        await asyncio.to_thread(self.clients.wait_connected)
        with self.clients.lock:
            offline, online = ([each for each in self.devices if each.is_wanted == is_wanted]
                               for is_wanted in (False, True))
            for device in self.chance.sample(offline, 40):
                device.open()
            for device in self.chance.sample(online, 40):
                device.leave("disconnect")
        offline, online = ([each for each in self.natives if bool(each.client) == is_online]
                           for is_online in (False, True))
        for back, away in zip(self.chance.sample(offline, 4), self.chance.sample(online, 4)):
            await back.open()
            await away.leave()

    async def finish(self):
        self.sampling.cancel()
        self.commanding.cancel()
        with self.clients.lock:
            for device in self.devices:
                if not device.is_wanted:
                    device.open()
        for native in self.natives:
            if native.client is None:
                await native.open()
            native.check_session()
            self.cluster.clients.append(native.client)
        findings = await asyncio.to_thread(self.clients.finish)
        if path := os.environ.get("WEFT_SOAK_SAMPLES"):
            with open(path, "w") as file:
                json.dump(self.samples, file)
        check(not findings, f"{summarize(findings)}: {findings[:20]}")
        await eventually(self.command, "a command succeeds")
        self.clients.close()
        history = self.clients.history
        return (f"{len(history.messages)} messages, {sum(map(len, history.arrivals.values()))} "
                f"deliveries, {self.round} commands of which {self.incomplete} reported a gap")


async def await_balance(cluster, since):
    """Waits for the end of the automatic round, and checks the result."""
    end = time.monotonic() + BALANCE_S
    while not all(" rebalance-finished" in node.log()[since[node]:] for node in cluster.nodes):
        check(time.monotonic() < end, "a round ends")
        await asyncio.sleep(1)
    end, deviation = time.monotonic() + LIMIT_S, 1
    while deviation > 0.15 and time.monotonic() < end:
        await asyncio.sleep(3)  # the last evicted clients reconnect
        counts = [int(metrics(node)["weft_sessions"]) for node in cluster.nodes]
        deviation = max(abs(count * len(counts) / sum(counts) - 1) for count in counts)
    print(f"  {time.strftime('%T')} {counts}: within {deviation:.1%} of the mean", flush=True)
    check(deviation <= 0.15, "every node is within 15% of the mean")


async def scale(cluster, seconds):
    """Shrinks and grows the cluster for that long, and at least until it has done both."""
    cluster.list_nodes([cluster.veteran, *cluster.nodes])
    cluster.veteran, grows, end = None, False, time.monotonic() + seconds
    has_grown = False
    while time.monotonic() < end or not has_grown:
        size = len(cluster.nodes)
        grows = size == NODES_MIN or (grows and size < NODES_MAX)
        has_grown |= grows
        count = min(random.randint(STEP_MIN, STEP_MAX),
                    NODES_MAX - size if grows else size - NODES_MIN)
        await asyncio.gather(*([cluster.add() for _ in range(count)] if grows else
                               map(cluster.remove, random.sample(cluster.nodes, count))))
        await await_balance(cluster, {node: len(node.log()) for node in cluster.nodes})
        cluster.replacements += count
        await cluster.each("replaced")
