"""costs.py - what the fast paths promise: few writes, few calls, no shared buffers, and the same
results as the general code. The tests count, and never measure time."""

import asyncio
import contextvars
import gc
import json
import random
import struct
import sys
import time
import tracemalloc
import unittest
from unittest import mock

from _client import ClientTest, until

import weft
from weft import backlog, preemption, wire
from weft.credit import Credit, Window
from weft.emit_fields import PlainDeliveries
from weft.numbers import Code, Kind, Type
from weft.values import value_decode, value_encode

USER = contextvars.ContextVar("user", default="nobody")


def request(number, body=b"", path="job", timeout_ms=10000):
    fields = wire.encode("request", {"path": path, "type": Type.BINARY, "timeout_ms": timeout_ms})
    return wire.message(Kind.REQUEST, fields, body, number)


def delivery(path, body=b""):
    return wire.message(Kind.DELIVER, wire.encode("emit_delivery", {
        "path": path, "type": Type.BINARY, "origin": 7, "seq": 1}), body)


def update(path, n, body=b""):
    return wire.message(Kind.UPDATE, wire.encode("topic_update", {
        "path": path, "type": Type.BINARY, "term": 1, "instance": 1, "n": n}), body)


async def echo(incoming):
    return incoming.value


class CostTest(ClientTest):
    """`writes` has the kinds of the messages in each frame that the client has sent."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node, self.loop, self.writes = self.nodes[0], asyncio.get_running_loop(), []
        self.loop.set_debug(False)  # it records a stack for each task
        self.link = self.node.links[-1]
        send = self.link.send

        def record(frame):
            self.writes.append([message.kind for message in wire.messages(frame)])
            return send(frame)

        self.link.send = record

    async def arrive(self, *messages):
        """Delivers a frame outside any task, as a socket does, and waits for its effects."""
        self.writes.clear()
        self.loop.call_soon(self.link.hear, wire.ENVELOPE + b"".join(messages))
        await asyncio.sleep(0.001)


class Writes(CostTest):
    async def test_a_loop_that_awaits_each_emit(self):
        await self.client.emit("feed", b"the first one yields to the loop")
        await asyncio.sleep(0)
        self.writes.clear()
        for number in range(500):
            await self.client.emit(f"feed/{number}", bytes(64))
        await asyncio.sleep(0)
        self.assertEqual(self.writes, [[Kind.EMIT] * 500])

    async def test_concurrent_calls(self):
        await asyncio.gather(*(self.client.request(f"orders/{number}") for number in range(20)),
                             *(self.client.set(f"t/{number}", "x") for number in range(20)))
        self.assertEqual(self.writes, [[Kind.REQUEST] * 20 + [Kind.SET] * 20])

    async def test_responses_and_their_grant(self):
        for handler in echo, lambda incoming: incoming.value:
            stop = await self.client.handle("job", handler)
            await self.arrive(*map(request, range(1, 1001)))
            self.assertEqual(self.writes, [[Kind.RESPONSE] * 1000 + [Kind.GRANT]])
            await stop()

    async def test_frames_of_one_turn_share_a_grant(self):
        await self.client.subscribe("feed", self.seen.append, emitted=True)
        self.writes.clear()
        for _ in range(5):
            self.link.hear(wire.ENVELOPE + delivery("feed") * 100)
        await asyncio.sleep(0.001)
        self.assertEqual((len(self.seen), self.writes), (500, [[Kind.GRANT]]))

    async def test_the_next_request_carries_the_grant(self):
        for _ in range(3):
            await self.client.request("job", bytes(100000))
        self.assertEqual(self.writes, [[Kind.REQUEST]] + [[Kind.REQUEST, Kind.GRANT]] * 2)

    async def test_large_requests_of_any_sizes_share_a_buffer(self):
        values = [random.randbytes(size) for size in (300000, 900000, 20000, 400000, 9, 200000)]
        self.assertEqual(await asyncio.gather(*(self.client.request("job", value)
                                                for value in values)), values)

    async def test_a_large_request_is_sent_again_whole(self):
        value = random.randbytes(100000)
        self.link.send = lambda _: self.loop.call_soon(self.link.cut) is not None
        self.assertEqual(await self.client.request("job", value), value)
        self.assertEqual(self.client._session.here.outbox.bytes, 0)


class Handlers(CostTest):
    async def test_each_has_its_own_task_and_context(self):
        async def handler(incoming):
            self.seen.append((asyncio.current_task(), USER.get()))
            USER.set(incoming.value)
            if incoming.value == b"wait":
                await asyncio.sleep(0)
            return [USER.get() == incoming.value, (asyncio.current_task(), "nobody") in self.seen]

        await self.client.handle("job", handler)
        await self.arrive(*(request(number, (b"wait", b"go")[number % 2]) for number in range(4)))
        self.assertEqual(len({task for task, _ in self.seen} - {None}), 4)
        self.assertTrue(all(task.done() for task, _ in self.seen))
        self.assertEqual([each.body for each in await self.taken(self.node, Kind.RESPONSE)],
                         [b"[true, true]"] * 4)
        self.assertEqual((self.client._session.window.held, self.client._at_work), (0, {}))

    async def test_one_that_never_waits_ends_before_the_next_request(self):
        async def handler(_):
            self.seen.append(len(self.client._at_work))

        await self.client.handle("job", handler)
        await self.arrive(*map(request, range(1, 4)))
        self.assertEqual(self.seen, [1, 1, 1])

    async def test_a_timeout_from_its_first_step(self):
        async def handler(_):
            try:
                async with asyncio.timeout(1):
                    await asyncio.sleep(5)
            except TimeoutError:
                return "timed out"

        await self.client.handle("job", handler)
        await self.arrive(request(1))
        self.assertEqual(self.client._session.window.held, 1)
        await asyncio.sleep(2)
        self.assertEqual(self.node.heard[-1].body, b"timed out")

    async def test_a_cancel_in_the_frame_of_its_request(self):
        async def handler(_):
            try:
                await asyncio.sleep(5)
            except asyncio.CancelledError:
                self.seen.append(asyncio.current_task().cancelling())
                raise

        await self.client.handle("job", handler)
        await self.arrive(request(1), wire.message(Kind.CANCEL, correlation=1))
        self.assertEqual((self.seen, self.client._session.window.held), ([1], 0))
        self.assertEqual(self.node.count(Kind.RESPONSE), 0)

    async def test_the_program_s_task_factory_makes_its_task(self):
        def factory(loop, coroutine, **options):
            self.seen.append(coroutine)
            return asyncio.Task(coroutine, loop=loop, **options)

        await self.client.handle("job", echo)
        self.loop.set_task_factory(factory)
        await self.arrive(request(1))
        self.assertEqual((len(self.seen), self.writes), (1, [[Kind.RESPONSE]]))

    async def test_requests_do_not_share_their_properties(self):
        await self.client.handle("job", lambda incoming: self.seen.append(
            incoming.properties.pop("tier")))
        for number in 1, 2:
            self.node.say(Kind.REQUEST, "request", b"", number, path="job", type=Type.STRING,
                          properties=wire.properties_encode({"tier": "gold"}))
        self.assertEqual(self.seen, ["gold", "gold"])


class Buffers(CostTest):
    async def test_programs_receive_bytes_of_their_own(self):
        def take(incoming):
            self.seen.append(incoming.value)

        await self.client.handle("job", take)
        await self.client.subscribe("topic", take)
        await self.client.subscribe("feed", take, emitted=True)
        self.node.is_slow = True
        call = asyncio.create_task(self.client.request("job"))
        await until(lambda: self.node.count(Kind.REQUEST))
        value = random.randbytes(20000)
        buffer = bytearray(wire.ENVELOPE + request(1, value) + update("topic", 1, value) +
                           delivery("feed", value) + wire.message(
                               Kind.RESPONSES,
                               wire.encode("response", {"outcome": Code.OK, "type": Type.BINARY}),
                               struct.pack("<I", len(value)) + value,
                               self.node.heard[-1].correlation))
        self.link.hear(memoryview(buffer))
        buffer[:] = bytes(len(buffer))
        self.assertEqual([(type(each), each) for each in (*self.seen, await call)],
                         [(bytes, value)] * 4)

    async def test_a_payload_is_copied_once(self):
        value = bytes(900000)
        frame = memoryview(wire.ENVELOPE + delivery("feed", value))
        await self.client.subscribe("feed", self.seen.append, emitted=True)
        send, self.link.send = self.link.send, lambda _: True
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        await self.client.emit("feed", value)
        await asyncio.sleep(0)
        self.assertLess(tracemalloc.get_traced_memory()[1], 1.5 * len(value))
        tracemalloc.clear_traces()
        self.link.hear(frame)
        self.assertLess(tracemalloc.get_traced_memory()[1], 1.5 * len(value))
        self.link.send = send


class Growth(CostTest):
    async def count_calls(self, work):
        """Returns how many functions are called, in Python or C, until the coroutine ends."""
        events = []
        gc.collect()
        sys.setprofile(lambda *_: events.append(None))
        try:
            await work
        finally:
            sys.setprofile(None)
        return len(events)

    async def test_other_subscriptions_add_no_work(self):
        async def subscribe(numbers, is_emitted):
            await asyncio.gather(*(self.client.subscribe(
                f"{is_emitted}/{number}/+/x", len_of_value, emitted=is_emitted)
                for number in numbers))

        def len_of_value(incoming):
            self.seen.append(len(incoming.value))

        for is_emitted in False, True:
            costs = []
            for first, end in (0, 40), (40, 1000):
                await subscribe(range(first, end - 40), is_emitted)
                paths = [f"{is_emitted}/{number}/{end}/x" for number in range(40)]
                frame = [delivery(path) if is_emitted else update(path, 1) for path in paths]
                costs.append((await self.count_calls(subscribe(range(end - 40, end), is_emitted)),
                              await self.count_calls(self.arrive(*frame))))
            for few, many in zip(*costs):
                self.assertLess(many, 1.2 * few)
        self.assertEqual(len(self.seen), 160)

    async def test_changing_paths_cost_what_one_does_and_leave_nothing_behind(self):
        async def exchange(paths):
            await asyncio.gather(*map(self.client.request, paths))
            await self.arrive(*(request(at, path=path) for at, path in enumerate(paths)))
            self.node.heard.clear()
            self.client._session.here.outbox.acknowledge(1 << 60)

        await self.client.handle("orders", echo)
        await exchange(["orders/0"] * 200)
        fixed = await self.count_calls(exchange(["orders/0"] * 200))
        changing = await self.count_calls(exchange([f"orders/{at}" for at in range(200)]))
        self.assertLess(changing, 1.02 * fixed)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        await exchange([f"orders/{at}".ljust(200, "x") for at in range(500)])
        gc.collect()
        kept = tracemalloc.take_snapshot().traces
        self.assertLess(sum(200 < trace.size < 400 for trace in kept), 50)


class Shortcuts(unittest.TestCase):
    """Each gives the result of the general code."""

    def test_json(self):
        for value in ({"é\n": [1, 2.5, None, True, (1,)], 5: {}}, [], None, 1 << 70):
            self.assertEqual(value_encode(weft.Json(value))[1].decode(),
                             json.dumps(value, ensure_ascii=False))
        cycle, shared = [], [1]
        cycle.append({"a": cycle})
        for value, why in ((cycle, "Circular"), ({"a": float("inf")}, "not JSON compliant"),
                           ({(1,): 1}, "keys must be"), ({"a": {1}}, "not JSON serializable"),
                           ({"a": "\ud800"}, "surrogates")):
            self.assertRaisesRegex(weft.Error, why, value_encode, value)
        self.assertEqual(value_encode([shared, shared])[1], b"[[1], [1]]")
        for text in b'{"a":[1]}', b" 1", b"1\n", '"é"'.encode(), b"\xef\xbb\xbf1":
            self.assertEqual(value_decode(Type.JSON, text), json.loads(text))
        for text in b"", b"1 2", b"{}x", b'"\xff"', b"[" * 100000:
            self.assertEqual(value_decode(Type.JSON, text), text)

    def test_plain_deliveries(self):
        dice, decode = random.Random(1), PlainDeliveries().decode
        for _ in range(3000):
            fields = {"path": "p" * dice.choice((1, 251, 252, 254, 300)), "type": Type.JSON,
                      "origin": dice.choice((0, 5, 1 << 8, 1 << 16, 1 << 60)),
                      "seq": dice.getrandbits(dice.randrange(65))}
            data = bytearray(wire.encode("emit_delivery", fields))
            self.assertEqual(decode(bytes(data))[:2], (fields["path"], Type.JSON))
            other = dice.choice(("position", "is_replay", "is_retained", "is_group", "ttl_ms"))
            self.assertIsNone(decode(wire.encode("emit_delivery", {**fields, other: 1})))
            data[dice.randrange(-min(len(data), 24), 3)] = dice.randrange(256)
            data = (data + dice.randbytes(8))[:len(data) + dice.choice((0, 0, 0, -3, -1, 1, 4))]
            if (plain := decode(bytes(data))) is not None:
                decoded = wire.decode("emit_delivery", bytes(data))
                self.assertEqual(plain[:2], (decoded.pop("path"), decoded.pop("type")))
                self.assertLessEqual(set(decoded), {"origin", "seq"})

    def test_no_grant_is_overlooked(self):
        dice = random.Random(1)
        for size in 1, 100, 300, 1024, 5000:
            credit = Credit(window := Window(size, 1000 * size))
            for _ in range(3000):
                window.held = dice.choice((0, dice.randrange(2 * size)))
                window.held_bytes = dice.choice((0, dice.randrange(2000 * size)))
                credit.took(dice.choice((1, 1000, 30000)))
                may_be_due = credit.may_be_due()
                self.assertTrue(credit.grant(dice.random() < 0.5) is None or may_be_due)


@unittest.skipUnless(sys.platform == "linux", "needs the resource usage of a thread")
class Preemption(unittest.IsolatedAsyncioTestCase):
    async def test_only_a_blocked_slice_makes_responses_leave_singly(self):
        before = mock.Mock(ru_utime=1, ru_stime=1, ru_nivcsw=5, ru_nvcsw=5)
        for cpu_s, preemptions, sleeps, singly in ((0.001, 1, 0, False), (0.001, 1, 1, True),
                                                   (0.1, 1, 0, True), (0.001, 0, 0, True)):
            after = mock.Mock(ru_utime=1 + cpu_s, ru_stime=1, ru_nivcsw=5 + preemptions,
                              ru_nvcsw=5 + sleeps)
            queue = backlog.Backlog(Window(1, 1), lambda: None)
            with mock.patch.object(preemption.resource, "getrusage", side_effect=[before, after]):
                with mock.patch.object(backlog, "SLICE_S", 60):
                    self.assertTrue(queue.may_start() and queue.may_start())
                time.sleep(2 * backlog.BLOCKED_S)
                await asyncio.sleep(0)
            self.assertEqual(queue.eager_replies > 0, singly)


if __name__ == "__main__":
    unittest.main()
