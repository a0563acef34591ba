#!/usr/bin/env python3
"""Measures the CPU time per emitted message as a cluster grows, beside a cluster of NATS.

    bench/peers/scaling.py [--bin DIR] [--nodes 2,5,10] [--svg FILE] [--json FILE] [..]

Every node has --pairs publishers, which together send --rate messages per second, and as many
subscribers. Each subscriber is on another node than its publisher, and the pairs use all links
evenly. weftbench generates and verifies the same load for both systems, which take turns; the
result is the median of the rounds. weft runs with ZeroMQ clients and with MQTT clients, whose
messages pass through fewer threads. One more run has a third node without clients.

Keep `Cores` well below the machine's: servers that wait for a core batch more, and look cheaper.
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import ROOT, enter  # noqa: E402
from _chart import line_chart  # noqa: E402
from _servers import nats_cluster, run_weftbench  # noqa: E402

Row = dict[str, Any]
WORKLOADS = {"weft": "emit", "weft, MQTT": "mqtt"}


def measure(options: argparse.Namespace, system: str, nodes: int, spare: int = 0) -> Any:
    """Runs the load once on a new cluster, and returns weftbench's report."""
    load = ["-c", options.pairs * nodes, "-r", options.rate * nodes, "-z", options.size, "--route",
            "remote", "--shape", "pairs", "--warmup", "1s", "-d", f"{options.seconds}s"]
    load += ["--spare", spare] if spare else []
    if system in WORKLOADS:
        words = [*(["req", "--check"] if options.requests else [WORKLOADS[system]]), "--spawn",
                 nodes + spare, *load]
        return run_weftbench(options, words, options.seconds)
    load += ["--echo"] if options.requests else []
    with tempfile.TemporaryDirectory() as folder:
        servers = nats_cluster(folder, nodes + spare)
        addresses = ",".join(servers)
        try:
            return run_weftbench(options, ["nats", "-s", addresses, *load], options.seconds)
        finally:
            for server in servers.values():
                server.stop()


def cost_of(report: Any) -> float:
    return float(report["cost"].get("cpu_us_per_request") or report["cost"]["cpu_us_per_receipt"])


def summarize(system: str, nodes: int, reports: list[Any]) -> Row:
    costs = [cost_of(report) for report in reports]
    medians = [report["latency_us"]["p50"] for report in reports]
    return {"system": system, "nodes": nodes, "cpu_us": statistics.median(costs),
            "cpu_us_min": min(costs), "cpu_us_max": max(costs),
            "per_s": statistics.median(report["rate_done"] for report in reports),
            "p50_us": statistics.median(medians), "p50_us_min": min(medians),
            "p50_us_max": max(medians),
            "p99_us": statistics.median(report["latency_us"]["p99"] for report in reports)}


def measure_sizes(options: argparse.Namespace) -> list[Row]:
    reports: dict[tuple[str, int], list[Any]] = {}
    for _ in range(options.rounds):  # outermost, so that a machine's drift affects all sizes alike
        for nodes in options.nodes:
            for system in options.systems:
                report = measure(options, system, nodes)
                reports.setdefault((system, nodes), []).append(report)
                print(f"{system}, {nodes} nodes: {cost_of(report):.2f} µs",
                      file=sys.stderr)
    return [summarize(system, nodes, runs) for (system, nodes), runs in reports.items()]


def measure_spare(options: argparse.Namespace, system: str) -> float:
    """Returns the CPU time of a node without clients, in percent of a busy node's."""
    costs = [node["cpu_us_per_receipt"] for node in measure(options, system, 2, 1)["cost"]["nodes"]]
    return float(100 * costs[-1] / statistics.mean(costs[:-1]))


def print_result(result: Any) -> None:
    print("| Nodes | System | Messages/s | CPU per message, µs | Cores | p50, µs | p99, µs |")
    print("|---|---|---|---|---|---|---|")
    for row in result["rows"]:
        spread = f" ({row['p50_us_min']:,.0f} to {row['p50_us_max']:,.0f})"
        print(f"| {row['nodes']} | {row['system']} | {row['per_s']:,.0f} | {row['cpu_us']:.2f} "
              f"({row['cpu_us_min']:.2f} to {row['cpu_us_max']:.2f}) | "
              f"{row['cpu_us'] * row['per_s'] / 1e6:.2f} | {row['p50_us']:,.0f}{spread} | "
              f"{row['p99_us']:,.0f} |")
    for system, percent in result["spare_percent"].items():
        first, *_, last = [row for row in result["rows"] if row["system"] == system]
        print(f"\n{system}: {last['nodes']} nodes need {last['cpu_us'] / first['cpu_us']:.2f} "
              f"times the CPU per message of {first['nodes']}; a node without clients uses "
              f"{percent:.1f}% of a busy node's CPU")


def draw(result: Any) -> str:
    series: dict[str, list[tuple[int, float]]] = {}
    for row in result["rows"]:
        series.setdefault(row["system"], []).append((row["nodes"], row["cpu_us"]))
    return line_chart("CPU time per message, all nodes together (µs)",
                      f"{result['rate']:,} messages/s per node, {result['size']} bytes; each "
                      "crosses one link. Lower is better.", "Nodes", series)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("--bin", default=os.path.join(ROOT, "build", "release", "bin"))
    parser.add_argument("--nodes", default=[2, 5, 10], help="cluster sizes (default 2,5,10)",
                        type=lambda text: [int(word) for word in text.split(",")])
    parser.add_argument("--rate", type=int, default=2000, help="messages/s per node (default 2000)")
    parser.add_argument("--pairs", type=int, default=36,
                        help="publishers per node (default 36, a multiple of 1, 4 and 9 links)")
    parser.add_argument("--size", type=int, default=128, help="bytes (default 128)")
    parser.add_argument("--seconds", type=float, default=5, help="of each run (default 5)")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--requests", action="store_true", help="measure request/reply instead")
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    parser.add_argument("--json", metavar="FILE", help="also write the result")
    parser.add_argument("--svg", metavar="FILE", help="also draw the result")
    parser.add_argument("--draw", metavar="FILE", help="use this --json instead of measuring")
    options = parser.parse_args()
    if len(set(options.nodes)) < 2 or min(options.nodes) < 2 or options.rounds < 1:
        parser.error("--nodes takes two or more sizes of at least 2, and --rounds at least 1")
    options.systems = ["weft"] if options.no_peers or options.requests else list(WORKLOADS)
    options.systems += [] if options.no_peers else ["NATS"]
    return options


def main() -> None:
    options = parse_options()
    if options.draw:
        with open(options.draw, encoding="utf-8") as file:
            result = json.load(file)
    else:
        enter("iproute2", *([] if options.no_peers else ["nats-server"]))
        result = {"rate": options.rate, "pairs": options.pairs, "size": options.size,
                  "rows": measure_sizes(options),
                  "spare_percent": {name: measure_spare(options, name) for name in options.systems
                                    if not options.requests}}
    print_result(result)
    for path, text in (options.json, json.dumps(result)), (options.svg, draw(result)):
        if path:
            with open(path, "w", encoding="utf-8") as file:
                file.write(text + "\n")


if __name__ == "__main__":
    main()
