"""Requests to different paths travel in packs, and each keeps its path, order and response."""

import asyncio
import json
import os
import random

from _mesh import BIN, Mesh, check, run_tests
from _proxy import Proxy
from _workers import Worker

SERVICES = "orders", "stock", "users"


def each_request_keeps_its_path_and_order(mesh: Mesh) -> None:
    nodes = mesh.trio()
    received: dict[str, list[int]] = {name: [] for name in SERVICES}

    def serve(request):
        received[request.path.split("/")[0]].append(request.value)
        return [request.path, request.value]

    for node, name in zip(nodes, SERVICES):
        Worker(mesh, node).handle(name, serve)
    caller, draw = Worker(mesh, nodes[0]), random.Random(1)
    paths = [f"{draw.choice(SERVICES)}/{draw.randrange(50)}" for _ in range(900)]

    async def ask_all():
        return await asyncio.gather(*(caller.client.request(path, number, timeout=60)
                                      for number, path in enumerate(paths)))

    check(caller.run(ask_all()) == [[path, number] for number, path in enumerate(paths)],
          "each request has its own response")
    check(all(numbers == sorted(numbers) for numbers in received.values()), "and came in order")
    check(mesh.counters(nodes[0])["requests_packed"] > 0, "the caller's node has made packs")


def packs_survive_broken_connections(mesh: Mesh) -> None:
    a, b, c = mesh.trio()
    with Proxy(a.clients, (20000, 200000), seed=1) as first, \
            Proxy(b.clients, (20000, 200000), seed=2) as second:
        load = mesh.run("weftbench", [
            os.path.join(BIN, "weftbench"), "req", "-s",
            f"{first.address},{second.address},{c.clients}", "--reconnect", "--check", "--json",
            "-", "-c", "3", "-P", "100", "-n", "9000", "--handlers", "2", "--subpaths", "1000",
            "--warmup", "100ms", "--timeout", "60s", "--seed", "7"])
        code = load.wait_exit(120)
    report = json.loads(load.out())
    check(code == 0 and report["outcomes"] == {"OK": report["sent"]}, report)
    counters = mesh.counters(a)
    check(counters["sessions_resumed"] > 0 and counters["requests_packed"] > 0, counters)


run_tests([each_request_keeps_its_path_and_order, packs_survive_broken_connections])
