"""weftbench emit and mqtt, and through them libweft under load: with a drain, a killed node and a
slow reader."""

import json
import os
import signal
import subprocess
import sys
from typing import Any

from _mesh import BIN, SOURCE, Mesh, Node, Process, check, run_tests, wait_until


def start(mesh: Mesh, *words: str) -> Process:
    return mesh.run("weftbench", [os.path.join(BIN, "weftbench"), *words, "--warmup", "0s",
                                  "--timeout", "30s", "--json", "-"])


def finish(bench: Process, receipts_each: int = 1) -> Any:
    check(bench.wait_exit(90) == 0, f"{bench.words} passes: {bench.out()}{bench.log()}")
    report = json.loads(bench.out())
    check(report["receipts"]["received"] == receipts_each * report["sent"] > 0 and
          report["outcomes"] == {"OK": report["sent"]}, f"every message arrives: {report}")
    return report


def every_shape_and_level_is_verified(mesh: Mesh) -> None:
    nodes = mesh.trio("--mqtt", "--set", "mqtt.port=0")
    native = ("emit", "-s", ",".join(node.clients for node in nodes))
    mqtt = ("mqtt", "-s", ",".join(node.wait_log(r" mqtt=(\S+)").group(1) for node in nodes))
    for protocol in native, mqtt:
        load = (*protocol, "-c", "6", "--route", "remote", "-r", "600", "-d", "100ms")
        report = finish(start(mesh, *load, "--spare", "1"))
        check(report["sent"] == 60 and len(report["cost"]["nodes"]) == 3 and
              report["cost"]["cpu_us_per_receipt"] > 0, f"it has the nodes' cost: {report}")
        finish(start(mesh, *load, "--qos", "1", "--shape", "fanout"), 6)
        finish(start(mesh, *load, "--qos", "2", "--shape", "shared", "--publishers", "4"))
        finish(start(mesh, *load, "--qos", "2", "--persistent", "--procs", "2"))
    finish(start(mesh, *load, "--qos", "1", "--persistent", "--mqtt-version", "3.1.1"))
    wait_until(lambda: mesh.json(nodes[0], "session", "ls", "-f", "has $Name",
                                 code=None)["total"] == 0, "no persistent session is left")


def start_moving_load(mesh: Mesh, nodes: tuple[Node, ...], *words: str) -> Process:
    """Starts a publisher on the first node and subscribers on the second, until messages flow."""
    before = mesh.counters(nodes[1])["client_messages_out"]
    bench = start(mesh, "emit", "-s", f"{nodes[0].clients},{nodes[1].clients}", "--shape", "fanout",
                  "-c", "4", "--route", "remote", "-r", "200", "-d", "4s", "--reconnect", *words)
    wait_until(lambda: mesh.counters(nodes[1])["client_messages_out"] > before + 200, "they flow")
    return bench


def a_drain_neither_loses_nor_repeats_messages(mesh: Mesh) -> None:
    nodes = mesh.trio("--set", "drain.limit=20s")
    bench = start_moving_load(mesh, nodes, "--qos", "2")
    nodes[1].signal(signal.SIGTERM)
    finish(bench, 4)


def durable_subscribers_lose_nothing_with_their_node(mesh: Mesh) -> None:
    nodes = mesh.trio()
    bench = start_moving_load(mesh, nodes, "--qos", "2", "--persistent", "--retry")
    wait_until(lambda: mesh.counters(nodes[1])["sessions_unreplicated"] == 0, "they have replicas")
    nodes[1].kill()
    finish(bench, 4)


def a_slow_reader_learns_what_it_missed(mesh: Mesh) -> None:
    a = mesh.start("a", "--set", "sessions.queue_messages=100")
    mesh.wait_ready(a)
    stream = mesh.ctl_stream(a, "topic", "sub", "weftbench/**", "--emitted")
    stream.signal(signal.SIGSTOP)
    sent = 0
    while sent < 4000:  # more than its credit and its queue
        sent += finish(start(mesh, "emit", "-s", a.clients, "-c", "1", "-P", "20", "-z", "40", "-d",
                             "100ms"))["sent"]
    stream.signal(signal.SIGCONT)

    def accounted() -> int:
        return sum(json.loads(line).get("missed", 1) for line in stream.out().splitlines(True)
                   if line.endswith("\n"))
    wait_until(lambda: accounted() >= sent, f"it accounts for {sent} messages")
    check(accounted() == sent and '"missed"' in stream.out(), "each is delivered or reported")


def the_scaling_benchmark_draws_its_result(mesh: Mesh) -> None:
    chart = os.path.join(mesh.folder, "chart.svg")
    done = subprocess.run(
        [sys.executable, "-B", os.path.join(SOURCE, "bench", "peers", "scaling.py"), "--bin", BIN,
         "--no-peers", "--nodes", "2,3", "--rounds", "1", "--seconds", "0.2", "--rate", "200",
         "--pairs", "2", "--svg", chart],
        stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
    check(done.returncode == 0 and "| 3 | weft |" in done.stdout and
          "a node without clients" in done.stdout, f"it prints a table: {done.stdout}{done.stderr}")
    with open(chart, encoding="utf-8") as file:
        check(file.read().count("<circle") == 2, "the chart has a point for each size")


run_tests([every_shape_and_level_is_verified, a_drain_neither_loses_nor_repeats_messages,
           durable_subscribers_lose_nothing_with_their_node],
          loads=[a_slow_reader_learns_what_it_missed, the_scaling_benchmark_draws_its_result])
