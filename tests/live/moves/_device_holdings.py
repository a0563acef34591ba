"""_device_holdings.py - the holdings that make an MQTT 5 client a caller or a responder. Each
replaces the holding of the same name in _holdings.py."""

import collections
from collections.abc import AsyncIterator

from _commands import Broadcasts
from _holdings import (CallInFlight, DirectHandler, Loss, OverlappingCalls, RequestInFlight,
                       Streamed)
from _python import weft
from _world import World


def add_selector(world: World, setting: str, selector: str) -> None:
    world.settings[setting] = sorted({*world.settings.get(setting, ()), selector})


class DeviceResponder(DirectHandler):
    """Requests do not wait for a device, but it receives none twice, nor one that was refused."""

    def configure(self) -> None:
        super().configure()
        add_selector(self.world, "mqtt.requests", f"+/{self.name}")
        add_selector(self.world, "mqtt.requests", Broadcasts.PATH)

    def failure_of(self, error: weft.Error) -> str:
        is_away = error.code in (weft.Code.OFFLINE, weft.Code.CLUSTER_ROUTING)
        return "requests to a device" if is_away else self.failures

    async def losses(self) -> AsyncIterator[Loss]:
        async for loss in super().losses():
            yield loss
        received = collections.Counter(map(tuple, self.remote.events["asked"]))
        if repeated := [request for request, count in received.items() if count > 1]:
            yield Loss("outcome of a request", f"{repeated} arrived twice", may_heal=False)
        for call in self.calls:
            if call.error and not call.error.may_have_run and received[self.path, str(call.number)]:
                yield Loss("outcome of a request", f"{call} has arrived", may_heal=False)


class DeviceRequestInFlight(RequestInFlight):
    def configure(self) -> None:
        add_selector(self.world, "mqtt.requests", f"+/{self.name}/hold")

    async def acquire(self) -> None:
        await self.remote.do("direct", f"{self.path}/hold")

    def address(self) -> dict[str, weft.SessionId]:
        return {"to": self.case.session()}


class DeviceCallInFlight(CallInFlight):
    def configure(self) -> None:
        add_selector(self.world, "mqtt.calls", f"+/{self.name}")

    async def acquire(self) -> None:
        await super().acquire()
        await self.remote.do("responses", self.path)


class DeviceOverlappingCalls(OverlappingCalls):
    """Every call gets one response unless its connection ends, and runs once unless it is resent.
    Unlike a library, a device does not hold back its calls during a move."""

    def configure(self) -> None:
        add_selector(self.world, "mqtt.calls", f"+/{self.name}/+")

    async def acquire(self) -> None:
        await super().acquire()
        await self.remote.do("responses", self.path)

    async def act(self, number: int) -> None:
        self.remote.send("ask", self.path, number, number % 2)

    def outcomes(self) -> dict[int, str]:
        return {int(number): code for number, code, _ in self.remote.events["outcome"]}

    def effects(self) -> set[int]:
        return {number for number, code in self.outcomes().items() if code == "OK"}

    async def losses(self) -> AsyncIterator[Loss]:
        async for loss in Streamed.losses(self):
            yield loss
        outcomes, runs = self.outcomes(), collections.Counter(self.runs)
        if missing := set(range(self.after)) - outcomes.keys():
            yield Loss("outcome of a call", f"{missing} have none")
        for number, code in outcomes.items():
            may_have_run = code in ("OK", "DISCONNECTED") or \
                weft.Error(weft.Code[code]).may_have_run
            if code == "DISCONNECTED":
                yield Loss("calls of a device", f"{number}", "A lost connection", may_heal=False)
            elif code != "OK":
                yield Loss("calls in flight" if may_have_run else "calls of a device", code,
                           "An error", may_heal=False)
            # A response can precede the PUBACK, so even a call that has ended can be resent.
            resent = self.remote.events["resent"].count([f"{self.path}/{number}"])
            if not (code == "OK") <= runs[number] <= may_have_run + resent:
                yield Loss("outcome of a call", f"{number} is {code} after {runs[number]} runs, "
                           f"and was resent {resent} times")


DEVICE_HOLDINGS = {each.name: each for each in (
    DeviceResponder, DeviceRequestInFlight, DeviceCallInFlight, DeviceOverlappingCalls)}
