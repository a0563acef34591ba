"""sending_ahead.py - what a handler with `concurrency` reports to its node, and hands back."""

import asyncio
import unittest

from _client import until
from workers import WorkerTest, cancel, request

from weft import wire
from weft.numbers import Code, Kind


def ahead(number):
    return request(number, may_hand_back=True)


def recall(number):
    return wire.message(Kind.CANCEL, wire.encode("cancel", {"is_recall": True}), b"", number)


class PoolTest(WorkerTest):
    def responses(self):
        return {each.correlation: wire.decode("response", each.fields)
                for each in self.node.heard if each.kind == Kind.RESPONSE}

    def handed_back(self):
        return [number for number, fields in self.responses().items()
                if fields == {"outcome": Code.MOVED}]


class SendingAhead(PoolTest):
    async def test_each_response_has_its_times(self):
        async def work(incoming):
            await asyncio.sleep(1)
            return 1 / (incoming.value != "2")

        await self.client.handle("job", work, concurrency=1)
        self.arrive(*map(ahead, range(1, 5)))
        for delay, number in (0.5, 4), (2.3, 3):
            self.loop.call_later(delay, self.arrive, cancel(number))
        await asyncio.sleep(3)
        self.assertEqual(
            {number: tuple(round(fields.get(name, 0) / 1e5) for name in ("run_us", "wait_us"))
             for number, fields in self.responses().items()},
            {1: (10, 0), 2: (10, 10), 3: (3, 20), 4: (0, 5)})
        self.assertNotIn("run_us", self.responses()[4])

    async def test_only_a_request_that_has_not_started_is_recalled(self):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(*map(ahead, range(1, 4)))
        await until(lambda: self.seen)
        self.arrive(recall(1), recall(2), recall(2), recall(9))
        await asyncio.sleep(0.1)
        self.assertEqual((self.answered(), self.handed_back()), ([2], [2]))
        self.arrive(ahead(2))
        self.gate.set()
        await asyncio.sleep(60)
        self.assertEqual((self.seen, self.answered()), ([1, 3, 2], [2, 1, 3, 2]))
        self.assertEqual((self.responses()[1]["outcome"], self.window.held), (Code.OK, 0))

    async def test_a_recall_overtakes_the_backlog(self):
        def work(incoming):
            if incoming.value == "1":
                self.arrive(ahead(3), ahead(4), recall(2), recall(3))
            self.block(incoming)

        await self.client.handle("job", work, concurrency=1)
        self.arrive(ahead(1), ahead(2))
        await until(lambda: 4 in self.answered())
        self.assertEqual((self.seen, self.handed_back()), ([1, 4], [2, 3]))

    async def test_a_short_blocking_job_responds_before_the_next_starts(self):
        sent, link = [], self.node.links[-1]
        link.send = lambda frame, send=link.send: (sent.append(len(self.seen)), send(frame))[1]

        def work(incoming):
            self.seen.append(incoming)
            self.loop.clock.now += 0.001

        await self.client.handle("job", work, concurrency=3)
        self.arrive(*map(ahead, range(1, 5)))
        await until(lambda: 4 in self.answered())
        self.assertLessEqual({1, 2, 3, 4}, set(sent))

    async def check_stop(self, stop):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(ahead(1), ahead(2), request(3))
        await until(lambda: self.seen)
        self.node.is_slow = True
        task = asyncio.create_task(stop())
        await asyncio.sleep(0.1)
        self.arrive(ahead(4))
        await asyncio.sleep(0.1)
        kinds = [each.kind for each in self.node.heard]
        self.assertLess(kinds.index(Kind.UNREGISTER), kinds.index(Kind.RESPONSE))
        self.gate.set()
        await asyncio.sleep(0.1)
        self.arrive(ahead(5))
        await asyncio.sleep(0.1)
        self.assertEqual((self.seen, self.handed_back()), ([1, 3, 5], [2, 4]))
        self.node.say(Kind.DONE, number=self.answered(Kind.UNREGISTER)[0])
        await task

    async def test_unregistering_hands_back_what_waits(self):
        await self.check_stop(lambda: self.client.unhandle("job"))

    async def test_a_shutdown_hands_back_what_waits(self):
        await self.check_stop(self.client.shutdown)


class Occupied(PoolTest):
    async def stubborn(self, incoming):
        """Runs for as many seconds as its number, even if it is cancelled."""
        end = self.loop.time() + int(incoming.value)
        self.seen.append(incoming)
        try:
            await asyncio.sleep(end - self.loop.time())
        except asyncio.CancelledError:
            await asyncio.sleep(end - self.loop.time())

    async def start(self, *messages):
        stop = await self.client.handle("job", self.stubborn, concurrency=2)
        self.arrive(*messages)
        await until(lambda: len(self.seen) == 2)
        self.node.heard.clear()
        return stop

    async def reports(self, node):
        await asyncio.sleep(10)
        found = [wire.decode("registration", each.fields)
                 for each in await self.taken(node, Kind.REGISTER)]
        return [(each.get("occupied", 0), "is_update" in each) for each in found]

    async def test_after_a_failover(self):
        await self.start(request(5), request(6), request(7))
        self.node.is_down = self.nodes[2].is_down = True
        await self.cut(self.node)
        self.assertEqual(await self.reports(self.nodes[1]), [(2, False), (1, True), (0, True)])

    async def test_after_a_move(self):
        await self.start(request(2), request(3))
        await self.drain()
        self.arrive(request(4))
        self.arrive(request(1), node=self.nodes[1])
        self.assertEqual(await self.reports(self.nodes[1]),
                         [(2, False), (3, True), (2, True), (1, True), (0, True)])
        self.end_former()

    async def test_after_a_resumption_only_cancelled_jobs_count(self):
        await self.start(request(5), request(6))
        self.arrive(cancel(5))
        await asyncio.sleep(0.1)
        self.nodes[1].is_down = self.nodes[2].is_down = True
        await self.cut(self.node)
        self.assertEqual(await self.reports(self.node), [(1, True), (0, True)])

    async def test_a_successor_reports_the_jobs_of_its_predecessor(self):
        await (await self.start(request(5), request(6)))()
        await asyncio.sleep(5.5)
        await self.client.handle("job", self.stubborn, concurrency=2)
        self.assertEqual(await self.reports(self.node), [(1, False), (0, True)])


if __name__ == "__main__":
    unittest.main()
