"""_loads.py - data that a cluster holds, and that a client keeps changing at a given rate."""

import abc
import asyncio
import contextlib
import itertools
import random
import time
import zlib
from collections.abc import AsyncIterator

from _mesh import check
from _python import LIMIT_S, weft

IN_FLIGHT_BYTES, IN_FLIGHT_MAX = 4_000_000, 200


def connect(server: str) -> weft.Client:
    return weft.Client(server, retry=True, silence=60, timeout=LIMIT_S)


class Load(abc.ABC):
    """`count` items of `item_bytes`, which are changed in turn. rate: bytes per second"""

    def __init__(self, count: int, item_bytes: int, rate: float = 0) -> None:
        self.count, self.item_bytes, self.rate = count, item_bytes, rate
        self.stored_bytes, self.change_bytes = count * item_bytes, item_bytes
        self.batch = min(IN_FLIGHT_BYTES // item_bytes, IN_FLIGHT_MAX)
        self.clients: list[weft.Client] = []
        self.written_bytes, self.slowest_s = 0, 0.0
        self.failures: list[str] = []

    @abc.abstractmethod
    async def create(self, index: int) -> None:
        """Stores an item."""

    @abc.abstractmethod
    async def change(self, index: int) -> None:
        """Changes an item by `change_bytes`."""

    @abc.abstractmethod
    async def verify(self, client: weft.Client) -> None:
        """Checks that the client's node has every item in its last state."""

    def count_sessions(self) -> int:
        return 1

    @contextlib.asynccontextmanager
    async def stored(self, server: str) -> AsyncIterator[None]:
        async with contextlib.AsyncExitStack() as stack:
            self.clients = [await stack.enter_async_context(connect(server))
                            for _ in range(self.count_sessions())]
            for first in range(0, self.count, self.batch):
                await asyncio.gather(*map(self.create, range(self.count)[first:first + self.batch]))
            yield

    @contextlib.asynccontextmanager
    async def changing(self) -> AsyncIterator[None]:
        """Keeps changing the items, and fails at the end if any change has failed."""
        calls: set[asyncio.Task[None]] = set()
        pacer = asyncio.create_task(self.pace(calls))
        try:
            yield
        finally:
            pacer.cancel()
            await asyncio.gather(*calls)
        check(not self.failures, f"{len(self.failures)} writes failed: {self.failures[:3]}")

    async def pace(self, calls: set[asyncio.Task[None]]) -> None:
        indexes, credit, before = itertools.cycle(range(self.count)), 0.0, time.monotonic()
        while True:
            await asyncio.sleep(0.01)
            now = time.monotonic()
            # Only a short stall is made up for, so that the rate is an upper bound.
            credit = min(credit + (now - before) * self.rate, self.change_bytes + self.rate / 4)
            before = now
            while credit >= self.change_bytes and len(calls) < self.batch:
                credit -= self.change_bytes
                call = asyncio.create_task(self.record_change(next(indexes)))
                calls.add(call)
                call.add_done_callback(calls.discard)

    async def record_change(self, index: int) -> None:
        began = time.monotonic()
        self.written_bytes += self.change_bytes
        try:
            await self.change(index)
        except weft.Error as why:
            self.failures.append(f"item {index} after {time.monotonic() - began:.1f} s: {why}")
        self.slowest_s = max(self.slowest_s, time.monotonic() - began)


class Values(Load):
    """Topics that are overwritten."""

    def __init__(self, count: int, item_bytes: int, rate: float = 0, timeout_s: float = 10) -> None:
        super().__init__(count, item_bytes, rate)
        self.timeout_s = timeout_s
        self.checksums: dict[str, int] = {}

    async def create(self, index: int) -> None:
        path, value = f"stock/{index}", random.randbytes(self.item_bytes)
        self.checksums[path] = zlib.crc32(value)
        await self.clients[0].set(path, value, timeout=self.timeout_s)

    async def change(self, index: int) -> None:
        await self.create(index)

    async def verify(self, client: weft.Client) -> None:
        found, after = {}, ""
        while rows := await client.fetch("stock/**", limit=self.batch, after=after):
            found.update({row.path: zlib.crc32(row.value) for row in rows})
            after = rows[-1].path
        wrong = sorted({path for path, _ in found.items() ^ self.checksums.items()})
        check(not wrong, f"{len(wrong)} topics differ at {client.node}, such as {wrong[:3]}")


class Texts(Values):
    """Topics that are appended to. An append is useless to a node that lacks the value so far."""

    def __init__(self, count: int, item_bytes: int, rate: float, piece_bytes: int) -> None:
        super().__init__(count, item_bytes, rate)
        self.change_bytes = piece_bytes

    async def change(self, index: int) -> None:
        path, piece = f"stock/{index}", random.randbytes(self.change_bytes)
        self.checksums[path] = zlib.crc32(piece, self.checksums[path])
        await self.clients[0].append(path, piece, timeout=10)


class Handlers(Load):
    """Entries of the directory: handlers with long paths, which are replaced by new ones."""

    PER_SESSION = 1000

    def __init__(self, count: int, item_bytes: int, rate: float) -> None:
        super().__init__(count, item_bytes, rate)
        self.change_bytes = 2 * item_bytes
        self.paths: dict[int, str] = {}

    def count_sessions(self) -> int:
        return -(-self.count // self.PER_SESSION)

    async def create(self, index: int) -> None:
        self.paths[index] = random.randbytes(self.item_bytes // 2).hex("/", 50)[:self.item_bytes]
        await self.clients[index // self.PER_SESSION].handle(self.paths[index], lambda _: index)

    async def change(self, index: int) -> None:
        await self.clients[index // self.PER_SESSION].unhandle(self.paths[index])
        await self.create(index)

    async def verify(self, client: weft.Client) -> None:
        for index in random.sample(range(self.count), 100):  # the nodes' hashes cover the rest
            check(await client.request(self.paths[index]) == index, f"handler {index} responds")
