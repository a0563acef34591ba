"""units.py - the parts of the Python client that decide something, without a node."""

import asyncio
import fcntl
import os
import re
import socket
import sys
import termios
import unittest
from datetime import timedelta
from decimal import Decimal
from time import sleep
from unittest.mock import Mock

import zmq

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(SOURCE, "python"))
from weft import Client, Options, records, wire  # noqa: E402
from weft.credit import HELD_MAX, MORE_BYTES, MORE_MESSAGES, Credit, Window  # noqa: E402
from weft.dealer import Dealer  # noqa: E402
from weft.durations import seconds  # noqa: E402
from weft.errors import Error  # noqa: E402
from weft.fields import FIELDS  # noqa: E402
from weft.link import Link, Unreachable  # noqa: E402
from weft.numbers import Kind, Type  # noqa: E402
from weft.outbox import FRAME_BYTES, Outbox  # noqa: E402
from weft.paths import is_match, normal_path, normal_selector, translated  # noqa: E402
from weft.servers import Servers, address_of, parts_of  # noqa: E402
from weft.topics import Ended, Update, Version, _Subscription  # noqa: E402
from weft.values import Json, value_decode, value_encode  # noqa: E402


class OverlapTest(unittest.TestCase):
    def test_a_value_follows_a_removal_of_the_same_version(self):
        feed = Mock()
        subscription = _Subscription("a", feed, Mock(), Mock())
        old, new = (Update("a", version=Version(1, 1, n)) for n in (1, 2))
        removal = Update("a", version=new.version, ended=Ended.REMOVED)
        for update in (old, removal, old, new, removal, new):
            subscription.put(update, 0, has_two_nodes=True)
        self.assertEqual([call.args[1] for call in feed.merge.call_args_list], [old, removal, new])


class OutboxTest(unittest.TestCase):
    """What is sent, and sent again."""

    def setUp(self):
        self.outbox, self.frames = Outbox(), []
        self.outbox.keeps_sent = True

    def send(self, frame):
        self.frames.append([message.correlation for message in wire.messages(frame)])
        return True

    def put(self, *numbers, kind=Kind.REQUEST, size=0):
        for number in numbers:
            self.outbox.put(wire.message(kind, b"", bytes(size), number))

    def test_what_waits_shares_a_frame(self):
        self.put(1, 2, 3)
        self.outbox.flush(self.send)
        self.put(4, size=FRAME_BYTES)
        self.put(5)
        self.outbox.flush(self.send)
        self.assertEqual(self.frames, [[1, 2, 3], [4], [5]])
        self.assertEqual(self.outbox.bytes, 0)

    def test_what_was_not_taken_waits(self):
        self.put(1)
        self.outbox.flush(lambda _: False)
        self.outbox.flush(self.send)
        self.assertEqual(self.frames, [[1]])

    def test_only_what_the_node_lacks_is_sent_again(self):
        self.put(1, 2, 3)
        self.outbox.flush(self.send)
        self.outbox.acknowledge(1)
        self.put(4)
        self.outbox.rewind(2)
        self.outbox.flush(self.send)
        self.outbox.rewind(3)
        self.outbox.flush(self.send)
        self.assertEqual(self.frames, [[1, 2, 3], [3, 4], [4]])

    def test_another_node_gets_what_was_not_sent(self):
        self.put(1)
        self.outbox.flush(self.send)
        self.put(2)
        self.put(3, kind=Kind.RESPONSE)
        kept = self.outbox.restart(frozenset({Kind.REQUEST}))
        self.assertEqual([message[8] for message in kept], [2])
        self.assertEqual(self.outbox.bytes, 0)


class CreditTest(unittest.TestCase):
    """How much the node may send."""

    def setUp(self):
        self.window = Window(100, 100000)
        self.credit = Credit(self.window)

    def take(self, count, size=1):
        for _ in range(count):
            self.credit.took(size)

    def test_a_new_connection_gets_a_window(self):
        self.assertEqual(self.credit.grant(False), (100, 100000))
        self.assertIsNone(self.credit.grant(False))

    def test_half_a_window_is_used_up_before_the_next(self):
        self.credit.grant(False)
        self.take(50)
        self.assertIsNone(self.credit.grant(False))
        self.take(1)
        self.assertEqual(self.credit.grant(False), (100, 100000))

    def test_callbacks_hold_credit_back(self):
        self.credit.grant(False)
        self.take(100)
        for _ in range(100):
            self.window.hold(1)
        self.assertEqual(self.credit.grant(False), (0, 99900))
        self.window.release(1)
        self.assertIsNone(self.credit.grant(False), "one is not worth a message")
        for _ in range(24):
            self.window.release(1)
        self.assertEqual(self.credit.grant(False)[0], 25)

    def test_answers_come_although_callbacks_hold_all(self):
        self.credit.grant(False)
        self.take(100)
        for _ in range(100):
            self.window.hold(1)
        self.assertEqual(self.credit.grant(True)[0], MORE_MESSAGES)
        self.take(MORE_MESSAGES)
        self.window.held = 300000
        self.assertEqual(self.credit.grant(True)[0], MORE_MESSAGES)
        self.take(MORE_MESSAGES)
        self.window.held = HELD_MAX
        self.assertEqual(self.credit.grant(True)[0], 0, "up to a limit")

    def test_answers_come_whatever_the_size_of_the_window(self):
        for window in (Window(1, 1), Window(1024, 2 << 20), Window(100000, 64 << 20)):
            credit = Credit(window)
            window.held, window.held_bytes = window.messages_max, window.bytes_max
            self.assertIsNone(credit.grant(False))
            self.assertEqual(credit.grant(True), (MORE_MESSAGES, MORE_BYTES))


class ServersTest(unittest.TestCase):
    """Which server is next."""

    def test_addresses(self):
        for text, address in (("a", "a:7310"), (":7320", "127.0.0.1:7320"), ("::1", "[::1]:7310"),
                              ("[::1]:5", "[::1]:5"), ("[::1]", "[::1]:7310"),
                              ("tcp://a:5", "a:5"), ("TCP://[::1]", "[::1]:7310")):
            self.assertEqual(address_of(text), address)
        for text in ("", "a b", "a:b", "a:0", "a:65536", "[x]:1", "a:1:2", "tcp://", "tcp://a/b"):
            self.assertRaises(ValueError, address_of, text)

    def test_addresses_of_websockets(self):
        for text, address, parts in (
                ("ws://a", "ws://a:80/weft", ("ws", "a", 80, "/weft")),
                ("WSS://a/", "wss://a:443/weft", ("wss", "a", 443, "/weft")),
                ("wss://[::1]:5?n=://", "wss://[::1]:5/weft?n=://",
                 ("wss", "::1", 5, "/weft?n=://")),
                ("ws://:8310/x/y?z", "ws://127.0.0.1:8310/x/y?z", ("ws", "127.0.0.1", 8310,
                                                                   "/x/y?z")),
                ("ws", "ws:7310", ("", "ws", 7310, ""))):
            self.assertEqual(address_of(text), address)
            self.assertEqual(parts_of(address), parts)
        for text in ("http://a", "ws://", "ws://u:p@a", "ws://a/#b", "ws://a/ b", "ws://a:x",
                     "ws://a/\n", "ws://a/\u00fc"):
            self.assertRaises(ValueError, address_of, text)

    def test_websockets_alone_lead_to_no_other_port(self):
        servers = Servers("wss://a,wss://b")
        servers.learn(["c:1"])
        last = servers.next()[0]
        servers.lost(True, is_moving=True)
        tried = [servers.next() for _ in range(20)]
        self.assertEqual({server for server, _ in tried}, set(servers.given))
        self.assertEqual(tried[1][0], last, "a proxy may lead elsewhere")
        self.assertLessEqual(max(pause for _, pause in tried), 0.5)

    def test_a_load_balancer_comes_first_and_departed_nodes_last(self):
        servers = Servers("old:1,balancer:1")
        servers.learn(["old:1"])
        servers.learn(["new:1"])
        servers.current = "balancer:1"
        servers.lost(True)
        self.assertEqual([servers.next()[0] for _ in range(3)], ["balancer:1", "new:1", "old:1"])

    def test_the_last_server_comes_first_unless_it_stops(self):
        servers = Servers("a:1,b:1,c:1")
        servers.next()
        last = servers.current
        servers.learn(["d:1", "no address", last])
        for is_stopping, at in ((False, 0), (True, 3)):
            servers.current = last
            servers.lost(is_stopping)
            tried = [servers.next()[0] for _ in range(4)]
            self.assertEqual(sorted(tried), ["a:1", "b:1", "c:1", "d:1"])
            self.assertEqual(tried[at], last)

    def test_a_node_that_names_no_others_takes_none_away(self):
        servers = Servers("a:1")
        servers.learn(["a:1", "b:1"])
        servers.learn([])
        self.assertTrue(servers.has_others())
        servers.next()
        servers.lost(True)
        self.assertEqual(servers.next()[0], "b:1")

    def test_a_rejection_outranks_silence_until_its_server_is_tried_again(self):
        servers = Servers("a:1,b:1")
        rejecting = servers.next()[0]
        servers.failed(Unreachable("wrong key", is_rejected=True), False)
        while servers.next()[0] != rejecting:
            servers.failed(Unreachable("nothing answers"), False)
            self.assertEqual(servers.best_failure.text, f"{rejecting}: wrong key")
        servers.failed(Unreachable("nothing answers"), False)
        self.assertEqual(servers.best_failure.text, "")

    def test_later_rounds_begin_after_a_pause(self):
        servers = Servers("a:1")
        pauses = [servers.next()[1] for _ in range(12)]
        self.assertEqual(pauses[0], 0)
        self.assertTrue(0.1 <= pauses[1] <= 0.2)
        self.assertTrue(5 <= pauses[-1] <= 10)


class PlainTest(unittest.TestCase):
    """Paths, values and records."""

    def test_selectors(self):
        for selector, path, matches in (
                ("a/b", "a/b", True), ("a/b", "a/b/c", False), ("a/+/c", "a/b/c", True),
                ("a/+", "a", False), ("a/**", "a", True), ("a/**", "a/b/c", True),
                ("a/**", "ab", False), ("**", "a/b", True), ("+/b/**", "a/b", True)):
            self.assertEqual(is_match(selector, path), matches, (selector, path))

    def test_selectors_of_other_systems(self):
        for selector, own in (("prices/#", "prices/**"), ("prices.>", "prices/**"), ("#", "**"),
                              ("prices.*.eu", "prices/+/eu"), ("a/*/c", "a/+/c"),
                              ("*.tea", "+/tea"), ("prices.#", "prices/**")):
            with self.assertLogs("weft", "WARNING") as caught:
                self.assertEqual([normal_selector(selector) for _ in range(2)], [selector] * 2)
            self.assertEqual(len(caught.output), 1)
            self.assertIn(f"Use {own!r}", caught.output[0])
        for own in ("**", "prices/**", "a/+/c", "c#/d", "v1.2/#1", "a.b", "#/a"):
            self.assertEqual(translated(own), own)

    def test_paths(self):
        self.assertEqual(normal_path("/a/b/"), "a/b")
        for path in ("", "/", "a//b", "a\0", "a" * 256, "/".join(["a" * 255] * 5)):
            self.assertRaises(Error, normal_path, path)

    def test_arguments_of_a_wrong_type_are_named(self):
        for path in (None, 5, b"a", "\ud800"):
            for check in (normal_path, normal_selector):
                with self.assertRaisesRegex(Error, f"INVALID_PATH: {re.escape(repr(path))} "):
                    check(path)
        self.assertEqual([seconds(time) for time in (None, 1.5, timedelta(minutes=1))],
                         [0, 1.5, 60])
        for time in ("5s", float("nan"), [1]):
            self.assertRaisesRegex(Error, "INVALID_ARGUMENT: .* is not a duration", seconds, time)
        for schema, name, value in (("request", "to", 5), ("request", "path", 5),
                                    ("request", "timeout_ms", "5s"), ("command", "keys", ["a"]),
                                    ("command", "limit", float("nan")),
                                    ("request", "path", "\udfff")):
            with self.assertRaisesRegex(ValueError, f"^{name} (is|has|contains) "):
                wire.encode(schema, {"path": "a", "type": 1, "verb": 1, name: value})

    def test_numbers_and_bytes_may_have_any_type_that_can_be_one(self):
        for limit in ("5", Decimal(5), 5.0):
            self.assertEqual(wire.encode("command", {"verb": 1, "limit": limit}),
                             wire.encode("command", {"verb": 1, "limit": 5}))
        self.assertEqual(seconds(Decimal("1.5")), 1.5)
        self.assertEqual(Options(timeout=Decimal(3)).timeout, 3)
        self.assertEqual(wire.encode("client_hello", {"credentials": memoryview(b"secret")}),
                         wire.encode("client_hello", {"credentials": b"secret"}))

    def test_options(self):
        options = Options(timeout=timedelta(seconds=3), silence=None, window=5)
        self.assertEqual((options.timeout, options.silence, options.window), (3, 0, 5))
        for name, value in (("timeout", "5s"), ("timeout", -1), ("reconnect", 1 << 70),
                            ("window", 0), ("queue_bytes", []), ("properties", "tier=gold")):
            self.assertRaisesRegex(ValueError, f"^{name} is ", Options, **{name: value})
        self.assertRaisesRegex(ValueError, "must be a string such as", Client, ["a", "b"])

    def test_values(self):
        for value, kind in (("é", Type.STRING), (b"\0", Type.BINARY), (-5, Type.INT64),
                            (4.5, Type.DOUBLE), ({"a": [1, None]}, Type.JSON), (True, Type.JSON),
                            (None, Type.JSON)):
            encoded = value_encode(value)
            self.assertEqual((encoded[0], value_decode(*encoded)), (kind, value))
        self.assertEqual(value_encode(Json(5)), (Type.JSON, b"5"))
        for value in (1 << 63, object(), {"a": object()}, [float("nan")], "\ud800"):
            self.assertRaises(Error, value_encode, value)

    def test_records_have_the_names_of_the_wire(self):
        made_here = {"version", "nodes", "rows", "node", "time", "subscriptions",
                     "subscriptions_total", "ttl"}
        schemas = {records.Result: "result", records.NodeAnswer: "node_answer"}
        schemas.update((row, records.schema_of(row)) for row in (
            records.SessionRow, records.TopicRow, records.MemberRow, records.HandlerRow,
            records.LogRow, records.RoomRow, records.Previous, records.StatusRow,
            records.VerdictRow, records.CounterRow))
        for record, schema in schemas.items():
            names = {row[1] for row in FIELDS[schema]} | made_here
            self.assertLessEqual(set(record.__match_args__), names, schema)


async def until(condition):
    """Waits until the condition holds, in real time."""
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.001)


class LinkTest(unittest.IsolatedAsyncioTestCase):
    async def test_writes_to_a_frozen_node_are_no_sign_of_life(self):
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))  # it never reads
        connection = self.enterContext(socket.create_connection(server.getsockname()))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        link = Link(print, print, print)
        link._descriptor = connection.fileno()

        def is_acknowledged():
            return fcntl.ioctl(connection, termios.TIOCOUTQ, bytes(4)) == bytes(4)

        for _ in range(4):
            link.has_moved()
            for _ in range(10):
                connection.send(b"write")
            await until(is_acknowledged)
            connection.send(b"write")
            self.assertFalse(link.has_moved())
        connection.setblocking(False)
        connection.send(bytes(16 << 20))  # more than the buffers take
        await until(link.has_moved)


class Dealers(unittest.IsolatedAsyncioTestCase):
    """A ZeroMQ connection to a socket in this process."""

    async def test_frames_that_came_before_the_end_are_read(self):
        frames, lost = [], asyncio.Event()
        with zmq.Context() as context, context.socket(zmq.ROUTER) as router:
            dealer = Dealer(f"127.0.0.1:{router.bind_to_random_port('tcp://127.0.0.1')}", None,
                            frames.append, lambda: None, lambda _: lost.set())
            await dealer.connect()
            dealer.send(b"hello")
            peer = router.recv_multipart()[0]
            for _ in range(200):
                router.send_multipart([peer, bytes(200)])
        dealer.send(b"late")  # which the peer's kernel answers with a reset
        sleep(0.2)  # the program stalls, while libzmq's thread sees the connection end
        await asyncio.wait_for(lost.wait(), 30)
        self.assertEqual(len(frames), 200)


if __name__ == "__main__":
    unittest.main()
