"""rooms.py - being in rooms, and what a program is told of the others. Against nodes in this
process."""

import asyncio
import unittest
from datetime import timedelta

from _client import ClientTest, until

import weft
from weft import wire
from weft.numbers import Code, Kind, Type, Verb
from weft.room_users import RoomUsers, users_decode
from weft.wire import SessionId


def rows(text):
    """Users: `ada:2=busy` has two sessions and data; `#7` is anonymous; `ada:0` is gone."""
    found = []
    for each in text.split():
        who, _, data = each.partition("=")
        name, _, sessions = who.partition(":")
        found.append({
            "principal": "" if name[0] == "#" else name,
            "session": SessionId(1, int(name[1:])) if name[0] == "#" else SessionId(0, 0),
            "sessions": int(sessions or 1), "type": Type.STRING if data else 0,
            "data": data.encode()})
    return found


def text_of(event):
    """An event as a text, such as `entered ada:2=busy (3)`."""
    users = [(each.principal or f"#{each.session.serial}") +
             (f":{each.sessions}" if each.sessions != 1 else "") +
             (f"={each.data}" if each.data is not None else "") for each in event.users]
    return " ".join([event.event, *sorted(users), f"({event.count})"])


class Differences(unittest.TestCase):
    """Each method of RoomUsers, with a clock that stands still."""

    def setUp(self):
        self.seen, self.now = [], 0.0

    def begin(self, text="ada bob", settle=0.0):
        self.users = RoomUsers(settle, lambda event: self.seen.append(text_of(event)))
        self.hear(text)

    def hear(self, text, part=1, is_last=True, grace=0.0):
        """A list comes."""
        self.users.take_list(part, users_decode(rows(text)), is_last, grace, self.now)

    def change(self, text):
        self.users.take_changes(users_decode(rows(text)), self.now)

    def wait(self, seconds):
        """Time passes."""
        end = self.now + seconds
        while (self.users.due() or end + 1) <= end:
            self.now = self.users.due()
            self.users.expire(self.now)
        self.now = end

    def told(self, *events):
        """What the program was told since the last time."""
        self.assertEqual(self.seen, list(events))
        self.seen.clear()

    def test_a_list_comes_first(self):
        self.begin("ada:2=busy bob #7")
        self.told("list #7 ada:2=busy bob (3)")
        self.begin("")
        self.told("list (0)")

    def test_only_differences_are_told(self):
        self.begin()
        self.change("ada cid:2 bob=x")
        self.told("list ada bob (2)", "entered cid:2 (3)", "updated bob=x (3)")
        self.change("ada:0 dan bob")
        self.told("left ada (2)", "entered dan (3)", "updated bob (3)")
        self.change("dan nobody:0")
        self.told()

    def test_another_list_is_compared(self):
        self.begin("ada bob #1")
        self.users.restart()
        self.hear("ada:2 cid #2", is_last=False)
        self.told("list #1 ada bob (3)")
        self.hear("dan", part=2)
        self.told("left #1 bob (1)", "entered #2 cid dan (4)", "updated ada:2 (4)")

    def test_changes_come_between_the_parts_of_a_list(self):
        self.begin()
        self.hear("ada", is_last=False)
        self.change("ada:0 cid dan")
        self.hear("dan:3 bob", part=2)
        self.told("list ada bob (2)", "left ada (1)", "entered cid dan:3 (3)")

    def test_a_list_can_begin_anew(self):
        self.begin()
        self.hear("eve", is_last=False)
        self.hear("ada", is_last=False)
        self.hear("bob", part=2)
        self.told("list ada bob (2)")
        self.hear("eve", part=2)
        self.told()

    def test_who_comes_back_in_time_was_never_away(self):
        self.begin(settle=5)
        self.change("ada:0 bob:0")
        self.wait(4)
        self.change("ada")
        self.told("list ada bob (2)")
        self.wait(0.9)
        self.told()
        self.wait(0.1)
        self.told("left bob (1)")
        self.change("ada:0")
        self.change("ada=new")
        self.told("updated ada=new (1)")
        self.wait(100)
        self.told()

    def test_a_young_node_may_not_know_all(self):
        self.begin("ada bob cid")
        self.users.restart()
        self.hear("ada", grace=15)
        self.wait(14)
        self.change("bob")
        self.told("list ada bob cid (3)")
        self.wait(1)
        self.told("left cid (2)")

    def test_a_young_node_can_be_sure(self):
        self.begin()
        self.hear("", grace=15)
        self.change("ada:0")
        self.told("list ada bob (2)", "left ada (1)")

    def test_nobody_leaves_without_a_node(self):
        self.begin(settle=5)
        self.change("ada:0 bob:0")
        self.users.restart()
        self.wait(100)
        self.hear("ada")
        self.told("list ada bob (2)", "left bob (1)")

    def test_a_room_too_large_for_names(self):
        self.begin(settle=5)
        self.change("ada:0")
        for count in (1001, 1001, 1002):
            self.users.take_count(count)
        self.wait(10)
        self.told("list ada bob (2)", "list (1001)", "list (1002)")
        self.change("cid")
        self.told()
        self.hear("ada bob")
        self.told("list ada bob (2)")


class Rooms(ClientTest):
    """A client of nodes that know rooms as far as a test tells them."""

    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.node = self.nodes[0]

    def said(self, node=None, kind=Kind.REGISTER):
        """What the node heard of rooms: path and data."""
        found = []
        for message in (node or self.node).heard:
            if message.kind == kind:
                fields = wire.decode("registration", message.fields)
                self.assertEqual(fields["kind"], 5)
                found.append((fields["path"], fields.get("type", 0), message.body))
        return found

    def tell(self, event, text="", node=None, **fields):
        """The node says who is in chat/7: 1 a list, 2 changes, 3 a number."""
        (node or self.node).say(Kind.EVENT, "event", wire.groups_encode("room_user", rows(text)),
                                what=4, room="chat/7", event=event, is_last=event == 1, **fields)

    async def watch(self, seen=None, **options):
        """Watches chat/7."""
        seen = self.seen if seen is None else seen
        return await self.client.room("/chat/7").watch(
            lambda event: seen.append(text_of(event)), **options)

    async def test_entering_changing_and_leaving(self):
        async with self.client.room("chat/7", {"mood": "busy"}) as room:
            await room.update("free")
            await room.enter()
            await self.client.room("chat/7").enter(5)
        await room.leave()
        busy = b'{"mood": "busy"}'
        self.assertEqual(self.said(), [
            ("chat/7", Type.JSON, busy), ("chat/7", Type.STRING, b"free"),
            ("chat/7", Type.JSON, busy), ("chat/7", Type.INT64, b"\5" + bytes(7))])
        self.assertEqual(self.said(kind=Kind.UNREGISTER), [("chat/7", 0, b"")])
        with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT.*not in chat/7"):
            await room.update("x")

    async def test_the_last_block_leaves_the_room(self):
        async with self.client.room("chat/7", "header"):
            async with self.client.room("chat/7", "panel"):
                pass
            self.assertEqual(self.said(kind=Kind.UNREGISTER), [])
        self.assertEqual(self.said(kind=Kind.UNREGISTER), [("chat/7", 0, b"")])

    async def test_the_next_node_is_told_the_newest_data(self):
        room = self.client.room("chat/7", "old")
        await room.enter()
        self.node.is_slow = True
        updating = asyncio.create_task(room.update("new"))
        await until(lambda: len(self.said()) == 2)
        self.node.is_down = True
        await self.cut(self.node)
        await updating
        node = next(each for each in self.nodes if each.name == self.client.node)
        self.assertEqual(self.said(node), [("chat/7", Type.STRING, b"new")])

    async def test_what_a_node_refuses_is_not_repeated(self):
        room = self.client.room("chat/7", "old")
        await room.enter()

        def refuse(message):
            self.node.say(Kind.ERROR, "client_error", number=message.correlation,
                          code=Code.LIMIT_REACHED)

        self.node._answer, answer = refuse, self.node._answer
        with self.assertRaisesRegex(weft.Error, "LIMIT_REACHED"):
            await room.update("new")
        with self.assertRaisesRegex(weft.Error, "LIMIT_REACHED"):
            await self.client.room("other").enter()
        await room.leave()
        self.node._answer = answer
        await room.enter()
        self.client._session._token = b""
        await self.cut(self.node)
        self.assertEqual(self.said()[-1], ("chat/7", Type.STRING, b"old"))

    async def test_a_right_is_withdrawn(self):
        room = self.client.room("chat/7")
        await room.enter()
        self.node.say(Kind.UNREGISTER, "registration", kind=5, path="chat/7")
        self.assertEqual(self.ended, [weft.Withdrawn("room", "chat/7")])
        with self.assertRaisesRegex(weft.Error, "INVALID_ARGUMENT"):
            await room.update("x")
        self.node.is_down = True
        await self.cut(self.node)
        await until(lambda: any(map(self.said, self.nodes[1:])))
        await room.enter("again")

    async def test_a_room_that_was_left_is_not_entered_again(self):
        room = self.client.room("chat/7")
        await room.enter()
        self.node.say(Kind.UNREGISTER, "registration", kind=5, path="chat/7")
        await room.leave()
        self.node.is_down = True
        await self.cut(self.node)
        self.assertEqual([self.said(each) for each in self.nodes[1:]], [[], []])

    async def test_watching(self):
        stop = await self.watch()
        self.tell(1, "ada bob")
        self.tell(2, "bob:0 cid")
        self.tell(3, users=2000)
        self.assertEqual(self.seen, ["list ada bob (2)", "left bob (1)", "entered cid (2)",
                                     "list (2000)"])
        await stop()
        await stop()
        self.tell(2, "dan")
        self.assertEqual(len(self.seen), 4)
        self.assertEqual(self.node.count(Kind.UNLISTEN), 1)

    async def test_two_watchers(self):
        other = []
        stop = await self.watch()
        self.tell(1, "ada")
        await self.watch(other, settle=timedelta(seconds=60))
        self.tell(1, "ada")
        await stop()
        self.tell(2, "ada:0 bob")
        self.assertEqual(self.seen, ["list ada (1)"])
        self.assertEqual(other, ["list ada (1)", "entered bob (2)"])
        self.assertEqual(self.node.count(Kind.UNLISTEN), 0)

    async def test_watchers_lose_their_right_together(self):
        stops = [await self.watch() for _ in range(3)]
        await stops[2]()
        numbers = [message.correlation for message in self.node.heard
                   if message.kind == Kind.LISTEN]
        await until(lambda: self.node.count(Kind.LISTEN) == 4)
        number = self.node.heard[-1].correlation
        self.assertNotIn(number, numbers)
        await until(lambda: all(each.standing.is_answered
                                for each in self.client._watchers["chat/7"]))
        self.node.say(Kind.ERROR, "client_error", number=number, code=Code.ACCESS_DENIED)
        self.assertEqual([each.error.code for each in self.ended], [Code.ACCESS_DENIED] * 2)
        for stop in stops:
            await stop()
        self.assertEqual(self.client._watchers, {})

    async def test_another_node_tells_differences(self):
        await self.watch()
        self.tell(1, "ada bob")
        self.node.is_down = True
        await self.cut(self.node)
        node = next(each for each in self.nodes if each.name == self.client.node)
        await until(lambda: node.count(Kind.LISTEN))
        self.tell(1, "ada cid", node, grace_ms=50)
        self.assertEqual(self.seen, ["list ada bob (2)", "entered cid (3)"])
        await until(lambda: len(self.seen) == 3)
        self.assertEqual(self.seen[2], "left bob (2)")

    async def test_nobody_leaves_while_there_is_no_connection(self):
        await self.watch(settle=0.01)
        self.tell(1, "ada bob")
        self.tell(2, "ada:0")
        for node in self.nodes:
            node.is_down = True
        self.node.links[-1].cut()
        await asyncio.sleep(0.05)
        self.assertEqual(self.seen, ["list ada bob (2)"])
        self.node.is_down = False
        await until(lambda: len(self.seen) == 2)

    async def test_a_loop_over_events(self):
        events = self.client.room("chat/7").watch()
        first = asyncio.create_task(anext(events))
        await until(lambda: self.node.count(Kind.LISTEN))
        await asyncio.sleep(0.01)
        self.tell(1, "ada")
        self.tell(2, "bob")
        self.assertEqual(text_of(await first), "list ada (1)")
        async for event in events:
            self.assertEqual(event, weft.RoomEvent("entered", [weft.User("bob")], 2))
            break
        await events.aclose()
        await until(lambda: self.node.count(Kind.UNLISTEN))

    async def test_a_loop_ends_with_the_right(self):
        async def loop():
            async for event in self.client.room("chat/7").watch():
                self.seen.append(text_of(event))

        looping = asyncio.create_task(loop())
        await until(lambda: self.client._watchers)
        await asyncio.sleep(0.01)
        self.tell(1, "ada")
        self.assertFalse(looping.done())
        number = self.client._watchers["chat/7"][0].standing.number
        self.node.say(Kind.ERROR, "client_error", number=number, code=Code.ACCESS_DENIED)
        await looping
        self.assertEqual(self.seen, ["list ada (1)"])
        self.assertEqual([each.path for each in self.ended], ["chat/7"])

    async def test_asking(self):
        def answer(message):
            fields = wire.decode("command", message.fields)
            self.assertEqual((fields["verb"], fields["room"]), (Verb.ROOM_USERS, "chat/7"))
            body = wire.groups_encode("room_user", rows("ada:2=x #7")[:fields.get("limit", 0)])
            self.node.say(Kind.RESULT, "result", body, message.correlation, code=Code.OK, total=5)

        self.node._answer = answer
        room = self.client.room("chat/7")
        self.assertEqual(await room.count(), 5)
        self.assertEqual(await room.users(), [weft.User("ada", 2, "x"),
                                              weft.User("", session=SessionId(1, 7))])


if __name__ == "__main__":
    unittest.main()
