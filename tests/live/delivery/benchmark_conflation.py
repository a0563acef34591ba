"""Measures how old a price is when a callback gets it, at 20 updates a second and 0.25 s for each
callback."""

import asyncio
import statistics

from _mesh import Mesh, goal, run_tests
from _python import weft
from _subscribers import PROGRAMS, STYLES, Prices, subscribers
from _web import need_port, start

UPDATES, INTERVAL_S, CALLBACK_MS, GOAL_MS = 300, 0.05, 250, 1000


def measure(mesh: Mesh, names: list[str]) -> None:
    node = start(mesh, names[0].replace(" ", "."))
    mesh.wait_ready(node)

    async def run() -> None:
        async with weft.Client(node.clients) as client:
            prices = Prices(client, running)
            await prices.write()
            await prices.settle()
            for _ in range(UPDATES):
                await asyncio.gather(prices.write(), asyncio.sleep(INTERVAL_S))
            for name, rows in (await prices.settle()).items():
                ages = [seen.at_ms - prices.written[seen.price].at_ms for seen in rows[1:]]
                print(f"{name}: {len(ages)} calls, median {statistics.median(ages):.0f} ms")
                goal(f"age of the oldest price, {name}", max(ages), "ms", at_most=GOAL_MS)

    with subscribers(mesh, node, names, CALLBACK_MS) as running:
        asyncio.run(run())


def in_programs(mesh: Mesh) -> None:
    measure(mesh, PROGRAMS)


def in_a_browser(mesh: Mesh) -> None:
    for style in STYLES:
        measure(mesh, [f"browser {style}"])


need_port()
run_tests([in_programs, in_a_browser])
