"""hint_corrections.py - waits and stale state that must not end in an acknowledged loss."""

import asyncio
import http.client
import json
import pathlib
import re
import signal
import subprocess

import _partitions
from _mesh import BIN, check, run_tests, wait_until
from _mqtt import (PUBREC, V3, connect, expect_messages, publish_packet, settings, start,
                   subscribe_packet)
from _mqtt_nodes import mqtt_cluster, return_to
from _python import LIMIT_S, until, weft


def a_packet_identifier_from_a_file_swallows_nothing(mesh):
    nodes = mqtt_cluster(mesh, 1, "topics.fsync=always", has_files=True)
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
    a, b, _ = mqtt_cluster(mesh, 3, "emit.timeout=2s")
    device = connect(a)
    _partitions.cut([a], [b])
    device.subscribe("telemetry", 0)
    device.send(subscribe_packet(device.version, [("command", 1)], 9))
    check(device.receive() is None, "there is no SUBACK")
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


def create_key(users):
    made = subprocess.run([f"{BIN}/weftctl", "apikey", "ben", "--role", "member"], check=True,
                          capture_output=True, text=True)
    users.touch(0o600)
    users.write_text(made.stdout)
    return re.search(r"weft_ben_\S+", made.stderr)[0]


def write_status(node, key):
    connection = http.client.HTTPConnection(node.host, _partitions.WEB_PORT, timeout=LIMIT_S)
    connection.request("POST", "/api/set", '{"path": "ch/7/seen", "value": 1}',
                       {"Authorization": f"Bearer {key}"})
    return connection.getresponse().status


async def follow_through_a_cut(mesh, nodes, key):
    values = []
    async with weft.Client(",".join(node.url for node in nodes), principal="ben",
                           credentials=key) as client:
        await client.subscribe("ch/7", lambda update: values.append(int(update.value)))
        await until(lambda: values == [1], "the value arrives")
        lost = next(node for node in nodes if node.node_name == client.node)
        check(write_status(lost, key) == 200, "the grant permits writing")
        _partitions.cut([lost], nodes.others(lost))
        await until(lambda: mesh.counters(lost)["grants_suspended"], "it suspends grants")
        check(write_status(lost, key) == 503, "the denial is temporary")
        await until(lambda: client.node != lost.node_name, "the client changes nodes")
        mesh.ctl(nodes.others(lost)[0], "topic", "set", "ch/7", "2")
        await until(lambda: values[-1] == 2, "the subscription was not revoked")


def a_websocket_client_leaves_a_minority_with_its_subscription(mesh):
    permissions = {"backend": ["*"],
                   "*": ["read:ch/*{grant.channel}", "modify:ch/*{grant.channel}/seen",
                         "update:ch/*{grant.channel}/seen"]}
    users = pathlib.Path(mesh.folder, "users")
    key = create_key(users)
    nodes = mqtt_cluster(mesh, 3, "writes.min_members=2", "auth.chain=users,anonymous",
                         f"auth.users_file={users}", "auth.anonymous_roles=backend",
                         f"permissions={json.dumps(permissions)}")
    mesh.ctl(nodes[0], "grant", "set", "ben", "channel=7")
    mesh.ctl(nodes[0], "topic", "set", "ch/7", "1")
    asyncio.run(follow_through_a_cut(mesh, nodes, key))
    _partitions.heal()


_partitions.enter_own_network()
run_tests([a_packet_identifier_from_a_file_swallows_nothing,
           an_unconfirmed_subscription_closes_the_connection, suspended_grants_acknowledge_nothing,
           a_websocket_client_leaves_a_minority_with_its_subscription])
