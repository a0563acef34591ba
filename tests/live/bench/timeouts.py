"""weftbench reports the requests that time out while its node is frozen."""

import json
import os
import signal
import time

from _mesh import BIN, check, run_tests, wait_until


def timeouts_count_in_percentiles_and_summary(mesh):
    runs = []
    for name, words, code in (("plain", [], 0), ("strict", ["--max-failed", "1"], 1),
                              ("checked", ["--check"], 1)):
        node = mesh.start(name)
        mesh.wait_ready(node)
        path = os.path.join(mesh.folder, f"{name}.json")
        bench = mesh.run("weftbench", [
            os.path.join(BIN, "weftbench"), "req", "-s", node.clients, "-r", "200", "-d", "5m",
            "--warmup", "0s", "--timeout", "500ms", "--json", path, *words])
        wait_until(lambda: mesh.counters(node)["requests_ok"] > 20, "requests succeed")
        node.signal(signal.SIGSTOP)
        runs.append((node, bench, path, code))
    time.sleep(3)  # the fault: several timeouts long
    for node, bench, path, code in runs:
        node.signal(signal.SIGCONT)
        bench.signal(signal.SIGINT)
        check(bench.wait_exit() == code, f"the run exits with {code}:\n{bench.out()}")
        with open(path, encoding="utf-8") as file:
            result = json.load(file)
        check(result["failed_percent"] > 1, f"the share of failures: {result}")
        check(f"failed     {result['failed_percent']:.2f}%" in bench.out(), bench.out())
        p99_us = float(bench.out().split("p99 ")[1].split()[0])
        check(p99_us >= 490000, f"the percentile includes timeouts:\n{bench.out()}")


run_tests([], loads=[timeouts_count_in_percentiles_and_summary])
