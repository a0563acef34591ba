"""outcomes.py - what a handler's exception becomes on the wire and in the log, and the end of a
worker whose session is closed."""

import asyncio
import logging
import pickle
import signal
import unittest

from _client import until
from workers import WorkerTest, request

import weft
from weft import wire
from weft.numbers import Code, Kind

HIDDEN = {"outcome": Code.HANDLER_ERROR, "message": "the handler failed; see its log"}


class LoggingTest(WorkerTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        logging.disable(logging.NOTSET)
        self.logged, handler = [], logging.Handler(logging.WARNING)
        handler.emit = self.logged.append
        logging.getLogger("weft").addHandler(handler)
        self.addCleanup(logging.getLogger("weft").removeHandler, handler)


class Outcomes(LoggingTest):
    async def response_of(self, handler, client=None, **options):
        """Returns the fields of the handler's response, without its times."""
        stop = await (client or self.client).handle("job", handler, **options)
        self.node.heard.clear()
        self.arrive(request(7, 3000))
        await until(lambda: self.node.count(Kind.RESPONSE))
        response, = await self.taken(self.node, Kind.RESPONSE)
        await stop()
        return {name: value for name, value in wire.decode("response", response.fields).items()
                if not name.endswith("_us")}

    async def check(self, error, expected, **options):
        async def later(_):
            raise error

        def at_once(_):
            raise error

        self.assertEqual(await self.response_of(at_once, **options), expected)
        self.assertEqual(await self.response_of(later, concurrency=1, **options), expected)

    async def test_deliberate_errors_reach_the_caller_and_are_not_logged(self):
        class SoldOut(weft.Reject):
            app_code = "SOLD_OUT"

        for error, outcome, more in (
                (weft.Reject("no"), Code.REJECTED, {}),
                (weft.Reject("no", app_code="a.B-1_"), Code.REJECTED, {"app_code": "a.B-1_"}),
                (SoldOut("no"), Code.REJECTED, {"app_code": "SOLD_OUT"}),
                (weft.Fail("no", app_code="X" * 64), Code.HANDLER_ERROR, {"app_code": "X" * 64}),
                (weft.Overloaded("no"), Code.REJECTED, {"is_overloaded": True})):
            await self.check(error, {"outcome": outcome, "message": "no", **more})
        self.assertEqual(self.logged, [])

    async def test_the_text_of_an_unexpected_exception_stays_in_the_log(self):
        error = KeyError("secret")
        await self.check(error, HIDDEN)
        self.assertEqual([(each.getMessage(), each.exc_info[1]) for each in self.logged],
                         [("the handler of job failed", error)] * 2)
        async with self.new_client(expose_errors=True) as client:
            await self.check(error, {**HIDDEN, "message": "KeyError: 'secret'"}, client=client)

    async def test_an_error_that_is_passed_on_never_claims_that_nothing_has_run(self):
        for code in Code.REJECTED, Code.OVERLOADED:
            await self.check(weft.Error(code, "secret"), HIDDEN)
        self.assertEqual(len(self.logged), 4)
        inner = weft.Error(Code.REJECTED, "no")
        inner.app_code = "SOLD_OUT"
        for error in inner, ExceptionGroup("tasks", [inner]):
            await self.check(error, {**HIDDEN, "message": "no", "app_code": "SOLD_OUT"})
        self.assertEqual(len(self.logged), 4)

    async def test_neither_does_the_refusal_of_a_nested_call_by_a_hook(self):
        async def refuse(*_):
            raise weft.Reject("no")

        async with self.new_client(around_request=refuse) as client:
            self.assertEqual(await self.response_of(lambda _: client.request("a"), client), HIDDEN)

    async def test_an_invalid_code_is_an_error_where_it_is_made(self):
        for code in "", "a b", "ä", "x" * 65, "x\n", 7:
            with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT: app_code is"):
                weft.Fail("no", app_code=code)
        with self.assertRaises(TypeError):
            weft.Reject("no", "OUT_OF_STOCK")
        error = weft.Reject("no")
        error.app_code = "a b"
        await self.check(error, HIDDEN)
        self.assertIn("'a b' is invalid", self.logged[0].getMessage())

    async def test_a_code_survives_a_process_pool(self):
        error = pickle.loads(pickle.dumps(weft.Reject("no", app_code="X")))
        self.assertEqual((str(error), error.app_code), ("no", "X"))


class Serving(LoggingTest):
    async def test_a_closed_session_ends_the_worker_with_an_error(self):
        serving = asyncio.create_task(self.client.serve_forever())
        self.node.say(Kind.GOODBYE, "client_goodbye", reason=weft.Reason.REPLACED, text="by v2")
        with self.assertRaisesRegex(weft.Closed, "by v2"):
            await serving
        await self.client.close()
        self.assertEqual([each.getMessage() for each in self.logged],
                         ["the session is closed permanently (REPLACED): by v2"])

    async def test_a_signal_stops_all_clients_gracefully(self):
        other = await self.enterAsyncContext(self.new_client())
        before = signal.getsignal(signal.SIGTERM)
        serving = asyncio.gather(self.client.serve_forever(), other.serve_forever())
        await until(lambda: signal.getsignal(signal.SIGTERM) != before)
        signal.raise_signal(signal.SIGTERM)
        self.assertEqual(signal.getsignal(signal.SIGTERM), before)
        self.assertEqual((await serving, self.logged, other.is_open), ([True, True], [], False))

    async def test_the_programs_own_close_is_no_error(self):
        serving = asyncio.create_task(self.client.serve_forever())
        await asyncio.sleep(0)
        await self.client.close()
        self.assertEqual((await serving, self.logged), (True, []))


if __name__ == "__main__":
    unittest.main()
