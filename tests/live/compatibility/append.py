"""Values that grow in a cluster with the latest release: all nodes have the whole value. The
receipts of retryable appends pass through its logs and files."""

import asyncio
import signal

from _mesh import check, wait_until
from _python import weft
from _releases import run_with_release, start, start_mesh

PATHS = [f"texts/{number}" for number in range(16)]  # each node orders some of them


def value(mesh, node, path):
    return mesh.ctl(node, "topic", "get", path, code=None)[0]


def every_node_has_the_whole_text(mesh, release):
    nodes = start_mesh(mesh, release, ("new", "old", "new"))
    for path in PATHS:
        for node, text in zip(nodes, ("one ", "two ", "three")):
            mesh.ctl(node, "topic", "append", path, text)
    for path in PATHS:
        for node in nodes:
            wait_until(lambda p=path, n=node: value(mesh, n, p) == "one two three\n",
                       f"{node.name} has all of {path}")


async def append_with_retry(node, text):
    async with weft.Client(node.clients, retry=True) as client:
        await asyncio.gather(*(client.append(path, text) for path in PATHS))


async def values(node):
    async with weft.Client(node.clients) as client:
        return [row.value for row in await client.fetch("texts/**")]


def receipts_from_a_file_reach_an_old_node_and_survive_a_rollback(mesh, release):
    def run(kind, name, *seeds):
        node = start(mesh, release, kind, name, "--set", f"topics.file={mesh.folder}/{name}.topics",
                     "--set", "topics.wait=1s", seeds=seeds)
        mesh.wait_ready(node)
        return node

    def has_receipt(name):
        with open(f"{mesh.folder}/{name}.topics", "rb") as file:
            return b"receipt" in file.read()

    def expect_and_stop(text, *nodes):
        for node in nodes:
            wait_until(lambda n=node: asyncio.run(values(n)) == [text] * len(PATHS),
                       f"{node.name} has {text}")
            check(mesh.counters(node)["log_rejected"] == 0 and "-damaged" not in node.log(),
                  f"{node.name} accepts all entries")
        for node in nodes:
            node.signal(signal.SIGTERM)
            check(node.wait_exit() == 0, f"{node.name} stops cleanly")

    a = run("new", "a")
    asyncio.run(append_with_retry(a, "1"))
    expect_and_stop("1", a)
    b = run("old", "b")
    a = run("new", "a", b)  # it logs the receipts, because no member has them
    wait_until(lambda: has_receipt("b"), "the old node stores a receipt")
    wait_until(lambda: asyncio.run(values(b)) == ["1"] * len(PATHS), "it has the values too")
    asyncio.run(append_with_retry(b, "2"))
    expect_and_stop("12", a, b)
    check(has_receipt("a") and has_receipt("b"), "both files have receipts")
    for node in run("old", "a"), run("new", "b"):
        asyncio.run(append_with_retry(node, "3"))
        expect_and_stop("123", node)


if __name__ == "__main__":
    run_with_release([every_node_has_the_whole_text,
                      receipts_from_a_file_reach_an_old_node_and_survive_a_rollback])
