"""deltas.py - deltas and pieces in the Python client, against nodes in this process."""

import asyncio
import random
import unittest

from _client import ClientTest

from weft import wire
from weft.delta import apply_delta
from weft.numbers import Code, Ended, Kind, Type

LONG = "é" * 2500  # 5,000 bytes


def integer(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + integer(value >> 7)


def copy(offset, length):
    return integer(2 * length + 1) + integer(offset)


def insert(data):
    return integer(2 * len(data)) + data


def delta(base_bytes, value_bytes, *parts):
    return integer(base_bytes) + integer(value_bytes) + b"".join(parts)


def adding(size, piece):
    """Appends to a value of so many bytes."""
    return delta(size, size + len(piece.encode()), copy(0, size), insert(piece.encode()))


def patch(node, n, body, path="doc", **more):
    node.say(Kind.UPDATE, "topic_update", body, path=path, type=Type.STRING, term=1, instance=1,
             n=n, **{"base_term": 1, "base_instance": 1, "base_n": n - 1, **more})


def fetched(node, fetch, n, value):
    node.say(Kind.TOPICS, "topic_rows", wire.groups_encode("topic_row", [
        {"path": "doc", "type": Type.STRING, "term": 1, "instance": 1, "n": n, "value": value}]),
        fetch.correlation, code=Code.OK, total=1)


class Deltas(ClientTest):
    welcome = {"takes_deltas": True}

    async def test_deltas_and_pieces_alternate(self):
        a = self.nodes[0]
        await self.watch("doc")
        a.update("doc", 1, LONG)
        patch(a, 2, delta(5000, 5000, copy(0, 1), insert(b"\xa8"), copy(2, 4998)))
        a.update("doc", 3, " one", **{"from": 5000})
        patch(a, 4, adding(5004, "€"))
        a.update("doc", 5, "!", **{"from": 5004})
        edited = "è" + LONG[1:]
        self.assertEqual(self.seen, [LONG, edited, edited + " one", edited + " one€",
                                     edited + " one!"])
        self.assertEqual(await self.taken(a, Kind.FETCH), [])

    async def test_stale_bases_are_dropped(self):
        a = self.nodes[0]
        stop = await self.watch("doc")
        for n, end in enumerate(("small", "removed", "unsubscribed"), 1):
            a.update("doc", 10 * n, LONG)
            if end == "small":
                a.update("doc", 10 * n, "small")
            elif end == "removed":
                a.say(Kind.UNSUBSCRIBED, "unsubscribed", path="doc", reason=Ended.REMOVED)
            else:
                await stop()
                await self.watch("doc")
            patch(a, 10 * n + 1, adding(5000, "!"))
            self.assertEqual(len(await self.taken(a, Kind.FETCH)), 1, end)

    async def test_a_bad_delta_is_replaced_by_a_fetched_value(self):
        a = self.nodes[0]
        await self.client.subscribe("doc", self.seen.append)
        a.is_slow = True
        for at, (body, more) in enumerate((
                (adding(5000, "!"), {"base_n": 7}), (adding(4999, "!"), {}),
                (delta(5000, 5000, copy(1, 5000)), {}), (delta(5000, 5001, copy(0, 5000)), {}),
                (delta(5000, 1050000, copy(0, 5000) * 210), {}),
                (delta(5000, 5000, copy(0, 0), copy(0, 5000)), {}),
                (delta(5000, 3, b"\6A"), {}), (b"\x80\x80\x80\x80\0", {})), 1):
            n = 10 * at
            self.seen.clear()
            a.update("doc", n, LONG)
            patch(a, n + 1, body, **more)
            patch(a, n + 2, adding(5001, "?"))
            fetch, = await self.taken(a, Kind.FETCH)
            fetched(a, fetch, n + 2, LONG + "!?")
            patch(a, n + 3, adding(5002, "."))
            self.assertEqual([(each.value, each.is_resync) for each in self.seen],
                             [(LONG, False), (LONG + "!?", True), (LONG + "!?.", False)])

    async def test_a_busy_node_is_asked_again(self):
        a = self.nodes[0]
        await self.watch("doc")
        a.is_slow = True
        patch(a, 2, adding(5000, "!"))
        fetch, = await self.taken(a, Kind.FETCH)
        a.say(Kind.TOPICS, "topic_rows", number=fetch.correlation, code=Code.LIMIT_REACHED)
        await asyncio.sleep(1)
        again, = await self.taken(a, Kind.FETCH)
        a.update("doc", 5, LONG)
        fetched(a, again, 4, "old")
        patch(a, 6, adding(5000, "!"))
        self.assertEqual(self.seen, [LONG, LONG + "!"])

    async def test_bases_survive_a_resumption_and_belong_to_a_node(self):
        a, b = self.nodes[:2]
        await self.watch("doc")
        a.update("doc", 1, LONG)
        await self.cut(a)
        patch(a, 2, adding(5000, "a"))
        self.opened.pop()
        await self.drain()
        b.update("doc", 1, LONG, is_snapshot=True)
        patch(a, 3, adding(5001, "b"))
        patch(b, 4, adding(5000, "abc"), base_n=1)
        patch(a, 4, adding(5002, "c"))
        self.end_former()
        patch(b, 5, adding(5003, "d"))
        self.assertEqual(self.seen, [LONG + end for end in ("", "a", "ab", "abc", "abcd")])
        self.assertEqual(await self.taken(a, Kind.FETCH) + await self.taken(b, Kind.FETCH), [])

    async def test_deltas_are_turned_off_above_32_mib(self):
        a, size = self.nodes[0], (1 << 20) - 999
        await self.client.subscribe("**", lambda update: self.seen.append(len(update.value)))
        a.is_slow = True
        a.update("doc", 1, "a", grows=True)
        for at in range(35):
            self.assertEqual(a.count(Kind.DELTAS_OFF), at > 32)
            a.update(f"p/{at}", 1, "x" * size)
            await asyncio.sleep(0.001)
        off, = await self.taken(a, Kind.DELTAS_OFF)
        patch(a, 2, adding(size, "!"), "p/0")
        a.say(Kind.DONE, number=off.correlation)
        a.update("doc", 2, "b", **{"from": 1})
        self.assertEqual(self.seen[-2:], [size + 1, 2])
        patch(a, 3, adding(size + 1, "!"), "p/0")  # these show that the bases are gone
        patch(a, 2, adding(size, "!"), "p/34")
        self.assertEqual(len(await self.taken(a, Kind.FETCH)), 2)

    async def test_the_opt_out_is_in_hello(self):
        async with self.new_client(deltas=False):
            hellos = await self.taken(self.nodes[0], Kind.HELLO)
        self.assertEqual(["takes_deltas" in wire.decode("client_hello", each.fields)
                          for each in hellos], [True, False])


class Decoder(unittest.TestCase):
    def test_random_deltas_are_exact_and_damaged_ones_bounded(self):
        rng, accepted = random.Random(1), 0
        for _ in range(3000):
            base, parts, value = rng.randbytes(rng.randint(1, 200)), [], b""
            for _ in range(rng.randrange(6)):
                start, is_copy = rng.randrange(len(base)), rng.random() < 0.5
                data = base[start:start + rng.randint(1, 200)] if is_copy \
                    else rng.randbytes(rng.randint(1, 9))
                parts.append(copy(start, len(data)) if is_copy else insert(data))
                value += data
            good = delta(len(base), len(value), *parts)
            self.assertEqual(apply_delta(base, good), value)
            at = rng.randrange(len(good))
            self.assertIsNone(apply_delta(base, good[:at]))
            for damaged in (good[:at] + rng.randbytes(1) + good[at + 1:],
                            integer(len(base)) + rng.randbytes(9)):
                result = apply_delta(base, damaged)
                self.assertLessEqual(len(result or b""), 6 * 200)
                accepted += result is not None
        self.assertTrue(100 < accepted < 3000, f"{accepted} damaged deltas are well-formed")


if __name__ == "__main__":
    unittest.main()
