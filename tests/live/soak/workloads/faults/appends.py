"""Every node has each acknowledged append exactly once. All writers share a few paths, so appends
are local and forwarded; every second writer retries."""

import asyncio
import collections
import itertools
import time

from _faults import PAUSE_S
from _mesh import check
from _python import LIMIT_S, until, weft
from _soak import Workload

PATHS = 8  # new ones after each fault, so that values stay small


class Appends(Workload):
    settings = ["topics.purge=5s"]  # faults then also strike during compactions

    async def start(self):
        self.acknowledged, self.numbers = collections.defaultdict(set), itertools.count()
        self.failed, self.served = 0, set()
        self.writers = [asyncio.create_task(self.keep_writing(node.url, retry))
                        for node in self.cluster.nodes for retry in (False, True)]

    async def keep_writing(self, url, retry):
        while not self.cluster.is_over:
            try:
                async with weft.Client(url, retry=retry) as client:
                    while not self.cluster.is_over:
                        await self.append(client)
                        self.served.add(url)
                        await asyncio.sleep(self.cluster.pause_s)
            except weft.Error:
                self.failed += 1
                await asyncio.sleep(PAUSE_S)

    async def append(self, client):
        number = next(self.numbers)
        path = f"log/{self.cluster.replacements}/{number % PATHS}"
        await client.append(path, f"{number} ", timeout=20)
        self.acknowledged[path].add(str(number))

    async def step(self):
        for writer in self.writers:
            if writer.done():
                writer.result()

    async def verify(self, prefix):
        required = {path: set(pieces) for path, pieces in self.acknowledged.items()
                    if path.startswith(prefix)}
        end = time.monotonic() + LIMIT_S
        for node in self.cluster.nodes:
            while lost := await self.missing_at(node, prefix, required):
                check(time.monotonic() < end, f"{node.name} lacks acknowledged appends: {lost}")
                await asyncio.sleep(PAUSE_S)

    async def missing_at(self, node, prefix, required):
        async with weft.Client(node.url) as client:
            kept = {row.path: row.value.split() for row in await client.fetch(f"{prefix}**")}
        for path, pieces in kept.items():
            check(len(set(pieces)) == len(pieces), f"{node.name} has repeats in {path}: {pieces}")
        return {path: sorted(lost) for path, pieces in required.items()
                if (lost := pieces.difference(kept.get(path, ())))}

    async def replaced(self):
        self.served.clear()
        await until(lambda: len(self.served) == self.cluster.size, "every node accepts writes")
        await self.verify(f"log/{self.cluster.replacements - 1}/")

    async def finish(self):
        await asyncio.gather(*self.writers)
        await self.verify("log/")
        count = sum(map(len, self.acknowledged.values()))
        return f"{count} acknowledged appends, each kept once; {self.failed} calls failed"
