"""Sessions keep their IDs and properties, and a command by filter changes each of them once."""

from _mesh import Failed, check
from _python import weft
from _soak import Workload, eventually

TARGETS = 3
FILTER = "soak is 'target'"


def summary(listing):
    rows = [(str(row.id), row.node, row.properties.get("round")) for row in listing.rows]
    return f"{rows}, {'complete' if listing.is_complete else 'incomplete'}"


class Commands(Workload):
    async def start(self):
        self.controller, self.round = await self.cluster.connect(), 0
        self.targets = [await self.cluster.connect() for _ in range(TARGETS)]
        self.ids = [target.session for target in self.targets]
        await eventually(self.are_listed, "the sessions are listed")
        for each in self.ids:
            await self.controller.set_properties(each, {"soak": "target", "round": "0"})

    async def are_listed(self):
        return {row.id for row in (await self.controller.list_sessions()).rows} >= set(self.ids)

    async def replaced(self):
        # A client names its new node at WELCOME, but that node takes the session over only with
        # the client's first frame. A response shows that it has done so.
        for target in self.targets:
            await target.members()
        listing = await self.controller.list_sessions(f"{FILTER} and round is '{self.round}'")
        if len(listing.rows) != TARGETS or {row.id for row in listing.rows} != set(self.ids):
            # A second listing tells a session that the first one missed from a lost property.
            again = await self.controller.list_sessions(FILTER)
            raise Failed(f"each session is listed once, with round {self.round}: "
                         f"{summary(listing)}; then, with any round: {summary(again)}")
        self.round += 1
        result = await self.controller.set_properties(weft.Matching(FILTER),
                                                      {"round": str(self.round)})
        check(result.applied == TARGETS and result.is_complete, f"all are changed: {result}")

    async def finish(self):
        return f"{self.round} commands by filter"
