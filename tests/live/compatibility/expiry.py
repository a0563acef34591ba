"""An older node joins a cluster that has TTLs and amendments. It gets the values and the amended
history, new TTLs are refused while it is a member, and the values expire after it has left."""

import asyncio
import signal

from _mesh import check, wait_until
from _python import LIMIT_S, weft
from _releases import for_releases, run_with_releases, start, start_mesh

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
    return f"{draft.term}-{draft.instance:016x}-{draft.n}"


def rows(mesh, node, selector):
    return mesh.ctl(node, "-o", "jsonl", "topic", "ls", selector, code=None)[0].splitlines()


@for_releases(before="0.4.0")
def values_expire_after_an_older_member_has_left(mesh, release):
    a, b = start_mesh(mesh, release, ("new", "new"))
    draft = asyncio.run(write(a))
    old = start(mesh, release, "old", "c", seeds=[a])
    mesh.wait_ready(old)
    check(len(rows(mesh, old, "long/**")) == COUNT, "the older node has the values")
    if release.is_at_least("0.3.0"):
        history = mesh.ctl(old, "topic", "history", "chat")[0]
        check("final" in history and "secret" not in history, f"and the amendments: {history}")
    for node in a, old:
        for words in ("set", "--ttl", "1h", "refused", "v"), ("erase", "chat", draft):
            said = mesh.ctl(node, "topic", *words, code=None)[1]
            check("VERSION_MISMATCH" in said or "0.4.0" in said, f"{node.name} refuses: {said}")
    b.signal(signal.SIGTERM)  # the others adopt its values, and the older node relays its share
    b.wait_exit()
    wait_until(lambda: mesh.counters(old)["topics_adopted"] + mesh.counters(a)["topics_adopted"],
               "its entries are adopted")
    d = start(mesh, release, "new", "d", seeds=[old])
    mesh.wait_ready(d)
    for node in a, old, d:
        check(mesh.counters(node)["log_rejected"] == 0, f"{node.name} has rejected no entry")
    old.signal(signal.SIGTERM)
    old.wait_exit()
    for node in a, d:
        wait_until(lambda n=node: not rows(mesh, n, "short/**"), f"they expire at {node.name}")
        check(len(rows(mesh, node, "long/**")) == COUNT, f"the others stay at {node.name}")
    check(all("ttl_ms" in row for row in rows(mesh, a, "long/**")), "with their TTL")
    mesh.ctl(a, "topic", "set", "--ttl", "1h", "accepted", "v")


@for_releases(since="0.4.0")
def values_expire_while_a_released_member_stays(mesh, release):
    nodes = start_mesh(mesh, release, ("new", "old"))
    asyncio.run(write(nodes[0]))
    for node in nodes:
        wait_until(lambda n=node: not rows(mesh, n, "short/**"), f"they expire at {node.name}")
        check(len(rows(mesh, node, "long/**")) == COUNT, f"the others stay at {node.name}")
        check(mesh.counters(node)["log_rejected"] == 0, f"{node.name} has rejected no entry")


if __name__ == "__main__":
    run_with_releases([values_expire_after_an_older_member_has_left,
                       values_expire_while_a_released_member_stays])
