"""_hints.py - durable sessions that cannot be reached while they are sent messages."""

import time

import _partitions
from _mesh import check, wait_until
from _mqtt import connect, remaining_messages
from _mqtt_nodes import mqtt_cluster, return_to


def park_devices(node, count):
    """Leaves offline sessions that subscribe to `command`. Returns their names."""
    names = [f"{node.node_name}{index}" for index in range(count)]
    for name in names:
        device = connect(node, name, persistent=True)
        device.subscribe("command", 2)
        device.disconnect()
    return names


def count(mesh, nodes, counter="hints"):
    return sum(mesh.counters(node)[counter] for node in nodes)


def wait_delivered(mesh, nodes):
    mesh.wait_agreed(*nodes)
    wait_until(lambda: count(mesh, nodes) == 0, "all hints are delivered")
    check(count(mesh, nodes, "hints_dropped") == 0, "none is dropped")


def expect(device, payloads):
    missing = set(payloads)
    while missing:
        missing.discard(device.message().payload)


def split_of_five(mesh, seconds, expiry_s):
    nodes = mqtt_cluster(mesh, 5, "writes.min_members=3")
    far = nodes[3:]
    names = park_devices(far[0], 40) + park_devices(far[1], 40)
    brief = [connect(far[0], f"brief{index}", clean=False, session_expiry=expiry_s)
             for index in range(8)]
    for device in brief:
        device.subscribe("command", 1)
    connect(nodes[0]).publish("command", b"before")
    nodes.wait_replicated()
    _partitions.cut(nodes[:3], far)
    began = time.monotonic()
    for node in nodes[:3]:
        wait_until(lambda: list(mesh.members(node).values()).count("dead") == 2, "the verdicts")
    connect(nodes[0]).publish("command", b"hinted", 2)
    check(count(mesh, nodes[:1]) > 0, "some sessions have no copy in the majority")
    verdict, _ = mesh.ctl(nodes[0], "check", "cluster", "--nodes", "3", code=1)
    check("hints for unreachable sessions" in verdict, f"the check warns: {verdict}")

    nodes[0].kill()
    nodes.respawn(nodes[0])
    mesh.wait_ready(nodes[0])
    wait_until(lambda: count(mesh, nodes[1:3]) > 0, "a replica adopts the hints")
    connect(nodes[0]).publish("command", b"joiner")
    sent = [b"before", b"hinted", b"joiner"]
    while time.monotonic() < began + seconds:
        time.sleep(5)
        sent.append(b"%d" % len(sent))
        connect(nodes[len(sent) % 3]).publish("command", sent[-1])

    fresh = [connect(nodes[1], names.pop(), persistent=True, clean=True) for _ in range(10)]
    movers = [names.pop() for _ in range(30)]
    for name in movers:  # those without a copy here get a new session, and move it once
        device = connect(nodes[1], name, persistent=True, acknowledges=False)
        device.subscribe("command", 2)
        device.close()
    sent.append(b"moved")
    connect(nodes[1]).publish("command", b"moved")
    for name in movers:
        return_to(nodes[2], name, acknowledges=False).close()
    returned = [connect(nodes[2], f"brief{index}", persistent=True) for index in range(len(brief))]
    for device in brief:
        device.wait_closed()  # the minority has sent its clients away

    _partitions.heal()
    wait_delivered(mesh, nodes)
    for device in returned:
        expect(device, sent[1:])
    for name in names + movers:
        expect(return_to(nodes[0], name), sent)
    writer = connect(nodes[0])
    for device in fresh:
        check(remaining_messages(device, writer) == [], "Clean Start discards hints and the inbox")
