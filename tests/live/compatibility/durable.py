"""Durable sessions in a cluster with nodes of earlier releases."""

from typing import Any

import _mqtt
from _mesh import Mesh, check
from _releases import for_releases, run_with_releases, start


@for_releases(since="0.2.0", before="0.4.0")
def only_new_nodes_hold_replicas(mesh: Mesh, release: Any) -> None:
    old = start(mesh, release, "old", "old")
    a = _mqtt.start(mesh, "a", seeds=[old])
    mesh.wait_agreed(old, a)
    names = [f"device-{number}" for number in range(16)]  # in many buckets
    for name in names:
        device = _mqtt.connect(a, name, persistent=True)
        device.subscribe("data", 1)
        device.disconnect()
    _mqtt.connect(a).publish("data", b"before", 1)
    check(mesh.counters(a)["sessions_unreplicated"] == len(names), "the old node holds no replica")
    mesh.wait_agreed(old, a)  # `check cluster` does not wait for what cannot happen
    listed = mesh.ctl(old, "session", "ls")[0]
    check(all(name in listed for name in names), f"the old node accepts the key $Name: {listed}")

    b = _mqtt.start(mesh, "b", seeds=[old])
    mesh.wait_agreed(old, a, b)
    check(mesh.counters(a)["sessions_unreplicated"] == 0, "after OK, a new node holds them all")
    a.kill()
    writer = _mqtt.connect(b)
    writer.publish("data", b"after", 1)
    for name in names:
        device = _mqtt.resume(b, name)
        check([device.message().payload for _ in range(2)] == [b"before", b"after"], name)
    counters = mesh.counters(old)
    check(counters["log_rejected"] + counters.get("kinds_unknown", 0) == 0 and
          "invalid" not in old.log(), "the old node has rejected nothing")
    check(counters["peer_strikes"] + mesh.counters(b)["peer_strikes"] == 0, "no node has a strike")


def move_and_fail_over(mesh: Mesh, host: Any, other: Any) -> None:
    mesh.wait_agreed(host, other)
    device = _mqtt.connect(other, "device", persistent=True)
    device.subscribe("data", 2)
    device.disconnect()
    writer = _mqtt.connect(other)
    writer.publish("data", b"handed over", 2)
    device = _mqtt.resume(host, "device")
    _mqtt.expect_messages(device, writer, [b"handed over"])
    device.disconnect()
    writer.publish("data", b"adopted", 2)
    mesh.wait_agreed(host, other)
    host.kill()
    _mqtt.expect_messages(_mqtt.resume(other, "device"), writer, [b"adopted"])
    check(mesh.counters(other)["peer_strikes"] == 0, "no message was invalid")


@for_releases(since="0.4.0")
def a_new_node_adopts_from_an_old_one(mesh: Mesh, release: Any) -> None:
    old = _mqtt.start(mesh, "old", programs=release.programs)
    move_and_fail_over(mesh, old, _mqtt.start(mesh, "new", seeds=[old]))


@for_releases(since="0.4.0")
def an_old_node_adopts_from_a_new_one(mesh: Mesh, release: Any) -> None:
    old = _mqtt.start(mesh, "old", programs=release.programs)
    move_and_fail_over(mesh, _mqtt.start(mesh, "new", seeds=[old]), old)


run_with_releases([only_new_nodes_hold_replicas, a_new_node_adopts_from_an_old_one,
                   an_old_node_adopts_from_a_new_one])
