"""A node with thousands of sessions is killed. All their clients come to the other two nodes at the
same time, and get their sessions back, while others' requests go on."""

import json
import os
import signal
import time

from _mesh import BIN, check, goal, run_tests, sized, wait_until

SESSIONS, PROCESSES = sized(2000, 10000), 4
LIMIT_S = 120


def there(mesh, node):
    """How many of the sessions the living nodes have."""
    return mesh.json(node, "session", "ls", "-f", "return is 'yes'", "--limit", "1",
                     code=None).get("total", 0)


def thousands_of_sessions_come_back(mesh):
    a, b, c = mesh.trio()
    streams = [mesh.run("clients", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "60s",
                                    "-o", "jsonl", "--prop", "return=yes", "session", "open",
                                    "--number", str(SESSIONS // PROCESSES)])
               for _ in range(PROCESSES)]
    wait_until(lambda: there(mesh, b) == SESSIONS, "all sessions stand", LIMIT_S)
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "each has its copy", LIMIT_S)
    before = {line for stream in streams for line in ids(stream)}
    bench = mesh.run("bench", [os.path.join(BIN, "weftbench"), "req", "-s",
                               f"{b.clients},{c.clients}", "--route", "remote", "-r", "200", "-d",
                               sized("8s", "15s"), "--json", "-"])
    time.sleep(2)
    a.signal(signal.SIGKILL)
    began_s = time.monotonic()
    wait_until(lambda: there(mesh, b) == SESSIONS, "all sessions are back", LIMIT_S)
    took_s = time.monotonic() - began_s
    bench.wait_exit(LIMIT_S)
    latency = json.loads(bench.out())["latency_us"]
    goal(f"{SESSIONS} sessions are back after their node's crash", took_s, "s", at_most=30)
    goal(f"p99 of others' requests meanwhile (p50 {latency['p50'] / 1000:.1f} ms)",
         latency["p99"] / 1000, "ms", at_most=1000)
    check({line for stream in streams for line in ids(stream)} == before, "the same sessions")


def ids(stream):
    return [json.loads(line)["id"] for line in stream.out().splitlines()]


if __name__ == "__main__":
    run_tests([thousands_of_sessions_come_back])
