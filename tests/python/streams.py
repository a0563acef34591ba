"""streams.py - streamed responses between two clients, through a node in this process. A generator
blocks by advancing the virtual clock."""

import asyncio
import contextlib
import gc
import itertools
import logging
import pickle
import unittest

from _client import until
from _clock import VirtualTimeTest
from _node import Mesh
from _relay import Relay

import weft
from weft import wire
from weft.numbers import Code, Kind, Type


async def read(stream):
    """Returns the pieces, and the error or None."""
    pieces = []
    try:
        async for piece in stream:
            pieces.append(piece)
    except weft.Error as why:
        return pieces, why
    return pieces, None


class StreamTest(VirtualTimeTest):
    """`open` counts the generators that have begun and not ended, and `made` their pieces."""

    caller_options, worker_options = {}, {}

    async def asyncSetUp(self):
        self.loop = asyncio.get_running_loop()
        self.loop.set_debug(False)  # its tracebacks cost most of the time
        self.loop.set_exception_handler(lambda _, context: self.unhandled.append(context))
        self.unhandled = []
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)
        await self.enterAsyncContext(self.pair())

    @contextlib.asynccontextmanager
    async def pair(self):
        with Mesh(2) as self.mesh:
            self.node, self.open, self.made = Relay(self.mesh), 0, 0
            node, address = self.node, self.node.address
            async with weft.Client(address, **self.worker_options) as self.worker, \
                    weft.Client(address, **self.caller_options) as self.caller:
                yield
        self.assertEqual((node.faults, self.unhandled), ([], []))

    def numbers(self, request):
        """Yields as many pieces as the request says, or endlessly."""
        self.open += 1
        try:
            for self.made in range(1, request.value + 1) if request.value else itertools.count(1):
                yield self.made
        finally:
            self.open -= 1

    async def slow_numbers(self, request):
        with contextlib.closing(self.numbers(request)) as numbers:
            for number in numbers:
                yield number
                if number % 3 == 0:
                    await asyncio.sleep(0.01)

    async def served(self, handler, value=0, **options):
        """Registers the handler, and returns a stream from it."""
        await self.worker.handle("job", handler)
        return self.caller.stream("job", value, **options)

    def batches(self):
        return [len(wire.stream_pieces(each.body)) for each in self.node.heard
                if each.kind == Kind.STREAM_DATA]

    def assert_cut(self, result, pieces, code, text=""):
        got, why = result
        self.assertEqual((got, why.code, why.incomplete, why.may_have_run),
                         (pieces, code, True, True))
        self.assertRegex(why.text, f"^the stream is incomplete after {len(pieces)} pieces: {text}")


class Pieces(StreamTest):
    async def test_every_kind_of_iterator_is_a_stream(self):
        values = ["a", b"", b"b", 1, 2.5, {"c": [1]}, None, "x" * 100_000, ""]

        async def generate(_):
            for value in values:
                yield value

        async def returns(request):
            return generate(request)

        class Iterable:
            def __aiter__(self):
                return generate(None)

        for at, handler in enumerate([generate, returns, lambda _: (each for each in values),
                                      lambda _: iter(values), lambda _: Iterable()]):
            for concurrency in 0, 1:
                await self.worker.handle(f"{at}/{concurrency}", handler, concurrency=concurrency)
                self.assertEqual(await read(self.caller.stream(f"{at}/{concurrency}")),
                                 (values, None))

    async def test_a_plain_response_is_one_piece(self):
        self.assertEqual(await read(await self.served(lambda _: [1, 2])), ([[1, 2]], None))

    async def test_a_stream_may_be_empty(self):
        self.assertEqual(await read(await self.served(lambda _: iter(()))), ([], None))

    async def test_a_plain_request_gets_an_error(self):
        await self.worker.handle("job", self.numbers)
        with self.assertRaises(weft.Error) as caught:
            await self.caller.request("job", 1)
        self.assertEqual((caught.exception.code, caught.exception.text, self.made), (
            Code.HANDLER_ERROR, "the handler of job streams its response; call it with stream() "
            "instead of request()", 0))

    async def test_options_reach_the_wire(self):
        await read(await self.served(self.numbers, 1, to=self.worker.session, timeout=2, window=99,
                                     total_timeout=7, is_idempotent=True, headers={"a": "b"}))
        sent, = [wire.decode("request", each.fields) for each in self.node.heard
                 if each.kind == Kind.REQUEST]
        self.assertEqual([sent[name] for name in ("to", "timeout_ms", "window", "total_ms")],
                         [self.worker.session, 2000, 99, 7000])
        self.assertTrue(sent["is_idempotent"] and sent["headers"])

    async def test_invalid_options_are_named(self):
        for name, value in [("window", 0), ("window", 1 << 23), ("window", 1.5),
                            ("total_timeout", -1), ("total_timeout", 1e10), ("affinity", 1)]:
            with self.assertRaisesRegex(weft.Error, f"INVALID_ARGUMENT: {name}"):
                await anext(self.caller.stream("job", **{name: value}))

    async def test_headers_come_with_the_first_piece_and_the_end(self):
        async def work(request):
            request.response_headers["first"] = "1"
            yield 1
            await asyncio.sleep(1)
            request.response_headers["last"] = "2"

        stream = await self.served(work)
        self.assertEqual((await anext(stream), stream.headers), (1, (("first", "1"),)))
        self.assertEqual((await read(stream), dict(stream.headers)),
                         (([], None), {"first": "1", "last": "2"}))

    async def test_ready_pieces_share_a_message_and_none_waits(self):
        arrivals, began = [], self.loop.time()
        async for _ in await self.served(self.slow_numbers, 9):
            arrivals.append(round((self.loop.time() - began) * 100))
        self.assertEqual((self.batches(), arrivals), ([1, 2, 3, 3], [0, 0, 0, 1, 1, 1, 2, 2, 2]))

    async def test_a_piece_leaves_before_its_generator_blocks(self):
        await self.worker.handle("job", lambda _: work())
        link, frames, sent = self.node.link_of(self.worker.session), [], []
        link.send = lambda frame, send=link.send: (frames.append(frame), send(frame))[1]

        def work():
            for _ in range(30):
                yield "a"
                yield "b"
                sent.append(sum(len(wire.stream_pieces(each.body)) for frame in frames
                                for each in wire.messages(frame) if each.kind == Kind.STREAM_DATA))
                self.loop.clock.now += 0.1

        await read(self.caller.stream("job"))
        self.assertEqual(sent, list(range(2, 62, 2)))

    async def test_a_generator_that_never_suspends_starves_no_request(self):
        def work(request):
            for number in self.numbers(request):
                self.loop.clock.now += 0.0001
                yield number

        await self.worker.handle("echo", lambda request: request.value)
        async with await self.served(work, window=1 << 22) as stream:
            await anext(stream)
            self.assertEqual(await self.caller.request("echo", "hi"), "hi")
            self.assertLess(self.made, 200)

    async def test_a_handler_can_return_another_stream(self):
        await self.worker.handle("inner", self.numbers)
        stream = await self.served(lambda _: self.worker.stream("inner", 0))
        async for number in stream:
            if number == 10000:
                break
        await until(lambda: not self.open and not self.node.pending)


class FlowControl(StreamTest):
    async def test_a_pause_holds_the_handler_and_nothing_else(self):
        await self.worker.handle("echo", lambda request: request.value)
        stream = await self.served(self.numbers, 5000, window=1200, timeout=1)
        await anext(stream)
        await asyncio.sleep(100)
        self.assertLessEqual(self.made, 101)
        self.assertEqual(await self.caller.request("echo", "hi"), "hi")
        self.assertEqual([each._session.window.held for each in (self.caller, self.worker)], [0, 0])
        self.assertEqual(await read(stream), (list(range(2, 5001)), None))

    async def test_the_next_piece_is_made_while_the_window_is_full(self):
        async with await self.served(self.numbers, window=1) as stream:
            await asyncio.sleep(1)
            self.assertEqual((self.made, self.batches()), (2, [1]))
            self.assertEqual([await anext(stream) for _ in range(3)], [1, 2, 3])

    async def test_a_large_piece_costs_its_caller_one_frame(self):
        stream = await self.served(lambda _: itertools.repeat(bytes(70_000), 20))
        link, frames = self.node.link_of(self.caller.session), []
        link.send = lambda frame, send=link.send: (frames.append(frame), send(frame))[1]
        await read(stream)
        self.assertEqual([[each.kind for each in wire.messages(frame)] for frame in frames[1:20]],
                         [[Kind.STREAM_ACK, Kind.GRANT]] * 19)

    async def test_a_stream_keeps_its_slot(self):
        await self.worker.handle("job", self.numbers, concurrency=1)
        async with self.caller.stream("job", 0, timeout=1) as first:
            await anext(first)
            await asyncio.sleep(100)
            second = asyncio.create_task(read(self.caller.stream("job", 2)))
            await asyncio.sleep(1)
            self.assertEqual((self.open, second.done()), (1, False))
        self.assertEqual(await second, ([1, 2], None))
        ends = [wire.decode("response", each.fields) for each in self.node.heard
                if each.kind == Kind.RESPONSE]
        self.assertEqual([end["run_us"] // 10 ** 6 for end in ends], [101, 0])

    async def test_a_nested_request_keeps_its_own_timeout(self):
        async def work(_):
            yield 1
            await asyncio.sleep(60)
            yield await self.worker.request("left", timeout=40)

        await self.worker.handle("left", lambda request: round(request.timeout))
        self.assertEqual(await read(await self.served(work, timeout=3)), ([1, 40], None))

    async def test_a_shutdown_waits_for_a_stream(self):
        stream = await self.served(self.slow_numbers, 300)
        await anext(stream)
        self.assertTrue(await self.worker.shutdown())
        self.assertEqual(await read(stream), (list(range(2, 301)), None))


class FullSessionWindow(StreamTest):
    caller_options = worker_options = {"window": 2}

    def credit_of(self, client):
        """Returns how many messages the node may still send."""
        credit = client._session.here.credit
        return credit._messages_left - (credit.received - credit._receipt)

    async def test_acknowledgements_get_credit_for_one_gap(self):
        await self.worker.handle("hang", lambda _: asyncio.Future())
        hung = [asyncio.create_task(self.caller.request("hang", timeout=100)) for _ in range(2)]
        async with await self.served(self.numbers, window=1, timeout=5):
            await asyncio.sleep(1)
            self.assertGreater(self.credit_of(self.worker), 0)
            await asyncio.sleep(5)
            self.assertFalse(self.worker._session.window.awaits_stream())
        for task in hung:
            task.cancel()

    async def test_a_waiting_loop_gets_credit(self):
        self.caller._session.window.held = 2
        stream = await self.served(self.slow_numbers, 30)
        async for _ in stream:
            self.assertGreater(self.credit_of(self.caller), 0)


class Leaving(StreamTest):
    async def ends(self):
        """The generator ends without any time passing, and without the cycle collector."""
        await asyncio.sleep(0.001)
        self.assertEqual((self.open, self.node.pending, self.node.count(Kind.CANCEL)), (0, {}, 1))
        self.assertEqual((self.caller._session.here.streams, self.worker._at_work), ({}, {}))

    def setUp(self):
        gc.disable()
        self.addCleanup(gc.enable)

    async def test_break_cancels_although_a_variable_has_the_stream(self):
        stream = await self.served(self.numbers)
        async for _ in stream:
            break
        await self.ends()
        got, why = await read(stream)
        self.assertEqual((got, why.code, why.incomplete), ([], Code.CANCELLED, True))

    async def test_an_exception_in_the_loop_cancels(self):
        try:
            async for _ in await self.served(self.slow_numbers):
                raise KeyError
        except KeyError:
            await self.ends()

    async def test_cancelling_the_task_cancels(self):
        task = asyncio.create_task(read(await self.served(self.slow_numbers)))
        await asyncio.sleep(0.105)
        task.cancel()
        await self.ends()

    async def test_cancelling_a_comprehension_cancels_although_its_task_is_kept(self):
        stream, begun = await self.served(self.slow_numbers), asyncio.Event()

        async def collect():
            return [begun.set() async for _ in stream]
        task = asyncio.create_task(collect())
        await begun.wait()
        task.cancel()
        await self.ends()
        self.assertTrue(task.cancelled())

    async def test_dropping_the_stream_cancels(self):
        self.assertEqual(await anext(await self.served(self.numbers)), 1)
        await self.ends()

    async def test_an_unused_stream_sends_nothing(self):
        await (await self.served(self.numbers)).aclose()
        async with self.caller.stream("job", 0):
            pass
        await asyncio.sleep(1)
        self.assertEqual(self.node.count(Kind.REQUEST), 0)

    async def test_a_cancelled_wait_loses_nothing(self):
        stream, pieces = await self.served(self.slow_numbers, 9), []
        while len(pieces) < 9:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(0.003):
                    pieces.append(await anext(stream))
        self.assertEqual((pieces, await read(stream)), (list(range(1, 10)), ([], None)))

    async def test_a_generator_that_ignores_its_cancellation_ends_too(self):
        async def work(request):
            with contextlib.closing(self.numbers(request)) as numbers:
                for number in numbers:
                    yield number
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.sleep(1)

        await anext(await self.served(work))
        await self.ends()

    async def test_a_cancelled_parent_cancels_a_nested_stream(self):
        await self.worker.handle("inner", self.numbers)
        inner = []

        async def work(_):
            inner.append(self.worker.stream("inner", 0))
            yield await anext(inner[0])
            await asyncio.Future()

        await anext(await self.served(work))
        await until(lambda: not self.open)
        self.assertEqual((await read(inner[0]))[1].code, Code.CANCELLED)

    async def test_a_nested_stream_ends_with_its_handler(self):
        await self.worker.handle("inner", self.numbers)
        inner = []

        async def work(_):
            inner.append(self.worker.stream("inner", 0))
            return await anext(inner[0])

        await read(await self.served(work))
        await until(lambda: not self.open)
        self.assertIn("parent=None", (await read(inner[0]))[1].text)


class Failures(StreamTest):
    worker_options = {"expose_errors": True}

    async def fails(self, pieces, why=None):
        async def work(_):
            for piece in pieces:
                yield piece
            raise why

        result = await read(await self.served(work))
        await self.worker.unhandle("job")
        return result

    async def test_pieces_come_before_the_error(self):
        self.assert_cut(await self.fails([1, 2, 3], OSError("no paper")), [1, 2, 3],
                        Code.HANDLER_ERROR, "OSError: no paper")

    async def test_a_rejection_counts_only_before_the_first_piece(self):
        _, why = await self.fails([], weft.Reject("no"))
        self.assertEqual((why.code, why.text, why.incomplete, why.may_have_run),
                         (Code.REJECTED, "no", False, False))
        result = await self.fails([1], weft.Reject("no"))
        self.assert_cut(result, [1], Code.HANDLER_ERROR, "no")
        self.assertTrue(pickle.loads(pickle.dumps(result[1])).incomplete)

    async def test_an_unsendable_piece_is_explained(self):
        for piece, text in (object(), "type object"), (bytes(1 << 20), "the limit is 1048576"):
            self.assert_cut(await self.fails([1, 2, piece]), [1, 2], Code.HANDLER_ERROR,
                            f"the handler of job has yielded a piece that can't be sent: .*{text}")

    async def test_a_generator_from_another_process_is_explained(self):
        _, why = await read(await self.served(lambda request: pickle.dumps(self.numbers(request))))
        self.assertIn("a stream cannot come from another process", why.text)

    async def test_wait_repeats_only_before_the_first_piece(self):
        self.node.strike_at = self.node.frames + 4  # the request arrives at the worker
        self.node.strike = lambda: self.node.end_all(Code.NO_HANDLER)
        stream = await self.served(self.numbers, window=1, wait=10)
        await anext(stream)
        await asyncio.sleep(1)
        self.node.end_all(Code.NO_HANDLER)
        got, why = await read(stream)
        self.assertEqual((got, why.incomplete, why.may_have_run), ([2], True, True))
        self.assertEqual(self.node.count(Kind.REQUEST), 2)

    async def test_the_client_ends_what_an_unreachable_node_cannot(self):
        for options, limit in ({"timeout": 2}, 4.5), ({"timeout": 60, "total_timeout": 3}, 3.5):
            async with self.pair():
                stream = await self.served(self.numbers, window=1, **options)
                began = self.loop.time()
                await anext(stream)
                self.mesh.is_down = True
                self.node.cut(self.caller.session)
                got, why = await read(stream)
                self.assertEqual((got, why.code, why.incomplete), ([], Code.TIMEOUT, True))
                self.assertTrue(2 < self.loop.time() - began < limit)
                self.mesh.is_down = False
                await until(lambda: not self.open)

    async def test_a_silent_node_times_the_first_piece_out(self):
        stream = await self.served(self.numbers, timeout=1)
        self.node.is_slow = True
        _, why = await read(stream)
        self.assertEqual((why.code, why.incomplete, why.may_have_run), (Code.TIMEOUT, False, True))

    async def test_a_faulty_node_never_completes_a_stream(self):
        def data(offset, body=b"\1\0\0\0a"):
            fields = wire.encode("stream_data", {"type": Type.STRING, "offset": offset})
            return Kind.STREAM_DATA, fields, body

        def end(**fields):
            return Kind.RESPONSE, wire.encode("response", {"outcome": Code.OK, **fields}), b""

        self.node.is_slow = True
        for messages, pieces, code in [
                ([data(69)], [], Code.OUTCOME_UNKNOWN),
                ([end(is_stream=True, offset=69)], [], Code.OUTCOME_UNKNOWN),
                ([data(0), data(0)], ["a"], Code.OUTCOME_UNKNOWN),
                ([data(0), end(type=Type.STRING)], ["a"], Code.OUTCOME_UNKNOWN),
                ([data(0), data(69), data(138)], ["a", "a"], Code.INVALID_MESSAGE),
                ([data(0), data(69, b"\2\0\0\0a"), end(is_stream=True, offset=138)], ["a"],
                 Code.INVALID_MESSAGE)]:
            async with self.caller.stream("job", window=100) as stream:
                await asyncio.sleep(0.01)
                number = [each for each in self.node.heard if each.kind == Kind.REQUEST][-1][2]
                for message in messages:
                    self.node.pass_on(self.caller.session, *message, number)
                await asyncio.sleep(0.01)
                self.assert_cut(await read(stream), pieces, code)


class AtEveryFrame(StreamTest):
    COUNT = 18

    async def sweep(self, strike, is_lossy=False):
        """Strikes before each frame in turn. Returns each run's error code, or None."""
        codes = []
        for handler in self.numbers, self.slow_numbers:
            for at in itertools.count(1):
                async with self.pair():
                    node = self.node
                    self.stream = await self.served(handler, self.COUNT, window=150, timeout=2)
                    node.strike_at, node.strike, node.is_lossy = node.frames + at, strike, is_lossy
                    codes.append(await self.judge(f"{handler.__name__}, frame {at}"))
                    is_last, node.strike_at = node.frames < node.strike_at, None
                if is_last:
                    self.assertEqual((codes.pop(), at > 12), (None, True))
                    break
        return set(codes)

    async def judge(self, where):
        async with asyncio.timeout(30):
            pieces, why = await read(self.stream)
        self.assertEqual(pieces, list(range(1, len(pieces) + 1)), where)
        if why is None:
            self.assertEqual(len(pieces), self.COUNT, where)
        elif pieces:
            self.assert_cut((pieces, why), pieces, why.code)
        await asyncio.sleep(5)
        self.assertEqual((self.open, self.worker._at_work), (0, {}), where)
        self.assertLessEqual(self.node.count(Kind.REQUEST), 1, where)
        return why and why.code

    async def test_a_resumed_caller_continues(self):
        self.assertEqual(await self.sweep(lambda: self.node.cut(self.caller.session)), {None})

    async def test_a_resumed_worker_continues(self):
        self.assertEqual(await self.sweep(lambda: self.node.cut(self.worker.session)), {None})

    async def test_a_caller_notices_lost_messages(self):
        codes = await self.sweep(lambda: self.node.cut(self.caller.session), True)
        self.assertLessEqual({Code.TIMEOUT}, codes)
        self.assertLessEqual(codes, {None, Code.TIMEOUT, Code.OUTCOME_UNKNOWN})

    async def test_a_worker_whose_cancel_is_lost_stops(self):
        def strike():
            self.node.cut(self.worker.session)
            self.node.end_all(Code.TIMEOUT)

        self.assertEqual(await self.sweep(strike, True), {None, Code.TIMEOUT})

    async def test_the_node_crashes(self):
        self.assertEqual(await self.sweep(lambda: self.node.crash()) - {None},
                         {Code.SESSION_CLOSED})

    async def test_the_node_ends_the_request(self):
        self.assertEqual(await self.sweep(lambda: self.node.end_all(Code.HANDLER_LOST)),
                         {None, Code.HANDLER_LOST})

    async def test_the_worker_loses_its_session(self):
        def strike():
            self.node.expel(self.worker.session)
            self.node.end_all(Code.HANDLER_LOST)

        self.assertEqual(await self.sweep(strike) - {None, Code.TIMEOUT}, {Code.HANDLER_LOST})

    async def test_the_caller_leaves(self):
        self.assertEqual(await self.sweep(lambda: self.stream._reader.stop()) - {None},
                         {Code.CANCELLED})


if __name__ == "__main__":
    unittest.main()
