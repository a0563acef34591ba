"""The Python client on real nodes: its session outlives connections and nodes, slow callbacks slow
the node down and nothing else, and wrong input gets an error that says what to do."""

import asyncio
import logging
import os
import signal

from _mesh import check, run_tests, wait_until
from _proxy import Proxy
from _python import LIMIT_S, until, weft


async def fails(awaitable, code):
    """Returns the text of the error that a call must raise."""
    try:
        result = await awaitable
    except weft.Error as why:
        check(why.code == code, f"{why.code.name} is {code.name}: {why}")
        return why.text
    return check(False, f"{code.name} is raised, and not returned: {result!r}")


async def ask(client, path, value):
    """Asks until a handler is known there."""
    for _ in range(LIMIT_S * 50):
        try:
            return await client.request(path, value)
        except weft.Error as why:
            check(why.code in (weft.Code.NO_HANDLER, weft.Code.HANDLER_LOST), f"{path}: {why}")
        await asyncio.sleep(0.02)
    return check(False, f"{path} is served within {LIMIT_S} s")


def a_session_outlives_its_node(mesh):
    nodes = mesh.trio()

    async def run():
        opened, seen, members = [], {}, []
        options = weft.Options(opened=opened.append)
        async with weft.Client(nodes[0].clients, options) as client, \
                weft.Client(nodes[1].clients) as other:
            session = client.session
            await client.handle("served", lambda request: f"{request.value} by {client.node}")
            await client.subscribe("t/**", lambda update: seen.update({update.path: update}))
            await client.listen_members(members.append)
            await other.set("t/stays", 1)
            await other.set("t/goes", 1)
            await until(lambda: len(seen) == 2, "both topics come")
            check(await ask(other, "served", "x") == "x by a", "it serves at a")
            never = asyncio.get_running_loop().create_future()
            await other.handle("silent", lambda _: never)
            lost = asyncio.create_task(client.request("silent", timeout=60))
            await until(lambda: len(other._at_work) == 1, "a request is under way")
            nodes[0].kill()
            await fails(lost, weft.Code.SESSION_CLOSED)
            await until(lambda: len(opened) == 2, "it comes to another node")
            check(opened[1].is_resumed and not opened[1].is_recovered, f"resumed: {opened[1]}")
            check(client.session == session and client.node in "bc", "the same session")
            await other.set("t/stays", 2)
            await other.remove("t/goes")
            await until(lambda: seen["t/stays"].value == 2 and seen["t/goes"].ended,
                        "topics go on")
            check(await ask(other, "served", "y") == f"y by {client.node}", "it serves there")
            check(members[-1].sequence == len(members) or
                  any(event.sequence == 1 for event in members[1:]), "it listens again")

    asyncio.run(run())


def no_message_is_missed_or_told_twice(mesh):
    """When a node is killed, its readers go on where they were."""
    nodes, count = mesh.trio(), 300

    async def run():
        seen, sent, looped = [], [], []
        async with weft.Client(f"{nodes[0].clients},{nodes[1].clients}") as client, \
                weft.Client(nodes[2].clients) as writer:
            home = nodes["abc".index(client.node)]
            await writer.keep("chat/**", last=count, authors=True)
            await writer.publish("chat/7", 0)
            await client.subscribe("chat/**", lambda update: seen.append(
                f"{update.missed} missed" if update.missed else update.value), last=1)

            async def loop():
                async for update in client.subscribe("chat/7", last=0):
                    looped.append(update)
                    if update.value == count:
                        break

            looping = asyncio.create_task(loop())
            for i in range(1, count + 1):
                if i == count // 3:
                    home.kill()
                try:
                    await writer.publish("chat/7", i)
                    sent.append(i)
                except weft.Error as why:  # the killed node may have had it alone
                    check(why.code == weft.Code.OUTCOME_UNKNOWN, f"{why}")
            await asyncio.wait_for(looping, LIMIT_S)
            await until(lambda: seen[-1] == count, "the last message")
            check([i for i in seen if i in sent] == sent and len(seen) <= count + 1, f"{seen}")
            check(looped[-1].session == writer.session, f"the node says who it was: {looped[-1]}")
            last = await client.history("chat/7", limit=20)
            before = await writer.history("chat/7", limit=20, before=last[0].version)
            check([update.value for update in before + last] == sent[-40:], "pages adjoin")
            check(await client.rules() == [weft.Rule("chat/**", count, authors=True)], "the rule")
            await fails(client.set("chat/7", "x"), weft.Code.TOPIC_EXISTS_MISMATCH)

    asyncio.run(run())


def nobody_notices_that_its_node_drains(mesh):
    """Requests both ways go on, the one that is under way is answered, and no update is missing."""
    nodes = mesh.trio("--set", "drain.limit=60s")

    async def run():
        opened, lost, seen, served = [], [], [], []
        options = weft.Options(opened=opened.append, lost=lost.append)

        async def work(request):
            served.append(request.value)
            await asyncio.sleep(0.02)
            return request.value

        async with weft.Client(nodes[0].clients, options) as client, \
                weft.Client(nodes[1].clients) as other:
            go_on = asyncio.Event()
            await other.handle("long", lambda _: go_on.wait())
            await client.handle("served", work)
            await client.subscribe("t", lambda update: seen.append(update.value))
            await ask(other, "served", -1)
            long = asyncio.create_task(client.request("long", timeout=60))
            await until(lambda: other._at_work, "a request is under way")
            count = 0
            while len(opened) < 2 or count < 300:
                if count == 50:
                    nodes[0].signal(signal.SIGTERM)
                numbers = await asyncio.gather(
                    other.request("served", count), client.request("served", count + 0.5),
                    other.set("t", count))
                check(numbers[:2] == [count, count + 0.5], f"both are answered: {numbers}")
                count += 1
            check(opened[1].is_resumed and client.node != "a", f"it moved: {opened[1]}")
            check(nodes[0].process.poll() is None, "the node waits for what is under way")
            go_on.set()
            check(await long is True, "which is answered")
            await asyncio.to_thread(nodes[0].wait_exit)
            nodes[0].wait_log(" drained .*cut=0")
            check(await client.request("served", 0) == 0, "it goes on")
            await until(lambda: seen[-1] == count - 1, "the last value comes")
            check(seen == list(range(count)), f"each value once: {seen}")
            check(not lost, f"no connection was lost: {lost}")
            check(len(served) == len(set(served)) + 1, "each request was executed once")

    asyncio.run(run())


def topics_that_went_while_it_was_away_are_told(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        seen, opened = [], []
        options = weft.Options(reconnect=0, opened=opened.append)
        with Proxy(a.clients) as proxy:
            async with weft.Client(proxy.address, options) as client:
                await client.set("t/1", "one")
                await client.set("t/2", "two")
                await client.subscribe("t/+", seen.append)
                await until(lambda: len(seen) == 2, "both come")
                proxy.cut_all()
                mesh.ctl(a, "topic", "rm", "t/1")  # the client stands still meanwhile
                mesh.ctl(a, "topic", "set", "t/3", "three")
                await until(lambda: len(seen) >= 4, "it hears what changed")
                check(not opened[1].is_resumed, "in a new session")
                check({(each.path, each.value) for each in seen[2:]} ==
                      {("t/1", None), ("t/3", "three")}, f"only what changed: {seen}")

    asyncio.run(run())


def connections_that_break_lose_and_double_nothing(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        served = []

        async def echo(request):
            served.append(request.value)
            await asyncio.sleep(0)
            return request.value

        with Proxy(a.clients, (2000, 20000), seed=3) as near, \
                Proxy(a.clients, (2000, 20000), seed=4) as far:
            options = weft.Options(timeout=60)
            async with weft.Client(near.address, options) as client, \
                    weft.Client(far.address, options) as handler:
                await handler.handle("echo", echo)
                for begin in range(0, 3000, 50):
                    numbers = list(range(begin, begin + 50))
                    answers = await asyncio.gather(*(client.request("echo", n) for n in numbers))
                    check(answers == numbers, f"each has its answer: {answers}")
                cuts = near.cuts + far.cuts
        check(sorted(served) == list(range(3000)), "each was executed once")
        check(cuts >= 10, f"connections broke: {cuts}")

    asyncio.run(run())
    check(mesh.counters(a)["sessions_unrecovered"] == 0, "nothing was lost")


def a_restarted_node_is_found_again(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        opened = []
        async with weft.Client(a.clients, weft.Options(opened=opened.append)) as client:
            await client.handle("served", lambda request: request.value)
            a.signal(signal.SIGTERM)
            a.wait_exit()
            waiting = asyncio.create_task(client.request("served", "asked meanwhile", timeout=60))
            mesh.wait_ready(mesh.start("a", port=a.port("clients")))
            check(await waiting == "asked meanwhile", "what waited is answered")
            check(len(opened) == 2 and not opened[1].is_resumed, "in a new session")

    asyncio.run(run())


def a_slow_callback_slows_the_node_not_the_client(mesh):
    """Its updates are merged, and calls in the callback are answered although much waits."""
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        seen = []
        async with weft.Client(a.clients, weft.Options(window=100)) as client, \
                weft.Client(a.clients) as other:
            go_on = asyncio.Event()

            async def slow(update):
                await go_on.wait()
                seen.append(await client.request("echo", update.value))

            await other.handle("echo", lambda request: request.value)
            await client.subscribe("t/**", slow)
            for number in range(5000):
                await other.set(f"t/{number % 10}", number)
            row = await other.get_session(client.session)
            check(row.queue_messages > 0, f"the node holds updates back: {row}")
            held = client._session.window.held
            check(held <= 200, f"the client holds few: {held}")
            go_on.set()
            await until(lambda: set(range(4990, 5000)) <= set(seen), "the last values come")
            check(len(seen) < 4000, f"updates were merged: {len(seen)}")
            for topic in range(10):
                values = [value for value in seen if value % 10 == topic]
                check(values == sorted(set(values)), f"each topic in order, once: {values}")

    asyncio.run(run())


def a_caller_that_gives_up_ends_the_work(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        ended = asyncio.Event()

        async def long(_):
            try:
                await asyncio.Event().wait()
            finally:
                ended.set()

        async with weft.Client(a.clients) as client, weft.Client(a.clients) as other:
            await other.handle("long", long)
            try:
                async with asyncio.timeout(0.2):
                    await client.request("long")
                check(False, "it gave up")
            except TimeoutError:
                pass
            await asyncio.wait_for(ended.wait(), LIMIT_S)
            await fails(client.request("long", timeout=0.1), weft.Code.TIMEOUT)

    asyncio.run(run())


def wrong_input_gets_an_error_that_says_so(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    code = weft.Code

    def refuse(request):
        if request.value == "no":
            raise weft.Reject("out of stock")
        return 5 // request.value

    async def run():
        for servers in ("", "a b", "host:port", "[::1", "a,,b"):
            try:
                weft.Client(servers)
                check(False, f"{servers!r} is refused")
            except ValueError as why:
                check("server" in str(why), f"says what is wrong: {why}")
        with Proxy("127.0.0.1:1") as nothing:
            text = await fails(weft.Client(nothing.address, weft.Options(timeout=1)).open(),
                               code.TIMEOUT)
            check(nothing.address in text, f"names the server: {text}")
        text = await fails(weft.Client(a.clients, weft.Options(mesh="other")).open(),
                           code.WRONG_MESH)
        async with weft.Client(a.clients) as client:
            await client.handle("shop", refuse)
            text = await fails(client.request("shop", "no"), code.REJECTED)
            check(text == "out of stock", f"the handler's words: {text}")
            text = await fails(client.request("shop", 0), code.HANDLER_ERROR)
            check("see its log" in text and "Zero" not in text, f"hides the error: {text}")
            await fails(client.request("a//b"), code.INVALID_PATH)
            await fails(client.request("shop", 1 << 64), code.INVALID_ARGUMENT)
            await fails(client.request("shop", {1, 2}), code.INVALID_ARGUMENT)
            await fails(client.request("shop", bytes(1 << 20)), code.LIMIT_REACHED)
            await fails(client.request("shop", timeout=301), code.INVALID_ARGUMENT)
            await fails(client.handle("shop", refuse), code.HANDLER_CONFLICT)
            await fails(client.handle("other", "text"), code.INVALID_ARGUMENT)
            await fails(client.subscribe("other", None), code.INVALID_ARGUMENT)
            await fails(client.request("shop", to=str(client.session)), code.INVALID_ARGUMENT)
            text = await fails(weft.Client(a.clients).request("shop"), code.SESSION_CLOSED)
            check("async with" in text, f"says what to do: {text}")
            await fails(client.close_sessions("tier is 'gold'"), code.INVALID_ARGUMENT)
            await fails(client.close_sessions(weft.Matching("tier is")), code.INVALID_FILTER)
            await fails(client.request_matching("tier is", "x"), code.INVALID_FILTER)
            await fails(client.get_session(weft.SessionId(1, 2)), code.NO_SUCH_SESSION)
            await client.set("t", 1)
            await fails(client.set("t", "text"), code.TOPIC_EXISTS_MISMATCH)
            await fails(client.set("t", 2, if_value=5), code.UNSATISFIED_CONSTRAINT)
            await client.close_sessions(client.session, "enough")
            why = await asyncio.wait_for(client.wait_closed(), LIMIT_S)
            check((why.reason, why.text) == (weft.Reason.CLOSED_BY_CONTROLLER, "enough"), f"{why}")
            await fails(client.request("shop", 1), code.SESSION_CLOSED)

    logging.disable(logging.CRITICAL)  # the handler's mistakes
    asyncio.run(run())
    logging.disable(logging.NOTSET)


def a_program_that_ends_without_closing_leaves_no_session(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)

    async def run():
        client = weft.Client(a.clients)
        await client.open()
        await client.handle("served", lambda _: None)

    asyncio.run(run())
    wait_until(lambda: mesh.counters(a)["sessions_closed"] >= 1, "it said goodbye")
    check(not mesh.json(a, "handler", "ls")["handlers"], "its handler is gone")


def keys_encrypt_its_connection(mesh):
    def path(name):
        return os.path.join(mesh.folder, name)

    for name, folder in (("a", "peers"), ("b", "others"), ("me", "clients")):
        mesh.ctl("127.0.0.1:1", "key", "new", name, "--folder", mesh.folder)
        os.mkdir(path(folder))
        os.rename(path(f"{name}.key"), path(f"{folder}/{name}.key"))
    a = mesh.start("a", "--key", path("a.key_secret"), "--peers", path("peers"), "--clients",
                   path("clients"))
    mesh.wait_ready(a)

    async def run():
        keys = weft.Options(key_file=path("me.key_secret"),
                            server_keys=",".join(map(path, ("others", "peers/a.key"))))
        async with weft.Client(a.clients, keys) as client:
            check(client.node == "a", "it tries the keys until one fits")
        text = await fails(weft.Client(a.clients, weft.Options(timeout=1)).open(),
                           weft.Code.TIMEOUT)
        check("aborted the handshake" in text, f"without keys: {text}")
        for _ in range(3):  # the order of the servers is random
            servers = f"tcp://{a.clients},127.0.0.1:1,127.0.0.1:2"
            text = await fails(weft.Client(servers, weft.Options(timeout=1)).open(),
                               weft.Code.TIMEOUT)
            check("needs other keys" in text, f"beside nodes that are down: {text}")
        try:
            weft.Client(a.clients, weft.Options(key_file=path("me.key_secret")))
            check(False, "it needs the server's key")
        except ValueError as why:
            check("server_keys" in str(why), f"{why}")

    asyncio.run(run())


if __name__ == "__main__":
    run_tests([a_session_outlives_its_node, no_message_is_missed_or_told_twice,
               nobody_notices_that_its_node_drains,
               topics_that_went_while_it_was_away_are_told,
               connections_that_break_lose_and_double_nothing, a_restarted_node_is_found_again,
               a_slow_callback_slows_the_node_not_the_client, a_caller_that_gives_up_ends_the_work,
               a_program_that_ends_without_closing_leaves_no_session,
               wrong_input_gets_an_error_that_says_so, keys_encrypt_its_connection])
