"""_controlled.py - clusters with durable sessions, and controllers for them."""

import asyncio
import contextlib
import functools
import time

import _mqtt
from _mesh import check
from _python import LIMIT_S, weft

NAMED = weft.Matching("has $Name")
OPEN = 'permissions={"*": ["*"]}'
WRITERS = (OPEN, "auth.anonymous_roles=writer")


def with_clients(test):
    """Decorator: runs async test(mesh, connect), and closes the clients that connect() opened."""
    async def run(mesh, **more):
        async with contextlib.AsyncExitStack() as stack:
            async def connect(*nodes, **options):
                return await stack.enter_async_context(
                    weft.Client(",".join(node.clients for node in nodes), **options))
            await test(mesh, connect, **more)

    return functools.wraps(test)(lambda mesh, **more: asyncio.run(run(mesh, **more)))


def begin_login(node, name):
    """Sends CONNECT for a persistent session, without waiting for CONNACK."""
    device = _mqtt.Client(node)
    device.send(_mqtt.connect_packet(_mqtt.V5, name, clean=False, session_expiry=_mqtt.HOUR_S))
    return device


def leave_offline(node, count):
    """Leaves the persistent MQTT sessions pump-0, pump-1, .. on the node."""
    for first in range(0, count, 100):
        for device in [begin_login(node, f"pump-{i}") for i in range(first, count)[:100]]:
            check(device.expect(_mqtt.CONNACK).code == 0, "a device may connect")
            device.sock.close()


async def eventually(condition, claim):
    """Returns the first true value of an asynchronous condition."""
    deadline = time.monotonic() + LIMIT_S
    while not (value := await condition()):
        check(time.monotonic() < deadline, f"waited {LIMIT_S} s: {claim}")
        await asyncio.sleep(0.02)
    return value


async def is_done(call):
    """Returns whether a command reports that it has changed every session that it addresses."""
    try:
        result = await call
    except weft.Error:
        return False
    return result.failed == 0 and (result.is_complete or not result.nodes)


async def listing(client, matching="has $Name", **options):
    async def attempt():
        result = await client.list_sessions(matching, **{"limit": 5000, "keys": "$Name", **options})
        return result.is_complete and [result]
    return (await eventually(attempt, "a listing is complete"))[0]


async def wait_count(client, matching, count):
    async def holds():
        return (await listing(client, matching, limit=1)).matched == count
    await eventually(holds, f"{count} sessions match {matching}")
