"""_outages.py - the faults of long_majority.py. None takes the data of more than a minority. Nodes
that a fault leaves down are started afterwards."""

import asyncio
import contextlib
import pathlib
import signal

import _partitions
from _devices import now
from _disks import cut_power, disk_is
from _mesh import LIMIT_S, SMALL, check
from _faults import FaultSoak

LONGEST_S = 24  # beyond failure detection and the grace period of wills
# Those of `weftctl init --safety majority`, besides what FaultSoak sets, with a shorter wait.
SETTINGS = ["sessions.safety=majority", "drain.limit=25s", "topics.wait=4s",
            "log.connections=true", *SMALL[1::2]]


def names(nodes):
    return ",".join(node.node_name for node in nodes)


class MajoritySoak(FaultSoak):
    def __init__(self, mesh, size, seed, fleet):
        super().__init__(mesh, size, SETTINGS, seed)
        self.fleet, self.down = fleet, []

    def note(self, text):
        self.fleet.note(f"cluster {text}")

    def shuffled(self, nodes):
        return self.random.sample(nodes, len(nodes))

    async def linger(self, longest_s=LONGEST_S):
        await super().linger(longest_s)

    async def serve_without_minority(self):
        """Often requires all deliveries now, because the minority might never return."""
        await self.linger(LONGEST_S / 2)
        if self.random.random() < 0.6:
            await self.fleet.verify()

    def cut_power(self, nodes):
        self.note(f"cuts the power of {names(nodes)}")
        cut_power(nodes, self.random.choice([0, 0, 1, self.random.random()]))
        self.down += nodes

    async def stop(self, nodes):
        is_in_turn = self.random.random() < 0.75
        for group in [[node] for node in nodes] if is_in_turn else [nodes]:
            self.note(f"stops {names(group)}")
            for node in group:
                node.signal(signal.SIGTERM)
            for node in group:
                code = await asyncio.to_thread(node.wait_exit, 2 * LIMIT_S)
                check(code == 0, f"{node.name} exits with 0, not {code}")
            await asyncio.sleep(self.random.choice([0, 1]))
        self.down += nodes

    async def start(self, count):
        """Starts any `count` of the stopped nodes, and waits until all running ones are ready."""
        for node in self.random.sample(self.down, count):
            await asyncio.sleep(self.random.choice([0, 0, 1.5]))
            self.down.remove(node)
            restarted = self.nodes.respawn(node)
            self.note(f"starts {node.node_name} as {restarted.name}")
        await asyncio.to_thread(self.mesh.wait_ready, *set(self.nodes).difference(self.down))

    def note_majority(self):
        self.note("has a majority again")
        self.fleet.outages[-1].grace_began = now()

    async def restore_majority(self):
        if len(self.down) > self.size // 2:
            await self.start(len(self.down) - self.size // 2)
            self.note_majority()
        await self.serve_without_minority()

    async def recover(self):
        await self.start(len(self.down))
        for node in self.nodes:
            check(node.process.poll() is None, f"{node.name} runs:\n{node.log()[-500:]}")
        await self.agree()


async def partition(cluster):
    minority, others = cluster.split()
    cluster.note(f"cuts off {names(minority)}")
    _partitions.cut(minority, others)
    await cluster.linger()
    _partitions.heal()


async def link_failure(cluster):
    one, other = cluster.shuffled(cluster.nodes)[:2]
    cluster.note(f"cuts the link of {names([one, other])}")
    _partitions.cut([one], [other])
    await cluster.linger(LONGEST_S / 2)
    _partitions.heal()


async def total_partition(cluster):
    for index, node in enumerate(cluster.nodes[:-1]):
        _partitions.cut([node], cluster.nodes[index + 1:])
    await cluster.linger()
    _partitions.heal()
    cluster.note_majority()


async def freeze(cluster):
    minority, _ = cluster.split()
    cluster.note(f"freezes {names(minority)}")
    for node in minority:
        node.signal(signal.SIGSTOP)
    await cluster.linger()
    for node in minority:
        node.signal(signal.SIGCONT)


async def hanging_disk(cluster):
    minority, _ = cluster.split()
    cluster.note(f"stalls the disks of {names(minority)}")
    with contextlib.ExitStack() as stack:
        for node in minority:
            stack.enter_context(disk_is(node, "stalled"))
        await cluster.linger()


async def failing_disk(cluster):
    """The majority must serve everything while the disks are still failing."""
    minority, _ = cluster.split()
    cluster.note(f"fails the disks of {names(minority)}")
    with contextlib.ExitStack() as stack:
        for node in minority:
            stack.enter_context(disk_is(node, "failing"))
        await cluster.linger()
        await cluster.fleet.verify()


async def minority_loss(cluster):
    cluster.cut_power(cluster.split()[0])
    await cluster.serve_without_minority()


async def disk_loss(cluster):
    await minority_loss(cluster)
    for node in cluster.down:
        for path in [*pathlib.Path(cluster.mesh.folder).glob(f"{node.node_name}.*"),
                     *node.disk.iterdir()]:
            path.unlink()


async def majority_loss(cluster):
    cluster.cut_power(cluster.split()[1])
    await cluster.linger()
    await cluster.restore_majority()


async def power_cut(cluster):
    cluster.cut_power(cluster.nodes)
    await cluster.restore_majority()


async def stop_some(cluster):
    await cluster.stop(cluster.shuffled(cluster.nodes)[cluster.random.randrange(1, cluster.size):])
    await cluster.restore_majority()


async def stop_all(cluster):
    await cluster.stop(cluster.shuffled(cluster.nodes))
    await cluster.restore_majority()


FAULTS = {fault.__name__: fault for fault in (
    partition, link_failure, total_partition, freeze, hanging_disk, failing_disk, minority_loss,
    disk_loss, majority_loss, power_cut, stop_some, stop_all)}
