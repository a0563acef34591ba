"""acks.py - acknowledges the deliveries of one inbox, and recognizes those that are sent again.

    level 1:  DELIVER -> callback -> ACK
    level 2:  DELIVER -> callback -> ACK is_received -> stub -> ACK

A position is remembered until its last ACK. So a callback is not called again for a message that it
is still processing or, at level 2, has processed.

A group's level 2 message that no callback has received is declined, and goes to another member."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import wire
from .credit import INBOX_WINDOW
from .numbers import Kind

MORE_MAX = 65535
SHARING_S = 0.001  # how long an ACK may wait for the next messages, which a crash then repeats too


@dataclass(slots=True)
class _Receipt:
    fields: dict[str, Any]
    is_unstarted: bool  # it is a group's message of level 2, and no callback has received it
    is_processed: bool = False
    is_offered: bool = True  # the current connection has delivered it


def _has_stub(fields: dict[str, Any]) -> bool:
    return fields.get("delivery") == 2


def _is_job(fields: dict[str, Any]) -> bool:
    return "is_group" in fields and fields.get("delivery") == 2


def _identity(fields: dict[str, Any]) -> tuple[int, int]:
    return fields.get("origin", 0), fields.get("seq", 0)


class Acks:
    """The unacknowledged positions of the inbox behind a channel."""

    def __init__(self, say: Callable[[int, bytes], None]) -> None:
        self.is_muted = False  # after GOODBYE, or because positions now mean other messages
        self.admitted = 0  # how many positions the callbacks have been given
        self._say = say
        self._receipts: dict[int, _Receipt] = {}
        self._range: dict[str, int] | None = None  # consecutive positions share an ACK
        self._shares_until = 0.0
        self._is_stopped = self._is_suspended = False
        self._last_job = 0  # the highest position of a group's level 2 message
        self._failed: set[int] = set()  # positions that wait for another attempt
        self._is_blocked = False  # they have filled the window, and still take half of it

    def admit(self, fields: dict[str, Any]) -> bool:
        """Records a DELIVER. Returns whether it is for the callbacks."""
        position = fields.get("position", 0)
        if not position:
            return not fields.get("is_stub")
        if fields.get("is_stub"):
            self._receipts.pop(position, None)
            self._add(position, False)
            return False
        self._is_suspended = False
        # The two sides of a partition may have given a position to different messages.
        known = self._receipts.get(position)
        if known is not None and _identity(known.fields) == _identity(fields):
            known.is_offered = True
            if known.is_processed:
                self._acknowledge(position, known)
            return False
        self.admitted += 1
        self._receipts[position] = _Receipt(fields, _is_job(fields))
        if _is_job(fields):
            self._last_job = max(self._last_job, position)
        return True

    def start(self, fields: dict[str, Any]) -> None:
        """Records that a callback receives a delivery."""
        if receipt := self._receipts.get(fields.get("position", 0)):
            receipt.is_unstarted = False

    def fail(self, fields: dict[str, Any]) -> bool:
        """Records that a delivery keeps its place in the window until a retry succeeds. Returns
        True once when such deliveries fill the window."""
        self._failed.add(fields["position"])
        was_blocked = self._is_blocked
        self._is_blocked = len(self._failed) >= (INBOX_WINDOW // 2 if was_blocked else INBOX_WINDOW)
        return self._is_blocked and not was_blocked

    def settle(self, fields: dict[str, Any]) -> None:
        """Acknowledges a delivery that was admitted."""
        position = fields.get("position", 0)
        self._failed.discard(position)
        receipt = self._receipts.get(position)
        if receipt is None or receipt.fields is not fields or self._is_stopped:
            return
        receipt.is_processed = True
        if receipt.is_offered:
            self._acknowledge(position, receipt)

    def suspend(self) -> None:
        """Withholds each ACK until its message is sent again, because a durable session has lost
        its connection, and the next node may have another message at that position."""
        if self._is_suspended:
            return
        self._is_suspended = True
        for position, receipt in list(self._receipts.items()):
            receipt.is_offered = False
            if receipt.is_processed and not _has_stub(receipt.fields):
                del self._receipts[position]  # a whole connection has not brought it again

    def stop(self) -> None:
        """Settles nothing more, because the client closes and abandons what is unfinished."""
        self._is_stopped = True

    def count_finished(self) -> int:
        """Returns how many of the admitted positions have left the node's window."""
        return self.admitted - len(self._receipts)

    def awaits_stubs(self) -> bool:
        """Whether the node has yet to confirm the ACK of a level 2 message."""
        return any(each.is_processed and _has_stub(each.fields) for each in self._receipts.values())

    def leave(self, detaches: bool) -> None:
        """Sends the last ACKs of a connection. They let other members have the jobs that have not
        been started or are still in transit; in a detach, those after the last started one."""
        started = 0
        for position, receipt in self._receipts.items():
            if receipt.is_unstarted and not receipt.is_processed and not detaches:
                self._add(position, True, True)
            elif _is_job(receipt.fields) and not receipt.is_unstarted:
                started = max(started, position)
        self.flush()
        if self._last_job:
            self._range = {"unread_from": started + 1} if detaches else {
                "position": self._last_job + 1, "more": MORE_MAX, "is_received": True,
                "is_declined": True}
        self.flush()
        self.is_muted = True

    def flush(self) -> None:
        """Sends what waits."""
        waiting, self._range = self._range, None
        if waiting is not None and not self.is_muted:
            self._say(Kind.ACK, wire.encode("emit_ack", waiting))

    def _flush_unless_growing(self, seen: dict[str, int] | None, more: int) -> None:
        """Lets a loop or an async callback, which finishes one message per turn of the event loop,
        extend the range. A turn without progress sends it."""
        loop, waiting = asyncio.get_running_loop(), self._range
        if (waiting is not None and (seen is None or (waiting is seen and waiting["more"] > more))
                and self._receipts and loop.time() < self._shares_until):
            loop.call_soon(self._flush_unless_growing, waiting, waiting["more"])
        else:
            self._shares_until = loop.time() + SHARING_S
            self.flush()

    def _acknowledge(self, position: int, receipt: _Receipt) -> None:
        has_stub = _has_stub(receipt.fields)
        if not has_stub:
            del self._receipts[position]
        self._add(position, has_stub, receipt.is_unstarted)

    def _add(self, position: int, is_received: bool, is_declined: bool = False) -> None:
        last = self._range
        if last is None:
            asyncio.get_running_loop().call_soon(self._flush_unless_growing, None, 0)
        elif (last["is_received"] == is_received and last["is_declined"] == is_declined and
              last["more"] < MORE_MAX and last["position"] + last["more"] + 1 == position):
            last["more"] += 1
            return
        self.flush()
        self._range = {"position": position, "more": 0, "is_received": is_received,
                       "is_declined": is_declined}
