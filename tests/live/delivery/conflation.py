"""With the policy `always`, a slow callback skips to the latest value, unless conflation is off."""

import asyncio

from _mesh import Mesh, check, run_tests
from _python import until, weft
from _subscribers import PROGRAMS, Prices, subscribers
from _web import need_port, start

BURST = 300  # it fits into every window, so the node has no reason to merge it


def check_skipping(mesh: Mesh, names: list[str]) -> None:
    node = start(mesh, "a")
    mesh.wait_ready(node)

    async def run() -> None:
        async with weft.Client(node.clients) as client:
            prices = Prices(client, running)
            await prices.write()
            await prices.settle()
            for count in range(BURST):
                await prices.write(is_piece=count >= BURST - 3)
            for name, seen in (await prices.settle()).items():
                check(len(seen) < BURST - 20, f"{name} skips values: it got {len(seen)}")
            check(mesh.counters(node)["topic_deltas_sent"] > 0, "the node sends deltas")
            await client.set_conflated(weft.Matching("all"), False)
            for _ in range(8):
                await prices.write()
            for name, seen in (await prices.settle()).items():
                check(seen[-8].price == BURST + 1, f"{name} skips nothing: {seen[-8:]}")

    with subscribers(mesh, node, names, 100) as running:
        asyncio.run(run())


def every_library_skips_until_conflation_is_off(mesh: Mesh) -> None:
    check_skipping(mesh, PROGRAMS)


def a_page_skips_until_conflation_is_off(mesh: Mesh) -> None:
    check_skipping(mesh, ["browser sync"])


def python_skips_nothing_beyond_its_window_if_conflation_is_off(mesh: Mesh) -> None:
    """Updates exceed the window while the client awaits the answers behind them."""
    node = mesh.start("a")
    mesh.wait_ready(node)
    seen: list[int] = []

    async def run() -> None:
        is_released = asyncio.Event()

        async def take(update: weft.Update) -> None:
            await is_released.wait()
            seen.append(update.value)

        async with weft.Client(node.clients, window=4) as client:
            await client.subscribe("t/+", take)
            await client.set_conflated(client.session, False)
            for first, policy in (0, weft.Policy.ALWAYS), (50, weft.Policy.CONFLATE):
                await asyncio.gather(*(client.set(f"t/{first}", first + n, policy=policy)
                                       for n in range(50)))
            is_released.set()
            await until(lambda: 99 in seen, "the last value arrives")

    asyncio.run(run())
    check(seen == list(range(100)), f"every value arrives: {seen}")


need_port()
run_tests([every_library_skips_until_conflation_is_off, a_page_skips_until_conflation_is_off,
           python_skips_nothing_beyond_its_window_if_conflation_is_off])
