"""Clients keep their handlers, subscriptions and listeners when they move under limits."""

import asyncio
import json
import os
import signal
from contextlib import AsyncExitStack

import _mqtt
from _mesh import check, run_tests
from _python import until, weft

# One burst of setups allows 1,000, which a rate of 1 does not refill during a test.
QUOTA = {"quotas": {"*": {"calls_per_second": 1}}}
OPEN = {"auth": {"chain": ["allow"]}, "permissions": {"*": ["*"]}}


def start(mesh, settings):
    path = os.path.join(mesh.folder, "limits.json")
    with open(path, "w") as file:
        json.dump({**OPEN, **settings}, file)
    return _mqtt.cluster(mesh, 2, "-c", path)


async def connect(stack, node, principal="acme", **options):
    return await stack.enter_async_context(weft.Client(node.clients, principal=principal,
                                                       **options))


async def exhaust_setups(stack, node):
    client = await connect(stack, node)
    await client.handle("other", lambda _: None)  # so that it is refused instead of delayed
    answers = await asyncio.gather(*(client.subscribe(f"other/{i}", print) for i in range(1100)),
                                   return_exceptions=True)
    check(any(isinstance(each, weft.Error) for each in answers), "first calls are refused")


async def drain_under_limits(mesh):
    a, b = start(mesh, {**QUOTA, "sessions": {"bytes_per_second": "256KiB"}})
    async with AsyncExitStack() as stack:
        got, ended = [], []
        clients = [await connect(stack, a, ended=ended.append, **named)
                   for named in ({}, {"name": "desk", "expiry": 600})]
        for number, client in enumerate(clients):
            for i in range(20):
                await client.handle(f"desk/{number}/{i}", lambda _: "done")
                await client.subscribe(f"prices/{i}", got.append)
        filters = [(f"t/{i}", 1) for i in range(20)]
        device = _mqtt.connect(a, "device", user="acme", persistent=True)
        check(device.try_subscribe(filters) == [1] * 20, "an MQTT client subscribes")
        await exhaust_setups(stack, b)
        refused = mesh.counters(b)["calls_over_limit"]
        a.signal(signal.SIGTERM)
        await asyncio.to_thread(a.wait_exit)
        await until(lambda: all(each.is_open and each.node == b.node_name for each in clients),
                    "they have moved")
        device = _mqtt.connect(b, "device", user="acme", persistent=True)
        check(device.try_subscribe(filters) == [1] * 20, "the MQTT client subscribes again")
        for number in range(len(clients)):
            for i in range(20):
                caller = await connect(stack, b, f"caller-{number}-{i}")
                await caller.request(f"desk/{number}/{i}", wait=True)
        for i in range(20):
            await (await connect(stack, b, f"feed-{i}")).set(f"prices/{i}", "new")
        await until(lambda: len(got) == 40, "every subscription continues")
        check(not ended and mesh.counters(b)["calls_over_limit"] == refused,
              f"no restoration was refused: {ended}")


async def a_new_session_retries(mesh):
    a, b = start(mesh, {"quotas": {"*": {"subscriptions": 1}}})
    async with AsyncExitStack() as stack:
        got, ended = [], []
        client = await connect(stack, a, name="desk", ended=ended.append)
        other = await connect(stack, b)
        await client.subscribe("price", got.append)
        stop = await other.subscribe("other", print)
        a.signal(signal.SIGTERM)
        await until(lambda: mesh.counters(b)["quota_refusals"] >= 2, "it is refused, and retries")
        await stop()
        await other.set("price", "new")
        await until(lambda: got, "the subscription continues once the quota allows it")
        check(not ended, f"it has not ended: {ended}")


async def listeners_end_with_the_true_sessions(mesh):
    a, b = _mqtt.cluster(mesh, 2)
    async with AsyncExitStack() as stack:
        closes, leaves, stays = [await connect(stack, b, "", properties={"kind": "driver"})
                                 for _ in range(3)]
        expected = {str(closes.session): "closed", str(leaves.session): "left",
                    str(stays.session): "opened"}
        heard = {}
        await (await connect(stack, a, "")).listen_sessions(
            lambda event: heard.update({str(event.session): event.event.name.lower()}),
            filter="kind is 'driver'")
        stream = mesh.ctl_stream(a, "events", "--kind", "session", "-f", "kind is 'driver'")

        def heard_in_c():
            lines = map(json.loads, stream.out().split("\n")[:-1])
            return {line["session"]: line["event"] for line in lines}

        await until(lambda: len(heard) == len(heard_in_c()) == 3, "both know the drivers")
        a.signal(signal.SIGSTOP)
        await closes.close()
        await stays.set_properties(leaves.session, {"kind": "rider"})
        a.kill()
        await until(lambda: heard == expected, "the Python listener has the true set")
        await until(lambda: heard_in_c() == expected, "the C listener has the true set")


def live(test):
    def run(mesh):
        asyncio.run(test(mesh))
    run.__name__ = test.__name__
    return run


run_tests([live(drain_under_limits), live(a_new_session_retries),
           live(listeners_end_with_the_true_sessions)])
