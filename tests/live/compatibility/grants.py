"""Grant records pass through a node of the latest release with their revisions."""

import asyncio

from _grants import record, wait_records, write
from _mesh import check
from _python import weft
from _releases import run_with_release, start, start_mesh

REVISION = 1797844000123456
RECORDS = [record("ada", REVISION + 1), record("bob", REVISION, "7", "9")]


async def write_all(node):
    async with weft.Client(node.clients) as backend:
        await write(backend, record("ada", REVISION, "7"))
        await write(backend, *RECORDS)


def records_pass_through_an_older_node(mesh, release):
    async def run():
        a, b = start_mesh(mesh, release, ("new", "old"))
        await write_all(a)
        a.kill()  # from here on, only the older node has the records
        await wait_records(b, *RECORDS)
        mesh.wait_members(b, {"a": "dead", "b": "alive"})
        c = start(mesh, release, "new", "c", seeds=[b])
        mesh.wait_ready(c)
        await wait_records(c, *RECORDS)
        async with weft.Client(c.clients) as backend:
            result = await write(backend, record("ada", REVISION, "7"), RECORDS[1])
        check(result.applied == 1 and result.stale == [weft.StaleGrant("ada", REVISION + 1)],
              f"revisions and contents are unchanged: {result}")

    asyncio.run(run())


if __name__ == "__main__":
    run_with_release([records_pass_through_an_older_node])
