"""Users who stay in a room are listed on every new node, and never reported as leaving."""

from _mesh import check
from _soak import Workload

USERS = 3


class Presence(Workload):
    async def start(self):
        self.changes = []
        for _ in range(USERS):
            await (await self.cluster.connect()).room("lobby").enter()
        await (await self.cluster.connect()).room("lobby").watch(self.changes.append)

    async def joined(self, node, client):
        users = await client.room("lobby").users()
        check(len(users) == USERS, f"{node.name} lists all users: {users}")

    async def replaced(self):
        left = [change for change in self.changes if change.event == "left"]
        check(not left, f"nobody has left: {left}")

    async def finish(self):
        check(self.changes[-1].count == USERS, f"the watcher has all users: {self.changes[-1]}")
        return f"{USERS} users stayed"
