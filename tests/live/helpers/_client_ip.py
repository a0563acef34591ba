"""_client_ip.py - checks that every user of filters compares $ClientIP without its port."""

import asyncio
import socket

from _controlled import OPEN, eventually
from _mesh import Skipped, check, wait_until
from _python import weft

SPELLINGS = {"127.0.0.1": ("127.0.0.1", "::ffff:127.0.0.1"), "::1": ("::1", "[0:0::0001]")}
OTHERS = ", ".join(f"'10.{i % 7}.{i // 7}.{i % 251}'" for i in range(1000))


def settings_for(host):
    """Returns the options of a node that clients reach at that address: IPv6 by WebSocket."""
    if host != "::1":
        return "--set", OPEN
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as why:
        raise Skipped("the loopback interface has no IPv6 address") from why
    return "--set", OPEN, "--web", "--set", "web.port=0", "--set", "web.host=::1"


async def check_filters(controller, node, host):
    """Opens a session from `host` at the node, and finally closes it."""
    async def count(test):
        result = await controller.list_sessions(f"app is 'x' and {test}")
        check(result.is_complete, f"{test[:80]}: {result}")
        return len(result.rows)

    async def has_event():
        return events

    async def is_known():
        return await count("all") == 1

    url, events = node.clients, []
    if host == "::1":
        url = "ws://" + node.wait_log(r" listening .* web=(\S+:\d+)").group(1)
    async with weft.Client(url, properties={"app": "x"}) as client:
        await client.handle("ping", lambda _: "pong", is_direct=True)
        await eventually(is_known, "the session is listed")
        value = (await controller.get_session(client.session)).properties["$ClientIP"]
        check(value.rsplit(":", 1)[0].strip("[]") == host, f"the value keeps its port: {value}")
        for address in (*SPELLINGS[host], value):
            for test in (f"is '{address}'", f"in ['192.0.2.1', '{address}']",
                         f"in [{OTHERS}, '{address}']"):
                check(await count(f"$ClientIP {test}") == 1, test[-80:])
                check(await count(f"not $ClientIP {test}") == 0, f"not {test[-80:]}")
            check(await count(f"$ClientIP ne '{address}'") == 0, f"ne {address}")
        check(await count(f"$ClientIP in [{OTHERS}, '{value.rsplit(':', 1)[0]}:1']") == 0,
              "other addresses and ports do not match")

        own, others = (f"app is 'x' and $ClientIP {word} '{host}'" for word in ("is", "ne"))
        await controller.listen_sessions(events.append, matching=own)
        await eventually(has_event, "a listener receives the session")
        parts = await controller.request_matching(own, "ping")
        check(parts.answered == 1, f"a request reaches it: {parts}")
        check((await controller.close_sessions(weft.Matching(others))).matched == 0, "it is spared")
        closed = await controller.close_sessions(weft.Matching(own), expect_max=1)
        check(closed.applied == 1, f"it is closed: {closed}")
        await asyncio.wait_for(client.wait_closed(), 60)


def check_recent_events(mesh, asked, node):
    """Checks that the past events of the node's clients are found by their address."""
    def count(word):
        out, _ = mesh.ctl(asked, "-o", "jsonl", "trace", "--past", "-f",
                          f"$ServerName is '{node.node_name}' and $ClientIP {word} '127.0.0.1'",
                          code=None)
        return len(out.splitlines())

    wait_until(lambda: count("is") > 0, "the end of the session is found")
    check(count("ne") == 0, "no event is from another address")
