"""Requests to a filter reach every healthy client once, while 1% of the clients never answer.

Beside the minimal pages, some clients use the Python library, half of them with durable sessions.
"""

import asyncio
import collections
import contextlib
import functools
import gc
import json
import resource
import time
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from _mesh import BIN, Mesh, Node, check, goal
from _mqtt import settings
from _pages import PATH, PROPERTIES, Network, Page, Sender, wire
from _python import until, weft

LIBRARY_CLIENTS = 12
REBALANCE_GOAL_S, REBALANCE_LIMIT_S = 60, 600


class Load(NamedTuple):
    pages: int
    period_s: float  # between two broadcasts
    timeout_s: float
    steady_s: float
    restarts: int


@functools.cache
def decode_part(fields: bytes) -> tuple[Any, str]:
    part = wire.decode("part", fields)
    return part["session"], weft.Code(part["outcome"]).name


class Auction:
    def __init__(self, mesh: Mesh, load: Load) -> None:
        self.mesh, self.load, self.network = mesh, load, Network()
        self.nodes: dict[int, Node] = {}  # by web port
        self.healthy: dict[Any, list[int]] = {}  # the notices of each session
        self.silent: dict[Any, list[int]] = {}
        for name in "abc":
            self.start_node(name, 0)
        self.sender = Sender(self.network, self.network.ports[0])

    def start_node(self, name: str, port: int) -> None:
        node = self.mesh.start(name, *settings(f"web.port={port}", "drain.limit=60s"),
                               seeds=list(self.nodes.values()))
        port = int(node.wait_log(r" listening .*web=\S*:(\d+)").group(1))
        self.nodes[port] = node
        self.mesh.wait_agreed(*self.nodes.values())
        self.network.ports.append(port)

    async def connect(self, stack: contextlib.AsyncExitStack) -> None:
        ports = self.network.ports
        for number in range(LIBRARY_CLIENTS):
            terms = {"name": f"bidder{number}", "expiry": 600} if number % 2 else {}
            client = await stack.enter_async_context(weft.Client(
                ",".join(f"ws://127.0.0.1:{port}" for port in ports), properties=PROPERTIES,
                **terms))
            notices = self.healthy[client.session] = []
            await client.handle(PATH, lambda request, to=notices: to.append(int(request.value)),
                                is_direct=True)
        for first in range(0, self.load.pages, 100):
            pages = [Page(self.network, ports[number % 3], is_silent=number == first)
                     for number in range(first, first + 100)]
            await until(lambda: all(page.is_ready for page in [self.sender, *pages]), "pages open")
            for page in pages:
                group = self.silent if page.is_silent else self.healthy
                group[page.welcome["session"]] = page.notices

    async def idle(self) -> None:
        await asyncio.sleep(self.load.steady_s)

    async def restart(self) -> None:
        for port in list(self.nodes)[:self.load.restarts]:
            node = self.nodes.pop(port)
            self.network.ports.remove(port)
            node.process.terminate()
            await asyncio.to_thread(node.wait_exit, 70)
            await asyncio.to_thread(self.start_node, node.node_name, port)

    async def rebalance(self) -> None:
        node = self.nodes[self.network.ports[-1]]
        began = time.monotonic()
        command = self.mesh.run("rebalance", [f"{BIN}/weftctl", "-s", node.clients, "-o", "json",
                                              "node", "rebalance", "--rate=500"])
        await asyncio.to_thread(command.wait_exit, REBALANCE_LIMIT_S)
        goal(f"rebalancing {self.load.pages} clients", time.monotonic() - began, "s",
             at_most=REBALANCE_GOAL_S)
        result = json.loads(command.out())
        counters = await asyncio.to_thread(self.mesh.counters, node)
        print(f"  the round is {result['outcome']}; {counters['sessions_taken']} sessions moved "
              "to the restarted node")
        check(counters["sessions_taken"] >= self.load.pages // 5, f"pages move: {result}")

    async def broadcast_during(self, action: Callable[[], Awaitable[None]]) -> list[int]:
        task, numbers, began = asyncio.ensure_future(action()), [], time.monotonic()
        while not task.done():
            numbers.append(self.sender.broadcast(self.load.timeout_s))
            await asyncio.sleep(began + len(numbers) * self.load.period_s - time.monotonic())
        await task
        return numbers

    def verify(self, phase: str, numbers: list[int]) -> None:
        """A result may be incomplete only if a node has stopped while it was counting."""
        expected = {**dict.fromkeys(self.healthy, "OK"), **dict.fromkeys(self.silent, "TIMEOUT")}
        failures = [self.sender.outcomes[number] for number in numbers
                    if self.sender.outcomes[number]["outcome"] != 0]
        missed = sum(len(set(numbers).difference(notices)) for notices in self.healthy.values())
        print(f"  {phase}: {len(numbers)} broadcasts to {len(expected)} sessions, "
              f"{len(failures)} incomplete, {missed} missed by healthy clients", flush=True)
        for number in numbers:
            parts = list(map(decode_part, self.sender.parts[number]))
            wrong = collections.Counter(code for session, code in parts
                                        if code != expected[session])
            check(not wrong, f"each part of {number} has its session's outcome: {wrong}")
            check(len(dict(parts)) == len(parts), f"{number} has one part per session")
            check(self.sender.outcomes[number]["outcome"] != 0 or len(parts) == len(expected),
                  f"{number} is OK only with all sessions, not with {len(parts)}")
        check(phase == "restart" or not failures, f"all results are OK: {failures[:3]}")
        check(missed == 0, f"every healthy client receives every broadcast: {failures[:3]}")


async def run_auction(mesh: Mesh, load: Load) -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    gc.disable()  # a collection would visit millions of parts
    auction = Auction(mesh, load)
    async with contextlib.AsyncExitStack() as stack:
        stack.callback(auction.network.close)
        await auction.connect(stack)
        phases = {action.__name__: await auction.broadcast_during(action)
                  for action in (auction.idle, auction.restart, auction.rebalance)}
        await until(lambda: len(auction.sender.outcomes) == len(auction.sender.parts),
                    "every broadcast has its outcome")
    for phase, numbers in phases.items():
        auction.verify(phase, numbers)
    for notices in [*auction.healthy.values(), *auction.silent.values()]:
        check(len(notices) == len(set(notices)), f"no broadcast arrives twice: {notices}")
