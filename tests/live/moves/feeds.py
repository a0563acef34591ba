"""A subscription outlasts the feed that has created its topic on demand, however that feed ends,
and whatever the subscriber's node has seen of it. A removal on purpose is not undone."""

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


async def remove_on_purpose(node, remover, has_other_topic):
    """The end of a second session's topic is the marker. Its notice comes no earlier than any
    that the removal could have caused."""
    prefix, notices = f"{remover}-{has_other_topic}", []
    async with contextlib.AsyncExitStack() as stack:
        owner, marker, user = [await stack.enter_async_context(weft.Client(node.clients))
                               for _ in range(3)]
        await user.handle_missing(prefix, lambda missing: notices.append(missing.selector))
        await owner.set(f"{prefix}/other", 1, remove_with_session=has_other_topic)
        for client, path in ((owner, f"{prefix}/removed"), (marker, f"{prefix}/ended")):
            seen = []
            await client.set(path, 1, remove_with_session=True)
            await user.subscribe(path, seen.append)
            await until(lambda: seen, f"{path} has a value")
        await (owner if remover == "owner" else user).remove(f"{prefix}/removed")
        await owner.close()
        await marker.close()
        await until(lambda: f"{prefix}/ended" in notices, f"{prefix}: the marker is reported")
        assert notices == [f"{prefix}/ended"], notices


def a_removal_is_not_reported(mesh):
    node = mesh.start("a")

    async def run_all():
        await asyncio.gather(*(remove_on_purpose(node, *story)
                               for story in itertools.product(("owner", "user"), (False, True))))
    asyncio.run(run_all())


run_tests([the_next_feed_creates_the_topic_again, a_removal_is_not_reported])
