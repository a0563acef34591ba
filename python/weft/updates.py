"""updates.py - what a program receives of a topic or an emitted message."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

from .emit_fields import Header, headers_decode
from .errors import Error
from .numbers import Code, Ended
from .records import Version, version_of
from .values import JSON, value_decode
from .wire import SessionId

_REQUIRED_FIELDS = 5  # of an UPDATE or a row: the path, the type and the three of the version


@dataclass(slots=True)
class Update:
    """A topic's value or a message. If delivery has ended, `ended` has the reason, and value is
    None."""

    path: str
    value: Any = None
    version: Version = Version()
    is_snapshot: bool = False  # the value that the topic had when the subscription began
    is_resync: bool = False  # versions between the last value and this one may be missing
    ended: Ended | int | None = None
    # Of a message:
    number: int = 0  # its sequence number within the path, from 1
    time: float = 0.0  # when it was published, as of time.time()
    # The sender, with `authors` or `with_sender`. An anonymous publisher has only `session`.
    principal: str = ""
    session: SessionId | None = None
    # The number of messages lost before the next one; value is None. Only with `last`, or with
    # `is_emitted` for messages that a slow client has lost and with `is_unknown`.
    missed: int = 0
    # `missed` is an estimate: the cluster lost the end of the path's history. With `is_emitted`,
    # the session's node was lost or cut off, and `path` is the selector.
    is_unknown: bool = False
    # From the other side of a partition, and older than one already delivered. Only with `late`.
    is_late: bool = False
    # An amendment: its value replaces that of the message with this version. Only with
    # `amendments`.
    amends: Version | None = None
    is_erased: bool = False  # with `amends`: that message is erased, and value is None
    amended_at: float = 0.0  # in history(): when the message was last replaced, as of time.time()
    # An emitted message, or with `is_snapshot` a replayed value. It has no version, but these:
    is_emitted: bool = False
    headers: tuple[Header, ...] = ()
    delivery: int = 0  # the lower of the message's and the subscription's level
    is_retained: bool = False  # emitted with `retain`; if that removed the topic, `ended` is set
    is_redelivery: bool = False  # it may have been delivered before, even to an earlier process
    # The unparsed text of a JSON value, such as `1.10` from an MQTT device.
    text: str | None = field(default=None, repr=False, compare=False)

    def ack(self) -> None:
        """Acknowledges a message of a subscription with `manual_ack`, from any thread. Only the
        first ack() or nack() of an update counts. They have no effect at level 0, or once the
        subscription has ended."""

    def nack(self, error: BaseException | str = "nack() was called") -> None:
        """Counts a failed attempt, as an exception in the callback does. `dead_letter` receives a
        text as a RuntimeError. At levels 1 and 2, raises Error without `manual_ack`."""
        if self.delivery:
            raise Error(Code.INVALID_ARGUMENT, "nack() requires manual_ack=True")

    def merged(self, later: Update, is_gap: bool = True) -> Update:
        """Returns the update that results from conflating this one with a later one.
        is_gap: the program must learn that values were skipped"""
        return replace(later, is_snapshot=self.is_snapshot or later.is_snapshot,
                       is_resync=is_gap or self.is_resync or later.is_resync)


@dataclass(slots=True)
class ManualUpdate(Update):
    """One attempt at a message of level 1 or 2 with `manual_ack`. It is a subclass so that other
    updates remain plain data, which programs can pickle."""

    _settle: Callable[[BaseException | None], None] = field(default=lambda _: None, repr=False,
                                                            compare=False)

    def ack(self) -> None:
        self._settle(None)

    def nack(self, error: BaseException | str = "nack() was called") -> None:
        self._settle(error if isinstance(error, BaseException) else RuntimeError(error))


def update_of(fields: dict[str, Any], body: bytes) -> Update:
    """Makes an update of a value or message."""
    if len(fields) == _REQUIRED_FIELDS:  # fast path for high-rate value updates
        return Update(fields["path"], value_decode(fields["type"], body),
                      Version(fields["term"], fields["instance"], fields["n"]))
    value = None if fields.get("is_erased") else value_decode(fields["type"], body)
    update = Update(fields["path"], value, version_of(fields),
                    fields.get("is_snapshot", False), fields.get("is_resync", False), None,
                    fields.get("number", 0), fields.get("at_ms", 0) / 1000,
                    fields.get("principal", ""), fields.get("session"),
                    is_late=fields.get("is_late", False))
    if "amends_term" in fields:
        update.amends = Version(fields["amends_term"], fields.get("amends_instance", 0),
                                fields.get("amends_n", 0))
        update.is_erased = fields.get("is_erased", False)
    if "amended_ms" in fields:
        update.amended_at = fields["amended_ms"] / 1000
    return update


def plain_update_of(path: str, kind: int, body: bytes, make: Callable[..., Update] = Update
                    ) -> Update:
    """Makes an update of an emitted message that has only a path and a value."""
    update = make(path, value_decode(kind, body))
    update.is_emitted = True
    if kind == JSON:
        update.text = body.decode(errors="replace")
    return update


def emitted_update_of(fields: dict[str, Any], body: bytes, is_retry: bool,
                      make: Callable[..., Update] = Update) -> Update:
    """Makes an update of a DELIVER."""
    update = plain_update_of(fields.get("path", ""), fields.get("type", 0), body, make)
    if fields.get("clears"):
        update.value, update.ended = None, Ended.REMOVED
    if "headers" in fields:
        update.headers = headers_decode(fields["headers"])
    update.is_snapshot = fields.get("is_replay", False)
    update.delivery = fields.get("delivery", 0)
    update.is_retained = fields.get("is_retained", False)
    update.principal = fields.get("principal", "")
    update.is_redelivery = is_retry or fields.get("is_redelivery", False)
    return update
