"""records.py - what answers consist of. The names of their fields are those of the wire, where
docs/reference/protocol/ describes each."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Generic, NamedTuple, TypeVar

from . import wire
from .errors import Error, code_of
from .numbers import Code, MemberState, Policy, SessionState, Type, named
from .values import value_decode
from .wire import SessionId

NOBODY = SessionId(0, 0)
Row = TypeVar("Row")
_VERSION_TEXT = re.compile(r"0*([1-9][0-9]{0,19})-([0-9a-fA-F]{1,16})-([0-9]{1,20})")


class Version(NamedTuple):
    """The version of a topic's value. Later values of a topic compare as greater."""

    term: int = 0
    instance: int = 0  # of the node that gave it
    n: int = 0

    @property
    def text(self) -> str:
        """The form that the HTTP API and weftctl use, such as 3-6731a0c19e02b7d4-17."""
        return f"{self.term}-{self.instance:016x}-{self.n}"

    @classmethod
    def parse(cls, given: Version | str | list[int]) -> Version:
        """Reads a version's text, or the list that json.dumps() makes of a Version. Raises Error
        INVALID_ARGUMENT for anything else."""
        if isinstance(given, (tuple, list)) and len(given) == 3:
            return cls(*given)
        found = _VERSION_TEXT.fullmatch(given) if isinstance(given, str) else None
        if found is None:
            raise Error(Code.INVALID_ARGUMENT, f"{given!r:.60} is neither a Version nor a string "
                        "such as '3-6731a0c19e02b7d4-17'")
        return cls(int(found[1]), int(found[2], 16), int(found[3]))


@dataclass(frozen=True)
class SessionRow:
    """A session on any node."""

    id: SessionId = NOBODY
    state: SessionState | int = SessionState.ACTIVE
    node: str = ""  # the hosting node
    properties: dict[str, str] = field(default_factory=dict)
    is_conflated: bool = False  # its queued topic updates may be conflated
    queue_messages: int = 0  # queued for its client
    queue_bytes: int = 0
    conflated_total: int = 0  # updates conflated since it opened
    lag_ms: int = 0  # how long the oldest message has waited
    epoch: int = 0  # the number of moves to another node
    copies: int = 0  # other nodes that have its newest state
    peak_calls: int = 0  # per second; 0: its node does not measure it
    peak_bytes: int = 0  # the same
    # Only if get_session() was asked for subscriptions:
    subscriptions: tuple[str, ...] = ()  # selectors
    subscriptions_total: int = 0  # with those that are left out
    rooms: tuple[str, ...] = ()  # that it is in
    inbox_messages: int = 0  # emitted messages of levels 1 and 2 that are not acknowledged
    inbox_bytes: int = 0
    expiry_s: int = 0  # if it is durable: as granted, or the time left while it is disconnected
    # Since it came to its node:
    received: int = 0  # messages and values from its client
    sent: int = 0
    dropped: int = 0
    in_flight: int = 0  # sent, but not acknowledged
    active_ms: int = 0  # Unix time of its client's last message
    disconnect_reason: str = ""


@dataclass(frozen=True)
class MemberRow:
    """A cluster member, as observed by the queried node."""

    name: str = ""
    zone: str = ""
    version: str = ""
    address: str = ""
    instance: int = 0  # changes at each restart
    incarnation: int = 0
    state: MemberState | int = MemberState.ALIVE
    sessions: int = 0
    lag_us: int = 0
    rtt_us: int = 0
    is_self: bool = False  # it is the asked node
    is_link_failed: bool = False  # it is alive, but its link to the queried node has failed


@dataclass(frozen=True)
class HandlerRow:
    """A handler's registration. Only handler_stats() fills in the counts."""

    kind: int = 1
    path: str = ""
    node: str = ""
    session: SessionId = NOBODY
    state: SessionState | int = SessionState.ACTIVE  # of the session
    in_flight: int = 0
    requests: int = 0
    errors: int = 0
    mean_us: int = 0
    p99_us: int = 0
    last_error: str = ""
    is_silent: bool = False  # connected, but it answers not even a ping
    share: float | None = None  # of its path's requests, from 0 to 1, if it registered with one
    version: str = ""  # this and the following only from handler_stats()
    principal: str = ""  # empty without view_session, like the address
    address: str = ""


@dataclass(frozen=True)
class StatusRow:
    """A node's readiness and replication status. Converged nodes have equal hashes."""

    is_ready: bool = False
    members: int = 0
    sessions: int = 0  # in its directory
    handlers: int = 0
    sessions_here: int = 0
    members_hash: int = 0
    directory_hash: int = 0
    topics_hash: int = 0
    behind: int = 0  # entries that other nodes have announced and it still lacks
    topics: int = 0
    topics_full: int = 0  # percent of the limit
    node: str = ""


@dataclass(frozen=True)
class CounterRow:
    """A node's counter."""

    name: str = ""
    value: int = 0
    node: str = ""


@dataclass(frozen=True)
class LogRow:
    """A line of a node's log."""

    node: str = ""
    number: int = 0  # counts the node's lines, from 1
    time: float = 0.0  # by the node's clock, as of time.time()
    level: str = "error"  # or warn, info
    event: str = ""
    fields: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class RoomRow:
    """An occupied room."""

    room: str = ""
    users: int = 0


@dataclass(frozen=True)
class VerdictRow:
    """One observation of a member."""

    at_ms: int = 0
    by: str = ""
    event: str = ""
    helpers: str = ""
    rtt_us: int = 0
    confirmations: int = 0
    incarnation: int = 0


@dataclass(frozen=True)
class Previous:
    """A property's value before a change; None if the session did not have it."""

    key: str = ""
    value: str | None = None


@dataclass(frozen=True)
class NodeAnswer(Generic[Row]):
    """One node's result of a command."""

    node: str = ""
    instance: int = 0
    code: Code = Code.OK  # CLUSTER_ROUTING: it did not answer
    text: str = ""
    matched: int = 0
    applied: int = 0
    failed: int = 0
    total: int = 0
    removed: int = 0
    took_us: int = 0
    rows: list[Row] = field(default_factory=list)


@dataclass(frozen=True)
class Result(Generic[Row]):
    """The result of a command. If it involved several nodes, `nodes` has the result of each, and
    `rows` their combined rows."""

    session: SessionId = NOBODY
    node: str = ""
    matched: int = 0
    applied: int = 0
    failed: int = 0
    total: int = 0
    removed: int = 0  # queued updates that were conflated
    nodes_asked: int = 0
    nodes_answered: int = 0
    is_complete: bool = False  # every live member answered; by id: the session's node did
    took_us: int = 0
    state: MemberState | int = 0  # of the member that verdicts() asks about
    rows: list[Row] = field(default_factory=list)
    nodes: list[NodeAnswer[Row]] = field(default_factory=list)
    ended: int = 0  # those of `failed` that are known to have ended meanwhile
    # Recently lost nodes that refuse connections. Behind a firewall, they may still have sessions.
    presumed_crashed: tuple[str, ...] = ()
    # Lost nodes that may only be frozen or cut off. Even a complete result has missed them.
    silent_nodes: tuple[str, ...] = ()

    @property
    def next(self) -> SessionId | None:
        """For a page of list_sessions(): the next page's `after`, or None after the last page."""
        return self.session if self.nodes and self.session != NOBODY else None


@dataclass(frozen=True)
class TopicRow:
    """A topic returned by fetch()."""

    path: str = ""
    type: Type | int = Type.BINARY
    value: Any = None
    value_bytes: int = 0
    policy: Policy | int = Policy.CONFLATE
    version: Version = Version()
    creator: SessionId = NOBODY  # it is removed with this session
    ttl: float | None = None  # seconds until the value expires


_SCHEMAS: dict[type, str] = {Previous: "property", LogRow: "log_line_row"}
_LEVELS = {0: "error", 1: "warn", 2: "info"}


def nodes_of(fields: Mapping[str, Any], name: str) -> tuple[str, ...]:
    """Splits a field that lists nodes, and may be absent."""
    return tuple(fields[name].split(",")) if fields.get(name) else ()


def record_of(record: type[Row], values: Mapping[str, Any]) -> Row:
    """Makes a record of decoded fields. Those that it has no place for are left out."""
    names: tuple[str, ...] = getattr(record, "__match_args__")
    return record(**{name: values[name] for name in names if name in values})


def row_of(record: type[Row], values: dict[str, Any]) -> Row:
    """Makes a row of a result."""
    if record is Previous and "value" not in values and not values.get("is_absent"):
        values = {**values, "value": ""}
    if record is LogRow:
        values = {**values, "fields": json.loads(values.get("fields") or "{}"),
                  "level": _LEVELS.get(values.get("level", 0), "unknown"),
                  "time": values.get("at_ms", 0) / 1000}
    if "selectors_total" in values or "rooms" in values:
        values = {**values, "subscriptions_total": values.get("selectors_total", 0),
                  "subscriptions": _names("subscription", "selector", values.get("selectors")),
                  "rooms": _names("room_row", "room", values.get("rooms"))}
    if record is HandlerRow and values.get("has_share"):
        values = {**values, "share": values.get("share", 0) / 10000}
    if record is SessionRow and "calls" in values:
        values = {**values, "peak_calls": values["calls"]}
    if "properties" in values:
        values = {**values, "properties": wire.properties_decode(values["properties"])}
    if "state" in values:
        states = MemberState if record is MemberRow else SessionState
        values = {**values, "state": named(states, values["state"])}
    return record_of(record, values)


def _names(schema: str, name: str, groups: bytes | None) -> tuple[str, ...]:
    return tuple(row[name] for row in wire.groups_decode(schema, groups or b""))


def topic_of(values: dict[str, Any], with_value: bool) -> TopicRow:
    """Makes a row of fetch(). The wire omits an empty value, and a path of messages has none."""
    kind = values["type"]
    has_value = "value" in values or (with_value and "number" not in values)
    value = value_decode(kind, values.get("value", b"")) if has_value else None
    ttl = values["ttl_ms"] / 1000 if "ttl_ms" in values else None
    return record_of(TopicRow, {**values, "value": value, "version": version_of(values),
                                "type": named(Type, kind), "ttl": ttl,
                                "policy": named(Policy, values.get("policy", 0))})


def version_of(values: dict[str, Any]) -> Version:
    """The version that decoded fields name."""
    return Version(values.get("term", 0), values.get("instance", 0), values.get("n", 0))


def schema_of(record: type) -> str:
    """The group that a row is on the wire: session_row for SessionRow."""
    return _SCHEMAS.get(record, record.__name__[:-3].lower() + "_row")


def rows_of(record: type[Row], data: bytes, node: str = "") -> list[Row]:
    """Decodes rows. node: whose they are, for those that do not say it themselves"""
    return [row_of(record, {"node": node, **row})
            for row in wire.groups_decode(schema_of(record), data)]


def answers_of(record: type[Row], data: bytes) -> list[NodeAnswer[Row]]:
    """Decodes the answers of several nodes, with their rows."""
    return [record_of(NodeAnswer, {
        **values, "code": code_of(values["code"]),
        "rows": rows_of(record, values.get("rows", b""), values["node"])})
            for values in wire.groups_decode("node_answer", data)]
