"""_sessions.py NAME SESSIONS TIMEOUT SERVER.. - one process of the load that _load.py describes.

It prints `ready` when the load runs. After SIGTERM it waits for outstanding calls and deliveries,
and prints its report as JSON."""

import asyncio
import itertools
import json
import os
import signal
import sys
import time
from collections.abc import Awaitable

from _python import LIMIT_S, weft

WRITERS = 20
PATHS = 50  # the durable sessions are divided among them
INTERVAL_S = 0.2  # between the writes of this process, and between its messages
OPENED_AT_ONCE = 20


class Sessions:
    def __init__(self, name: str, timeout_s: float, servers: list[str]) -> None:
        self.name, self.timeout_s, self.servers = name, timeout_s, servers
        self.clients: dict[int, weft.Client] = {}
        self.inboxes: dict[int, set[int]] = {}
        self.emitted: list[set[int]] = [set() for _ in range(PATHS)]
        self.written: list[tuple[str, str, float]] = []  # the path, node and time
        self.reopened: list[tuple[int, bool]] = []  # the session, and whether it was resumed
        self.faults: list[str] = []
        self.slowest_s = 0.0

    def server_of(self, index: int) -> str:
        return self.servers[index // 2 % len(self.servers)]

    async def open(self, index: int) -> None:
        """Opens a session, which is durable if the index is odd. It learns of the other servers."""
        connections = itertools.count()

        def opened(event: weft.Opened) -> None:
            if next(connections):
                self.reopened.append((index, event.is_resumed))

        def receive(update: weft.Update) -> None:
            if update.value is not None:
                self.inboxes[index].add(int(update.value))

        durable = {"name": f"{self.name}-{index}", "expiry": 3600} if index % 2 else {}
        # Frequent keepalives of thousands of Python clients would take the nodes' CPU time.
        client = weft.Client(self.server_of(index), retry=True, silence=60,
                             timeout=LIMIT_S, opened=opened, **durable)
        self.clients[index] = client
        await client.open()
        if durable:
            self.inboxes[index] = set()
            await client.subscribe(f"inbox/{self.name}/{index // 2 % PATHS}", receive,
                                   emitted=True, delivery=1)

    async def succeeds(self, what: str, call: Awaitable[object]) -> bool:
        began = time.monotonic()
        try:
            await call
        except weft.Error as why:
            self.faults.append(f"{what} failed after {time.monotonic() - began:.1f} s: {why}")
            return False
        self.slowest_s = max(self.slowest_s, time.monotonic() - began)
        return True

    async def write(self, client: weft.Client, number: int) -> None:
        path = f"written/{self.name}/{number}"
        if await self.succeeds(f"set {path}", client.set(path, path, timeout=self.timeout_s)):
            self.written.append((path, client.node, time.monotonic()))

    async def emit(self, client: weft.Client, number: int) -> None:
        path = f"inbox/{self.name}/{number % PATHS}"
        call = client.emit(path, str(number), delivery=1, timeout=self.timeout_s)
        if await self.succeeds(f"emit {path}", call):
            self.emitted[number % PATHS].add(number)

    def outstanding(self) -> list[str]:
        return [*(f"{self.name}-{index} has no connection; it was on {client.node}"
                  for index, client in self.clients.items() if not client.is_open),
                *(f"{self.name}-{index} on {self.clients[index].node} lacks {sorted(lacks)[:5]}"
                  for index, inbox in self.inboxes.items()
                  if (lacks := self.emitted[index // 2 % PATHS] - inbox))]

    async def load(self) -> None:
        stopped = asyncio.Event()
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
        print("ready", flush=True)
        writers = itertools.cycle(self.clients[index] for index in sorted(self.clients)[:WRITERS])
        numbers = itertools.count()
        async with asyncio.TaskGroup() as calls:
            while not stopped.is_set():
                client, number = next(writers), next(numbers)
                calls.create_task(self.write(client, number))
                calls.create_task(self.emit(client, number))
                await asyncio.sleep(INTERVAL_S)
        for number in itertools.islice(numbers, PATHS):  # every subscription must still work
            if not self.faults:
                await self.emit(next(writers), number)

    async def run(self, count: int) -> None:
        # A durable login involves every node, and simultaneous ones on a node share that cost.
        indexes = sorted(range(count), key=self.server_of)
        for first in range(0, count, OPENED_AT_ONCE):
            await asyncio.gather(*map(self.open, indexes[first:first + OPENED_AT_ONCE]))
        await self.load()
        deadline = time.monotonic() + 2 * self.timeout_s
        while self.outstanding() and time.monotonic() < deadline:
            await asyncio.sleep(0.2)
        renewed = [index for index, is_resumed in self.reopened if not is_resumed]
        lost = [f"durable {self.name}-{index} was not resumed" for index in renewed if index % 2]
        print(json.dumps({
            "faults": self.faults + lost + self.outstanding(), "written": self.written,
            "slowest_s": self.slowest_s,
            "counts": {"writes": len(self.written), "messages": sum(map(len, self.emitted)),
                       "deliveries": sum(map(len, self.inboxes.values())),
                       "failed calls": len(self.faults), "new sessions": len(renewed),
                       "resumptions": len(self.reopened) - len(renewed)}}), flush=True)
        os._exit(0)  # closing thousands of sessions would only take time


if __name__ == "__main__":
    asyncio.run(Sessions(sys.argv[1], float(sys.argv[3]), sys.argv[4:]).run(int(sys.argv[2])))
