"""logins.py - who a client is, and which logins it decides, against nodes in this process."""

import asyncio
import datetime
import unittest
from unittest import mock

from _client import ClientTest, until

import weft
from weft import credentials, wire
from weft.numbers import Code, Kind


class Decisions(ClientTest):
    """Logins that the client decides, and topics that are missing."""

    async def decide(self, answer):
        """What the node is told: a code, and the properties of the session."""
        node = self.nodes[0]
        stop = await self.client.handle_logins("shop", answer)
        node.say(Kind.AUTHENTICATE, "authenticate", wire.properties_encode({"$Zone": "eu"}), 3,
                 name="shop", principal="ada", credentials=b"secret", timeout_ms=10000)
        await until(lambda: node.heard[-1].kind == Kind.DECISION)
        await stop()
        decision = node.heard[-2]
        self.assertEqual(decision.correlation, 3)
        return (wire.decode("decision", decision.fields)["code"],
                wire.properties_decode(decision.body))

    async def test_logins(self):
        async def later(login):
            await asyncio.sleep(0)
            return login.allow(principal="Ada") if login.secret == "secret" else login.abstain()

        for answer, code, properties in (
                (lambda login: login.allow(roles=["desk", "eu"], properties={"tier": "gold"}), 1,
                 {"tier": "gold", "$Roles": '"desk","eu"'}),
                (later, 1, {"$Principal": "Ada"}), (lambda login: login.deny(), 2, {}),
                (lambda login: login.abstain(), 3, {}), (lambda _: True, 2, {}),
                (lambda _: 1 // 0, 2, {}), (lambda login: login.allow(roles="a b"), 2, {}),
                (lambda login: login.allow(roles=map(str, range(33))), 2, {}),
                (lambda login: login.allow(roles="*"), 2, {})):
            self.assertEqual(await self.decide(answer), (code, properties))

    async def test_temporary_denials(self):
        async def time_out(_):
            raise TimeoutError("of the database, not of the login")

        for answer, retry in ((lambda login: login.retry_later(), 1), (lambda _: 1 // 0, 2),
                              (time_out, 2), (lambda login: login.deny(), 0), (lambda _: None, 0)):
            self.assertEqual(await self.decide(answer), (2, {}))
            decision = [each for each in self.nodes[0].heard if each.kind == Kind.DECISION][-1]
            self.assertEqual(wire.decode("decision", decision.fields).get("retry", 0), retry)

    async def test_a_slow_handler_leaves_the_decision_to_the_node(self):
        node, cancelled = self.nodes[0], asyncio.Event()

        async def hang(_):
            try:
                await asyncio.Future()
            finally:
                cancelled.set()

        stop = await self.client.handle_logins("shop", hang)
        node.say(Kind.AUTHENTICATE, "authenticate", b"", 3, name="shop", timeout_ms=1)
        await cancelled.wait()
        await stop()
        self.assertEqual((node.count(Kind.UNREGISTER), node.count(Kind.DECISION)), (1, 0))

    async def test_how_long_a_login_lasts(self):
        for lasts, told in ((None, 0), (3600, 3600001), (0, 1), (-5, 1), (0.0001, 2),
                            (datetime.timedelta(days=1), 86400001), (1e300, (1 << 63) + 1)):
            await self.decide(lambda login: login.allow(lasts=lasts))
            decision = [each for each in self.nodes[0].heard if each.kind == Kind.DECISION][-1]
            self.assertEqual(wire.decode("decision", decision.fields).get("lasts_ms", 0), told)

    async def test_claims(self):
        def sent():
            decision = [each for each in self.nodes[0].heard if each.kind == Kind.DECISION][-1]
            claims = wire.decode("decision", decision.fields).get("claims", b"")
            return [(row["key"], row["value"]) for row in wire.groups_decode("property", claims)]

        claims = {"team": "a,b", "org": 0, "desks": ["eu", 7], "none": None, "empty": []}
        self.assertEqual(await self.decide(lambda login: login.allow(claims=claims)), (1, {}))
        self.assertEqual(sent(), [("team", "a,b"), ("org", "0"), ("desks", "eu"), ("desks", "7")])
        for claims in ({"a": 1.5}, {"a": True}, {"a": {"b": 1}}, {"a": [[1]]}, {"a": b"x"}, {1: 1},
                       ["a"], {"a": range(20000)}):
            self.assertEqual(await self.decide(lambda login: login.allow(claims=claims)), (2, {}))
            self.assertEqual(sent(), [])

    async def test_missing_topics(self):
        node, missed = self.nodes[0], []
        stop = await self.client.handle_missing("prices", missed.append)
        for selector in ("prices/eu/+", "other"):
            node.say(Kind.MISSING_TOPIC, "missing_topic", selector=selector, nodes="a,b",
                     session=self.client.session)
        await stop()
        self.assertEqual(missed, [weft.Missing("prices/eu/+", self.client.session, {},
                                               ("a", "b"))])
        self.assertEqual(node.count(Kind.UNREGISTER), 1)

    async def test_missing_topic_callbacks_overlap_up_to_their_concurrency(self):
        async def create(missing):
            begun.append(missing.selector)
            await asyncio.sleep(10)

        for options, at_once in (({}, 1), ({"concurrency": 3}, 3)):
            begun, selectors = [], [f"prices/{number}" for number in range(10)]
            stop = await self.client.handle_missing("prices", create, **options)
            for selector in selectors:
                self.nodes[0].say(Kind.MISSING_TOPIC, "missing_topic", selector=selector,
                                  session=self.client.session)
            await asyncio.sleep(5)
            self.assertEqual(begun, selectors[:at_once])
            await asyncio.sleep(10)
            await stop()
            await asyncio.sleep(100)
            self.assertCountEqual(begun, selectors[:2 * at_once])
        for concurrency in (0, 1025, 2.5, None):
            with self.assertRaisesRegex(weft.Error, "concurrency"):
                await self.client.handle_missing("prices", create, concurrency=concurrency)

    async def test_a_missing_topic_callback_that_raises_is_retried(self):
        def fail(missing):
            calls.append(missing.selector)
            if missing.selector.endswith("never") or calls.count(missing.selector) == 1:
                raise ConnectionError()

        async def fail_later(missing):
            fail(missing)

        for callback in (fail, fail_later):
            calls = []
            stop = await self.client.handle_missing("prices", callback)
            for selector in ("prices/once", "prices/never"):
                self.nodes[0].say(Kind.MISSING_TOPIC, "missing_topic", selector=selector,
                                  session=self.client.session)
            await asyncio.sleep(100)
            self.assertEqual((calls.count("prices/once"), calls.count("prices/never")), (2, 6))
            await stop()


class Credentials(ClientTest):
    """Fixed ones, and those of a function."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node, self.asked = self.nodes[0], 0

    async def give(self):
        """The program's function: a new token each time."""
        self.asked += 1
        await asyncio.sleep(0)
        return f"token {self.asked}"

    async def open(self, **options):
        """Makes the test's client another one."""
        await self.client.close()
        self.node.heard.clear()
        self.client = self.new_client(**options)
        await self.client.open()

    def heard(self, kind=Kind.HELLO):
        """The credentials in all messages of a kind, at any node."""
        schema = "client_hello" if kind == Kind.HELLO else "reauthenticate"
        fields = [wire.decode(schema, message.fields) for node in self.nodes
                  for message in node.heard if message.kind == kind]
        return [each.get("credentials", b"").decode() for each in fields]

    async def test_a_function_is_asked_before_each_connection(self):
        for give in (self.give, lambda: f"token {self.count()}"):
            self.asked = 0
            await self.open(principal="ada", credentials=give)
            await self.cut(self.node)
            self.node.say(Kind.MOVE)
            await until(lambda: len(self.heard()) == 3)
            self.assertEqual(sorted(self.heard()), ["token 1", "token 2", "token 3"])
            for node in self.nodes:
                node.heard.clear()

    def count(self):
        """Counts a question."""
        self.asked += 1
        return self.asked

    async def test_the_node_asks_for_a_renewal(self):
        await self.open(principal="ada", credentials=self.give, properties={"exam": "math"})
        for _ in range(3):
            self.node.say(Kind.RENEW)
        await until(lambda: self.node.count(Kind.REAUTHENTICATE))
        self.assertEqual(self.heard(Kind.REAUTHENTICATE), ["token 2"])
        fields = wire.decode("reauthenticate", self.node.heard[-1].fields)
        self.assertEqual((fields["principal"], fields["is_renewal"]), ("ada", True))
        self.assertEqual(list(wire.groups_decode("property", self.node.heard[-1].body)),
                         [{"key": "exam", "value": "math"}])
        await until(lambda: self.client._session._renewal is None)
        self.node.say(Kind.RENEW)
        await until(lambda: len(self.heard(Kind.REAUTHENTICATE)) == 2)

    async def test_fixed_credentials_are_repeated(self):
        for options, repeated in (({"principal": "ada", "credentials": b"x"}, "x"), ({}, "")):
            await self.open(**options)
            self.node.say(Kind.RENEW)
            await until(lambda: self.node.count(Kind.REAUTHENTICATE))
            self.assertEqual(self.heard(Kind.REAUTHENTICATE), [repeated])

    async def test_a_renewal_that_fails_ends_nothing(self):
        await self.open(credentials=self.give)
        with mock.patch.object(self.node, "_answer", lambda message: self.node.say(
                Kind.ERROR, "client_error", number=message.correlation, code=Code.ACCESS_DENIED)):
            self.node.say(Kind.RENEW)
            await until(lambda: self.asked == 2 and self.client._session._renewal is None)
        with mock.patch.object(self, "asked", None):
            self.node.say(Kind.RENEW)  # the function fails
            await until(lambda: self.client._session._renewal is None)
        self.assertTrue(self.client.is_open)
        self.assertEqual(self.heard(Kind.REAUTHENTICATE), ["token 2"])

    async def test_a_session_comes_back_without_the_function(self):
        answers = ["first"]

        async def give():
            return answers.pop() if answers else await asyncio.Future()

        await self.open(credentials=give)
        with mock.patch.object(credentials, "RESUME_WAIT_S", 0.01):
            await self.cut(self.node)
        self.assertEqual(self.heard(), ["first", "first"])

    async def test_no_session_without_credentials(self):
        for give, why in ((lambda: 1 // 0, "credentials function failed: ZeroDivisionError"),
                          (lambda: None, "it returned NoneType, not str or bytes"),
                          (lambda: "x" * 16385, "16385 bytes, and can have 16384"),
                          (lambda: asyncio.Future(), "credentials function has not returned")):
            with self.assertRaisesRegex(TimeoutError, why):
                await self.new_client(credentials=give, timeout=0.05).open()
        with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT: credentials has 16385 bytes"):
            await self.new_client(credentials="x" * 16385).open()

    async def test_credentials_of_16_kib(self):
        await self.open(credentials=lambda: "x" * 16384)
        await self.client.login("ada", "y" * 16384)
        self.assertEqual(self.heard() + self.heard(Kind.REAUTHENTICATE), ["x" * 16384, "y" * 16384])

    def deny(self, token):
        """Makes all nodes deny a token."""
        for node in self.nodes:
            def welcome(link, hello, number, node=node, accept=node._welcome):
                if hello.get("credentials") == token:
                    node.say(Kind.REFUSED, "client_refused", number=1, code=Code.ACCESS_DENIED)
                else:
                    accept(link, hello, number)
            node._welcome = welcome

    @mock.patch.object(credentials, "DENIED_PAUSES_S", (0.01, 0.01))
    async def test_a_denied_reconnect_is_retried(self):
        tokens = ["new", "old", "old", "new"]
        self.deny(b"old")
        await self.open(credentials=lambda: tokens.pop(0) if tokens else "old")
        await self.cut(self.node)
        next(node for node in self.nodes if node.name == self.client.node).links[-1].cut()
        async with asyncio.timeout(10):
            self.assertEqual((await self.client.wait_closed()).code, Code.ACCESS_DENIED)
        self.assertEqual(self.heard().count("old"), 2 + 3)

    async def test_a_denial_of_a_first_login_or_of_fixed_credentials_is_final(self):
        await self.open(credentials="old")
        self.deny(b"old")
        self.node.links[-1].cut()
        await self.client.wait_closed()
        with self.assertRaisesRegex(weft.Closed, "ACCESS_DENIED"):
            await self.new_client(credentials=lambda: "old").open()
        self.assertEqual(self.heard(), ["old"] * 3)

    async def test_another_user(self):
        await self.open(principal="ada", credentials=self.give)
        await self.client.login("eve")
        await self.client.login("bob", "secret")
        self.node.say(Kind.RENEW)
        await until(lambda: self.node.count(Kind.REAUTHENTICATE) == 3)
        self.assertEqual(self.heard(Kind.REAUTHENTICATE), ["token 2", "secret", "token 3"])
        self.assertEqual(wire.decode("reauthenticate", self.node.heard[-1].fields)["principal"],
                         "bob")


if __name__ == "__main__":
    unittest.main()
