"""rooms.py - being in rooms, and hearing who else is."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, Callable, Coroutine
from functools import partial
from types import TracebackType
from typing import Any, overload

from . import wire
from .callbacks import LOG, Stop
from .control import Control
from .durations import Duration, seconds
from .errors import Error, error_of
from .events import Events
from .feed import FOR_LOOP, Feed
from .iterator import FeedIterator
from .numbers import Code, Kind, Verb
from .paths import normal_path
from .requests import Requests
from .room_users import How, RoomEvent, RoomUsers, User, Who, user_of, users_decode
from .session import fields_of
from .standing import Confirmation, Standing
from .values import value_encode
from .wire import Message

IN_ROOM = 5  # kind of a registration
ROOMS = 4  # what LISTEN can listen to
LIST, CHANGED, COUNTED = 1, 2, 3  # events
ALL = (1 << 32) - 1
AWAY_S = 0.5  # until it is looked again whether there is a connection


class _Watcher:
    """A callback that hears who is in a room, or a loop."""

    def __init__(self, client: Rooms, path: str, callback: Callable[[RoomEvent], Any],
                 settle: float, is_loop: bool) -> None:
        self._client, self._session, self._is_loop = client, client._session, is_loop
        self._sharing = client._watchers.setdefault(path, [])  # those of the same room
        self.standing = Standing(Kind.LISTEN, fields_of({"what": ROOMS, "room": path}, "listen"),
                                 path)
        self.standing.when_withdrawn = self._withdrawn
        self.feed: Feed[RoomEvent] = Feed(self._session, callback, f"the room {path}")
        self.users = RoomUsers(settle, self._tell)
        self._size = 0  # of the message that is being told
        self._timer: asyncio.TimerHandle | None = None

    def begin(self) -> Confirmation:
        """Asks the node."""
        self._sharing.append(self)
        return self._confirm(self._session.standings.begin(self.standing))

    async def _confirm(self, answer: Confirmation) -> None:
        try:
            await answer
        except BaseException:
            self._drop()
            raise

    async def stop(self) -> None:
        """Ends it, unless it has ended."""
        self._session.check_loop()
        if self not in self._sharing:
            return
        self._drop()
        if self._sharing:  # the node knows the last LISTEN, which may be this one
            self._session.standings.forget(self.standing)
            if not self.standing.is_withdrawn:
                self._session.standings.repeat(self._sharing[-1].standing)
        else:
            await self._session.standings.end(self.standing)

    def _drop(self) -> None:
        self.feed.stop()
        self._sharing.remove(self)
        if not self._sharing:
            del self._client._watchers[self.standing.path]

    def _withdrawn(self, why: Error | None) -> None:
        """The node has ended it. If it did so behind DONE, it named one LISTEN for all."""
        if self._is_loop:
            self.feed.stop()
        for other in list(self._sharing):
            if other.standing.is_answered and not other.standing.is_withdrawn:
                self._session.standings.withdrawn(other.standing, why)

    def take(self, fields: dict[str, Any], users: dict[Who, How], size: int) -> None:
        """Takes an EVENT."""
        now, self._size = self._session.loop.time(), size
        if fields["event"] == LIST:
            self.users.take_list(fields.get("sequence", 1), users, fields.get("is_last", False),
                                 fields.get("grace_ms", 0) / 1000, now)
        elif fields["event"] == CHANGED:
            self.users.take_changes(users, now)
        elif fields["event"] == COUNTED:
            self.users.take_count(fields.get("users", 0))
        self._size = 0
        self._wait()

    def _tell(self, event: RoomEvent) -> None:
        self.feed.put(event, self._size)
        self._size = 0

    def _wait(self, at_least: float = 0) -> None:
        """Waits until somebody's time to come back is over."""
        if self._timer is not None:
            self._timer.cancel()
        due = self.users.due()
        if due is not None:
            self._timer = self._session.loop.call_at(max(due, at_least), self._expire)

    def _expire(self) -> None:
        now = self._session.loop.time()
        if self.feed.stopped.done():
            return
        if self._session.here.is_open:
            self.users.expire(now)
            self._wait()
        else:  # the node may have news, or the next one a list
            self._wait(now + AWAY_S)


class Room:
    """A presence room, returned by Client.room(). Enter it with `async with` or enter(). If several
    such blocks share a room, the client leaves when the last one ends."""

    def __init__(self, client: Rooms, path: str, data: Any) -> None:
        self.path = path
        self._client, self._data = client, data
        self._changing = asyncio.Lock()

    async def enter(self, data: Any = None) -> None:
        """Enters the room until leave(), across reconnects and new sessions. Entering again updates
        the data.
        data: visible to other users; by default, the data passed to room()"""
        data = self._data if data is None else data
        if self._standing() is not None:
            await self.update(data)
            return
        standing = Standing(Kind.REGISTER, fields_of({"kind": IN_ROOM, "path": self.path},
                                                     "registration"), self.path, "room")
        standing.says = self._says(data)
        await self._client._register(IN_ROOM, self, standing)

    async def update(self, data: Any) -> None:
        """Updates this user's data. Raises Error INVALID_ARGUMENT if it is not in the room."""
        self._client._session.check_loop()
        async with self._changing:
            standing = self._standing()
            if standing is None:
                raise Error(Code.INVALID_ARGUMENT, f"this client is not in {self.path}: call "
                            "enter() first")
            session, before = self._client._session, standing.says
            standing.says = self._says(data)  # for the next node
            answer = await session.call(standing.kind, *standing.says(), session.options.timeout)
            if answer.kind == Kind.ERROR:
                why = error_of(answer)
                if not why.may_have_run:
                    standing.says = before
                if why.code != Code.SESSION_CLOSED or session.closed.done():
                    raise why  # else the next node was told

    async def leave(self) -> None:
        """Leaves the room. Never fails in the client's own event loop."""
        self._client._session.check_loop()
        found = self._client._handlers.pop((IN_ROOM, self.path), None)
        try:
            if found is not None:
                await self._client._session.standings.end(found[1])
        except Error as why:  # the session's end is the end of its stay, too
            LOG.info("leaving %s: %s", self.path, why)

    def _standing(self) -> Standing | None:
        """What stands if this client is in the room."""
        found = self._client._handlers.get((IN_ROOM, self.path))
        return None if found is None or found[1].is_withdrawn else found[1]

    def _says(self, data: Any) -> Callable[[], tuple[bytes, bytes]]:
        """What a node is told: fields and body."""
        kind, body = (0, b"") if data is None else value_encode(data)
        said = fields_of({"kind": IN_ROOM, "path": self.path, "type": kind}, "registration"), body
        return lambda: said

    @overload
    def watch(self, callback: Callable[[RoomEvent], Any], *, settle: Duration = 0
              ) -> Coroutine[Any, Any, Stop]: ...

    @overload
    def watch(self, *, settle: Duration = 0) -> AsyncGenerator[RoomEvent, None]: ...

    def watch(self, callback: Any = FOR_LOOP, *, settle: Duration = 0) -> Any:
        """Calls callback(event) with a `list` of all users, and then with each change, without
        entering the room. The callback may be async. Awaiting the call returns an async function
        that stops watching.
        Without a callback, returns an async iterator. Leaving the loop stops watching, and losing
        the permission ends the loop.
        settle: delay `left` by this time, and omit it if the user returns meanwhile"""
        if callback is FOR_LOOP:
            return FeedIterator(self._client._session, partial(self._begin, settle, True))
        return self._watch(callback, settle)

    async def _watch(self, callback: Callable[[RoomEvent], Any], settle: Duration) -> Stop:
        _, stop, confirmation = self._begin(settle, False, callback)
        await confirmation
        return stop

    def _begin(self, settle: Duration, is_loop: bool, callback: Callable[[RoomEvent], Any]
               ) -> tuple[Feed[RoomEvent], Stop, Confirmation]:
        self._client._session.check()
        watcher = _Watcher(self._client, self.path, callback, seconds(settle), is_loop)
        return watcher.feed, watcher.stop, watcher.begin()

    async def users(self, *, timeout: Duration = 0) -> list[User]:
        """Returns the room's users, up to the setting rooms.users_max."""
        body = (await self._client._ask(Verb.ROOM_USERS, seconds(timeout), room=self.path,
                                        limit=ALL))[1]
        users = users_decode(wire.groups_decode("room_user", body))
        return [user_of(*each) for each in users.items()]

    async def count(self, *, timeout: Duration = 0) -> int:
        """Returns how many users are in the room. One with several sessions counts once."""
        said = (await self._client._ask(Verb.ROOM_USERS, seconds(timeout), room=self.path))[0]
        count: int = said.get("total", 0)
        return count

    async def __aenter__(self) -> Room:
        is_shared = self.path in self._client._room_blocks
        self._client._room_blocks[self.path] += 1
        try:
            await self.enter()
        except BaseException:
            if self._end_block() and is_shared:  # the other blocks have ended meanwhile
                await self.leave()
            raise
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        trace: TracebackType | None) -> None:
        if self._end_block():
            await self.leave()

    def _end_block(self) -> bool:
        """Notes the end of an `async with` block. Returns whether it was the room's last one."""
        blocks = self._client._room_blocks
        blocks[self.path] -= 1
        if not blocks[self.path]:
            del blocks[self.path]
        return self.path not in blocks


class Rooms(Requests, Events, Control):
    """Presence."""

    def _init_rooms(self) -> None:
        self._watchers: dict[str, list[_Watcher]] = {}  # by room
        self._room_blocks: Counter[str] = Counter()  # open `async with` blocks, by room
        self._tellers[ROOMS] = self._tell_watchers
        self._session.begun.append(lambda _: self._compare_rooms())
        self._session.resumed.append(self._compare_rooms)

    def room(self, path: str, data: Any = None) -> Room:
        """Returns a handle for a room, without entering it.
        data: visible to other users once this client enters"""
        return Room(self, normal_path(path), data)

    def _tell_watchers(self, fields: dict[str, Any], message: Message) -> None:
        watchers = self._watchers.get(fields.get("room", ""), [])
        if watchers:
            users = users_decode(wire.groups_decode("room_user", message.body))
            for watcher in list(watchers):
                watcher.take(fields, users, len(message.fields) + len(message.body))

    def _compare_rooms(self) -> None:
        """Lets the next lists say who is there."""
        for watchers in self._watchers.values():
            for watcher in watchers:
                watcher.users.restart()
