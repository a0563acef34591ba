"""_checked_load.py - at each node, a client writes, emits, requests and subscribes, and a durable
session with a will receives all messages. Whatever was acknowledged must be there in the end."""

import asyncio
import itertools
import os

from _lanes import eventually, now
from _mesh import check
from _python import weft

VALUE = "x" * 3000  # more than a packet holds
STEADY_S = 5


class Load:
    def __init__(self, lane):
        self.lane, self.is_running = lane, True
        self.written, self.emitted, self.inboxes, self.wills = set(), set(), [], []
        self.calls = []  # each [node, when it began, when it succeeded or None]

    async def start(self):
        lane = self.lane
        for node in lane.nodes:
            self.inboxes.append(inbox := set())
            durable = await lane.connect(node.clients, name=node.node_name, expiry=600,
                                         will=weft.Will("wills", node.node_name))
            await durable.subscribe("jobs", lambda job, inbox=inbox: inbox.add(job.value),
                                    emitted=True, delivery=1)
            await durable.handle(f"echo/{node.node_name}", lambda request: request.value)
        witness = await lane.connect(lane.nodes[0].url)
        await witness.subscribe("wills", lambda will: will.missed or self.wills.append(will.value),
                                emitted=True)
        for node in lane.nodes:
            lane.spawn(self.drive(node, await lane.connect(node.url)))
        await eventually(lambda: len(self.emitted) > len(lane.nodes), "messages are acknowledged")
        return self

    async def call(self, node, client, number):
        name, nodes = f"{node.node_name}-{number}", self.lane.nodes
        self.calls.append(record := [node, now(), None])
        try:
            if number % 2 == 0:
                await client.set(f"w/{name}", VALUE)
                self.written.add(f"w/{name}")
            elif number % 6 == 1:
                await client.emit("jobs", name, delivery=1)
                self.emitted.add(name)
            elif number % 6 == 3:
                await client.request(f"echo/{nodes[number // 6 % len(nodes)].node_name}", VALUE)
            else:
                await client.subscribe(f"s/{name}", lambda _: None, emitted=True, delivery=1)
            record[2] = now()
        except weft.Error as error:
            if os.environ.get("WEFT_VERBOSE"):
                print(f"{self.lane.number} {record[1]:.1f} {name}: {error}")

    async def drive(self, node, client):
        for number in itertools.count():
            await asyncio.sleep(len(self.lane.nodes) / 20)
            if self.is_running:
                self.lane.spawn(self.call(node, client, number))

    async def wait_recovered(self, nodes, since):
        """Waits until calls at these nodes succeed in a row. Returns when the last one began that
        has failed or was held up for over 2 s, in seconds after `since`."""
        def last_trouble():
            return max([since, *(began for node, began, done in self.calls
                                 if node in nodes and (done or now()) - began > 2)])
        await eventually(lambda: now() - last_trouble() > STEADY_S + 2, "calls succeed again")
        return last_trouble() - since

    async def verify(self, wills_allowed=()):
        self.is_running = False
        await eventually(lambda: all(self.emitted <= inbox for inbox in self.inboxes),
                         "each durable session has every acknowledged message")
        for node in self.lane.nodes:
            reader, end = await self.lane.connect(node.url), now() + 30
            while missing := set(self.written) - {row.path for row in await reader.fetch("w/**")}:
                check(now() < end, f"{node.name} lacks {missing}")
                await asyncio.sleep(1)
        check(set(self.wills) <= set(wills_allowed), f"no false wills: {self.wills}")
        return f"{len(self.written)} writes and {len(self.emitted)} messages kept"
