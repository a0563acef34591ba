"""acks.py - acknowledges the deliveries of one inbox, and recognizes those that are sent again.

    level 1:  DELIVER -> callback -> ACK
    level 2:  DELIVER -> callback -> ACK is_received -> stub -> ACK

A position is remembered until its last ACK. So a callback is not called again for a message that it
is still processing or, at level 2, has processed.

A group's level 2 message that no callback has received is declined, and goes to another member."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from . import wire
from .channel import Channel
from .numbers import Kind

MORE_MAX = 65535


@dataclass(slots=True)
class _Receipt:
    fields: dict[str, Any]
    is_unstarted: bool  # it is a group's message of level 2, and no callback has received it
    is_processed: bool = False


def _is_job(fields: dict[str, Any]) -> bool:
    return "is_group" in fields and fields.get("delivery") == 2


def _identity(fields: dict[str, Any]) -> tuple[int, int]:
    return fields.get("origin", 0), fields.get("seq", 0)


class Acks:
    """The unacknowledged positions of the inbox behind a channel."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._receipts: dict[int, _Receipt] = {}
        self._range: dict[str, int] | None = None  # consecutive positions share an ACK
        self._is_over = False
        self._last_job = 0  # the highest position of a group's level 2 message

    def admit(self, fields: dict[str, Any]) -> bool:
        """Records a DELIVER. Returns whether it is for the callbacks."""
        position = fields.get("position", 0)
        if not position:
            return not fields.get("is_stub")
        if fields.get("is_stub"):
            self._receipts.pop(position, None)
            self._add(position, False)
            return False
        # The two sides of a partition may have given a position to different messages.
        known = self._receipts.get(position)
        if known is not None and _identity(known.fields) == _identity(fields):
            if known.is_processed:
                self._add(position, True)
            return False
        self._receipts[position] = _Receipt(fields, _is_job(fields))
        if _is_job(fields):
            self._last_job = max(self._last_job, position)
        return True

    def start(self, fields: dict[str, Any]) -> None:
        """Records that a callback receives a delivery."""
        if receipt := self._receipts.get(fields.get("position", 0)):
            receipt.is_unstarted = False

    def settle(self, fields: dict[str, Any]) -> None:
        """Acknowledges a delivery that was admitted."""
        position = fields.get("position", 0)
        receipt = self._receipts.get(position)
        if receipt is None or receipt.fields is not fields:
            return
        receipt.is_processed = fields.get("delivery") == 2
        if not receipt.is_processed:
            del self._receipts[position]
        self._add(position, receipt.is_processed, receipt.is_unstarted)

    def decline_rest(self) -> None:
        """Declines what has not been started or is still in transit, because the session ends."""
        for receipt in self._receipts.values():
            if receipt.is_unstarted and not receipt.is_processed:
                self.settle(receipt.fields)
        self.flush()
        if self._last_job:
            self._range = {"position": self._last_job + 1, "more": MORE_MAX, "is_received": True,
                           "is_declined": True}

    def return_unread(self) -> None:
        """Lets other members have the jobs after the last one that was started, before a detach."""
        self.flush()
        if self._last_job:
            started = (position for position, receipt in self._receipts.items()
                       if _is_job(receipt.fields) and not receipt.is_unstarted)
            self._range = {"unread_from": max(started, default=0) + 1}

    def flush(self) -> None:
        """Sends what waits."""
        waiting, self._range = self._range, None
        if waiting is not None and not self._is_over:
            self._channel.say(Kind.ACK, wire.encode("emit_ack", waiting))

    def end(self) -> None:
        """Sends nothing more: the inbox is gone, and its positions would mean other messages."""
        self._is_over = True

    def _add(self, position: int, is_received: bool, is_declined: bool = False) -> None:
        last = self._range
        if last is None:
            self._channel.loop.call_soon(self.flush)
        elif (last["is_received"] == is_received and last["is_declined"] == is_declined and
              last["more"] < MORE_MAX and last["position"] + last["more"] + 1 == position):
            last["more"] += 1
            return
        self.flush()
        self._range = {"position": position, "more": 0, "is_received": is_received,
                       "is_declined": is_declined}
