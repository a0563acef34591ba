"""messages.py - publishing messages, saying which of them stay, and reading those that do."""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil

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
    """Which messages stay. keep() takes the same."""

    selector: str
    last: int = 0  # how many of each path; 0 with an age: any number
    age: float | None = None  # seconds; None: for ever
    authors: bool = False


class Messages(Topics):
    """The part of a client that publishes messages."""

    async def publish(self, path: str, value: Value, *, timeout: Duration = 0) -> Version:
        """Sends a message to all that subscribe to the path: each gets it once, and in order. Needs
        a path without a value. Returns the message's version."""
        kind, body = value_encode(value)
        fields = {"path": normal_path(path), "type": kind, "mode": PUBLISH}
        return version_of(await self._change(Kind.SET, fields, body, seconds(timeout)))

    async def erase(self, path: str, version: Version | str, *, timeout: Duration = 0) -> Version:
        """Erases a retained message, and returns the version of the amendment. Raises Error
        NO_SUCH_TOPIC if the message is not retained or already erased. Requires modify_topic."""
        return await self._amend(path, version, b"", True, timeout)

    async def replace(self, path: str, version: Version | str, value: Value, *,
                      timeout: Duration = 0) -> Version:
        """Replaces the value of a retained message, which keeps its version, number, time and
        author. Otherwise like erase()."""
        return await self._amend(path, version, value, False, timeout)

    async def _amend(self, path: str, version: Version | str, value: Value, is_erased: bool,
                     timeout: Duration) -> Version:
        kind, body = value_encode(value)
        fields = {"path": normal_path(path), "type": kind, "mode": PUBLISH, "amends": True,
                  "is_erased": is_erased, **Version.parse(version)._asdict()}
        return version_of(await self._change(Kind.SET, fields, body, timeout))

    async def keep(self, selector: str, *, last: int | None = None, age: Duration | None = None,
                   authors: bool = False, timeout: Duration = 0) -> None:
        """Says which messages stay for later. Of several rules for a path the one with the longest
        selector holds. Without a rule none stays.
        last     how many of each path, 10000 at most; 0 without `age`: none
        age      for how long
        authors  messages say who published them, to all that may read them"""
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
        """Returns messages that were kept, the oldest first. limit 0: all of them.
        before: only messages before this one. For the page before: the version of the first one
        """
        updates: list[Update] = []
        term, instance, n = Version.parse(before) if before else Version()
        while True:
            most = limit - len(updates) if limit else PAGE
            page, is_last = await self._fetch_rows(
                seconds(timeout), selector=normal_path(path), history=True, limit=most, term=term,
                instance=instance, n=n)
            updates[:0] = [update_of({**row, "is_snapshot": True}, row.get("value", b""))
                           for row in page]
            if is_last or len(updates) == limit:
                return updates
            term, instance, n = updates[0].version
