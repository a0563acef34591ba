"""contexts.py - each call into the program runs in its own copy of the context in which its
callback was registered."""

import asyncio
import contextvars
import logging
import unittest

from _client import ClientTest, until

from weft.numbers import Code, Kind, Type

USER = contextvars.ContextVar("user", default="nobody")
CALLS = 3


class ContextTest(ClientTest):
    """Runs with plain callbacks. The subclasses run the same tests with other kinds."""

    def enter(self):
        self.seen.append(USER.get())
        own = f"call {len(self.seen)}"
        USER.set(own)
        return own

    def callback(self, *_):
        self.enter()
        return "done"

    async def check(self, register, send):
        """Registers the callback in one context, and makes its messages arrive in another."""
        USER.set("registrar")
        await register()
        USER.set("reader")
        for number in range(1, CALLS + 1):
            send(self.nodes[0], number)
        await asyncio.sleep(1)
        self.assertEqual(self.seen, ["registrar"] * CALLS)
        self.assertEqual(USER.get(), "reader")

    async def check_requests(self, **options):
        await self.check(lambda: self.client.handle("job", self.callback, **options),
                         lambda node, n: node.say(Kind.REQUEST, "request", b"", n, path="job",
                                                  type=Type.STRING))

    async def check_logins(self, **options):
        await self.check(lambda: self.client.handle_logins("shop", self.callback, **options),
                         lambda node, n: node.say(Kind.AUTHENTICATE, "authenticate", b"", n,
                                                  name="shop", timeout_ms=10000))

    async def reopen(self, **options):
        await self.client.close()
        self.client = self.new_client(**options)
        USER.set("opener")
        await self.client.open()

    async def test_requests(self):
        await self.check_requests()

    async def test_requests_with_concurrency(self):
        await self.check_requests(concurrency=1)

    async def test_logins(self):
        await self.check_logins()

    async def test_logins_with_concurrency(self):
        await self.check_logins(concurrency=1)

    async def test_missing_topics(self):
        await self.check(lambda: self.client.handle_missing("a", self.callback),
                         lambda node, n: node.say(Kind.MISSING_TOPIC, "missing_topic",
                                                  selector=f"a/{n}", session=self.client.session))

    async def test_topics(self):
        await self.check(lambda: self.client.subscribe("a", self.callback),
                         lambda node, n: node.update("a", n, "x"))

    async def test_emitted_messages(self):
        await self.check(
            lambda: self.client.subscribe("a", self.callback, emitted=True, delivery=1), deliver)

    async def test_dead_letters(self):
        def fail(_):
            USER.set("failed attempt")
            raise ValueError("no")

        await self.check(lambda: self.client.subscribe(
            "a", fail, emitted=True, delivery=1, max_attempts=1, dead_letter=self.callback),
            deliver)

    async def test_listeners(self):
        await self.check(lambda: self.client.listen_members(self.callback),
                         lambda node, n: node.say(Kind.EVENT, "event", b"",
                                                  self.number_of(Kind.LISTEN), what=2, event=1,
                                                  node=f"n{n}"))

    async def test_rooms(self):
        await self.check(lambda: self.client.room("a").watch(self.callback),
                         lambda node, n: node.say(Kind.EVENT, "event", what=4, room="a", event=3,
                                                  users=1000 + n))

    async def test_parts(self):
        async def ask():
            self.nodes[0].is_slow = True
            asking = asyncio.create_task(self.client.request_matching("all", "job",
                                                                      part=self.callback))
            self.addCleanup(asking.cancel)
            await until(lambda: self.nodes[0].count(Kind.REQUEST))

        await self.check(ask, lambda node, _: node.say(
            Kind.PART, "part", b"", self.number_of(Kind.REQUEST), session=self.client.session,
            outcome=Code.REJECTED))
        self.nodes[0].say(Kind.RESPONSE, "response", b"", self.number_of(Kind.REQUEST),
                          outcome=Code.OK)
        self.nodes[0].is_slow = False
        await asyncio.sleep(1)

    async def test_pushed_topics(self):
        await self.check(lambda: self.reopen(pushed=self.callback),
                         lambda node, n: node.update("a", n, "x"))

    async def test_callbacks_of_the_connection(self):
        for name in ("credentials", "opened", "lost"):
            USER.set("registrar")
            await self.reopen(**{name: self.callback})
            for _ in range(CALLS):
                self.nodes[0].links[-1].cut()
                await asyncio.sleep(5)
            await self.client.close()
            self.assertGreaterEqual(len(self.seen), CALLS, name)
            self.assertEqual(set(self.seen), {"registrar"}, name)
            self.seen.clear()

    async def test_withdrawals(self):
        async def register():
            await self.reopen(ended=self.callback)
            for number in range(1, CALLS + 1):
                await self.client.handle(f"job{number}", str)

        await self.check(register, lambda node, n: node.say(Kind.UNREGISTER, "registration",
                                                            kind=1, path=f"job{n}"))

    def number_of(self, kind):
        return [each.correlation for each in self.nodes[0].heard if each.kind == kind][-1]


def deliver(node, number):
    node.say(Kind.DELIVER, "emit_delivery", path="a", type=Type.STRING, origin=9, position=number,
             seq=number, delivery=1)


class Async(ContextTest):
    async def callback(self, *_):
        await self.finish(self.enter())
        return "done"

    async def finish(self, own):
        await asyncio.sleep(0.01)
        if USER.get() != own:
            self.seen.append(f"{own} continues as {USER.get()}")


class PlainThenAsync(Async):
    """A decorator sets the variable, and returns the coroutine of the function that it wraps."""

    def callback(self, *_):
        own = self.enter()

        async def wrapped():
            await self.finish(own)
            return "done"

        return wrapped()


class Details(ClientTest):
    async def test_a_cancelled_callback_cleans_up_in_its_context(self):
        async def hang(_):
            token = USER.set("ada")
            try:
                await asyncio.Future()
            finally:
                self.seen.append(USER.get())
                USER.reset(token)  # raises in another context
                self.seen.append(USER.get())

        stop = await self.client.subscribe("a", hang)
        self.nodes[0].update("a", 1, "x")
        await asyncio.sleep(1)
        await stop()
        await asyncio.sleep(1)
        self.assertEqual(self.seen, ["ada", "nobody"])

    async def test_a_failure_is_logged_in_the_context_of_its_call(self):
        def fail(_):
            USER.set(f"call {len(self.seen)}")
            raise ValueError("no")

        async def fail_later(update):
            fail(update)

        def note(_):
            self.seen.append(USER.get())
            return False

        logging.disable(logging.NOTSET)
        logging.getLogger("weft").addFilter(note)
        self.addCleanup(logging.getLogger("weft").removeFilter, note)
        for path, callback in (("a", fail), ("b", fail_later)):
            await self.client.subscribe(path, callback)
            await self.client.handle(path, callback)
            self.nodes[0].update(path, 1, "x")
            await asyncio.sleep(1)
            self.nodes[0].say(Kind.REQUEST, "request", b"", 1, path=path, type=Type.STRING)
            await asyncio.sleep(1)
        self.assertEqual(self.seen, [f"call {number}" for number in range(4)])


if __name__ == "__main__":
    unittest.main()
