"""weftbench over WebSocket: the same loads and checks as over ZeroMQ."""

import json
import os
import subprocess

import _web
from _mesh import BIN, check, run_tests

BENCH = os.path.join(BIN, "weftbench")


def bench(*words, code=0):
    """Runs it to its end; its JSON, or what it said on standard error."""
    line = [BENCH, *words, "--transport", "websocket", "--json", "-"]
    done = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=120, check=False)
    check(done.returncode == code, f"{' '.join(line)} exits {code}, not {done.returncode}:\n"
          f"{done.stdout}{done.stderr}")
    return json.loads(done.stdout) if done.stdout else done.stderr


def requests_and_updates_are_checked(_):
    report = bench("req", "--spawn", "2", "-c", "20", "-P", "3", "-n", "2000", "--route", "remote",
                   "--check", "--warmup", "50ms")
    check(report["verdict"] == "PASS" and report["outcomes"] == {"OK": report["sent"]} and
          report["settings"]["transport"] == "websocket", f"each has its outcome: {report}")
    check(all(node["cpu_us_per_request"] > 0 for node in report["cost"]["nodes"]),
          f"the nodes' costs are known: {report['cost']}")
    report = bench("req", "--spawn", "1", "-c", "2", "-n", "20", "-z", "1000000", "--check",
                   "--warmup", "0ms")
    check(report["verdict"] == "PASS", f"large ones too: {report}")
    report = bench("pubsub", "--spawn", "2", "-c", "6", "-n", "50", "--warmup", "50ms")
    check(report["receipts"]["received"] == 6 * report["sent"], f"each to each: {report}")


def nodes_know_the_sessions_as_those_of_browsers(mesh):
    a = _web.start(mesh, "a")
    mesh.wait_ready(a)
    holder = mesh.run("conn", [BENCH, "conn", "-s", f":{a.web}", "-c", "300", "--hold", "--prop",
                               "desk=4", "--transport", "websocket"])
    holder.wait_log("holding 300 sessions")
    found = mesh.json(a, "session", "ls", "-f", "$Transport is 'websocket' and desk is '4'")
    check(found["total"] == 300, f"all of them: {found}")


_web.need_port()
run_tests([requests_and_updates_are_checked, nodes_know_the_sessions_as_those_of_browsers])
