"""_batch.py - runs many points of one library at once, with one cluster and one runner."""

from __future__ import annotations

import asyncio
import itertools
import json
from asyncio.subprocess import PIPE
from collections.abc import AsyncIterator
from typing import Any

import weft
from _scenarios import PIECES, Point, Step
from _trial import LIMIT_S, Batch, Trial

# So many trials run toward their fault at a time, so that a busy machine starts them more slowly.
STARTING_MAX = 6


class Runner:
    """A library's runner, with one client for each trial."""

    def __init__(self, process: asyncio.subprocess.Process, trials: dict[str, Trial]) -> None:
        self._process = process
        self._reading = asyncio.create_task(self._read(trials))

    async def _read(self, trials: dict[str, Trial]) -> None:
        assert self._process.stdout is not None
        async for text in self._process.stdout:
            line = json.loads(text)
            trials[line.pop("client")].receive(line)

    def send(self, step: Step) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps(step).encode() + b"\n")

    async def finish(self) -> int:
        """Ends its input, and returns its exit code. Kills it if it does not exit by itself."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        try:
            await asyncio.wait_for(self._reading, LIMIT_S)
        except TimeoutError:
            self._process.kill()
        return await self._process.wait()


async def serve(peer: weft.Client, trials: dict[str, Trial]) -> None:
    """Makes the peer record the requests and emitted messages of all trials."""
    def record(message: Any) -> Any:
        if message.value is not None:
            _, name, path = message.path.split("/")
            trials[name].history.effects[path].append(int(message.value))
        return message.value

    async def produce(request: weft.Request) -> AsyncIterator[str]:
        _, name, path = request.path.split("/")
        record(request)
        trials[name].open_streams += 1
        try:
            for piece in itertools.cycle(PIECES) if path == "endless" else PIECES:
                yield piece["string"]
        finally:
            trials[name].open_streams -= 1

    await asyncio.gather(*(peer.handle(f"points/{name}", produce) for name, trial in trials.items()
                           if any(each["do"] == "stream" for each in trial.steps)))
    await peer.keep("points/+/chat", last=100)
    await peer.subscribe("points/+/out", record, emitted=True, delivery=2)
    await asyncio.gather(*(peer.handle(f"points/{name}/calls", record)
                           for name, trial in trials.items()
                           if any(each["do"] == "request" for each in trial.steps)))


async def run_trials(trials: list[Trial], batch: Batch, first_node: Any) -> None:
    """Runs the trials. A drain or a crash begins once all are holding their frame."""
    async def start_each() -> None:
        for trial in waiting:
            tasks.create_task(trial.run())
            await trial.is_interrupted.wait()

    waiting = iter(trials)
    async with asyncio.TaskGroup() as tasks:
        await asyncio.gather(*(start_each() for _ in range(STARTING_MAX)))
        if trials[0].point.node_signal:
            first_node.process.send_signal(trials[0].point.node_signal)
            batch.is_signalled.set()


async def run_batch(points: list[Point], nodes: list[Any], command: list[str]) -> list[Trial]:
    """Returns the finished trials. A failure of the runner is a violation of the first."""
    peer = weft.Client(f"ws://{nodes[1].web}", retry=True, timeout=LIMIT_S, silence=LIMIT_S)
    batch = Batch({"zmq": [node.clients for node in nodes], "ws": [node.web for node in nodes]},
                  peer, asyncio.Event())
    trials: dict[str, Trial] = {}
    runner = Runner(await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE), trials)
    for number, point in enumerate(points):
        trials[f"p{number}"] = Trial(point, f"p{number}", batch, runner.send)
    async with peer:
        await serve(peer, trials)
        if any("retry" in trial.steps[0] for trial in trials.values()):
            await asyncio.sleep(1.5)  # a new cluster refuses retries that might predate it
        await run_trials(list(trials.values()), batch, nodes[0])
        if code := await runner.finish():
            trials["p0"].violations.append(f"the runner of this batch has ended with {code}")
        await asyncio.gather(*(trial.finish() for trial in trials.values()))
    return list(trials.values())
