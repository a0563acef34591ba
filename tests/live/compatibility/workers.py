"""Concurrency, affinity keys and headers in a cluster with nodes and libraries of 0.7.0. The limit
holds, an explicit key is honored or refused, and neither a default key nor headers fail a call."""

import asyncio
import sys

from _mesh import check
from _pools import occupy, send, with_pool
from _python import until, weft
from _releases import for_releases, run_with_releases, start_mesh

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

older = for_releases(since="0.7.0", before="0.8.0")


@older
@with_pool
async def the_limit_holds_at_and_from_an_older_node(pool, release):
    nodes = start_mesh(pool.mesh, release, ["old", "new"])
    callers = [await pool.client(node) for node in nodes]
    parent = await pool.worker(nodes[0], "job")
    for node in nodes:
        path = f"job/{node.node_name}"
        worker = await pool.worker(node, path, concurrency=1)
        held, = await occupy(callers[0], [worker], path)
        calls = {f"{caller.node}{n}": send(caller, f"{caller.node}{n}", path)
                 for caller in callers for n in range(5)}
        for caller in callers:  # these follow the requests
            await send(caller, "x", "none", to=worker.client.session)
        held.cancel()
        got = {value: await call for value, call in calls.items()}
        served = sorted(value for value in got if got[value] == worker.name)
        refused = [value for value in got if got[value] == weft.Code.OVERLOADED]
        check(len(served) + len(refused) == len(got), f"each is served or refused: {got}")
        check(all(value.startswith("a") and node is nodes[1] for value in refused),
              f"only a new node refuses, and only those of an older one: {got}")
        check(sorted(worker.values[1:]) == served, f"the others have not run: {worker.values}")
        check(worker.most_running == 1 and not parent.requests, "one at a time, and by this worker")
        for caller in callers:
            check(await send(caller, "x", path) == worker.name, "the slot is free again")


@older
@with_pool
async def an_older_node_refuses_a_key_and_ignores_a_default_one(pool, release):
    old, new = start_mesh(pool.mesh, release, ["old", "new"])
    caller = await pool.client(old)
    for node in old, new:
        worker = await pool.worker(node, node.node_name, is_sticky=True)
        error, = await asyncio.gather(caller.request(node.node_name, "keyed", affinity="k"),
                                      return_exceptions=True)
        check(isinstance(error, weft.Error) and error.code == weft.Code.VERSION_MISMATCH and
              not error.may_have_run and "not executed" in error.text, f"it is refused: {error!r}")
        check(await send(caller, "x", node.node_name) == worker.name, "a default key falls back")
        check(worker.values == ["x"], f"the keyed one has not run: {worker.values}")


@older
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


@older
@with_pool
async def older_nodes_drop_request_headers(pool, release):
    old, new = start_mesh(pool.mesh, release, ["old", "new"])

    def serve(request):
        request.response_headers = HEADERS
        return len(request.headers)

    for here, there in (old, old), (old, new), (new, old):
        caller, worker = await pool.client(here), await pool.client(there, client_type="worker")
        await worker.handle("job", serve)
        await worker.handle("job", serve, direct=True)
        for to in None, worker.session:
            got = await caller.call("job", to=to, headers=HEADERS)
            # An older node relays a response unchanged.
            check(got == weft.Response(0, HEADERS), f"from {here.name} to {there.name}: {got}")
        got = await caller.request_matching(f"$SessionId is '{worker.session}'", "job",
                                            headers=HEADERS)
        check([(part.value, part.headers) for part in got.parts] == [(0, ())], f"a filter: {got}")
        await worker.shutdown()


@older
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
    run_with_releases([the_limit_holds_at_and_from_an_older_node,
                       an_older_node_refuses_a_key_and_ignores_a_default_one,
                       older_handlers_get_their_keys, older_nodes_drop_request_headers,
                       an_older_library_calls_new_workers])
