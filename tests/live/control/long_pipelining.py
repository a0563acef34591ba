"""One controller tags many sessions of another node by ID, without waiting for any result."""

import asyncio
import time

import _partitions
from _controlled import leave_offline, listing, with_clients
from _mesh import check, run_tests, sized
from _mqtt_nodes import mqtt_cluster
from _python import LIMIT_S

SESSIONS = sized(20000, 100000)  # more commands than a node remembers


@with_clients
async def all_sessions_get_their_tag(mesh, connect):
    a, b = mqtt_cluster(mesh, 2, f"sessions.max={2 * SESSIONS}")
    leave_offline(b, SESSIONS)
    backend = await connect(a)
    ids = [row.id for digit in "0123456789abcdef" for row in (await listing(
        backend, f"has $Name and $SessionId matches '.{{32}}{digit}'", limit=16000)).rows]
    began = time.monotonic()
    await asyncio.gather(*(backend.set_properties(each, {"site": "north"}, timeout=LIMIT_S)
                           for each in ids))
    print(f"{len(ids)} commands in {time.monotonic() - began:.1f} s")
    check((await listing(backend, "has site", limit=1)).matched == SESSIONS, "all are tagged")


_partitions.enter_own_network()
run_tests([], loads=[all_sessions_get_their_tag])
