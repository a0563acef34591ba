"""Values expire, erased messages stay erased, and a full history is reported, on real nodes with
topics files. Messages and values are read with the Python client."""

import asyncio
import signal

from _mesh import check, run_tests, wait_until
from _python import LIMIT_S, until, weft

HOUR = 3600
PATHS = [f"leases/{number:02}" for number in range(12)]  # each node sequences some of them


def start(mesh, name, seeds=()):
    return mesh.start(name, "--set", f"topics.file={mesh.folder}/{name}.topics", seeds=seeds)


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, f"{node.name} saves its topics and stops")


async def history_at(node, path):
    async with weft.Client(node.clients) as client:
        return [each.value for each in await client.history(path)]


async def expire_and_amend(mesh):
    a = start(mesh, "a")
    b, c = (start(mesh, name, [a]) for name in "bc")
    mesh.wait_agreed(a, b, c)
    async with weft.Client(a.clients, retry=True, timeout=LIMIT_S) as client:
        updates, messages = [], []
        await client.keep("chat", last=100)
        await client.subscribe("leases/**", updates.append)
        await client.subscribe("chat", messages.append, last=0, amendments=True)
        secret, draft = [await client.publish("chat", text) for text in ("secret", "draft")]
        async with asyncio.timeout(LIMIT_S):
            while await history_at(c, "chat") != ["secret", "draft"]:
                await asyncio.sleep(0.05)
        await client.set("refreshed", 1, ttl=1)
        await client.set("refreshed", 2, ttl=HOUR)
        for path in PATHS:
            await client.set(path, "held", ttl=1)
        await asyncio.to_thread(stop, c)
        await client.erase("chat", secret)
        await client.replace("chat", draft, "final")
        await until(lambda: sum(bool(each.ended) for each in updates) >= len(PATHS), "all expire")
        ended = sorted(each.path for each in updates if each.ended)
        check(ended == PATHS, f"each value is removed once: {ended}")
        await until(lambda: len(messages) == 4, "the amendments arrive")
        check([(each.amends, each.is_erased) for each in messages[2:]] ==
              [(secret, True), (draft, False)], f"they name their targets: {messages}")
    with open(f"{mesh.folder}/c.topics", "rb") as file:
        check(b"secret" in file.read(), "the stopped node's file has the erased text")
    c = start(mesh, "c", [a])
    mesh.wait_agreed(a, b, c)
    for node in a, b, c:
        check(await history_at(node, "chat") == ["final"], f"{node.name} has the amended history")
    async with weft.Client(c.clients) as client:
        rows = await client.fetch("**")
    check([(row.path, row.value) for row in rows] == [("refreshed", 2)] and
          HOUR / 2 < rows[0].ttl <= HOUR, f"only the refreshed value remains: {rows}")


def values_expire_and_an_old_file_restores_nothing(mesh):
    asyncio.run(expire_and_amend(mesh))


async def fill_history(node):
    async with weft.Client(node.clients, timeout=LIMIT_S) as client:
        await client.keep("**", last=100)
        for number in range(3):
            await client.publish("audit", number)
        for number in range(300):
            await client.publish(f"chat/{number}", "x" * 10000)
        await client.publish("audit", 3)
        audit = [(each.number, each.value) for each in await client.history("audit")]
    check(audit == [(1, 0), (2, 1), (3, 2), (4, 3)], f"the quiet path is intact: {audit}")


def a_full_history_is_reported_and_spares_a_quiet_path(mesh):
    node = mesh.start("a", "--set", "memory.history=1MiB")
    mesh.wait_ready(node)
    asyncio.run(fill_history(node))
    node.wait_log(r" warn .*history-evicted .*bytes_max=1048576")
    wait_until(lambda: mesh.counters(node)["history_bytes"] <= 1 << 20, "the limit holds")
    counters = mesh.counters(node)
    check(counters["history_bytes_max"] == 1 << 20 and
          counters["history_evicted"] == counters["history_paths_forgotten"] > 150,
          f"the metrics count the eviction: {counters}")


run_tests([values_expire_and_an_old_file_restores_nothing,
           a_full_history_is_reported_and_spares_a_quiet_path])
