"""events.py - listening to sessions and members that come, change and go."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from . import wire
from .callbacks import Stop
from .channel import Channel
from .errors import Error
from .feed import Feed
from .numbers import (Code, Kind, MemberEvent, Reason, SessionEvent, SessionState,
                      named)
from .records import NOBODY
from .session import Session, fields_of
from .standing import Standing
from .wire import Message, SessionId

SESSIONS, MEMBERS = 1, 2  # what LISTEN can listen to


@dataclass(frozen=True)
class SessionHappened:
    """A session event from any node."""

    event: SessionEvent | int
    session: SessionId
    sequence: int  # from 1; restarting at 1 invalidates all earlier events
    node: str = ""  # the hosting node
    zone: str = ""
    state: SessionState | int = 0
    reason: Reason | int | None = None  # why it was closed, if that is known
    is_resync: bool = False  # events of this session before this one may be missing
    properties: dict[str, str] = field(default_factory=dict)  # while it exists


@dataclass(frozen=True)
class MemberHappened:
    """A membership event, as observed by this client's node."""

    event: MemberEvent | int
    node: str
    sequence: int  # from 1; restarting at 1 invalidates all earlier events
    zone: str = ""
    instance: int = 0  # changes at each restart


class Events:
    """Session and membership events."""

    _session: Session

    def _init_events(self) -> None:
        self._listeners: dict[int, tuple[Feed[Any], Standing]] = {}
        # What takes the events of each `what`: their fields, and the message.
        self._tellers = {SESSIONS: self._tell_listener, MEMBERS: self._tell_listener}
        self._session.receivers[Kind.EVENT] = self._happened

    async def listen_sessions(self, callback: Callable[[SessionHappened], Any], *,
                              matching: str = "all", filter: str = "", keys: str = "",
                              properties: str = "") -> Stop:
        """Calls callback(event) with `opened` for each existing session that matches, and then with
        each event. The callback may be async. Returns an async function that stops listening, as
        unlisten_sessions() does.
        matching, or filter: the session filter
        keys, or properties: the properties to include, separated by commas; by default, all"""
        return await self._listen(SESSIONS, callback, {"filter": filter or matching,
                                                       "keys": keys or properties}, "sessions")

    async def listen_members(self, callback: Callable[[MemberHappened], Any]) -> Stop:
        """Calls callback(event) with `joined` for each live node, then with each event, until
        unlisten_members() or the returned function: await stop(). The callback may be async."""
        return await self._listen(MEMBERS, callback, {}, "members")

    async def unlisten_sessions(self) -> None:
        """Stops listening to sessions."""
        await self._unlisten(SESSIONS)

    async def unlisten_members(self) -> None:
        """Stops listening to members."""
        await self._unlisten(MEMBERS)

    async def _listen(self, what: int, callback: Callable[[Any], Any], fields: dict[str, str],
                      name: str) -> Stop:
        former = self._listeners.get(what)
        if former is not None and not former[1].is_withdrawn:
            raise Error(Code.HANDLER_CONFLICT, f"this client already listens to {name}")
        standing = Standing(Kind.LISTEN, fields_of({"what": what, **fields}, "listen"), name)
        listener = Feed(self._session, callback, str(standing)), standing
        if former is not None:
            former[0].stop()
            self._session.standings.forget(former[1])
        self._listeners[what] = listener
        try:
            await self._session.standings.begin(standing)
        except BaseException:
            listener[0].stop()
            if self._listeners.get(what) is listener:
                del self._listeners[what]
            raise

        async def stop() -> None:
            if self._listeners.get(what) is listener:
                await self._unlisten(what)

        return stop

    async def _unlisten(self, what: int) -> None:
        if what not in self._listeners:
            raise Error(Code.INVALID_ARGUMENT, "this client does not listen")
        feed, standing = self._listeners.pop(what)
        feed.stop()
        await self._session.standings.end(standing)

    def _happened(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("event", message.fields)
        if fields["what"] in self._tellers and channel is self._session.here:
            self._tellers[fields["what"]](fields, message)  # else another node has begun to tell

    def _tell_listener(self, fields: dict[str, Any], message: Message) -> None:
        what, number = fields["what"], fields["event"]
        if what not in self._listeners:
            return
        event: SessionHappened | MemberHappened
        if what == SESSIONS:
            reason = fields.get("reason", 0)
            event = SessionHappened(
                named(SessionEvent, number), fields.get("session", NOBODY),
                fields.get("sequence", 0), fields.get("node", ""), fields.get("zone", ""),
                named(SessionState, fields.get("state", 0)),
                named(Reason, reason) if reason else None, fields.get("is_resync", False),
                wire.properties_decode(message.body))
        else:
            event = MemberHappened(named(MemberEvent, number), fields.get("node", ""),
                                   fields.get("sequence", 0), fields.get("zone", ""),
                                   fields.get("instance", 0))
        self._listeners[what][0].put(event, len(message.fields) + len(message.body))
