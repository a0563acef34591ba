"""emit.py - emitted messages and named sessions in the Python client, against nodes in this
process."""

import asyncio
import contextlib
import logging
import unittest

from _client import ClientTest, until

import weft
from weft import wire
from weft.credit import INBOX_WINDOW
from weft.numbers import Code, Ended, Kind, Reason, Type

JOBS_TAG = 2647275362367719  # of the group w on jobs/**; the same in every client


def deliver(node, value, **fields):
    node.say(Kind.DELIVER, "emit_delivery", value.encode(),
             **{"path": "jobs/1", "type": Type.STRING, "origin": 9, **fields})


def job(node, position, **more):
    deliver(node, f"j{position}", **{"position": position, "seq": position, "delivery": 1, **more})


def stub(node, position):
    node.say(Kind.DELIVER, "emit_delivery", position=position, is_stub=True)


class EmitTest(ClientTest):
    options = {}

    def new_client(self, **options):
        return super().new_client(**{**self.options, **options})

    async def subscribe(self, selector, callback=None, **options):
        return await self.client.subscribe(selector, callback or self.seen.append, emitted=True,
                                           **options)

    async def fields(self, node, kind, schema):
        return [wire.decode(schema, each.fields) for each in await self.taken(node, kind)]

    async def acks(self, node):
        """Returns the ACKs since the last call, as "1", "1-3" and, for the first stage, "r1"."""
        return [f"{'r' * each.get('is_received', 0)}{each['position']}" +
                (f"-{each['position'] + each['more']}" if "more" in each else "")
                for each in await self.fields(node, Kind.ACK, "emit_ack") if "position" in each]

    def values(self):
        values, self.seen[:] = [each.value for each in self.seen], []
        return values

    async def fail_over(self):
        self.nodes[0].is_down = self.nodes[2].is_down = True
        await self.cut(self.nodes[0])
        return self.nodes[1]

    async def fails(self, call, code):
        with self.assertRaises(weft.Error) as caught:
            await call()
        self.assertEqual(caught.exception.code, code)
        return caught.exception

    async def check_levels(self, expected):
        for options in {}, {"group": "g"}, {"group": "h", "delivery": 0}:
            await self.subscribe("a", **options)
        self.assertEqual([each.get("delivery", 0) for each in
                          await self.fields(self.nodes[0], Kind.SUBSCRIBE, "subscription")],
                         expected)

    async def check_retry(self, is_durable):
        a = self.nodes[0]
        calls = asyncio.gather(self.client.emit("a", 1, delivery=2),
                               self.client.emit("b", 2, delivery=1), return_exceptions=True)
        first = await self.taken(a, Kind.EMIT)
        for message, code in zip(first, (Code.OUTCOME_UNKNOWN, Code.CLUSTER_ROUTING)):
            a.say(Kind.ERROR, "client_error", number=message.correlation, code=code)
        sent = [wire.decode("emit", each.fields) for each in first]
        self.assertEqual([(each["seq"], each.get("after")) for each in sent], [(1, None), (2, 1)])
        self.assertEqual(await self.fields(a, Kind.EMIT, "emit"), sent)
        self.mesh.welcome["is_resumed"] = is_durable
        b = await self.fail_over()
        third = await self.taken(b, Kind.EMIT)
        if not is_durable:  # its predecessor has failed
            del sent[0], sent[0]["after"]
        self.assertEqual([wire.decode("emit", each.fields) for each in third], sent)
        for message in third:
            b.say(Kind.EMITTED, number=message.correlation)
        two, one = await calls
        self.assertEqual((two if is_durable else two.may_have_run, one), (not is_durable, 0))


class Emitting(EmitTest):
    options = {"retry": True}

    async def test_the_principal_comes_from_the_node(self):
        for welcome, first, second in (({"principal": "ada"}, "ada", "eve"), ({}, "", "")):
            a, self.mesh.welcome = self.nodes[0], welcome
            a.is_slow = True
            async with self.new_client(principal="x") as client:
                self.assertEqual(client.principal, first)
                login = asyncio.ensure_future(client.login("y", "token"))
                asked, = await self.taken(a, Kind.REAUTHENTICATE)
                a.say(Kind.DONE, body=b"eve" * ("principal" in welcome), number=asked.correlation)
                await login
                self.assertEqual(client.principal, second)

    async def test_options_answers_and_keys(self):
        a, emit = self.nodes[0], self.client.emit
        self.assertEqual(await emit("/a/b/", None, headers={"k": "v"}), 0)
        calls = asyncio.gather(emit("a", 1, delivery=1, ttl=2, headers=[("k", "1"), ("k", "")]),
                               emit("a", retain=True), emit("a", 2, delivery=2))
        plain, *sent = await self.taken(a, Kind.EMIT)
        one, clear, two = (wire.decode("emit", each.fields) for each in sent)
        self.assertEqual((plain.flags, plain.body), (0, b"null"))
        self.assertEqual(wire.groups_decode("emit_header", one["headers"]),
                         [{"name": "k", "value": b"1"}, {"name": "k"}])
        self.assertEqual((one["ttl_ms"], clear["clears"], sent[1].body), (2000, True, b""))
        self.assertEqual(await self.taken(a, Kind.ACK), [])
        for at, message in enumerate(sent):
            a.say(Kind.EMITTED, "emit_result", number=message.correlation, dropped=at)
        self.assertEqual(await calls, [0, 1, 2])
        self.assertEqual(await self.fields(a, Kind.ACK, "emit_ack"), [{"key": two["key"]}])
        logging.disable(logging.NOTSET)
        with self.assertLogs("weft") as logged:
            a.say(Kind.ERROR, "client_error", code=Code.ACCESS_DENIED)
        self.assertIn("not delivered: ACCESS_DENIED", logged.output[0])

    async def test_wrong_input_is_rejected(self):
        emit, subscribe = self.client.emit, self.client.subscribe
        for path in ("", "a//b", "a/+", "a/**", "a*"):
            await self.fails(lambda: emit(path, 1), Code.INVALID_PATH)
        for options in ({"delivery": 3}, {"delivery": "1"}, {"ttl": 0.01}, {"ttl": 1e9},
                        {"headers": "k"}, {"headers": {"k": 1}}, {"headers": ["kv"]},
                        {"headers": 5}, {"headers": {"k": "a\0"}}):
            await self.fails(lambda: emit("a", 1, **options), Code.INVALID_ARGUMENT)
        for value, options in ((1, {"retain": True, "headers": {"k": "x" * 4000}}),
                               ("x" * 2**20, {}), (1, {"headers": {"k": "x" * 40000}})):
            await self.fails(lambda: emit("a", value, **options), Code.LIMIT_REACHED)
        for options in ({"group": "g"}, {"delivery": 1}, {"emitted": True, "last": 1},
                        {"emitted": True, "replay": "ifNew"}, {"emitted": True, "group": 7},
                        {"emitted": True, "group": "g" * 1025}):
            await self.fails(lambda: subscribe("a", print, **options), Code.INVALID_ARGUMENT)
        for options in ({"expiry": 1}, {"name": "n" * 257}, {"name": "n", "expiry": -1},
                        {"name": "n", "will": {"path": "a"}}, {"name": "n", "will": weft.Will("+")},
                        {"name": "n", "will": weft.Will("a", "x" * 40000)}):
            self.assertRaises(ValueError, self.new_client, **options)
        await asyncio.sleep(0.01)
        self.assertEqual(self.nodes[0].count(Kind.EMIT, Kind.SUBSCRIBE), 0)

    async def test_a_loop_at_level_0_is_at_most_a_subscribers_window_ahead_of_the_node(self):
        a = self.nodes[0]
        a.is_slow = True

        async def produce():
            for count in range(1250):
                await self.client.emit("a", count)

        loop = asyncio.ensure_future(produce())
        first, _ = await self.taken(a, Kind.ACK)
        self.assertEqual(a.count(Kind.EMIT), weft.Options().window)
        a.say(Kind.DONE, number=first.correlation)
        await loop

    async def test_unsent_messages_fail_over(self):
        self.mesh.is_down = True
        self.nodes[0].is_down = self.nodes[2].is_down = True
        self.nodes[0].links[-1].cut()
        await self.client.emit("a", "one")
        self.mesh.is_down = False
        await until(lambda: self.nodes[1].count(Kind.EMIT) == 1)

    async def test_retry_does_not_resend_level_2_without_its_key(self):
        await self.check_retry(False)


class Receiving(EmitTest):
    async def test_the_default_level_is_1_in_a_group(self):
        await self.check_levels([0, 1, 0])

    async def test_the_text_of_json_is_kept(self):
        await self.subscribe("jobs/1")
        deliver(self.nodes[0], "1.10", type=Type.JSON)
        self.assertEqual([(each.value, each.text) for each in self.seen], [(1.1, "1.10")])

    async def test_deliveries_go_by_selector_tag_and_the_dollar_rule(self):
        a, grouped = self.nodes[0], []
        await self.subscribe("**", skip_own=True, replay="if_new")
        await self.subscribe("jobs/**", grouped.append, group="w", delivery=2)
        every, group = await self.fields(a, Kind.SUBSCRIBE, "subscription")
        self.assertEqual((every["skip_own"], every["replay"], group["delivery"], group["tag"]),
                         (True, 1, 2, JOBS_TAG))
        deliver(a, "live", headers=wire.groups_encode("emit_header", [
            {"name": "k", "value": "ü"}, {"name": ":correlation", "value": b"\0"}]))
        deliver(a, "mine", is_group=True, tag=JOBS_TAG)
        deliver(a, "system", path="$SYS/x")
        deliver(a, "old", is_replay=True, tag=every["tag"])
        for n, more in ((1, {"is_snapshot": True}), (2, {"is_emitted": True}), (3, {}), (3, {})):
            a.update("jobs/1", n, f"v{n}", **more)
        deliver(a, "", is_retained=True, clears=True)
        a.say(Kind.MISSED, "topic_missed", path="other", count=4)
        live, old, value, cleared, missed = self.seen
        self.assertEqual(live.headers, (("k", "ü"), (":correlation", b"\0")))
        self.assertEqual((old.is_snapshot, value.is_emitted, cleared.ended, missed.missed),
                         (True, False, Ended.REMOVED, 4))
        self.assertEqual((self.values(), [each.value for each in grouped]),
                         (["live", "old", "v3", None, None], ["mine"]))

    async def test_a_delivery_is_acknowledged_when_all_callbacks_have_finished(self):
        a, gate, started = self.nodes[0], asyncio.Event(), []
        await self.subscribe("jobs/+", delivery=1)
        for position in (1, 2, 3):
            job(a, position)
        self.assertEqual(await self.acks(a), ["1-3"])
        await self.subscribe("jobs/1", lambda update: started.append(update.value) or gate.wait())
        for position in (4, 5, 4):
            job(a, position)
        self.assertEqual(await self.acks(a), [])
        gate.set()
        self.assertEqual((await self.acks(a), started), (["4-5"], ["j4", "j5"]))

    async def test_a_callback_that_fails_gets_the_message_again(self):
        a, calls = self.nodes[0], []

        async def reject():
            raise RuntimeError("later")

        def callback(update):
            calls.append((update.value, update.is_redelivery))
            if len(calls) == 1:
                raise RuntimeError("now")
            return reject() if len(calls) == 3 else None

        await self.subscribe("jobs/1", callback, delivery=1)
        job(a, 1)
        job(a, 2)
        await asyncio.sleep(2.9)
        self.assertEqual(await self.acks(a), ["2"])
        await asyncio.sleep(0.2)
        self.assertEqual(await self.acks(a), ["1"])
        self.assertEqual(calls, [("j1", False), ("j2", False), ("j1", True), ("j1", True)])

    async def test_a_position_of_a_lost_inbox_is_not_acknowledged(self):
        gates = asyncio.Semaphore(0)
        await self.subscribe("jobs/1", lambda _: gates.acquire(), delivery=1)
        job(self.nodes[0], 1)
        b = await self.fail_over()
        self.assertNotIn("replay", (await self.fields(b, Kind.SUBSCRIBE, "subscription"))[0])
        job(b, 1)
        for expected in ([], [], ["1"]):  # the first job, `missed`, and the second job
            gates.release()
            self.assertEqual(await self.acks(b), expected)

    async def test_during_a_drain_each_message_arrives_once_and_in_order(self):
        a, b = self.nodes[:2]
        await self.subscribe("jobs/1", delivery=1)
        await self.drain()
        for node, seq in ((b, 2), (b, 3), (a, 1), (a, 2), (a, 3)):
            deliver(node, f"m{seq}", seq=seq)
        job(b, 1, seq=4)
        deliver(b, "m5", seq=5)
        job(a, 8, seq=4)
        self.assertEqual(await self.acks(a), ["8"])
        self.end_former()
        deliver(b, "m3", seq=3)
        self.assertEqual((self.values(), await self.acks(b)),
                         (["m1", "m2", "m3", "j8", "m5"], ["1"]))

    async def test_a_resumption_long_after_a_move_repeats_nothing_of_the_former_node(self):
        a, b = self.nodes[:2]
        await self.subscribe("jobs/**")
        await self.drain()
        tag = (await self.fields(b, Kind.SUBSCRIBE, "subscription"))[0]["tag"]
        deliver(a, "new", seq=1, is_retained=True)
        self.end_former()
        await asyncio.sleep(20)
        await self.cut(b)
        deliver(b, "old", is_replay=True, is_retained=True, tag=tag)
        deliver(b, "new", seq=1, is_retained=True)
        deliver(b, "next", seq=2)
        self.assertEqual(self.values(), ["new", "next"])

    async def test_a_replay_does_not_follow_the_former_nodes_newer_message(self):
        a, b = self.nodes[:2]
        await self.subscribe("jobs/**")
        await self.drain()
        tag = (await self.fields(b, Kind.SUBSCRIBE, "subscription"))[0]["tag"]
        deliver(b, "old", is_replay=True, is_retained=True, tag=tag)
        deliver(b, "other", path="jobs/2", is_replay=True, is_retained=True, tag=tag)
        for node in b, a:
            deliver(node, "new", seq=1, is_retained=True)
        self.end_former()
        self.assertEqual(self.values(), ["new", "other"])

    async def test_a_former_connection_that_lags_keeps_the_order(self):
        a, b = self.nodes[:2]
        published, inboxed, values = [], [], []
        await self.subscribe("jobs/1")
        await self.watch("chat", published)
        await self.subscribe("chat", lambda update: inboxed.append(update.value))
        await self.watch("value", values)
        a.update("value", 1, "v0")
        a.is_slow = True
        await self.drain()
        for node, numbers in (b, [3]), (a, [1, 2]):
            await asyncio.sleep(3)
            for n in numbers:
                deliver(node, f"m{n}", seq=n)
                node.update("value", n + 1, f"v{n}")
                node.links[-1].hear(wire.ENVELOPE + wire.message(Kind.UPDATE, wire.encode(
                    "topic_update", {"path": "chat", "type": Type.STRING, "term": 1, "instance": 1,
                                     "n": n, "number": n}), f"m{n}".encode(), 0))
        for call in await self.taken(a, Kind.ACK):
            a.say(Kind.DONE, number=call.correlation)
        await until(lambda: len(self.seen) == 3)
        self.assertEqual([self.values(), published, inboxed], [["m1", "m2", "m3"]] * 3)
        self.assertEqual(values, ["v0", "v1", "v2", "v3"])

    async def test_a_backlog_at_the_former_node_keeps_the_order(self):
        a, b = self.nodes[:2]
        await self.subscribe("jobs/1", delivery=1, manual_ack=True)
        for position in range(1, 897):
            job(a, position)
        await self.drain()
        job(b, 1, seq=898)
        await asyncio.sleep(3)
        job(a, 897)
        self.end_former()
        self.assertEqual(self.values()[-2:], ["j897", "j1"])

    async def test_a_failover_is_reported_at_level_0(self):
        await self.subscribe("ticks")
        await self.fail_over()
        await until(lambda: self.seen)
        self.assertEqual(self.seen, [weft.Update("ticks", missed=1, is_unknown=True,
                                                 is_emitted=True)])

    async def test_a_drain_that_leaves_messages_behind_is_reported(self):
        await self.subscribe("jobs/+", delivery=1)
        await self.subscribe("ticks")
        await self.drain()
        self.end_former(is_drained=False)
        await until(lambda: self.seen)
        await self.acks(self.nodes[1])
        self.assertEqual(self.seen, [weft.Update(path, missed=1, is_unknown=True, is_emitted=True)
                                     for path in ("jobs/+", "ticks")])

    async def test_missed_for_a_selector_reaches_only_that_subscription_once(self):
        others = []
        await self.subscribe("jobs/+", delivery=1)
        await self.subscribe("**", others.append)
        self.nodes[0].say(Kind.MISSED, "topic_missed", path="jobs/+", count=1, is_selector=True)
        self.assertEqual((len(self.seen), others), (1, []))

    async def test_retained_messages_that_were_cleared_during_a_failover_are_reported(self):
        await self.subscribe("f/+")
        for name in "kept", "lost", "replayed", "cleared":
            deliver(self.nodes[0], "v", path=f"f/{name}", is_retained=True)
        deliver(self.nodes[0], "", path="f/cleared", is_retained=True, clears=True)
        deliver(self.nodes[0], "v", path="f/plain")
        self.mesh.topics["f/kept"] = Type.STRING, 1, b""
        await until(lambda: len(self.seen) == 6)
        deliver(await self.fail_over(), "v", path="f/replayed", is_retained=True)
        await asyncio.sleep(2)
        self.assertEqual([(each.path, each.ended) for each in self.seen[6:] if not each.missed],
                         [("f/replayed", None), ("f/lost", Ended.REMOVED)])

    async def test_a_member_unsubscribes_before_it_gives_up_its_messages(self):
        a, got = self.nodes[0], []
        stop = await self.subscribe("jobs/**", lambda _: asyncio.Event().wait(), group="w")
        await self.subscribe("jobs/**", lambda update: got.append(update.value) or
                             asyncio.Event().wait(), group="w", delivery=1)
        for position in (1, 2):
            job(a, position, is_group=True, tag=JOBS_TAG)
        await stop()
        await asyncio.sleep(0.01)
        self.assertEqual((a.count(Kind.ACK, Kind.UNSUBSCRIBE), len(got)), (0, 1))
        await self.client.unsubscribe("jobs/**")
        await asyncio.sleep(0.01)
        self.assertEqual([each.kind for each in a.heard if each.kind > Kind.SUBSCRIBE],
                         [Kind.UNSUBSCRIBE, Kind.ACK])

    async def check_declined(self, leave, expected):
        a = self.nodes[0]
        await self.subscribe("jobs/**", lambda _: asyncio.Event().wait(), group="w", delivery=2)
        for position, level in (1, 2), (2, 2), (3, 1), (4, 2):
            job(a, position, is_group=True, tag=JOBS_TAG, delivery=level)
        await leave()
        self.assertEqual([(each["position"], each.get("more", 0))
                          for each in await self.fields(a, Kind.ACK, "emit_ack")
                          if "is_declined" in each], expected)

    async def test_level_2_jobs_that_were_not_started_are_declined_by_unsubscribe(self):
        await self.check_declined(lambda: self.client.unsubscribe("jobs/**"), [(2, 0), (4, 0)])

    async def test_close_also_declines_those_in_transit(self):
        await self.check_declined(self.client.close, [(2, 0), (4, 0), (5, 65535)])


class Durable(EmitTest):
    welcome = {"expiry_s": 3600}
    options = {"name": "w", "expiry": 3600, "fresh": True, "retry": True,
               "will": weft.Will("state/w", "offline", delay=1.5, retain=True)}

    async def test_hello(self):
        a = self.nodes[0]
        await self.cut(a)
        first, second = await self.fields(a, Kind.HELLO, "client_hello")
        self.assertEqual(second.pop("previous"), wire.SessionId(7, 1))
        self.assertEqual(first, {**second, "is_fresh": True})
        self.assertEqual([second.get(name) for name in (
            "name", "is_fresh", "expiry_s", "token", "will_value", "will_delay_s")],
            ["w", None, 3600, None, b"offline", 2])
        self.assertEqual(second["ping_interval_s"], 5)
        self.assertEqual(wire.groups_decode("emit", second["will"]),
                         [{"path": "state/w", "type": Type.STRING, "retain": True}])

    async def test_the_default_level_is_1(self):
        await self.check_levels([1, 1, 0])

    async def test_a_resumption_brings_only_the_values_that_were_set_meanwhile(self):
        a = self.nodes[0]
        await self.subscribe("v/+")
        tag = (await self.fields(a, Kind.SUBSCRIBE, "subscription"))[0]["tag"]
        for name in "123":
            deliver(a, "old", path=f"v/{name}", is_replay=True, tag=tag)
        a.update("v/2", 2, "set")
        self.assertEqual(self.values(), ["old", "old", "old", "set"])
        self.mesh.welcome["is_resumed"] = True
        b = await self.fail_over()
        self.assertNotIn("replay", (await self.fields(b, Kind.SUBSCRIBE, "subscription"))[0])
        for name, value in zip("1234", ("old", "set", "changed", "created")):
            deliver(b, value, path=f"v/{name}", is_replay=True, tag=tag)
        self.assertEqual(self.values(), ["changed", "created"])

    async def test_missed_waits_until_the_program_has_subscribed_again(self):
        a = self.nodes[0]
        a.say(Kind.SUBSCRIPTIONS, body=wire.groups_encode(
            "subscription", [{"selector": "jobs/+", "emitted": True}]))
        for count in 200, 300:
            a.say(Kind.MISSED, "topic_missed", path="jobs/1", count=count)
        a.say(Kind.MISSED, "topic_missed", path="jobs/+", count=1, is_selector=True)
        for _ in range(2):
            await self.subscribe("jobs/+")
        self.assertEqual([(each.path, each.missed, each.is_unknown) for each in self.seen],
                         [("jobs/1", 500, False), ("jobs/+", 1, True)])

    async def test_a_resumption_is_reported_only_at_level_0(self):
        await self.subscribe("jobs/+")
        await self.subscribe("ticks", delivery=0)
        self.mesh.welcome["is_resumed"] = True
        await self.acks(await self.fail_over())
        self.assertEqual([(each.path, each.missed) for each in self.seen], [("ticks", 1)])

    async def test_retry_resends_level_2(self):
        await self.check_retry(True)

    async def test_level_2_is_processed_once_across_a_failover(self):
        a = self.nodes[0]
        await self.subscribe("jobs/1", delivery=2)
        job(a, 1, delivery=2)
        job(a, 2, delivery=2)
        self.assertEqual((await self.acks(a), self.client.resumed), (["r1-2"], False))
        self.mesh.welcome["is_resumed"] = True
        b = await self.fail_over()
        await self.taken(b, Kind.SUBSCRIBE)
        stub(b, 1)
        job(b, 2, delivery=2, is_redelivery=True)
        stub(b, 2)
        stub(b, 7)
        self.assertEqual((await self.acks(b), self.values(), self.client.resumed),
                         (["1", "r2", "2", "7"], ["j1", "j2"], True))

    async def test_a_resumed_subscription_holds_its_deliveries(self):
        a = self.nodes[0]
        a.say(Kind.SUBSCRIPTIONS, body=wire.groups_encode("subscription", [
            {"selector": "jobs/**", "emitted": True, "group": "w", "tag": 77},
            {"selector": "old/+", "emitted": True, "tag": 78}]))
        job(a, 1, is_group=True, tag=77)
        job(a, 2, path="old/1")
        job(a, 3, is_group=True, tag=77)
        self.assertEqual(await self.acks(a), [])
        await self.subscribe("jobs/**", group="w", delivery=1)
        self.assertEqual((self.values(), await self.acks(a)), (["j1", "j3"], ["1", "3"]))
        self.assertEqual(await self.client.stale_subscriptions(), [weft.Subscription("old/+")])
        self.assertEqual(await self.client.drop_stale_subscriptions(), [weft.Subscription("old/+")])
        self.assertEqual(await self.fields(a, Kind.UNSUBSCRIBE, "subscription"),
                         [{"selector": "old/+", "emitted": True}])
        self.assertEqual(await self.acks(a), ["2"])

    def return_to_backlog(self):
        self.nodes[0].say(Kind.SUBSCRIPTIONS, body=wire.groups_encode("subscription", [
            {"selector": "jobs/+", "emitted": True, "tag": 77}]))
        logging.disable(logging.NOTSET)
        for position in range(1, INBOX_WINDOW + 1):
            job(self.nodes[0], position)

    async def test_a_backlog_before_the_subscription_is_no_reason_to_warn(self):
        with self.assertNoLogs("weft", "WARNING"):
            self.return_to_backlog()
            await self.subscribe("jobs/+", delivery=1)
            await asyncio.sleep(60)
        self.assertEqual(len(self.seen), INBOX_WINDOW)

    async def test_a_subscription_that_stays_missing_is_logged(self):
        with self.assertLogs("weft", "WARNING") as logged:
            self.return_to_backlog()
            await asyncio.sleep(60)
        line, = logged.output
        self.assertIn("until the program subscribes to 'jobs/+'", line)

    async def test_leaving_a_loop_keeps_the_subscription_and_its_messages(self):
        a = self.nodes[0]

        async def consume():
            async with contextlib.aclosing(
                    self.client.subscribe("jobs/1", emitted=True, delivery=1)) as updates:
                async for update in updates:
                    if update.value == "j2":
                        break

        loop = asyncio.ensure_future(consume())
        await self.taken(a, Kind.SUBSCRIBE)
        for position in (1, 2, 3):
            job(a, position)
        await loop
        job(a, 4)
        self.assertEqual((await self.acks(a), a.count(Kind.UNSUBSCRIBE)), (["1"], 0))
        await self.subscribe("jobs/1", delivery=1)
        self.assertEqual([each.is_redelivery for each in self.seen], [True, False, False])
        self.assertEqual((self.values(), await self.acks(a)), (["j2", "j3", "j4"], ["2-4"]))

    async def loop_over_jobs(self, count, body_s):
        """Returns the loop's turns and the node's ACKs so far, as each body has found them."""
        a, clock, found = self.nodes[0], asyncio.get_running_loop().clock, []

        async def consume():
            async for _ in self.client.subscribe("jobs/1", emitted=True, delivery=1):
                found.append((clock.turns, a.count(Kind.ACK)))
                clock.now += body_s
                if len(found) == count:
                    break

        loop = asyncio.ensure_future(consume())
        await self.taken(a, Kind.SUBSCRIBE)
        for position in range(1, count + 1):
            job(a, position)
        await loop
        return found

    async def test_a_fast_loop_takes_one_turn_per_message_and_shares_acks(self):
        first, *_, last = await self.loop_over_jobs(200, 0)
        self.assertLess(last[0] - first[0], 220)
        self.assertLess(last[1], 5)
        self.assertTrue((await self.acks(self.nodes[0]))[-1].endswith("199"))

    async def test_a_slow_loop_acknowledges_each_message(self):
        await self.loop_over_jobs(5, 0.002)
        self.assertEqual(await self.acks(self.nodes[0]), ["1", "2", "3", "4"])

    async def test_detach_returns_the_level_2_jobs_that_were_not_started(self):
        a = self.nodes[0]
        await self.subscribe("jobs/**", lambda _: asyncio.Event().wait(), group="w", delivery=2)
        for position in 1, 2, 3:
            job(a, position, is_group=True, tag=JOBS_TAG, delivery=2)
        await asyncio.sleep(0.01)
        await self.client.detach()
        self.assertEqual(await self.fields(a, Kind.ACK, "emit_ack"), [{"unread_from": 2}])

    async def test_detach_reconnects_to_acknowledge_what_was_processed(self):
        a, finish = self.nodes[0], asyncio.Event()
        await self.subscribe("jobs/1", lambda _: finish.wait(), delivery=2)
        job(a, 1, delivery=2)
        await asyncio.sleep(0.01)
        self.mesh.welcome["is_resumed"] = True
        a.links[-1].cut()
        finish.set()
        await until(lambda: self.lost)
        detach = asyncio.ensure_future(self.client.detach())
        await until(lambda: a.count(Kind.HELLO) == 2)
        await asyncio.sleep(0.01)
        a.heard.clear()
        for position in 1, 2:
            job(a, position, delivery=2, is_redelivery=True)
        await detach
        self.assertEqual((await self.acks(a), a.count(Kind.GOODBYE)), (["r1"], 1))
        self.assertEqual(len(self.opened), 1)

    async def test_the_end_of_async_with_detaches_after_the_last_ack(self):
        a = self.nodes[0]
        async with self.client:
            await self.subscribe("jobs/1", delivery=1)
            job(a, 1)
        self.assertEqual([each.kind for each in a.heard[-2:]], [Kind.ACK, Kind.GOODBYE])
        with self.assertRaises(KeyError):
            async with self.new_client():
                raise KeyError()
        self.assertEqual(await self.fields(a, Kind.GOODBYE, "client_goodbye"), [
            {"reason": 1, "detach": True}, {"reason": 1, "detach": True, "fire_will": True}])
        other = self.new_client()
        await other.open()
        await other.close()
        self.assertEqual(await self.fields(a, Kind.GOODBYE, "client_goodbye"), [{"reason": 1}])

    async def test_shutdown_finishes_the_messages_that_it_holds_and_detaches(self):
        a, finish = self.nodes[0], asyncio.Event()
        await self.subscribe("jobs/1", lambda _: finish.wait(), delivery=1)
        job(a, 1)
        job(a, 2)
        stopping = asyncio.ensure_future(self.client.shutdown())
        await asyncio.sleep(1)
        job(a, 3)
        finish.set()
        self.assertEqual((await stopping, await self.acks(a)), (True, ["1-2"]))
        self.assertEqual(await self.fields(a, Kind.GOODBYE, "client_goodbye"),
                         [{"reason": 1, "detach": True}])

    async def test_shutdown_also_detaches_at_its_time_limit(self):
        a = self.nodes[0]
        await self.subscribe("jobs/1", delivery=1, manual_ack=True)
        job(a, 1)
        self.assertEqual((await self.client.shutdown(), await self.acks(a)), (False, []))
        self.assertEqual(await self.fields(a, Kind.GOODBYE, "client_goodbye"),
                         [{"reason": 1, "detach": True}])

    async def test_replaced_is_final_and_a_full_queue_is_not(self):
        a = self.nodes[0]
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.QUEUE_LIMIT_REACHED)
        await until(lambda: len(self.opened) == 2)
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.REPLACED)
        self.assertEqual((await self.client.wait_closed()).reason, Reason.REPLACED)
        await asyncio.sleep(60)
        self.assertEqual(len(self.opened), 2)

    async def test_a_close_whose_reconnection_is_denied_is_logged(self):
        a = self.nodes[0]
        for node in self.nodes:
            node.refusal = {"code": Code.ACCESS_DENIED, "text": "revoked"}
        a.links[-1].cut()
        with self.assertLogs("weft", "WARNING") as logged:
            logging.disable(logging.NOTSET)
            await self.client.close()
        self.assertIn("no node has confirmed the close: revoked", logged.output[0])


class Named(EmitTest):
    options = {"name": "w"}

    async def test_a_session_that_ended_during_a_sleep_is_opened_again(self):
        a = self.nodes[0]
        await self.client.handle("jobs", str)
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.CONNECTION_LOST)
        await until(lambda: a.count(Kind.REGISTER) == 2)
        self.assertNotEqual(self.opened[0].session, self.opened[1].session)
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.QUEUE_LIMIT_REACHED)
        self.assertEqual((await self.client.wait_closed()).reason, Reason.QUEUE_LIMIT_REACHED)


class Closing(EmitTest):
    async def test_a_close_reports_a_session_that_had_ended_before(self):
        self.nodes[0].say(Kind.GOODBYE, "client_goodbye", reason=Reason.QUEUE_LIMIT_REACHED)
        self.assertIs(await self.client.close(), False)

    async def emit_at(self, node):
        await self.client.emit("a", 1)
        await until(lambda: node.count(Kind.EMIT))

    async def test_a_close_reports_unconfirmed_emits_that_failovers_dropped(self):
        logging.disable(logging.NOTSET)
        with self.assertLogs("weft", "WARNING") as logged:
            await self.emit_at(self.nodes[0])
            await self.emit_at(await self.fail_over())
            self.nodes[1].is_down, self.nodes[2].is_down = True, False
            await self.cut(self.nodes[1])
            self.assertIs(await self.client.close(), False)
        self.assertEqual(["may be lost" in line for line in logged.output], [True])

    async def test_a_close_ignores_confirmed_and_resent_emits_and_failed_calls(self):
        a = self.nodes[0]
        await self.emit_at(a)
        a.say(Kind.GRANT, "client_grant", received_seq=1, messages_limit=1, bytes_limit=1)
        call = asyncio.ensure_future(self.client.emit("a", 2, delivery=1))
        await until(lambda: a.count(Kind.EMIT) == 2)
        a.links[-1].send = lambda _: False
        await self.client.emit("a", 3)
        b = await self.fail_over()
        await self.fails(lambda: call, Code.SESSION_CLOSED)
        self.assertIs(await self.client.close(), True)
        self.assertEqual(b.count(Kind.EMIT), 1)

    async def test_a_close_succeeds_after_a_resumption_and_a_stop_of_the_node(self):
        a = self.nodes[0]
        await self.emit_at(a)
        await self.cut(a)
        await self.client.emit("a", 2)
        await until(lambda: a.count(Kind.EMIT) == 2)
        a.say(Kind.GOODBYE, "client_goodbye", reason=Reason.NODE_STOPPING, received_seq=2)
        await until(lambda: len(self.opened) == 3)
        self.assertIs(await self.client.close(), True)

    async def check_move(self, end, expected):
        await self.emit_at(self.nodes[0])
        await self.drain()
        end()
        self.assertIs(await self.client.close(), expected)

    async def test_a_close_succeeds_after_a_move(self):
        await self.check_move(self.end_former, True)

    async def test_a_close_succeeds_during_a_move(self):
        await self.check_move(lambda: None, True)

    async def test_a_close_reports_a_node_that_was_lost_during_a_move(self):
        await self.check_move(lambda: self.nodes[0].links[0].cut(), False)

    async def test_goodbye_does_not_overtake_what_a_full_link_has_refused(self):
        a = self.nodes[0]
        a.links[-1].send = lambda _: False
        await self.client.emit("a", "last")
        closing = asyncio.ensure_future(self.client.close())
        await asyncio.sleep(0.1)
        del a.links[-1].send
        self.client._session.here.flush()  # as the link does when it has room again
        self.assertTrue(await closing)
        self.assertEqual([each.kind for each in a.heard if each.kind in (Kind.EMIT, Kind.GOODBYE)],
                         [Kind.EMIT, Kind.GOODBYE])

    async def test_a_close_is_logged_only_if_no_node_confirms_it(self):
        a = self.nodes[0]
        logging.disable(logging.NOTSET)
        with self.assertNoLogs("weft", "WARNING"):
            for client in self.client, self.client, self.new_client():
                self.assertIs(await client.close(), True)
        for is_cut in False, True:
            client, a.is_hung = self.new_client(), False
            await client.open()
            a.is_hung, self.mesh.is_down = True, is_cut
            if is_cut:
                a.links[-1].cut()
            with self.assertLogs("weft", "WARNING") as logged:
                self.assertEqual([await client.close(), await client.detach()], [False, False])
            self.assertEqual(len(logged.output), 1)
            self.assertIn("no node has confirmed the close", logged.output[0])


if __name__ == "__main__":
    unittest.main()
