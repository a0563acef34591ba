"""hooks.py - the options `around_request` and `around_handler`."""

import asyncio
import contextvars
import unittest

from streams import StreamTest, read

import weft
from weft import wire
from weft.emit_fields import headers_decode
from weft.numbers import Code, Kind
from weft.outcomes import HIDDEN

SPAN = contextvars.ContextVar("span", default=None)


class Hooks(StreamTest):
    async def asyncSetUp(self):
        self.events, self.outer, self.inner = [], self.trace_call, self.trace_handler
        self.caller_options = {"around_request": lambda *both: self.outer(*both)}
        self.worker_options = {"around_handler": lambda *both: self.inner(*both)}
        await super().asyncSetUp()

    async def trace_call(self, call, next):
        SPAN.set("caller")
        call.headers["trace"] = call.path
        try:
            await next()
            self.events.append(("call", call.is_stream, call.filter))
        except BaseException as why:
            self.events.append(("call", getattr(why, "code", type(why))))
            raise

    async def trace_handler(self, request, next):
        self.assertIsNone(SPAN.get())
        SPAN.set(dict(request.headers).get("trace"))
        try:
            await next()
        finally:
            self.events.append(("handler", self.open))
            request.response_headers["timing"] = "1"

    async def test_the_context_reaches_every_kind_of_handler_and_nothing_else(self):
        async def waits(_):
            await asyncio.sleep(0.1)
            return SPAN.get()

        def generates(_):
            yield SPAN.get()

        for path, handler in ("a", lambda _: SPAN.get()), ("b", waits), ("c", generates):
            await self.worker.handle(path, handler, concurrency=int(path == "b"))
        await self.worker.handle("d", waits)
        results = await asyncio.gather(*(read(self.caller.stream(path)) for path in "abcd" * 2))
        self.assertEqual(results, [([path], None) for path in "abcd" * 2])
        self.assertEqual(await self.caller.call("a"), weft.Response("a", (("timing", "1"),)))
        self.assertIsNone(SPAN.get())

    async def test_both_hooks_last_until_the_end_of_a_stream(self):
        async for number in await self.served(self.slow_numbers, 9):
            self.assertEqual((self.events, SPAN.get()), ([], None), number)
        self.assertEqual(self.events, [("handler", 0), ("call", True, "")])

    async def test_leaving_a_stream_ends_both_hooks(self):
        async for _ in await self.served(self.numbers):
            break
        await asyncio.sleep(0.01)
        self.assertEqual(self.events, [("call", asyncio.CancelledError), ("handler", 0)])

    async def test_a_request_to_a_filter_has_the_hook(self):
        await self.worker.handle("job", lambda _: self.events.append(SPAN.get()) or b"")
        await self.caller.request_matching("all", "job")
        self.assertEqual(self.events, ["job", ("handler", 0), ("call", False, "all")])

    async def test_a_failure_passes_through_and_cannot_be_swallowed(self):
        async def swallow(_, next):
            try:
                await next()
            except Exception as why:
                self.events.append(type(why))

        def fail(_):
            yield 1
            raise KeyError

        self.outer = self.inner = swallow
        self.assert_cut(await read(await self.served(fail)), [1], Code.HANDLER_ERROR, HIDDEN)
        await self.worker.handle("plain", lambda _: 1 / 0)
        with self.assertRaisesRegex(weft.Error, f"HANDLER_ERROR: {HIDDEN}"):
            await self.caller.request("plain")
        self.assertEqual(self.events, [KeyError, weft.Error, ZeroDivisionError, weft.Error])

    async def test_a_hook_can_refuse(self):
        async def refuse(*_):
            raise weft.Reject("no")

        self.inner = refuse
        _, why = await read(await self.served(self.numbers))
        self.assertEqual((why.code, self.made), (Code.REJECTED, 0))
        self.outer = refuse
        for call in self.caller.request("job"), anext(self.caller.stream("job")):
            with self.assertRaises(weft.Reject):
                await call
        self.assertEqual(self.node.count(Kind.REQUEST), 1)

    async def test_next_must_be_awaited_once(self):
        async def never(*_):
            pass

        async def twice(_, next):
            await next()
            await next()

        await self.worker.handle("job", lambda _: 1)
        for self.outer, text, has_run in (never, "without awaiting", False), (twice, "once", True):
            with self.assertRaisesRegex(weft.Error, f"around_request .*{text}") as caught:
                await self.caller.request("job")
            self.assertEqual(caught.exception.may_have_run, has_run)
        self.outer, self.inner = self.trace_call, never
        with self.assertRaisesRegex(weft.Error, f"HANDLER_ERROR: {HIDDEN}"):
            await self.caller.request("job")
        with self.assertRaisesRegex(ValueError, "around_handler is 5"):
            weft.Options(around_handler=5)

    async def test_the_callers_headers_stay_as_they_are(self):
        await self.worker.handle("job", lambda _: 1)
        given = {"trace": "old"}
        await self.caller.request("job", headers=given)
        await self.caller.request("job", headers=iter([("a", "1"), ("trace", "x"), ("a", "2")]))
        self.assertEqual([headers_decode(wire.decode("request", each.fields)["headers"])
                          for each in self.node.heard if each.kind == Kind.REQUEST],
                         [(("trace", "job"),), (("a", "1"), ("a", "2"), ("trace", "job"))])
        self.assertEqual(given, {"trace": "old"})


if __name__ == "__main__":
    unittest.main()
