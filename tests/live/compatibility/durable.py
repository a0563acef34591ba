"""Durable sessions in a cluster with nodes of the latest release."""

from typing import Any

import _mqtt
from _mesh import Mesh, check
from _releases import run_with_release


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


def a_new_node_adopts_from_an_old_one(mesh: Mesh, release: Any) -> None:
    old = _mqtt.start(mesh, "old", programs=release.programs)
    move_and_fail_over(mesh, old, _mqtt.start(mesh, "new", seeds=[old]))


def an_old_node_adopts_from_a_new_one(mesh: Mesh, release: Any) -> None:
    old = _mqtt.start(mesh, "old", programs=release.programs)
    move_and_fail_over(mesh, _mqtt.start(mesh, "new", seeds=[old]), old)


run_with_release([a_new_node_adopts_from_an_old_one, an_old_node_adopts_from_a_new_one])
