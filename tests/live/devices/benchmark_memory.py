"""Measures the memory that a device with two filters of its own takes on an uninvolved node."""

import os

import _partitions
from _mesh import BIN, goal, outlast_cold_start, resident_bytes, run_tests, wait_until
from _mqtt_nodes import PORT, mqtt_cluster

# Linux connects slowly once half of its 28,000 ephemeral ports lead to one address.
DEVICES, CONNECTED = 40000, 10000


def a_device_is_small_on_other_nodes(mesh):
    nodes = mqtt_cluster(mesh, 2, "copies.number=0")
    empty = resident_bytes(nodes[1].pid)
    nodes.drain(nodes[1])
    outlast_cold_start()
    mesh.run("weftbench", [
        os.path.join(BIN, "weftbench"), "fleet", "--hold", "-s", f"{nodes[0].host}:{PORT}",
        "-c", str(DEVICES), "--connected", str(CONNECTED), "-r", "1", "--size", "40",
    ]).wait_log("running", 600)
    nodes.restart(nodes[1])
    wait_until(lambda: mesh.counters(nodes[1])["emit_interests"] >= 2 * DEVICES,
               "the new node has the directory")
    each = (resident_bytes(nodes[1].pid) - empty) // DEVICES
    for process in mesh.processes:
        process.kill()
    print(f"{DEVICES} devices, {CONNECTED} of them connected")
    goal("memory per device on an uninvolved node", each, "bytes", at_most=1200)


_partitions.enter_own_network()
run_tests([a_device_is_small_on_other_nodes])
