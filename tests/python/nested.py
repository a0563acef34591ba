"""nested.py - requests that a handler makes inherit the deadline and cancellation of its own."""

import asyncio
import unittest

from _client import until
from workers import WorkerTest, cancel, request

import weft
from weft import wire
from weft.numbers import Code, Kind


class Nested(WorkerTest):
    def children(self, node=None):
        """Returns the timeout, in tenths of a second, and the parent of each request."""
        found = [wire.decode("request", each.fields) for each in (node or self.node).heard
                 if each.kind == Kind.REQUEST]
        return [(round(each["timeout_ms"] / 100), each.get("parent")) for each in found]

    async def serve(self, handler, timeout_ms=3000):
        await self.client.handle("job", handler)
        self.arrive(request(7, timeout_ms))

    async def test_a_child_has_the_remaining_time_and_names_its_parent(self):
        other = await self.enterAsyncContext(self.new_client())

        async def work(_):
            await asyncio.sleep(1)
            await self.client.request("a")
            await self.client.call("a", timeout=0.5)
            await self.client.request_matching("all", "a")
            await other.request("a")
            await self.client.request("a", parent=None)

        self.node.links.reverse()  # the request goes to the first client
        await self.serve(work)
        await until(self.answered)
        self.assertEqual(self.children(), [(20, 7), (5, 7), (20, 7), (20, None), (100, None)])

    async def test_a_parent_can_be_given(self):
        await self.serve(lambda each: (self.seen.append(each), self.gate.wait())[1])
        await until(lambda: self.seen)
        await self.client.request("a")
        await self.client.request("a", parent=self.seen[0])
        self.assertEqual(self.children(), [(100, None), (30, 7)])
        with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT: parent"):
            await self.client.request("a", parent=7)

    async def test_children_are_cancelled_with_their_parent(self):
        tasks = []

        async def work(_):
            self.node.is_slow = True
            tasks.extend(map(asyncio.create_task, (
                self.client.request("a"), self.client.request_matching("all", "a"),
                self.client.request("a", parent=None))))
            try:
                await self.client.request("a")
            except asyncio.CancelledError:
                self.seen.extend(await asyncio.gather(self.client.request("late"),
                                                      return_exceptions=True))

        await self.serve(work)
        await until(lambda: len(self.children()) == 4)
        self.arrive(cancel(7))
        await asyncio.sleep(0.1)
        self.assertEqual([task.exception().code for task in tasks[:2]], [Code.CANCELLED] * 2)
        self.assertEqual(set(self.answered(Kind.CANCEL)), set(self.answered(Kind.REQUEST)[:3]))
        self.assertEqual((self.seen[0].code, self.seen[0].may_have_run), (Code.CANCELLED, False))
        self.assertEqual((len(self.children()), tasks[2].done()), (4, False))
        tasks[2].cancel()

    async def test_an_answered_parent_has_no_effect(self):
        tasks = []

        async def later():
            await asyncio.sleep(5)
            self.node.is_slow = False
            return await self.client.request("a", "later")

        async def work(_):
            self.node.is_slow = True
            tasks.extend(map(asyncio.create_task, (self.client.request("a"), later())))
            await asyncio.sleep(0.1)

        await self.serve(work)
        await until(self.answered)
        self.arrive(cancel(7))
        self.assertEqual(await tasks[1], "later")
        self.assertEqual((self.children(), tasks[0].exception().code),
                         ([(30, 7), (100, None)], Code.TIMEOUT))
        self.assertEqual(self.answered(Kind.CANCEL), [])

    def refuse(self, code):
        """Lets the node end requests with the code, until the test deletes its `_answer`."""
        self.node._answer = lambda message: message.kind == Kind.REQUEST and self.node.say(
            Kind.RESPONSE, "response", number=message.correlation, outcome=code)

    async def test_wait_ends_with_the_parent(self):
        async def work(_):
            self.refuse(Code.NO_HANDLER)
            self.seen.extend(await asyncio.gather(self.client.request("a", wait=60),
                                                  return_exceptions=True))

        await self.serve(work)
        await asyncio.sleep(3)
        self.assertEqual([each.code for each in self.seen], [Code.NO_HANDLER])
        self.assertEqual((self.children()[0], self.children()[-1]), ((30, 7), (0, 7)))

    async def test_wait_covers_a_disconnected_handler(self):
        self.refuse(Code.CLUSTER_ROUTING)
        self.loop.call_later(5, delattr, self.node, "_answer")
        self.assertEqual(await self.client.request("a", "paid", wait=20), "paid")

    async def test_a_child_names_no_parent_at_another_node(self):
        async def work(_):
            await self.gate.wait()
            await self.client.request("a")

        await self.serve(work)
        await self.drain()
        self.gate.set()
        await until(self.answered)
        self.assertEqual([parent for _, parent in self.children(self.nodes[1])], [None])
        self.end_former()

    async def test_an_unsent_child_is_dropped_with_the_node_of_its_parent(self):
        async def work(_):
            self.mesh.is_down = self.node.is_down = self.nodes[2].is_down = True
            self.node.links[-1].cut()
            self.loop.call_later(0.5, setattr, self.mesh, "is_down", False)
            await self.client.request("a")

        await self.serve(work, 60000)
        await until(lambda: len(self.opened) == 2)
        await asyncio.sleep(1)
        self.assertEqual(self.children(self.nodes[1]), [])


if __name__ == "__main__":
    unittest.main()
