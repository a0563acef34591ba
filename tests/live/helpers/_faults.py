"""_faults.py - the soak test on a fixed set of nodes, which suffer faults instead of replacements.

The nodes run in the safest mode: `writes.min_members` is a majority, and `topics.fsync` is always.
The workloads of soak/workloads/faults/ use every node during each fault, also those of a minority,
and check in `replaced` that nothing acknowledged was lost. WEFT_SOAK_SEED repeats a schedule."""

import asyncio
import collections
import logging
import os
import random
import signal

import _partitions
from _cluster import Cluster
from _disks import DiskMachines, cut_power
from _mesh import outlast_cold_start
from _soak import Soak, keep_stepping, workload_classes

WORKLOADS = ["faults.appends", "faults.inboxes"]
PAUSE_S, RUSH_S = 0.4, 0.3
LONGEST_S = 14  # beyond failure detection, the timeouts of writes, and the start of hints


class FaultSoak(Soak):
    def __init__(self, mesh, size, settings, seed):
        super().__init__(mesh, [f"writes.min_members={size // 2 + 1}", *settings])
        self.machines, self.size, self.random = DiskMachines(mesh), size, random.Random(seed)
        self.nodes = Cluster(mesh, lambda index: self.machines.boot(index, size, *self.settings))
        for _ in range(size):
            self.nodes.add()
        self.pause_s = PAUSE_S  # between two calls of a client
        self.is_over, self.discarded = False, 0

    async def recover(self):
        """Restarts the killed nodes, and waits until all agree."""
        for node in self.nodes:
            if node.process.poll() == -signal.SIGKILL:
                self.nodes.respawn(node)
        await asyncio.to_thread(self.mesh.wait_ready, *self.nodes)
        await self.agree()

    async def rush(self):
        """Returns while every client has a call in flight."""
        self.pause_s = 0
        await asyncio.sleep(PAUSE_S + self.random.uniform(0, RUSH_S))
        self.pause_s = PAUSE_S

    def split(self):
        """Returns a minority, and the other nodes."""
        nodes = self.random.sample(self.nodes, self.size)
        count = self.random.randint(1, self.size // 2)
        return nodes[:count], nodes[count:]

    async def linger(self, longest_s=LONGEST_S):
        await asyncio.sleep(self.random.uniform(1, longest_s))


async def partition(cluster):
    _partitions.cut(*cluster.split())
    await cluster.linger()
    _partitions.heal()


async def one_way_cut(cluster):
    sources, targets = cluster.random.sample(cluster.split(), 2)
    _partitions.change_rules(f"rule add pref 10 from {source.host} to {target.host} blackhole"
                             for source in sources for target in targets)
    await cluster.linger()
    _partitions.heal()


async def pause(cluster):
    paused, _ = cluster.split()
    for node in paused:
        node.signal(signal.SIGSTOP)
    await cluster.linger()
    for node in paused:
        node.signal(signal.SIGCONT)


async def kill(cluster):
    node = cluster.random.choice(cluster.nodes)
    if cluster.random.random() < 0.5:
        node.kill()
    else:
        cut_power([node])
    await cluster.linger(4)


async def power_cut(cluster):
    torn = cluster.random.choice([0, 0, cluster.random.random()])
    cluster.discarded += cut_power(cluster.nodes, torn)


async def strike_all(cluster, faults):
    for fault in faults:
        print(f"  {cluster.replacements + 1}/{len(faults)}: {fault.__name__}", flush=True)
        await cluster.rush()
        await fault(cluster)
        await cluster.recover()
        cluster.replacements += 1
        await cluster.each("replaced")


async def run(cluster, faults, classes):
    await cluster.recover()
    outlast_cold_start()
    cluster.workloads = [kind(cluster) for kind in classes]
    try:
        await cluster.each("start")
        striking = asyncio.create_task(strike_all(cluster, faults))
        await asyncio.gather(striking,
                             *(keep_stepping(each, striking) for each in cluster.workloads))
    finally:
        cluster.is_over = True
    for kind, summary in zip(classes, await cluster.each("finish")):
        print(f"  {kind.__name__}: {summary}")
    counts = collections.Counter(fault.__name__ for fault in faults)
    print(f"  {dict(counts)}; power cuts discarded {cluster.discarded} bytes")


def soak(mesh, size, faults, settings=()):
    """Strikes a cluster of `size` nodes with these faults, in random order."""
    logging.getLogger("weft").setLevel(logging.CRITICAL)
    seed = int(os.environ.get("WEFT_SOAK_SEED", random.randrange(10 ** 6)))
    print(f"  {size} nodes, WEFT_SOAK_SEED={seed}", flush=True)
    classes = workload_classes(WORKLOADS)
    settings = [*(each for kind in classes for each in kind.settings), *settings]
    cluster = FaultSoak(mesh, size, settings, seed)
    asyncio.run(run(cluster, cluster.random.sample(faults, len(faults)), classes))
