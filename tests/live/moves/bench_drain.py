"""`weftbench req --check --reconnect` passes a drain, although requests overtake each other."""

import json
import os
import signal

from _mesh import BIN, check, run_tests, wait_until


def a_drain_passes(mesh):
    nodes = mesh.trio("--set", "drain.limit=25s")
    report = os.path.join(mesh.folder, "report.json")
    bench = mesh.run("weftbench", [
        os.path.join(BIN, "weftbench"), "req", "-s", ",".join(node.clients for node in nodes),
        "-c", "6", "-r", "1000", "-d", "10m", "--warmup", "0s", "--check", "--reconnect",
        "--json", report])
    wait_until(lambda: mesh.counters(nodes[2])["requests_ok"] > 200, "requests flow")
    nodes[2].signal(signal.SIGTERM)
    check(nodes[2].wait_exit() == 0, "the node drains")
    bench.signal(signal.SIGINT)
    check(bench.wait_exit() == 0, f"the run passes: {bench.out()}")
    with open(report) as file:
        check(json.load(file)["reconnects"] >= 3, "two callers and a handler have moved")
    check("order not checked" in bench.out(), f"the report says so: {bench.out()}")


run_tests([a_drain_passes])
