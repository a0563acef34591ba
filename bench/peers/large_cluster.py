#!/usr/bin/env python3
"""Large clusters of weft and Serf with default settings, in turn on two cores.

All nodes start at once, a tenth is killed, another tenth freezes, and five restart in turn. A phase
ends when each node's log shows exactly the live nodes as alive. Its CPU time includes the next 5 s,
so that deferred work counts. A phase that fails or is not reached counts as infinite.

Serf repairs missed gossip slowly, so agents that lag 20 s after the start are told to join again.
Like membership.py, this needs namespaces and Debian's package `serf`.
"""

import math
import os
import signal
import statistics
import subprocess
import sys
from collections.abc import Iterator

from _arena import ROOT, enter, new_parser

sys.path.insert(0, os.path.join(ROOT, "tests", "live", "scale"))
from _large import Figures, Kind, Swarm, Unsettled, host, weftd  # noqa: E402

PHASES = ("All start at once", "A tenth is killed", "A tenth freezes", "Five restart in turn")
STRAGGLERS_S = 20


def serf_command(number: int, seed: int | None) -> list[str]:
    return ["nice", "-n", "1", "serf", "agent", f"-node=n{number}", f"-bind={host(number)}:7946",
            f"-rpc-addr={host(number)}:7373", "-profile=lan",
            *([] if seed is None else [f"-retry-join={host(seed)}:7946", "-retry-interval=1s"])]


SERF = Kind(serf_command, "agent running",
            r"serf: EventMember(?P<state>Join|Failed|Leave): n(?P<number>\d+)", "Join", "Failed",
            signal.SIGINT)


def start_serf(cluster: Swarm, count: int) -> Figures:
    try:
        return cluster.start(count, STRAGGLERS_S)
    except Unsettled as why:
        print(f"Serf's stragglers join again: {why}", flush=True)
    for number in cluster.stragglers():
        subprocess.run(["serf", "join", f"-rpc-addr={host(number)}:7373", f"{host(0)}:7946"],
                       capture_output=True, check=False)
    return cluster.settle()


def run_phases(kind: Kind, count: int) -> Iterator[Figures]:
    cluster = Swarm(kind)
    try:
        with cluster:
            yield start_serf(cluster, count) if kind is SERF else cluster.start(count)
            for how in (signal.SIGKILL, signal.SIGSTOP):
                yield cluster.lose(sorted(cluster.live)[-(count // 10):], how)
            cluster.begin_phase()
            for number in range(1, 6):
                cluster.restart(number, waits_for_exit=False)
            yield cluster.settle()
    except Unsettled as why:
        print(f"FAILED: {why}", flush=True)
        yield Figures(math.inf, math.inf, cluster.false_deaths, len(cluster.alone))


def summarize(rounds: list[Figures]) -> Figures:
    seconds, cpu_s, false_deaths, alone = zip(*rounds)
    return Figures(statistics.median(seconds), statistics.median(cpu_s), sum(false_deaths),
                   sum(alone))


def show(results: dict[str, dict[str, list[Figures]]]) -> None:
    print("\nTimes are medians, and counts are totals.\n\n"
          "| Phase | System | Seconds | CPU seconds | False deaths | Began alone |\n"
          "|---|---|---|---|---|---|")
    for phase, systems in results.items():
        rows = {name: summarize(rounds) for name, rounds in systems.items()}
        for name, row in rows.items():
            print(f"| {phase} | {name} | {row.seconds:.1f} | {row.cpu_s:.1f} | "
                  f"{row.false_deaths} | {row.alone} |")
        if "Serf" in rows:
            print(f"| {phase} | weft / Serf | {rows['weft'].seconds / rows['Serf'].seconds:.2f} | "
                  f"{rows['weft'].cpu_s / rows['Serf'].cpu_s:.2f} | | |")


def main() -> None:
    parser = new_parser(__doc__)
    parser.add_argument("--nodes", type=int, default=100, help="at least 10 (default: 100)")
    parser.add_argument("--rounds", type=int, default=3, help="at least 1 (default: 3)")
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    options = parser.parse_args()
    if options.nodes < 10 or options.rounds < 1:
        parser.error("--nodes takes at least 10, and --rounds at least 1")
    if not os.access(os.path.join(options.bin, "weftd"), os.X_OK):
        parser.error(f"no weftd in {options.bin}: name its folder with --bin")
    enter(*([] if options.no_peers else ["serf"]))
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])
    kinds = {"weft": weftd(options.bin, nice=1), **({} if options.no_peers else {"Serf": SERF})}
    unreached = Figures(math.inf, math.inf, 0, 0)
    results = {phase: {name: [unreached] * options.rounds for name in kinds} for phase in PHASES}
    for index in range(options.rounds):
        for name, kind in kinds.items():
            for figures, phase in zip(run_phases(kind, options.nodes), PHASES):
                print(f"Round {index + 1}, {name}: {phase}: {figures}", flush=True)
                results[phase][name][index] = figures
    show(results)


if __name__ == "__main__":
    main()
