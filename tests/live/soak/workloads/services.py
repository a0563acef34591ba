"""A service in each language is started once, and outlives every node. Its requests fail only
because of a crash."""

import asyncio
import os
import sys
import time

from _machines import NAME
from _mesh import SOURCE, check
from _python import LIMIT_S, weft
from _soak import Workload, eventually

sys.path.append(os.path.join(SOURCE, "tests", "conformance"))
from _services import Service  # noqa: E402


class Services(Workload):
    async def start(self):
        cluster = self.cluster
        first_nodes = ",".join(node.clients for node in cluster.nodes)
        self.services = {
            f"{language}-{given}": Service(cluster.mesh, servers, language)
            for language, given, servers in (
                ("c", "addresses", first_nodes), ("c", "name", f"{NAME}:7310"),
                ("python", "addresses", first_nodes), ("javascript", "name", cluster.url))}
        self.caller, self.sent, self.failed = await cluster.connect(), 0, 0
        for path, service in self.services.items():
            await service.register("handle", path)
            await self.caller.request(path, wait=LIMIT_S)

    async def call(self, path):
        began = time.monotonic()
        self.sent += 1
        try:
            await self.caller.request(path)
        except weft.Error as error:
            check(self.cluster.has_crashed_since(began), f"a request to {path} failed: {error!r}")
            self.failed += 1
            return False
        return True

    async def step(self):
        return all(await asyncio.gather(*(self.call(f"{path}/{verb}") for path in self.services
                                          for verb in ("slow", "quick"))))

    async def replaced(self):
        await eventually(self.step, "all services respond")

    async def finish(self):
        moves = {path: len(service.events("open")) - 1 for path, service in self.services.items()}
        return f"{self.sent} requests, {self.failed} failed during crashes; moves: {moves}"
