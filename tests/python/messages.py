"""messages.py - messages of the Python client: publishing, rules, histories, and that each one is
told once and in order after a time away. Against nodes in this process."""

import asyncio
import logging
import unittest
from datetime import timedelta

from _client import ClientTest, until

import weft
from weft import Version, wire
from weft.numbers import Code, Kind, Reason, Type
from weft.wire import SessionId

ANN = SessionId(1, 2)
ALL = (1 << 32) - 1


class MessagesTest(ClientTest):
    """A client that reads chat/7. `seen` has m1, -3 for three that are missing, ? for a resync."""

    def note(self, seen):
        def note(update):
            text = f"-{update.missed}" if update.missed else update.value or str(update.ended)
            seen.append(text + "?" * update.is_resync)
        return note

    async def read(self, seen=None, selector="chat/**", **options):
        await self.client.subscribe(selector, self.note(self.seen if seen is None else seen),
                                    **options)
        return self.said(self.nodes[0])[-1]

    def said(self, node):
        """The subscriptions that the node has heard of: `last`, and the places with their n."""
        found = [message for message in node.heard if message.kind == Kind.SUBSCRIBE]
        return [(wire.decode("subscription", message.fields).get("last"),
                 [(row["path"], row["n"]) for row in wire.groups_decode("topic_place",
                                                                        message.body)])
                for message in found]

    def say(self, node, kind, schema, body, fields):
        node.links[-1].hear(wire.ENVELOPE + wire.message(kind, wire.encode(schema, fields), body))

    def message(self, node, n, term=5, path="chat/7", **more):
        """Sends the n-th message."""
        self.say(node, Kind.UPDATE, "topic_update", f"m{n}".encode(), {
            "path": path, "type": Type.STRING, "term": term, "instance": 1, "n": n, "number": n,
            **more})

    def missed(self, node, count, n, term=5, number=0):
        self.say(node, Kind.MISSED, "topic_missed", b"", {
            "path": "chat/7", "count": count, "term": term, "instance": 1, "n": n,
            "number": number or n})

    async def move(self, node, target, subscriptions=1):
        """The session goes on at another node."""
        for each in self.nodes:
            each.is_down = each is not target
        await self.cut(node)
        await until(lambda: target.count(Kind.SUBSCRIBE) == subscriptions)


class Calls(MessagesTest):
    """What the calls say, and return."""

    async def test_publish_and_rules(self):
        a, client = self.nodes[0], self.client
        self.assertEqual(await client.publish("/chat/7", "hi"), Version(1, 1, 1))
        fields = wire.decode("topic_set", a.heard[-1].fields)
        self.assertEqual(fields, {"path": "chat/7", "type": Type.STRING, "mode": 4})
        for call, said in (
                (client.keep("c/**", last=9, age=timedelta(days=1), authors=True),
                 {"last": 9, "age_ms": 86400000, "authors": True}),
                (client.keep("c/**", last=0), {}), (client.keep("c/**", age=1.5), {"age_ms": 1500}),
                (client.unkeep("c/**"), {"is_removed": True})):
            await call
            self.assertEqual(wire.decode("topic_rule", a.heard[-1].fields),
                             {"selector": "c/**", **said})
        for bad in ({}, {"age": 0}, {"last": -1}, {"last": 1 << 32}):
            with self.assertRaises(weft.Error) as caught:
                await client.keep("c", **bad)
            self.assertEqual(caught.exception.code, Code.INVALID_ARGUMENT)
        with self.assertRaises(weft.Error):
            await client.subscribe("c", print, last=10001)

    async def test_a_version_may_be_a_string(self):
        a, version, text = self.nodes[0], Version(3, 0x731a0c19e02b7d4, 17), "3-0731a0c19e02b7d4-17"
        self.assertEqual((version.text, Version.parse(text)), (text, version))
        self.assertEqual(Version.parse(list(version)), version)
        for schema, call in (("topic_set", self.client.set("a", "x", if_version=text)),
                             ("topic_set", self.client.append("a", "x", if_version=text)),
                             ("topic_fetch", self.client.history("a", before=text))):
            await call
            fields = wire.decode(schema, a.heard[-1].fields)
            self.assertEqual((fields["term"], fields["instance"], fields["n"]), version)
        for bad in ("", "3-1", "0-1-1", "3-g-1", "3-1-1\n", 17, "9" * 20 + "-1-1"):
            with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT"):
                await self.client.set("a", "x", if_version=bad)

    async def test_none_as_the_expected_value_is_no_condition_and_warns_once(self):
        await self.client.set("a", {"by": "ada"})
        logging.disable(logging.NOTSET)
        with self.assertLogs("weft", "WARNING") as caught:
            for _ in range(2):
                await self.client.set("a", {"by": "bob"}, if_value=None)
        self.assertEqual(len(caught.output), 1)
        self.assertIn("Json(None)", caught.output[0])

    async def test_no_condition_is_ignored(self):
        a = self.nodes[0]
        for two in ({"if_absent": True, "if_value": 0}, {"if_value": 0, "if_version": "1-1-1"}):
            with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT.*only one of"):
                await self.client.set("a", 1, **two)
        a.is_slow = True
        closing = asyncio.create_task(self.client.close_sessions(ANN, expect_max=0))
        await until(lambda: a.count(Kind.COMMAND))
        fields = wire.decode("command", a.heard[-1].fields)
        self.assertEqual((fields["filter"], fields["dry_run"]), (f"$SessionId is '{ANN}'", True))
        a.say(Kind.RESULT, "result", number=a.heard[-1].correlation, code=Code.OK, matched=1)
        with self.assertRaisesRegex(weft.Error, "LIMIT_REACHED"):
            await closing

    async def answer(self, total, *rows):
        """Answers the next FETCH, and returns its fields."""
        a = self.nodes[0]
        await until(lambda: a.heard[-1].kind == Kind.FETCH)
        asked = a.heard.pop()
        a.say(Kind.TOPICS, "topic_rows", wire.groups_encode("topic_row", (
            {"type": Type.STRING, "term": 5, "instance": 1, "n": 1, **row} for row in rows)),
            asked.correlation, code=Code.OK, total=total)
        return wire.decode("topic_fetch", asked.fields)

    async def test_rules_and_a_history_are_read_page_by_page(self):
        self.nodes[0].is_slow = True
        reading = asyncio.create_task(self.client.rules())
        asked = [await self.answer(2, {"path": "a", "last": 9}),
                 await self.answer(1, {"path": "b/**", "age_ms": 5000, "authors": True})]
        self.assertEqual(asked, [{"selector": "**", "limit": 10000, "rules": True, **after}
                                 for after in ({}, {"after": "a"})])
        self.assertEqual(await reading,
                         [weft.Rule("a", 9), weft.Rule("b/**", age=5.0, authors=True)])

        def row(n):
            return {"path": "chat/7", "n": n, "value": f"m{n}".encode(), "number": n,
                    "at_ms": 1500, "principal": "ann", "session": ANN}

        reading = asyncio.create_task(self.client.history("chat/7", before=Version(5, 1, 8),
                                                          limit=3))
        asked = [await self.answer(7, row(6), row(7)), await self.answer(5, row(5))]
        self.assertEqual([(fields["n"], fields["limit"]) for fields in asked], [(8, 3), (6, 1)])
        updates = await reading
        self.assertEqual([update.value for update in updates], ["m5", "m6", "m7"])
        self.assertEqual(updates[0], weft.Update(
            "chat/7", "m5", Version(5, 1, 5), is_snapshot=True, number=5, time=1.5, principal="ann",
            session=ANN))


class Recovery(MessagesTest):
    """Each message once and in order, or `missed`."""

    async def test_after_a_time_away(self):
        a, b, _ = self.nodes
        self.assertEqual(await self.read(last=2), (3, []))
        self.message(a, 1, is_snapshot=True)
        self.message(a, 2)
        self.missed(a, 0, 3)  # so far is the path
        b.is_slow = True
        await self.move(a, b)
        self.message(b, 9)  # too early: it comes again behind DONE
        self.assertEqual(self.said(b), [(ALL, [("chat/7", 3)])])
        b.say(Kind.DONE, number=b.heard[-1].correlation)
        self.message(b, 3, is_snapshot=True)
        self.missed(b, 4, 7)
        self.message(b, 8, is_snapshot=True)
        self.message(b, 9)
        b.say(Kind.SNAPSHOTS_SENT)
        self.assertEqual(self.seen, ["m1", "m2", "-4", "m8", "m9"])

    async def test_each_subscription_has_its_own_place(self):
        a, b, _ = self.nodes
        plain, second = [], []
        await self.read(last=0)
        await self.read(plain)
        self.message(a, 4)
        self.message(a, 5)
        await self.read(second, last=2)
        self.message(a, 4, is_snapshot=True)
        await self.move(a, b, 3)
        self.assertEqual(self.said(b), [(ALL, [("chat/7", 4)]), (None, []),
                                        (ALL, [("chat/7", 4)])])
        self.message(b, 5, is_snapshot=True)
        self.message(b, 6, is_snapshot=True)
        self.message(b, 7)
        self.assertEqual(self.seen, ["m4", "m5", "m6", "m7"])
        self.assertEqual(second, ["m4", "m5", "m6", "m7"])
        self.assertEqual(plain, ["m4", "m5", "m7?"])

    async def test_a_node_with_another_history_sets_the_place(self):
        a, b, _ = self.nodes
        await self.read(last=0)
        self.message(a, 50)
        self.missed(a, 1, 20)  # for another subscription
        self.missed(a, 1, 50)
        await self.move(a, b)
        self.missed(b, 1, 2, term=1)
        self.message(b, 3, term=1, is_snapshot=True)
        self.message(b, 4, term=1)
        self.assertEqual(self.seen, ["m50", "-1", "-1", "m3", "m4"])
        await self.move(b, a, 2)
        a.say(Kind.MISSED, "topic_missed", path="chat/7", count=1, is_unknown=True)
        await self.move(a, b, 2)
        self.assertEqual(self.said(b)[-1], (ALL, []), "that node knew no message")

    async def test_a_loss_that_only_versions_show(self):
        """As after a split."""
        a, b, _ = self.nodes
        await self.read(last=0)
        self.message(a, 50)
        await self.move(a, b)
        self.missed(b, 1, 3, term=6, number=50)
        self.message(b, 4, term=6, number=51, is_snapshot=True)
        self.assertEqual(self.seen, ["m50", "-1", "m4"])

    async def test_no_message_comes_twice_after_access_is_restored(self):
        a = self.nodes[0]
        await self.read(last=0)

        def kept(*numbers):
            for n in numbers:
                self.message(a, n, is_snapshot=True)

        def revoke():
            self.seen.clear()
            a.say(Kind.UNSUBSCRIBED, "unsubscribed", path="chat/7", reason=weft.Ended.AUTHORIZATION)
            self.assertEqual(self.seen.pop(), str(weft.Ended.AUTHORIZATION))

        kept(2, 3)
        for replay, expected in (
                (lambda: kept(2, 3, 4), ["m4"]),
                (lambda: (self.missed(a, 2, 2), kept(3, 4, 5)), ["m5"]),
                (lambda: (self.missed(a, 7, 7), kept(8)), ["-2", "m8"]),
                (lambda: kept(11, 12), ["-2", "m11", "m12"]),
                (lambda: self.missed(a, 0, 14), ["-2"]),  # none is kept
                (lambda: self.message(a, 1, term=1), ["m1"])):  # the mesh has restarted
            revoke()
            replay()
            self.assertEqual(self.seen, expected)

    async def test_a_node_that_drains(self):
        await self.go_through_a_drain(True)

    async def test_a_node_that_drains_and_keeps_no_messages(self):
        await self.go_through_a_drain(False)

    async def go_through_a_drain(self, is_kept):
        a, b, _ = self.nodes
        plain = []
        await self.read(last=0)
        await self.read(plain)
        self.message(a, 1)
        await self.drain()
        await until(lambda: b.count(Kind.SUBSCRIBE) == 2)
        self.message(a, 2)
        if is_kept:
            self.message(b, 2, is_snapshot=True)
            self.message(b, 3, is_snapshot=True)
        else:
            self.missed(b, 2, 3)
        self.message(b, 4)
        b.say(Kind.SNAPSHOTS_SENT)
        for n in (3, 4, 5):
            self.message(a, n)
        self.message(b, 5)  # the new node is a little behind
        self.end_former()
        self.message(b, 6)
        self.assertEqual((self.seen, plain), ([f"m{n}" for n in range(1, 7)],) * 2)

    async def test_the_first_messages_of_a_path_may_be_on_the_former_connection(self):
        a, b, _ = self.nodes
        await self.read()
        await self.drain()
        await until(lambda: b.count(Kind.SUBSCRIBE))
        self.message(b, 3)
        for n in (1, 2, 3):
            self.message(a, n)
        self.assertEqual(self.seen, ["m1", "m2", "m3"])

    async def test_what_a_draining_node_did_not_tell_is_missed(self):
        a, b, _ = self.nodes
        await self.read(last=0)
        self.message(a, 1)
        await self.drain()
        await until(lambda: b.count(Kind.SUBSCRIBE))
        self.missed(b, 4, 5)
        self.message(b, 6)
        self.message(a, 2)
        self.message(a, 3)
        self.end_former()
        self.assertEqual(self.seen, ["m1", "m2", "m3", "-2", "m6"])

    async def test_late_messages_are_delivered_or_counted_and_move_no_place(self):
        (a, b, _), updates, live = self.nodes, [], []
        await self.client.subscribe("chat/**", updates.append, last=0, late=True)
        await self.read(last=0)
        await self.client.subscribe("chat/**", self.note(live), late=True)
        await self.read(plain := [])
        self.message(a, 2)
        for _ in range(2):
            self.message(a, 1, term=4, is_late=True)
        self.message(a, 3)
        self.say(a, Kind.MISSED, "topic_missed", b"", {
            "path": "chat/7", "count": 1, "term": 5, "instance": 1, "n": 4, "number": 4,
            "is_unknown": True})
        self.assertEqual([(each.value, each.is_late, each.is_unknown) for each in updates], [
            ("m2", False, False), ("m1", True, False), ("m3", False, False), (None, False, True)])
        self.assertEqual((self.seen, live, plain),
                         (["m2", "-1", "m3", "-1"], ["m2", "m1", "m3"], ["m2", "m3"]))
        self.message(a, 2, term=4, is_late=True)
        await self.move(a, b, 4)
        self.assertEqual(self.said(b), [(ALL, [("chat/7", 4)])] * 2 + [(None, [])] * 2)
        for node in (a, b):
            self.assertEqual([wire.decode("subscription", each.fields).get("late", False)
                              for each in node.heard if each.kind == Kind.SUBSCRIBE],
                             [True, False, True, False])

    async def test_removed_messages(self):
        a = self.nodes[0]
        await self.read(last=0)
        self.message(a, 1)
        a.say(Kind.UNSUBSCRIBED, "unsubscribed", path="chat/7", reason=4, term=5, instance=1, n=2)
        a.update("chat/7", 1, "value")
        self.assertEqual(self.seen, ["m1", "REMOVED", "value"])


class Loops(MessagesTest):
    """`async for` over a subscription."""

    async def test_a_loop_ends_when_it_is_left(self):
        a = self.nodes[0]

        async def read():
            async for update in self.client.subscribe("chat/7", last=1):
                self.note(self.seen)(update)
                if update.value == "m5":
                    break

        reading = asyncio.create_task(read())
        await until(lambda: a.count(Kind.SUBSCRIBE))
        await asyncio.sleep(0)
        self.message(a, 1, is_snapshot=True)
        self.missed(a, 2, 3)
        for n in (4, 5, 6):
            self.message(a, n)
        await reading
        await until(lambda: a.count(Kind.UNSUBSCRIBE))
        self.assertEqual(self.seen, ["m1", "-2", "m4", "m5"])

    async def test_a_loop_ends_with_its_subscription_or_session(self):
        a = self.nodes[0]

        async def begin():
            task = asyncio.create_task(anext(self.client.subscribe("chat/7"), None))
            count = a.count(Kind.SUBSCRIBE)
            await until(lambda: a.count(Kind.SUBSCRIBE) > count)
            return task

        stopped = await begin()
        a.say(Kind.UNSUBSCRIBED, "unsubscribed", selector="chat/7", reason=1)
        self.assertEqual((await stopped).ended, 1)
        left = await begin()
        await self.client.unsubscribe("chat/7")
        self.assertIsNone(await left)
        closed = await begin()
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.CLOSED_BY_CONTROLLER, text="go home")
        with self.assertRaisesRegex(weft.Closed, "go home"):
            await closed


class Amendments(MessagesTest):
    """Erasing and replacing messages, and TTLs."""

    def amendment(self, node, n, target, is_erased, term=5, **more):
        """The n-th message amends an earlier one. An erasure has no body, whatever its type."""
        self.say(node, Kind.UPDATE, "topic_update", b"" if is_erased else b"new", {
            "path": "chat/7", "type": Type.INT64 if is_erased else Type.STRING, "term": term,
            "instance": 1, "n": n, "number": n, "amends_term": 5, "amends_instance": 1,
            "amends_n": target, "is_erased": is_erased, **more})

    async def test_writes_are_sent_again_with_retry(self):
        a, version = self.nodes[0], Version(5, 1, 3)
        amends = {"mode": 4, "amends": True, **version._asdict()}
        async with self.new_client(retry=True) as client:
            a.is_slow = True
            for call, wanted, body in (
                    (client.erase("a", version), {**amends, "is_erased": True}, b""),
                    (client.replace("a", "5-1-3", b"new"), amends, b"new"),
                    (client.set("a", b"x", ttl=timedelta(seconds=2)), {"ttl_ms": 2000}, b"x"),
                    (client.append("a", b"x", ttl=0.0001), {"mode": 3, "ttl_ms": 1}, b"x"),
                    (client.set("a", b"x", ttl=float("inf")), {}, b"x")):
                task = asyncio.create_task(call)
                for code in (Code.OUTCOME_UNKNOWN, Code.OK):
                    a.heard.clear()
                    await until(lambda: a.count(Kind.SET))
                    sent = a.heard[-1]
                    fields = wire.decode("topic_set", sent.fields)
                    for name in ("producer", "seq", "settled", "age_ms"):
                        fields.pop(name, None)
                    self.assertEqual((fields, sent.body),
                                     ({"path": "a", "type": Type.BINARY, **wanted}, body))
                    a.say(Kind.TOPIC, "topic_result", number=sent.correlation, code=code, n=4)
                self.assertEqual((await task).n, 4)

    async def test_wrong_arguments(self):
        client = self.client
        for call in (client.erase("a", None), client.replace("a", 3, "x"),
                     *(client.set("a", 1, ttl=ttl) for ttl in (-1, float("nan"), "soon", 2**33))):
            with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT"):
                await call
        self.assertEqual(self.nodes[0].count(Kind.SET), 0)

    async def test_only_those_who_ask_get_them_but_all_cursors_advance(self):
        (a, b, _), plain, gapless, updates = self.nodes, [], [], []
        await self.read(plain)
        await self.read(gapless, last=0)
        await self.client.subscribe("chat/**", updates.append, amendments=True)
        self.message(a, 1)
        self.amendment(a, 2, 1, False)
        self.message(a, 3)
        self.amendment(a, 4, 3, True)
        self.amendment(a, 1, 1, True, term=4, is_late=True)
        self.assertEqual((plain, gapless), (["m1", "m3"], ["m1", "m3"]))
        self.assertEqual([(each.value, each.amends, each.is_erased) for each in updates], [
            ("m1", None, False), ("new", Version(5, 1, 1), False), ("m3", None, False),
            (None, Version(5, 1, 3), True)])

        await self.move(a, b, 3)
        self.assertEqual(self.said(b)[1], (ALL, [("chat/7", 4)]))
        self.assertEqual([wire.decode("subscription", each.fields).get("amendments")
                          for each in b.heard if each.kind == Kind.SUBSCRIBE], [None, None, True])
        self.amendment(b, 6, 1, True)
        self.message(b, 7)
        self.message(b, 8)
        self.assertEqual(plain[2:], ["m7?", "m8"], "a hidden amendment hides no gap")

    async def test_they_are_not_pushed(self):
        async with self.new_client(pushed=lambda update: self.seen.append(update.value)):
            self.amendment(self.nodes[0], 2, 1, False)
            self.message(self.nodes[0], 3)
        self.assertEqual(self.seen, ["m3"])


if __name__ == "__main__":
    unittest.main()
