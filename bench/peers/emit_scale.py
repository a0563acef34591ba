#!/usr/bin/env python3
"""emit_scale.py - measures many subscriptions to emitted messages, or many nodes, on this machine.

    bench/peers/emit_scale.py subscriptions 1000000
    bench/peers/emit_scale.py nodes 100

WEFT_BIN names the folder of the programs. At most 254 nodes."""

import os
import pathlib
import subprocess
import sys
import time
from typing import Any

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
os.environ.setdefault("WEFT_BIN", os.path.join(ROOT, "build", "release", "bin"))
sys.path.insert(0, os.path.join(ROOT, "tests", "live", "helpers"))
from _emit import OK, Session, turn_until, wire  # noqa: E402
from _mesh import BIN, Mesh, check, resident_bytes, wait_until  # noqa: E402

PER_SESSION, OUTSTANDING = 10000, 500
LIMIT_S = 60
# The nodes share a few cores, so they need more time to answer than on machines of their own.
PATIENT = ["--set", "gossip.period_ms=2000", "--set", "gossip.direct_min_ms=800"]


def cpu_s(nodes: list[Any]) -> float:
    return sum(int(path.read_text().split()[0]) for node in nodes
               for path in pathlib.Path(f"/proc/{node.pid}/task").glob("*/schedstat")) / 1e9


def report(text: str) -> None:
    print(f"{text} (load average {os.getloadavg()[0]:.1f})", flush=True)


def selector_of(number: int) -> str:
    return f"devices/{number:08d}/commands"


def subscribe_range(session: Session, numbers: range) -> None:
    for first in numbers[::OUTSTANDING]:
        for number in range(first, min(first + OUTSTANDING, numbers.stop)):
            session.listen_later(selector_of(number))
        count = min(OUTSTANDING, numbers.stop - first)
        turn_until(lambda: len(session.answers) == count, "all are answered", session)
        check(all(session.code(number) == OK for number in list(session.answers)), "all succeed")


def measure_subscriptions(mesh: Mesh, count: int) -> None:
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    before = [resident_bytes(node.pid) for node in (a, b)]
    started = time.monotonic()
    sessions = []
    for first in range(0, count, PER_SESSION):
        sessions.append(Session(a))
        subscribe_range(sessions[-1], range(first, min(first + PER_SESSION, count)))
    report(f"{count} subscriptions in {time.monotonic() - started:.1f} s")
    for node, size, role in zip((a, b), before, ("their node", "another node")):
        report(f"  {role}: {(resident_bytes(node.pid) - size) / count:.0f} bytes and "
               f"{cpu_s([node]) / count * 1e6:.1f} µs each")
    started = time.monotonic()
    c = mesh.start("c", seeds=[a])
    c.wait_log(r" ready\b", LIMIT_S)
    report(f"a third node is ready in {time.monotonic() - started:.2f} s, "
           f"with {cpu_s([c]):.2f} s of CPU time")
    Session(c).emit(selector_of(count - 1), "reached", level=1)
    check(sessions[-1].texts(1) == ["reached"], "it routes by the last subscription")


def send_to_all(sessions: list[Session], level: int | None) -> None:
    """Each session sends a message to every other one, and all are checked. None: a request."""
    for source, session in enumerate(sessions):
        session.delivered.clear()
        for path in (f"to/{target}" for target in range(len(sessions)) if target != source):
            if level is None:
                session.ask(wire.REQUEST, {1: path, 2: wire.STRING, 3: 60000}, b"ping")
            else:
                session.emit_later(path, source, level)
    others = len(sessions) - 1
    turn_until(lambda: all(len(session.answers) == others and
                           (level is None or len(session.delivered) >= others)
                           for session in sessions), "all arrive and are answered", *sessions)
    for target, session in enumerate(sessions):
        check(all(session.outcome(number) == OK for number in list(session.answers)), "no error")
        check(level is None or sorted(int(each.text) for each in session.delivered) ==
              [source for source in range(len(sessions)) if source != target], "each arrives once")


def run_loads(nodes: list[Any]) -> None:
    sessions = [Session(node) for node in nodes]
    for number, session in enumerate(sessions):
        session.handle(f"to/{number}", lambda path, text: text)
        session.listen(f"to/{number}", level=1)
    count = len(nodes) * (len(nodes) - 1)
    for name, level in (("requests", None), ("level 0", 0), ("level 1", 1)):
        before, started = cpu_s(nodes), time.monotonic()
        send_to_all(sessions, level)
        report(f"  {name}, from every node to every other: {time.monotonic() - started:.1f} s, "
               f"{(cpu_s(nodes) - before) / count * 1e6:.0f} µs of CPU time each")
    for session in sessions:
        session.close()


def wait_agreed(nodes: list[Any]) -> None:
    words = ["-t", "30s", "check", "cluster", "--nodes", str(len(nodes))]
    line = [os.path.join(BIN, "weftctl"), "-s", nodes[0].clients, *words]
    wait_until(lambda: subprocess.run(line, capture_output=True, check=False).returncode == 0,
               "all nodes agree", LIMIT_S)


def measure_nodes(mesh: Mesh, count: int) -> None:
    started = time.monotonic()
    nodes: list[Any] = []
    for number in range(1, count + 1):
        # With one address for all, the kernel's search for free ports takes most of the CPU time.
        nodes.append(mesh.start(f"n{number}", "--host", f"127.0.1.{number}", *PATIENT,
                                seeds=nodes[:1]))
        mesh.wait_ready(nodes[-1])
        if len(nodes) % 20 == 0:
            report(f"  {len(nodes)} are ready after {time.monotonic() - started:.1f} s, "
                   f"with {cpu_s(nodes):.1f} s of CPU time")
    wait_agreed(nodes)
    report(f"{count} nodes agree {time.monotonic() - started:.1f} s after the first one's start")
    before = cpu_s(nodes)
    time.sleep(5)
    report(f"  idle: {(cpu_s(nodes) - before) / 5 / count:.2%} of a core and "
           f"{sum(resident_bytes(node.pid) for node in nodes) / count / 2**20:.0f} MiB per node")
    run_loads(nodes)

    lost, nodes = nodes[-(count // 10):], nodes[:-(count // 10)]
    publisher, subscriber = Session(nodes[0]), Session(nodes[-1])
    for session in [subscriber, *(Session(node) for node in lost)]:
        session.listen("alarm", level=1)
    started = time.monotonic()
    for node in lost:
        node.process.kill()
    number = publisher.emit_later("alarm", "fire", level=1)
    code = publisher.outcome(number)
    report(f"{len(lost)} nodes killed: a level 1 message for them and a survivor is answered with "
           f"code {code} after {time.monotonic() - started:.1f} s")
    check(code != OK or subscriber.texts(1) == ["fire"], "the survivor receives it")
    wait_agreed(nodes)
    report(f"  the others agree after {time.monotonic() - started:.1f} s")
    run_loads(nodes)


if __name__ == "__main__":
    MEASURES = {"subscriptions": measure_subscriptions, "nodes": measure_nodes}
    if len(sys.argv) != 3 or sys.argv[1] not in MEASURES:
        sys.exit(__doc__)
    with Mesh() as cluster:
        MEASURES[sys.argv[1]](cluster, int(sys.argv[2]))
