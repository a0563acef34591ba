"""room_users.py - decides what a program is told of who is in a room.

It keeps what it told, compares that with what nodes say, and tells only differences. A `left` is
held back for as long as the program wants it (settle), and while a node that has just started may
not know everybody yet (grace). A user who comes back meanwhile was never away. At a new node nobody
leaves before its list has come."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from .records import NOBODY
from .values import value_decode
from .wire import SessionId


@dataclass(frozen=True)
class User:
    """A user in a room."""

    principal: str  # empty: anonymous
    sessions: int = 1  # of this user in the room
    data: Any = None  # from the session that last entered or updated
    session: SessionId | None = None  # identifies an anonymous user


@dataclass(frozen=True)
class RoomEvent:
    """A presence event."""

    event: str  # `list` with all, which comes first; then `entered`, `updated` and `left`
    users: list[User]  # the affected users; empty if the room is too large to list
    count: int  # of users in the room


class Who(NamedTuple):
    """What tells users apart."""

    principal: str
    session: SessionId


class How(NamedTuple):
    """What can change of a user."""

    sessions: int  # 0: gone
    type: int
    data: bytes


Rows = Iterable[dict[str, Any]]  # of the wire's group room_user


def user_of(who: Who, how: How) -> User:
    """Makes a user as programs get it."""
    has_data = how.type or how.data
    return User(who.principal, how.sessions, value_decode(how.type, how.data) if has_data else None,
                None if who.session == NOBODY else who.session)


def users_decode(rows: Rows) -> dict[Who, How]:
    """Reads users."""
    return {Who(row.get("principal", ""), row.get("session", NOBODY)):
            How(row.get("sessions", 0), row.get("type", 0), row.get("data", b"")) for row in rows}


class RoomUsers:
    """The users of a room, as one watcher knows them. Times are those of the loop's clock.
    settle  how long a `left` is held back, in seconds
    tell    gets each event"""

    def __init__(self, settle: float, tell: Callable[[RoomEvent], None]) -> None:
        self._settle, self._tell = settle, tell
        self._told: dict[Who, How] | None = None  # None: no names
        self._next: dict[Who, How] | None = None  # a list that is not complete yet
        self._leaving: dict[Who, float] = {}  # who was told, and until when they may come back
        self._count = -1  # that was told without names
        self._lacks_list = False  # a new node has not said yet who is there

    def restart(self) -> None:
        """Lets the next list decide: messages were lost, or the node is another one."""
        self._next, self._lacks_list = None, True

    def take_list(self, part: int, users: dict[Who, How], is_last: bool, grace: float, now: float
                  ) -> None:
        """Takes a part of a list. Parts count from 1."""
        if part == 1:
            self._next = {}
        if self._next is None:
            return  # it is of a list that began earlier
        self._next.update(users)
        if not is_last:
            return
        users, self._next, self._lacks_list = self._next, None, False
        if self._told is None:
            self._told = users
            self._say("list", users)
            return
        for who in self._told.keys() - users.keys():
            self._leaving[who] = max(self._leaving.get(who, now + self._settle), now + grace)
        self._compare(users, now)

    def take_changes(self, users: dict[Who, How], now: float) -> None:
        """Takes users who came, changed or went."""
        if self._next is not None:
            for who, how in users.items():
                if how.sessions:
                    self._next[who] = how
                else:
                    self._next.pop(who, None)
        elif self._told is not None:
            for who, how in users.items():
                if not how.sessions and who in self._told:
                    self._leaving[who] = min(self._leaving.get(who, now + self._settle),
                                             now + self._settle)
            self._compare({who: how for who, how in users.items() if how.sessions}, now)

    def take_count(self, count: int) -> None:
        """Takes the number of users in a room that is too large for names."""
        self._next, self._lacks_list = None, False
        if self._told is not None or count != self._count:
            self._told, self._count = None, count
            self._leaving.clear()
            self._tell(RoomEvent("list", [], count))

    def due(self) -> float | None:
        """When to call expire() next."""
        return None if self._lacks_list else min(self._leaving.values(), default=None)

    def expire(self, now: float) -> None:
        """Tells who has left, and did not come back in time."""
        if self._told is None or self._lacks_list:
            return
        gone = [who for who, until in self._leaving.items() if until <= now]
        if gone:
            for who in gone:
                del self._leaving[who]
            self._say("left", {who: self._told.pop(who) for who in gone})

    def _compare(self, users: dict[Who, How], now: float) -> None:
        """Tells what differs: users are there."""
        told = self._told
        assert told is not None
        for who in users:
            self._leaving.pop(who, None)
        self.expire(now)
        entered = {who: how for who, how in users.items() if who not in told}
        updated = {who: how for who, how in users.items() if how != told.get(who, how)}
        told.update(users)
        self._say("entered", entered)
        self._say("updated", updated)

    def _say(self, event: str, users: dict[Who, How]) -> None:
        if users or event == "list":
            self._tell(RoomEvent(event, [user_of(*each) for each in users.items()],
                                 len(self._told or ())))
