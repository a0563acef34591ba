"""Requests by filter to a fleet of MQTT devices on three nodes. Each result is compared with what
the devices have received."""

import asyncio
import collections
import contextlib
import dataclasses
import functools
import resource
import signal
import time
from collections.abc import Awaitable, Callable, Iterable

import _mqtt
from _fleet_process import NODES, PATH, Remote, first_node, is_durable, name_of
from _mesh import Mesh, Node, check
from _python import LIMIT_S, until, weft

FILTER = "$Name ne 'backend'"
UNDELIVERED = {"OFFLINE", "UNHANDLED", "NO_SUCH_SESSION", "CLUSTER_ROUTING"}
VICTIM = 2  # the caller is on node 0


@dataclasses.dataclass
class Result:
    number: int
    parts: list[weft.Part] = dataclasses.field(default_factory=list)
    code: str = ""
    answered_s: float = 0  # until the last answer
    ended_s: float = 0

    def names(self, code: str) -> set[str]:
        return {part.name for part in self.parts if part.code.name == code}

    def __str__(self) -> str:
        codes = dict(collections.Counter(part.code.name for part in self.parts))
        return (f"request {self.number} is {self.code} after {self.ended_s:.2f} s, with {codes} "
                f"and the last answer after {self.answered_s:.2f} s")


def names_of(indexes: Iterable[int]) -> set[str]:
    return set(map(name_of, indexes))


class Fleet:
    def __init__(self, nodes: list[Node], devices: Remote, caller: weft.Client, size: int) -> None:
        self.nodes, self.devices, self.caller, self.all = nodes, devices, caller, set(range(size))
        self.third = {index for index in self.all if index // NODES % 3 == 0}  # on every node
        self.results: list[Result] = []

    def is_connected(self) -> bool:
        return bool(self.devices.call("count_ready") == len(self.all))

    async def ask(self, timeout_s: float = LIMIT_S) -> Result:
        def on_part(part: weft.Part) -> None:
            result.parts.append(part)
            if part.code == weft.Code.OK:
                result.answered_s = time.monotonic() - began

        result, began = Result(len(self.results)), time.monotonic()
        self.results.append(result)
        ended = await self.caller.request_matching(FILTER, PATH, str(result.number), part=on_part,
                                                   timeout=timeout_s)
        result.code, result.ended_s = ended.code.name, time.monotonic() - began
        return result

    def verify(self, result: Result, answering: set[int], listed: set[int]) -> None:
        """Requires an answer from some devices, and in a complete result a part for others."""
        def check_none(names: Iterable[object], claim: str) -> None:
            if wrong := list(names):
                check(False, f"{claim}, except {len(wrong)} such as {wrong[:3]}; {result}")

        received = collections.Counter(map(name_of, self.devices.call("recipients", result.number)))
        parts = collections.Counter(part.name for part in result.parts)
        delivered = {part.name for part in result.parts if part.code.name not in UNDELIVERED}
        check_none((name for name in received if received[name] > 1), "none receives it twice")
        check_none((part for part in result.parts if not part.name), "each part has a name")
        check_none((name for name in names_of(listed) if parts[name] > 1), "none has two parts")
        check_none((part for part in result.parts if part.code == weft.Code.OK and
                    part.value not in (text := f"{result.number} {part.name}", text.encode())),
                   "each answer is that device's, to this request")
        check_none((received.keys() & parts.keys()) - delivered, "no part denies a delivery")
        check_none(names_of(answering) - result.names("OK"), "the undisturbed devices answer")
        check_none(names_of(filter(is_durable, self.all)) &
                   (result.names("UNHANDLED") | result.names("NO_SUCH_SESSION")),
                   "durable devices keep their sessions and subscriptions")
        if result.code == "OK":
            check_none((names_of(listed) | received.keys()) - parts.keys(), "all are listed")

    def verify_complete(self, result: Result, answering: set[int]) -> None:
        print(f"  {result}", flush=True)
        self.verify(result, answering, self.all)
        check(result.code == "OK" and len(result.parts) == len(self.all), f"complete: {result}")


async def all_devices_answer(fleet: Fleet) -> None:
    fleet.verify_complete(await fleet.ask(), fleet.all)


async def silent_devices_do_not_hold_up_the_others(fleet: Fleet) -> None:
    """They stay silent until all others have answered, so no deadline decides the verdict."""
    fleet.devices.call("silence", fleet.third)
    request, others = asyncio.create_task(fleet.ask()), names_of(fleet.all - fleet.third)
    await until(lambda: fleet.results and len(fleet.results[0].parts) >= len(others),
                "two thirds have their parts")
    check(fleet.results[0].names("OK") == others, f"all others answer: {fleet.results[0]}")
    fleet.devices.call("silence", set())
    fleet.verify_complete(await request, fleet.all)


async def lose_node(fleet: Fleet, how: signal.Signals) -> None:
    """Signals a node during the first request, and sends more until its devices are back. Those
    need not list a clean device that moves, because it has no session in between."""
    def has_settled() -> bool:
        return victim.process.poll() is not None and fleet.is_connected()

    victim = fleet.nodes[VICTIM]
    moving = {index for index in fleet.all if first_node(index) == VICTIM}
    staying, end = fleet.all - moving, time.monotonic() + 2 * LIMIT_S
    fleet.devices.call("plan_fault", victim.mqtt[1], victim.pid, how, len(moving) // 3)
    requests = [asyncio.create_task(fleet.ask())]
    await until(lambda: fleet.results and fleet.results[0].parts, "the first request is under way")
    while not await asyncio.to_thread(has_settled):
        check(time.monotonic() < end, "the node ends, and its devices reconnect")
        if sum(not request.done() for request in requests) < 3:
            requests.append(asyncio.create_task(fleet.ask()))
        await asyncio.sleep(0.05)
    await asyncio.gather(*requests)
    while (last := await fleet.ask()).code != "OK":
        check(time.monotonic() < end, f"results become complete again: {last}")
        await asyncio.sleep(0.2)
    first, *later = fleet.results
    codes = collections.Counter(part.code.name for result in later for part in result.parts)
    print(f"  {first}\n  {sum(result.code != 'OK' for result in later)} of {len(later)} later "
          f"requests are incomplete; their parts are {dict(codes)}")
    fleet.verify(first, staying, fleet.all)
    for result in later:
        fleet.verify(result, staying, staying | set(filter(is_durable, moving)))
    fleet.verify_complete(last, fleet.all)


async def a_node_is_killed_midway(fleet: Fleet) -> None:
    await lose_node(fleet, signal.SIGKILL)


async def a_node_drains_midway(fleet: Fleet) -> None:
    await lose_node(fleet, signal.SIGTERM)
    check(fleet.nodes[VICTIM].process.returncode == 0, "the node exits with 0")


SCENARIOS = [all_devices_answer, silent_devices_do_not_hold_up_the_others, a_node_is_killed_midway,
             a_node_drains_midway]


def with_fleet(size: int, scenario: Callable[[Fleet], Awaitable[None]]) -> Callable[[Mesh], None]:
    """Returns a test that runs the scenario on a new cluster with so many devices."""
    async def run(nodes: list[Node], devices: Remote) -> None:
        async with weft.Client(f"ws://127.0.0.1:{nodes[0].web}", name="backend",
                               timeout=LIMIT_S) as caller:
            fleet = Fleet(nodes, devices, caller, size)
            await until(fleet.is_connected, "all devices subscribe")
            await scenario(fleet)

    @functools.wraps(scenario)
    def test(mesh: Mesh) -> None:
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
        nodes = _mqtt.cluster(mesh, NODES,
                              *_mqtt.settings("mqtt.requests=commands/**", "drain.limit=60s"))
        with contextlib.closing(Remote(size, [node.mqtt[1] for node in nodes])) as devices:
            asyncio.run(run(nodes, devices))

    return test
