"""Paho clients with a backlog above their rate limit lose nothing, whatever moves them meanwhile.
Each cause of a move meets each kind of limit, MQTT version and QoS."""

import itertools
import json
import os
import signal

import paho.mqtt.client as paho
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

import _mqtt
from _mesh import check, wait_until
from _side_by_side import run_side_by_side

COUNT = 60  # three times Paho's window, and about six seconds at each of the limits
SETTINGS = {
    "auth.chain": ["anonymous", "allow"], "auth.anonymous_roles": ["operator"],
    "permissions": {"*": ["*"]}, "drain.limit": "25s",
}
LIMITS = {
    "calls": {"sessions.calls_per_second": 10},
    "bytes": {"sessions.bytes_per_second": "2KiB"},
    "quota": {"quotas": {"operator": {}, "*": {"calls_per_second": 40}}},
}
CAUSES = {
    "nothing": lambda mesh, node: None,
    "disconnect": lambda mesh, node: mesh.ctl(node, "session", "disconnect", "-f",
                                              "$Principal is 'truck'", "--yes"),
    "drain": lambda mesh, node: node.signal(signal.SIGTERM),
    "crash": lambda mesh, node: node.signal(signal.SIGKILL),
}


def start_truck(name, version, first, second):
    """Starts a persistent client with a will. It returns to the second node."""
    client = paho.Client(name, None if version == paho.MQTTv5 else False, protocol=version)
    more = {}
    if version == paho.MQTTv5:
        more = {"clean_start": False, "properties": Properties(PacketTypes.CONNECT)}
        more["properties"].SessionExpiryInterval = 3600
    client.username_pw_set("truck", "truck")
    client.will_set(f"fleet/{name}", "will", 1)
    client.reconnect_delay_set(0.2, 0.2)
    client.on_disconnect = lambda *_: client.connect_async(*second.mqtt, **more)
    client.connect(*first.mqtt, **more)
    client.loop_start()
    wait_until(client.is_connected, f"{name} connects")
    return client


def run_case(mesh, limit, cause):
    path = os.path.join(mesh.folder, "weft.json")
    with open(path, "w") as file:
        json.dump({**SETTINGS, **LIMITS[limit]}, file)
    a, b, c = _mqtt.cluster(mesh, 3, "--config", path)
    reader = _mqtt.connect(c)
    reader.subscribe("fleet/+", 2)
    trucks = {f"v{version}q{qos}": (start_truck(f"v{version}q{qos}", version, a, b), qos)
              for version in (paho.MQTTv311, paho.MQTTv5) for qos in (1, 2)}
    received = {name: [] for name in trucks}

    def read_until(count):
        while min(len(set(numbers)) for numbers in received.values()) < count:
            got = reader.message()
            check(got.payload != b"will", f"no will is published: {got}")
            received[got.topic.split("/")[1]].append(int(got.payload))

    try:
        for number, (name, (client, qos)) in itertools.product(range(COUNT), trucks.items()):
            client.publish(f"fleet/{name}", f"{number:<160}", qos)
        read_until(COUNT // 3)
        a.wait_log(" over-limit principal=truck ")
        CAUSES[cause](mesh, a)
        read_until(COUNT)
    finally:
        for client, _ in trucks.values():
            client.on_disconnect = None
            client.disconnect()
    for name, numbers in received.items():
        may_repeat = trucks[name][1] == 1 and cause != "nothing"
        check((list(dict.fromkeys(numbers)) if may_repeat else numbers) == list(range(COUNT)),
              f"the messages of {name} arrive in order: {numbers}")


def make_test(limit, cause):
    def test(mesh):
        run_case(mesh, limit, cause)
    test.__name__ = f"{limit}+{cause}"
    return test


run_side_by_side(list(itertools.starmap(make_test, itertools.product(LIMITS, CAUSES))), at_once=3)
