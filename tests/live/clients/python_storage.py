"""TTLs, amendments, claims, grants and large tokens through the Python client, with real nodes."""

import asyncio
import json
import os
import time
from datetime import timedelta

import jwt

from _mesh import check, outlast_cold_start, run_tests
from _python import LIMIT_S, until, weft


def same(found, wanted):
    check(found == wanted, f"expected {wanted}, found {found}")


async def fails(call, code):
    try:
        await call
    except weft.Error as why:
        same((why.code, why.may_have_run), (code, False))
    else:
        check(False, f"expected {code}")


def start(mesh, **config):
    path = os.path.join(mesh.folder, "weftd.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump(config, file)
    node = mesh.start("a", "-c", path)
    mesh.wait_ready(node)
    return node


def values_expire(mesh):
    node = start(mesh)

    async def run():
        async with weft.Client(node.clients, retry=True) as client:
            await client.set("a", "x", ttl=timedelta(hours=1))
            await client.append("a", "y", ttl=86400)
            await client.append("b", "y", ttl=3600)
            same([1800 < row.ttl <= 3600 for row in await client.fetch("+")], [True, True])
            for empty in "", b"":
                await client.set(f"empty/{type(empty).__name__}", empty)
            same([row.value for row in await client.fetch("empty/+")], [b"", ""])
            same([row.value for row in await client.fetch("empty/+", without_values=True)],
                 [None, None])
            await client.remove("empty/+")
            await client.set("a", "x")
            same((await client.fetch("a"))[0].ttl, None)
            seen = []
            await client.subscribe("a", lambda update: seen.append(update.ended))
            await until(lambda: seen, "the value")
            await client.set("a", "x", ttl=0.001)
            await until(lambda: seen[-1] == weft.Ended.REMOVED, "the removal")
            await client.set("c", "x", ttl=2**32)

    asyncio.run(run())


def messages_are_amended_while_their_node_is_lost(mesh):
    nodes = mesh.trio()
    outlast_cold_start()

    def note(seen):
        return lambda update: seen.append(
            -update.missed or ((update.amends, update.is_erased, update.value) if update.amends
                               else update.value))

    async def run():
        servers = ",".join(node.clients for node in nodes)
        async with weft.Client(servers, retry=True, timeout=LIMIT_S) as client:
            every, hidden = [], []
            await client.keep("chat", last=100)
            await client.subscribe("chat", note(every), last=0, amendments=True)
            await client.subscribe("chat", note(hidden), last=0)
            one, two, three = [await client.publish("chat", text) for text in "abc"]
            await client.replace("chat", one.text, 1)
            await until(lambda: len(every) == 4, "the replacement")

            nodes["abc".index(client.node)].kill()
            amendment, *_ = await asyncio.gather(
                client.erase("chat", two), client.replace("chat", three, None),
                client.publish("chat", "d"))
            await until(lambda: every[-1] == hidden[-1] == "d", "the last message")
            same(every, [*"abc", (one, False, 1), (two, True, None), (three, False, None), "d"])
            same(hidden, [*"abcd"])
            same([(each.number, each.value, each.amended_at > 0)
                  for each in await client.history("chat")],
                 [(1, 1, True), (3, None, True), (7, "d", False)])
            for call in (client.erase("chat", two), client.replace("chat", two, "again"),
                         client.erase("chat", amendment), client.erase("elsewhere", one)):
                await fails(call, weft.Code.NO_SUCH_TOPIC)

    asyncio.run(run())


def claims_and_grants_decide_what_a_user_reads(mesh):
    node = start(mesh, auth={"chain": ["anonymous", "handler:shop"], "anonymous_roles": "backend"},
                 permissions={"backend": ["*"],
                              "member": ["read:teams/*{claim.team}/*{grant.channel}"]})

    def grant(client, revision, channels, principal="ada"):
        return client.set_grants([weft.GrantRecord(principal, revision, {"channel": channels})])

    async def run():
        async with weft.Client(node.clients) as backend:
            await backend.handle_logins("shop", lambda login: login.allow(
                roles=["member"], claims={"team": ["acme", 12]}))
            for path in ("acme/7", "acme/8", "12/7", "other/7"):
                await backend.set(f"teams/{path}", path)
            same(await grant(backend, 2, [7]), weft.GrantsResult(1, []))
            async with weft.Client(node.clients, principal="ada", credentials="x") as ada:
                same([row.value for row in await ada.fetch("teams/+/+")], ["12/7", "acme/7"])
                await grant(backend, 3, ["9", "8"])
                same([row.value for row in await ada.fetch("teams/+/+")], ["acme/8"])
                await fails(grant(ada, 4, [7]), weft.Code.ACCESS_DENIED)
            same(await grant(backend, 1, []), weft.GrantsResult(0, [weft.StaleGrant("ada", 3)]))
            await fails(grant(backend, 3, [7]), weft.Code.UNSATISFIED_CONSTRAINT)
            for call in (grant(backend, 4, ["a/b"]), grant(backend, 4, [], ""),
                         backend.set_grants([])):
                await fails(call, weft.Code.INVALID_ARGUMENT)
            records = [weft.GrantRecord("ada", 3, {"channel": ["8", "9"]}),
                       weft.GrantRecord("bob", 1, {})]
            same((await backend.set_grants(records)).applied, 2)
            for query, page, more in (({}, records, False), ({"limit": 1}, records[:1], True),
                                      ({"after": "ada"}, records[1:], False),
                                      ({"principal": "eve"}, [], False)):
                same(await backend.grants(**query), weft.GrantsPage(page, 2, more))

    asyncio.run(run())


def a_token_may_have_16_kib(mesh):
    secret, path = "s" * 64, os.path.join(mesh.folder, "secret")
    with open(os.open(path, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as file:
        file.write(secret)
    node = start(mesh, auth={"chain": ["jwt"]}, permissions={"user": ["*"]},
                 jwt={"keys": path, "audience": "live", "default_roles": "user"})
    token = jwt.encode({"sub": "ada", "aud": "live", "exp": int(time.time()) + 600,
                        "padding": "x" * 12100}, secret, "HS256")
    check(16000 < len(token) <= 16384, f"the token has {len(token)} bytes")

    async def run():
        async with weft.Client(node.clients, credentials=token) as client:
            await client.login("ada", token)
            same((await client.get_session(client.session)).properties["$Principal"], "ada")

    asyncio.run(run())


if __name__ == "__main__":
    run_tests([values_expire, messages_are_amended_while_their_node_is_lost,
               claims_and_grants_decide_what_a_user_reads, a_token_may_have_16_kib])
