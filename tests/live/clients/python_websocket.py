"""The Python client on nodes' web ports, by ws:// and wss://: a session is the same as over
ZeroMQ, and outlives its node. Nothing of ZeroMQ is loaded."""

import asyncio
import random
import re
import sys

import _web
from _mesh import check, outlast_cold_start, run_tests
from _python import LIMIT_S, until, weft
from _tls import ECDSA, Pair


def trio(mesh, scheme="ws", *words):
    """Three nodes with web ports, and the addresses of these."""
    nodes = mesh.trio("--web", "--set", "web.port=0", *words)
    for node in nodes:
        node.web = int(node.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    return nodes, [f"{scheme}://127.0.0.1:{node.web}" for node in nodes]


def a_session_outlives_its_node(mesh):
    nodes, urls = trio(mesh)
    outlast_cold_start()

    async def run():
        opened, seen = [], []
        async with weft.Client(",".join(urls[:2]), opened=opened.append) as client, \
                weft.Client(urls[2], retry=True) as other:
            session, home = client.session, nodes["abc".index(client.node)]
            await client.handle("served", lambda request: request.value)
            await client.subscribe("t/**", lambda update: seen.append(update.value))
            for size in (0, 125, 126, 70000, 1000000):
                value = random.randbytes(size)
                check(await other.request("served", value, wait=LIMIT_S) == value, f"{size} bytes")
            await other.set("t/x", "before")
            await until(lambda: seen == ["before"], "the value comes")
            home.kill()
            await until(lambda: len(opened) == 2, "it comes to another node")
            check(client.session == session and client.node != home.name, "the same session")
            await other.set("t/x", "after")
            await until(lambda: seen == ["before", "after"], f"topics go on: {seen}")
            check(await other.request("served", "y", wait=LIMIT_S) == "y", "it serves there")

    asyncio.run(run())
    check("weft.dealer" not in sys.modules, "ZeroMQ is not loaded")


def a_node_drains(mesh):
    nodes, urls = trio(mesh)

    async def run():
        async with weft.Client(urls[0]) as server:
            await server.handle("served", lambda request: request.value)
            async with weft.Client(f"{urls[1]},{urls[2]}") as client:
                session, home = client.session, nodes["abc".index(client.node)]
                check(await client.request("served", "x", wait=LIMIT_S) == "x", "it asks")
                home.process.terminate()
                while client.node == home.name:
                    check(await client.request("served", "x") == "x", "no request is lost")
                check(client.session == session, "the same session")

    asyncio.run(run())


def by_tls(mesh):
    pair = Pair(mesh, "live", ECDSA)
    nodes, urls = trio(mesh, "wss", *pair.words())

    async def run():
        opened = []
        async with weft.Client(",".join(urls[:2]), tls=pair.certificate, opened=opened.append
                               ) as client, weft.Client(nodes[2].clients) as server:
            await server.handle("served", lambda request: request.value)
            value = random.randbytes(1000000)
            check(await client.request("served", value, wait=LIMIT_S) == value, "a large value")
            nodes["abc".index(client.node)].kill()
            await until(lambda: len(opened) == 2, "it comes to another node")
            check(opened[1].is_resumed, "the same session")
            check(await client.request("served", "x", wait=LIMIT_S) == "x", "it asks there")
        for url, why in ((urls[2], "certificate is invalid: self.signed.* option tls"),
                         (f"wss://{nodes[2].clients}", "speak TLS there")):
            tls = None if url == urls[2] else pair.certificate
            try:
                await weft.Client(url, tls=tls, timeout=1).open()
            except TimeoutError as error:
                check(re.search(why, str(error)), f"{error}")
            else:
                check(False, f"{why}: no session")

    asyncio.run(run())


if __name__ == "__main__":
    _web.need_port()
    run_tests([a_session_outlives_its_node, a_node_drains, by_tls])
