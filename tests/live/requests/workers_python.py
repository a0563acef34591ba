"""Python workers on real nodes: they skip expired requests, respond during a burst, survive hung
handlers and a withdrawn permission, and stop without failing a request."""

import asyncio
import json
import logging
import os
import signal
import threading

import _web
from _mesh import check, run_tests
from _pools import occupy, outcome, send, with_pool
from _python import LIMIT_S, until, weft


async def blocked_burst(node, address, is_async):
    """The worker has a thread of its own, and each handler blocks until it gets a permit."""
    started, permits = [], threading.Semaphore(0)

    def block(request):
        started.append(request.value)
        permits.acquire(timeout=LIMIT_S)
        return request.value

    async def block_async(request):
        return block(request)

    async def serve():
        async with weft.Client(address) as worker:
            await worker.handle("job", block_async if is_async else block)
            await until(lambda: "last" in started, "the last request starts")
            await worker.shutdown(LIMIT_S)

    serving = asyncio.create_task(asyncio.to_thread(asyncio.run, serve()))
    async with weft.Client(node.clients, timeout=LIMIT_S) as caller:
        def ask(value, **options):
            return asyncio.create_task(outcome(caller.request("job", value, **options)))

        first = ask("first", wait=LIMIT_S)
        await until(lambda: started, "the first request starts")
        second, stale = ask("second"), [ask("stale", timeout=0.2) for _ in range(20)]
        last = ask("last")
        check(set(await asyncio.gather(*stale)) == {weft.Code.TIMEOUT}, "the others expire")
        permits.release()
        check(await first == "first", "a response leaves while the next handler blocks")
        await until(lambda: len(started) == 2, "the second request starts")
        await asyncio.sleep(0.25)  # outlasts the stale ones, even if counted from their reading
        permits.release()
        check(await second == "second", "a response leaves in the middle of a burst")
        permits.release(30)
        check(await last == "last", "the worker has recovered")
    await serving
    check(started == ["first", "second", "last"], f"no expired request has started: {started}")


def a_blocking_worker_skips_expired_requests(mesh):
    a = _web.start(mesh, "a")
    mesh.wait_ready(a)
    for address in a.clients, f"ws://127.0.0.1:{a.web}":
        for is_async in False, True:
            asyncio.run(blocked_burst(a, address, is_async))


def hung_handlers_leave_the_worker_reachable(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def work(request):
        return await asyncio.Future() if request.value == "hang" else "served"

    async def run():
        async with weft.Client(a.clients, window=8) as worker, weft.Client(a.clients) as caller:
            await worker.handle("job", work)
            await asyncio.gather(*(outcome(caller.request("job", "hang", timeout=1))
                                   for _ in range(400)))
            got = await outcome(caller.request("job", "tea", timeout=LIMIT_S))
            check(got == "served", f"it serves again: {got!r}")

    asyncio.run(run())


def replacing_workers_fails_no_request(mesh):
    nodes = mesh.trio()

    async def start(node):
        """Returns a worker, a gate for its direct requests, and those that have reached it."""
        worker, gate, held = weft.Client(node.clients, timeout=LIMIT_S), asyncio.Event(), []

        async def work(request):
            if request.is_direct:
                held.append(request)
                await gate.wait()
                await worker.set("calls/work", 1)
            await asyncio.sleep(0.005)
            return "done"

        await worker.open()
        await worker.handle("job", work, is_shared=True)
        await worker.handle("hold", work, direct=True)
        return worker, gate, held

    async def run():
        outcomes, stopped = [], asyncio.Event()

        async def load(caller):
            while not stopped.is_set():
                outcomes.append(await outcome(caller.request("job")))

        workers = [await start(node) for node in nodes]
        async with weft.Client(nodes[0].clients, timeout=LIMIT_S) as caller:
            loads = asyncio.gather(*(load(caller) for _ in range(8)))
            for node in nodes * 2:
                old, gate, held = workers.pop(0)
                call = asyncio.create_task(outcome(caller.request("hold", to=old.session)))
                count = len(outcomes)
                await until(lambda: held and len(outcomes) > count + 20, "the worker is busy")
                stopping = asyncio.create_task(old.shutdown(LIMIT_S))
                workers.append(await start(node))
                gate.set()
                check(await stopping and await call == "done", "it finishes what it holds")
            stopped.set()
            await loads
        check(all([await worker.shutdown(LIMIT_S) for worker, _, _ in workers]), "the rest stop")
        check(set(outcomes) == {"done"}, f"no request fails: {set(outcomes)}")

    asyncio.run(run())


def a_handler_returns_with_its_permission(mesh):
    path = os.path.join(mesh.folder, "permissions.json")

    def permit(handled):
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"permissions": {"*": ["send_to_handler", f"register_handler:{handled}"]}},
                      file)

    permit("job")
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)

    async def run():
        ended = []
        async with weft.Client(a.clients, ended=ended.append, timeout=LIMIT_S) as client:
            await client.handle("job", lambda _: "restored")
            permit("typo")
            a.signal(signal.SIGHUP)
            await until(lambda: ended, "the handler is withdrawn")
            permit("job")
            a.signal(signal.SIGHUP)
            got = await outcome(client.request("job", wait=LIMIT_S))
            check(got == "restored", f"it serves again: {got!r}")
            await client.handle("job", lambda _: "replaced")
            check(await client.request("job") == "replaced", "the program's own replaces it")
            check(ended == [weft.Withdrawn("handler", "job")], f"it was reported once: {ended}")

    asyncio.run(run())


@with_pool
async def the_library_limits_direct_requests(pool):
    a = pool.mesh.start("a")
    pool.mesh.wait_ready(a)
    worker, caller = await pool.worker(a, direct=True, concurrency=1), await pool.client(a)
    await worker.client.handle("other", lambda _: "served", direct=True)
    to = worker.client.session
    held, = await occupy(caller, [worker], to=to)
    waiting = [send(caller, str(n), to=to) for n in range(4)]
    check(await send(caller, "x", "other", to=to) == "served", "other paths do not wait")
    waiting.pop(1).cancel()
    held.cancel()
    check(await asyncio.gather(*waiting) == [worker.name] * 3, "the rest are served")
    check((worker.values, worker.most_running) == (["hold", "0", "2", "3"], 1), worker.values)


@with_pool
async def a_limited_login_handler_decides_all_logins(pool):
    a = pool.mesh.start("a", "--set", "auth.chain=anonymous,handler:shop", "--set",
                        'permissions={"*": ["*"]}', "--set", "auth.step_timeout=30s")
    pool.mesh.wait_ready(a)
    running, counts = set(), []

    async def decide(login):
        running.add(login.principal)
        counts.append(len(running))
        await asyncio.sleep(0.02)
        running.remove(login.principal)
        return login.allow()

    await (await pool.client(a)).handle_logins("shop", decide, concurrency=2)
    await asyncio.gather(*(pool.client(a, principal=f"user{n}", credentials="x") for n in range(8)))
    check(len(counts) == 8 and max(counts) <= 2, f"at most two at once: {counts}")


if __name__ == "__main__":
    logging.getLogger("weft").setLevel(logging.ERROR)
    _web.need_port()
    run_tests([a_blocking_worker_skips_expired_requests, hung_handlers_leave_the_worker_reachable,
               replacing_workers_fails_no_request, a_handler_returns_with_its_permission,
               the_library_limits_direct_requests, a_limited_login_handler_decides_all_logins])
