"""A round brings durable ZeroMQ clients to a node that they were not configured with."""

import asyncio
import contextlib
import os

from _mesh import BIN, check, run_tests
from _python import until, weft

CLIENTS = 24


def start_pair(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    return a, b


def add_node_and_rebalance(mesh, a, b):
    c = mesh.start("c", seeds=[a])
    mesh.wait_agreed(a, b, c)
    result = mesh.json(a, "node", "rebalance")
    check(result["outcome"] == "balanced" and mesh.counters(c)["sessions_resumed"] > 0,
          f"the new node has its share: {result}")


def c_clients_reach_a_new_node(mesh):
    nodes = start_pair(mesh)
    programs = [mesh.run("weftctl", [
        os.path.join(BIN, "weftctl"), "-s",
        f"{nodes[number % 2].clients},{nodes[1 - number % 2].clients}", "topic", "sub", "jobs",
        "--emitted", "--name", f"d{number}", "--expiry", "10m"]) for number in range(CLIENTS)]
    for program in programs:
        program.wait_log("weftctl: ready")
    add_node_and_rebalance(mesh, *nodes)


def python_clients_reach_a_new_node_with_their_pushed_subscriptions(mesh):
    a, b = start_pair(mesh)
    received = [[] for _ in range(CLIENTS)]

    async def run():
        async with contextlib.AsyncExitStack() as stack:
            for number, updates in enumerate(received):
                await stack.enter_async_context(weft.Client(
                    f"{a.clients},{b.clients}", name=f"d{number}", expiry=600,
                    pushed=updates.append))
            controller = await stack.enter_async_context(weft.Client(a.clients, retry=True))
            await controller.subscribe_sessions(weft.Matching("has $Name"), "news")
            await asyncio.to_thread(add_node_and_rebalance, mesh, a, b)
            await controller.set("news", "after")
            await until(lambda: all(received), "all receive the pushed topic")

    asyncio.run(run())


run_tests([c_clients_reach_a_new_node,
           python_clients_reach_a_new_node_with_their_pushed_subscriptions])
