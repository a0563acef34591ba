"""Large clusters with default settings survive losses and overload. It must not share the machine
with other tests, which its busy loops would starve. Arguments select cases."""

import os
import random
import subprocess
import time

from _large import WITH_PARENT, Swarm, weftd
from _load import LIMIT_S, check_topics, lose_zone, report, report_large
from _mesh import BIN, Mesh, run_tests, sized
from _partitions import enter_own_network

NODES = sized(30, 100)
HOLD_S = sized(2, 5)
LOOPS_PER_CORE = 32


def a_tenth_is_killed(mesh: Mesh) -> None:
    lose_zone(mesh, NODES, zones=10, sessions=sized(300, 5000), is_judged=True)


def a_third_is_killed(_: Mesh) -> None:
    with Swarm(weftd(BIN), LIMIT_S, HOLD_S) as cluster:
        report_large(f"{NODES} nodes start", cluster.start(NODES))
        victims = random.sample(range(NODES), NODES // 3)
        report_large(f"{len(victims)} are killed", cluster.lose(victims))
        check_topics(cluster)


def all_are_starved(_: Mesh) -> None:
    """The nodes have the lowest priority, and compete with busy loops. In the gate, all of them
    share one core, which starves the nodes as much for less CPU time."""
    cores = sorted(os.sched_getaffinity(0))[:sized(1, None)]
    pinned, kind = ["taskset", "-c", ",".join(map(str, cores))], weftd(BIN, nice=19)
    with Swarm(kind._replace(command=lambda *numbers: pinned + kind.command(*numbers)),
               LIMIT_S, HOLD_S) as cluster:
        report_large(f"{NODES} nodes start", cluster.start(NODES))
        cluster.begin_phase()
        idle = cluster.settle().cpu_s / cluster.hold_s
        loops = [subprocess.Popen([*WITH_PARENT, *pinned, "sh", "-c", "while :; do :; done"])
                 for _ in range(LOOPS_PER_CORE * len(cores))]
        try:
            cluster.begin_phase()
            time.sleep(sized(8, 30))
            behind, starved = cluster.stragglers(), cluster.figures(time.monotonic())
        finally:
            for loop in loops:
                loop.kill()
        cluster.begin_phase()
        for loop in loops:
            loop.wait()
        print(f"  starved for {starved.seconds:.0f} s: {starved.cpu_s / starved.seconds:.3f} cores "
              f"({idle:.3f} when idle), {starved.false_deaths} false deaths, "
              f"{len(behind)} nodes disagree", flush=True)
        report("afterwards", cluster.settle(), is_judged=False)
        check_topics(cluster)


def grows_in_batches(_: Mesh) -> None:
    most, batch = sized(40, 200), sized(10, 20)
    with Swarm(weftd(BIN), LIMIT_S, hold_s=1) as cluster:
        report_large(f"{batch} nodes start", cluster.start(batch))
        for first in range(batch, most, batch):
            cluster.launch(range(most)[first:first + batch])
            report_large(f"grown to {len(cluster.live)}", cluster.settle())
        cluster.hold_s = HOLD_S
        victims = random.sample(range(most), most // 10)
        report_large(f"{len(victims)} are killed", cluster.lose(victims))
        check_topics(cluster)


enter_own_network()
run_tests([a_tenth_is_killed, a_third_is_killed, all_are_starved, grows_in_batches])
