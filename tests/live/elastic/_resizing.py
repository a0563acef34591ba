"""_resizing.py - an operator who knows nothing about quorums, and does what `cluster plan` prints,
and a load that checks that nothing acknowledged is lost meanwhile."""

import asyncio
import contextlib
import itertools
import json
import logging
import pathlib
import signal
from typing import Any

import _mqtt
from _elastic import Elastic
from _mesh import BIN, Mesh, Node, check, wait_until
from _python import until, weft

MAJORITY = "sessions.safety=majority", "topics.fsync=always"


class Operator:
    """All nodes share one configuration file. The oldest node is always the next to go."""

    def __init__(self, mesh: Mesh, count: int, min_members: int, *settings: str,
                 programs: str = BIN) -> None:
        self.mesh, self.programs, self.numbers = mesh, programs, itertools.count()
        self.nodes = Elastic(mesh, 0, *settings, has_files=True)
        self.file = pathlib.Path(mesh.folder, "weft.json")
        self.start({"count": count, "min_members": min_members, "expect": count})
        self.nodes.wait_agreed()

    def write(self, step: dict[str, Any]) -> None:
        self.file.write_text(json.dumps({"expect": step["expect"],
                                         "writes": {"min_members": step["min_members"]}}))

    def set(self, step: dict[str, Any], nodes: list[Node] | None = None) -> None:
        self.write(step)
        for node in nodes or self.nodes:
            seen = len(node.log())
            node.signal(signal.SIGHUP)
            wait_until(lambda: " reloaded" in node.log()[seen:], f"{node.name} reloads")

    def start(self, step: dict[str, Any]) -> None:
        self.write(step)
        for _ in range(step["count"]):
            self.nodes.add(name=f"n{next(self.numbers)}", words=("-c", str(self.file)),
                           programs=self.programs)
        self.mesh.wait_ready(*self.nodes)

    def stop(self, step: dict[str, Any]) -> None:
        witness = self.nodes[-1]
        seen = len(witness.log())
        self.nodes.stop_and_remove(*self.nodes[:step["count"]])
        if "view-installed" in step["text"]:
            wait_until(lambda: " view-installed" in witness.log()[seen:], "the view changes")

    def plan(self, target: int, code: int = 0) -> Any:
        return self.mesh.json(self.nodes[-1], "-t", "30s", "cluster", "plan", "--nodes",
                              str(target), code=code)

    def steps(self, target: int) -> list[dict[str, Any]]:
        """Returns the steps without their numbers, or none while a member does not answer."""
        plan = self.mesh.json(self.nodes[-1], "cluster", "plan", "--nodes", str(target), code=None)
        return [{**step, "step": None} for step in plan.get("steps", [])]

    def follow(self, target: int, after_step: Any = lambda: None) -> list[dict[str, Any]]:
        steps = wait_until(lambda: self.steps(target), "there is a plan")
        for done, step in enumerate(steps):
            wait_until(lambda: self.steps(target) == steps[done:], f"{steps[done:]} remain")
            if step["check"] is not None:
                self.mesh.ctl(self.nodes[-1], *step["check"].split()[1:])
            if step["action"] != "verify":
                getattr(self, step["action"])(step)
            after_step()
        check(len(self.nodes) == target, f"the cluster has {target} nodes")
        return steps


class Load:
    """Writes topics and emits messages, which go to connected and to offline durable sessions."""

    def __init__(self, nodes: Elastic, stack: contextlib.AsyncExitStack) -> None:
        self.nodes, self.stack, self.is_running, self.failures = nodes, stack, True, 0
        self.written: set[str] = set()
        self.emitted: set[str] = set()
        self.inboxes: list[set[str]] = []

    async def connect(self, node: Node, **options: Any) -> Any:
        servers = [node.clients, *(other.clients for other in self.nodes if other is not node)]
        return await self.stack.enter_async_context(weft.Client(",".join(servers), **options))

    async def subscribe(self, node: Node, name: str) -> None:
        inbox: set[str] = set()
        client = await self.connect(node, name=name, expiry=600)
        await client.subscribe("all", lambda job: inbox.add(job.value), emitted=True, delivery=1)
        self.inboxes.append(inbox)

    async def drive(self, client: Any, prefix: str) -> None:
        for name in (f"{prefix}-{number}" for number in itertools.count()):
            if not self.is_running:
                return
            try:
                await client.set(f"w/{name}", name)
                self.written.add(f"w/{name}")
                await client.emit("all", name, delivery=1)
                self.emitted.add(name)
            except weft.Error:
                self.failures += 1
            await asyncio.sleep(0.1)

    def await_progress(self) -> None:
        wanted = len(self.emitted) + 6
        wait_until(lambda: len(self.emitted) >= wanted, "messages are acknowledged")

    def verify_stored(self, offline: list[str]) -> None:
        self.nodes.wait_agreed()
        for node in self.nodes:
            out = self.nodes.mesh.ctl(node, "-o", "jsonl", "topic", "ls", "w/**")[0]
            lost = self.written - {json.loads(line)["path"] for line in out.splitlines()}
            check(not lost, f"{node.name} lacks {lost}")
        for name, node in zip(offline, itertools.cycle(self.nodes)):
            device, due = _mqtt.resume(node, name), set(self.emitted)
            while due:
                due.discard(device.message().payload.decode())
            device.disconnect()


async def follow_under_load(operator: Operator, *targets: int) -> list[dict[str, Any]]:
    """Resizes to each target in turn, and returns all steps. One of the first nodes must stay,
    because the clients know no others."""
    logging.getLogger("weft").setLevel(logging.ERROR)
    nodes, steps = operator.nodes, []
    offline = nodes.create(6)
    async with contextlib.AsyncExitStack() as stack:
        load = Load(nodes, stack)
        for node in nodes:
            await load.subscribe(node, f"reader-{node.node_name}")
        writers = [asyncio.create_task(load.drive(await load.connect(node), node.node_name))
                   for node in nodes]
        for target in targets:
            steps += await asyncio.to_thread(operator.follow, target, load.await_progress)
        load.is_running = False
        await asyncio.gather(*writers)
        await until(lambda: all(load.emitted <= inbox for inbox in load.inboxes),
                    "each connected session has every acknowledged message")
        await asyncio.to_thread(load.verify_stored, offline)
    print(f"  {len(load.written)} writes and {len(load.emitted)} messages kept; "
          f"{load.failures} calls failed")
    return steps
