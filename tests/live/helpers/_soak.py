"""_soak.py - replaces the nodes of a cluster, one at a time, under all workloads at once.

Each file in soak/workloads/ defines one subclass of Workload, which checks its promises from what
its own clients observe. To run only some of them, set WEFT_SOAK=requests,topics."""

import asyncio
import importlib
import logging
import os
import pkgutil
import re
import signal
import time

from _cluster import Cluster
from _machines import NAME, Machines, host_of
from _mesh import Failed, check, outlast_cold_start
from _partitions import WEB_PORT
from _python import LIMIT_S, until, weft

ROTATING = 3
STEP_S = 0.2
REPLACEMENT_S = 3  # at least, because what is kept for a fixed time grows with the rate
SETTINGS = ["drain.limit=25s", f"web.names={NAME}", "mqtt.on=true"]


class Workload:
    """One use of the cluster, with its checker. Any exception fails the test."""

    settings = ()  # for every node, as KEY=VALUE

    def __init__(self, cluster):
        self.cluster = cluster

    async def start(self):
        """Runs once, before the first replacement."""

    async def step(self):
        """Runs five times a second, concurrently with the replacements."""

    async def joined(self, node, client):
        """Runs as soon as a new node is ready. The client is connected to that node."""

    async def replaced(self):
        """Runs when a node is gone and the others agree. The next replacement waits for it."""

    async def finish(self):
        """Runs after the last step, and returns a summary of what was checked."""


async def eventually(condition, claim):
    """Returns the first true result of a coroutine function."""
    end = time.monotonic() + LIMIT_S
    while not (result := await condition()):
        check(time.monotonic() < end, f"waited {LIMIT_S} s: {claim}")
        await asyncio.sleep(0.05)
    return result


class Soak:
    """`nodes` are those that the DNS name lists, oldest first. The veteran is a further member. It
    is replaced last, so that it shows what accumulates in a process."""

    url = f"ws://{NAME}:{WEB_PORT}/weft"

    def __init__(self, mesh, settings):
        self.mesh, self.machines, self.settings = mesh, Machines(mesh), settings
        self.nodes, self.veteran, self.clients, self.workloads = [], None, [], []
        self.started = Cluster(mesh, self.spawn)  # including the nodes that are gone
        self.replacements = 0
        self.recovered_at = 0.0  # from the last crash

    def has_crashed_since(self, moment):
        """Returns whether a crash may have affected a call that began at this monotonic time."""
        return moment <= self.recovered_at

    async def connect(self, **options):
        """Returns a client that knows only the DNS name, and lasts until the test ends."""
        client = weft.Client(self.url, **options)
        await client.open()
        self.clients.append(client)
        return client

    async def each(self, hook, *arguments):
        return await asyncio.gather(*(getattr(each, hook)(*arguments) for each in self.workloads))

    def spawn(self, index):
        return self.machines.spawn(index, *self.settings, f"mqtt.host={host_of(index)}",
                                   seeds=[NAME] if index else [], has_files=True)

    async def add(self):
        began = time.monotonic()
        node = self.started.add()
        await asyncio.to_thread(self.mesh.wait_ready, node)
        node.join_s = time.monotonic() - began
        async with weft.Client(node.url) as client:
            await self.each("joined", node, client)
        self.list_nodes([*self.nodes, node])

    def list_nodes(self, nodes):
        self.nodes = nodes
        self.machines.resolve_to(node.host for node in nodes)

    async def remove(self, node, is_crash=False):
        self.list_nodes([other for other in self.nodes if other is not node])
        if is_crash:
            self.recovered_at = float("inf")
        node.signal(signal.SIGKILL if is_crash else signal.SIGTERM)
        await until(lambda: node.process.poll() is not None, f"{node.name} exits")
        check(is_crash or node.process.returncode == 0, f"{node.name} stops cleanly")
        check(not re.search(" refused name=.* is leaving", node.log()),
              f"{node.name} does not warn about members that redial it")

    async def agree(self):
        """Waits as an operator does before stopping the next node."""
        count = len(self.nodes) + (self.veteran is not None)
        await asyncio.to_thread(self.mesh.ctl, self.nodes[-1], "-t", "50s", "check", "cluster",
                                "--nodes", str(count))

    async def replace(self, old, is_crash=False):
        await self.add()
        await self.agree()
        if old is self.veteran:
            self.veteran = None
        await self.remove(old, is_crash)
        await self.agree()
        self.machines.silence(old.host)
        await until(lambda: all(client.node != old.node_name for client in self.clients),
                    f"all clients have left {old.name}")
        self.replacements += 1
        await self.each("replaced")
        if is_crash:
            self.recovered_at = time.monotonic()


def workload_classes(names):
    folder = os.path.join(os.path.dirname(__file__), "..", "soak", "workloads")
    names = names or [module.name for module in pkgutil.iter_modules([folder])]
    for name in os.environ.get("WEFT_SOAK", ",".join(names)).split(","):
        importlib.import_module(f"workloads.{name}")
    return Workload.__subclasses__()


async def replace_all(cluster, count):
    """Replaces `count` nodes. Every fourth crashes, and the others stop gracefully."""
    for number in range(1, count):
        await asyncio.gather(cluster.replace(cluster.nodes[0], is_crash=number % 4 == 2),
                             asyncio.sleep(REPLACEMENT_S))
    await cluster.replace(cluster.veteran)


async def keep_stepping(workload, replacing):
    while not replacing.done():
        await workload.step()
        await asyncio.sleep(STEP_S)


async def run(mesh, count, plan, classes):
    cluster = Soak(mesh, SETTINGS + [each for kind in classes for each in kind.settings])
    for _ in range(1 + ROTATING):
        await cluster.add()
    cluster.veteran = cluster.nodes[0]
    cluster.list_nodes(cluster.nodes[1:])
    await cluster.agree()
    outlast_cold_start()
    cluster.workloads = [kind(cluster) for kind in classes]
    try:
        await cluster.each("start")
        replacing = asyncio.create_task(plan(cluster, count))
        await asyncio.gather(replacing,
                             *(keep_stepping(each, replacing) for each in cluster.workloads))
        for kind, summary in zip(classes, await cluster.each("finish")):
            print(f"  {kind.__name__}: {summary}")
    except (Failed, weft.Error):
        print(f"  failed after {cluster.replacements} replacements")
        raise
    finally:
        await asyncio.gather(*(client.close() for client in cluster.clients))


def soak(mesh, count, plan=replace_all, names=None):
    """Runs plan(cluster, count) under the named workloads, by default all."""
    logging.getLogger("weft").setLevel(logging.ERROR)
    asyncio.run(run(mesh, count, plan, workload_classes(names)))
