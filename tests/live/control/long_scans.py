"""Controllers keep 16 commands in flight that no index serves, on a node with many sessions. Every
command succeeds, and the node goes on serving its other clients."""

import asyncio
import random
import statistics
import time

import _partitions
from _controlled import leave_offline, with_clients
from _mesh import check, goal, run_tests, sized
from _mqtt_nodes import mqtt_cluster
from _python import LIMIT_S, weft

SESSIONS, SECONDS = sized((20000, 3), (100000, 10))
IN_FLIGHT = 16
FILTER = "has absent"


async def control(controller, until):
    done = 0
    while time.monotonic() < until:
        result = await controller.set_conflated(weft.Matching(FILTER), True, timeout=LIMIT_S)
        check(result.is_complete and result.matched == 0, f"the command succeeds: {result}")
        done += 1
    return done


async def measure(mesh, node, caller, controllers, what):
    """Sends requests at random times, whether or not the earlier ones have been answered."""
    async def ask():
        began = time.monotonic()
        await caller.request("echo", "x", timeout=LIMIT_S)
        return (time.monotonic() - began) * 1000

    before, began = mesh.counters(node)["filter_scan_ms"], time.monotonic()
    commands = asyncio.gather(*(control(each, began + SECONDS) for each in controllers))
    requests, pauses = [], random.Random(1)
    while time.monotonic() < began + SECONDS:
        requests.append(asyncio.ensure_future(ask()))
        await asyncio.sleep(pauses.uniform(0, 0.01))
    done, times = await commands, await asyncio.gather(*requests)
    seconds = time.monotonic() - began
    if not controllers:
        print(f"{what}: median latency {statistics.median(times):.2f} ms")
        return
    scanned_ms = mesh.counters(node)["filter_scan_ms"] - before
    print(f"{what}: {sum(done) / seconds:.0f} commands/s, {min(done)} to {max(done)} per slot, "
          f"{scanned_ms / sum(done):.1f} ms per scan, longest request {max(times):.0f} ms")
    goal(f"{what}: median latency of others", statistics.median(times), "ms", at_most=5)
    goal(f"{what}: time in scans", scanned_ms / seconds / 10, "%", at_most=35)


@with_clients
async def scans_leave_time_for_other_clients(mesh, connect):
    a, b = mqtt_cluster(mesh, 2, f"sessions.max={3 * SESSIONS}")
    leave_offline(a, SESSIONS)
    caller, service = await connect(a), await connect(a)
    await service.handle("echo", lambda request: request.value)
    await measure(mesh, a, caller, [], "no controller")
    await measure(mesh, a, caller, [await connect(a)] * IN_FLIGHT, "one controller")
    await measure(mesh, a, caller, [await connect(a) for _ in range(IN_FLIGHT)], "16 controllers")
    await measure(mesh, a, caller, [await connect(b)] * IN_FLIGHT, "one on another node")


_partitions.enter_own_network()
run_tests([], loads=[scans_leave_time_for_other_clients])
