"""_trial.py - runs one point: its scenario, its faults, and the probes of its registrations.

Steps normally run one after the other. A fault starts the next ones early, so that calls are also
made while the client is disconnected or moving. The pauses decide only what a point covers."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import weft
from _checker import Call, History, check_effects, check_history, check_subscriptions
from _frames import Direction, Proxy, fields_of
from _scenarios import ENDS, SCENARIOS, Point, Step, step
from weft import wire
from weft.numbers import Kind, named

LIMIT_S = 80  # for a step: several times what the keepalive needs, and below the calls' timeouts
STALLED_LOGIN_S = 8  # JavaScript would wait 35 s for WELCOME, as an authentication may take long
TIMEOUT_MS = 120_000
GAP_S = 60  # of the peer's streams, which outlast a reconnect
PAUSE_S = 0.03  # lets a step's frames leave before the next step adds to them
PEER_WRITES = ("peer_set", "peer_publish", "peer_emit")


@dataclass
class Batch:
    """What the trials of a batch share."""

    nodes: dict[str, list[str]]  # by transport: the client's first node, and the other one
    peer: weft.Client  # at the other node, and never interrupted
    is_signalled: asyncio.Event  # the first node drains, or has crashed


async def pause_until(condition: Callable[[], object], limit_s: float) -> None:
    end = time.monotonic() + limit_s
    while not condition() and time.monotonic() < end:
        await asyncio.sleep(2 * PAUSE_S)


class Trial:
    def __init__(self, point: Point, name: str, batch: Batch,
                 send: Callable[[Step], None]) -> None:
        self.point, self.name, self.batch, self.send = point, name, batch, send
        self.peer, self.nodes = batch.peer, batch.nodes[point.client.split("-")[1]]
        self.proxy = Proxy(point.client.endswith("zmq"), self.nodes[0], self._admit, self._trace)
        self.history = History(point.library)
        self.steps, self.faults = list(SCENARIOS[point.scenario]), list(point.faults)
        self.frames = 0  # since the last fault
        self.violations: list[str] = []
        self.open_streams = 0  # of the peer's handler
        self.is_interrupted = asyncio.Event()  # it has reached its first fault, or its end
        self._addresses: list[str] = []
        self._target: weft.Client | None = None  # the session that commands and listeners address
        self._turn = asyncio.Lock()  # its holder starts the steps
        self._progress = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []
        self._timeline: list[tuple[float, object, list[wire.Message]]] = []
        self._awaited, self._step_s = "", 0
        self._awaits_batch = False
        self._reading: set[asyncio.Task[None]] = set()  # the peer's streams

    async def run(self) -> None:
        self._addresses = await self.proxy.listen()
        if any(each["do"] in ("set_properties", "listen_sessions") for each in self.steps):
            self._target = weft.Client(f"ws://{self.batch.nodes['ws'][1]}",
                                       timeout=LIMIT_S, connect_timeout=LIMIT_S)
            await self._target.open()
        running = asyncio.create_task(self._run_steps())
        self._tasks.append(running)
        while not running.done() and self._step_s < LIMIT_S:
            await asyncio.wait([running], timeout=1)
            self._step_s += not self._awaits_batch
        if running.cancel():
            self.violations.append(f"waited in vain for {self._awaited}")
        self.is_interrupted.set()

    async def finish(self) -> None:
        """Checks the history once the runner has exited, so that late effects count too."""
        await self._read_effects()
        self.violations += check_history(self.history, self.proxy)
        self.proxy.close()
        if self._target is not None:
            await self._target.close()
        for task in self._tasks:
            if not task.cancel() and not task.cancelled():
                task.result()

    def receive(self, line: dict[str, Any]) -> None:
        """Records an outcome, or a callback of the client."""
        self._trace(line, [])
        if "string" in line.get("value", {}):
            line["number"] = int(line["value"]["string"])
        if "id" in line:
            call = self.history.calls[line["id"]]
            call.outcomes.append(line)
            call.ended = time.monotonic()
            self._progress.set()
            return
        path = line.get("path", "listener").rsplit("/", 1)[-1]
        if any(call.outcomes for call in self.history.select("close")):
            self.violations.append("a callback has run after close")
        if line["callback"] == "request":
            self.history.effects[path].append(line["number"])
        else:
            self.history.updates[path].append({**line, "at": time.monotonic()})

    def format_timeline(self) -> str:
        def describe(message: wire.Message) -> str:
            fields = [f"{key}={value}" for key, value in fields_of(message).items()
                      if not key.startswith(("takes_", "version", "token", "instance"))]
            return f" {named(Kind, message.kind)!s}#{message.correlation}({' '.join(fields)})"

        return "\n".join(f"  {at - self._timeline[0][0]:6.2f} {what}" +
                         "".join(map(describe, messages)) for at, what, messages in self._timeline)

    def _trace(self, what: object, messages: list[wire.Message]) -> None:
        self._timeline.append((time.monotonic(), what, messages))

    # ---- steps ----

    async def _run_steps(self) -> None:
        while self.steps:
            self._step_s = 0
            async with self._turn:
                is_due = self.steps and all(call.outcomes for call in self.history.calls)
                is_probe = is_due and self.steps[0]["do"] == "probe"
                if is_due and not is_probe:
                    self._start(self.steps.pop(0))
            if is_probe:
                await self._probe()
                del self.steps[0]
            for call in self.history.calls:
                await self._wait(call)
            await asyncio.sleep(PAUSE_S)
        for call in self.history.calls:
            await self._wait(call)
        self.is_interrupted.set()
        await self._poll("the effects of the successful calls", self._has_effects)
        await self._poll("the closed client to end its connections", self._is_disconnected)

    async def _start_early(self, count: int) -> None:
        """Starts up to so many steps without awaiting the earlier ones, if a program could."""
        for _ in range(count):
            if not self.steps or self.steps[0]["do"] == "probe":
                return
            do, path = self.steps[0]["do"], self.steps[0]["path"]
            for write in self.history.select(*PEER_WRITES):
                await self._wait(write)
            if any(call.error for call in (self.history.calls[0],
                                           *self.history.select(ENDS.get(do, ""), path=path))):
                return
            self._start(self.steps.pop(0))
            await asyncio.sleep(4 * PAUSE_S)

    async def _wait(self, call: Call) -> Call:
        while not call.outcomes:
            self._awaited = f"the outcome of {call}"
            self._progress.clear()
            await self._progress.wait()
        return call

    def _path(self, leaf: str) -> str:
        return f"points/{self.name}/{leaf}"

    def _start(self, planned: Step) -> Call:
        call = Call(len(self.history.calls), planned, time.monotonic())
        self.history.calls.append(call)
        self._trace(f"{call} {planned['path']}", [])
        do, path, value = planned["do"], self._path(planned["path"]), f"{call.number} "
        if do.startswith("peer_"):
            self._tasks.append(asyncio.create_task(self._call_peer(call, path, value)))
            return call
        line = {"timeout_ms": TIMEOUT_MS, **planned, "id": call.number, "client": self.name,
                "path": path, "value": {"string": value}}
        if do == "open":
            prefix = "" if self.proxy.is_zmtp else "ws://"
            line.update(address=",".join(prefix + each for each in self._addresses), properties={},
                        web=self._addresses[0], other_webs=self._addresses[1:])
            line.update({"name": self.name} if "expiry_s" in planned else {})
        elif self._target is not None:
            line.update(session=str(self._target.session), properties={"last": value},
                        filter=f"$SessionId is '{self._target.session}'", room=path, data={})
        else:
            line.update(selector=path, answer=planned.get("answer", "echo"))
        self.send(line)
        return call

    async def _call_peer(self, call: Call, path: str, value: str) -> None:
        outcome: dict[str, Any] = {"id": call.number}
        try:
            match call.step["do"]:
                case "peer_request":
                    outcome["number"] = int(await self.peer.request(path, value, timeout=5))
                case "peer_stream":
                    await self._read_stream(call, path, value, outcome)
                case "peer_set":
                    await self.peer.set(path, value)
                case "peer_remove":
                    await self.peer.remove(path)
                case "peer_publish":
                    await self.peer.publish(path, value)
                case "peer_emit":
                    await self.peer.emit(path, value, delivery=2, retain="retain" in call.step)
        except weft.Error as why:
            outcome.update(error=why.code.name, may_have_run=why.may_have_run, text=why.text,
                           incomplete=why.incomplete)
        self.receive(outcome)

    async def _read_stream(self, call: Call, path: str, value: str, outcome: Step) -> None:
        async def read() -> None:
            async with self.peer.stream(path, value, window=1, timeout=GAP_S) as stream:
                async for piece in stream:
                    pieces.append({"string": piece})
                    if len(pieces) == call.step.get("take"):
                        break

        pieces = outcome["pieces"] = []
        reading = asyncio.create_task(read())
        self._reading.add(reading)
        await asyncio.wait([reading])
        if reading.cancelled():
            outcome.update(error="CANCELLED", is_cancelled=True)
        else:
            reading.result()

    # ---- faults ----

    def _admit(self, direction: Direction) -> bool:
        self.frames += 1
        if not self.faults or self.frames < self.faults[0][1]:
            return True
        fault, self.frames = self.faults.pop(0)[0], 0
        self.is_interrupted.set()
        if fault.endswith("drain"):
            direction.is_held = True
            self._tasks.append(asyncio.create_task(self._drain(direction, fault == "slow_drain")))
            return False
        if fault in ("cancel", "crash"):
            direction.is_held = True
            self._tasks.append(asyncio.create_task(
                (self._cancel if fault == "cancel" else self._crash)(direction)))
            return False
        direction.connection.is_broken = True
        if fault != "stall":
            direction.connection.cut()
        elif not direction.connection.welcome:
            asyncio.get_running_loop().call_later(STALLED_LOGIN_S, direction.connection.cut)
        if fault != "cut":
            self.proxy.target = self.nodes[1]
        self.proxy.is_reachable.clear()
        self._tasks.append(asyncio.create_task(self._continue_offline()))
        return False

    async def _continue_offline(self) -> None:
        if not self._turn.locked():
            async with self._turn:
                await self._start_early(2)
        self.proxy.is_reachable.set()

    async def _cancel(self, direction: Direction) -> None:
        """Makes the peer leave its stream, so that CANCEL crosses or follows the frame."""
        for reading in self._reading:
            reading.cancel()
        await asyncio.sleep(PAUSE_S)
        direction.release()

    async def _crash(self, direction: Direction) -> None:
        """Holds the frame until the node is killed, and then drops it."""
        await self._await_signal()
        direction.connection.cut()
        await self._continue_offline()

    async def _await_signal(self) -> None:
        self.proxy.target = self.nodes[1]
        self.proxy.is_reachable.clear()
        self._awaits_batch = True
        await self.batch.is_signalled.wait()
        self._awaits_batch = False

    async def _drain(self, direction: Direction, is_slow: bool) -> None:
        """Holds the frame until the node drains. is_slow: after MOVE, the old connection lags
        behind the new one for the rest of the steps."""
        old, proxy = direction.connection, self.proxy
        async with self._turn:
            await self._await_signal()
            await pause_until(lambda: old.is_draining, 1)
            old.up.is_held = is_slow
            old.down.release()
            old.down.is_held = is_slow
            old.up.flush()
            await self._start_early(1)
            proxy.is_reachable.set()
            await pause_until(lambda: len(proxy.welcomed) > 1, 2)
            await asyncio.sleep(PAUSE_S)
            await self._start_early(len(self.steps))
            old.up.release()
            old.down.release()

    # ---- probes ----

    async def _poll(self, what: str, condition: Callable[..., Awaitable[bool]], *args: Any) -> None:
        pause_s = PAUSE_S
        while True:
            with contextlib.suppress(weft.Error):
                if await condition(*args):
                    return
            self._awaited = what
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, 1)

    async def _probe(self) -> None:
        """Waits until each registration works, and each that the program has ended is gone."""
        probes = {"handle": self._probe_handler, "enter_room": self._probe_room,
                  "subscribe": self._probe_subscription, "listen_sessions": self._probe_listener,
                  "subscribe_emitted": self._probe_subscription}
        await self._poll("the end of the former connection", self._has_moved)
        for call in self.history.select(*probes):
            path = call.step["path"]
            ends = self.history.select(*ENDS, path=path)
            if not any(each.error for each in (call, *ends)):
                await self._poll(f"{call} to {'end' if ends else 'work'}", probes[call.step["do"]],
                                 path, not ends)
        await self._poll("the end of the former connection", self._has_moved)
        if self.history.select("stream", "peer_stream"):
            await self._poll("the end of all streaming handlers", self._has_no_streams)
        # A loss is reported only once the new node has confirmed the subscription.
        await pause_until(lambda: not any(check_subscriptions(self.history, self.proxy)),
                          LIMIT_S / 2)

    async def _probe_handler(self, path: str, is_active: bool) -> bool:
        is_stream = "answer" in self.history.select("handle", path=path)[0].step
        call = await self._wait(self._start(
            step("peer_stream", path, take=1) if is_stream else step("peer_request", path)))
        return call.error == ("" if is_active else "NO_HANDLER")

    async def _probe_room(self, path: str, is_active: bool) -> bool:
        return await self.peer.room(self._path(path)).count() == int(is_active)

    async def _probe_listener(self, path: str, _: bool) -> bool:
        assert self._target is not None
        events = self.history.updates[path]
        count = len(events)
        await self.peer.set_properties(self._target.session, {"probe": str(time.monotonic())})
        await pause_until(lambda: len(events) > count, 2)
        return len(events) > count

    async def _probe_subscription(self, path: str, is_active: bool) -> bool:
        history = self.history
        if not is_active:
            row = await self.peer.get_session(self.proxy.welcomed[-1].welcome["session"],
                                              subscriptions=10)
            return self._path(path) not in row.subscriptions
        last = history.select(*PEER_WRITES, "peer_remove", path=path)[-1]
        if last.error or last.step["do"] in ("peer_publish", "peer_emit"):
            last = await self._wait(self._start(last.step))
            await pause_until(lambda: last.number in history.received(path), 2)
        if last.step["do"] == "peer_remove":
            return all("ended" in update for update in history.updates[path][-1:])
        return last.number in history.received(path)

    async def _has_no_streams(self) -> bool:
        # A draining node takes a stalled caller for a slow one, until its own keepalive ends.
        for connection in self.proxy.connections:
            if connection.is_broken and connection.up.has_ended:
                connection.cut()
        call = await self._wait(self._start(step("open_streams")))
        return call.outcomes[0]["count"] == self.open_streams == 0

    async def _has_moved(self) -> bool:
        return all(each.up.has_ended for each in self.proxy.welcomed[:-1])

    async def _is_disconnected(self) -> bool:
        return all(each.up.has_ended for each in self.proxy.connections)

    async def _has_effects(self) -> bool:
        await self._read_effects()
        return not any(check_effects(self.history))

    async def _read_effects(self) -> None:
        if self.history.select("append"):
            for topic in await self.peer.fetch(self._path("text")):
                self.history.effects["text"] = [int(each) for each in topic.value.split()]
        if self._target is not None:
            row = await self.peer.get_session(self._target.session, keys="last")
            self.history.effects["property"] = [int(each) for each in row.properties.values()]
