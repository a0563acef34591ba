"""control.py - controls sessions, by id or by filter, and asks about the mesh.

An id and a filter are different types, so that a mistyped id can't act as a filter."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar

from . import wire
from .durations import Duration, seconds
from .errors import Error, error_of
from .numbers import Code, Kind, MemberState, Verb, named
from .paths import normal_path, normal_selector
from .records import (CounterRow, HandlerRow, LogRow, MemberRow, Previous, Result, RoomRow,
                      SessionRow, StatusRow, VerdictRow, answers_of, nodes_of, record_of, rows_of)
from .session import Session, check_target, fields_of
from .until_complete import excluding, repeat
from .wire import SessionId

Row = TypeVar("Row")

# Their answers come from one node, and are rows. Other verbs ask every node, unless they name a
# session.
_ASK_ONE_NODE = {Verb.MEMBERS, Verb.HANDLERS, Verb.ROOMS, Verb.VERDICTS}


@dataclass(frozen=True)
class Matching:
    """Targets all sessions in the cluster that match a filter."""

    filter: str
    dry_run: bool = False  # count them, change nothing
    # If more match, change nothing: LIMIT_REACHED. 0: no limit. The same argument of a call is
    # better for a count, as 0 then means that none may match.
    expect_max: int = 0
    # Repeat the command until every match is reached, or raise Error TIMEOUT. It excludes
    # expect_max and disconnect_sessions(). A repeated close spares the caller's own session.
    until_complete: bool = False


Target = SessionId | Matching


class Control:
    """Session administration. A result's `is_complete` shows whether every node responded.

    Calls that modify sessions take `expect_max`: if more sessions match, they change nothing and
    raise Error LIMIT_REACHED."""

    _session: Session

    # ---- changing sessions ----

    async def close_sessions(self, target: Target, reason: str = "", *, text: str = "",
                             expect_max: int | None = None, timeout: Duration = 0
                             ) -> Result[Previous]:
        """Closes sessions. Their clients receive `reason`, or its alias `text`."""
        return await self._change_sessions(Verb.CLOSE, target, expect_max, timeout,
                                           text=reason or text)

    async def disconnect_sessions(self, target: Target, reason: str = "", *,
                                  fire_will: bool = False, expect_max: int | None = None,
                                  timeout: Duration = 0) -> Result[Previous]:
        """Ends the connections of sessions other than the caller's, so that their clients
        reconnect. A session continues if it would outlive a lost connection.
        fire_will: do not withhold the will until the client has had time to return"""
        return await self._change_sessions(Verb.DISCONNECT, target, expect_max, timeout,
                                           text=reason, fire_will=fire_will)

    async def set_properties(self, target: Target, properties: Mapping[str, str | None], *,
                             expect_max: int | None = None, timeout: Duration = 0
                             ) -> Result[Previous]:
        """Sets properties; None removes one. Of keys with $, only $Country, $Language, $Latitude
        and $Longitude can be set. For one session, `rows` has the previous values of those that
        changed."""
        if not isinstance(properties, Mapping):
            raise Error(Code.INVALID_ARGUMENT, f"{properties!r:.60} is not a dict of properties")
        try:
            body = wire.groups_encode("property", (
                {"key": key, "value": value or "", "is_absent": value is None}
                for key, value in properties.items()))
        except ValueError as why:
            raise Error(Code.INVALID_ARGUMENT, str(why)) from None
        return await self._change_sessions(Verb.SET_PROPERTIES, target, expect_max, timeout,
                                           body)

    async def change_roles(self, target: Target, *, add: Iterable[str] = (),
                           remove: Iterable[str] = (), expect_max: int | None = None,
                           timeout: Duration = 0) -> Result[Previous]:
        """Adds and removes roles."""
        return await self._change_sessions(Verb.CHANGE_ROLES, target, expect_max, timeout,
                                           add_roles=_roles(add), remove_roles=_roles(remove))

    async def set_conflated(self, target: Target, is_conflated: bool, *,
                            expect_max: int | None = None, timeout: Duration = 0
                            ) -> Result[Previous]:
        """Enables or disables the conflation of topic updates queued for these sessions."""
        return await self._change_sessions(Verb.SET_CONFLATED, target, expect_max, timeout,
                                           is_conflated=is_conflated)

    async def subscribe_sessions(self, target: Target, selector: str, *,
                                 expect_max: int | None = None, timeout: Duration = 0
                                 ) -> Result[Previous]:
        """Subscribes sessions to a selector on behalf of their clients."""
        return await self._change_sessions(Verb.SUBSCRIBE, target, expect_max, timeout,
                                           selector=normal_selector(selector))

    async def unsubscribe_sessions(self, target: Target, selector: str, *,
                                   expect_max: int | None = None, timeout: Duration = 0
                                   ) -> Result[Previous]:
        """Unsubscribes sessions from a selector, and notifies their clients."""
        return await self._change_sessions(Verb.UNSUBSCRIBE, target, expect_max, timeout,
                                           selector=normal_path(selector))

    async def _change_sessions(self, verb: Verb, target: Target, expect_max: int | None,
                               timeout: Duration, body: bytes = b"", **fields: Any
                               ) -> Result[Previous]:
        if isinstance(target, SessionId) and expect_max == 0:  # nodes count only by filter
            target = Matching(f"$SessionId is '{target}'")
        if isinstance(target, Matching) and target.until_complete:
            if verb == Verb.DISCONNECT or expect_max is not None or target.expect_max:
                raise Error(Code.INVALID_ARGUMENT, "a disconnect, or a command with expect_max, "
                            "must not be repeated; omit until_complete")
            self._session.check(len(body))
            fields.update(filter=target.filter, dry_run=target.dry_run)
            return await repeat(lambda left: self._attempt_change(verb, left, body, **fields),
                                seconds(timeout) or self._session.options.timeout,
                                is_close=verb == Verb.CLOSE)
        if isinstance(target, Matching):
            is_none = expect_max == 0  # then nothing can change, and it is enough to count
            fields.update(filter=target.filter, dry_run=target.dry_run or is_none,
                          expect_max=expect_max or target.expect_max)
            result = await self._command(verb, Previous, timeout, body, **fields)
            if is_none and result.matched:
                raise Error(Code.LIMIT_REACHED, f"{result.matched} sessions match, and none was "
                            "expected")
            if is_none and not result.is_complete:
                raise Error(Code.CLUSTER_ROUTING, "a node did not report its matches")
            return result
        if not isinstance(target, SessionId):
            raise Error(Code.INVALID_ARGUMENT, f"{target!r} is neither SessionId.parse(text) nor "
                        "Matching(filter)")
        return await self._command(verb, Previous, timeout, body, session=target, **fields)

    async def _attempt_change(self, verb: Verb, timeout: float, body: bytes, **fields: Any
                              ) -> Result[Previous]:
        if verb == Verb.CLOSE:  # the next attempt needs the caller's session
            self._session.check()
            if not self._session.here.is_open:  # it may return with another ID
                raise Error(Code.NOT_READY, "the client is not connected")
            fields["filter"] = excluding(fields["filter"], self._session.id)
        return await self._command(verb, Previous, timeout, body, **fields)

    # ---- asking about sessions ----

    async def list_sessions(self, matching: str = "all", *, filter: str = "", keys: str = "",
                            properties: str = "", sort: str = "", limit: int = 0,
                            after: SessionId | str | None = None, timeout: Duration = 0
                            ) -> Result[SessionRow]:
        """Lists the sessions in the cluster that match a filter.
        matching, or filter: the session filter
        keys, or properties: the properties to return, separated by commas. *F selects all fixed
            properties and *U all others; the default is both
        sort: a property to sort by on each node; by default, the oldest come first
        limit: the maximum number of rows per node, or per page; 0 means 100
        after: requests a page: "" for the first, then the result's `next` until that is None"""
        page: dict[str, Any] = {} if after is None else {"is_paged": True}
        if page and sort:
            raise Error(Code.INVALID_ARGUMENT, "pages are ordered by id: give either after or sort")
        try:
            if after:
                page["after"] = SessionId.parse(str(after))
        except ValueError as why:
            raise Error(Code.INVALID_ARGUMENT, f"after: {why}") from None
        return await self._command(
            Verb.LIST_SESSIONS, SessionRow, timeout, filter=filter or matching,
            keys=keys or properties, sort=sort, limit=limit, **page)

    async def get_session(self, session: SessionId, *, keys: str = "", properties: str = "",
                          subscriptions: int = 0, timeout: Duration = 0) -> SessionRow:
        """Returns one session with its properties.
        keys, properties: as in list_sessions()
        subscriptions: also return its rooms, and up to this many of its subscriptions"""
        result = await self._command(Verb.GET_PROPERTIES, SessionRow, timeout, session=session,
                                     keys=keys or properties, limit=subscriptions)
        return result.rows[0]

    # ---- asking about the mesh ----

    async def members(self, *, also_gone: bool = False, timeout: Duration = 0) -> list[MemberRow]:
        """Lists the nodes as this client's node sees them."""
        return (await self._command(Verb.MEMBERS, MemberRow, timeout, includes_gone=also_gone)).rows

    async def handlers(self, *, timeout: Duration = 0) -> list[HandlerRow]:
        """Lists the cluster's handlers from the directory of this client's node."""
        return (await self._command(Verb.HANDLERS, HandlerRow, timeout)).rows

    async def handler_stats(self, *, timeout: Duration = 0) -> Result[HandlerRow]:
        """Returns the request statistics of the handlers on all nodes."""
        return await self._command(Verb.HANDLER_STATS, HandlerRow, timeout)

    async def status(self, *, timeout: Duration = 0) -> Result[StatusRow]:
        """Returns the readiness and replication status of every node."""
        return await self._command(Verb.STATUS, StatusRow, timeout)

    async def counters(self, node: str = "", *, timeout: Duration = 0) -> Result[CounterRow]:
        """Returns the counters of one node, or of all."""
        return await self._command(Verb.COUNTERS, CounterRow, timeout, node=node)

    async def log(self, node: str = "", *, age: Duration = 0, limit: int = 0, timeout: Duration = 0
                  ) -> list[LogRow]:
        """Returns recent log lines of one node, or of all. Each node retains 256.
        age: the maximum age; 0 means unlimited
        limit: the maximum number of lines per node; 0 means unlimited"""
        result = await self._command(Verb.LOG_LINES, LogRow, timeout, node=node,
                                     age_ms=int(seconds(age) * 1000), limit=limit)
        return sorted(result.rows, key=lambda row: row.time)

    async def rooms(self, selector: str = "", *, limit: int = 0, timeout: Duration = 0
                    ) -> Result[RoomRow]:
        """Lists occupied rooms, the largest first. The result's `total` counts all matches.
        selector: restricts the rooms; by default, all that this session may view
        limit: the maximum number of rows; 0 means 100"""
        return await self._command(Verb.ROOMS, RoomRow, timeout, limit=limit,
                                   selector=selector and normal_selector(selector))

    async def verdicts(self, node: str, *, timeout: Duration = 0) -> Result[VerdictRow]:
        """Returns the observations by which this client's node considers a member alive, suspect or
        dead."""
        return await self._command(Verb.VERDICTS, VerdictRow, timeout, node=node)

    async def _command(self, verb: Verb, record: type[Row], timeout: Duration, body: bytes = b"",
                       **fields: Any) -> Result[Row]:
        said, answer = await self._ask(verb, timeout, body, **fields)
        if "state" in said:
            said["state"] = named(MemberState, said["state"])
        for name in ("presumed_crashed", "silent_nodes"):
            said[name] = nodes_of(said, name)
        if "session" in fields:  # only its node is asked, and that has answered
            said["is_complete"] = True
        if verb in _ASK_ONE_NODE or "session" in fields:
            return record_of(Result, {**said, "rows": rows_of(record, answer)})
        nodes = answers_of(record, answer)
        return record_of(Result, {**said, "nodes": nodes,
                                  "rows": [row for node in nodes for row in node.rows]})

    async def _ask(self, verb: Verb, timeout: Duration, body: bytes = b"", **fields: Any
                   ) -> tuple[dict[str, Any], bytes]:
        """Returns the fields and the body of a command's result."""
        timeout = seconds(timeout) or self._session.options.timeout
        if "session" in fields:
            check_target(fields["session"])
        sent = fields_of({"verb": verb, "timeout_ms": int(timeout * 1000), **fields}, "command")
        answer = await (self._session.change(Kind.COMMAND, sent, body, timeout)
                        if "session" in fields
                        else self._session.call(Kind.COMMAND, sent, body, timeout))
        if answer.kind != Kind.RESULT:
            raise error_of(answer)
        said = wire.decode("result", answer.fields)
        if said["code"] != Code.OK:
            error = Error(said["code"], said.get("text", ""))
            error._is_gone = said.get("is_gone", False)
            raise error
        return said, answer.body


def _roles(names: Iterable[str]) -> bytes:
    if isinstance(names, str):
        names = [names]
    try:
        return wire.groups_encode("role", ({"name": name} for name in names or ()))
    except ValueError as why:
        raise Error(Code.INVALID_ARGUMENT, str(why)) from None
