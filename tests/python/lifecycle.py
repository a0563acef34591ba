"""lifecycle.py - how the Python client's iterators, subscriptions and sessions begin and end: after
timeouts, in the wrong event loop, and at a node that is not ready."""

import asyncio
import gc
import unittest
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from _client import ClientTest, until

import weft
from weft import wire
from weft.numbers import Code, Kind, Type

ENDS = Kind.UNSUBSCRIBE, Kind.UNLISTEN


class Iterators(ClientTest):

    def iterators(self) -> Iterator[AsyncGenerator[Any, None]]:
        yield self.client.subscribe("a")
        yield self.client.subscribe("b", emitted=True, delivery=1)
        yield self.client.room("c").watch()

    async def time_out(self, call: Awaitable[Any]) -> None:
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(call, 0.5)

    async def test_a_timeout_keeps_the_subscription_until_aclose(self) -> None:
        for ended, updates in enumerate(self.iterators()):
            await self.time_out(anext(updates))
            await self.time_out(anext(updates))
            self.assertEqual(self.nodes[0].count(*ENDS), ended)
            await updates.aclose()
            self.assertEqual(self.nodes[0].count(*ENDS), ended + 1)

    async def test_a_timeout_before_the_confirmation_keeps_it_too(self) -> None:
        node, updates = self.nodes[0], aiter(self.client.subscribe("a"))
        node.is_slow = True
        await self.time_out(anext(updates))
        await self.time_out(anext(updates))
        (sent,) = await self.taken(node, Kind.SUBSCRIBE)
        node.is_slow = False
        node.say(Kind.DONE, number=sent.correlation)
        node.update("a", 1, "one")
        self.assertEqual((await anext(updates)).value, "one")

    async def test_a_cancellation_in_any_turn_loses_no_update(self) -> None:
        updates = self.client.subscribe("a")
        await self.time_out(anext(updates))
        for turns in range(10):
            waiting = asyncio.create_task(anext(updates))
            self.nodes[0].update("a", turns + 1, str(turns))
            for _ in range(turns):
                await asyncio.sleep(0)
            waiting.cancel()
            await asyncio.wait([waiting])
            update = await asyncio.wait_for(anext(updates) if waiting.cancelled() else waiting, 1)
            self.assertEqual(update.value, str(turns))

    async def test_a_message_is_acknowledged_only_after_it_was_returned(self) -> None:
        node, updates = self.nodes[0], self.client.subscribe("b", emitted=True, delivery=1)
        await self.time_out(anext(updates))
        node.say(Kind.DELIVER, "emit_delivery", b"job", path="b", type=Type.STRING, origin=9,
                 position=1, seq=1, delivery=1)
        self.assertEqual((await anext(updates)).value, "job")
        self.assertEqual(await self.taken(node, Kind.ACK), [])
        await self.time_out(anext(updates))
        self.assertEqual(node.count(Kind.ACK), 1)

    async def test_leaving_the_loop_ends_it(self) -> None:
        async def consume(updates: AsyncGenerator[Any, None]) -> None:
            async for _ in updates:
                break

        gc.disable()
        self.addCleanup(gc.enable)
        node = self.nodes[0]
        for node.is_slow in (True, False):
            for updates in self.iterators():
                await self.time_out(consume(updates))
                await until(lambda: node.count(*ENDS))
                self.assertIsNone(await anext(updates, None))
                node.heard.clear()
        asyncio.get_running_loop().call_later(1, node.update, "d", 1)
        await consume(self.client.subscribe("d"))
        await until(lambda: node.count(*ENDS))

    async def test_the_subscription_precedes_a_later_write(self) -> None:
        first = asyncio.create_task(anext(self.client.subscribe("a")))
        await asyncio.create_task(self.client.set("a", "one"))
        kinds = [each.kind for each in self.nodes[0].heard]
        self.assertLess(kinds.index(Kind.SUBSCRIBE), kinds.index(Kind.SET))
        first.cancel()


def in_other_thread(call: Callable[[], Awaitable[Any]]) -> Any:
    """Returns the exception of the call, or None."""
    async def run() -> None:
        await asyncio.wait_for(call(), 60)

    with ThreadPoolExecutor() as pool:
        return pool.submit(asyncio.run, run()).exception()


class Sessions(ClientTest):

    async def test_calls_in_another_loop_fail_and_change_nothing(self) -> None:
        client, room, updates = self.client, self.client.room("r"), self.client.subscribe("u")
        await room.enter()
        stops = [await self.watch("a"), await client.subscribe("b", print, emitted=True),
                 await client.handle("h", print), await client.handle_missing("m", print),
                 await client.listen_members(print), await room.watch(print), room.leave]
        for call in (*stops, client.close, client.detach, client.open, client.wait_closed,
                     client.unlisten_members, updates.aclose, lambda: anext(updates),
                     lambda: client.unsubscribe("a"), lambda: client.unhandle("h"),
                     lambda: client.login("ada"), lambda: room.update(1),
                     lambda: client.set("a", 1), lambda: client.emit("b", 1)):
            self.assertIn("another event loop", str(in_other_thread(call)), call)
        for ended, stop in enumerate(stops):
            await stop()
            self.assertEqual(self.nodes[0].count(*ENDS, Kind.UNREGISTER), ended + 1)
        await client.close()
        self.assertIsNone(in_other_thread(client.close))

    async def test_an_empty_target_is_refused(self) -> None:
        for target in ("", b"", 0, wire.SessionId(0, 0)):
            for call in (self.client.request("a", to=target), self.client.get_session(target),
                         self.client.close_sessions(target)):
                with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT"):
                    await call
        self.assertEqual(self.nodes[0].count(Kind.REQUEST, Kind.COMMAND), 0)

    async def test_a_client_that_closes_during_a_move_is_freed(self) -> None:
        await self.watch("a")
        await self.client.subscribe("b", print, emitted=True)
        await self.drain()
        await self.client.close()
        closed, self.client = weakref.ref(self.client), self.new_client()
        for node in self.nodes:
            node.links.clear()
        await asyncio.sleep(1)
        gc.collect()
        self.assertIsNone(closed())

    async def test_with_retry_a_first_call_outlasts_a_node_that_is_not_ready(self) -> None:
        node = self.nodes[0]
        node._answer = lambda message: node.say(Kind.ERROR, "client_error", code=Code.NOT_READY,
                                                number=message.correlation)
        with self.assertRaisesRegex(weft.Error, "NOT_READY"):
            await self.watch("a")
        self.assertEqual(node.count(Kind.SUBSCRIBE), 1)
        async with self.new_client(retry=True) as client:
            with self.assertRaisesRegex(weft.Error, "NOT_READY"):  # until the timeout
                await self.watch("a", client=client)
            calls = asyncio.gather(
                self.watch("a", client=client), client.subscribe("b", print, emitted=True),
                client.handle("h", print), client.room("r").enter(), client.room("r").watch(print))
            await asyncio.sleep(1)
            node.is_down = True
            await self.cut(node)
            await calls


if __name__ == "__main__":
    unittest.main()
