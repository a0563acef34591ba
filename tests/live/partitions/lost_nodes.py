"""lost_nodes.py - sessions that exist only in the files of stopped nodes, or nowhere any more."""

import re

import _partitions
from _mesh import check, run_tests, wait_until
from _mqtt import connect, expect_messages
from _mqtt_nodes import mqtt_cluster, return_to
from _hints import count, expect, park_devices, wait_delivered


def two_crashes_and_one_early_return(mesh):
    nodes = mqtt_cluster(mesh, 4, "topics.fsync=always", "copies.number=0", has_files=True)
    names = park_devices(nodes[2], 10) + park_devices(nodes[3], 10)
    nodes[2].kill()
    nodes[3].kill()
    nodes.respawn(nodes[2])
    mesh.wait_ready(nodes[2])
    connect(nodes[2]).publish("command", b"early")
    connect(nodes[0]).publish("command", b"saved")
    hints = [count(mesh, [node]) for node in (nodes[0], nodes[2])]
    check(hints == [10, 10], f"both have hints for the stopped node: {hints}")
    nodes[0].kill()
    nodes.respawn(nodes[0])
    wait_until(lambda: "ready" in nodes[0].log() and count(mesh, nodes[:1]) == 10,
               "hints return from the file")
    nodes.restart(nodes[3])
    wait_delivered(mesh, nodes)
    for name in names:
        expect(return_to(nodes[1], name), [b"early", b"saved"])


def a_node_is_removed_during_broadcasts(mesh):
    nodes = mqtt_cluster(mesh, 3, "copies.number=0", "memory.hints=256KiB", "drain.limit=20s")
    names = park_devices(nodes[2], 10)
    nodes[2].kill()
    nodes.wait_dead(nodes[2])
    connect(nodes[0]).publish("command", b"0")
    payloads = [b"%d" % index for index in range(500)]
    connect(nodes[0]).publish_many([("command", payload) for payload in payloads[1:]])
    kept, dropped = count(mesh, nodes[:1]), count(mesh, nodes[:1], "hints_dropped")
    check(kept > 0 and dropped > 0 and kept + dropped == 5000, f"{kept} and {dropped} add up")
    nodes.drain(nodes[0])
    lines = re.findall(r'memory.hints is full" messages=(\d+) .* name=(\w+)', nodes[0].log())
    logged = {name: sum(int(lost) for lost, of in lines if of == name) for name in names}
    check(sum(logged.values()) == dropped, f"the lines name the clients, and add up: {logged}")
    wait_until(lambda: count(mesh, nodes[1:2]) == kept, "a drain passes the hints on")
    device = connect(nodes[1], names[0], persistent=True)
    check(not device.connack.is_present, "the client learns that its session is lost")
    left = wait_until(lambda: kept - count(mesh, nodes[1:2]), "the new session inherits its hints")
    check(left + logged[names[0]] == len(payloads), "each message was either kept or logged")
    expect_messages(device, connect(nodes[1]), payloads[:left])


_partitions.enter_own_network()
run_tests([two_crashes_and_one_early_return, a_node_is_removed_during_broadcasts])
