"""packs.py - packs of requests, with one path or with a path for each, against a node in this
process."""

import asyncio
import struct
import unittest

from _client import ClientTest, until

from weft import wire
from weft.numbers import Code, Kind, Type


def pack(first, parts, flags=wire.HAS_PATHS, path="orders/7"):
    fields = wire.encode("request", {"path": path, "type": Type.STRING, "timeout_ms": 5000})
    body = b"".join(struct.pack("<I", len(part)) + part for part in parts)
    return wire.ENVELOPE + wire.message(Kind.REQUESTS, fields, body, first, flags)


class Packs(ClientTest):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = self.nodes[0]
        await self.client.handle("orders", lambda request: f"{request.path}={request.value}")
        await self.client.handle("users", lambda request: "user")

    async def answers(self, frame):
        self.node.links[-1].hear(frame)
        return {each.correlation: (wire.decode("response", each.fields)["outcome"], each.body)
                for each in await self.taken(self.node, Kind.RESPONSE)}

    async def test_hello_announces_paths(self):
        hello, = await self.taken(self.node, Kind.HELLO)
        self.assertTrue(wire.decode("client_hello", hello.fields)["takes_paths"])

    async def test_requests_share_a_path(self):
        self.assertEqual(await self.answers(pack(64, [b"a", b""], 0)),
                         {64: (Code.OK, b"orders/7=a"), 65: (Code.OK, b"orders/7=")})

    async def test_each_request_has_its_path_and_handler(self):
        frame = pack(64, [b"orders/7", b"get", b"users/1", bytes(wire.LARGE_BYTES),
                          "orders/é".encode(), b"x"])
        for form in bytes, memoryview:
            self.assertEqual(await self.answers(form(frame)), {
                64: (Code.OK, b"orders/7=get"), 65: (Code.OK, b"user"),
                66: (Code.OK, "orders/é=x".encode())})

    async def test_paths_of_all_lengths(self):
        paths = [b"orders/".ljust(size, b"x") for size in (*range(250, 259), 1024)]
        frame = pack(1, [part for path in paths for part in (path, b"")], path=paths[6].decode())
        self.assertEqual(list((await self.answers(frame)).values()),
                         [(Code.OK, path + b"=") for path in paths])

    async def test_a_full_pack_is_one_numbered_message(self):
        credit = self.client._session.here.credit
        before = credit.received
        self.assertEqual(list(await self.answers(pack(64, [b"users", b""] * 64))),
                         list(range(64, 128)))
        self.assertEqual(credit.received, before + 1)

    async def test_an_invalid_path_rejects_only_its_request(self):
        for path in b"orders/\xff", b"orders/\0", b"orders/".ljust(1025, b"x"):
            answers = await self.answers(pack(1, [path, b"", b"users", b""]))
            self.assertEqual([code for code, _ in answers.values()], [Code.REJECTED, Code.OK])

    async def test_responses_with_numbers_end_their_own_requests(self):
        self.node.is_slow = True
        calls = [asyncio.ensure_future(self.client.request(path)) for path in "abc"]
        a, b, c = (each.correlation for each in await self.taken(self.node, Kind.REQUEST))
        ok = wire.encode("response", {"outcome": Code.OK, "type": Type.STRING})
        for answers in [(c, b"C"), (a, b"A")], [(b, b"")]:
            body = b"".join(struct.pack("<IQI", 8, number, len(value)) + value
                            for number, value in answers)
            self.node.links[-1].hear(
                wire.ENVELOPE + wire.message(Kind.RESPONSES, ok, body, 63, wire.HAS_NUMBERS))
        self.assertEqual(await asyncio.gather(*calls), ["A", "", "C"])
        with self.assertRaises(wire.Malformed):
            wire.unpack(wire.Message(Kind.RESPONSES, wire.HAS_NUMBERS, 1, ok, bytes(8)))

    async def test_a_malformed_pack_ends_the_connection_and_starts_nothing(self):
        for count, parts in enumerate(([b"users", b"", b"users"], [], [b"users", b""] * 65), 2):
            self.assertEqual(await self.answers(pack(64, parts)), {})
            await until(lambda: len(self.opened) == count)
            self.assertIn("malformed", self.lost[-1])


if __name__ == "__main__":
    unittest.main()
