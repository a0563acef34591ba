"""Affinity keys and concurrency limits in a cluster with nodes and libraries of the latest
release."""

import asyncio
import sys

from _mesh import check
from _pools import send, with_pool
from _python import until, weft
from _releases import run_with_release, start_mesh

HEADERS = (("language", "fr"),)
KEYS = [str(n) for n in range(40)]
OLD_CALLER = """
import asyncio, sys, weft

async def main():
    async with weft.Client(sys.argv[1], timeout=60) as client:
        print(*set(await asyncio.gather(*(client.request("job", "x") for _ in range(10)))))
        print(*(part.value for part in (await client.request_matching("all", "job")).parts
                if part.code == weft.Code.OK))

asyncio.run(main())
"""


@with_pool
async def older_handlers_get_their_keys(pool, release):
    old, *new = start_mesh(pool.mesh, release, ["old", "new", "new"])
    worker = await pool.worker(old)
    await pool.process(new[0], "job", "library", release.source)
    got = []
    for node in new * 2:
        caller = await pool.client(node)
        got.append(await asyncio.gather(*(send(caller, "x", affinity=key, headers=HEADERS)
                                          for key in KEYS)))
    check(set(got[0]) == {worker.name, "library"}, f"both serve: {got[0]}")
    check(got == [got[0]] * 4, f"each key stays with its worker: {got}")


@with_pool
async def an_older_node_calls_a_handler_with_a_share(pool, release):
    old, new = start_mesh(pool.mesh, release, ["old", "new"])
    worker = await pool.worker(new, share=0.1, version="2.0", concurrency=2, keys="$ServerName")
    got = await send(await pool.client(old), "x")
    check(got == worker.name, f"it serves: {got}")
    check(dict(worker.requests[0].properties) == {"$ServerName": "a"}, worker.requests)
    for node in old, new:
        rows = pool.mesh.json(node, "handler", "stats")["handlers"]
        check([(row["share"], "address" in row) for row in rows] == [(0.1, node is new)], rows)


@with_pool
async def an_older_library_calls_new_workers(pool, release):
    nodes = pool.pair()

    async def serve(request):
        request.response_headers = HEADERS
        await asyncio.sleep(0.002)
        return request.affinity or "direct"

    worker = await pool.client(nodes[1])
    await worker.handle("job", serve, concurrency=1, is_sticky=True)
    await worker.handle("job", serve, direct=True)
    caller = pool.mesh.run("caller", [sys.executable, "-B", "-c", OLD_CALLER, nodes[0].clients],
                           cwd=release.source / "python")
    await until(lambda: caller.process.poll() is not None, "the caller ends")
    check(caller.wait_exit() == 0, caller.log())
    key, direct = caller.out().splitlines()
    check(weft.SessionId.parse(key) != worker.session and direct == "direct", caller.out())


if __name__ == "__main__":
    run_with_release([older_handlers_get_their_keys, an_older_node_calls_a_handler_with_a_share,
                      an_older_library_calls_new_workers])
