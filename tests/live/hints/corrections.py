"""corrections.py - waits and stale state that must not end in an acknowledged loss."""

import json
import pathlib
import signal

import _partitions
from _mesh import check, run_tests, wait_until
from _mqtt import (DISCONNECT, PUBREC, V3, connect, expect_messages, publish_packet,
                   settings, start, subscribe_packet)
from _mqtt_nodes import Nodes, return_to


def a_packet_identifier_from_a_file_swallows_nothing(mesh):
    nodes = Nodes(mesh, 1, "topics.fsync=always", has_files=True)
    meter = connect(nodes[0], "meter", persistent=True)
    for id in (1, 2, 3):  # the file will lack their releases
        meter.send(publish_packet(meter.version, "meter", b"%d" % id, 2, id))
        meter.expect(PUBREC, id)
    nodes[0].kill()
    nodes.restart(nodes[0])
    reader, meter = connect(nodes[0]), return_to(nodes[0], "meter")
    reader.subscribe("meter", 2)
    for id, payload, dup in ((1, b"1", True), (2, b"2", False), (3, b"other", True)):
        meter.send(publish_packet(meter.version, "meter", payload, 2, id, dup=dup))
        meter.expect(PUBREC, id)
    expect_messages(reader, connect(nodes[0]), [b"2", b"other"])


def an_unconfirmed_subscription_closes_the_connection(mesh):
    a, b, _ = Nodes(mesh, 3, "emit.timeout=2s")
    device = connect(a)
    _partitions.cut([a], [b])
    device.subscribe("telemetry", 0)
    device.send(subscribe_packet(device.version, [("command", 1)], 9))
    check(device.receive().kind == DISCONNECT, "there is no SUBACK")
    _partitions.heal()


def suspended_grants_acknowledge_nothing(mesh):
    config = pathlib.Path(mesh.folder, "weftd.json")
    config.write_text(json.dumps({
        "auth.chain": ["anonymous", "allow"], "auth.anonymous_roles": ["backend"],
        "permissions": {"backend": ["*"], "*": ["update:ch/*{grant.channel}"]}}))
    words = ("--config", str(config), *settings("writes.min_members=2"))
    a = start(mesh, "a", *words)
    b = start(mesh, "b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl(a, "grant", "set", "ben", "channel=7")
    writer, idle = (connect(a, name, V3, user="ben", password=b"any") for name in "wi")
    writer.publish("ch/7")
    b.signal(signal.SIGKILL)
    wait_until(lambda: mesh.counters(a)["grants_suspended"], "a suspends grants")
    writer.send(publish_packet(V3, "ch/7", b"x", 1, 9))
    check(writer.receive() is None, "the connection closes without PUBACK")
    idle.wait_closed()
    a.wait_log(r" minority clients=")
    check(mesh.counters(a)["grants_suspended"] == 1, "an operator is still admitted")


_partitions.enter_own_network()
run_tests([a_packet_identifier_from_a_file_swallows_nothing,
           an_unconfirmed_subscription_closes_the_connection, suspended_grants_acknowledge_nothing])
