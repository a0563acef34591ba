"""events.py - listening to sessions and members that come, change and go."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, cast

from . import wire
from .callbacks import Stop
from .channel import Channel
from .control import Control
from .errors import Error
from .feed import Feed
from .numbers import (Code, Kind, MemberEvent, Reason, SessionEvent, SessionState,
                      named)
from .records import NOBODY
from .session import Session, fields_of
from .standing import Standing
from .wire import Message, SessionId

SESSIONS, MEMBERS = 1, 2  # what LISTEN can listen to
_ENDS = frozenset({SessionEvent.CLOSED, SessionEvent.LEFT, SessionEvent.GONE})
ASK_S, ASK_MAX_S = 0.5, 10.0  # nodes report the sessions that they have within milliseconds
ASKED_AT_ONCE = 100


@dataclass(frozen=True)
class SessionHappened:
    """A session event from any node."""

    event: SessionEvent | int
    session: SessionId
    sequence: int  # from 1, also at each new node; 0: it ended while the listener was away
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


class _KnownSessions:
    """The sessions that a listener's callback knows of. A new node reports those that exist, but
    not those that ended meanwhile, so this asks for each one that the node has not named."""

    def __init__(self, control: Control, feed: Feed[Any], matching: str) -> None:
        self._control, self._feed, self._matching = control, feed, matching
        self._named: dict[SessionId, SessionHappened] = {}  # with their last events
        self._unnamed: dict[SessionId, SessionHappened] = {}
        self._task: asyncio.Task[None] | None = None
        feed.stopped.add_done_callback(lambda _: self._stop())

    def take(self, event: SessionHappened) -> None:
        """Records an event of the present node."""
        self._unnamed.pop(event.session, None)
        if event.event in _ENDS:
            self._named.pop(event.session, None)
        else:
            self._named[event.session] = event

    def restart(self) -> None:
        """The stream of events begins again."""
        self._stop()
        self._unnamed.update(self._named)
        self._named.clear()
        if self._unnamed and not self._feed.stopped.done():
            self._task = asyncio.create_task(self._reconcile())

    def _stop(self) -> None:
        if self._task is not None:
            self._task.cancel()

    async def _reconcile(self) -> None:
        pause = ASK_S
        while before := len(self._unnamed):
            await asyncio.sleep(pause)
            await asyncio.gather(*map(self._ask, list(self._unnamed)[:ASKED_AT_ONCE]))
            pause = ASK_S if len(self._unnamed) < before else min(2 * pause, ASK_MAX_S)

    async def _ask(self, session: SessionId) -> None:
        """A session may have ended, may no longer match, or its node may be lost for now."""
        end = None
        try:
            await self._control.get_session(session, keys="$SessionId")
            found = await self._control.list_sessions(
                f"({self._matching}) and $SessionId is '{session}'", keys="$SessionId")
            end = SessionEvent.LEFT if found.is_complete and not found.rows else None
        except Error as why:
            if why.code == Code.NO_SUCH_SESSION:
                end = SessionEvent.CLOSED
            elif why._is_gone:
                end = SessionEvent.GONE
        last = self._unnamed.pop(session, None)
        if last is None:
            return
        if end is None:
            self._unnamed[session] = last  # behind the others, so that each gets its turn
        else:
            state = SessionState.CLOSED if end == SessionEvent.CLOSED else last.state
            self._feed.put(SessionHappened(end, session, 0, last.node, last.zone, state,
                                           is_resync=True), 0)


class Events:
    """Session and membership events."""

    _session: Session

    def _init_events(self) -> None:
        self._listeners: dict[int, tuple[Feed[Any], Standing]] = {}
        # What takes the events of each `what`: their fields, and the message.
        self._tellers = {SESSIONS: self._tell_listener, MEMBERS: self._tell_listener}
        self._session.receivers[Kind.EVENT] = self._happened
        self._known: _KnownSessions | None = None  # of the session listener
        self._session.begun.append(lambda _: self._restart_known())
        self._session.resumed.append(self._listen_again)

    def _restart_known(self) -> None:
        if self._known is not None:
            self._known.restart()

    def _listen_again(self) -> None:
        """Restarts the streams, because events may have been lost with the connection."""
        self._restart_known()
        for _, standing in self._listeners.values():
            if standing.first.done() and not standing.is_withdrawn:
                self._session.standings.repeat(standing)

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
        self._session.check_loop()
        former = self._listeners.get(what)
        if former is not None and not former[1].is_withdrawn:
            raise Error(Code.HANDLER_CONFLICT, f"this client already listens to {name}")
        standing = Standing(Kind.LISTEN, fields_of({"what": what, **fields}, "listen"), name)
        listener = Feed(self._session, callback, str(standing)), standing
        if former is not None:
            former[0].stop()
            self._session.standings.forget(former[1])
        self._listeners[what] = listener
        if what == SESSIONS:
            self._known = _KnownSessions(cast(Control, self), listener[0], fields["filter"])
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
        self._session.check_loop()
        if what not in self._listeners:
            raise Error(Code.INVALID_ARGUMENT, "this client does not listen")
        feed, standing = self._listeners.pop(what)
        if what == SESSIONS:
            self._known = None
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
            if self._known is not None:
                self._known.take(event)
        else:
            event = MemberHappened(named(MemberEvent, number), fields.get("node", ""),
                                   fields.get("sequence", 0), fields.get("zone", ""),
                                   fields.get("instance", 0))
        self._listeners[what][0].put(event, len(message.fields) + len(message.body))
