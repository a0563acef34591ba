"""A path keeps its handler while a node moves it: callers wait, and what it has begun completes."""

import asyncio
import functools
import signal

from _mesh import check, run_tests
from _mqtt import settings
from _python import until, weft

DRAINS = settings("drain.limit=120s")


def in_loop(test):
    return functools.wraps(test)(lambda mesh: asyncio.run(test(mesh)))


class Desk:
    """A handler that answers at once, except that `slow` takes until `may_finish` is set."""

    def __init__(self):
        self.is_busy, self.may_finish = asyncio.Event(), asyncio.Event()

    async def serve(self, request):
        if request.value == "slow":
            self.is_busy.set()
            await self.may_finish.wait()


async def call_until_one_waits(mesh, node, caller, waits):
    """Sends requests until the node holds one for the handler, and returns them all."""
    calls = []
    while (await asyncio.to_thread(mesh.counters, node))["handler_move_waits"] == waits:
        calls.append(asyncio.ensure_future(caller.request("desk", "quick", timeout=100)))
        await asyncio.sleep(0.1)
        for call in calls:
            check(not call.done() or call.exception() is None, f"no request fails: {call}")
    return calls


@in_loop
async def callers_wait_for_a_named_worker(mesh):
    a, b, c = mesh.trio(*DRAINS)
    for node, named in ((a, {"name": "w1", "expiry": 600}), (b, {"name": "w2"})):
        desk = Desk()
        async with weft.Client(node.clients, **named) as worker, weft.Client(c.clients) as caller:
            await worker.handle("desk", desk.serve)
            slow = asyncio.ensure_future(caller.request("desk", "slow", timeout=100))
            await desk.is_busy.wait()
            waits = mesh.counters(c)["handler_move_waits"]
            node.signal(signal.SIGTERM)
            calls = await call_until_one_waits(mesh, c, caller, waits)
            desk.may_finish.set()
            await asyncio.gather(slow, *calls)
            await asyncio.to_thread(node.wait_exit)


@in_loop
async def overlapping_drains_leave_no_gap(mesh):
    a, b, c = mesh.trio(*DRAINS)
    desk = Desk()
    async with weft.Client(a.clients) as worker:
        await worker.handle("desk", desk.serve)
        async with weft.Client(b.clients) as caller, weft.Client(c.clients) as other:
            slow = asyncio.ensure_future(worker.request("desk", "slow", timeout=100))
            await desk.is_busy.wait()
            a.signal(signal.SIGTERM)
            await until(lambda: worker.node != "a", "the worker moves")
            second, last, caller = (b, c, other) if worker.node == "b" else (c, b, caller)
            second.signal(signal.SIGTERM)
            for _ in range(70):  # beyond the 5 s that a client usually has for its move
                await caller.request("desk", "quick", timeout=30)
                await asyncio.sleep(0.1)
            desk.may_finish.set()
            await slow
            while second.process.poll() is None:
                await caller.request("desk", "quick", timeout=30)
                await asyncio.sleep(0.01)
            check(worker.node == last.node_name, "the worker has moved twice")


@in_loop
async def a_disconnected_zeromq_worker_returns_at_once(mesh):
    """The client receives no GOODBYE, so only the end of its socket informs it."""
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "c", "tea")
    async with weft.Client(a.clients) as worker, weft.Client(a.clients, name="w") as named, \
            weft.Client(a.clients) as caller:
        await worker.handle("python", lambda request: None)
        await named.handle("named", lambda request: None)
        handlers = await caller.handlers()
        check(len(handlers) == 3, f"all three are registered: {handlers}")
        for handler in handlers:
            await asyncio.to_thread(mesh.ctl, a, "session", "disconnect", str(handler.session))
            await caller.request(handler.path, timeout=60)


@in_loop
async def logins_complete_while_their_handler_moves(mesh):
    a, _, c = mesh.trio(*DRAINS, *settings(
        "auth.chain=anonymous,handler:shop", "auth.step_timeout=30s", "auth.anonymous_roles=ops",
        'permissions={"ops": ["*"]}'))
    desk = Desk()

    async def decide(login):
        desk.is_busy.set()
        await desk.may_finish.wait()
        return login.allow()

    async def log_in():
        async with weft.Client(c.clients) as client:
            await client.login("ada", "secret")

    async with weft.Client(a.clients, name="shop", expiry=600) as service:
        await service.handle_logins("shop", decide)
        logins = [asyncio.ensure_future(log_in())]
        await desk.is_busy.wait()
        a.signal(signal.SIGTERM)
        while (await asyncio.to_thread(mesh.counters, c))["handler_move_waits"] == 0:
            check(not any(login.done() for login in logins), "no login ends without a decision")
            logins.append(asyncio.ensure_future(log_in()))
            await asyncio.sleep(0.3)
        desk.may_finish.set()
        await asyncio.gather(*logins)


@in_loop
async def notices_outlive_their_handler(mesh):
    a, b, _ = mesh.trio()
    first, second = [], []
    async with weft.Client(a.clients) as user, weft.Client(b.clients) as idle:
        async with weft.Client(a.clients) as busy:
            await busy.handle_missing("prices", lambda missing: first.append(missing.selector))
            await idle.handle_missing("prices", lambda missing: second.append(missing.selector))
            for path in ("prices/rice", "prices/tea"):
                await user.subscribe(path, lambda update: None)
            await until(lambda: len(first) == 2, "the local handler is notified")
            await busy.set("prices/rice", 7)
        await until(lambda: second, "the other handler is notified")
        check(second == ["prices/tea"], f"only of what is still missing: {second}")


run_tests([callers_wait_for_a_named_worker, overlapping_drains_leave_no_gap,
           a_disconnected_zeromq_worker_returns_at_once,
           logins_complete_while_their_handler_moves, notices_outlive_their_handler])
