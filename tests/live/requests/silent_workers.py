"""A frozen worker's key passes to its standby, and the tools name it. A blocked one keeps it."""

import asyncio
import signal
import time

from _bursts import on_pair, outcome
from _mesh import check, run_tests, wait_until
from _python import LIMIT_S
from _web import metrics

SILENT = 'weft_handler_workers_silent{kind="request",path="orders"}'


async def request_until(caller, wanted):
    for _ in range(LIMIT_S):
        call = asyncio.ensure_future(caller.request("orders", affinity="active", timeout=1))
        await outcome(call)
        if call.exception() is None and call.result() == wanted:
            return
        await asyncio.sleep(0.5)
    check(False, f"{wanted} gets the key")


async def a_standby_replaces_a_frozen_worker_until_it_returns(pair):
    mesh, nodes = pair.mesh, {"a": pair.a, "b": pair.b}
    workers = {name: mesh.ctl_stream(node, "reply", "orders", name) for name, node in nodes.items()}
    caller = await pair.client(pair.a)
    active = await caller.request("orders", affinity="active")
    standby = "b" if active == "a" else "a"
    workers[active].signal(signal.SIGSTOP)
    await request_until(caller, standby)
    nodes[active].wait_log(f" handler-silent node={active} path=orders why=.* "
                           f"session={workers[active].session}")
    for verb in ("ls", "stats"):
        rows = mesh.json(nodes[standby], "handler", verb)["handlers"]
        check({row["node"]: row["state"] for row in rows} == {active: "silent", standby: "active"},
              f"handler {verb} names it: {rows}")
    load, = mesh.json(pair.a, "handler", "load")["paths"]
    check((load["workers"], load["silent"], load["busy"]) == (2, 1, 0), f"it is not busy: {load}")
    wait_until(lambda: metrics(nodes[active]).get(SILENT) == 1, "the metric counts it")
    workers[active].signal(signal.SIGCONT)
    await request_until(caller, active)


async def a_blocking_handler_is_not_silent_within_its_deadline(pair):
    await (await pair.client(pair.a)).handle("orders", lambda request: time.sleep(request.value))
    caller = await pair.client(pair.b)
    await caller.request("orders", 7, timeout=LIMIT_S)
    check(" handler-silent " not in pair.a.log(), "its job excuses it")


run_tests([on_pair(a_standby_replaces_a_frozen_worker_until_it_returns),
           on_pair(a_blocking_handler_is_not_silent_within_its_deadline)])
