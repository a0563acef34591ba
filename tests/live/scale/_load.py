"""_load.py - light, checked load on a large cluster, and the loss of a zone under that load.

Half of the sessions are durable subscribers. Some sessions set new topics and emit at level 1, with
`retry`. No call may fail, every client must reconnect, every durable session must be resumed and
receive all acknowledged messages, and every node must have all acknowledged topics."""

import asyncio
import collections
import functools
import json
import os
import signal
import sys
import time
from collections.abc import Callable, Iterable

from _large import WITH_PARENT, Figures, Swarm, address, weftd
from _mesh import BIN, IS_FULL_SIZE, Failed, Mesh, check, goal, outlast_cold_start, wait_until
from _python import weft

PER_PROCESS = 1000  # sessions, each of which takes four descriptors
LIMIT_S = 180
CALL_S = 60  # the timeout of calls, whose goal is the default of 10 s
SPREAD_S = 1  # a write that is younger may have reached only two nodes


def size(name: str, default: int) -> int:
    return int(os.environ.get(f"SCALE_{name}", default))


def report(phase: str, figures: Figures, is_judged: bool = True) -> None:
    print(f"  {phase}: {figures}", flush=True)
    check(not is_judged or not (figures.false_deaths or figures.alone),
          f"{phase}: no live node is declared dead, and none begins alone")


def report_large(phase: str, figures: Figures) -> None:
    """Like report(), but false deaths only miss a goal at full size. Those clusters saturate a
    small machine, and a node that gets no CPU time is rightly declared dead."""
    report(phase, figures, is_judged=not IS_FULL_SIZE)
    if IS_FULL_SIZE:
        goal(f"{phase}: false deaths, and nodes that began alone",
             figures.false_deaths + figures.alone, at_most=0)


def wait_replicated(mesh: Mesh, cluster: Swarm) -> None:
    mesh.ctl(address(min(cluster.live)), "-t", "55s", "check", "cluster", "--nodes",
             str(len(cluster.live)))


def check_topics(cluster: Swarm, paths: Iterable[str] = (), timeout_s: float = CALL_S) -> None:
    """Writes through each node. Each must then have all those topics, and `paths`."""
    wanted = {*paths, *(f"written/through/{number}" for number in cluster.live)}

    async def visit(number: int) -> None:
        path, lacks = f"written/through/{number}", set(wanted)
        try:
            async with weft.Client(address(number), retry=True, silence=60,
                                   timeout=timeout_s) as client:
                await client.set(path, path)
                await client.subscribe("written/**", lambda update: lacks.discard(update.value))
                before = None
                while lacks and before != len(lacks):  # as long as topics keep arriving
                    before, deadline = len(lacks), time.monotonic() + 2 * timeout_s
                    while lacks and time.monotonic() < deadline:
                        await asyncio.sleep(0.2)
                check(client.node == f"n{number}", f"n{number} keeps its client")
        except weft.Error as why:
            raise Failed(f"a write through n{number} succeeds: {why}") from None
        check(not lacks, f"n{number} lacks {len(lacks)} topics, such as {sorted(lacks)[:5]}")

    async def visit_all() -> None:
        async with asyncio.TaskGroup() as visits:
            for number in cluster.live:
                visits.create_task(visit(number))
                await asyncio.sleep(0.02)

    try:
        asyncio.run(visit_all())
    except ExceptionGroup as failures:
        raise failures.exceptions[0] from None
    print(f"  all {len(cluster.live)} nodes take writes, and have {len(wanted)} topics", flush=True)


class Load:
    """A context in which the load runs. timeout_s applies to each write and message."""

    def __init__(self, mesh: Mesh, cluster: Swarm, sessions: int, timeout_s: float) -> None:
        self.mesh, self.cluster, self.timeout_s = mesh, cluster, timeout_s
        self.slowest_s = 0.0  # of the calls; finish() sets it
        outlast_cold_start()
        servers, count = [*map(address, cluster.live)], -(-sessions // PER_PROCESS)
        script = os.path.join(os.path.dirname(__file__), "_sessions.py")
        self.processes = []
        for index in range(count):
            first = index * len(servers) // count
            self.processes.append(mesh.run("sessions", [
                *WITH_PARENT, sys.executable, "-B", script, f"p{index}", str(sessions // count),
                str(timeout_s), *servers[first:], *servers[:first]]))

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        for each in self.processes:
            each.kill()
            self.mesh.processes.remove(each)

    def wait_running(self) -> None:
        for each in self.processes:
            wait_until(lambda: each.out() or each.process.poll(), "the sessions open", LIMIT_S)
            check(each.out(), f"the sessions open: {each.log()[-600:]}")
        wait_replicated(self.mesh, self.cluster)

    def finish(self, is_exempt: Callable[[str, float], bool] = lambda node, at: False) -> None:
        """Ends and judges the load. is_exempt: may a write that `node` confirmed `at` be lost?"""
        for each in self.processes:
            each.signal(signal.SIGTERM)
        counts: collections.Counter[str] = collections.Counter()
        faults, paths = [], []
        for each in self.processes:
            check(each.wait_exit(LIMIT_S) == 0, f"the load ends: {each.log()[-600:]}")
            result = json.loads(each.out().splitlines()[-1])
            counts.update(result["counts"])
            faults += result["faults"]
            paths += [path for path, node, at in result["written"] if not is_exempt(node, at)]
            self.slowest_s = max(self.slowest_s, result["slowest_s"])
        print("  load:", *(f"{count} {what}," for what, count in counts.items()),
              f"{counts['writes'] - len(paths)} writes exempt, slowest call {self.slowest_s:.1f} s",
              flush=True)
        (self.cluster.folder / "faults.txt").write_text("\n".join(faults), encoding="utf-8")
        check(not faults, f"{len(faults)} faults, listed in faults.txt: {faults[:3]}")
        check(paths and counts["deliveries"] and counts["resumptions"], "the load had an effect")
        check_topics(self.cluster, paths, self.timeout_s)


def lose_zone(mesh: Mesh, nodes: int, zones: int, sessions: int, is_judged: bool) -> None:
    """Kills a whole zone, so that each durable session has a surviving copy. Zones do not protect
    other sessions, nor the last writes through the victims. Unless `is_judged`, false deaths and
    the slowest call are only printed."""
    note = report_large if is_judged else functools.partial(report, is_judged=False)
    victims = range(1, nodes, zones)
    with Swarm(weftd(BIN, zones), LIMIT_S, hold_s=5 if is_judged else 2) as cluster:
        note(f"{nodes} nodes start", cluster.start(nodes))
        cluster.begin_phase()
        with Load(mesh, cluster, sessions, CALL_S) as load:
            load.wait_running()
            note(f"{sessions} sessions open", cluster.settle())
            report(f"{len(victims)} are killed", cluster.lose(victims), is_judged=False)
            wait_replicated(mesh, cluster)
            load.finish(lambda node, at: int(node[1:]) in victims and at > cluster.began - SPREAD_S)
        note("from the kill to the end", cluster.settle(holds=False))
        if is_judged:
            goal(f"slowest call while {len(victims)} of {nodes} nodes are killed", load.slowest_s,
                 "s", at_most=10)
