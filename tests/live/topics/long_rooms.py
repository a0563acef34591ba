"""Users come to rooms and go, while nodes are killed, drained, stopped and cut off at random. No
watcher hears that somebody left who stayed, and in the end every node knows who is where. The
faults are other ones each time, unless WEFT_SEED names those to repeat."""

import asyncio
import os
import random
import signal
import sys
import time

from _mesh import SEED, SOURCE, check, run_tests, sized, wait_until
from _proxy import Links, Proxy

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402

SECONDS = sized(30, 600)
FAULT_S_MAX, CALM_S_MAX = sized(8, 40), sized(6, 15)
ROOMS = ["chat/1", "chat/2", "game", "game/7"]
USERS, WATCHERS = 24, 6
STAYED_S = 5  # an older leave is heard by then
GONE_S = 150  # rooms.node_grace, and what it takes to notice
ALLOW = ("--set", "auth.chain=allow", "--set", 'permissions={"*":["*"]}')


class Faults:
    """One after the other. Two of three nodes always reach each other."""

    def __init__(self, links, dice):
        self.links, self.dice, self.counts = links, dice, {}
        first = self.start(1)
        self.nodes = [first, self.start(2, first), self.start(3, first)]
        for node in self.nodes:  # what nodes tell clients of each other
            links.proxies[node.number].append(
                Proxy(node.clients, listen=(f"127.0.2.{node.number}", links.ports[node.number])))

    def start(self, number, *seeds):
        return self.links.start(number, f"n{number}", *ALLOW, seeds=seeds)

    def linger(self, *seconds):
        time.sleep(min(self.dice.choice(seconds), FAULT_S_MAX))

    def replace(self, end):
        node = self.dice.choice(self.nodes)
        self.nodes.remove(node)
        end(node)
        self.linger(0, 3, 20)
        self.nodes.append(self.start(node.number, *self.nodes))

    def kill(self):
        self.replace(lambda node: node.kill())

    def drain(self):
        def stop(node):
            node.signal(signal.SIGTERM)
            check(node.wait_exit() == 0, f"{node.name} stops in good order")
        self.replace(stop)

    def stand_still(self):
        node = self.dice.choice(self.nodes)
        node.signal(signal.SIGSTOP)
        self.linger(0.3, 2, 8, 30)
        node.signal(signal.SIGCONT)

    def split(self):
        """Nothing passes between one node and the others. A long silence is no refusal: that would
        be the sign of a process that has ended."""
        alone = self.dice.choice(self.nodes)
        others = [node for node in self.nodes if node is not alone]
        is_stall = self.dice.random() < 0.7
        for node in others:
            self.links.cut(alone, node, is_stall)
        self.linger(*((1, 5, 40) if is_stall else (1, 5)))
        for node in others:
            self.links.heal(alone, node)

    def run(self, seconds):
        """Begins with one fault of each kind, so that a short run has them all."""
        end = time.monotonic() + seconds
        kinds = self.kill, self.drain, self.stand_still, self.split
        unused = self.dice.sample(kinds, len(kinds))
        while unused or time.monotonic() < end:
            fault = unused.pop() if unused else self.dice.choice(kinds)
            fault()
            self.counts[fault.__name__] = self.counts.get(fault.__name__, 0) + 1
            time.sleep(self.dice.uniform(1, CALM_S_MAX))
        wait_until(lambda: all(" ready" in node.log() for node in self.nodes), "all are ready")


class Town:
    """All clients, and what is true of them."""

    def __init__(self, servers, dice):
        self.servers, self.dice = servers, dice
        self.inside = {}  # (room, user) -> what it said, and since when it is there
        self.heard = {"entered": 0, "updated": 0, "left": 0}
        self.wrong, self.failed = [], 0
        self.is_over = asyncio.Event()

    async def live(self, name):
        """A user comes and goes, until the end. It is then where it is said to be."""
        async with weft.Client(self.servers, principal=name, silence=2, timeout=60) as client:
            number = 0
            while not self.is_over.is_set():
                path, number = self.dice.choice(ROOMS), number + 1
                await self.change(client.room(path), (path, name), number)
                await asyncio.sleep(self.dice.uniform(1, 8))
            for path in ROOMS:
                if (path, name) in self.inside:
                    await client.room(path).enter(self.inside[path, name][0])
                else:
                    await client.room(path).leave()
            await self.is_checked.wait()

    async def change(self, room, key, number):
        since = self.inside[key][1] if key in self.inside else time.monotonic()
        if key in self.inside and self.dice.random() < 0.4:
            del self.inside[key]
            await room.leave()
            return
        try:
            await room.enter(number)
            self.inside[key] = number, since
        except weft.Error as why:
            self.failed += 1
            if key not in self.inside:
                await room.leave()
            print(f"  {key}: {why}", flush=True)

    async def watch(self, seen):
        """Writes down what one program knows of each room."""
        async with weft.Client(self.servers, principal="watcher", silence=2, timeout=60) as client:
            for path in ROOMS:
                seen[path] = {}
                await client.room(path).watch(lambda event, path=path: self.hear(seen, path, event))
            await self.is_checked.wait()

    def hear(self, seen, path, event):
        if event.event == "list":
            seen[path].clear()
        for user in event.users:
            if event.event == "left":
                seen[path].pop(user.principal)
                self.judge(path, user.principal)
            else:
                seen[path][user.principal] = user.data
            if event.event in self.heard:
                self.heard[event.event] += 1

    def judge(self, path, name):
        stay = self.inside.get((path, name))
        if stay is not None and time.monotonic() - stay[1] > STAYED_S:
            self.wrong.append(f"{name} left {path}, and is there for "
                              f"{time.monotonic() - stay[1]:.0f} s")

    def truth(self):
        return {path: {name: self.inside[room, name][0] for room, name in self.inside
                       if room == path} for path in ROOMS}

    async def agrees(self, nodes, seen):
        """Returns what differs, or None."""
        truth = self.truth()
        for node in nodes:
            async with weft.Client(node.clients, principal="asker") as asker:
                for path in ROOMS:
                    users = {user.principal: user.data for user in await asker.room(path).users()}
                    if users != truth[path]:
                        return f"{node.node_name} knows {users} in {path}, not {truth[path]}"
        for each in seen:
            if each != truth:
                return f"a watcher knows {each}, not {truth}"
        return None

    async def run(self, faults):
        self.is_checked = asyncio.Event()
        seen = [{} for _ in range(WATCHERS)]
        tasks = [asyncio.ensure_future(self.watch(each)) for each in seen]
        tasks += [asyncio.ensure_future(self.live(f"user{i}")) for i in range(USERS)]
        await asyncio.to_thread(faults.run, SECONDS)
        self.is_over.set()
        end, differs = time.monotonic() + GONE_S, "nothing was compared"
        while differs is not None and time.monotonic() < end:
            await asyncio.sleep(1)
            differs = await self.agrees(faults.nodes, seen)
        self.is_checked.set()
        await asyncio.gather(*tasks)
        return differs


def everybody_is_where_all_nodes_say(mesh):
    seed = SEED
    print(f"  seed {seed}", flush=True)
    with Links(mesh) as links:
        faults = Faults(links, random.Random(seed))
        mesh.wait_ready(*faults.nodes)
        servers = ",".join(node.clients for node in faults.nodes)

        async def run():
            town = Town(servers, random.Random(seed + 1))
            return town, await town.run(faults)

        town, differs = asyncio.run(run())
    print(f"  {faults.counts}; watchers heard {town.heard}; {town.failed} calls failed", flush=True)
    check(not town.wrong, f"{len(town.wrong)} times somebody left who stayed: {town.wrong[:9]}")
    check(differs is None, f"when it is quiet: {differs}")
    check(min(town.heard.values()) > 0, "watchers heard something")


run_tests([everybody_is_where_all_nodes_say])
