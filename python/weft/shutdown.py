"""shutdown.py - decides when a worker that has withdrawn its handlers has finished its work."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Sized

from .channel import Channel
from .inbox import Inbox
from .jobs import Jobs
from .session import POLL_S, Session
from .wire import Message


class Shutdown:
    """The progress of a graceful shutdown, which all calls of Client.shutdown() share.
    stopping: the handlers that the program itself is unregistering"""

    def __init__(self, session: Session, jobs: list[Jobs], stopping: Sized, inbox: Inbox) -> None:
        self.confirmations: list[asyncio.Future[Message]] = []  # the replies to UNREGISTER
        self.deadline = math.inf  # the earliest of all calls
        self.is_complete = True  # no work has been cut off
        self._session, self._jobs, self._stopping = session, jobs, stopping
        self._inbox = inbox
        self._was_open = False  # there has been a connection during the shutdown
        session.leaving.insert(0, self._note_close)  # both run before the work is dropped
        session.left.insert(0, self._note_loss)

    def _has_work(self) -> bool:
        session = self._session
        return (session.backlog.has_work() or any(self._jobs) or self._inbox.has_work() or
                any(each.outbox.answer_bytes for each in (session.here, session.former) if each))

    def _is_settled(self) -> bool:
        """Returns whether no further request can arrive, and no response needs to be resent."""
        here = self._session.here
        if here.is_open:
            self._was_open = True
            return not self._stopping and all(each.done() for each in self.confirmations)
        # Nodes acknowledge late, so responses from before the shutdown are presumed delivered.
        return not (self._was_open and here.outbox.has_unconfirmed_answers())

    async def wait(self) -> None:
        """Waits until all work has finished, the client closes or the deadline passes."""
        session = self._session
        while not session.is_leaving:
            is_done = self._is_settled() and not self._has_work()
            # Closing at the new node could overtake the responses that were sent to the former one.
            if (is_done and session.former is None) or session.loop.time() >= self.deadline:
                self.is_complete &= is_done
                break
            await asyncio.sleep(POLL_S)

    def _note_close(self) -> None:
        if self._session.is_shutting_down and self._has_work():
            self.is_complete = False

    def _note_loss(self, channel: Channel) -> None:
        if self._session.is_shutting_down and (
                self._session.backlog.has_work(channel) or
                any(job.work[0] is channel for jobs in self._jobs for job in jobs.values())):
            self.is_complete = False
