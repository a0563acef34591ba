"""retries.py - the option `retry` of the Python client, against nodes in this process."""

import asyncio
import unittest

from _client import ClientTest, until

import weft
from weft import wire
from weft.numbers import Code, Kind, Reason

MINORITY = Code.CLUSTER_REPARTITION, "this node sees fewer members than writes.min_members"


class Retries(ClientTest):
    """The nodes answer only when the test does."""

    def new_client(self, **options):
        for node in self.nodes:
            node.is_slow = True
        return super().new_client(retry=True, **options)

    def start(self, *calls):
        return [asyncio.ensure_future(call) for call in calls]

    async def sent(self, node, count=1):
        """Returns the node's next SETs and REMOVEs, which must be exactly that many."""
        await until(lambda: node.count(Kind.SET, Kind.REMOVE) >= count)
        await asyncio.sleep(0.002)  # lets timers run that are due now
        found = [each for each in node.heard if each.kind in (Kind.SET, Kind.REMOVE)]
        node.heard.clear()
        self.assertEqual(len(found), count)
        return found

    def identities(self, messages):
        """Returns seq, after, settled, and whether it is a retry, of each."""
        return [(each["seq"], each.get("after", 0), each["settled"], "age_ms" in each)
                for each in (wire.decode("topic_set", message.fields) for message in messages)]

    def reply(self, node, messages, code=Code.OK, text=""):
        for message in messages:
            node.say(Kind.TOPIC, "topic_result", number=message.correlation, code=code, term=1,
                     instance=1, n=1, text=text)

    async def fails(self, call, code, may_have_run):
        with self.assertRaises(weft.Error) as caught:
            await call
        self.assertEqual((caught.exception.code, caught.exception.may_have_run),
                         (code, may_have_run))

    def lose(self, node, target):
        for each in self.nodes:
            each.is_down = each is not target
        node.links[-1].cut()

    async def test_a_final_outcome_ends_only_writes_that_are_in_doubt(self):
        a = self.nodes[0]
        doubtful, refused = self.start(self.client.set("a", 1), self.client.set("b", 1))
        sent = await self.sent(a, 2)
        self.reply(a, sent[:1], Code.OUTCOME_UNKNOWN)
        self.reply(a, sent[1:], Code.CLUSTER_REPARTITION)
        for message in await self.sent(a, 2):
            a.say(Kind.TOPIC, "topic_result", number=message.correlation,
                  code=Code.OUTCOME_UNKNOWN, is_final=True)
        await self.fails(doubtful, Code.OUTCOME_UNKNOWN, True)
        sent = await self.sent(a)
        self.assertEqual(self.identities(sent), [(2, 0, 2, False)])
        self.reply(a, sent)
        await refused

    async def test_identities(self):
        a, client = self.nodes[0], self.client
        calls = self.start(client.publish("a", 1), client.set("b", "x"), client.append("b", "y"),
                           client.publish("a", 2))
        sent = await self.sent(a, 4)
        self.assertEqual(self.identities(sent), [
            (1, 0, 1, False), (2, 0, 1, False), (3, 2, 1, False), (4, 1, 1, False)])
        self.reply(a, sent[::2])
        await asyncio.gather(*calls[::2])
        calls += self.start(client.set("b", "z"))
        sent += await self.sent(a)
        self.assertEqual(self.identities(sent[4:]), [(5, 2, 2, False)])
        self.assertEqual(len({wire.decode("topic_set", each.fields)["producer"] for each in sent}),
                         1)
        self.reply(a, sent)
        await asyncio.gather(*calls)

    async def test_resent_in_order_after_a_lost_node(self):
        (a, b, _), client, value = self.nodes, self.client, bytearray(b"old")
        calls = self.start(client.publish("a", value), client.publish("b", 2))
        await self.sent(a, 2)
        value[:] = b"new"
        calls += self.start(client.publish("a", 3))
        await asyncio.sleep(0)  # it is in the outbox, but never written
        self.lose(a, b)
        calls += self.start(client.publish("c", 4))
        sent = await self.sent(b, 4)
        self.assertEqual(self.identities(sent), [
            (1, 0, 1, True), (2, 0, 1, True), (3, 1, 1, False), (4, 0, 1, False)])
        self.assertEqual(sent[0].body, b"old")
        self.reply(b, sent)
        await asyncio.gather(*calls)

    async def test_a_refused_path_waits_and_others_continue(self):
        a, client = self.nodes[0], self.client
        calls = self.start(client.publish("a", 1), client.publish("a", 2))
        first, second = await self.sent(a, 2)
        self.reply(a, [first], Code.OUTCOME_UNKNOWN)
        calls += self.start(client.publish("a", 3), client.publish("b", 4))
        other = await self.sent(a)
        self.assertEqual(self.identities(other), [(4, 0, 1, False)])
        self.reply(a, [second], Code.CLUSTER_REPARTITION)
        sent = await self.sent(a, 3)
        self.assertEqual(self.identities(sent),
                         [(1, 0, 1, True), (2, 1, 1, True), (3, 2, 1, False)])
        self.reply(a, sent + other)
        await asyncio.gather(*calls)

    async def test_the_timeout_covers_all_attempts(self):
        a = self.nodes[0]
        call, = self.start(self.client.publish("a", 1, timeout=0.3))
        self.reply(a, await self.sent(a), Code.OUTCOME_UNKNOWN)

        def refuse():
            self.reply(a, [each for each in a.heard if each.kind == Kind.SET],
                       Code.CLUSTER_REPARTITION)
            a.heard.clear()
            return call.done()
        await until(refuse)
        await self.fails(call, Code.TIMEOUT, True)

        call, = self.start(self.client.publish("a", 2, timeout=0.3))
        sent = await self.sent(a)
        self.assertEqual(self.identities(sent), [(2, 0, 2, False)])
        self.reply(a, sent, Code.CLUSTER_REPARTITION)
        self.lose(a, None)
        await self.fails(call, Code.CLUSTER_REPARTITION, False)
        await self.fails(self.client.publish("a", 3, timeout=0.01), Code.TIMEOUT, False)

    async def test_no_later_error_rules_out_an_uncertain_attempt(self):
        a = self.nodes[0]
        for first in Code.OUTCOME_UNKNOWN, Code.CLUSTER_REPARTITION:
            for code in (Code.ACCESS_DENIED, Code.LIMIT_REACHED, Code.UNSATISFIED_CONSTRAINT,
                         Code.NO_SUCH_TOPIC):
                call, = self.start(self.client.set("a", "x", if_absent=True))
                self.reply(a, await self.sent(a), first)
                self.reply(a, await self.sent(a), code)
                await self.fails(call, code, first == Code.OUTCOME_UNKNOWN)

    async def test_writes_that_the_rate_limit_refuses_are_resent_after_its_delay(self):
        def limit(messages):
            for message in messages:
                a.say(Kind.ERROR, "client_error", number=message.correlation,
                      code=Code.LIMIT_REACHED, retry_after_ms=900)

        a = self.nodes[0]
        calls = self.start(*(self.client.publish("a", value) for value in (1, 2, 3)))
        sent = await self.sent(a, 3)
        limit(sent[1:])
        self.reply(a, sent[:1])
        await asyncio.sleep(0.8)
        await self.sent(a, 0)
        sent = await self.sent(a, 2)
        self.assertEqual(self.identities(sent), [(2, 0, 2, True), (3, 2, 2, True)])
        self.reply(a, sent)
        await asyncio.gather(*calls)

        late, = self.start(self.client.publish("a", 4, timeout=0.5))
        limit(await self.sent(a))
        await self.fails(late, Code.LIMIT_REACHED, False)

    async def test_remove_keeps_its_place_and_is_not_resent(self):
        a, client = self.nodes[0], self.client
        first, removal, last = self.start(client.set("a", "x"), client.remove("**"),
                                          client.set("b", "y"))
        self.reply(a, await self.sent(a), Code.OUTCOME_UNKNOWN)
        retry = await self.sent(a)
        self.assertEqual(self.identities(retry), [(1, 0, 1, True)])
        self.reply(a, retry)
        sent = await self.sent(a, 2)
        self.assertEqual([each.kind for each in sent], [Kind.REMOVE, Kind.SET])
        self.reply(a, sent[:1], Code.OUTCOME_UNKNOWN)
        self.reply(a, sent[1:])
        await self.fails(removal, Code.OUTCOME_UNKNOWN, True)
        await asyncio.gather(first, last)

    async def test_remove_with_session_is_not_resent_in_a_new_session(self):
        a, b, c = self.nodes
        tied, plain = self.start(self.client.set("a", "x", remove_with_session=True),
                                 self.client.set("b", "y"))
        await self.sent(a, 2)
        self.lose(a, b)
        self.assertEqual(self.identities(await self.sent(b, 2)), [(1, 0, 1, True), (2, 0, 1, True)])
        b.is_down, c.is_down = True, False
        b.say(Kind.GOODBYE, "client_goodbye", reason=Reason.MOVED)  # another client has taken it
        await self.fails(tied, Code.SESSION_CLOSED, True)
        sent = await self.sent(c)
        self.assertEqual(self.identities(sent), [(2, 0, 2, True)])
        self.reply(c, sent)
        await plain

    async def test_a_write_is_not_resent_as_another_user(self):
        a = self.nodes[0]
        call, = self.start(self.client.publish("a", 1))
        sent = await self.sent(a)
        a.is_slow = False
        await self.client.login("ann", "secret")
        self.reply(a, sent, Code.OUTCOME_UNKNOWN)
        await self.fails(call, Code.OUTCOME_UNKNOWN, True)
        await self.sent(a, 0)

    async def test_writes_wait_for_the_attempts_at_a_draining_node(self):
        (a, b, _), client = self.nodes, self.client
        calls = self.start(client.publish("a", 1), client.publish("a", 2))
        first, _ = await self.sent(a, 2)
        await self.drain()
        calls += self.start(client.publish("b", 3))
        self.reply(a, [first], Code.CLUSTER_REPARTITION)
        await self.sent(b, 0)
        self.end_former()
        sent = await self.sent(b, 3)
        self.assertEqual(self.identities(sent),
                         [(1, 0, 1, True), (2, 1, 1, True), (3, 0, 1, False)])
        self.reply(b, sent)
        await asyncio.gather(*calls)

    async def test_a_cancelled_write_is_settled(self):
        a = self.nodes[0]
        cancelled, call = self.start(self.client.publish("a", 1), self.client.publish("a", 2))
        self.reply(a, (await self.sent(a, 2))[1:], Code.CLUSTER_REPARTITION)
        cancelled.cancel()
        sent = await self.sent(a)
        self.assertEqual(self.identities(sent), [(2, 0, 2, True)])
        self.reply(a, sent)
        await call

    async def test_waiting_writes_are_limited_and_end_with_the_client(self):
        a = self.nodes[0]
        uncertain, = self.start(self.client.publish("a", 1))
        self.reply(a, await self.sent(a), Code.OUTCOME_UNKNOWN)
        self.lose(a, None)
        large = self.start(*(self.client.publish("a", bytes(1000000)) for _ in range(17)))
        await asyncio.sleep(0)
        await self.fails(self.client.publish("a", 3), Code.OVERLOADED, False)
        await self.client.close()
        await self.fails(uncertain, Code.CANCELLED, True)
        for call in large:
            await self.fails(call, Code.CANCELLED, False)

    async def refuse_for(self, seconds, refusal=MINORITY):
        """Makes a write that all nodes refuse until it times out. Returns the number of HELLOs."""
        call, = self.start(self.client.set("a", 1, timeout=seconds))
        while not call.done():
            await asyncio.sleep(0.1)
            for node in self.nodes:
                node.asker = next((link for link in node.links if link.node), None)
                for message in [each for each in node.heard if each.kind == Kind.SET]:
                    node.heard.remove(message)
                    self.reply(node, [message], *refusal)
        self.assertIsInstance(call.exception(), weft.Error)
        return self.hellos()

    def hellos(self):
        return sum(node.count(Kind.HELLO) for node in self.nodes)

    async def test_it_leaves_a_node_that_lacks_members(self):
        a, b, c = self.nodes
        a.is_slow, c.is_down = False, True
        await self.watch("news")
        a.is_slow = True
        calls = self.start(self.client.publish("a", 1), self.client.publish("a", 2))
        self.reply(a, (await self.sent(a, 2))[:1], *MINORITY)
        await until(lambda: b.count(Kind.SUBSCRIBE))
        sent = await self.sent(b, 2)
        self.assertEqual(self.identities(sent), [(1, 0, 1, True), (2, 1, 1, True)])
        self.reply(b, sent)
        await asyncio.gather(*calls)
        self.assertEqual(self.opened[1].session, self.opened[0].session)
        self.assertIsNone(a.links[0].node, "the old connection is closed")

    async def test_it_stays_while_no_other_node_accepts_it(self):
        a, b, c = self.nodes
        self.assertEqual(await self.refuse_for(1, (Code.CLUSTER_REPARTITION, "no sequencer")), 1)
        b.is_down, c.refusal = True, {"code": Code.NO_SUCH_SESSION}
        self.assertIn(await self.refuse_for(9), range(3, 16))
        await asyncio.sleep(2)
        hellos = self.hellos()
        await asyncio.sleep(30)
        self.assertEqual(self.hellos(), hellos, "the search has ended")
        self.assertEqual((len(self.opened), self.lost), (1, []))
        self.assertFalse(any(link.session for link in a.links[1:]), "its own node refuses")

    async def test_it_reconnects_if_the_majority_lacks_its_session(self):
        a, b, c = self.nodes
        c.is_down, b.refusal = True, {"code": Code.NO_SUCH_SESSION, "text": "writes.min_members"}
        call, = self.start(self.client.set("a", 1))
        self.reply(a, await self.sent(a), *MINORITY)
        self.reply(b, await self.sent(b))
        await call
        self.assertNotEqual(self.opened[1].session, self.opened[0].session)

    async def test_it_moves_rarely_if_all_nodes_lack_members(self):
        await self.refuse_for(15)
        self.assertEqual([each.session for each in self.opened], [self.opened[0].session] * 3)

    async def test_a_successful_write_ends_the_search(self):
        a, b, c = self.nodes
        b.handshake_s = c.handshake_s = 1
        call, = self.start(self.client.set("a", 1))
        self.reply(a, await self.sent(a), *MINORITY)
        self.reply(a, await self.sent(a))
        await call
        await asyncio.sleep(5)
        self.assertEqual(self.hellos(), 0)


if __name__ == "__main__":
    unittest.main()
