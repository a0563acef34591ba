"""occupancy.py - reports the jobs of a handler with `concurrency` that its node does not count.

A node counts only what it has sent to the present registration, and forgets the cancelled and
expired jobs when the session resumes. Without the report, it would take a busy worker for free."""

from __future__ import annotations

from typing import Any

from . import wire
from .jobs import Jobs
from .numbers import Kind
from .session import Session
from .slots import SLOTS_MAX, Slots
from .standing import Standing


class Occupancy:
    """Keeps the field `occupied` of one registration current."""

    def __init__(self, session: Session, jobs: Jobs, slots: Slots, standing: Standing,
                 fields: dict[str, Any]) -> None:
        self._session, self._jobs, self._slots = session, jobs, slots
        self._standing, self._fields = standing, fields
        self._reported = 0
        standing.says = self._register
        slots.report = self._report

    def _count(self) -> int:
        return min(self._jobs.count_uncounted(self._slots), SLOTS_MAX)

    def _register(self) -> tuple[bytes, bytes]:
        """Encodes REGISTER. All jobs that exist now are older than that registration."""
        self._jobs.mark_uncounted(self._slots)
        count = self._count()
        if self._standing.recovery_pause:  # a node that still has the handler ignores this message
            self._session.loop.call_soon(self._report)
        else:
            self._reported = count
        return wire.encode("registration", {**self._fields, "occupied": count}), b""

    def _report(self) -> None:
        """Sends an update if the number has changed. Nodes up to 0.8.0 take it for a registration,
        so it is complete, is sent only for a handler that should be registered, and has a
        correlation for which their ERROR finds no call."""
        session, standing, count = self._session, self._standing, self._count()
        if (count != self._reported and standing in session.standings.all and
                standing.retry is None and not session.is_leaving):
            self._reported = count
            fields = {**self._fields, "occupied": count, "is_update": True}
            session.here.say(Kind.REGISTER, wire.encode("registration", fields),
                             number=session.number())
