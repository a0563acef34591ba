"""A busy durable worker moves from a new node to an older one, and from there to a new one."""

import asyncio

from _mesh import check
from _mqtt import settings
from _proxy import Forwarder
from _python import LIMIT_S, until, weft
from _releases import run_with_release, start_mesh
from _traffic import running


def a_worker_passes_through_an_older_node(mesh, release):
    a, b, c = start_mesh(mesh, release, ("new", "old", "new"), "--web", *settings(
        "drain.limit=240s", "web.port=0", "web.clients=true"))
    # Over WebSocket a client learns no addresses, so the test decides where it goes.
    backends = [a, b, c]

    class Balancer(Forwarder):
        def route(self, host):
            return "127.0.0.1", backends[0].wait_log(r" listening .* web=\S+:(\d+)").group(1)

    async def drain_next():
        node = backends.pop(0)
        node.process.terminate()
        await asyncio.to_thread(node.wait_exit)

    async def run():
        proxy, served = Balancer(), []
        async with weft.Client(f"ws://{proxy.address}", name="w",
                               expiry=600, timeout=LIMIT_S) as worker, \
                weft.Client(c.clients, timeout=LIMIT_S) as office:
            await office.handle("office", lambda request: served.append(request.value))
            await worker.handle("valve", lambda request: "open", is_direct=True)
            await worker.handle("desk", lambda request: served.append(request.value))
            async with running(lambda number: worker.request("office", number),
                               lambda number: office.request("desk", number)):
                await drain_next()
            check(worker.node == "b" and len(served) == len(set(served)), "each request ran once")
            check(await office.request("valve", to=worker.session) == "open", "it is callable")
            check(mesh.counters(b)["peer_strikes"] == 0, "the old node has accepted every message")
            await drain_next()
            await until(lambda: worker.node == "c", "the worker moves on")
            await worker.request("office", -1)  # it follows the registrations
            check(await office.request("valve", to=worker.session) == "open", "it is callable")

    asyncio.run(run())


run_with_release([a_worker_passes_through_an_older_node])
