"""A subscription outlasts the feed that has created its topic on demand, however that feed ends,
and whatever the subscriber's node has seen of it."""

import asyncio
import contextlib
import itertools
import os
import signal

from _mesh import run_tests
from _mqtt import settings
from _python import until, weft

ENDINGS = ("close", "unregister", "restart")
ARRIVALS = ("before", "after")


async def feed(client, value):
    async def create(missing):
        await client.set(missing.selector, value, remove_with_session=True)
    return await client.handle_missing("prices", create)


async def replace_feed(mesh, ending, arrival):
    """The topic is present for every subscriber but the first. `arrival` is when the one under test
    subscribes, relative to the old feed's last moment as a handler."""
    name = f"{ending}-{arrival}"
    words = settings("sessions.reconnect=5s", f"topics.file={os.path.join(mesh.folder, name)}")
    node = await asyncio.to_thread(mesh.start, name, *words)
    values = []
    async with contextlib.AsyncExitStack() as stack:
        old, first, user, new = [await stack.enter_async_context(weft.Client(node.clients))
                                 for _ in range(4)]

        async def subscribe(client):
            seen = []
            await client.subscribe("prices/tea", lambda update: seen.append(update.value))
            await until(lambda: seen, f"{name}: the subscriber has a value")
            return seen

        unregister = await feed(old, "old")
        await subscribe(first)
        await first.close()
        if arrival == "before":
            values = await subscribe(user)
        if ending == "restart":
            node.signal(signal.SIGTERM)
            await asyncio.to_thread(node.wait_exit)
            await old.close()
            await asyncio.to_thread(mesh.start, name, *words, port=node.port("clients"))
        elif ending == "unregister":
            await unregister()
        await feed(new, "new")
        if arrival == "after":
            values = await subscribe(user)
        await old.close()
        await until(lambda: values[-1] == "new", f"{name}: the next feed creates the topic")


def the_next_feed_creates_the_topic_again(mesh):
    async def run_all():
        await asyncio.gather(*(replace_feed(mesh, *story)
                               for story in itertools.product(ENDINGS, ARRIVALS)))
    asyncio.run(run_all())


run_tests([the_next_feed_creates_the_topic_again])
