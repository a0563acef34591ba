"""_client.py - what tests of the Python client with the nodes in _node.py share."""

import asyncio
import logging

from _clock import VirtualTimeTest
from _node import Mesh

import weft
from weft import wire
from weft.numbers import Kind

LIMIT_S = 10


async def until(condition):
    """Waits until the condition holds."""
    async with asyncio.timeout(LIMIT_S):
        while not condition():
            await asyncio.sleep(0.001)


class ClientTest(VirtualTimeTest):
    """A client of a mesh of three nodes; it begins at the first."""

    welcome = {}  # further fields of each WELCOME

    async def asyncSetUp(self):
        self.mesh = self.enterContext(Mesh(3))
        self.mesh.welcome = dict(self.welcome)
        self.nodes = self.mesh.nodes
        self.lost, self.opened, self.ended, self.seen = [], [], [], []
        self.client = self.new_client()
        await self.client.open()
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)

    async def asyncTearDown(self):
        await self.client.close()

    def new_client(self, **options):
        return weft.Client(self.nodes[0].address, weft.Options(
            opened=self.opened.append, lost=self.lost.append, ended=self.ended.append), **options)

    async def watch(self, selector, seen=None, client=None):
        """Subscribes; `seen` gets each value, or why the topic has ended."""
        seen = self.seen if seen is None else seen
        return await (client or self.client).subscribe(
            selector, lambda update: seen.append(update.value or update.ended))

    async def taken(self, node, kind):
        """Returns the node's messages of this kind since the last call, once the client is idle."""
        await asyncio.sleep(0.002)
        found = [each for each in node.heard if each.kind == kind]
        node.heard[:] = [each for each in node.heard if each.kind != kind]
        return found

    async def cut(self, node):
        """Loses the connection to the node, and waits for the next one."""
        count = len(self.opened)
        node.links[-1].cut()
        await until(lambda: len(self.opened) > count)

    async def drain(self):
        """The first node asks the client to move."""
        self.nodes[0].say(Kind.MOVE, body=wire.groups_encode(
            "node_address", [{"node": "b", "address": self.nodes[1].address}]))
        await until(lambda: len(self.opened) == 2)

    def end_former(self, is_drained=True):
        self.nodes[0].say(Kind.GOODBYE, "client_goodbye", reason=weft.Reason.MOVED,
                          is_drained=is_drained)
