"""restarts.py - all nodes on the publisher's side of a partition restart."""

import re
import signal

import _partitions
from _mesh import check, run_tests, wait_until
from _mqtt import connect
from _mqtt_nodes import mqtt_cluster, return_to
from _hints import count, expect, park_devices, wait_delivered


def kill_near_side(nodes):
    for node in nodes[:2]:
        node.kill()


def start_near_side(mesh, nodes):
    mesh.wait_ready(*map(nodes.respawn, nodes[:2]))


def start_cluster(mesh):
    return mqtt_cluster(mesh, 3, "topics.fsync=always", "copies.number=0", "expect=2",
                        "topics.wait=2s", has_files=True)


def the_files_have_the_subscriptions_of_the_other_side(mesh):
    nodes = start_cluster(mesh)
    names = park_devices(nodes[2], 10)
    _partitions.cut(nodes[:2], nodes[2:])
    connect(nodes[0]).publish("command", b"before")
    kill_near_side(nodes)
    start_near_side(mesh, nodes)
    connect(nodes[1]).publish("command", b"after")
    check(count(mesh, nodes[1:2]) == len(names), "each session has a hint")
    _partitions.heal()
    wait_delivered(mesh, nodes)
    for name in names:
        expect(return_to(nodes[0], name), [b"before", b"after"])
    check(not any(" hints-dropped " in node.log() for node in nodes), "no loss is logged")


def a_drain_at_the_start_of_a_partition_stores_them_too(mesh):
    nodes = mqtt_cluster(mesh, 4, "drain.limit=1m", "expect=2", "topics.wait=2s", has_files=True)
    names = park_devices(nodes[2], 20) + park_devices(nodes[3], 20)
    nodes.wait_replicated()
    _partitions.cut(nodes[:2], nodes[2:])
    for node in nodes[:2]:
        node.signal(signal.SIGTERM)
    for node in nodes[:2]:
        node.wait_exit()
    start_near_side(mesh, nodes)
    connect(nodes[0]).publish("command", b"after")
    _partitions.heal()
    wait_delivered(mesh, nodes)
    wait_until(lambda: count(mesh, nodes, "sessions_offline") == len(names), "the copies merge")
    connect(nodes[0]).publish("command", b"healed")
    for name in names:
        expect(return_to(nodes[3], name), [b"after", b"healed"])


def the_newer_files_merge_when_the_other_side_starts_first(mesh):
    nodes = mqtt_cluster(mesh, 3, "topics.fsync=always", "topics.wait=2s", has_files=True)
    names = park_devices(nodes[0], 20)
    nodes.wait_replicated()
    _partitions.cut(nodes[:2], nodes[2:])
    connect(nodes[0]).publish("command", b"apart")
    wait_until(lambda: count(mesh, nodes[2:], "sessions_adopted") > 0, "the other side adopts")
    park_devices(nodes[2], 1)  # its acknowledgement shows that the adoptions are on disk
    for node in nodes:
        node.kill()
    _partitions.heal()
    nodes.respawn(nodes[2])
    mesh.wait_ready(nodes[2])
    start_near_side(mesh, nodes)
    mesh.wait_agreed(*nodes)
    for name in names:
        expect(return_to(nodes[1], name), [b"apart"])


def sessions_that_no_file_has_are_logged_when_they_return(mesh):
    nodes = start_cluster(mesh)
    names = park_devices(nodes[2], 10)
    kill_near_side(nodes)
    _partitions.cut(nodes[:2], nodes[2:])
    start_near_side(mesh, nodes)
    connect(nodes[0]).publish("command", b"missed")
    _partitions.heal()
    pattern = r"hints-dropped .*before it knew of the session.* name=(\w+)"
    wait_until(lambda: sorted(re.findall(pattern, nodes[0].log())) == names, "each is logged")
    check(count(mesh, nodes[:1], "hint_gaps") == len(names), "each is counted")
    mesh.wait_agreed(*nodes)
    check(" hints-dropped " not in nodes[1].log(), "a node without publishers has lost nothing")


_partitions.enter_own_network()
run_tests([the_files_have_the_subscriptions_of_the_other_side,
           a_drain_at_the_start_of_a_partition_stores_them_too,
           the_newer_files_merge_when_the_other_side_starts_first,
           sessions_that_no_file_has_are_logged_when_they_return])
