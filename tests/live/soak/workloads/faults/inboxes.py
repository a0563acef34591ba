"""Persistent MQTT sessions receive every acknowledged QoS 1 and 2 message. Each node has a
publisher. Half of the devices are offline during a fault, and all resume elsewhere after it."""

import asyncio
import concurrent.futures
import contextlib
import itertools
import time

import _mqtt
from _faults import PAUSE_S
from _mesh import Failed
from _mqtt_nodes import return_to
from _python import until
from _soak import Workload

DEVICES = 6


class Inboxes(Workload):
    settings = ["sessions.inbox_messages=10000"]

    async def start(self):
        nodes = self.cluster.nodes
        self.acknowledged, self.numbers, self.served = [], itertools.count(), set()
        self.received, self.repeats, self.connections = [set() for _ in range(DEVICES)], 0, {}
        await self.for_devices(self.subscribe)
        threads = concurrent.futures.ThreadPoolExecutor(len(nodes))
        self.publishers = [asyncio.wrap_future(threads.submit(self.keep_publishing, node))
                           for node in nodes]

    async def for_devices(self, action):
        await asyncio.gather(*(asyncio.to_thread(action, device) for device in range(DEVICES)))

    def node_of(self, device):
        return self.cluster.nodes[(device + self.cluster.replacements) % self.cluster.size]

    def subscribe(self, device):
        client = _mqtt.connect(self.node_of(device), f"device-{device}", persistent=True)
        client.subscribe("broadcast", 1 + device // 2 % 2)
        self.connections[device] = client

    def keep_publishing(self, node):
        while not self.cluster.is_over:
            with contextlib.suppress(Failed, OSError), \
                    contextlib.closing(_mqtt.connect(node)) as client:
                while not self.cluster.is_over:
                    number = next(self.numbers)
                    client.publish("broadcast", b"%d" % number, qos=1 + number % 2)
                    self.acknowledged.append(number)
                    self.served.add(node.host)
                    time.sleep(self.cluster.pause_s)
            time.sleep(PAUSE_S)

    def catch_up(self, device):
        missing = set(self.acknowledged) - self.received[device]
        self.connections[device].close()
        client = self.connections[device] = return_to(self.node_of(device), f"device-{device}")
        end = time.monotonic() + _mqtt.LIMIT_S
        try:
            while missing and time.monotonic() < end:
                number = int(client.message().payload)
                self.repeats += number in self.received[device]
                self.received[device].add(number)
                missing.discard(number)
        except (Failed, OSError) as error:
            raise Failed(f"device {device} still lacks {sorted(missing)}: {error}") from error
        if missing:
            raise Failed(f"device {device} lacks acknowledged messages: {sorted(missing)}")
        if device % 2:
            client.disconnect()

    async def replaced(self):
        self.served.clear()
        await until(lambda: len(self.served) == self.cluster.size, "every node accepts messages")
        await self.for_devices(self.catch_up)

    async def finish(self):
        await asyncio.gather(*self.publishers)
        await self.for_devices(self.catch_up)
        return (f"{len(self.acknowledged)} acknowledged messages reached {DEVICES} devices, "
                f"with {self.repeats} repeats")
