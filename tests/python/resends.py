"""resends.py - idempotent requests that a failover cuts, against nodes in this process."""

import asyncio
import unittest

from _client import ClientTest, until
from workers import request as incoming

import weft
from weft import wire
from weft.numbers import Code, Kind, Type


class Resends(ClientTest):
    """The nodes answer only what a test makes them answer."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.loop = asyncio.get_running_loop()
        for node in self.nodes:
            node.is_slow = True

    @property
    def node(self):
        return next(node for node in self.nodes if node.name == self.client.node)

    async def begin(self, call):
        """Returns the call's task and its request."""
        task = asyncio.ensure_future(call)
        self.addCleanup(task.cancel)
        [request] = await self.taken(self.node, Kind.REQUEST)
        return task, request

    async def crash(self):
        """Loses the client's node, and returns the requests that the next one receives."""
        self.node.is_down = True
        await self.cut(self.node)
        return await self.taken(self.node, Kind.REQUEST)

    def respond(self, request, outcome=Code.OK):
        self.node.say(Kind.RESPONSE, "response", b"done", request.correlation, outcome=outcome,
                      type=Type.STRING)

    async def assert_may_have_run(self, task, code):
        with self.assertRaises(weft.Error) as caught:
            await task
        self.assertEqual((caught.exception.code, caught.exception.may_have_run), (code, True))

    def calls(self, **options):
        """Yields an idempotent call for each way in which a request is sent."""
        options["idempotent"] = True
        yield self.client.request("job", "x", **options)
        yield self.client.request("job", "x", wait=0.001, **options)
        yield anext(self.client.stream("job", "x", **options))

    async def test_it_is_resent_after_each_failover_with_the_time_that_is_left(self):
        tasks, sent = zip(*[await self.begin(self.client.request(
            "job", "x", idempotent=True, timeout=60, **more))
            for more in ({}, {"wait": 1}, {"affinity": "k", "headers": {"a": "b"}})])
        for left_ms in 40_000, 20_000:
            await asyncio.sleep(20)
            again = await self.crash()
            for first, request in zip(sent, again, strict=True):
                self.assertTrue(left_ms - 5000 < wire.decode("request", request.fields)[
                    "timeout_ms"] <= left_ms)
                self.assertEqual(request.body, first.body)
            self.assertCountEqual(*([{**wire.decode("request", each.fields), "timeout_ms": 0}
                                     for each in requests] for requests in (sent, again)))
        for request in again:
            self.respond(request)
        self.assertEqual(await asyncio.gather(*tasks), ["done"] * 3)

    async def test_another_request_is_not_resent(self):
        tasks = [(await self.begin(call))[0] for call in (
            self.client.request("job"), self.client.request("job", wait=1),
            anext(self.client.stream("job")))]
        self.assertEqual(await self.crash(), [])
        for task in tasks:
            await self.assert_may_have_run(task, Code.SESSION_CLOSED)

    async def test_a_failure_after_a_resend_may_have_run(self):
        tasks = [(await self.begin(call))[0] for call in self.calls()]
        for request in await self.crash():
            self.respond(request, Code.NO_HANDLER)
        for task in tasks:
            await self.assert_may_have_run(task, Code.NO_HANDLER)

    async def test_a_resent_request_still_waits_for_a_handler(self):
        task, _ = await self.begin(self.client.request("job", idempotent=True, wait=30))
        [request] = await self.crash()
        self.respond(request, Code.NO_HANDLER)
        await until(lambda: self.node.count(Kind.REQUEST))
        self.respond(*await self.taken(self.node, Kind.REQUEST), Code.REJECTED)
        await self.assert_may_have_run(task, Code.REJECTED)

    async def test_the_deadline_stays(self):
        begun = self.loop.time()
        tasks = [(await self.begin(call))[0] for call in self.calls(timeout=10)]
        tasks.append((await self.begin(anext(self.client.stream(
            "job", idempotent=True, timeout=60, total_timeout=10))))[0])
        await asyncio.sleep(5)
        self.assertEqual(len(await self.crash()), 4)
        for task in tasks:
            await self.assert_may_have_run(task, Code.TIMEOUT)
        self.assertLess(self.loop.time() - begun, 11)

    async def test_it_is_not_resent_after_its_deadline(self):
        task, _ = await self.begin(self.client.request("job", idempotent=True, timeout=0.003))
        self.assertEqual(await self.crash(), [])
        await self.assert_may_have_run(task, Code.TIMEOUT)

    async def test_a_stream_is_resent_only_before_its_first_piece(self):
        begun, waiting = (self.client.stream("job", name, idempotent=True, timeout=7)
                          for name in ("begun", "waiting"))
        first, request = await self.begin(anext(begun))
        self.node.say(Kind.STREAM_DATA, "stream_data", b"\1\0\0\0a", request.correlation,
                      type=Type.STRING)
        self.assertEqual(await first, "a")
        task, request = await self.begin(anext(waiting))
        [again] = await self.crash()
        self.assertEqual((again.fields, again.body), (request.fields, b"waiting"))
        self.respond(again)
        self.assertEqual(await task, "done")
        await self.assert_may_have_run(anext(begun), Code.SESSION_CLOSED)

    async def test_a_nested_request_is_resent_within_its_parents_deadline(self):
        self.node.is_slow = False
        worker = await self.enterAsyncContext(self.new_client())
        await worker.handle("job", lambda _: self.client.request("inner", idempotent=True))
        self.node.is_slow = True
        self.node.links.pop().hear(wire.ENVELOPE + incoming(7, 3000))
        await until(lambda: self.node.count(Kind.REQUEST))
        await asyncio.sleep(1)
        [again] = await self.crash()
        self.assertLessEqual(wire.decode("request", again.fields)["timeout_ms"], 2000)
        self.respond(again)
        await until(lambda: self.nodes[0].count(Kind.RESPONSE))

    async def test_cancelling_reaches_the_new_node(self):
        task, _ = await self.begin(self.client.request("job", idempotent=True))
        [again] = await self.crash()
        task.cancel()
        [cancel] = await self.taken(self.node, Kind.CANCEL)
        self.assertEqual(cancel.correlation, again.correlation)

    async def test_a_drain_resends_only_when_the_former_node_is_gone(self):
        task, _ = await self.begin(self.client.request("job", idempotent=True))
        await self.drain()
        self.assertEqual(await self.taken(self.node, Kind.REQUEST), [])
        self.end_former(is_drained=False)
        self.respond(*await self.taken(self.node, Kind.REQUEST))
        self.assertEqual(await task, "done")

    async def test_closing_during_a_drain_ends_it(self):
        task, _ = await self.begin(self.client.request("job", idempotent=True))
        await self.drain()
        await self.client.close()
        await self.assert_may_have_run(task, Code.SESSION_CLOSED)
        self.assertEqual(self.nodes[1].count(Kind.REQUEST), 0)


if __name__ == "__main__":
    unittest.main()
