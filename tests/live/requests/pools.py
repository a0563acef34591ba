"""Pools of workers with `concurrency`: requests wait at a node and go to whichever worker becomes
free, and the pool survives overload, failing workers, deployments and the loss of a node."""

import asyncio
import itertools

from _mesh import check, run_tests
from _pools import counter, enqueue, occupy, outcome, send, with_pool
from _python import until, weft


@with_pool
async def waiting_requests_go_to_the_first_free_worker(pool):
    nodes = pool.mesh.trio()
    workers = [await pool.worker(node, concurrency=1) for node in nodes]
    callers = [await pool.client(node) for node in nodes[:2]]
    for free in workers:
        held, waiting = await occupy(callers[0], workers), []
        for caller in callers:
            waiting += await enqueue(caller, [caller.request("job", "x") for _ in range(3)])
        free.gate.set()
        got = await asyncio.gather(*waiting)
        check(got == [free.name] * 6, f"{free.name} serves all while the others are busy: {got}")
        for worker in workers:
            worker.gate.set()
        check(sorted(await asyncio.gather(*held)) == [worker.name for worker in workers], "held")
    check(len(pool.executed()) == 3 * 9, "each request has run once")


@with_pool
async def a_cancelled_request_leaves_the_queue_and_its_slot(pool):
    a, b = pool.pair()
    worker = await pool.worker(b, concurrency=1)
    for caller in await pool.client(a), await pool.client(b):
        held, = await occupy(caller, [worker])
        cancelled, last = await enqueue(
            caller, [caller.request("job", value) for value in ("cancelled", "last")])
        cancelled.cancel()
        held.cancel()
        check(await last == worker.name, "the next request gets the slot")
    check(worker.values == ["hold", "last"] * 2, f"no cancelled one starts: {worker.values}")


@with_pool
async def what_cannot_finish_in_time_is_refused_unexecuted(pool):
    a, b = pool.pair()

    async def overload(node, path):
        worker, caller = await pool.worker(b, path, concurrency=1), await pool.client(node)
        calls = await occupy(caller, [worker], path)
        calls += await enqueue(caller, [caller.request(path, value) for value in ("hold", "last")])
        await asyncio.sleep(2)  # the service time, which the nodes learn from the first job
        worker.gate.set()
        worker.gate.clear()
        await until(lambda: len(worker.requests) == 2, "the second job starts")
        got = [await send(caller, "late", path, timeout=1.9)]
        got += await asyncio.gather(*(send(caller, "late", path, timeout=4) for _ in range(3)))
        check(got == [weft.Code.OVERLOADED] * 4, f"they are refused before their deadline: {got}")
        check(await counter(caller, "requests_shed") == 4, "they are counted")
        worker.gate.set()
        check(await asyncio.gather(*calls) == [worker.name] * 3, "the patient ones are served")
        check(worker.values == ["hold", "hold", "last"], f"no other has run: {worker.values}")
        node.wait_log(f" handlers-overloaded .*path={path}")

    await asyncio.gather(overload(a, "remote"), overload(b, "local"))


@with_pool
async def a_busy_path_never_falls_back_to_its_parent(pool):
    a, b, c = pool.mesh.trio()
    parent = await pool.worker(a, "shop")
    workers = [await pool.worker(node, "shop/eu", concurrency=1) for node in (b, c)]
    caller = await pool.client(a)
    calls = await occupy(caller, workers, "shop/eu/cart")
    calls += await enqueue(caller, [caller.request("shop/eu/cart", "x") for _ in range(20)])
    check(await caller.request("shop/us", "other") == parent.name, "other paths do not wait")
    for worker in workers:
        worker.gate.set()
    got = set(await asyncio.gather(*calls))
    check(got == {worker.name for worker in workers} and parent.values == ["other"], f"{got}")


@with_pool
async def a_flood_does_not_starve_other_callers(pool):
    a, b, _ = nodes = pool.mesh.trio()
    worker, flooder = await pool.worker(b, concurrency=1), await pool.client(a)
    others = [await pool.client(node) for node in nodes]
    calls = await occupy(flooder, [worker])
    calls += await enqueue(flooder, [flooder.request("job", "flood") for _ in range(30)])
    for other in others:
        calls += await enqueue(other, [other.request("job", other.node)])
    worker.gate.set()
    check(set(await asyncio.gather(*calls)) == {worker.name}, "all are served")
    check({"a", "b", "c"} <= set(worker.values[:10]), f"callers take turns: {worker.values}")


@with_pool
async def a_failing_worker_is_avoided_until_it_recovers(pool):
    a, b = pool.pair()
    local, healthy = await pool.worker(a), await pool.worker(b)
    caller = await pool.client(a)

    async def request_until_logged(event):
        while f" {event} " not in a.log():
            await send(caller, "x")
            await asyncio.sleep(0.02)

    for _ in range(50):
        check(await send(caller, "reject") == weft.Code.REJECTED, "it rejects")
    check(await counter(caller, "handlers_failing") == 0, "a rejection is no failure")
    local.is_broken = True
    await request_until_logged("handler-failing")
    a.wait_log(f" handler-failing .*session={local.client.session}")
    got = [await send(caller, "x") for _ in range(100)]
    check(got.count(healthy.name) >= 90, f"it gets only trials: {got}")
    local.is_broken = False
    await request_until_logged("handler-recovered")
    check(local.name in [await send(caller, "x") for _ in range(20)], "it serves again")
    check(await counter(caller, "handlers_failing") == 1, "it was counted once")


@with_pool
async def the_parent_serves_after_a_worker_process_has_ended(pool):
    a, b = pool.pair()
    parent, special = await pool.worker(a, "shop"), await pool.process(b, "shop/eu", "special")
    callers = [await pool.client(node) for node in (a, b)]
    check(await send(callers[0], "x", "shop/eu/cart") == "special", "the specific path is first")
    special.kill()
    while (got := await send(callers[0], "x", "shop/eu/cart")) != parent.name:
        check(got == weft.Code.HANDLER_LOST, f"while the node waits for the worker: {got!r}")
    for caller in callers * 3:
        check(await send(caller, "x", "shop/eu/cart") == parent.name, "the parent serves")
    check("shop/eu" in [row.path for row in await callers[1].handlers()],
          "that did not have to wait until the worker's session expired")


@with_pool
async def replacing_all_workers_under_load_fails_no_request(pool):
    nodes = pool.mesh.trio()
    workers = [await pool.worker(node, concurrency=1) for node in nodes]
    outcomes, numbers, stopped = {}, itertools.count(), asyncio.Event()

    async def load(caller):
        while not stopped.is_set():
            value = str(next(numbers))
            outcomes[value] = await outcome(caller.request("job", value))

    callers = [await pool.client(node) for node in nodes]
    loads = asyncio.gather(*map(load, callers * 4))
    for node in nodes * 2:
        old = workers.pop(0)
        await until(lambda: len(old.requests) > 10, f"{old.name} is busy")
        check(await old.client.shutdown(60), "it finishes what it holds")
        workers.append(await pool.worker(node, concurrency=1))
    stopped.set()
    await loads
    failures = {each for each in outcomes.values() if isinstance(each, weft.Code)}
    check(not failures, f"no request fails: {failures}")
    check(sorted(pool.executed()) == sorted(outcomes), "each has run once")


@with_pool
async def waiting_requests_survive_a_killed_node(pool):
    """The node has a busy worker, and a caller for whom the other worker may reserve its slot."""
    a, b, c = pool.mesh.trio()
    survivor, lost = [await pool.worker(node, concurrency=1) for node in (b, c)]
    caller, lost_caller = await pool.client(a), await pool.client(c)
    held = await occupy(caller, [survivor, lost])
    await enqueue(lost_caller, [lost_caller.request("job", "lost")])
    values = [str(n) for n in range(5)]
    waiting = await enqueue(caller, [caller.request("job", value) for value in values])
    c.kill()
    survivor.gate.set()
    got = await asyncio.gather(*waiting)
    check(set(got) <= {survivor.name, lost.name}, f"the waiting requests succeed: {got}")
    got = await asyncio.gather(*held)
    check(set(got) == {survivor.name, weft.Code.HANDLER_LOST}, f"one running one is lost: {got}")
    check(sorted(pool.executed()) == [*values, "hold", "hold"], f"each once: {pool.executed()}")


if __name__ == "__main__":
    run_tests([waiting_requests_go_to_the_first_free_worker,
               a_cancelled_request_leaves_the_queue_and_its_slot,
               what_cannot_finish_in_time_is_refused_unexecuted,
               a_busy_path_never_falls_back_to_its_parent, a_flood_does_not_starve_other_callers,
               a_failing_worker_is_avoided_until_it_recovers,
               the_parent_serves_after_a_worker_process_has_ended,
               replacing_all_workers_under_load_fails_no_request,
               waiting_requests_survive_a_killed_node])
