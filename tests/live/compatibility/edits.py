"""Releases before 0.5.0 count amendments toward `last`. Nodes of this build retain the same
messages beside them and from their files, so that nothing which they have trimmed returns."""

import asyncio
import os
import signal

from _mesh import check, wait_until
from _python import LIMIT_S, weft
from _releases import for_releases, run_with_releases, start, start_mesh, stored_files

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


@for_releases(since="0.4.0", before="0.5.0")
def a_mixed_cluster_retains_alike(mesh, release):
    new, old = start_mesh(mesh, release, ("new", "old"))
    asyncio.run(write(new, author="A"))
    for node in new, old:
        expect(node, "cD")
    check(asyncio.run(read(old, "principal")) == {"AA"}, "an older sequencer records the author")
    said = mesh.ctl(old, "topic", "publish", "--author", "A", "chat/0", "x", code=None)[1]
    check("0.5.0" in said, f"an older node refuses an author from its own client: {said}")
    stop(old)
    mesh.wait_agreed(new)
    expect(new, "cD")
    asyncio.run(write(new))
    late = start(mesh, release, "old", "c", seeds=[new])
    mesh.wait_ready(late)
    expect(late, "cD")
    expect(new, "abcD")
    check(mesh.counters(late)["log_rejected"] == 0, "an older joiner accepts the new entries")


@for_releases(since="0.4.0", before="0.5.0")
@stored_files
def files_survive_an_upgrade_and_a_rollback(mesh, release):
    file = os.path.join(mesh.folder, "topics")
    steps = ("old", ""), ("new", "cD"), ("new", "abcD"), ("old", "cD")
    for number, (kind, restored) in enumerate(steps):
        node = start(mesh, release, kind, f"n{number}", "--set", f"topics.file={file}")
        mesh.wait_ready(node)
        expect(node, restored)
        asyncio.run(write(node))
        stop(node)


if __name__ == "__main__":
    run_with_releases([a_mixed_cluster_retains_alike, files_survive_an_upgrade_and_a_rollback])
