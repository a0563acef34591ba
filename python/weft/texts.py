"""texts.py - keeps the values that one node sends only differences of: pieces extend a value that
grows, and deltas change a large one."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from . import wire
from .delta import apply_delta
from .numbers import Code, Kind
from .records import Version, version_of
from .session import Session
from .wire import Message

BASE_BYTES_MIN, BASES_BYTES_MAX = 4096, 32 * 1024 * 1024
FETCH_PAUSE_S = 0.5
_TRANSIENT = {Code.LIMIT_REACHED, Code.OVERLOADED}


class _Base(NamedTuple):
    version: Version
    value: bytes
    grows: bool


class Texts:
    """The bases of the session's present node, by path.
    is_wanted(path)        whether the program receives the path
    fetched(fields, body)  takes a value like an UPDATE"""

    def __init__(self, session: Session, is_wanted: Callable[[str], bool],
                 fetched: Callable[[dict[str, Any], bytes], None]) -> None:
        self._session, self._channel = session, session.here
        self._is_wanted, self._fetched = is_wanted, fetched
        self._takes_deltas = session.takes_deltas
        self._bases: dict[str, _Base] = {}
        self._bytes = 0
        self._fetching: set[str] = set()  # paths whose base was wrong, until a whole value arrives
        self._calls: set[int] = set()
        self._is_current = True

    def take(self, fields: dict[str, Any], body: bytes) -> bytes | None:
        """Takes the value of an UPDATE. Returns the whole value; None: a difference that is old or
        lacks its base. Then the whole value comes soon."""
        if "base_term" in fields:
            return self._take_delta(fields, body)
        path, start = fields["path"], fields.get("from", 0)
        if start:
            base = self._bases.get(path)
            if base is None or start > len(base.value) or version_of(fields) <= base.version:
                return None
            return self._store(fields, base.value[:start] + body, True)
        if fields.get("grows"):
            return self._store(fields, body, True)
        if len(body) >= BASE_BYTES_MIN and self._takes_deltas and self._is_wanted(path):
            return self._store(fields, body, False)
        if self._bases or self._fetching:
            self.forget(path)
        return body

    def forget(self, path: str) -> None:
        """Discards the base of a path."""
        self._fetching.discard(path)
        if path in self._bases:
            self._bytes -= len(self._bases.pop(path).value)

    def forget_unwanted(self) -> None:
        """Discards the bases of paths that the program no longer receives."""
        for path in [path for path in self._bases if not self._is_wanted(path)]:
            self.forget(path)

    def retire(self) -> None:
        """Makes no more calls: the next node, or a resubscription, sends whole values."""
        self._is_current = False
        for number in self._calls:
            self._channel.streams.pop(number, None)

    def _store(self, fields: dict[str, Any], value: bytes, grows: bool) -> bytes:
        self.forget(fields["path"])
        self._bases[fields["path"]] = _Base(version_of(fields), value, grows)
        self._bytes += len(value)
        if self._bytes > BASES_BYTES_MAX and self._takes_deltas:
            self._takes_deltas = False  # no more bases are added
            self._call(Kind.DELTAS_OFF, b"", self._free)
        return value

    def _free(self, _: Message) -> None:
        for path in [path for path, base in self._bases.items() if not base.grows]:
            self.forget(path)

    def _take_delta(self, fields: dict[str, Any], delta: bytes) -> bytes | None:
        path = fields["path"]
        if path in self._fetching:
            return None
        base = self._bases.get(path)
        version = fields["base_term"], fields.get("base_instance", 0), fields.get("base_n", 0)
        value = apply_delta(base.value, delta) if base and base.version == version else None
        if value is not None:
            return self._store(fields, value, fields.get("grows", False))
        self.forget(path)
        if self._is_wanted(path):
            self._fetching.add(path)
            self._fetch(path)
        return None

    def _fetch(self, path: str) -> None:
        if path in self._fetching:
            self._call(Kind.FETCH, wire.encode("topic_fetch", {"selector": path, "limit": 1}),
                       partial(self._replace, path))

    def _replace(self, path: str, answer: Message) -> None:
        """Replaces a wrong base with the answer to a FETCH."""
        if path not in self._fetching:
            return
        is_rows = answer.kind == Kind.TOPICS
        if wire.decode("topic_rows" if is_rows else "client_error",
                       answer.fields)["code"] in _TRANSIENT:
            self._session.loop.call_later(FETCH_PAUSE_S, self._fetch, path)
            return
        self._fetching.discard(path)
        for row in wire.groups_decode("topic_row", answer.body)[:1]:
            if row["path"] == path and "number" not in row:  # otherwise UNSUBSCRIBED follows
                # The value may be growing, which only its next piece would show.
                self._fetched({**row, "is_resync": True, "grows": True}, row.get("value", b""))

    def _call(self, kind: Kind, fields: bytes, answered: Callable[[Message], None]) -> None:
        """Takes the answer before the node's next message, which may depend on it."""
        if not self._is_current:
            return
        number = self._session.number()

        def take(answer: Message) -> None:
            del self._channel.streams[number]
            self._calls.discard(number)
            answered(answer)

        self._calls.add(number)
        self._channel.streams[number] = take
        self._channel.say(kind, fields, b"", number, wire.WANTS_ANSWER)
