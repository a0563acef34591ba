"""marks.py - durable sessions keep nothing for nodes that have left, also after a restart from a
file that still names them."""

import signal

import _mqtt
import _partitions
from _machines import Machines, host_of
from _mesh import check, run_tests, wait_until

DEVICES, NODES, MARK_BYTES = 100, 12, 56


def start(machines, index, *settings, **options):
    return machines.start(index, "mqtt.on=true", f"mqtt.host={host_of(index)}", *settings,
                          **options)


def broadcast(node, devices):
    _mqtt.connect(node).publish("command", node.node_name.encode())
    for device in devices:
        check(device.message().payload == node.node_name.encode(), "the broadcast arrives")
        device.ping()


def stop(node):
    node.signal(signal.SIGTERM)
    node.wait_exit()


def collect_marks(machines, stays):
    devices = [_mqtt.connect(stays, f"d{at}", persistent=True) for at in range(DEVICES)]
    for device in devices:
        device.subscribe("command")
    for index in range(1, NODES + 1):
        node = start(machines, index, seeds=[stays.host])
        broadcast(node, devices)
        stop(node)
    return devices


def wait_small(mesh, node):
    wait_until(lambda: mesh.counters(node)["inbox_bytes"] < DEVICES * NODES * MARK_BYTES,
               "the inboxes take less than the marks alone would", limit_s=120)


def marks_of_departed_nodes_expire(mesh):
    machines = Machines(mesh)
    stays = start(machines, 0)
    devices = collect_marks(machines, stays)
    wait_small(mesh, stays)
    broadcast(stays, devices)


def marks_from_a_file_expire(mesh):
    machines = Machines(mesh)
    node = start(machines, 0, has_files=True)
    collect_marks(machines, node)
    stop(node)
    node = start(machines, 0, "topics.wait=1s", has_files=True)
    wait_small(mesh, node)
    broadcast(node, [_mqtt.resume(node, f"d{at}") for at in range(DEVICES)])


_partitions.enter_own_network()
run_tests([marks_of_departed_nodes_expire, marks_from_a_file_expire])
