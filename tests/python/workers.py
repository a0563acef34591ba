"""workers.py - handlers that are slow, limited, hang, stop or lose their permission, and requests
with keys and headers, against nodes in this process. A handler blocks by advancing the virtual
clock."""

import asyncio
import unittest

from _client import ClientTest, until

import weft
from weft import wire
from weft.numbers import Code, Kind, Reason, Type


def request(number, timeout_ms=10000, path="job", **more):
    fields = wire.encode("request", {"path": path, "type": Type.STRING, "timeout_ms": timeout_ms,
                                     **more})
    return wire.message(Kind.REQUEST, fields, str(number).encode(), number)


def login(number, timeout_ms=10000):
    fields = wire.encode("authenticate", {"name": "shop", "principal": str(number),
                                          "timeout_ms": timeout_ms})
    return wire.message(Kind.AUTHENTICATE, fields, b"", number)


def cancel(number):
    return wire.message(Kind.CANCEL, b"", b"", number)


class WorkerTest(ClientTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node, self.loop = self.nodes[0], asyncio.get_running_loop()
        self.window, self.gate = self.client._session.window, asyncio.Event()

    def arrive(self, *messages, node=None):
        """Delivers one frame when the client next reads its socket."""
        self.loop.call_later(0, (node or self.node).links[-1].hear,
                             wire.ENVELOPE + b"".join(messages))

    def answered(self, kind=Kind.RESPONSE):
        return [each.correlation for each in self.node.heard if each.kind == kind]

    def block(self, incoming):
        self.seen.append(int(incoming.value))
        self.loop.clock.now += 0.1

    async def gated(self, incoming):
        self.seen.append(int(incoming.value))
        await self.gate.wait()


class BlockingHandlers(WorkerTest):
    async def serve(self, handler):
        await self.client.handle("job", handler)

    async def test_expired_requests_never_start(self):
        left = []
        await self.serve(lambda each: (left.append(each.timeout), self.block(each))[1])
        self.arrive(*(request(n, 250) for n in range(1, 9)), request(9))
        await until(lambda: 9 in self.answered())
        self.assertEqual((self.seen, self.answered()), ([1, 2, 3, 9], [1, 2, 3, 9]))
        self.assertEqual([round(each, 2) for each in left], [0.25, 0.15, 0.05, 9.7])
        self.assertEqual(self.window.held, 0)

    async def test_a_cancel_in_the_socket_is_read_first(self):
        def work(incoming):
            if incoming.value == "1":
                for message in request(3), request(4), cancel(2), cancel(3):
                    self.arrive(message)
            self.block(incoming)

        await self.serve(work)
        self.arrive(request(1), request(2))
        await until(lambda: 4 in self.answered())
        self.assertEqual((self.seen, self.window.held), ([1, 4], 0))

    async def test_each_response_leaves_before_the_next_handler(self):
        delivered = []
        await self.serve(lambda each: (delivered.append(len(self.answered())), self.block(each))[1])
        self.arrive(*map(request, range(1, 121)))
        await asyncio.sleep(30)
        self.assertEqual(delivered, list(range(100)))

    async def test_a_fast_response_does_not_wait_for_the_next_slow_handler(self):
        sent, link = [], self.node.links[-1]
        link.send = lambda frame, send=link.send: (sent.append(len(self.seen)), send(frame))[1]
        await self.serve(lambda each: self.seen.append(2) if each.value == "2" else
                         self.block(each))
        self.arrive(request(1), request(2), request(3))
        await until(lambda: 3 in self.answered())
        self.assertIn(2, sent)

    async def test_waiting_requests_are_dropped_with_their_node(self):
        def work(incoming):
            self.block(incoming)
            self.node.is_down = True
            self.loop.call_soon(self.node.links[-1].cut)

        await self.serve(work)
        self.arrive(request(1), request(2))
        await until(lambda: len(self.opened) == 2)
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.window.held), ([1], 0))

    async def test_waiting_requests_continue_after_a_resumption(self):
        def work(incoming):
            self.block(incoming)
            if incoming.value == "1":
                self.loop.call_soon(self.node.links[-1].cut)

        await self.serve(work)
        self.arrive(*map(request, range(1, 5)))
        await until(lambda: 4 in self.answered())
        self.assertEqual((self.seen, self.window.held), ([1, 2, 3, 4], 0))

    async def test_close_starts_no_waiting_request(self):
        await self.serve(self.block)
        self.arrive(*map(request, range(1, 50)))
        await until(lambda: self.seen)
        started = len(self.seen)
        await self.client.close()
        await asyncio.sleep(1)
        self.assertEqual((len(self.seen), self.window.held), (started, 0))


class BlockingAsyncHandlers(BlockingHandlers):
    async def serve(self, handler):
        async def call(incoming):
            return handler(incoming)

        await self.client.handle("job", call)

    async def test_a_response_leaves_although_other_handlers_have_woken(self):
        sent, link = [], self.node.links[-1]
        link.send = lambda frame, send=link.send: (sent.append(len(self.seen)), send(frame))[1]

        async def work(incoming):
            await self.gate.wait()
            self.block(incoming)

        await self.client.handle("job", work)
        self.arrive(request(1), request(2), request(3))
        await asyncio.sleep(0.1)
        self.gate.set()
        await until(lambda: len(self.answered()) == 3)
        self.assertLessEqual({1, 2, 3}, set(sent))


class Waiting(WorkerTest):
    def update(self):
        return wire.message(Kind.UPDATE, wire.encode("topic_update", {
            "path": "t", "type": Type.STRING, "term": 1, "instance": 1, "n": 1}), b"update")

    async def test_callbacks_keep_their_order(self):
        await self.client.handle("job", self.block)
        await self.watch("t")
        self.arrive(request(1), request(2), self.update(), request(3))
        await until(lambda: len(self.seen) == 4)
        self.assertEqual(self.seen, [1, 2, "update", 3])

    async def test_waiting_messages_survive_a_resumption(self):
        await self.client.handle("job", self.block)
        await self.watch("t")
        self.node.links[-1].hear(wire.ENVELOPE + request(1) + request(2) + self.update())
        await self.cut(self.node)
        await until(lambda: 2 in self.answered())
        self.assertEqual((self.seen, self.window.held), ([1, "update", 2], 0))

    async def test_a_timely_answer_does_not_expire_in_the_backlog(self):
        await self.client.handle("job", self.block)
        self.node.is_slow = True
        call = asyncio.create_task(self.client.request("other", timeout=1))
        await until(lambda: self.node.count(Kind.REQUEST))
        self.arrive(*map(request, range(1, 31)), wire.message(
            Kind.RESPONSE, wire.encode("response", {"outcome": Code.OK, "type": Type.STRING}), b"x",
            self.answered(Kind.REQUEST)[0]))
        self.assertEqual(await call, "x")

    async def test_expired_logins_never_start(self):
        def decide(attempt):
            self.seen.append(int(attempt.principal))
            self.loop.clock.now += 0.1
            return attempt.allow()

        async def decide_later(attempt):
            return decide(attempt)

        for handler in decide, decide_later:
            self.seen.clear()
            self.node.heard.clear()
            stop = await self.client.handle_logins("shop", handler)
            self.arrive(*(login(n, 150) for n in range(1, 5)), login(5))
            await until(lambda: 5 in self.answered(Kind.DECISION))
            self.assertEqual(self.seen, [1, 2, 5])
            await stop()

    async def test_hung_handlers_free_the_window_without_a_cancel(self):
        async def hang(_):
            try:
                await self.gate.wait()
            except asyncio.CancelledError:
                self.seen.append("cancelled")
                await self.gate.wait()

        await self.client.close()
        self.client = self.new_client(window=300)
        await self.client.open()
        self.window = self.client._session.window
        await self.client.handle("job", hang)
        self.arrive(*(request(n, 200) for n in range(1, self.window.messages_max + 1)))
        await until(self.window.is_full)
        self.node.heard.clear()
        await asyncio.sleep(1)
        self.assertTrue(self.node.count(Kind.GRANT))
        self.assertEqual((self.window.held, len(self.seen)), (0, self.window.messages_max))
        self.gate.set()
        await asyncio.sleep(0.1)
        self.assertEqual((self.window.held, self.answered()), (0, []))


class Shutdown(WorkerTest):
    async def begin(self, **options):
        """Begins a shutdown while one request is running."""
        await self.client.handle("job", self.gated)
        self.arrive(request(1))
        await until(lambda: self.seen)
        task = asyncio.create_task(self.client.shutdown(**options))
        await asyncio.sleep(0.1)
        return task

    async def test_it_withdraws_finishes_and_closes(self):
        async def decide(attempt):
            await asyncio.sleep(2)
            return attempt.allow()

        await self.client.handle("direct", print, direct=True)
        await self.client.handle_missing("t", print)
        await self.client.handle_logins("shop", decide)
        self.arrive(login(7))
        task = await self.begin()
        self.assertEqual(self.node.count(Kind.UNREGISTER), 4)
        self.assertEqual(await self.client.request("other", "calls work"), "calls work")
        with self.assertRaises(weft.Error) as refused:
            await self.client.handle("new", print)
        self.assertEqual(refused.exception.code, Code.SESSION_CLOSED)
        self.gate.set()
        self.assertEqual(await asyncio.gather(task, self.client.shutdown()), [True, True])
        self.assertEqual((self.answered(), self.answered(Kind.DECISION)), ([1], [7]))
        self.assertEqual(self.node.count(Kind.GOODBYE), 1)
        self.assertEqual((await self.client.wait_closed()).reason, Reason.CLOSED_BY_CLIENT)
        self.assertTrue(await self.client.shutdown())

    async def test_it_serves_until_the_node_confirms(self):
        await self.client.handle("job", self.block)
        self.node.is_slow = True
        task = asyncio.create_task(self.client.shutdown())
        await asyncio.sleep(1)
        await self.client.unhandle("job")
        self.arrive(request(1), request(2), request(3),
                    wire.message(Kind.DONE, b"", b"", self.answered(Kind.UNREGISTER)[0]))
        self.assertTrue(await task)
        self.assertEqual((self.seen, self.answered()), ([1, 2, 3], [1, 2, 3]))

    async def test_the_limit_cancels_the_rest(self):
        self.assertFalse(await (await self.begin(timeout=1)))
        await until(lambda: self.window.held == 0)
        self.assertEqual((self.answered(), self.client.is_open), ([], False))

    async def test_close_ends_it(self):
        task = await self.begin(timeout=1000)
        await self.client.close()
        self.assertFalse(await asyncio.wait_for(task, 1))

    async def test_a_handler_starts_it(self):
        async def stop(_):
            self.seen.append(asyncio.create_task(self.client.shutdown(1000)))
            await asyncio.sleep(1)

        await self.client.handle("job", stop)
        self.arrive(request(1), request(2))
        await asyncio.wait_for(self.client.wait_closed(), 2)
        self.assertCountEqual(self.answered(), [1, 2])
        self.assertEqual(await asyncio.gather(*self.seen), [True, True])

    async def test_a_handler_that_awaits_it_is_cancelled_at_the_limit(self):
        async def stop(_):
            try:
                await self.client.shutdown(3)
            except asyncio.CancelledError:
                self.seen.append(round(self.loop.time() - began))
                raise

        await self.client.handle("job", stop)
        began, tasks = self.loop.time(), len(asyncio.all_tasks())
        self.client._session.stops.add(lambda: self.seen.append("stopped"))
        self.arrive(request(1))
        await asyncio.sleep(4)
        self.assertCountEqual(self.seen, [3, "stopped"])
        self.assertEqual((self.answered(), self.node.count(Kind.GOODBYE)), ([], 1))
        self.assertLess(len(asyncio.all_tasks()), tasks)

    async def test_it_continues_if_its_call_is_cancelled(self):
        (await self.begin()).cancel()
        self.gate.set()
        await asyncio.wait_for(self.client.wait_closed(), 1)
        self.assertEqual(self.answered(), [1])

    async def test_the_earliest_limit_applies(self):
        task = await self.begin(timeout=1000)
        self.assertEqual(await asyncio.wait_for(asyncio.gather(task, self.client.shutdown(1)), 2),
                         [False, False])

    async def test_it_needs_no_connection(self):
        self.assertTrue(await self.new_client().shutdown())
        await self.client.handle("job", print)
        self.mesh.is_down = True
        self.node.links[-1].cut()
        self.assertTrue(await asyncio.wait_for(self.client.shutdown(), 1))

    async def test_a_response_waits_for_the_resumption(self):
        task = await self.begin()
        self.mesh.is_down = True
        self.node.links[-1].cut()
        self.gate.set()
        await asyncio.sleep(0.02)
        self.nodes[1].is_down = self.nodes[2].is_down = True
        self.mesh.is_down = False
        self.assertTrue(await task)
        self.assertEqual(self.answered(), [1])

    async def test_a_response_that_is_lost_with_the_connection_is_resent(self):
        task, link = await self.begin(), self.node.links[-1]
        link.send = lambda _: self.loop.call_soon(link.cut) is not None
        self.node.handshake_s = 0.05
        self.nodes[1].is_down = self.nodes[2].is_down = True
        self.gate.set()
        self.assertTrue(await task)
        self.assertEqual(self.answered(), [1])

    async def test_a_move_restores_no_handler(self):
        task = await self.begin()
        await self.drain()
        self.gate.set()
        await until(self.answered)
        self.end_former()
        self.assertTrue(await task)
        self.assertEqual(sum(node.count(Kind.REGISTER) for node in self.nodes), 1)

    async def test_work_that_is_lost_with_its_node_has_not_finished(self):
        task = await self.begin()
        self.node.is_down = True
        self.node.links[-1].cut()
        self.assertFalse(await task)

    async def test_it_ends_a_pending_registration(self):
        self.node.is_slow = True
        pending = asyncio.create_task(self.client.handle("job", print))
        await asyncio.sleep(0.1)
        self.node.is_slow = False
        self.assertTrue(await self.client.shutdown())
        with self.assertRaises(weft.Error):
            await pending


class Withdrawal(WorkerTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.stop = await self.client.handle("job", self.block)
        self.node.heard.clear()
        self.withdraw()

    def withdraw(self):
        self.node.say(Kind.UNREGISTER, "registration", kind=1, path="job")

    async def attempt(self):
        async with asyncio.timeout(10):
            while not self.node.count(Kind.REGISTER):
                await asyncio.sleep(0.02)
        return (await self.taken(self.node, Kind.REGISTER))[0].correlation

    async def test_it_is_retried_quietly_with_backoff(self):
        self.node.is_slow = True
        for least, most in (1, 1.3), (2, 2.6), (4, 5.1), (4, 5.1):
            began = self.loop.time()
            number = await self.attempt()
            self.assertTrue(least - 0.01 <= self.loop.time() - began <= most)
            self.node.say(Kind.ERROR, "client_error", number=number, code=Code.ACCESS_DENIED)
        self.node.say(Kind.DONE, number=await self.attempt())
        await asyncio.sleep(20)
        self.assertEqual((self.node.count(Kind.REGISTER), len(self.ended)), (0, 1))
        self.withdraw()
        self.assertEqual(self.ended, [weft.Withdrawn("handler", "job")] * 2)

    async def test_a_withdrawal_may_overtake_the_confirmation(self):
        self.node.is_slow = True
        number = await self.attempt()
        self.withdraw()
        self.node.say(Kind.DONE, number=number)
        await self.attempt()
        self.assertEqual(len(self.ended), 1)

    async def test_unregistering_ends_the_attempts(self):
        await self.stop()
        await asyncio.sleep(20)
        self.assertEqual(self.node.count(Kind.REGISTER), 0)

    async def test_the_program_replaces_a_restored_handler(self):
        for is_in_flight in False, True:
            self.node.is_slow = is_in_flight
            await self.attempt()
            self.node.is_slow = False
            self.node.heard.clear()
            await self.client.handle("job", lambda _: "new")
            await self.stop()  # belongs to the replaced one
            self.arrive(request(1))
            await asyncio.sleep(20)
            heard = [each for each in self.node.heard if each.kind > Kind.GOODBYE]
            self.assertEqual([(each.kind, each.body) for each in heard], [
                (Kind.UNREGISTER, b""), (Kind.REGISTER, b""), (Kind.RESPONSE, b"new")])
            with self.assertRaises(weft.Error):
                await self.client.handle("job", print)
            self.node.heard.clear()
            self.withdraw()


class Concurrency(WorkerTest):
    def outcomes(self, node=None):
        return [(each.correlation, wire.decode("response", each.fields)["outcome"])
                for each in (node or self.node).heard if each.kind == Kind.RESPONSE]

    async def stubborn(self, incoming):
        """Ignores its cancellation."""
        try:
            await self.gated(incoming)
        except asyncio.CancelledError:
            await self.gate.wait()

    async def test_the_options_are_registered(self):
        await self.client.handle("job", print, concurrency=3, is_sticky=True)
        await self.client.handle("job", print, concurrency=4, direct=True)
        await self.client.handle_logins("shop", print, concurrency=65535)
        self.assertEqual([wire.decode("registration", each.fields)
                          for each in await self.taken(self.node, Kind.REGISTER)], [
            {"kind": 1, "path": "job", "concurrency": 3, "is_sticky": True, "hands_back": True},
            {"kind": 4, "path": "job"}, {"kind": 2, "path": "shop", "concurrency": 65535}])

    async def test_invalid_options_are_refused(self):
        calls = [register("job", print, concurrency=bad) for bad in (-1, 65536, 1.5, "2", True)
                 for register in (self.client.handle, self.client.handle_logins)]
        for call in *calls, self.client.handle("job", print, direct=True, is_sticky=True):
            with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT: (concurrency|sticky)"):
                await call

    async def test_the_rest_waits_in_order_without_blocking_other_paths(self):
        left = []
        await self.client.handle("job", lambda each: (
            left.append(round(each.timeout)), asyncio.ensure_future(self.gated(each)))[1],
            concurrency=2)
        await self.client.handle("other", lambda _: "x", concurrency=1)
        self.arrive(*map(request, range(1, 6)), request(6, path="other"))
        await asyncio.sleep(2)
        self.assertEqual((self.seen, self.answered(), left), ([1, 2], [6], [10, 10]))
        self.gate.set()
        await asyncio.sleep(0.1)
        self.assertEqual((self.seen, self.answered()), ([1, 2, 3, 4, 5], [6, 1, 2, 3, 4, 5]))
        self.assertEqual((left, self.window.held), ([10, 10, 8, 8, 8], 0))

    async def test_direct_requests_are_limited(self):
        await self.client.handle("job", self.gated, direct=True, concurrency=1)
        self.arrive(*(request(n, to=self.client.session) for n in (1, 2)))
        await asyncio.sleep(1)
        self.assertEqual(self.seen, [1])
        self.gate.set()
        await until(lambda: self.answered() == [1, 2])

    async def test_cancelled_and_expired_requests_are_answered_once(self):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1), request(2), request(3, 300), request(4), request(5), cancel(5))
        await asyncio.sleep(0.1)
        self.arrive(cancel(2), cancel(2))
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.answered()), ([1], [5, 2, 3]))
        self.arrive(cancel(1), cancel(3))
        await until(lambda: 4 in self.seen)
        self.gate.set()
        await asyncio.sleep(60)
        self.assertEqual(self.outcomes(),
                         [(n, Code.HANDLER_ERROR) for n in (5, 2, 3, 1)] + [(4, Code.OK)])
        self.assertEqual((self.seen, self.window.held), ([1, 4], 0))

    async def test_requests_that_end_behind_a_blocking_handler_are_answered(self):
        await self.client.handle("job", self.block, concurrency=1)
        await self.client.handle("other", self.block)
        self.arrive(request(1, path="other"), request(2, 20), request(3), cancel(3), request(4),
                    request(5, 150), request(6))
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.window.held), ([1, 4, 6], 0))
        self.assertCountEqual(self.answered(), range(1, 7))

    async def test_a_cancelled_handler_keeps_its_slot_until_it_returns(self):
        await self.client.handle("job", self.stubborn, concurrency=1)
        self.arrive(request(1, 500), request(2))
        await asyncio.sleep(5)
        self.assertEqual((self.seen, self.answered()), ([1], []))
        self.gate.set()
        await until(lambda: self.answered() == [1, 2])

    async def test_a_hung_handler_loses_its_slot_after_30_s(self):
        await self.client.handle("job", self.stubborn, concurrency=2)
        self.arrive(request(1, 1000), *(request(n, 100000) for n in (2, 3, 4)))
        await asyncio.sleep(1)
        self.arrive(cancel(2))
        await asyncio.sleep(29.5)
        self.assertEqual((self.seen, self.answered()), ([1, 2], []))
        await asyncio.sleep(0.55)
        self.assertEqual((self.seen, sorted(self.answered())), ([1, 2, 3, 4], [1, 2]))
        self.gate.set()
        await asyncio.sleep(1)
        self.assertEqual((sorted(self.answered()), self.window.held), ([1, 2, 3, 4], 0))

    async def test_an_unregistered_handler_answers_and_its_successor_shares_the_slots(self):
        stop = await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1), request(2))
        await until(lambda: self.seen)
        await stop()
        self.arrive(request(3))
        await until(self.answered)
        await self.client.handle("job", self.gated, concurrency=2)
        self.arrive(request(4))
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.outcomes()), ([1, 2], [(3, Code.REJECTED)]))
        self.gate.set()
        await until(lambda: self.answered() == [3, 1, 2, 4])

    async def test_the_limit_covers_both_nodes_of_a_move(self):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1))
        await self.drain()
        self.arrive(request(2), node=self.nodes[1])
        await asyncio.sleep(1)
        self.assertEqual(self.seen, [1])
        self.gate.set()
        await until(lambda: self.outcomes(self.nodes[1]) == [(2, Code.OK)])
        self.assertEqual(self.answered(), [1])
        self.end_former()

    async def lose_connection(self):
        """Frees the slot while a request waits for it and no node can be reached."""
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1), request(2))
        await until(lambda: self.seen)
        self.mesh.is_down = True
        self.node.links[-1].cut()
        self.gate.set()
        await asyncio.sleep(0.02)
        self.assertEqual(self.seen, [1])
        self.mesh.is_down = False

    async def test_waiting_requests_continue_after_a_resumption(self):
        await self.lose_connection()
        self.nodes[1].is_down = self.nodes[2].is_down = True
        await until(lambda: self.answered() == [1, 2])

    async def test_another_node_gets_no_answers_for_the_lost_one(self):
        await self.lose_connection()
        self.node.is_down = self.nodes[2].is_down = True
        await until(lambda: len(self.opened) == 2)
        self.arrive(request(7), node=self.nodes[1])
        await asyncio.sleep(40)
        self.assertEqual((self.seen, self.outcomes(self.nodes[1])), ([1, 7], [(7, Code.OK)]))

    async def test_shutdown_finishes_the_waiting_requests(self):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1), request(2))
        await until(lambda: self.seen)
        self.loop.call_later(1, self.gate.set)
        self.assertTrue(await self.client.shutdown())
        self.assertEqual(self.outcomes(), [(1, Code.OK), (2, Code.OK)])

    async def test_close_starts_and_answers_nothing(self):
        await self.client.handle("job", self.gated, concurrency=1)
        self.arrive(request(1), request(2))
        await until(lambda: self.seen)
        await self.client.close()
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.answered(), self.window.held), ([1], [], 0))

    async def test_logins_are_limited_and_all_are_answered(self):
        async def decide(attempt):
            self.seen.append(int(attempt.principal))
            await self.gate.wait()
            return attempt.allow()

        await self.client.handle_logins("shop", decide, concurrency=1)
        self.arrive(login(1, 1100), login(2, 300), login(3))
        await asyncio.sleep(1)
        self.assertEqual((self.seen, self.answered(Kind.DECISION)), ([1], [2]))
        await asyncio.sleep(0.12)  # the node's timer has precedence
        self.assertEqual((self.seen, self.answered(Kind.DECISION)), ([1, 3], [2]))
        await asyncio.sleep(1)
        self.gate.set()
        await asyncio.sleep(60)
        self.assertEqual([(each.correlation, wire.decode("decision", each.fields))
                          for each in await self.taken(self.node, Kind.DECISION)], [
            (2, {"code": 2, "retry": 1}), (1, {"code": 2, "retry": 1}), (3, {"code": 1})])


class KeysAndHeaders(WorkerTest):
    PAIRS = ("trace", "é"), ("twice", "1"), ("twice", "")
    ENCODED = wire.groups_encode("emit_header", ({"name": n, "value": v} for n, v in PAIRS))

    async def sent(self, call):
        """Starts a call. Returns its task, and the correlation and fields of its request."""
        self.node.is_slow = True
        task = asyncio.create_task(call)
        message, = await self.taken(self.node, Kind.REQUEST)
        return task, message.correlation, wire.decode("request", message.fields)

    async def response_of(self, handler):
        stop = await self.client.handle("job", handler)
        self.arrive(request(1, affinity_used="key", headers=self.ENCODED))
        message, = await self.taken(self.node, Kind.RESPONSE)
        await stop()
        return wire.decode("response", message.fields)

    async def test_a_caller_sends_and_receives_them(self):
        for call, expected in ((self.client.request, b"x"),
                               (self.client.call, weft.Response(b"x", self.PAIRS))):
            task, number, fields = await self.sent(call("job", affinity="key", headers=self.PAIRS))
            self.assertEqual((fields["affinity"], fields["headers"]), ("key", self.ENCODED))
            self.node.say(Kind.RESPONSE, "response", b"x", number, outcome=Code.OK,
                          type=Type.BINARY, headers=self.ENCODED)
            self.assertEqual(await task, expected)

    async def test_a_rejection_has_its_headers(self):
        task, number, fields = await self.sent(self.client.request("job", affinity=""))
        self.assertFalse({"affinity", "headers"} & set(fields))
        self.node.say(Kind.RESPONSE, "response", b"", number, outcome=Code.REJECTED,
                      headers=self.ENCODED)
        with self.assertRaises(weft.Error) as refused:
            await task
        self.assertEqual(refused.exception.headers, self.PAIRS)

    async def test_parts_have_headers(self):
        task, number, fields = await self.sent(
            self.client.request_matching("all", "job", headers=self.PAIRS))
        self.assertEqual(fields["headers"], self.ENCODED)
        self.node.say(Kind.PART, "part", b"", number, session=self.client.session,
                      outcome=Code.REJECTED, headers=self.ENCODED)
        self.node.say(Kind.RESPONSE, "response", b"", number, outcome=Code.OK)
        self.assertEqual((await task).parts[0].headers, self.PAIRS)

    async def test_invalid_ones_are_not_sent(self):
        for options, text in (
                ({"affinity": 0}, "affinity is 0"), ({"affinity": "é" * 129}, "258 bytes"),
                ({"affinity": "k", "to": self.client.session}, "combined"),
                ({"headers": {"WeFt-x": ""}}, "reserved"), ({"headers": {"a": 1}}, "strings"),
                ({"headers": {":correlation": b"x"}}, "reserved"),
                ({"headers": {"a": "x" * 32768}}, "LIMIT_REACHED")):
            with self.assertRaisesRegex(weft.Error, text) as refused:
                await self.client.call("job", **options)
            self.assertFalse(refused.exception.may_have_run)
        self.assertEqual(await self.taken(self.node, Kind.REQUEST), [])

    async def test_a_handler_reads_and_sets_them(self):
        def echo(incoming):
            self.seen.append(incoming.affinity)
            incoming.response_headers = incoming.headers
            if error is not None:
                raise error

        async def echo_later(incoming):
            echo(incoming)

        for error, code in ((None, Code.OK), (weft.Reject("no"), Code.REJECTED),
                            (KeyError(), Code.HANDLER_ERROR)):
            for handler in echo, echo_later:
                fields = await self.response_of(handler)
                self.assertEqual((fields["outcome"], fields["headers"]), (code, self.ENCODED))
        self.assertEqual(self.seen, ["key"] * 6)

    async def test_invalid_response_headers_fail_the_handler(self):
        def work(incoming):
            incoming.response_headers["weft-x"] = "1"
            if rejects:
                raise weft.Reject("no")

        for rejects in False, True:
            fields = await self.response_of(work)
            self.assertEqual((fields["outcome"], "headers" in fields), (Code.HANDLER_ERROR, False))
            self.assertEqual(fields["message"], "the handler failed; see its log")


class Shares(WorkerTest):
    async def registered(self, node):
        rows = [wire.decode("registration", each.fields)
                for each in await self.taken(node, Kind.REGISTER)]
        return [(row.get("has_share"), row.get("share"), row.get("version")) for row in rows]

    async def test_a_share_and_a_version_are_registered_at_every_node(self):
        await self.client.handle("a", self.gated, share=0.1, version="2.1")
        await self.client.handle("b", self.gated, share=0, concurrency=2)
        await self.client.handle("c", self.gated, share=1e-9)
        await self.client.handle("d", self.gated)
        expected = [(True, 1000, "2.1"), (True, None, None), (True, 1, None), (None, None, None)]
        self.assertEqual(await self.registered(self.node), expected)
        await self.drain()
        self.assertEqual(await self.registered(self.nodes[1]), expected)
        self.end_former()

    async def test_invalid_ones_are_refused(self):
        for options, text in [
                ({"share": 10}, "write 0.1 for 10%"), ({"share": "10%"}, "such as 0.1"),
                ({"share": -0.1}, "from 0 to 1"), ({"share": float("nan")}, "from 0 to 1"),
                ({"share": True}, "from 0 to 1"), ({"version": "v" * 65}, "can have 64"),
                ({"version": 2}, "must be a text"), ({"share": 0, "direct": True}, "direct"),
                ({"version": "2", "direct": True}, "direct")]:
            with self.assertRaisesRegex(weft.Error, f"INVALID_ARGUMENT: .*{text}"):
                await self.client.handle("job", self.gated, **options)
        self.assertEqual(self.node.count(Kind.REGISTER), 0)


if __name__ == "__main__":
    unittest.main()
