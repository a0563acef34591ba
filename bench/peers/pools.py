#!/usr/bin/env python3
"""pools.py - compares a pool of weft's workers with a NATS queue group. `weftbench --pool` provides
the same callers and workers for both.

    cpu      The servers' CPU time per request. One caller has requests of 64 bytes in flight, and
             the workers, on the other of two nodes, answer at once. With random keys, the first
             build of weft sends one of 100,000 affinity keys, and the others send none.
    latency  The p99 at 80% load, beside that of an ideal single queue. The callers are on one of
             three nodes, and 12 workers do one job at a time, for 50 ms on average. Within a
             round, all systems get the same arrivals and service times.

    bench/peers/pools.py cpu --weftd new/weftd --weftd old/weftd
    bench/peers/pools.py latency --rounds 1 --seconds 60

The systems take turns in each round. A ratio is the median of the rounds, with their range. The
first nats-server on PATH is measured; without one, Debian's is installed."""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from typing import Any, NamedTuple

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import enter, new_parser  # noqa: E402
from _rounds import numbers, print_table, summary, turns  # noqa: E402
from _servers import Node, nats_cluster, run_weftbench  # noqa: E402

NATS = "NATS"
KEYS = 100_000


class Shape(NamedTuple):
    workers: int
    in_flight: int
    has_keys: bool


def start_systems(options: argparse.Namespace, folder: str, count: int) -> dict[str, list[str]]:
    """Starts a cluster of each system. Returns the words that address it in weftbench."""
    systems = {}
    for build, program in enumerate(options.weftd):
        nodes: list[Node] = []
        for number in range(count):
            nodes.append(Node(options, folder, build * count + number, has_web=False,
                              seed=nodes[0].gossip if nodes else None, program=program))
        name = "weft" if len(options.weftd) == 1 else f"weft {build + 1}"
        systems[name] = ["req", "-s", ",".join(node.clients for node in nodes)]
    if not options.no_peers:
        systems[NATS] = ["nats", "-s", ",".join(nats_cluster(folder, count))]
    return systems


def compare_cpu(options: argparse.Namespace, systems: dict[str, list[str]]) -> None:
    own, *others = systems
    shapes = [Shape(workers, in_flight, has_keys) for in_flight in options.in_flight
              for has_keys in (False, True) for workers in options.pools
              if not has_keys or workers == options.keyed_pool]
    costs: dict[tuple[Shape, str], list[float]] = {}
    for number, names in turns(list(systems), options.rounds):
        for shape in shapes:
            for name in [own] if shape.has_keys else names:
                report = run_weftbench(options, [
                    *systems[name], "--pool", shape.workers, "-c", 1, "-P", shape.in_flight, "-z",
                    64, "--route", "remote", "--warmup", "200ms", "-d", f"{options.seconds}s",
                    *(["--affinity", f"random:{KEYS}"] if shape.has_keys else [])], options.seconds)
                cost = report["cost"]["cpu_us_per_request"]
                costs.setdefault((shape, name), []).append(cost)
                print(f"round {number}: {shape}: {name}: {cost:.2f} us, "
                      f"{report['rate_done']:,.0f}/s", file=sys.stderr, flush=True)
    rows = []
    for shape in shapes:
        mine = costs[shape, own]
        theirs = [costs[shape._replace(has_keys=False), name] for name in others]
        rows.append([f"{shape.in_flight:,}", f"{shape.workers}{', random keys' * shape.has_keys}",
                     summary(mine), *(f"{statistics.median(each):.2f}" for each in theirs),
                     *(summary([a / b for a, b in zip(mine, each)]) for each in theirs)])
    print_table(["In flight", "Workers", *(f"{name}, µs" for name in systems),
                 *(f"÷ {name}" for name in others)], rows)


def compare_latency(options: argparse.Namespace, systems: dict[str, list[str]]) -> None:
    variants = {}
    for name, words in systems.items():
        if name != NATS:
            variants[f"{name} with `concurrency`"] = [*words, "--concurrency"]
        variants[name] = words
    phases: dict[str, list[Any]] = {name: [] for name in variants}
    for number, names in turns(list(variants), options.rounds):
        for name in names:
            report = run_weftbench(options, [
                *variants[name], "--pool", 12, "--service-time", "exp:50ms", "-c", 12, "-r", 192,
                "--caller-nodes", 1, "--timeout", "2s", "--seed", number, "-d",
                f"{options.seconds}s"], options.seconds, tolerated=("TIMEOUT", "OVERLOADED"))
            phases[name].append(report["pool"]["phases"][0])
            print(f"round {number}: {name}: {report['outcomes']}", file=sys.stderr, flush=True)
    print_table(["System", "p99, ms", "÷ ideal queue", "Failed requests"], [
        [name, summary([run["p99_us"] / 1e3 for run in runs], 0),
         summary([run["p99_us"] / run["ideal_p99_us"] for run in runs]),
         f"{sum(run['sent'] - run['in_time'] for run in runs):,} of "
         f"{sum(run['sent'] for run in runs):,}"] for name, runs in phases.items()])


def parse_options() -> argparse.Namespace:
    parser = new_parser(__doc__)
    parser.add_argument("figure", choices=("cpu", "latency"))
    parser.add_argument("--weftd", action="append", metavar="PROGRAM",
                        help="a build to measure; may be repeated (default: that in --bin)")
    parser.add_argument("--no-peers", action="store_true", help="leave out NATS")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--seconds", type=float, help="of each run (default: 1; latency: 30)")
    parser.add_argument("--pools", type=numbers, default=[1, 2, 16, 128],
                        help="cpu: numbers of workers (default: 1,2,16,128)")
    parser.add_argument("--in-flight", type=numbers, default=[64, 1024],
                        help="cpu: numbers of requests (default: 64,1024)")
    parser.add_argument("--keyed-pool", type=int, default=16, metavar="WORKERS",
                        help="cpu: the one of --pools that also gets random keys (default: 16)")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    options.weftd = options.weftd or [os.path.join(options.bin, "weftd")]
    options.seconds = options.seconds or (1 if options.figure == "cpu" else 30)
    return options


def main() -> None:
    options = parse_options()
    enter("iproute2", "util-linux", *([] if options.no_peers else ["nats-server"]))
    print(f"{options.rounds} rounds of {options.seconds:g} s; the machine's load before: "
          f"{os.getloadavg()[0]:.1f}", flush=True)
    if not options.no_peers:
        subprocess.run(["nats-server", "--version"], check=True)
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        if options.figure == "cpu":
            compare_cpu(options, start_systems(options, folder, 2))
        else:
            compare_latency(options, start_systems(options, folder, 3))


main()
