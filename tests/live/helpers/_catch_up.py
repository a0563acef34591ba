"""_catch_up.py - scenarios in which a node must catch up over a limited link, under a load.

In each, no write may fail, no live member may be declared dead, and all nodes must end with the
load's data. A transfer that starts over is recognized by the bytes that its link carries. Times
are printed with their goals, but are no verdict. TRANSFERS_LOGS names a directory that receives
the nodes' logs."""

import asyncio
import contextlib
import dataclasses
import json
import math
import os
import random
import re
import shutil
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from typing import Any

import _partitions
from _cluster import Cluster
from _loads import Load, connect
from _machines import http, metrics
from _mesh import BIN, IS_LONG, Failed, Mesh, check, goal, outlast_cold_start, sized, wait_until
from _python import LIMIT_S, weft
from _shaping import Link, Network, run_helper

MB = 1_000_000
RING_BYTES = 8 << 20
# A link may carry this multiple of the stored and written bytes, plus gossip.
OVERHEAD, GOSSIP_BYTES_PER_S = 1.5, 10_000
COUNTERS = "log_snapshots_in", "log_pulled_bytes", "log_pulls_repeated", "topics_adopted"


@dataclasses.dataclass
class Setup:
    load: Load
    mbit: float
    members: int = 2  # before a join
    is_majority: bool = False
    round_trip_s: float = 0
    member_programs: str = BIN
    joiner_programs: str = BIN

    def goal_s(self) -> float:
        return 1.5 * self.load.stored_bytes / (self.mbit * MB / 8 - self.load.rate) + 5


def is_ready(node: Any) -> bool:
    check(node.process.poll() is None, f"{node.name} runs")
    return " info ready" in node.log()


def sync_status(node: Any) -> Any:
    return json.loads(http(node, "status.json")).get("sync")


class Transfer:
    """Watches a link from now on."""

    def __init__(self, setup: Setup, link: Link) -> None:
        self.load, self.link, self.began = setup.load, link, time.monotonic()
        self.carried_before, self.written_before = link.carried_bytes(), self.load.written_bytes
        self.limit_s = LIMIT_S + 6 * self.load.stored_bytes / (setup.mbit * MB / 8)

    def elapsed_s(self) -> float:
        return time.monotonic() - self.began

    def count_bytes(self) -> tuple[int, int]:
        return (self.link.carried_bytes() - self.carried_before,
                self.load.written_bytes - self.written_before)

    def __str__(self) -> str:
        carried, written = self.count_bytes()
        return (f"in {self.elapsed_s():.1f} s the link carried {carried / MB:.1f} MB, for "
                f"{self.load.stored_bytes / MB:.1f} MB stored and {written / MB:.1f} MB written "
                f"({written / MB / self.elapsed_s():.2f} MB/s)")

    async def pause(self, claim: str) -> None:
        """Waits a moment for the claim, and fails if the link has carried too much without it."""
        await asyncio.sleep(0.2)
        carried, written = self.count_bytes()
        bound = OVERHEAD * (self.load.stored_bytes + written)
        if carried > bound + GOSSIP_BYTES_PER_S * self.elapsed_s():
            raise Failed(f"{claim} without repeated transfers: {self}")
        if self.elapsed_s() > self.limit_s:
            raise Failed(f"{claim}: {self}")


class Testbed:
    """A cluster on a shaped network, with its load."""

    def __init__(self, mesh: Mesh, setup: Setup, name: str) -> None:
        self.name = name
        self.mesh, self.setup, self.load = mesh, setup, setup.load
        self.network = Network(mesh, setup.round_trip_s)
        self.nodes = Cluster(mesh, self.spawn)
        self.excused: dict[str, int] = {}  # how much of each log precedes the end of a fault
        for _ in range(setup.members):
            self.nodes.add(setup.member_programs).wait_listening()
        for node in self.nodes:
            node.clients = f"{node.host}:{_partitions.CLIENT_PORT}"  # not the proxy's address
        self.nodes.wait_agreed()
        outlast_cold_start()

    def spawn(self, index: int, programs: str) -> Any:
        settings = ["memory.topics=4GiB", *["writes.min_members=2"] * self.setup.is_majority]
        return self.network.spawn(index, *settings, programs=programs)

    def limit(self, index: int) -> Transfer:
        return Transfer(self.setup, self.network.limit(index, self.setup.mbit))

    async def wait_agreed(self) -> None:
        await asyncio.to_thread(self.nodes.wait_agreed)

    async def wait_dead(self, victim: Any) -> None:
        for node in self.nodes.others(victim):
            await asyncio.to_thread(node.wait_log, f"name={victim.node_name} state=dead")

    def excuse_deaths(self) -> None:
        self.excused = {node.name: len(node.log()) for node in self.nodes}

    async def wait_current(self, node: Any, transfer: Transfer) -> None:
        """Waits until the node has the versions that the first node has now, or later ones."""
        async def versions(client: weft.Client, selector: str = "stock/**") -> dict[str, Any]:
            rows = await client.fetch(selector, without_values=True)
            return {row.path: row.version for row in rows}

        def outdated(found: dict[str, Any], paths: Iterable[str]) -> list[str]:
            return [path for path in paths if found.get(path, weft.Version()) < wanted[path]]

        wanted = await versions(self.load.clients[0])
        async with connect(node.clients) as client:
            check(client.node == node.node_name, f"{node.name} serves its client")
            while paths := outdated(await versions(client), wanted):
                path = random.choice(paths)  # polling all of them would slow the load down
                await transfer.pause(f"{node.name} catches up")
                while outdated(await versions(client, path), [path]):
                    await transfer.pause(f"{node.name} catches up")

    @contextlib.asynccontextmanager
    async def timing_requests(self) -> AsyncIterator[None]:
        """Compares requests between the first two nodes with the time before, in long tests."""
        if not IS_LONG or len(self.nodes) < 2:
            yield
            return
        probe = await asyncio.to_thread(run_helper, self.mesh, "_requests.py",
                                        self.nodes[0].clients, self.nodes[1].clients)
        await asyncio.to_thread(wait_until, probe.out, "the first request is answered")
        await asyncio.sleep(sized(0.5, 5))
        began = time.monotonic()
        yield
        probe.kill()
        before: list[float] = []
        during: list[float] = []
        for line in probe.out().split("\n")[:-1]:
            start, seconds = map(float, line.split())
            (before if start < began else during).append(1000 * seconds)
        check(math.inf not in before + during, "no request between the other members fails")
        earlier, p99 = (sorted(each)[len(each) * 99 // 100] for each in (before, during))
        goal(f"{self.name}: p99 of requests, earlier {earlier:.1f} ms", p99, "ms",
             at_most=2 * earlier + 20)

    async def verify(self) -> None:
        await self.wait_agreed()
        async with connect(self.nodes[-1].clients) as client:
            await self.load.verify(client)
        for node in self.nodes:
            deaths = re.findall(r".* state=dead.*", node.log()[self.excused.get(node.name, 0):])
            check(not deaths, f"{node.name} declares no live member dead: {deaths}")
        counts = metrics(self.nodes[-1])
        print(f"  slowest write: {self.load.slowest_s:.2f} s;",
              *(f"{name}={counts.get(f'weft_{name}_total', 0):.0f}" for name in COUNTERS))


async def join(testbed: Testbed) -> None:
    """A new node becomes ready while the load goes on."""
    async with testbed.timing_requests():
        transfer = testbed.limit(len(testbed.nodes))
        joiner = testbed.nodes.add(testbed.setup.joiner_programs)
        while not is_ready(joiner):
            await transfer.pause("the new node becomes ready")
        goal(f"{testbed.name}: ready", transfer.elapsed_s(), "s", at_most=testbed.setup.goal_s())
        print(f"  {transfer}")
        synced = re.search(r" synced handlers=(\d+) .* topics=(\d+)", joiner.log())
        check(synced and sum(map(int, synced.groups())) >= testbed.load.count - testbed.load.batch,
              "the node has the data when it becomes ready")
        await asyncio.sleep(sized(1, 5) if IS_LONG else 1)  # writes now depend on the new node


async def join_behind(testbed: Testbed) -> None:
    """A new node whose link is slower than the writes reports that, and waits for fewer writes."""
    transfer = testbed.limit(len(testbed.nodes))
    joiner = testbed.nodes.add(testbed.setup.joiner_programs)
    pattern = r"warn sync-behind receive_rate=[1-9]\d* write_rate=[1-9]\d*"
    while not (warning := re.search(pattern, joiner.log())):
        check(not is_ready(joiner), "a node that cannot keep up does not serve")
        await transfer.pause("the new node logs sync-behind")
    print(f"  {warning[0]}; {transfer}")
    while not (status := sync_status(joiner))["behind"]:
        await transfer.pause("/status.json shows that the node cannot catch up")
    check(0 < status["receive_rate"] < status["write_rate"] and
          0 < status["received_bytes"] <= transfer.link.carried_bytes(), f"plausible: {status}")
    await asyncio.sleep(sized(0, 30) if IS_LONG else 0)
    check(not is_ready(joiner), "a node that cannot keep up does not serve")
    testbed.load.rate = testbed.setup.mbit * MB / 8 / 10
    transfer = Transfer(testbed.setup, transfer.link)
    while not is_ready(joiner):  # what is already under way has no bound in this transfer's bytes
        check(transfer.elapsed_s() < transfer.limit_s, "the node is ready once writes slow down")
        await asyncio.sleep(0.1)
    goal(f"{testbed.name}: ready after the writes slowed", transfer.elapsed_s(), "s",
         at_most=testbed.setup.goal_s())
    joiner.wait_log(r"info syncing received_bytes=[1-9]\d* receive_rate=[1-9]\d* write_rate=\d+")
    await asyncio.to_thread(wait_until, lambda: sync_status(joiner) is None, "the status ends")


async def return_from_partition(testbed: Testbed) -> None:
    """The last member is cut off until it has missed more than the others' rings hold."""
    *others, absent = testbed.nodes
    link = testbed.limit(len(others)).link
    written_before = testbed.load.written_bytes
    _partitions.cut(others, [absent])
    await testbed.wait_dead(absent)
    for node in others:
        await asyncio.to_thread(absent.wait_log, f"name={node.node_name} state=dead", LIMIT_S)
    enough = testbed.load.written_bytes + 10 * MB * len(others)
    while testbed.load.written_bytes < enough:
        await asyncio.sleep(0.1)
    async with testbed.timing_requests():
        testbed.excuse_deaths()
        _partitions.heal()
        transfer = Transfer(testbed.setup, link)
        await testbed.wait_current(absent, transfer)
        print(f"  has what it missed: {transfer}")
        await testbed.wait_current(absent, transfer)
        print(f"  has what was written meanwhile: {transfer}")
        needed = testbed.load.written_bytes - written_before + RING_BYTES * len(testbed.nodes)
        check(transfer.count_bytes()[0] < OVERHEAD * needed, "adopted values are not sent back")


async def crash(testbed: Testbed) -> None:
    """All links are limited, and the survivors take over the topics of a member that is killed."""
    victim = testbed.nodes.pop()
    *_, transfer = map(testbed.limit, range(len(testbed.nodes)))
    async with testbed.timing_requests():
        victim.kill()
        await testbed.wait_dead(victim)
        testbed.excuse_deaths()
        await asyncio.sleep(testbed.setup.goal_s() / 3)  # enough to copy the victim's share
        await testbed.wait_current(testbed.nodes[-1], transfer)
        await transfer.pause("the survivors take over")
        print(f"  {transfer}")


def case(name: str, scenario: Callable[[Testbed], Coroutine[Any, Any, None]], setup: Setup
         ) -> Callable[[Mesh], None]:
    """Returns a function for run_tests()."""
    async def play(testbed: Testbed) -> None:
        async with setup.load.stored(testbed.nodes[0].clients):
            await testbed.wait_agreed()
            async with setup.load.changing():
                await scenario(testbed)
            await testbed.verify()

    def test(mesh: Mesh) -> None:
        try:
            asyncio.run(play(Testbed(mesh, setup, name)))
        except weft.Error as why:
            raise Failed(f"a call failed: {why}") from why
        finally:
            if folder := os.environ.get("TRANSFERS_LOGS"):
                shutil.copytree(mesh.folder, os.path.join(folder, name), dirs_exist_ok=True)

    test.__name__ = name
    return test
