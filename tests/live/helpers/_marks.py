"""_marks.py - durable sessions that receive broadcasts through nodes that then leave."""

import signal

import _mqtt
from _machines import host_of
from _mesh import check, wait_until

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


def collect_marks(machines, stays, **options):
    devices = [_mqtt.connect(stays, f"d{at}", persistent=True) for at in range(DEVICES)]
    for device in devices:
        device.subscribe("command")
    for index in range(1, NODES + 1):
        node = start(machines, index, seeds=[stays.host], **options)
        broadcast(node, devices)
        stop(node)
    return devices


def wait_small(mesh, node):
    wait_until(lambda: mesh.counters(node)["inbox_bytes"] < DEVICES * NODES * MARK_BYTES,
               "the inboxes take less than the marks alone would", limit_s=120)
