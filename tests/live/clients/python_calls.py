"""Calls of the Python client on real nodes, where these have a part in the outcome. What the client
decides by itself is in tests/python/calls.py."""

import asyncio
import json
import os
import resource
import signal
import time

from _mesh import check, run_tests
from _proxy import Forwarder
from _python import LIMIT_S, until, weft
from python_client import fails

CLIENTS = 350  # more than libzmq's default of sockets allows
DESCRIPTORS = 200


def a_client_leaves_a_node_that_hangs(mesh):
    nodes = mesh.trio()

    async def run():
        opened, lost = [], []
        async with weft.Client(nodes[0].clients, silence=2, opened=opened.append,
                               lost=lost.append) as client:
            session = client.session
            await client.handle("served", lambda request: request.value)
            async with asyncio.timeout(LIMIT_S):  # the other nodes know the session soon
                while not (await client.get_session(session)).copies:
                    await asyncio.sleep(0.02)
            nodes[0].signal(signal.SIGSTOP)
            await until(lambda: len(opened) == 2, "it goes to another node")
            check(client.session == session and opened[1].is_resumed, f"the same session: {opened}")
            check(len(lost) == 1 and "has sent nothing" in lost[0], f"it noticed: {lost}")
            check(await client.request("served", 5, wait=20) == 5, "and serves there")

    asyncio.run(run())


class Throttle(Forwarder):
    """Forwards 2 KB to the client every 50 ms."""

    CHUNK_BYTES = 2000

    def to_client(self, chunks):
        for chunk in chunks:
            yield chunk
            time.sleep(0.05)


def a_frame_that_takes_long_is_no_silence(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run(slow):
        lost = []
        async with weft.Client(a.clients) as publisher:
            await publisher.set("t", bytes(70000))
            async with weft.Client(slow, silence=0.8, lost=lost.append) as client:
                row, = await client.fetch("t")
                check((row.value_bytes, lost) == (70000, []), f"it comes in one go: {lost}")

    with Throttle(a.clients) as proxy:
        asyncio.run(run(proxy.address))


def what_was_cancelled_leaves_nothing_at_the_node(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        async with weft.Client(a.clients) as client, weft.Client(a.clients) as other:
            for call in (client.handle("path", print), client.subscribe("t/**", print)):
                task = asyncio.create_task(call)
                await asyncio.sleep(0)
                task.cancel()
                await asyncio.wait([task])
                check(task.cancelled(), "the call was cancelled")
            await client.fetch("t")  # answered behind all that
            check(not await other.handlers(), "no handler is left")
            await fails(client.request("path", wait=0.1), weft.Code.NO_HANDLER)
            asking = asyncio.create_task(client.request("path", "x", wait=20))
            await other.handle("path", lambda request: request.value)
            check(await asking == "x", "a request waits for its handler")

    asyncio.run(run())


def each_subscription_gets_the_values_that_there_are(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        async with weft.Client(a.clients) as publisher:
            for number in range(300):
                await publisher.set(f"prices/{number}", 4.5)
            await publisher.set("prices/7", 5)
            for selectors in (("prices/7", "prices/7"), ("prices/**", "prices/7", "prices/7"),
                              ("prices/7", "prices/**"), ("+/7", "prices/+", "**")):
                async with weft.Client(a.clients) as client:
                    seen = [{} for _ in selectors]
                    for values, selector in zip(seen, selectors):
                        def note(update, values=values):
                            values.setdefault(update.path, []).append(update.value)

                        await client.subscribe(selector, note)
                    wanted = [1 if "7" in selector else 300 for selector in selectors]
                    await until(lambda: [len(values) for values in seen] == wanted,
                                f"each has its topics: {selectors}")
                    check(all(values["prices/7"] == [5.0] for values in seen), f"once: {selectors}")

    asyncio.run(run())


def none_may_match_if_none_was_counted(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        trial = weft.Matching("tier is 'trial'")
        async with weft.Client(a.clients) as client:
            counted = await client.close_sessions(weft.Matching(trial.filter, dry_run=True))
            check(counted.matched == 0, "nobody is there yet")
            async with weft.Client(a.clients, properties={"tier": "trial"}) as late:
                await fails(client.close_sessions(trial, expect_max=counted.matched),
                            weft.Code.LIMIT_REACHED)
                await fails(client.set_properties(trial, {"x": "y"}, expect_max=0),
                            weft.Code.LIMIT_REACHED)
                row = await client.get_session(late.session)
                check("x" not in row.properties, "nothing has changed")
                released = weft.Matching(trial.filter, expect_max=0)  # there it means: no limit
                check((await client.close_sessions(released)).applied == 1, "no limit")
            none = await client.close_sessions(trial, expect_max=0)
            check((none.matched, none.applied) == (0, 0), f"nobody is there: {none}")
            for rows in ((await client.status()).rows, (await client.counters()).rows):
                check({row.node for row in rows} == {"a"}, "rows name the node")

    asyncio.run(run())


def only_descriptors_limit_the_clients_of_a_program(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        clients = [weft.Client(a.clients) for _ in range(CLIENTS)]
        await asyncio.gather(*(client.open() for client in clients))
        await asyncio.gather(*(client.close() for client in clients))
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, limits[1]))
        clients.clear()
        try:
            while len(clients) < DESCRIPTORS:
                clients.append(weft.Client(a.clients))
                await clients[-1].open()
            check(False, "descriptors are used up")
        except weft.Error as why:
            check(why.code == weft.Code.LIMIT_REACHED and "ulimit" in why.text, f"says so: {why}")
        await asyncio.gather(*(client.close() for client in clients))
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        async with weft.Client(a.clients) as client:
            check(client.is_open, "and later there is room again")

    asyncio.run(run())


def programs_decide_logins_and_create_missing_topics(mesh):
    path = os.path.join(mesh.folder, "auth.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:shop"]}, "permissions": {"*": ["*"]}},
                  file)
    a = mesh.start("a", "-c", path)
    mesh.wait_ready(a)

    def decide(login):
        if login.secret == "open sesame":
            return login.allow(roles=["desk"], properties={"tier": "gold"})
        return login.deny()

    async def run():
        seen = []
        async with weft.Client(a.clients) as decider:
            await decider.handle_logins("shop", decide)
            await decider.handle_missing("prices", lambda missing: decider.set(missing.selector, 5))
            await fails(weft.Client(a.clients, principal="ada", credentials="guess").open(),
                        weft.Code.ACCESS_DENIED)
            async with weft.Client(a.clients, principal="ada", credentials="open sesame") as client:
                row = await client.get_session(client.session)
                check((row.properties["$Roles"], row.properties["tier"]) == ('"desk"', "gold"),
                      f"it is let in: {row}")
                await client.subscribe("prices/tea", seen.append)
                await until(lambda: seen and seen[0].value == 5, "the topic is created")
                await client.login("bob", "open sesame")
                row = await client.get_session(client.session)
                check(row.properties["$Principal"] == "bob", "it goes on as another user")
                await fails(client.login("eve", "guess"), weft.Code.ACCESS_DENIED)

    asyncio.run(run())


if __name__ == "__main__":
    run_tests([a_client_leaves_a_node_that_hangs, a_frame_that_takes_long_is_no_silence,
               what_was_cancelled_leaves_nothing_at_the_node,
               each_subscription_gets_the_values_that_there_are, none_may_match_if_none_was_counted,
               only_descriptors_limit_the_clients_of_a_program,
               programs_decide_logins_and_create_missing_topics])
