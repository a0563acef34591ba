"""_causes.py - why sessions move, and under which settings. To add one, extend CAUSES or
SETTINGS."""

import asyncio
import subprocess
import time
from typing import Callable, NamedTuple

import _mqtt
from _mesh import BIN, check
from _python import until
from _world import WORKERS, eventually

STAY_S = 5  # a named client that has calls in flight for this long stays in a rebalancing round
LAG_S = 2.5  # beyond every timer of a move in the libraries, and half of what handlers may take


async def all_reconnect(cases, times=1):
    await until(lambda: all(case.moves() >= times or case.has_failed() for case in cases),
                "every client reconnects")


async def wait_stopped(*nodes):
    for node in nodes:
        await until(lambda: node.process.poll() is not None, f"{node.name} stops")
        check(node.process.returncode == 0, f"{node.name} exits with 0")


async def drain(world, cases):
    world.backends = world.nodes[1:]
    world.nodes[0].process.terminate()
    await all_reconnect(cases)
    await wait_stopped(world.nodes[0])


async def lagging_drain(world, cases):
    """The old connections deliver everything, but late."""
    for balancer in world.balancers:
        balancer.lag(LAG_S)
    await drain(world, cases)


async def overlapping_drains(world, cases):
    """The second node drains as soon as it has sessions of the first."""
    world.backends = world.nodes[1:2]
    world.nodes[0].process.terminate()
    await until(lambda: sum(case.moves() > 0 for case in cases) * 3 >= len(cases),
                "a third of the clients have moved")
    world.backends = world.nodes[2:]
    world.nodes[1].process.terminate()
    await all_reconnect(cases)
    await wait_stopped(*world.nodes[:2])


async def crash(world, cases):
    """The load balancer takes a while to notice, so its clients are certain to miss something."""
    world.nodes[0].kill()
    await world.wait_members()
    await asyncio.sleep(1)
    world.backends = world.nodes[1:]
    await all_reconnect(cases)


async def rebalancing(world, cases):
    """Bystanders that never move overload the first node, so it evicts all that it can."""
    def may_stay(case):
        """On a busy machine, its calls can be in flight until the node gives the move up."""
        has_calls = any(case.row[name] for name in ("calling", "serving", "busy"))
        return case.row["kind"] != "unnamed" and has_calls and time.monotonic() > ended + STAY_S

    async def have_moved():
        moves = sum(case.moves() or may_stay(case) for case in cases)
        return moves >= await world.counter("rebalance_evictions")

    for _ in range(len(cases) + 20):
        await world.log_in(world.nodes[0], "bystander")
    world.backends = world.nodes[1:]
    await world.ctl("node", "rebalance")
    ended = time.monotonic()
    await eventually(have_moved, "the evicted clients return")
    for case in cases:
        if not case.holdings:
            await eventually(case.has_left, f"{case.name} reaches another node")


async def disconnect(world, cases):
    world.backends = world.nodes[1:]
    await world.ctl("session", "disconnect", "--yes", "-f", "hasRoles ['worker']")
    world.interrupted = time.monotonic()
    await all_reconnect(cases)


async def cut(world, cases):
    world.backends = world.nodes
    for balancer in world.balancers:
        balancer.cut()
    await all_reconnect(cases)


async def restart(world, cases):
    world.backends = []
    for node in world.nodes:
        node.process.terminate()
    await wait_stopped(*world.nodes)
    await world.start_nodes()
    await world.wait_members()
    await asyncio.sleep(1)
    world.backends = world.nodes
    await all_reconnect(cases)


async def outdated_restart(world, cases):
    """The nodes start with a configuration that lacks the sessions' role, and are then reloaded."""
    permissions = world.settings["permissions"]
    world.backends = []
    for node in world.nodes:
        node.process.terminate()
    await wait_stopped(*world.nodes)
    world.settings["permissions"] = {"backend": permissions["backend"]}
    await world.start_nodes()
    await world.wait_members()
    await asyncio.sleep(2)
    world.settings["permissions"] = permissions
    await world.reload()
    world.backends = world.nodes
    await all_reconnect(cases)


class Cause(NamedTuple):
    move: Callable
    nodes: int = 3
    hold_s: float = 1  # how long calls in flight last after the move has begun
    needs_files: bool = False
    proxies_zmq: bool = False  # otherwise ZeroMQ clients dial the first node, and learn the others
    is_selective: bool = False  # what a session holds decides whether it moves
    has_lag: bool = False  # only an unnamed session has two connections, so only that kind runs
    lacks_permissions: bool = False  # for a while, sessions are denied everything


CAUSES = {
    "drain": Cause(drain),
    "lagging-drain": Cause(lagging_drain, proxies_zmq=True, has_lag=True),
    "overlapping-drains": Cause(overlapping_drains, nodes=5, hold_s=8),
    "crash": Cause(crash),
    "rebalancing": Cause(rebalancing, is_selective=True),
    "disconnect": Cause(disconnect),
    "cut": Cause(cut, proxies_zmq=True),
    "restart": Cause(restart, needs_files=True),
}
# Only long_matrix.py adds these to CAUSES.
LONG_CAUSES = {"outdated-restart": Cause(outdated_restart, needs_files=True,
                                         lacks_permissions=True)}


def rate_limits(world):
    """The example of docs/operations/rate-limiting.md."""
    world.settings.update({
        "sessions.calls_per_second": 50, "sessions.bytes_per_second": "256KiB",
        "limits": {"backend": {"calls_per_second": 0, "bytes_per_second": 0}}})


def quotas(world):
    """Other sessions of the same tenants use up the quota wherever a session can move to."""
    async def fill(node, principal):
        reader, writer = await world.log_in(node, principal)
        filters = [(f"filler/{number}", 0) for number in range(quota + 1)]
        writer.write(_mqtt.subscribe_packet(_mqtt.V3, filters))
        suback = await reader.readexactly(len(_mqtt.packet(_mqtt.SUBACK, bytes(quota + 3))))
        check(suback[-1] == 0x80, "the quota is used up")
        return writer

    async def fill_all():
        for node in world.nodes[1:]:
            for principal in WORKERS:
                fillers.append((principal, await fill(node, principal)))

    async def make_room():
        """A new session has no claim beyond the quota, so its library must keep trying."""
        await asyncio.sleep(2.5)
        for principal, writer in fillers:
            if principal == "named":
                writer.close()

    quota, fillers = 200, []
    world.settings["quotas"] = {"worker": {"subscriptions": quota}}
    world.on_held.append(fill_all)
    world.on_move.append(make_room)


def authentication_handler(world):
    """The controller decides the logins of the sessions under test."""
    async def register():
        await world.controller.handle_logins(
            "desk", lambda login: login.allow(roles=["worker", "extra"])
            if login.principal in WORKERS else login.abstain())
        for node in world.nodes:
            await eventually(lambda: is_admitted(node), f"{node.name} knows the handler")

    async def is_admitted(node):
        try:
            (await world.log_in(node, WORKERS[0]))[1].close()
        except OSError:
            return False
        return True

    for principal in WORKERS:
        del world.users[principal]
    world.settings["auth.chain"].append("handler:desk")
    world.on_start.append(register)


def majority(world):
    world.settings["writes.min_members"] = world.size // 2 + 1


def fsync(world):
    world.has_files, world.settings["topics.fsync"] = True, "always"


def large_messages(world):
    """Calls in flight exceed the default limit, so they travel in several frames."""
    world.large_bytes, world.settings["messages.max_bytes"] = 1100 * 1024, "2MiB"
    world.settings["sessions.queue_bytes"] = "128MiB"  # the controller gets all responses at once


def curve(world):
    subprocess.run([f"{BIN}/weftctl", "key", "new", "cluster", "--folder", world.mesh.folder],
                   check=True, capture_output=True)
    world.key = world.path("cluster.key")
    world.settings.update({"curve.cluster_key_file": f"{world.key}_secret", "curve.clients": "any"})


SETTINGS = {"limits": rate_limits, "quotas": quotas, "auth": authentication_handler,
            "majority": majority, "fsync": fsync, "large": large_messages, "curve": curve}
