"""A node with thousands of sessions is killed. All their clients come to the other two nodes at the
same time, and get their sessions back, while others' requests go on.

Clients and nodes share the machine, so this needs a quiet one."""

import json
import os
import signal
import time

from _mesh import BIN, check, run_tests, wait_until

SESSIONS, PROCESSES = 10000, 4
LIMIT_S = 60
RETURN_S, P99_US = 30.0, 1000000  # what no busy machine explains; the figures are told


def there(mesh, node):
    """How many of the sessions the living nodes have."""
    return mesh.json(node, "session", "ls", "-f", "return is 'yes'", "--limit", "1",
                     code=None).get("total", 0)


def ten_thousand_sessions_come_back(mesh):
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
                               "15s", "--json", "-"])
    time.sleep(2)
    a.signal(signal.SIGKILL)
    began_s = time.monotonic()
    wait_until(lambda: there(mesh, b) == SESSIONS, "all sessions are back", LIMIT_S)
    took_s = time.monotonic() - began_s
    bench.wait_exit(LIMIT_S)
    latency = json.loads(bench.out())["latency_us"]
    print(f"  {SESSIONS} sessions back after {took_s:.1f} s; others' requests meanwhile: p50 "
          f"{latency['p50'] / 1000:.1f}, p99 {latency['p99'] / 1000:.1f} ms", flush=True)
    check({line for stream in streams for line in ids(stream)} == before, "the same sessions")
    check(took_s < RETURN_S and latency["p99"] < P99_US, "soon, and without harm to others")


def ids(stream):
    return [json.loads(line)["id"] for line in stream.out().splitlines()]


if __name__ == "__main__":
    run_tests([ten_thousand_sessions_come_back])
