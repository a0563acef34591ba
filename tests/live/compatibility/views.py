"""views.py - a cluster with a majority as `writes.min_members` is upgraded and rolled back
under load, and keeps each acknowledged append once."""

import asyncio
import itertools
import signal

from _mesh import LIMIT_S, check
from _python import until, weft
from _releases import run_with_release, start, start_mesh

SETTINGS = ["--set", "writes.min_members=2"]
PATHS = 12


async def keep_appending(node, numbers, acknowledged):
    async with weft.Client(node.clients, retry=True) as client:
        for number in numbers:
            try:
                await client.append(f"log/{number % PATHS}", f"{number} ")
                acknowledged.append(str(number))
            except weft.Error as error:
                print(f"  append {number}: {error}")
            await asyncio.sleep(0.005)


async def replace_all(mesh, release, nodes):
    numbers, acknowledged = itertools.count(), []
    for step, kind in enumerate(["new"] * 4 + ["old"] * 3):
        leaving, staying = nodes.pop(0), nodes[0]
        writer = asyncio.create_task(keep_appending(staying, numbers, acknowledged))
        leaving.signal(signal.SIGTERM)
        await asyncio.to_thread(leaving.wait_exit)
        nodes.append(await asyncio.to_thread(
            start, mesh, release, kind, f"n{step}", *SETTINGS, seeds=[staying]))
        await asyncio.to_thread(mesh.wait_agreed, *nodes)
        wanted = len(acknowledged) + 2 * PATHS
        await until(lambda: len(acknowledged) >= wanted, "writes continue")
        writer.cancel()
        await asyncio.wait([writer])
        async with weft.Client(staying.clients) as client:
            kept = [each for row in await client.fetch("log/**") for each in row.value.split()]
        check(len(set(kept)) == len(kept), f"an append is repeated after step {step}")
        lost = set(acknowledged).difference(kept)
        check(not lost, f"lost after step {step}: {lost}")
    print(f"  {len(acknowledged)} acknowledged appends")


def upgrade_and_rollback(mesh, release):
    asyncio.run(replace_all(mesh, release, start_mesh(mesh, release, ["old"] * 3, *SETTINGS)))


def check_warns_without_a_majority(mesh, release):
    nodes = start_mesh(mesh, release, ["new", "old", "new"], *SETTINGS)
    mesh.wait_ready(start(mesh, release, "new", "d", *SETTINGS, seeds=nodes[:1]))
    out, errors = mesh.ctl(nodes[0], "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes", "4")
    check("min_members 2 is no majority" in errors, f"the check warns: {errors}")
    check("min_members" not in out, "scripts get the same output as from the release")


run_with_release([upgrade_and_rollback, check_warns_without_a_majority])
