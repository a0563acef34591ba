"""Rooms of the Python client on real nodes: whatever becomes of nodes, a watcher hears who has
come, changed and gone, and nothing else."""

import asyncio
import json
import os
from contextlib import AsyncExitStack

from _mesh import check, run_tests, wait_until
from _python import until, weft


def text_of(event):
    """An event as a text, such as `entered ada=busy (3)`."""
    users = sorted(f"{each.principal}{f':{each.sessions}' if each.sessions > 1 else ''}"
                   f"{'' if each.data is None else f'={each.data}'}" for each in event.users)
    return " ".join([event.event, *users, f"({event.count})"])


class Watcher:
    """A client that notes what it hears of chat/7."""

    def __init__(self, node):
        self.seen, self.client = [], weft.Client(node.clients, principal="watcher")

    async def __aenter__(self):
        await self.client.open()
        await self.client.room("chat/7").watch(lambda event: self.seen.append(text_of(event)))
        await until(lambda: self.seen, "a list comes first")
        return self

    async def __aexit__(self, *_):
        await self.client.close()

    async def hears(self, *events):
        """Waits until it has heard exactly these since the last time."""
        await until(lambda: len(self.seen) >= len(events), f"{events} come: {self.seen}")
        check(self.seen == list(events), f"{events}: {self.seen}")
        self.seen.clear()


def trio(mesh, **rooms):
    """Three nodes that let everybody in, under any name. rooms: settings"""
    path = os.path.join(mesh.folder, "open.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump({"auth": {"chain": ["anonymous", "allow"], "anonymous_roles": ["all"]},
                   "permissions": {"all": ["*"], "*": ["enter_room", "view_room"]},
                   "rooms": rooms}, file)
    return mesh.trio("-c", path)


def who_is_here(mesh):
    a, b, _ = trio(mesh)

    async def run():
        async with Watcher(a) as watcher, weft.Client(b.clients, principal="ada") as ada, \
                weft.Client(a.clients, principal="ada") as other:
            await watcher.hears("list (0)")
            async with ada.room("chat/7", "busy") as room:
                await watcher.hears("entered ada=busy (1)")
                await room.update({"mood": "free"})
                await watcher.hears("updated ada={'mood': 'free'} (1)")
                await other.room("/chat/7/").enter()
                await watcher.hears("updated ada:2 (1)")
                await other.close()
                await watcher.hears("updated ada={'mood': 'free'} (1)")
                check(await watcher.client.room("chat/7").count() == 1, "it counts")
                check(await room.users() == [weft.User("ada", 1, {"mood": "free"})], "it lists")
            await watcher.hears("left ada={'mood': 'free'} (0)")

    asyncio.run(run())


def nobody_leaves_with_a_node(mesh):
    """Nodes are killed and stopped, below those who are in the room and below the watcher."""
    nodes = trio(mesh)

    async def run():
        opened = []
        everywhere = ",".join(node.clients for node in nodes)
        async with Watcher(nodes[2]) as watcher, \
                weft.Client(nodes[0].clients, principal="ada", opened=opened.append) as ada, \
                weft.Client(nodes[1].clients, principal="bob") as bob:
            await ada.room("chat/7", 1).enter()
            await watcher.hears("list (0)", "entered ada=1 (1)")
            await bob.room("chat/7", 2).enter()
            await watcher.hears("entered bob=2 (2)")
            nodes[0].kill()
            await until(lambda: len(opened) == 2, "ada comes to another node")
            await ada.room("chat/7").update(3)
            await watcher.hears("updated ada=3 (2)")
            nodes[2].process.terminate()
            await until(lambda: watcher.client.node == "b", "the watcher moves")
            async with weft.Client(everywhere, principal="cid") as cid, cid.room("chat/7"):
                await watcher.hears("entered cid (3)")
            await watcher.hears("left cid (2)")

    asyncio.run(run())


def a_backend_hears_who_is_online(mesh):
    nodes = trio(mesh, everyone="chat/7")

    async def run():
        async with Watcher(nodes[0]) as watcher:
            await watcher.hears("list watcher (1)")
            async with weft.Client(nodes[1].clients, principal="ada"), weft.Client(
                    nodes[2].clients):
                await watcher.hears("entered ada (2)")
            await watcher.hears("left ada (1)")

    asyncio.run(run())


def a_backend_that_starts_again_hears_what_it_has_missed(mesh):
    """Meanwhile Ada goes, Cem comes, and the node of Bob and Eve is killed. Only Bob returns."""
    a, b, c = trio(mesh, everyone="chat/7")

    async def run():
        eve = mesh.ctl_stream(c, "--user", "eve", "session", "open")
        async with AsyncExitStack() as stack:
            ada, bob = [await stack.enter_async_context(weft.Client(node.clients, principal=name))
                        for node, name in ((b, "ada"), (c, "bob"))]
            await asyncio.to_thread(wait_online, mesh, a, "ada", "bob", "eve")
            async with Watcher(a) as watcher:
                check(watcher.seen[0].startswith("list ada bob eve "), f"{watcher.seen}")
            await ada.close()
            await stack.enter_async_context(weft.Client(a.clients, principal="cem"))
            for process in (eve, c):
                process.kill()
            await until(lambda: bob.node in ("a", "b"), "bob is at another node")
            await asyncio.to_thread(wait_online, mesh, b, "bob", "cem")
            async with Watcher(b) as watcher:
                await watcher.hears("list bob cem watcher (3)")

    asyncio.run(run())


def wait_online(mesh, node, *names):
    wait_until(lambda: sorted(row["principal"] for row in mesh.json(
        node, "room", "users", "chat/7", code=None)["users"]) == list(names), f"{names}", 60)


def a_room_is_too_large_for_names(mesh):
    nodes = trio(mesh, users_max=2)

    async def run():
        async with Watcher(nodes[0]) as watcher, AsyncExitStack() as stack:
            rooms = []
            for name in ("ada", "bob", "cid"):
                client = await stack.enter_async_context(weft.Client(nodes[1].clients,
                                                                     principal=name))
                rooms.append(client.room("chat/7"))
                await rooms[-1].enter()
                await until(lambda: watcher.seen[-1].endswith(f"({len(rooms)})"), f"{name} comes")
            check(watcher.seen[-1] == "list (3)", f"then there is a number alone: {watcher.seen}")
            check(len(await rooms[0].users()) == 2, "asking gives some names")
            for room in rooms[:2]:
                await room.leave()
            await until(lambda: watcher.seen[-1] == "list cid (1)", "names come again")

    asyncio.run(run())


if __name__ == "__main__":
    run_tests([who_is_here, nobody_leaves_with_a_node, a_backend_hears_who_is_online,
               a_backend_that_starts_again_hears_what_it_has_missed, a_room_is_too_large_for_names],
              needs=["python3"])
