"""Requests with the same affinity key reach the same worker from every node, also while workers
come, go and move. Headers reach the handler, and those of its response reach the caller."""

import asyncio

from _cluster import Cluster
from _mesh import check, run_tests
from _pools import enqueue, occupy, send, with_pool
from _python import weft

KEYS = [f"customer-{n}" for n in range(200)]
HEADERS = (("traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
           ("twice", "é"), ("twice", ""))


async def owners(caller, keys=KEYS):
    """Returns the name of each key's worker, or the error of its request."""
    return dict(zip(keys, await asyncio.gather(*(send(caller, key, affinity=key) for key in keys))))


@with_pool
async def a_key_reaches_one_worker_from_every_node(pool):
    nodes = pool.mesh.trio()
    workers = [await pool.worker(node) for node in (*nodes, nodes[0])]
    callers = [await pool.client(node) for node in nodes]
    first = await owners(callers[0])
    check(set(first.values()) == {worker.name for worker in workers}, "all workers have keys")
    for caller in callers:
        check(await owners(caller) == first, f"{caller.node} selects the same workers")
    check(all(request.affinity == request.value for worker in workers
              for request in worker.requests), "handlers receive the key")
    workers[1].is_broken = True
    expected = {key: weft.Code.HANDLER_ERROR if name == workers[1].name else name
                for key, name in first.items()}
    for _ in range(2):
        check(await owners(callers[0]) == expected, "failures move no key")


@with_pool
async def a_key_waits_for_its_busy_worker(pool):
    nodes = pool.pair()
    workers = {each.name: each for each in [await pool.worker(node, concurrency=1)
                                            for node in nodes]}
    caller = await pool.client(nodes[0])
    keys = {name: key for key, name in (await owners(caller, KEYS[:40])).items()}
    check(set(keys) == set(workers), f"both workers have keys: {keys}")
    for busy, idle in list(workers), list(workers)[::-1]:
        values = [str(n) for n in range(5)]
        calls = await occupy(caller, [workers[busy]], affinity=keys[busy])
        calls += await enqueue(
            caller, [caller.request("job", value, affinity=keys[busy]) for value in values])
        check(await send(caller, "x", affinity=keys[idle]) == idle, "other keys do not wait")
        check(await send(caller, "x") == idle, "nor do requests without a key")
        workers[busy].gate.set()
        check(await asyncio.gather(*calls) == [busy] * 6, "they have waited for their worker")
        check(workers[busy].values[-5:] == values, f"in order: {workers[busy].values[-5:]}")


@with_pool
async def a_sticky_path_keeps_each_caller_with_one_worker(pool):
    nodes = pool.pair()
    workers = [await pool.worker(node, is_sticky=not at) for at, node in enumerate(nodes * 2)]
    for node in nodes * 2:
        caller = await pool.client(node)
        key = str(caller.session)
        got = set(await asyncio.gather(*(send(caller, key) for _ in range(30))))
        check(len(got) == 1, f"one worker serves the caller: {got}")
        seen = [request.affinity for worker in workers for request in worker.requests
                if request.value == key]
        check(seen == [key] * 30, f"its session is the key: {seen}")
    check(len(set((await owners(caller)).values())) == 4, "an explicit key takes precedence")


@with_pool
async def only_the_keys_of_a_new_or_lost_worker_move(pool):
    a, b = pool.pair()
    workers = [await pool.worker(node) for node in (a, b, b)]
    caller = await pool.client(a)
    before = await owners(caller)
    new = await pool.worker(b)
    after = await owners(caller)
    moved = [after[key] for key in KEYS if after[key] != before[key]]
    # A quarter is 50, with a standard deviation of 6.
    check(set(moved) == {new.name} and 15 <= len(moved) <= 90, f"it takes its share: {moved}")
    await workers[0].client.shutdown()
    last = await owners(caller)
    check(all(last[key] == after[key] for key in KEYS if after[key] != workers[0].name),
          "the remaining workers keep their keys")
    heirs = {last[key] for key in KEYS if after[key] == workers[0].name}
    check(len(heirs) > 1 and heirs <= {each.name for each in pool.workers[1:]}, f"spread: {heirs}")


@with_pool
async def a_rolling_restart_moves_no_key(pool):
    started = []

    def start(index):
        seeds = [node for node in started if node.process.poll() is None]
        started.append(pool.mesh.start("abc"[index], "--set", "drain.limit=60s", seeds=seeds))
        return started[-1]

    def restart_all():
        for node in list(nodes):
            nodes.drain(node)
            nodes.restart(node)

    nodes = Cluster(pool.mesh, start, 3)
    for node, concurrency in zip(nodes, (0, 0, 2)):
        await pool.worker(node, concurrency=concurrency)
    caller, keys = await pool.client(nodes[1]), KEYS[:24]
    first = await owners(caller, keys)
    check(set(first.values()) <= {worker.name for worker in pool.workers}, f"{first}")
    restarting, changes = asyncio.create_task(asyncio.to_thread(restart_all)), []
    while not restarting.done():
        changes += (await owners(caller, keys)).items() - first.items()
        await asyncio.sleep(0.03)
    await restarting
    check(not changes, f"no key moves or fails meanwhile: {changes}")
    for node in nodes:
        check(await owners(await pool.client(node), keys) == first, f"the same at {node.name}")


@with_pool
async def headers_travel_in_both_directions(pool):
    a, b = pool.pair()
    worker = await pool.worker(b, concurrency=1)
    await worker.client.handle("direct", worker.serve, direct=True)
    for caller in await pool.client(a), await pool.client(b):
        for path, options in (("job", {}), ("job", {"affinity": "k", "is_idempotent": True}),
                              ("direct", {"to": worker.client.session})):
            for headers in HEADERS, (), (("large", "x" * 32000),):
                got = await caller.call(path, "x", headers=headers, **options)
                check(got == weft.Response(worker.name, headers), f"{options}: {got!r:.200}")
            error, = await asyncio.gather(caller.request(path, "reject", headers=HEADERS,
                                                         **options), return_exceptions=True)
            check((error.code, error.headers) == (weft.Code.REJECTED, HEADERS), repr(error))
        held = await occupy(caller, [worker])
        each = [(("number", str(n)),) for n in range(5)]
        waiting = await enqueue(caller, [caller.call("job", "x", headers=own) for own in each])
        worker.gate.set()
        got = await asyncio.gather(*waiting, *held)
        check(got[:5] == [weft.Response(worker.name, own) for own in each], f"waiting: {got}")


@with_pool
async def packed_requests_keep_their_own_headers_and_keys(pool):
    a, b = pool.pair()

    def echo(request):
        request.response_headers = request.headers
        return request.affinity

    await (await pool.client(b)).handle("job", echo)
    caller = await pool.client(a)
    sent = [weft.Response("key" * (n // 7 % 3), (("n", str(n // 5)),) * (n // 11 % 2))
            for n in range(300)]
    got = await asyncio.gather(*(caller.call("job", affinity=each.value, headers=each.headers)
                                 for each in sent))
    wrong = [pair for pair in zip(sent, got) if pair[0] != pair[1]]
    check(not wrong, f"each is returned: {wrong}")


@with_pool
async def a_request_to_a_filter_has_headers(pool):
    nodes = pool.pair()
    workers = [await pool.worker(node, direct=True) for node in nodes * 2]
    caller = await pool.client(nodes[0], client_type="caller")
    for value, code in ("x", weft.Code.OK), ("reject", weft.Code.REJECTED):
        got = await caller.request_matching("$ClientType is 'python'", "job", value,
                                            headers=HEADERS)
        check([(part.code, part.headers) for part in got.parts] == [(code, HEADERS)] * len(workers),
              f"each part has the headers of its response: {got}")


if __name__ == "__main__":
    run_tests([a_key_reaches_one_worker_from_every_node, a_key_waits_for_its_busy_worker,
               a_sticky_path_keeps_each_caller_with_one_worker,
               only_the_keys_of_a_new_or_lost_worker_move, a_rolling_restart_moves_no_key,
               headers_travel_in_both_directions, packed_requests_keep_their_own_headers_and_keys,
               a_request_to_a_filter_has_headers])
