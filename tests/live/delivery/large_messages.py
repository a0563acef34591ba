"""messages.max_bytes admits large messages for all clients, across nodes and into files."""

import asyncio
import json
import os
import random
import signal
import subprocess
import urllib.request

from _mesh import BIN, LIMIT_S, check, run_tests, wait_until
from _mqtt import V3, cluster, connect, expect_messages, resume, settings, start
from _python import weft

MIB = 1 << 20
LARGE = settings("messages.max_bytes=16MiB", "web.api=true")


def expect_payload(reader, payload):
    got = reader.message().payload
    check(got == payload, f"{len(payload)} bytes arrive, not {len(got)}")


def the_largest_message_crosses_nodes_and_survives_one(mesh):
    a, b = cluster(mesh, 2, *LARGE)
    writer, reader, away = connect(a), connect(b, version=V3), connect(a, "away", persistent=True)
    largest = random.randbytes(writer.connack.properties["packet_max"] - 11)
    check(len(largest) > 16 * MIB - 9000, "the limit is announced")
    for client in (reader, away):
        client.subscribe("t", 2)
    away.disconnect()
    for qos in (0, 1):
        writer.publish("t", largest, qos, retain=qos == 1)
        expect_payload(reader, largest)
    expect_messages(reader, writer, [])
    c = start(mesh, "c", *LARGE, seeds=[b])
    mesh.wait_agreed(a, b, c)
    wait_until(lambda: mesh.counters(a)["sessions_unreplicated"] == 0, "the session has a replica")
    a.kill()
    wait_until(lambda: any(mesh.counters(node)["sessions_adopted"] for node in (b, c)), "adoption")
    expect_payload(resume(c, "away"), largest)
    late = connect(c)
    late.subscribe("t")
    expect_payload(late, largest)


def the_lowest_limit_applies(mesh):
    [a] = cluster(mesh, 1, *LARGE)
    reader, writer, old = connect(a), connect(a), connect(a, version=V3)
    writer.publish("stored", bytes(5 * MIB), retain=True)
    b = start(mesh, "b", *settings("messages.max_bytes=2MiB"), seeds=[a])
    mesh.wait_agreed(a, b)
    reader.subscribe("t")
    check(writer.try_publish("t", bytes(2 * MIB)) == 0x97, "MQTT 5 reports the refusal")
    old.publish("t", bytes(2 * MIB))
    old.publish("t", bytes(MIB + 1))
    expect_payload(reader, bytes(MIB + 1))
    a.wait_log("message-too-large .*lowest messages.max_bytes")
    narrow = connect(b)
    narrow.subscribe("stored")
    expect_messages(narrow, writer, [])
    b.wait_log("message-too-large .*too large for this node's queues")
    b.signal(signal.SIGTERM)
    b.wait_exit()
    wait_until(lambda: writer.try_publish("t", bytes(2 * MIB)) == 0, "the limit rises again")
    small = mesh.spawn("c", *LARGE, *settings("sessions.queue_bytes=16MiB"))
    check(small.wait_exit() != 0 and "4 times messages.max_bytes" in small.log(), small.log())


def native_and_http_clients_take_large_values(mesh):
    a, b = cluster(mesh, 2, *LARGE)
    text = "x" * (3 * MIB)

    async def use_python():
        async with weft.Client(a.clients) as one, \
                weft.Client(f"ws://127.0.0.1:{b.web}/weft") as other:
            updates = asyncio.Queue()
            await other.subscribe("python", updates.put_nowait)
            await one.set("python", text)
            check((await updates.get()).value == text, "a subscriber gets the value")
            await other.handle("echo", lambda request: request.value)
            check(await one.request("echo", text, wait=LIMIT_S) == text, "a request is answered")
    asyncio.run(asyncio.wait_for(use_python(), LIMIT_S))
    subprocess.run([os.path.join(BIN, "weftctl"), "-s", a.clients, "topic", "set", "c", "-"],
                   input=json.dumps(text).encode(), check=True, capture_output=True)
    api = f"http://127.0.0.1:{a.web}/api/"
    urllib.request.urlopen(api + "set", json.dumps({"path": "http", "value": text}).encode())
    for path in ("python", "c", "http"):
        check(text in mesh.ctl(a, "topic", "get", path)[0], f"libweft reads {path}")
    check(text.encode() in urllib.request.urlopen(api + "fetch?selector=c").read(), "HTTP too")


def magic(path):
    with open(path, "rb") as file:
        return file.read(8)


def files_hints_and_backups_hold_large_messages(mesh):
    def words(name):
        return *LARGE, *settings(f"topics.file={mesh.folder}/{name}", "copies.number=0")

    payloads, backup = [random.randbytes(3 * MIB) for _ in range(2)], f"{mesh.folder}/backup"
    a = start(mesh, "a", *words("a"))
    b = start(mesh, "b", *words("b"), seeds=[a])
    mesh.wait_agreed(a, b)
    away, writer = connect(b, "away", persistent=True), connect(a)
    away.subscribe("t")
    away.disconnect()
    writer.publish("small", retain=True)
    writer.publish("t", payloads[0])
    wait_until(lambda: magic(f"{mesh.folder}/a") == b"WEFTTOP1", "small values need no new format")
    b.signal(signal.SIGSTOP)
    wait_until(lambda: mesh.members(a)["b"] == "dead", "the session's node is lost")
    writer.publish("t", payloads[1], retain=True)
    check(mesh.counters(a)["hints"] == 1, "the message waits as a hint")
    b.signal(signal.SIGCONT)
    mesh.wait_agreed(a, b)
    wait_until(lambda: mesh.counters(b)["inbox_messages"] == 2, "the hint arrives")
    wait_until(lambda: magic(f"{mesh.folder}/a") == b"WEFTTOP2", "the file is upgraded")
    mesh.ctl(a, "cluster", "backup", backup)
    restore = mesh.spawn("c", *words("c"), "--restore", backup, "--shard", "0/1")
    check(restore.wait_exit() == 0, restore.log())
    check((magic(backup), magic(f"{mesh.folder}/c")) == (b"WEFTBAK2", b"WEFTTOP2"), "version 2")
    for is_last in (False, True):  # the second run reads what the first has written
        c = start(mesh, "c", *words("c"))
        mesh.wait_ready(c)
        wait_until(lambda: mesh.counters(c)["sessions_offline"] == 1, "the session is restored")
        if not is_last:
            payloads.append(random.randbytes(2 * MIB))
            connect(c).publish("t", payloads[2])
            c.signal(signal.SIGTERM)
            c.wait_exit()
    away = resume(c, "away")
    away.subscribe("t")
    for payload in (*payloads, payloads[1]):
        expect_payload(away, payload)


run_tests([the_largest_message_crosses_nodes_and_survives_one, the_lowest_limit_applies,
           native_and_http_clients_take_large_values, files_hints_and_backups_hold_large_messages])
