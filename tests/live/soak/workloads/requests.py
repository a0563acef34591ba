"""A request gets its own response, runs at most once, and fails only because of a crash."""

import collections
import time

from _mesh import check
from _python import weft
from _soak import Workload, eventually


class Requests(Workload):
    async def start(self):
        self.sent, self.runs, self.failures = 0, collections.Counter(), {}
        self.caller, handler = await self.cluster.connect(), await self.cluster.connect()
        await handler.handle("double", self.double)
        await self.caller.request("double", 0, wait=30)

    def double(self, request):
        self.runs[request.value] += 1
        return 2 * request.value

    async def step(self):
        self.sent += 1
        number, began = self.sent, time.monotonic()
        try:
            response = await self.caller.request("double", number)
        except weft.Error as error:
            check(self.cluster.has_crashed_since(began), f"request {number} failed: {error!r}")
            self.failures[number] = error
            return False
        check(response == 2 * number, f"request {number} got {response}")
        return True

    async def replaced(self):
        await eventually(self.step, "the handler responds")

    async def finish(self):
        check(max(self.runs.values()) == 1, f"none ran twice: {self.runs.most_common(3)}")
        for number, error in self.failures.items():
            check(error.may_have_run or not self.runs[number], f"{number} ran despite {error!r}")
        return f"{self.sent} sent, {len(self.failures)} failed during crashes"
