"""Large clusters with default settings survive losses and overload. This needs an idle machine.

Arguments select cases. The environment overrides each size("NAME", ..) with SCALE_NAME."""

import os
import random
import subprocess
import time

from _large import WITH_PARENT, Swarm, weftd
from _load import check_topics, lose_zone, report, size
from _mesh import BIN, Mesh, run_tests
from _partitions import enter_own_network

NODES = size("NODES", 100)


def a_tenth_is_killed(mesh: Mesh) -> None:
    lose_zone(mesh, NODES, zones=10, sessions=size("SESSIONS", 5000), is_timed=True)


def a_third_is_killed(_: Mesh) -> None:
    with Swarm(weftd(BIN)) as cluster:
        report(f"{NODES} nodes start", cluster.start(NODES))
        report(f"{NODES // 3} are killed", cluster.lose(random.sample(range(NODES), NODES // 3)))
        check_topics(cluster)


def all_are_starved(_: Mesh) -> None:
    """The nodes have the lowest priority, and compete with busy loops."""
    with Swarm(weftd(BIN, nice=19)) as cluster:
        report(f"{NODES} nodes start", cluster.start(NODES))
        cluster.begin_phase()
        idle = cluster.settle().cpu_s / cluster.hold_s
        loops = [subprocess.Popen([*WITH_PARENT, "sh", "-c", "while :; do :; done"])
                 for _ in range(size("LOOPS_PER_CORE", 32) * len(os.sched_getaffinity(0)))]
        try:
            cluster.begin_phase()
            time.sleep(size("STARVED_S", 30))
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
    most, batch = size("LARGEST", 200), size("BATCH", 20)
    with Swarm(weftd(BIN), hold_s=1) as cluster:
        report(f"{batch} nodes start", cluster.start(batch))
        for first in range(batch, most, batch):
            cluster.launch(range(most)[first:first + batch])
            report(f"grown to {len(cluster.live)}", cluster.settle())
        cluster.hold_s = 5
        report(f"{most // 10} are killed", cluster.lose(random.sample(range(most), most // 10)))
        check_topics(cluster)


enter_own_network()
run_tests([a_tenth_is_killed, a_third_is_killed, all_are_starved, grows_in_batches])
