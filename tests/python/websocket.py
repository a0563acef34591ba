"""websocket.py - the Python client's WebSockets, with and without TLS, on this machine."""

import asyncio
import logging
import random
import ssl
import tempfile
import unittest
from unittest import mock

from _node import Mesh
from _sites import BINARY, CLOSE, PING, PONG, TEXT, Site, certificate, frame

import weft
from weft import link, websocket
from weft.numbers import Code, Kind, Reason
from weft.servers import parts_of

LIMIT_S = 10


async def until(condition):
    """Waits until the condition holds."""
    async with asyncio.timeout(LIMIT_S):
        while not condition():
            await asyncio.sleep(0.001)


def feed(socket, data):
    """Passes input to a WebSocket, as asyncio's transport does."""
    while data and socket._transport is not None:
        room = socket.get_buffer(-1)
        assert room, "asyncio ends a connection whose buffer is empty"
        piece, data = data[:len(room)], memoryview(data)[len(room):]
        room[:len(piece)] = piece
        socket.buffer_updated(len(piece))


class SiteTest(unittest.IsolatedAsyncioTestCase):
    """A web port, and a client that is not connected yet."""

    pem = None

    async def asyncSetUp(self):
        self.node = Mesh().nodes[0]
        self.site = await self.enterAsyncContext(Site(self.node, self.pem))
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)
        self.lost = []

    async def connect(self, url="", **options):
        """Returns an open client."""
        return await self.enterAsyncContext(
            weft.Client(url or self.site.url, lost=self.lost.append, **options))

    async def fails(self, url="", **options):
        """Returns why a client gets no session."""
        client = weft.Client(url or self.site.url, timeout=LIMIT_S, lost=self.lost.append,
                             **options)
        opening = asyncio.create_task(client.open())
        await until(lambda: self.lost or opening.done())
        opening.cancel()
        await asyncio.wait([opening])
        return self.lost[0]


class Messages(SiteTest):
    """What goes over an open WebSocket."""

    async def test_values_of_all_sizes(self):
        client = await self.connect()
        for size in (0, 1, 60, 125, 126, 65535, 65536, 1000000):
            value = bytes(range(256)) * (size // 256) + bytes(size % 256)
            self.assertEqual(await client.request("p", value), value)
        self.assertEqual(self.site.asked, ["GET /weft HTTP/1.1"])
        self.assertGreater(len(self.site.masks), 5, "each frame has a new mask")

    async def test_pieces_with_pings_between(self):
        self.site.piece_bytes = 7
        client = await self.connect()
        self.assertEqual(await client.request("p", "x" * 5000), "x" * 5000)
        await until(lambda: (PONG, b"between") in self.site.visitors[0].heard)

    async def test_bytes_one_by_one(self):
        client = await self.connect()
        seen = []
        await client.subscribe("t", lambda update: seen.append(update.value))
        with mock.patch.object(self.site.visitors[0], "send") as send:
            for n in range(3):
                self.node.update("t", n + 1, str(n) * 200)
        socket = client._session.here._link
        for call in send.call_args_list:
            for byte in call.args[0]:
                feed(socket, bytes([byte]))
        self.assertEqual(seen, ["0" * 200, "1" * 200, "2" * 200])

    async def test_a_slow_socket_fills_the_outbox(self):
        client = await self.connect(queue_bytes=3 * 1024 * 1024)
        self.site.reads.clear()
        calls = [asyncio.create_task(client.request("p", bytes(900000)))]
        while not calls[-1].done():
            calls.append(asyncio.create_task(client.request("p", bytes(900000))))
            await asyncio.sleep(0)
            self.assertLess(len(calls), 30)
        with self.assertRaisesRegex(weft.Error, "OVERLOADED"):
            await calls.pop()
        self.site.reads.set()
        self.assertEqual([len(each) for each in await asyncio.gather(*calls)],
                         [900000] * len(calls))

    async def test_the_session_goes_on_after_a_lost_connection(self):
        client = await self.connect()
        session = client.session
        self.site.visitors[0].writer.transport.abort()
        await until(lambda: len(self.site.visitors) == 2 and client.is_open)
        self.assertEqual(client.session, session)

    async def test_the_end_is_agreed_upon(self):
        client = await self.connect()
        await client.close()
        await until(lambda: (CLOSE, b"\x03\xe8") in self.site.visitors[0].heard)
        self.assertEqual(self.node.count(Kind.GOODBYE), 1)


class Closing(SiteTest):
    """What ends a connection, and with which close code."""

    async def ends(self, data):
        """Sends the client something. Returns the code that it closes with, and what it says."""
        client = await self.connect()
        visitor = self.site.visitors[-1]
        visitor.send(data)
        await until(lambda: self.lost and visitor.heard)
        await client.close()
        opcode, payload = visitor.heard[0]
        self.assertEqual(opcode, CLOSE)
        return int.from_bytes(payload, "big"), self.lost[0]

    async def test_what_no_server_may_send(self):
        for data, code in (
                (frame(TEXT, b"hello"), 1003), (frame(3, b""), 1002), (frame(11, b""), 1002),
                (frame(0, b"a piece of nothing"), 1002), (b"\xc2\x00", 1002),
                (b"\x82\x80\0\0\0\0", 1002), (frame(PING, bytes(126)), 1002),
                (frame(PING, b"", False), 1002), (frame(BINARY, b"", False) * 2, 1002),
                (b"\x82\x7f" + (link.FRAME_BYTES_MAX + 1).to_bytes(8, "big"), 1009),
                (frame(BINARY, bytes(link.FRAME_BYTES_MAX - 97000), False) +
                 b"\0\x7e\xff\xff" + bytes(65535) +
                 frame(0, bytes(100000), False), 1009)):
            with self.subTest(data[:20]):
                self.assertEqual((await self.ends(data))[0], code)
            self.lost.clear()

    async def test_the_nodes_reason_is_told(self):
        code, why = await self.ends(frame(CLOSE, b"\x03\xf5no descriptor"))
        self.assertEqual(code, 1013)
        self.assertRegex(why, "lost: close code 1013, no descriptor$")

    async def test_what_is_no_frame_of_weft(self):
        await self.connect()
        self.site.visitors[0].send(frame(BINARY, b"hello"))
        await until(lambda: self.lost)
        self.assertRegex(self.lost[0], "sent malformed data")


class Refusals(SiteTest):
    """What a client is told that gets no session."""

    async def test_answers_of_http(self):
        for answer, why in (
                ("403 Forbidden\r\nContent-Type: text/plain\r\nContent-Length: 15\r\n\r\n"
                 "see web.clients", "HTTP 403: see web.clients$"),
                ("403 Forbidden\r\n\r\n", "HTTP 403: .* web.clients$"),
                ("503 Service Unavailable\r\n\r\n", "HTTP 503: the node is shutting down"),
                ("404 Not Found\r\n\r\n", "HTTP 404: .* /weft$"),
                ("200 OK\r\nContent-Type: text/plain\r\n\r\nhello", "HTTP 200: is it"),
                ("301 Moved\r\nLocation: https://x/weft\r\n\r\n", "target, https://x/weft$"),
                ("101 Yes\r\nUpgrade: websocket\r\n\r\n", "is it a weft node"),
                ("101 Yes\r\nSec-WebSocket-Protocol: weft.1\r\n\r\n", "without Upgrade"),
                ("101 Yes\r\n" + "a: b\r\n" * 4000, "aborted the handshake$")):
            with self.subTest(answer[:50]):
                self.site.answer = f"HTTP/1.1 {answer}".encode()
                self.assertRegex(await self.fails(), why)
            self.lost.clear()

    async def test_other_servers(self):
        for answer, why in ((b"\xff\0\0\0\0\0\0\0\1\x7f", "does not speak HTTP"),
                            (b"\x15\3\3\0\2\2\x50", "is it wss://"),
                            (b"", "aborted the handshake$")):
            self.site.answer = answer
            self.assertRegex(await self.fails(), why)
            self.lost.clear()
        self.site.answer, self.site.protocol = None, "chat"
        self.assertRegex(await self.fails(), "not for weft.1")

    async def test_no_tls(self):
        self.assertRegex(await self.fails(self.site.url.replace("ws:", "wss:")), "is it ws://")

    async def test_a_silent_server(self):
        self.site.answer = b"HTTP/1.1 101"
        with mock.patch("asyncio.StreamWriter.close"):
            self.assertRegex(await self.fails(connect_timeout=0.1), "did not answer$")

    async def test_no_descriptor(self):
        with mock.patch("socket.socket", side_effect=OSError(24, "")):
            with self.assertRaisesRegex(weft.Error, "LIMIT_REACHED.*ulimit"):
                await weft.Client(self.site.url).open()

    async def test_a_refused_login(self):
        def refuse(*_):
            self.node.say(Kind.REFUSED, "client_refused", number=1, code=Code.ACCESS_DENIED)

        self.node._welcome = refuse
        with self.assertRaises(weft.Closed) as error:
            await weft.Client(self.site.url).open()
        self.assertEqual(error.exception.reason, Reason.ACCESS_DENIED)


class Certificates(SiteTest):
    """Whom the client trusts."""

    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.pem = certificate(cls.folder, "node")

    async def test_an_authority_of_ones_own(self):
        own = ssl.create_default_context(cafile=self.pem)
        for tls in (self.pem, own):
            client = await self.connect(tls=tls)
            value = bytes(1000000)
            self.assertEqual(await client.request("p", value), value)

    async def test_one_that_the_system_does_not_know(self):
        self.assertRegex(await self.fails(), "certificate is invalid: self.signed.*option tls")

    async def test_another_name(self):
        url = self.site.url.replace("127.0.0.1", "localhost")
        self.assertRegex(await self.fails(url, tls=self.pem), "not valid for 'localhost'")

    async def test_a_file_without_one(self):
        for path in (__file__, self.folder + "/none"):
            with self.assertRaisesRegex(ValueError, "no CA certificate"):
                weft.Client(self.site.url, tls=path)


class Moving(unittest.IsolatedAsyncioTestCase):
    """Several nodes."""

    async def test_a_draining_node(self):
        mesh = Mesh(2)
        async with Site(mesh.nodes[0]) as a, Site(mesh.nodes[1]) as b:
            with mock.patch("random.sample", lambda items, _: list(items)):
                async with weft.Client(f"{a.url},{b.url}") as client:
                    self.assertEqual(client.node, "a")
                    mesh.nodes[0].say(Kind.MOVE)
                    await until(lambda: client.node == "b")
                    self.assertEqual(await client.request("p", "x"), "x")


class Hostile(unittest.IsolatedAsyncioTestCase):
    """Random bytes from a server end the connection, at most once, and raise nothing."""

    async def test_random_bytes(self):
        for seed in range(1000):
            dice, lost = random.Random(seed), []
            socket = websocket.WebSocket(parts_of("ws://a:80/weft"), "", None, lambda _: None,
                                         None, lost.append)
            socket._transport = mock.Mock(**{"get_write_buffer_size.return_value": 0})
            begin = b""
            if seed % 2:
                socket._opening = asyncio.get_running_loop().create_future()
                begin = dice.choice((b"", b"HTTP/1.1 ", b"HTTP/1.1 403 x\r\ncontent-length: "))
            data = begin + b"".join(dice.choice((
                b"\x82", b"\x02", b"\x80", b"\0", b"\x88", b"\x89", b"\x7e", b"\x7f", b"\r\n\r\n",
                b":", dice.randbytes(1))) for _ in range(dice.choice((3, 30, 300))))
            while data:
                size = dice.randrange(1, 40)
                feed(socket, data[:size])
                data = data[size:]
            socket.connection_lost(None)
            if seed % 2:
                self.assertIsInstance(socket._opening.exception(), link.Unreachable)
            else:
                self.assertEqual(len(lost), 1)


class Frames(unittest.IsolatedAsyncioTestCase):
    """The frame parser, without a socket."""

    def receive(self, *pieces):
        """Returns the WebSocket. self.seen has its messages, and the frames that it has sent."""
        def write(data):
            payload = bytes(a ^ b for a, b in zip(data[6:], data[2:6] * 32))
            self.seen.append((data[0] & 15, payload))

        self.seen = []
        socket = websocket.WebSocket(parts_of("ws://a:80/weft"), "", None, self.seen.append,
                                     lambda: None, lambda _: None)
        socket._transport = mock.Mock(write=write)
        for piece in pieces:
            feed(socket, piece)
        return socket

    async def test_input_split_at_every_byte(self):
        for data, seen in (
                (frame(BINARY, bytes(126)) + frame(BINARY, b"b"), [bytes(126), b"b"]),
                (frame(BINARY, b"a", False) + frame(PING, b"!") + frame(0, b"b"),
                 [(PONG, b"!"), b"ab"]),
                (frame(CLOSE, b"\x0b\xb8\xc3\xa9") + frame(PING, b""), [(CLOSE, b"\x0b\xb8")]),
                (frame(CLOSE, b"\x03\xed"), [(CLOSE, b"\x03\xea")]),
                (frame(CLOSE, b"\x03\xe8\xc3"), [(CLOSE, b"\x03\xef")]),
                (b"\x82\x7f\x80" + bytes(7), [(CLOSE, b"\x03\xea")])):
            for cut in range(len(data)):
                self.receive(data[:cut], data[cut:])
                self.assertEqual(self.seen, seen)

    async def test_a_ping_does_not_count_toward_the_message_limit(self):
        largest = bytes(link.FRAME_BYTES_MAX)
        self.receive(frame(BINARY, largest, False), frame(PING, b"!"), frame(0, b""))
        self.assertTrue(self.seen == [(PONG, b"!"), largest])

    async def test_a_blocked_socket_keeps_only_the_latest_ping(self):
        socket = self.receive()
        socket.pause_writing()
        feed(socket, frame(PING, b"old") + frame(PING, b"new"))
        self.assertEqual(self.seen, [])
        socket.resume_writing()
        self.assertEqual(self.seen, [(PONG, b"new")])


class Plain(unittest.TestCase):
    """What needs no connection."""

    def test_keys_are_not_for_plain_websockets(self):
        async def make():
            weft.Client("ws://a", server_keys="x" * 40)

        self.assertRaisesRegex(ValueError, "not encrypted", asyncio.run, make())

    def test_masks(self):
        limits = 126, websocket.XOR_BYTES_MAX, websocket.MASK_BLOCK_BYTES, 1 << 16
        for size in (*range(10), *(limit + more for limit in limits for more in range(-1, 5))):
            data = random.randbytes(size)
            sent = websocket.frame_of(BINARY, data)
            mask, masked = sent[-size - 4:][:4], sent[len(sent) - size:]
            self.assertEqual(bytes(a ^ b for a, b in zip(masked, mask * size)), data)


if __name__ == "__main__":
    unittest.main()
