#!/usr/bin/env python3
"""Measures the capacity of clusters whose nodes each get the same share of a core, beside NATS.

weft's figures come from `weftbench scale --cpu-limit`. The NATS servers get the same limiter
(limit.c) and as many messages in flight. A cell has the operations per second, and the share of a
core that the busiest node has used. The gain compares the rate per share that was used. The spread
is the difference between the best and the worst round, relative to the median, in the row's least
steady cell.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
from typing import Any, NamedTuple

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import ROOT, enter, new_parser  # noqa: E402
from _chart import line_chart  # noqa: E402
from _servers import Program, nats_cluster, run_weftbench  # noqa: E402

WORKERS = 4  # per node
CLIENTS = 7  # per node: at 8 nodes, one for each link
# As in weftbench: the share of its limit that a saturated node uses, and the shares above which
# the machine or a client process affects the result.
LIMIT_REACHED, MACHINE_SHARE_MAX, GENERATOR_SHARE_MAX = 0.9, 0.8, 0.9


class Load(NamedTuple):
    title: str
    weft: str
    nats: str | None = None


LOADS = {
    "requests": Load("Requests, fixed paths with one worker", "req --shape pairs",
                     "nats --echo --route {route}"),
    "paths": Load("Requests, random paths with a pool each", f"req --handlers {WORKERS}",
                  "nats --echo --random-subjects --route {route}"),
    "pool": Load("Requests, one pool on all nodes", f"req --pool {WORKERS}",
                 "nats --pool {workers}"),
    "broadcast": Load("Recipients of broadcasts", "broadcast"),
    "emit": Load("Emitted messages", "emit", "nats --route {route}"),
    "logins": Load("Logins", "conn"),
}
CHARTED = {("paths", "weft"): "weft: random paths", ("paths", "NATS"): "NATS: random paths",
           ("requests", "weft"): "weft: fixed paths"}


class Point(NamedTuple):
    per_s: float
    share: float  # of a core, used by the busiest node
    is_doubtful: bool  # the limit was not the bottleneck
    result: Any
    rounds_per_s: tuple[float, ...] = ()  # ascending


Series = dict[tuple[str, str], dict[int, Point]]  # by load and system, then by nodes


def timing(options: argparse.Namespace) -> list[str]:
    return ["--warmup", f"{options.seconds / 4}s", "-d", f"{options.seconds}s", "--timeout", "60s"]


def measure_weft(options: argparse.Namespace, name: str, count: int) -> Point:
    words: list[object] = ["scale", *LOADS[name].weft.split(), "--nodes", count, "-c", CLIENTS,
                           "--cpu-limit", options.percent]
    if name == "logins":  # about as many as one node admits in that time
        words += ["-n", round(50 * options.percent * options.seconds)]
    else:
        words += timing(options) + ([] if name == "broadcast" else ["-P", options.pipeline])
    row, = run_weftbench(options, words, 10 * options.seconds)["rows"]
    return Point(row["measured_capacity_per_s"], row["busiest_node_share"],
                 row["saturated"] or not row["limit_reached"], row["result"])


def measure_nats(options: argparse.Namespace, load: str, count: int, limit: Program) -> Point:
    words = load.format(route="remote" if count > 1 else "local", workers=WORKERS * count).split()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        servers = nats_cluster(folder, count)
        for server in servers.values():
            stack.callback(server.process.wait)
            stack.callback(server.process.kill)
        pids = [str(server.process.pid) for server in servers.values()]
        limiter = stack.enter_context(subprocess.Popen([limit.path, str(options.percent), *pids]))
        stack.callback(limiter.terminate)
        result = run_weftbench(options, [*words, "-s", ",".join(servers), "-c", CLIENTS * count,
                                         "-P", options.pipeline, *timing(options)], options.seconds)
    cost = result["cost"]
    share = cost["operation"]["per_s"] * cost["operation"]["busiest_node_cpu_us"] / 1e6
    return Point(result["sent"] / options.seconds, share,
                 share < LIMIT_REACHED * options.percent / 100 or
                 cost["machine_busy_share"] > MACHINE_SHARE_MAX or
                 cost["busiest_client_share"] > GENERATOR_SHARE_MAX, result)


def measure_all(options: argparse.Namespace, limit: Program) -> Series:
    """The systems and sizes take turns. Returns the round of the median rate for each."""
    rounds: dict[tuple[str, str, int], list[Point]] = {}
    for _ in range(options.rounds):
        for name in options.loads:
            for count in options.nodes:
                points = {"weft": measure_weft(options, name, count)}
                if (load := LOADS[name].nats) and not options.no_peers:
                    points["NATS"] = measure_nats(options, load, count, limit)
                for system, point in points.items():
                    print(f"{name}, {system}, {count}: {describe(point)}", file=sys.stderr)
                    rounds.setdefault((name, system, count), []).append(point)
    series: Series = {}
    for (name, system, count), runs in rounds.items():
        runs.sort(key=lambda run: run.per_s)
        series.setdefault((name, system), {})[count] = runs[len(runs) // 2]._replace(
            rounds_per_s=tuple(run.per_s for run in runs))
    return series


def describe(point: Point) -> str:
    rate = float(f"{point.per_s:.3g}")
    return f"{rate:,.0f} ({100 * point.share:.1f}%){' ?' if point.is_doubtful else ''}"


def print_table(sizes: list[int], series: Series) -> None:
    """From one node to two, traffic begins to cross nodes, so the gain is given from both."""
    bases = sizes[:-1][:2]
    headings = ["Load", "System", *map(str, sizes), *(f"Gain from {base}" for base in bases),
                "Spread"]
    print(f"| {' | '.join(headings)} |\n{'|---' * len(headings)}|")
    for (name, system), points in series.items():
        rates = {count: point.per_s / point.share for count, point in points.items()}
        spread = max((point.rounds_per_s[-1] - point.rounds_per_s[0]) / point.per_s
                     for point in points.values())
        cells = [LOADS[name].title, system, *map(describe, points.values()),
                 *(f"{rates[sizes[-1]] / rates[base]:.1f}" for base in bases), f"{spread:.0%}"]
        print(f"| {' | '.join(cells)} |")
    if any(point.is_doubtful for points in series.values() for point in points.values()):
        print("\n? No node reached its limit, or the machine was saturated. Repeat it on an idle "
              "machine,\nwith a higher --pipeline or a lower --percent.")


def draw_chart(percent: float, series: Series) -> str:
    lines = {label: [(count, point.per_s / 1000) for count, point in series[key].items()]
             for key, label in CHARTED.items() if key in series}
    return line_chart("Measured capacity, in thousands of requests per second",
                      f"Each node is limited to {percent:g}% of a core. From two nodes on, every "
                      "request crosses nodes.", "Nodes", lines)


def parse_options() -> argparse.Namespace:
    parser = new_parser(__doc__)
    parser.add_argument("--nodes", default="1,2,4,8", help="cluster sizes (default 1,2,4,8)",
                        type=lambda text: sorted(set(map(int, text.split(",")))))
    parser.add_argument("--loads", default=",".join(LOADS), help="(default %(default)s)",
                        type=lambda text: text.split(","))
    parser.add_argument("--percent", type=float, default=5, help="of a core per node (default 5)")
    parser.add_argument("--pipeline", type=int, default=200, help="per client (default 200)")
    parser.add_argument("--seconds", type=float, default=4, help="of each run (default 4)")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    parser.add_argument("--json", metavar="FILE", help="also write the runs behind the table")
    parser.add_argument("--svg", metavar="FILE", help="also draw the chart of requests")
    options = parser.parse_args()
    if set(options.loads) - set(LOADS):
        parser.error(f"--loads takes some of {','.join(LOADS)}")
    if options.svg and (len(options.nodes) < 2 or "requests" not in options.loads):
        parser.error("--svg needs two sizes, and the load requests")
    return options


def main() -> None:
    options = parse_options()
    enter("iproute2", *([] if options.no_peers else ["nats-server"]))
    with tempfile.TemporaryDirectory() as folder:
        limit = Program(folder, "limit", os.path.join(ROOT, "bench", "cpu_limit.c"))
        series = measure_all(options, limit)
    print_table(options.nodes, series)
    if options.json:
        with open(options.json, "w") as file:
            json.dump([{"load": name, "system": system, "nodes": count, **point._asdict()}
                       for (name, system), points in series.items()
                       for count, point in points.items()], file)
    if options.svg:
        with open(options.svg, "w") as file:
            print(draw_chart(options.percent, series), file=file)


if __name__ == "__main__":
    main()
