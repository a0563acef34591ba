"""The latest release receives hints, and starts from a file with this build's hints and shards."""

import signal

import _mqtt
import _partitions
from _machines import Machines, host_of
from _mesh import check, wait_until
from _releases import run_with_release
from _hints import count, expect, park_devices


def start(machines, index, **options):
    return machines.start(index, "mqtt.on=true", f"mqtt.host={host_of(index)}", "copies.number=0",
                          "topics.wait=1s", has_files=True, **options)


def stop(node):
    node.signal(signal.SIGTERM)
    node.wait_exit()


def hints_in_a_mixed_cluster_and_a_rollback(mesh, release):
    machines = Machines(mesh)
    new = start(machines, 0)
    olds = [start(machines, index, seeds=[new.host], programs=release.programs) for index in (1, 2)]
    mesh.wait_agreed(new, *olds)
    own, returning, _ = (park_devices(node, 1)[0] for node in (new, *olds))
    for old in olds:
        stop(old)
    _mqtt.connect(new).publish("command", b"hinted")
    check(count(mesh, [new]) == 2, "the sessions of both stopped nodes have a hint")
    old = start(machines, 1, seeds=[new.host], programs=release.programs)
    expect(_mqtt.resume(old, returning), [b"hinted"])
    wait_until(lambda: count(mesh, [new]) == 1, "the other hint stays")
    stop(new)
    rolled_back = start(machines, 0, seeds=[old.host], programs=release.programs)
    expect(_mqtt.resume(rolled_back, own), [b"hinted"])


_partitions.enter_own_network()
run_with_release([hints_in_a_mixed_cluster_and_a_rollback])
