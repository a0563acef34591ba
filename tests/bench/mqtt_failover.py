#!/usr/bin/env python3
"""mqtt_failover.py - measures what the failover of MQTT sessions costs.

    tests/bench/mqtt_failover.py [replication] [pause] [adoption]

    replication  CPU time, bytes between nodes and latency per message, without and with a replica
    pause        the longest wait for PUBACK when the subscriber's node is killed or frozen
    adoption     the time until the survivors serve all offline sessions of a killed node

WEFT_BIN names the directory of the programs."""

import json
import os
import signal
import statistics
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.setdefault("WEFT_BIN", os.path.join(HERE, "..", "..", "build", "release", "bin"))
sys.path.insert(0, os.path.join(HERE, "..", "live", "helpers"))
from _mesh import BIN, Mesh, Node, check, wait_until  # noqa: E402
from _mqtt import (CONNACK, HOUR_S, SUBACK, V5, Client, connect, connect_packet,  # noqa: E402
                   subscribe_packet)
from _mqtt_nodes import PORT, Nodes, return_to  # noqa: E402
from _partitions import enter_own_network  # noqa: E402

PAIRS, RATE, SECONDS = 100, 10000, 3
REPEATS = 5
QUEUED = 10  # messages per offline session, of 64 bytes each


def cpu_ns(node: Node) -> int:
    total = 0
    for thread in os.listdir(f"/proc/{node.pid}/task"):
        with open(f"/proc/{node.pid}/task/{thread}/schedstat") as file:
            total += int(file.read().split()[0])
    return total


def replication() -> None:
    print(f"2 nodes, {PAIRS} persistent pairs on different nodes, {RATE} messages/s of 64 bytes")
    for qos in (1, 2):
        for copies in (0, 1):
            with Mesh() as mesh:
                nodes = Nodes(mesh, 2, f"copies.number={copies}")
                before = sum(map(cpu_ns, nodes))
                report = json.loads(subprocess.run(
                    [f"{BIN}/weftbench", "mqtt", "-s", ",".join(f"{n.host}:{PORT}" for n in nodes),
                     "--route", "remote", "--persistent", "--qos", str(qos), "-c", str(PAIRS), "-r",
                     str(RATE), "-z", "64", "-d", f"{SECONDS}s", "--json", "-"],
                    stdout=subprocess.PIPE, check=True).stdout)
                used_ns = sum(map(cpu_ns, nodes)) - before
                counters = [mesh.counters(node) for node in nodes]
            messages = sum(each["mqtt_messages_received"] for each in counters)
            link_bytes = sum(each["forward_bytes_out"] for each in counters)
            print(f"  QoS {qos}, copies.number {copies}: {used_ns / messages / 1000:.1f} us of CPU"
                  f" and {link_bytes / messages:.0f} bytes between nodes per message; latency p50 "
                  f"{report['latency_us']['p50']:.0f} us, p99 {report['latency_us']['p99']:.0f} us")


def pause_of(count: int, number: int) -> float:
    with Mesh() as mesh:
        nodes = Nodes(mesh, count)
        reader, writer = connect(nodes[0], "reader", persistent=True), connect(nodes[1])
        reader.subscribe("data")
        nodes.wait_replicated()
        writer.publish("data", b"before")
        begun = time.monotonic()
        nodes[0].signal(number)
        wait_until(lambda: number == signal.SIGSTOP or nodes[0].process.poll(), "it has ended")
        writer.publish("data", b"after")
        pause_s = time.monotonic() - begun
        nodes[0].kill()
        reader = return_to(nodes[1], "reader")
        check([reader.message().payload for _ in range(2)] == [b"before", b"after"], "no loss")
        return pause_s


def pause() -> None:
    print(f"From the signal to the next PUBACK: median and range of {REPEATS} runs")
    for name, number in (("killed", signal.SIGKILL), ("frozen", signal.SIGSTOP)):
        for count in (2, 5):
            times = [pause_of(count, number) for _ in range(REPEATS)]
            print(f"  {name}, {count} nodes: {statistics.median(times):.2f} s "
                  f"({min(times):.2f} to {max(times):.2f})")


def open_offline_sessions(node: Node, count: int) -> None:
    for first in range(0, count, 200):
        clients = [Client(node) for _ in range(200)]
        for number, client in enumerate(clients, first):
            client.send(connect_packet(V5, f"d{number}", session_expiry=HOUR_S) +
                        subscribe_packet(V5, [(f"own/{number}", 1), ("all", 1)]))
        for client in clients:
            client.expect(CONNACK)
            client.expect(SUBACK, 1)
            client.close()


def adoption() -> None:
    print(f"3 nodes; the killed one has all sessions, each with {QUEUED} queued messages")
    for count in (1000, 10000):
        with Mesh() as mesh:
            a, b, c = nodes = Nodes(mesh, 3)
            open_offline_sessions(a, count)
            writer, payloads = connect(b), [b"%064d" % number for number in range(QUEUED)]
            writer.publish_many([(f"own/{number}", payload) for payload in payloads
                                 for number in range(count)])
            nodes.wait_replicated()
            begun = time.monotonic()
            a.kill()
            writer.publish("all", b"last")
            served_s = time.monotonic() - begun
            nodes.wait_replicated(b, c)
            replicated_s = time.monotonic() - begun
            adopted = sum(mesh.counters(node)["sessions_adopted"] for node in (b, c))
            check(adopted == count, f"{adopted} sessions are adopted")
            for number in range(0, count, count // 100):
                reader = return_to(c, f"d{number}")
                check([reader.message().payload for _ in range(QUEUED + 1)] == [*payloads, b"last"],
                      f"the queue of session {number} is complete")
                reader.close()
            print(f"  {count} sessions: a message to all is acknowledged after {served_s:.2f} s, "
                  f"and all have replicas again after {replicated_s:.2f} s")


enter_own_network()
for measure in (replication, pause, adoption):
    if measure.__name__ in sys.argv[1:] or len(sys.argv) == 1:
        measure()
