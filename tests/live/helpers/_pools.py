"""_pools.py - workers whose jobs end when the test permits it, and their callers."""

import asyncio
import functools
import logging
import os
import sys
from collections.abc import Awaitable, Callable
from typing import Any

from _mesh import SOURCE, Failed, Mesh, Node, Process
from _python import LIMIT_S, until, weft

# The longest deadline, so that no node refuses a request because this machine is slow.
PATIENT_S = 300

# It uses only what the library of 0.7.0 has.
WORKER = """
import asyncio, sys, weft

async def main():
    async with weft.Client(sys.argv[1]) as client:
        await client.handle(sys.argv[2], lambda request: sys.argv[3])
        print("ready", file=sys.stderr, flush=True)
        await client.wait_closed()

asyncio.run(main())
"""


async def outcome(call: Awaitable[Any]) -> Any:
    """Returns the call's result, or the code of its error."""
    try:
        return await call
    except weft.Error as why:
        return why.code


class Worker:
    """Answers with its name and the request's headers. A request whose value begins with `hold`
    waits for the gate, and the value `reject` is rejected."""

    def __init__(self, client: weft.Client, name: str) -> None:
        self.client, self.name = client, name
        self.gate = asyncio.Event()
        self.is_broken = False
        self.requests: list[weft.Request] = []
        self.running = self.most_running = 0

    @property
    def values(self) -> list[str]:
        return [request.value for request in self.requests]

    async def serve(self, request: weft.Request) -> str:
        self.requests.append(request)
        request.response_headers = request.headers
        self.running += 1
        self.most_running = max(self.most_running, self.running)
        try:
            await (self.gate.wait() if request.value.startswith("hold") else asyncio.sleep(0.002))
        finally:
            self.running -= 1
        if self.is_broken:
            raise OSError("the database is down")
        if request.value == "reject":
            raise weft.Reject("no")
        return self.name


class Pool:
    """The clients of one test."""

    def __init__(self, mesh: Mesh) -> None:
        self.mesh = mesh
        self.clients: list[weft.Client] = []
        self.workers: list[Worker] = []

    def pair(self) -> tuple[Node, Node]:
        a = self.mesh.start("a")
        b = self.mesh.start("b", seeds=[a])
        self.mesh.wait_agreed(a, b)
        return a, b

    async def client(self, node: Node, **options: Any) -> weft.Client:
        self.clients.append(client := weft.Client(node.clients, timeout=PATIENT_S, **options))
        await client.open()
        return client

    async def worker(self, node: Node, path: str = "job", **options: Any) -> Worker:
        """Starts a worker. The options are those of handle()."""
        client = await self.client(node)
        self.workers.append(worker := Worker(client, f"{node.node_name}{len(self.workers)}"))
        await client.handle(path, worker.serve, **options)
        return worker

    async def process(self, node: Node, path: str, name: str, source: Any = SOURCE) -> Process:
        """Starts a worker in a process of its own, with the library of this source tree."""
        process = self.mesh.run(name, [sys.executable, "-B", "-c", WORKER, node.clients, path,
                                       name], cwd=os.path.join(source, "python"))
        await asyncio.to_thread(process.wait_log, "ready")
        return process

    def executed(self) -> list[str]:
        """Returns the values of the requests that any worker has started."""
        return [value for worker in self.workers for value in worker.values]


def send(caller: weft.Client, value: str, path: str = "job", **options: Any) -> asyncio.Task[Any]:
    """Starts a request, whose task returns its outcome()."""
    return asyncio.create_task(outcome(caller.request(path, value, **options)))


async def counter(client: weft.Client, name: str) -> int:
    """Returns a counter of the client's node, which by then has its earlier requests."""
    return next(row.value for row in (await client.counters(client.node)).rows if row.name == name)


async def occupy(caller: weft.Client, workers: list[Worker], path: str = "job", **options: Any
                 ) -> list[asyncio.Task[Any]]:
    """Gives each of these workers, which have one slot, a request that waits for its gate."""
    for worker in workers:
        worker.gate.clear()
    held = [send(caller, "hold", path, **options) for _ in workers]
    await until(lambda: all(worker.running for worker in workers), "each worker has a request")
    return held


async def enqueue(caller: weft.Client, calls: list[Awaitable[Any]]) -> list[asyncio.Future[Any]]:
    """Starts the calls, and returns their outcome() tasks once they wait at the caller's node."""
    expected = await counter(caller, "requests_queued") + len(calls)
    tasks = [asyncio.ensure_future(outcome(call)) for call in calls]
    await asyncio.sleep(0)
    while await counter(caller, "requests_queued") < expected:
        if ended := [task.result() for task in tasks if task.done()]:
            raise Failed(f"the requests wait, but some have ended: {ended}")
        await asyncio.sleep(0.02)
    return tasks


def with_pool(scenario: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Decorator: turns a coroutine function of a Pool into a test."""
    async def run(pool: Pool, **arguments: Any) -> None:
        try:
            async with asyncio.timeout(1.5 * LIMIT_S):
                await scenario(pool, **arguments)
        except weft.Error as why:
            raise Failed(f"a call has failed: {why}") from why
        finally:
            await asyncio.gather(*(client.close() for client in pool.clients))

    @functools.wraps(scenario)
    def test(mesh: Mesh, **arguments: Any) -> None:
        logging.getLogger("weft").setLevel(logging.CRITICAL)  # workers fail on purpose
        asyncio.run(run(Pool(mesh), **arguments))

    return test
