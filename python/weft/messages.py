"""messages.py - publishing messages, saying which of them stay, and reading those that do."""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil

from .debug import explain_history
from .durations import Duration, seconds
from .errors import Error, error_of
from .numbers import Code, Kind
from .paths import normal_path, normal_selector
from .records import Version, version_of
from .session import fields_of
from .topics import PAGE, Topics
from .updates import Update, update_of
from .values import Value, value_encode

PUBLISH = 4  # mode of a SET


@dataclass(frozen=True)
class Rule:
    """A retention rule, with the arguments of keep()."""

    selector: str
    last: int = 0  # messages per path; 0 with an age: unlimited
    age: float | None = None  # seconds; None: unlimited
    authors: bool = False


class Messages(Topics):
    """The part of a client that publishes messages."""

    async def publish(self, path: str, value: Value, *, author: str | None = None,
                      timeout: Duration = 0) -> Version:
        """Publishes a message to the path's subscribers, in order, and returns its version. The
        path must not have a value.
        author: the principal that a rule with `authors` records instead of this session's.
        Requires the permission publish_as"""
        if author is not None and not (isinstance(author, str) and author):
            raise Error(Code.INVALID_ARGUMENT, "author must be a string that is not empty")
        kind, body = value_encode(value)
        fields = {"path": normal_path(path), "type": kind, "mode": PUBLISH, "author": author or ""}
        return version_of(await self._change(Kind.SET, fields, body, seconds(timeout)))

    async def erase(self, path: str, version: Version | str, *, notify: bool = False,
                    timeout: Duration = 0) -> Version:
        """Erases a history entry, and returns the version of the amendment. Raises Error
        NO_SUCH_TOPIC if the message is not retained or already erased. Requires modify_topic.
        notify: succeed even if the message is no longer retained, so that subscribers which still
        show it receive the amendment"""
        return await self._amend(path, version, b"", timeout, is_erased=True, notify=notify)

    async def replace(self, path: str, version: Version | str, value: Value, *,
                      notify: bool = False, timeout: Duration = 0) -> Version:
        """Replaces the value of a history entry, which keeps its version, number, time and
        author. Otherwise like erase()."""
        return await self._amend(path, version, value, timeout, notify=notify)

    async def _amend(self, path: str, version: Version | str, value: Value, timeout: Duration,
                     **flags: bool) -> Version:
        kind, body = value_encode(value)
        fields = {"path": normal_path(path), "type": kind, "mode": PUBLISH, "amends": True,
                  **flags, **Version.parse(version)._asdict()}
        return version_of(await self._change(Kind.SET, fields, body, timeout))

    async def keep(self, selector: str, *, last: int | None = None, age: Duration | None = None,
                   authors: bool = False, timeout: Duration = 0) -> None:
        """Sets a retention rule. If several match a path, the longest selector applies. Without a
        rule, no messages are retained.
        last: the number of messages per path, at most 10000; 0 without `age` retains none
        age: their maximum age
        authors: record each message's author, visible to all its readers"""
        if last is None and age is None:
            raise Error(Code.INVALID_ARGUMENT, "specify `last` (how many messages to keep) or "
                        "`age` (for how long)")
        if age is not None and seconds(age) <= 0:
            raise Error(Code.INVALID_ARGUMENT, f"age is {age}; last=0 keeps no message")
        await self._keep({"selector": normal_selector(selector), "last": last or 0,
                          "age_ms": ceil(seconds(age or 0) * 1000), "authors": authors}, timeout)

    async def unkeep(self, selector: str, *, timeout: Duration = 0) -> None:
        """Removes the rule of exactly this selector."""
        await self._keep({"selector": normal_path(selector), "is_removed": True}, timeout)

    async def _keep(self, fields: dict[str, object], timeout: Duration) -> None:
        answer = await self._session.call(Kind.KEEP, fields_of(fields, "topic_rule"), b"",
                                          seconds(timeout) or self._session.options.timeout)
        if answer.kind != Kind.DONE:
            raise error_of(answer)

    async def rules(self, *, timeout: Duration = 0) -> list[Rule]:
        """Returns all rules, sorted by selector."""
        rules: list[Rule] = []
        while True:
            page, is_last = await self._fetch_rows(seconds(timeout), selector="**", rules=True,
                                                   limit=PAGE, after=rules and rules[-1].selector)
            for row in page:
                age = row["age_ms"] / 1000 if "age_ms" in row else None
                rules.append(Rule(row["path"], row.get("last", 0), age, row.get("authors", False)))
            if is_last:
                return rules

    async def history(self, path: str, *, before: Version | str | None = None, limit: int = 100,
                      timeout: Duration = 0) -> list[Update]:
        """Returns up to `limit` history entries, the oldest first; 0 means all.
        before: only messages before this version. To page backwards, pass that of the first
            result"""
        updates: list[Update] = []
        term, instance, n = Version.parse(before) if before else Version()
        while True:
            most = limit - len(updates) if limit else PAGE
            page, is_last = await self._fetch_rows(
                seconds(timeout), selector=normal_path(path), history=True, limit=most, term=term,
                instance=instance, n=n)
            updates[:0] = [update_of({**row, "is_snapshot": True}, row.get("value", b""))
                           for row in page]
            if self._session.options.debug and not updates and not before:
                await explain_history(self._fetch_rows, normal_path(path))
            if is_last or len(updates) == limit:
                return updates
            term, instance, n = updates[0].version
