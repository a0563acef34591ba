#!/usr/bin/env python3
"""grants.py - loads 1,000,000 memberships (UUIDs) into three nodes, and measures each node's memory
and how long a revocation takes: until the write is confirmed, which means that all nodes enforce
it, and until the user's tab on each of the three nodes has been notified.

    tests/bench/grants.py [USERS [REVOCATIONS]]    default: 50,000 users, 1,000 revocations

The revoked user has 1,000 memberships, and a subscription that also matches 500,000 topics of other
channels. WEFT_BIN names the folder of the programs."""

import asyncio
import contextlib
import os
import sys
import time
import uuid

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.setdefault("WEFT_BIN", os.path.join(HERE, "..", "..", "build", "release", "bin"))
sys.path.insert(0, os.path.join(HERE, "..", "live", "helpers"))
from _grants import options, record, write  # noqa: E402
from _mesh import Mesh, resident_bytes  # noqa: E402
from _python import weft  # noqa: E402

USERS = int(sys.argv[1]) if len(sys.argv) > 1 else 50000
REVOCATIONS = int(sys.argv[2]) if len(sys.argv) > 2 else 1000
MEMBERSHIPS = 1000000
OTHER_TOPICS = 500000
BATCH_MEMBERSHIPS = 15000  # 42 bytes each in a message of at most 1 MiB
CHANNELS = [str(uuid.uuid4()) for _ in range(20000)]


async def load(backend):
    each = MEMBERSHIPS // USERS
    step = max(1, min(1000, BATCH_MEMBERSHIPS // each))
    for first in range(0, USERS, step):
        await write(backend, *(
            record(str(user), 1, *(CHANNELS[(user + i) % len(CHANNELS)] for i in range(each)))
            for user in range(first, min(first + step, USERS))))


async def revoke(nodes, backends, stack):
    """Returns the seconds until each revocation was confirmed, and until all tabs knew of it."""
    channels, events = CHANNELS[:1000], asyncio.Queue()
    for first in range(0, OTHER_TOPICS, 500):
        await asyncio.gather(*(backends[0].set(f"ch/{first + i}", i) for i in range(500)))
    await write(backends[0], record("ada", 1, *channels))
    await backends[0].set(f"ch/{channels[0]}", "value")
    for node in nodes:
        tab = await stack.enter_async_context(weft.Client(node.clients, principal="ada"))
        await tab.subscribe("ch/+", events.put_nowait)
    confirmed, notified = [], []
    for i in range(REVOCATIONS):
        for _ in nodes:
            assert (await events.get()).value == "value"
        began = time.monotonic()
        await write(backends[i % 3], record("ada", 2 * i + 2, *channels[1:]))
        confirmed.append(time.monotonic() - began)
        for _ in nodes:
            assert (await events.get()).ended == weft.Ended.AUTHORIZATION
        notified.append(time.monotonic() - began)
        await write(backends[i % 3], record("ada", 2 * i + 3, *channels))
    return confirmed, notified


def report(what, seconds):
    ms = sorted(1000 * each for each in seconds)
    print(f"{what}: p50 {ms[len(ms) // 2]:.1f} ms, p99 {ms[len(ms) * 99 // 100]:.1f} ms, "
          f"max {ms[-1]:.1f} ms")


async def main():
    with Mesh() as mesh:
        nodes = mesh.trio(*options(mesh))
        async with contextlib.AsyncExitStack() as stack:
            backends = [await stack.enter_async_context(weft.Client(node.clients))
                        for node in nodes]
            empty, began = [resident_bytes(node.pid) for node in nodes], time.monotonic()
            await load(backends[0])
            print(f"{MEMBERSHIPS} memberships of {USERS} users in {time.monotonic() - began:.1f} s")
            for node, before in zip(nodes, empty):
                print(f"{node.node_name}: {(resident_bytes(node.pid) - before) / 1e6:.0f} MB more "
                      f"resident, {mesh.counters(node)['grant_bytes'] / 1e6:.0f} MB counted")
            confirmed, notified = await revoke(nodes, backends, stack)
            report("confirmed", confirmed)
            report("all tabs notified", notified)


if __name__ == "__main__":
    asyncio.run(main())
