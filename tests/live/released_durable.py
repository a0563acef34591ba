"""Durable sessions in a cluster with a node of a release that lacks them."""

import os
import sys
from typing import Any

sys.path.insert(0, os.path.dirname(__file__))
import _mqtt  # noqa: E402
from _mesh import Mesh, check  # noqa: E402
from _releases import for_releases, run_with_releases, start  # noqa: E402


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


run_with_releases([only_new_nodes_hold_replicas])
