"""A client that is never idle moves promptly, and each call from or to it runs exactly once."""

import asyncio

from _mesh import check, run_tests
from _mqtt import settings
from _python import LIMIT_S, weft
from _traffic import running


async def drain_under_load(mesh, **terms):
    a, _, c = mesh.trio(*settings("drain.limit=240s"))
    served, published = [], []

    async def serve(request):
        served.append(request.value)
        await asyncio.sleep(0.02)

    async with weft.Client(a.clients, timeout=LIMIT_S, **terms) as worker, \
            weft.Client(c.clients, timeout=LIMIT_S) as office:
        await office.handle("office", serve)
        await office.subscribe("log", lambda update: published.append(update.value), emitted=True,
                               delivery=1)
        await worker.handle("relay", lambda request: worker.request("office", request.value))
        await worker.handle("valve", serve, is_direct=True)
        actions = [lambda number: worker.request("office", number),
                   lambda number: worker.set("level", number),
                   lambda number: worker.emit("log", number, delivery=1),
                   lambda number: office.request("relay", number)]
        if terms.get("expiry") or not terms:
            actions.append(lambda number: office.request("valve", number, to=worker.session))
        async with running(*actions, *actions):
            a.process.terminate()
            await asyncio.to_thread(a.wait_exit)
    check(len(served) == len(set(served)), "no request ran twice")
    check(published and len(published) == len(set(published)), "no message was emitted twice")


def unnamed(mesh):
    asyncio.run(drain_under_load(mesh))


def named(mesh):
    asyncio.run(drain_under_load(mesh, name="w"))


def durable(mesh):
    asyncio.run(drain_under_load(mesh, name="w", expiry=600))


run_tests([unnamed, named, durable])
