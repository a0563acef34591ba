"""Grant records pass through older nodes, which store, adopt and forward them without reading
them, and which no write waits for in vain."""

import asyncio
import os
import signal

from _grants import record, wait_records, write
from _mesh import check
from _python import weft
from _releases import for_releases, run_with_releases, start, start_mesh, stored_files

REVISION = 1797844000123456
RECORDS = [record("ada", REVISION + 1), record("bob", REVISION, "7", "9")]


async def write_all(node):
    async with weft.Client(node.clients) as backend:
        await write(backend, record("ada", REVISION, "7"))
        await write(backend, *RECORDS)


@for_releases(before="0.4.0")
def records_pass_through_an_older_node(mesh, release):
    async def run():
        a, b = start_mesh(mesh, release, ("new", "old"))
        await write_all(a)
        a.kill()  # from here on, only the older node has the records
        async with weft.Client(b.clients) as backend:
            try:
                await backend.set_grants(RECORDS)
                check(False, "the older node refuses the call")
            except weft.Error as error:
                check(error.code == weft.Code.VERSION_MISMATCH, f"as unknown, not with {error}")
        mesh.wait_members(b, {"a": "dead", "b": "alive"})
        c = start(mesh, release, "new", "c", seeds=[b])
        mesh.wait_ready(c)
        await wait_records(c, *RECORDS)
        async with weft.Client(c.clients) as backend:
            result = await write(backend, record("ada", REVISION, "7"), RECORDS[1])
        check(result.applied == 1 and result.stale == [weft.StaleGrant("ada", REVISION + 1)],
              f"revisions and contents are unchanged: {result}")

    asyncio.run(run())


@for_releases(since="0.3.0", before="0.4.0")
@stored_files
def records_pass_through_an_older_nodes_file(mesh, release):
    words = ["--set", f"topics.file={os.path.join(mesh.folder, 'topics')}"]
    for kind in ("new", "old", "new"):
        is_first = not mesh.processes
        node = start(mesh, release, kind, "a", *words)
        mesh.wait_ready(node)
        if kind == "new":
            asyncio.run(write_all(node) if is_first else wait_records(node, *RECORDS))
        node.signal(signal.SIGTERM)
        check(node.wait_exit() == 0, f"{node.name} stops")


if __name__ == "__main__":
    run_with_releases([records_pass_through_an_older_node,
                       records_pass_through_an_older_nodes_file])
