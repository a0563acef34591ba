"""Values expire at nodes of the latest release and of this build, whichever sequences them."""

import asyncio

from _mesh import check, wait_until
from _python import LIMIT_S, weft
from _releases import run_with_release, start_mesh

COUNT = 16  # each node sequences some of them


async def write(node):
    async with weft.Client(node.clients, timeout=LIMIT_S) as client:
        await client.keep("chat", last=100)
        secret, draft = [await client.publish("chat", text) for text in ("secret", "draft")]
        await client.erase("chat", secret)
        await client.replace("chat", draft, "final")
        for number in range(COUNT):
            await client.set(f"long/{number}", "v", ttl=3600)
        for number in range(COUNT):
            await client.set(f"short/{number}", "v", ttl=3)


def rows(mesh, node, selector):
    return mesh.ctl(node, "-o", "jsonl", "topic", "ls", selector, code=None)[0].splitlines()


def values_expire_while_a_released_member_stays(mesh, release):
    nodes = start_mesh(mesh, release, ("new", "old"))
    asyncio.run(write(nodes[0]))
    for node in nodes:
        wait_until(lambda n=node: not rows(mesh, n, "short/**"), f"they expire at {node.name}")
        check(len(rows(mesh, node, "long/**")) == COUNT, f"the others stay at {node.name}")
        check(mesh.counters(node)["log_rejected"] == 0, f"{node.name} has rejected no entry")


if __name__ == "__main__":
    run_with_release([values_expire_while_a_released_member_stays])
