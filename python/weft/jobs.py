"""jobs.py - the tasks of async request and login handlers, from their call to their end."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Coroutine
from dataclasses import dataclass
from types import CoroutineType
from typing import Any

from .channel import Channel
from .session import SWEEP_S, Session

Work = tuple[Channel, int]  # a request or login: which node waits for it, under which number


@dataclass(slots=True, eq=False)
class Job:
    """A call of an async handler."""

    work: Work
    deadline: float  # by the backlog's clock
    size: int | None  # what it holds of the window; None: no place
    task: asyncio.Task[None] | None = None


class Jobs(dict[Work, Job]):
    """The jobs whose node still waits for a result."""

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session, self._backlog = session, session.backlog
        self._holding: set[Job] = set()  # including cancelled ones that have not ended yet
        self._is_sweeping = False

    def start(self, job: Job, run: Coroutine[Any, Any, None]) -> None:
        """Creates the job's task, which must ask may_begin(), and finally call end()."""
        session = self._session
        self[job.work] = job
        job.task = session.loop.create_task(run)
        if job.size is not None:
            session.window.hold(job.size)
            self._holding.add(job)
            if not self._is_sweeping:
                self._is_sweeping = True
                session.call_later(SWEEP_S, self._sweep)

    def may_begin(self, job: Job, result: Awaitable[Any]) -> bool:
        """Returns whether the handler may run now. If not, the task must await wait_to_begin()."""
        if not isinstance(result, CoroutineType):  # a future, whose work has begun
            return True
        return self._backlog.may_start_task() and self._is_live(job)

    async def wait_to_begin(self, job: Job, result: Any) -> bool:
        """Waits until the handler may run. Returns False if its result is no longer wanted."""
        is_live = False
        try:
            if self._is_live(job):
                await self._backlog.its_turn(job.work[0])
                is_live = self._is_live(job) and not self._session.is_leaving
            return is_live
        finally:
            if not is_live:
                result.close()

    def _is_live(self, job: Job) -> bool:
        return self.get(job.work) is job and self._backlog.now < job.deadline

    def is_wanted(self, job: Job) -> bool:
        """Returns whether the job has not been cancelled."""
        return self.get(job.work) is job

    def end(self, job: Job) -> None:
        """Forgets a job, and frees its place in the window."""
        if self.get(job.work) is job:
            del self[job.work]
        if job.size is not None:
            size, job.size = job.size, None
            self._holding.remove(job)
            session = self._session
            session.window.release(size)
            if session.former is not None or not session.here.is_flushing:  # a flush grants too
                session.grant()

    def cancel(self, work: Work) -> None:
        """Cancels a job, if there is one."""
        job = self.pop(work, None)
        if job is not None and job.task is not None:
            self._session.cancel(job.task)

    def cancel_all(self, channel: Channel) -> None:
        """Cancels the jobs of a node that is gone."""
        for work in [work for work in self if work[0] is channel]:
            self.cancel(work)

    def _sweep(self) -> None:
        """Ends expired jobs. If they fill the window, the node has no credit to send their CANCEL,
        and a handler may also ignore its cancellation."""
        now = self._backlog.clock()
        for job in [job for job in self._holding if job.deadline <= now]:
            if self.is_wanted(job):
                self.cancel(job.work)
            self.end(job)
        self._is_sweeping = bool(self._holding) and not self._session.closed.done()
        if self._is_sweeping:
            self._session.call_later(SWEEP_S, self._sweep)
