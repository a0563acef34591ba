"""_rooms.py - a watcher of a room, and a check that its users stay through a fault."""

import asyncio

from _mesh import check
from _python import until, weft

ROOM = "chat/7"


class Watcher:
    """Hears who comes and goes, as "entered bob"."""

    def __init__(self, servers, name="watcher"):
        self.client = weft.Client(servers, principal=name, silence=2)
        self.heard, self.users = [], {}

    def hear(self, event):
        if event.event == "list":
            self.users = {user.principal: user for user in event.users}
            self.heard.append("list " + ",".join(sorted(self.users)))
            return
        for user in event.users:
            self.heard.append(f"{event.event} {user.principal}")
            if event.event == "left":
                del self.users[user.principal]
            else:
                self.users[user.principal] = user

    async def __aenter__(self):
        await self.client.__aenter__()
        await self.client.room(ROOM).watch(self.hear)
        return self

    async def __aexit__(self, *error):
        await self.client.__aexit__(*error)

    async def hears(self, what):
        await until(lambda: what in self.heard, f"{what} is heard: {self.heard}")


async def stays_unheard(servers, disturb):
    """Ada and Bob stay while that happens to the mesh. The watcher hears nothing of it."""
    async with Watcher(servers) as watcher, \
            weft.Client(servers, principal="ada") as ada, ada.room(ROOM, 1) as stay, \
            weft.Client(servers, principal="bob") as bob, bob.room(ROOM):
        await until(lambda: len(watcher.users) == 2, f"both are there: {watcher.heard}")
        watcher.heard.clear()
        await asyncio.to_thread(disturb)
        await stay.update(2)
        await watcher.hears("updated ada")
        check(watcher.heard == ["updated ada"], f"nothing else: {watcher.heard}")
        check(await stay.count() == 2, "both are still there")
