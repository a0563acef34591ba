"""Nodes of the latest release and of this build retain the same messages of an amended history."""

import asyncio
import signal

from _mesh import check, wait_until
from _python import LIMIT_S, weft
from _releases import run_with_release, start, start_mesh

PATHS = [f"chat/{number}" for number in range(12)]  # each node sequences some of them


async def write(node, **options):
    """Fills each history, and edits its newest message twice."""
    async with weft.Client(node.clients, timeout=LIMIT_S) as client:
        await client.keep("chat/+", last=4, authors=True)
        for path in PATHS:
            newest = [await client.publish(path, text, **options) for text in "abcd"][-1]
            for text in "xD":
                await client.replace(path, newest, text)


async def read(node, field="value"):
    async with weft.Client(node.clients, timeout=LIMIT_S) as client:
        return {"".join([getattr(each, field) for each in await client.history(path)])
                for path in PATHS}


def expect(node, texts):
    wait_until(lambda: asyncio.run(read(node)) == {texts}, f"{node.name} retains {texts}")


def stop(node):
    node.signal(signal.SIGTERM)
    node.wait_exit()


def a_mixed_cluster_retains_alike(mesh, release):
    new, old = start_mesh(mesh, release, ("new", "old"))
    asyncio.run(write(new, author="A"))
    for node in new, old:
        expect(node, "abcD")
    check(asyncio.run(read(old, "principal")) == {"AAAA"}, "each sequencer records the author")
    stop(old)
    mesh.wait_agreed(new)
    late = start(mesh, release, "old", "c", seeds=[new])
    mesh.wait_ready(late)
    for node in new, late:
        expect(node, "abcD")
    check(mesh.counters(late)["log_rejected"] == 0, "the joiner accepts all entries")


if __name__ == "__main__":
    run_with_release([a_mixed_cluster_retains_alike])
