"""jobs.py - the tasks of async request and login handlers, from their call to their end.

A node frees a slot of a handler with `concurrency` only when it receives an answer. So once the
client has registered such a handler, it answers all work exactly once, even after its cancellation
or deadline. That includes the work of its other handlers, because a request does not show which
registration the node has counted it for. The node drops the answers that it does not need."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from .channel import Channel
from .eager import start_task
from .nested import Parent
from .session import SWEEP_S, Session
from .slots import Slots

if TYPE_CHECKING:
    from .producers import Producer

Work = tuple[Channel, int]  # a request or login: which node waits for it, under which number

SLOT_GRACE_S = 30.0  # for which a cancelled or expired job keeps its slot, as at the node
# Expired work is answered so long after its deadline. The node's timer may fire after the client's,
# and the answer would then replace TIMEOUT or auth.on_timeout.
LATE_S = 0.05


@dataclass(slots=True, eq=False)
class Job:
    """A call of an async handler, or of one with `concurrency`."""

    work: Work
    deadline: float  # by the backlog's clock
    size: int | None  # what it holds of the window; None: no place
    slots: Slots | None = None  # of which it needs one
    parent: Parent | None = None  # of the requests that its handler makes
    fields: bytes = b""  # of its request, as they came
    task: asyncio.Task[None] | None = None  # None during an eager first step
    is_tracked: bool = False  # see Jobs._track()
    is_queued: bool = False  # it waits for a slot, or for its turn
    cancelled_at: float = math.inf
    # Of a request:
    read_at: float | None = None  # only if its response reports its times
    started_at: float | None = None  # only with slots
    may_hand_back: bool = False
    is_resumed: bool = False  # it is older than the present connection
    is_uncounted: bool = False  # by the present node: see occupancy.py
    producer: Producer | None = None  # if its handler has returned a stream

    def cancel_task(self) -> None:
        """Cancels its task. This must be scheduled, so that it follows the task's first step:
        before that, the task would skip its cleanup, and during it, `task` is not set."""
        if self.task is not None:
            self.task.cancel()

    def is_waiting(self) -> bool:
        """Returns whether it needs a slot, and its handler has not been called."""
        return self.slots is not None and self.started_at is None


class Jobs(dict[Work, Job]):
    """The jobs whose node still waits for a result. Calls give_up(job) to answer without one."""

    def __init__(self, session: Session, give_up: Callable[[Job], None]) -> None:
        super().__init__()
        self.answers_all = False
        self._session, self._backlog, self._give_up = session, session.backlog, give_up
        self._holding: set[Job] = set()  # including cancelled ones that have not ended yet
        self._unanswered: set[Job] = set()  # only with answers_all
        self._is_sweeping = False

    def start(self, job: Job, run: Coroutine[Any, Any, None]) -> None:
        """Starts the job's task, which must ask may_begin(), and finally call end(). It may have
        ended when this returns."""
        self[job.work] = job
        has_place = job.size is not None
        if job.slots is not None or self.answers_all:
            self._track(job, has_place)
        job.task = start_task(self._session.loop, run)
        if not (job.is_tracked or job.task.done()):
            self._track(job, has_place)

    def _track(self, job: Job, has_place: bool) -> None:
        """Counts a job against the window, and watches its deadline and its answer. Most jobs end
        in their first step, and need none of that."""
        job.is_tracked = True
        if self.answers_all:
            self._unanswered.add(job)
        if job.size is not None:
            self._session.window.hold(job.size)
        if has_place or self.answers_all:
            self._holding.add(job)
            if not self._is_sweeping:
                self._is_sweeping = True
                self._session.call_later(SWEEP_S, self._sweep)

    def skip(self, work: Work, deadline: float = math.inf, read_at: float | None = None) -> None:
        """Drops work that has expired or was cancelled before it had a job."""
        if self.answers_all:
            job = Job(work, deadline, None, read_at=read_at)
            self._unanswered.add(job)
            self._settle(job)

    def may_begin(self, job: Job, result: Awaitable[Any]) -> bool:
        """Returns whether the handler may run now. If not, the task must await wait_to_begin()."""
        if job.task is None and job.slots is None:  # an eager start, which was just admitted
            return True
        if not isinstance(result, CoroutineType):  # a future, whose work has begun
            return True
        return job.slots is None and self._backlog.may_start_task() and self._is_live(job)

    async def wait_to_begin(self, job: Job, result: Any) -> bool:
        """Waits until the handler may run. Returns False if its result is no longer wanted."""
        is_live, job.is_queued = False, True
        try:
            if self._is_live(job):
                if job.slots is None or not await self._take_slot(job, job.slots):
                    await self._backlog.its_turn(job.work[0])
                is_live = self._is_live(job) and not self._session.is_leaving
            if is_live and job.slots is not None:
                job.started_at = job.work[0].begin_job()
            return is_live
        finally:
            job.is_queued = False
            if not is_live:
                result.close()

    async def _take_slot(self, job: Job, slots: Slots) -> bool:
        """Waits for a slot. Returns whether the job may run without waiting for its turn."""
        await slots.acquire(job)
        return job.work[0].is_open and self._backlog.may_start_task()

    def _is_live(self, job: Job) -> bool:
        return self.get(job.work) is job and self._backlog.now < job.deadline

    def claim_answer(self, job: Job) -> bool:
        """Returns whether the job has not been cancelled, in which case the caller must answer."""
        if self.get(job.work) is not job:
            return False
        self._unanswered.discard(job)
        return True

    def drop_deadline(self, job: Job) -> None:
        """Lets a job whose stream has begun run until the node cancels it. It leaves the window,
        because enough streams would fill that, and their acknowledgements could not arrive."""
        job.deadline = math.inf
        if job.parent is not None:
            job.parent.deadline = math.inf
        self._leave_window(job)

    def end(self, job: Job) -> None:
        """Forgets a job, and frees its slot and its place in the window."""
        if self.get(job.work) is job:
            del self[job.work]
        if not job.is_tracked:
            return
        self._holding.discard(job)
        if job.is_uncounted and job.slots is not None:
            job.slots.report()
        if job in self._unanswered:
            self._settle(job)
        if job.slots is not None:
            job.slots.release(job)
        self._leave_window(job)

    def _leave_window(self, job: Job) -> None:
        size, job.size = job.size, None
        if size is not None and job.is_tracked:
            self._session.release(size)

    def _settle(self, job: Job) -> None:
        """Answers work that has no result, unless that is done or impossible."""
        left = job.deadline - self._backlog.clock()
        if abs(left) < LATE_S and not self._session.is_leaving:
            job.deadline = -math.inf
            self._session.call_later(left + LATE_S, self._settle, job)
        elif job in self._unanswered:
            self._unanswered.remove(job)
            if not self._session.is_leaving:  # the node may retry the work of a closed session
                self._give_up(job)

    def cancel(self, work: Work) -> None:
        """Cancels a job, if there is one."""
        job = self.pop(work, None)
        if job is not None:
            job.cancelled_at = self._backlog.clock()
            self._session.loop.call_soon(job.cancel_task)
            if job.parent is not None:  # second, so that the handler sees its own cancellation
                job.parent.cancel()
            if job.is_resumed and job.slots is not None:
                job.is_uncounted = True
                self._session.loop.call_soon(job.slots.report)  # a new node needs REGISTER first

    def withdraw(self, work: Work) -> bool:
        """Ends a job that has not started, and returns whether it did. The caller must answer."""
        job = self.get(work)
        if job is None or not job.is_waiting():
            return False
        self._unanswered.discard(job)
        self.cancel(work)
        return True

    def mark_uncounted(self, slots: Slots) -> None:
        """Notes that the node counts none of the present jobs of a handler."""
        for job in self._holding:
            job.is_uncounted |= job.slots is slots

    def count_uncounted(self, slots: Slots) -> int:
        """Returns how many jobs that the node does not count have a slot or wait for one."""
        return sum(job.is_uncounted and job.slots is slots and
                   (job.started_at is not None or self.get(job.work) is job)
                   for job in self._holding)

    def note_connection(self) -> None:
        """Notes a new connection. The node has forgotten the jobs that had ended there, and the
        CANCEL of some of them is still to come."""
        changed = set()
        for job in self._holding:
            job.is_resumed = True
            if job.slots is not None and self.get(job.work) is not job:
                job.is_uncounted = True
                changed.add(job.slots)
        for slots in changed:
            slots.report()

    def cancel_all(self, channel: Channel) -> None:
        """Cancels the jobs of a node that is gone. The channel's next node reuses their numbers."""
        self._unanswered = {job for job in self._unanswered if job.work[0] is not channel}
        for work in [work for work in self if work[0] is channel]:
            self.cancel(work)

    def _sweep(self) -> None:
        """Ends expired jobs. If they fill the window, the node has no credit to send their CANCEL,
        and a handler may also ignore its cancellation."""
        now = self._backlog.clock()
        overdue = now + SWEEP_S - SLOT_GRACE_S
        for job in [job for job in self._holding
                    if job.deadline <= now or job.cancelled_at <= overdue]:
            # A login that has begun has a timer of its own.
            if self.get(job.work) is job and (job.size is not None or job.is_queued):
                self.cancel(job.work)
            keeps_slot = job.slots is not None or job in self._unanswered
            if keeps_slot and min(job.deadline, job.cancelled_at) > overdue:
                self._leave_window(job)
            else:
                self.end(job)
        self._is_sweeping = bool(self._holding) and not self._session.closed.done()
        if self._is_sweeping:
            self._session.call_later(SWEEP_S, self._sweep)
