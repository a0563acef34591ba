"""Persistent MQTT sessions receive every acknowledged QoS 2 broadcast once and in order, whether
they were connected or not. Each new node sends one."""

import asyncio

import _mqtt
from _mesh import check
from _mqtt_nodes import return_to
from _soak import Workload

DEVICES, TURNS = 24, 6  # after each replacement, a sixth of the devices reconnects


class MqttSessions(Workload):
    async def start(self):
        self.sent, self.received, self.connections = 0, [0] * DEVICES, {}
        await asyncio.to_thread(self.subscribe)

    def node_of(self, device):
        return self.cluster.nodes[device // TURNS % len(self.cluster.nodes)]

    def subscribe(self):
        for device in range(DEVICES):
            client = _mqtt.connect(self.node_of(device), f"device-{device}", persistent=True)
            client.subscribe("broadcast", 2)
            self.connections[device] = client

    def broadcast(self, node):
        client = _mqtt.connect(node)
        client.publish("broadcast", b"%d" % self.sent, qos=2)
        client.disconnect()
        self.sent += 1

    def catch_up(self, devices):
        for device in devices:
            self.connections[device].close()
            client = self.connections[device] = return_to(self.node_of(device), f"device-{device}")
            expected = list(range(self.received[device], self.sent))
            got = [int(client.message().payload) for _ in expected]
            client.ping()
            check(got == expected and not client.messages,
                  f"device {device} expected {expected}, and received {got} {client.messages}")
            self.received[device] = self.sent

    async def joined(self, node, client):
        await asyncio.to_thread(self.broadcast, node)

    async def replaced(self):
        await asyncio.to_thread(self.catch_up,
                                range(self.cluster.replacements % TURNS, DEVICES, TURNS))

    async def finish(self):
        await asyncio.to_thread(self.catch_up, range(DEVICES))
        return f"{self.sent} broadcasts reached {DEVICES} devices once"
