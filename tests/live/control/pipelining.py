"""Answered commands do not block later ones, and a controller may send many at once."""

import asyncio

import _partitions
from _controlled import leave_offline, listing, with_clients
from _mesh import check, run_tests
from _mqtt_nodes import mqtt_cluster
from _python import LIMIT_S, weft

SESSIONS, ROUNDS = 50, 360  # more commands than a node remembers


@with_clients
async def pipelined_commands_succeed_in_order(mesh, connect):
    a, b, c = mqtt_cluster(mesh, 3)
    backend, operator = await connect(a), await connect(c)
    leave_offline(b, SESSIONS)
    await connect(b, properties={"abuser": "yes"})
    ids = [row.id for row in (await listing(backend)).rows]
    await asyncio.gather(*(backend.set_properties(each, {"round": str(number)}, timeout=LIMIT_S)
                           for each in ids for number in range(1, ROUNDS + 1)))
    check((await listing(backend, f"round is '{ROUNDS}'")).matched == SESSIONS, "the last one wins")
    result = await operator.close_sessions(weft.Matching("has abuser"))
    check(result.applied == 1 and result.is_complete, f"a later close works: {result}")


_partitions.enter_own_network()
run_tests([], loads=[pipelined_commands_succeed_in_order])
