"""Edits, `notify`, authors and senders through the Python client, the HTTP API, and weftctl, which
uses the C client."""

import asyncio
import json
import logging.handlers
import urllib.error
import urllib.request

import _web
from _mesh import check, run_tests, wait_until
from _python import LIMIT_S, weft

PERMISSIONS = {"*": ["read", "update", "modify", "view_mesh", "publish_as:chat/**"]}
SETTINGS = ("--set", "auth.chain=allow", "--set", f"permissions={json.dumps(PERMISSIONS)}",
            "--set", "web.api=true")


def start(mesh, name, *seeds):
    node = _web.start(mesh, name, *SETTINGS, seeds=seeds)
    mesh.wait_ready(node)
    return node


def connect(node, **options):
    return weft.Client(node.clients, principal="site", timeout=LIMIT_S, **options)


def post(node, call, **fields):
    request = urllib.request.Request(f"http://127.0.0.1:{node.web}/api/{call}",
                                     json.dumps(fields).encode(),
                                     {"Content-Type": "application/json"})
    try:
        return urllib.request.urlopen(request, timeout=LIMIT_S).status
    except urllib.error.HTTPError as error:
        return error.code


async def take(queue, count):
    return [await asyncio.wait_for(queue.get(), LIMIT_S) for _ in range(count)]


async def edit_often(node):
    async with connect(node) as client:
        await client.keep("chat/+", last=100)
        newest = [await client.publish("chat/7", n) for n in range(100)][-1]
        for _ in range(100):
            await asyncio.gather(*(client.replace("chat/7", newest, n) for n in range(100)))
        check(len(await client.history("chat/7")) == 100, "10,000 edits evict nothing")
        await client.replace("chat/7", newest, "last")
        check(len(await client.history("chat/7")) == 99, "each further one evicts a message")


def edits_evict_nothing_up_to_their_limit(mesh):
    a = start(mesh, "a")
    asyncio.run(edit_often(a))
    check(mesh.counters(a)["amendments_over_limit"] == 1, "the limit is counted")
    wait_until(lambda: "amendments-over-limit path=chat/7 principal=site" in a.log(), "and logged")
    rows = mesh.ctl(start(mesh, "b", a), "-o", "jsonl", "topic", "history", "chat/7")[0]
    check(len(rows.splitlines()) == 99, "a joiner retains the same messages")


async def amend_and_send(mesh, a, b):
    async with connect(a) as client, connect(b) as reader:
        got = asyncio.Queue()
        await client.keep("chat/+", last=1, authors=True)
        await reader.subscribe("chat/7", got.put_nowait, last=0, amendments=True)
        await client.publish("chat/7", 1, author="ada")
        check(post(b, "publish", path="chat/7", value=2, author="bob") == 200, "HTTP publishes")
        mesh.ctl(a, "topic", "publish", "--retry", "--author", "eve", "chat/7", "3")
        await client.publish("chat/7", 4)
        posts = await take(got, 4)
        check([each.principal for each in posts] == ["ada", "bob", "eve", "site"], f"{posts}")
        check(post(a, "publish", path="other", value=1, author="ada") == 403, "it needs publish_as")
        for author in "", "x" * 257:
            check(post(a, "publish", path="chat/7", value=1, author=author) == 400, "and a name")
        old = [each.version.text for each in posts[:3]]
        check(post(a, "erase", path="chat/7", version=old[0]) == 404, "the error stays")
        await client.erase("chat/7", old[0], notify=True)
        check(post(b, "erase", path="chat/7", version=old[1], notify=True) == 200, "HTTP notifies")
        mesh.ctl(a, "topic", "replace", "--notify", "chat/7", old[2], "new")
        check([each.amends.text for each in await take(got, 3)] == old, "subscribers are notified")

        await reader.subscribe("door", got.put_nowait, emitted=True, delivery=1)
        await client.emit("door", 1, delivery=1)
        mesh.ctl(a, "--user", "ops", "topic", "emit", "--delivery", "1", "--with-sender", "door",
                 "2")
        await client.emit("door", 3, delivery=1, retain=True, with_sender=True)
        check([each.principal for each in await take(got, 3)] == ["", "ops", "site"], "senders")


def every_client_names_authors_and_notifies(mesh):
    a = start(mesh, "a")
    mesh.wait_agreed(a, b := start(mesh, "b", a))
    asyncio.run(amend_and_send(mesh, a, b))
    line = mesh.ctl(start(mesh, "c", a), "-o", "jsonl", "topic", "sub", "--emitted", "--count", "1",
                    "door")[0]
    check(json.loads(line)["principal"] == "site", "a joiner replays the retained value's sender")


async def read_wrongly(node):
    log = logging.handlers.BufferingHandler(100)
    logging.getLogger("weft").addHandler(log)
    async with connect(node) as writer, connect(node, debug=True) as client:
        await writer.keep("chat/+", last=5)
        await writer.publish("chat/7", 1)
        await writer.set("price", 1)
        await writer.fetch("chat/7")
        check(not log.buffer, "hints are off by default")
        await client.fetch("chat/7")
        await client.history("price")
        await client.history("log")
        await client.subscribe("sensor", print)
        async with asyncio.timeout(LIMIT_S):
            while len(log.buffer) < 4:
                await writer.emit("sensor", 1)
                await asyncio.sleep(0.05)
    for record, text in zip(log.buffer, ("has messages", "has a value", "keep()", "emitted=True")):
        check(text in record.getMessage(), record.getMessage())


def python_explains_the_wrong_kind_of_read(mesh):
    asyncio.run(read_wrongly(start(mesh, "a")))


if __name__ == "__main__":
    run_tests([edits_evict_nothing_up_to_their_limit, every_client_names_authors_and_notifies,
               python_explains_the_wrong_kind_of_read])
