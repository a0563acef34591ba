"""inbox.py - subscriptions with `emitted`: which callback gets which delivery, and when that is
acknowledged.

The node has one subscription, here an entry, per selector and group. Each callback that shares an
entry is a consumer. An entry without consumers is stale: a durable session still has it.

(I1) A delivery is acknowledged when all of its consumers have succeeded. One that fails is called
     again, and a stale entry holds the delivery until it has a consumer or is dropped.
(I2) Only an explicit call removes a subscription from a durable session.
(I3) UNSUBSCRIBE precedes the ACKs of what was not processed, so that a group can take it back.
(I4) A retained message that was cleared while the client was away is reported as removed. The node
     is asked for those that no replay has brought again, one page at a time and with pauses, so
     that the program keeps its share of a rate limit.
(I5) In a move, the new node replays retained values while the former one still delivers. A replay
     is dropped if the former node has delivered a message for its path, which may be newer.
(I6) A job is one attempt, and only its first outcome counts. A retry is a new job, so a late ack()
     or nack() cannot affect it. After `max_attempts` failures, the jobs call `dead_letter`.
(I7) A durable session queues no values, so each resumption asks for a replay. That has no versions,
     so each consumer keeps a digest of its last value of each path, and skips an equal one."""

from __future__ import annotations

import asyncio
import inspect
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from . import wire
from .acks import Acks
from .callbacks import FAILURES, LOG, Stop, is_own_cancellation, must_be_callable
from .channel import Channel
from .credit import INBOX_WINDOW
from .emit_fields import PlainDeliveries, check_delivery
from .errors import Error, error_of
from .feed import Feed, Merging
from .iterator import FeedIterator
from .numbers import Code, Kind
from .overlap import Overlap
from .paths import normal_selector
from .places import Places
from .selector_index import SelectorIndex
from .session import Session, fields_of
from .standing import Confirmation, Standing
from .updates import ManualUpdate, Update, emitted_update_of, plain_update_of
from .wire import Message

REPLAYS, IF_NEW, NEVER = ("always", "if_new", "never"), 1, 2
RETRY_S, RETRY_MAX_S = 1.0, 30.0
RETAINED_MAX = 100_000  # paths that an entry remembers
MISSED_MAX = 1024  # paths whose losses a stale entry counts; further ones count for its selector
COMPARE_S, PAGE = 0.25, 10000
# A backlog can fill the window before open() has returned, so a program has so long to subscribe
# before its subscription is reported as missing.
STALE_S = 5.0

DeadLetter = Callable[[Update, BaseException], Any]


class Subscription(NamedTuple):
    """Identifies a subscription with `emitted`."""

    selector: str
    group: str = ""


class Wanted(NamedTuple):
    """The options of subscribe() that require `emitted`."""

    delivery: int | None = None  # 1 in a durable session or a group, otherwise 0
    group: str = ""
    skip_own: bool = False
    replay: str = "always"
    manual_ack: bool = False
    max_attempts: int | None = None
    dead_letter: DeadLetter | None = None

    def check(self) -> None:
        """Raises Error for an invalid option."""
        if self.delivery is not None:
            check_delivery(self.delivery)
        if self.replay not in REPLAYS:
            raise Error(Code.INVALID_ARGUMENT, f"replay is {self.replay!r:.60}, not one of "
                        f"{', '.join(REPLAYS)}")
        if not isinstance(self.group, str):
            raise Error(Code.INVALID_ARGUMENT, "group must be a string")
        if (self.max_attempts is None) != (self.dead_letter is None):
            raise Error(Code.INVALID_ARGUMENT, "max_attempts and dead_letter require each other")
        if self.max_attempts is not None:
            must_be_callable(self.dead_letter)
            if type(self.max_attempts) is not int or self.max_attempts < 1:
                raise Error(Code.INVALID_ARGUMENT, f"max_attempts is {self.max_attempts!r:.60}, "
                            "and must be a whole number of at least 1")


def tag_of(key: Subscription) -> int:
    """Derives a subscription's tag, so that it is the same in each process: FNV-1a, in 53 bits."""
    value = 0xcbf29ce484222325
    for byte in f"{key.group}\0{key.selector}".encode():
        value = (value ^ byte) * 0x100000001b3 % (1 << 53)
    return value


def _is_running(loop: asyncio.AbstractEventLoop) -> bool:
    """Whether the caller runs in this loop."""
    try:
        return asyncio.get_running_loop() is loop
    except RuntimeError:
        return False


@dataclass(slots=True)
class _Delivery:
    fields: dict[str, Any]
    body: bytes
    acks: Acks
    is_former: bool  # from the node that the session has left
    pending: int = 1  # consumers and stale entries that have not finished with it

    def finish(self) -> None:
        self.pending -= 1
        if not self.pending:
            self.acks.settle(self.fields)


@dataclass(slots=True, eq=False)
class _Job:
    """One consumer's attempt at a delivery of level 1 or 2 (I6)."""

    delivery: _Delivery
    is_retry: bool = False  # a callback has received the delivery before
    failures: int = 0  # of this consumer's callback, or of `dead_letter` once `fatal` is set
    fatal: BaseException | None = None  # the error of the last permitted attempt
    timer: asyncio.TimerHandle | None = None  # until it is due
    is_started: bool = False


@dataclass(eq=False)
class _Entry:
    key: Subscription
    tags: list[int]  # its own, and that of another program which made it
    consumers: list[_Consumer] = field(default_factory=list)
    held: list[_Job] = field(default_factory=list)
    missed: Counter[str] = field(default_factory=Counter)  # by path, while it is stale
    offered: int = 0  # a group's messages go to its consumers in rotation
    may_exist: bool = False  # at the node
    retained: set[str] = field(default_factory=set)  # paths of its retained messages
    unseen: set[str] = field(default_factory=set)  # those not confirmed since a reconnection

    def fields(self) -> dict[str, Any]:
        return {"selector": self.key.selector, "emitted": True, "group": self.key.group}

    def note_retained(self, path: str, clears: bool) -> None:
        self.unseen.discard(path)
        if clears:
            self.retained.discard(path)
        elif len(self.retained) < RETAINED_MAX:
            self.retained.add(path)

    def report_missed(self, path: str, count: int, is_unknown: bool) -> None:
        """Reports lost messages, or keeps the report for the next consumer."""
        if not self.consumers:
            is_exact = not is_unknown and (path in self.missed or len(self.missed) < MISSED_MAX)
            self.missed[path if is_exact else ""] += count
        for consumer in self.consumers:
            consumer.feed.put(Update(path, missed=count, is_emitted=True, is_unknown=is_unknown), 0)

    def report_cleared(self) -> None:
        for path in sorted(self.unseen):
            self.note_retained(path, True)
            for consumer in self.consumers:
                consumer.note_value(path, 0, None)
                consumer.feed.put(emitted_update_of(
                    {"path": path, "is_retained": True, "clears": True}, b"", False), 0)


class _Consumer:
    """A callback, and the jobs that it has not finished, in their order."""

    def __init__(self, session: Session, entry: _Entry, callback: Callable[[Update], Any],
                 wanted: Wanted, give_back: Callable[[_Job], None]) -> None:
        self.entry, self.wanted, self.replay = entry, wanted, REPLAYS.index(wanted.replay)
        is_reliable = bool(session.options.expiry or wanted.group)
        self.delivery = int(is_reliable) if wanted.delivery is None else wanted.delivery
        self.standing = Standing(Kind.SUBSCRIBE, fields_of(entry.fields(), "subscription"),
                                 entry.key.selector)
        self.standing.is_ended_by_owner = True
        self.feed: Feed[Update | _Job] = Feed(session, self._call, str(self.standing))
        self.standing.when_restored = self.report_gap
        self.jobs: dict[_Job, None] = {}
        self.has_gap = False  # it may have missed messages, and has not received `missed` yet
        self.overtaken: set[str] = set()  # paths whose replay it must not get (I5)
        self.digests: dict[str, int] | None = \
            {} if session.is_durable and self.replay != NEVER and not wanted.group else None
        self._loop, self._callback, self._give_back = session.loop, callback, give_back
        self._running: _Job | None = None  # the job whose callback has not returned

    def put(self, job: _Job) -> None:
        job.timer = None
        self.jobs[job] = None
        if not self.feed.stopped.done():
            self.feed.put(job, len(job.delivery.body))

    def note_value(self, path: str, kind: int, body: bytes | None) -> bool:
        """Records a path's value, or with None its removal. Returns whether it is new (I7)."""
        if self.digests is None:
            return True
        last = self.digests.pop(path, None)
        if body is None or len(self.digests) >= RETAINED_MAX:
            return True
        self.digests[path] = digest = hash((kind, bytes(body)))
        return digest != last

    def report_gap(self) -> None:
        """Reports a gap once the subscription is in effect, so that a program that reloads its
        state then misses nothing in between."""
        if self.has_gap and self.standing.is_answered:
            self.has_gap = False
            self.feed.put(Update(self.entry.key.selector, missed=1, is_unknown=True,
                                 is_emitted=True), 0)

    def stop(self) -> list[_Job]:
        """Returns the jobs that it will not finish."""
        is_own_wish = self.feed.is_current()  # then the running callback is not cancelled
        self.feed.stop()
        left = [job for job in self.jobs if not (job is self._running and is_own_wish)]
        for job in left:
            del self.jobs[job]
            if job.timer is not None:
                job.timer.cancel()
        return [_Job(job.delivery, job.is_retry or job.is_started) for job in left]

    def _call(self, item: Update | _Job) -> Any:
        if isinstance(item, Update):
            return self._callback(item)
        item.is_started, self._running = True, item
        item.delivery.acks.start(item.delivery.fields)
        try:
            result = self._attempt(item)
        except FAILURES as why:
            return self._raised(item, why)
        if result is not None and inspect.isawaitable(result):
            return self._await(item, result)
        return self._returned(item)

    def _attempt(self, job: _Job) -> Any:
        fields, body = job.delivery.fields, job.delivery.body
        if job.fatal is not None and self.wanted.dead_letter is not None:
            return self.wanted.dead_letter(emitted_update_of(fields, body, True), job.fatal)
        make: Callable[..., Update] = Update
        if self.wanted.manual_ack:  # deepcopy() shares a lambda, but would copy a partial's job
            make = partial(ManualUpdate, _settle=lambda error: self._settle(job, error))
        return self._callback(emitted_update_of(fields, body, job.is_retry, make))

    async def _await(self, job: _Job, result: Awaitable[Any]) -> None:
        try:
            await result
        except FAILURES as why:
            if is_own_cancellation(why):
                raise
            self._raised(job, why)
        else:
            self._returned(job)

    def _returned(self, job: _Job) -> None:
        self._running = None
        if not self.wanted.manual_ack or job.fatal is not None:
            self._succeeded(job)
        elif self.feed.stopped.done() and job in self.jobs:  # it has stopped itself
            del self.jobs[job]
            self._give_back(_Job(job.delivery, True))

    def _raised(self, job: _Job, error: BaseException) -> None:
        self._running = None
        LOG.exception("the %s of %s failed%s", "callback" if job.fatal is None else "dead_letter",
                      self.standing, ", so its message is not acknowledged" * (job in self.jobs))
        self._failed(job, error)

    def _settle(self, job: _Job, error: BaseException | None) -> None:
        """Handles ack() and nack(), which any thread may call."""
        if not _is_running(self._loop):
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._settle, job, error)
        elif error is None:
            self._succeeded(job)
        else:
            self._failed(job, error)

    def _succeeded(self, job: _Job) -> None:
        if job in self.jobs:
            del self.jobs[job]
            job.delivery.finish()

    def _failed(self, job: _Job, error: BaseException) -> None:
        if job not in self.jobs:
            return
        del self.jobs[job]
        retry = _Job(job.delivery, True, job.failures + 1, job.fatal)
        if self.feed.stopped.done():  # it has stopped itself
            self._give_back(retry)
            return
        pause = min(RETRY_S * 2 ** min(job.failures, 5), RETRY_MAX_S)
        if job.fatal is None and retry.failures == self.wanted.max_attempts:
            retry.fatal, retry.failures, pause = error, 0, 0
        elif self.wanted.max_attempts is None:
            self._note_stuck(job, "Set max_attempts and dead_letter for")
        elif job.fatal is not None:
            self._note_stuck(job, "Repair the dead_letter callback of")
        self.jobs[retry] = None
        retry.timer = self._loop.call_later(pause, self.put, retry)

    def _note_stuck(self, job: _Job, advice: str) -> None:
        if job.delivery.acks.fail(job.delivery.fields):
            LOG.warning("%d failed messages fill the session's window, so it receives no others of "
                        "levels 1 and 2. %s %s", INBOX_WINDOW, advice, self.standing)


class Inbox:
    """The subscriptions with `emitted` of one session."""

    def __init__(self, session: Session,
                 fetch_rows: Callable[..., Awaitable[tuple[list[dict[str, Any]], bool]]],
                 caught_up: Callable[[], None]) -> None:
        """caught_up: called when a move need not wait for its former connection any more"""
        self._session, self._fetch_rows = session, fetch_rows
        self._comparison: asyncio.Task[None] | None = None
        self._entries: dict[Subscription, _Entry] = {}
        self._by_tag: dict[int, _Entry] = {}
        self._index: SelectorIndex[_Entry] = SelectorIndex()
        self._decode_plain = PlainDeliveries().decode
        self._dropped: set[Subscription] = set()  # their UNSUBSCRIBE is not confirmed
        self._versions = Places()  # of the last UPDATE of each path
        self._overlap = Overlap(session, caught_up)
        self._is_moved = False  # the former node has sent every value until this one took over
        session.receivers[Kind.DELIVER] = self._deliver
        session.receivers[Kind.SUBSCRIPTIONS] = self._resumed
        session.begun.append(self._begun)
        session.connected.append(self._overlap.prolong)
        session.left.append(self._left)
        session.resumed.append(self._subscribe_again)
        session.leaving.append(self._leave)
        session.closed.add_done_callback(lambda _: self._end_comparison())

    # ---- subscribing ----

    async def subscribe(self, selector: str, callback: Callable[[Update], Any], wanted: Wanted
                        ) -> Stop:
        consumer, confirmation = self._begin(selector, callback, wanted)
        await confirmation
        return partial(self._end, consumer, False)

    def iterate(self, selector: str, wanted: Wanted) -> AsyncGenerator[Update, None]:
        def begin(callback: Callable[[Update], Any]) -> tuple[Feed[Any], Stop, Confirmation]:
            consumer, confirmation = self._begin(selector, callback, wanted)
            return (consumer.feed, lambda: self._end(consumer, self._session.is_durable),
                    confirmation)

        if wanted.max_attempts is not None and not wanted.manual_ack:
            raise Error(Code.INVALID_ARGUMENT, "in a loop, max_attempts requires manual_ack=True, "
                        "because only nack() can report a failure")
        return FeedIterator(self._session, begin, is_acknowledged=True)

    async def unsubscribe(self, selector: str) -> bool:
        """Ends the subscriptions to exactly this selector. Returns whether there were any."""
        entries = self._index.get(selector)
        for entry in entries:
            await self._confirm(entry.key, self._unsubscribe(entry))
        return bool(entries)

    async def list_stale(self, timeout: float) -> list[Subscription]:
        """Returns the subscriptions that have no consumer."""
        if not self._session.is_durable:
            return []
        answer = await self._session.call(Kind.ACK, b"", b"", timeout)  # follows SUBSCRIPTIONS
        if answer.kind != Kind.DONE:
            raise error_of(answer)
        return [key for key, entry in self._entries.items() if not entry.consumers]

    async def drop_stale(self, timeout: float) -> list[Subscription]:
        """Ends those subscriptions, and returns them."""
        ends = {key: self._unsubscribe(self._entries[key])
                for key in await self.list_stale(timeout)}
        for key, end in ends.items():
            await self._confirm(key, end)
        return list(ends)

    def _begin(self, selector: str, callback: Callable[[Update], Any], wanted: Wanted
               ) -> tuple[_Consumer, Confirmation]:
        session, key = self._session, Subscription(normal_selector(selector), wanted.group)
        must_be_callable(callback)
        wanted.check()
        session.check()
        entry = self._entries.get(key) or _Entry(key, [])
        consumer = _Consumer(session, entry, callback, wanted, partial(self._give_back, entry))
        consumer.standing.says = lambda: (self._request(consumer), b"")
        consumer.standing.when_withdrawn = lambda _: self._remove(consumer, session.is_durable)
        self._add(entry)
        self._dropped.discard(key)
        entry.consumers.append(consumer)
        held, entry.held = entry.held, []
        for job in held:
            self._offer(entry, job)
        missed, entry.missed = entry.missed, Counter()
        for path, count in missed.items():
            entry.report_missed(path or key.selector, count, not path)
        answer = session.standings.begin(consumer.standing)
        return consumer, self._confirm_consumer(consumer, answer)

    async def _confirm_consumer(self, consumer: _Consumer, answer: Confirmation) -> None:
        session, entry = self._session, consumer.entry
        try:
            await answer
        except BaseException:
            entry.may_exist = entry.may_exist or not consumer.standing.is_refused()
            self._remove(consumer, session.is_durable and entry.may_exist)
            raise
        entry.may_exist = True
        if consumer not in entry.consumers:
            session.standings.forget(consumer.standing)

    def _request(self, consumer: _Consumer) -> bytes:
        """Returns the fields of a SUBSCRIBE, with options that serve all consumers."""
        entry, replay = consumer.entry, consumer.replay
        if consumer.standing.first.done():  # a repetition: one replay serves all
            replay = min(each.replay for each in entry.consumers)
            if self._is_moved or consumer is not entry.consumers[0]:
                replay = max(replay, IF_NEW)
        return wire.encode("subscription", {
            **entry.fields(), "tag": entry.tags[0], "replay": replay,
            "restores": consumer.standing.first.done(),
            "delivery": max(each.delivery for each in entry.consumers),
            "skip_own": all(each.wanted.skip_own for each in entry.consumers)})

    async def _end(self, consumer: _Consumer, keeps: bool) -> None:
        self._session.check_loop()
        await self._confirm(consumer.entry.key, self._remove(consumer, keeps))

    def _remove(self, consumer: _Consumer, keeps: bool) -> asyncio.Future[Message] | None:
        """Removes a consumer and, unless `keeps`, an entry that has no other."""
        entry = consumer.entry
        if consumer not in entry.consumers:
            return None
        self._detach(consumer)
        return None if keeps or entry.consumers else self._unsubscribe(entry)

    def _detach(self, consumer: _Consumer) -> None:
        consumer.entry.consumers = [each for each in consumer.entry.consumers
                                    if each is not consumer]
        if consumer.standing.first.done():  # otherwise _confirm_consumer needs the answer
            self._session.standings.forget(consumer.standing)
        for job in consumer.stop():
            self._give_back(consumer.entry, job)

    def _unsubscribe(self, entry: _Entry) -> asyncio.Future[Message] | None:
        """Returns the node's answer, if it is worth waiting for."""
        session, answer = self._session, None
        if self._entries.get(entry.key) is not entry:
            return None
        if not session.closed.done():
            session.here.acks.flush()
            self._dropped.add(entry.key)
            answer = session.send(Kind.UNSUBSCRIBE, wire.encode("subscription", entry.fields()),
                                  b"", session.options.timeout, is_exempt=True)[1]
            answer.add_done_callback(partial(self._unsubscribed, entry.key))
        self._delete(entry)
        return answer if session.here.is_open else None

    def _unsubscribed(self, key: Subscription, answer: asyncio.Future[Message]) -> None:
        if answer.result().kind == Kind.DONE or not self._session.is_durable:
            self._dropped.discard(key)

    async def _confirm(self, key: Subscription, answer: asyncio.Future[Message] | None) -> None:
        if answer is not None and (await asyncio.shield(answer)).kind == Kind.ERROR:
            LOG.info("the end of the subscription %s: %s", key.selector, error_of(answer.result()))

    def _add(self, entry: _Entry) -> None:
        if entry.key in self._entries:
            return
        entry.tags.append(tag_of(entry.key))
        self._entries[entry.key] = self._by_tag[entry.tags[0]] = entry
        self._index.add(entry.key.selector, entry)

    def _delete(self, entry: _Entry) -> None:
        """Forgets an entry, and acknowledges what it holds."""
        del self._entries[entry.key]
        self._index.remove(entry.key.selector, entry)
        for tag in entry.tags:
            self._by_tag.pop(tag, None)
        for consumer in entry.consumers:
            self._detach(consumer)
        held, entry.held = entry.held, []
        for job in held:
            job.delivery.finish()

    # ---- the session's side ----

    def _begun(self, _: bool) -> None:
        """Begins at a new node, or with a new session."""
        session = self._session
        self._is_moved = session.former is not None
        self._forget_overtaken()
        if session.former is not None:
            self._overlap.begin(session.former)
        else:
            self._note_gap(session.is_resumed_by_name)
            self._versions = Places()
            self._begin_comparison()
        if not session.is_resumed_by_name:
            for consumer in [each for entry in self._entries.values() for each in entry.consumers]:
                if consumer.digests:
                    consumer.digests.clear()
            for entry in [entry for entry in self._entries.values() if not entry.consumers]:
                self._delete(entry)

    def _forget_overtaken(self) -> None:
        for entry in self._entries.values():
            for consumer in entry.consumers:
                consumer.overtaken.clear()

    def _left(self, channel: Channel) -> None:
        if channel is not self._session.here:
            self._overlap.finish()
            if not channel.is_drained and not self._session.is_leaving:
                for consumer in self._note_gap(False):
                    consumer.report_gap()

    def _note_gap(self, is_inbox_kept: bool) -> list[_Consumer]:
        """Notes that messages may be lost: those of level 0, and the others with their inbox.
        Returns the consumers that are affected."""
        affected = [each for entry in self._entries.values() for each in entry.consumers
                    if each.standing.first.done() and not (is_inbox_kept and each.delivery)]
        for consumer in affected:
            consumer.has_gap = True
        return affected

    def _subscribe_again(self) -> None:
        self._is_moved = False
        self._forget_overtaken()
        self._begin_comparison()
        self._note_gap(True)
        for entry in self._entries.values():
            for consumer in entry.consumers:
                self._session.standings.repeat(consumer.standing)

    def _begin_comparison(self) -> None:
        self._end_comparison()
        entries = [entry for entry in self._entries.values() if entry.retained]
        for entry in entries:
            entry.unseen = set(entry.retained)
        if entries:
            self._comparison = self._session.loop.create_task(self._compare(entries))

    def _end_comparison(self) -> None:
        if self._comparison is not None:
            self._comparison.cancel()

    async def _compare(self, entries: list[_Entry]) -> None:
        """Finds the retained messages that were cleared while the client was away (I4)."""
        for entry in entries:
            after = ""
            while entry.unseen and entry.consumers:
                await asyncio.sleep(COMPARE_S)
                if not (entry.unseen and any(each.standing.is_answered
                                             for each in entry.consumers)):
                    continue
                try:
                    rows, is_last = await self._fetch_rows(
                        0, selector=entry.key.selector, after=after, limit=PAGE,
                        without_values=True)
                except Error as why:
                    if why.code == Code.ACCESS_DENIED:
                        break
                    continue
                entry.unseen.difference_update(row["path"] for row in rows)
                if is_last:
                    entry.report_cleared()
                else:
                    after = rows[-1]["path"]

    def has_work(self) -> bool:
        """Whether a shutdown has to wait for a message. One that awaits a retry does not count."""
        return any(job.timer is None for entry in self._entries.values()
                   if self._session.is_durable or entry.key.group
                   for consumer in entry.consumers for job in consumer.jobs)

    def _leave(self) -> None:
        """Ends the callbacks, because the client closes."""
        for entry in list(self._entries.values()):
            self._delete(entry)

    def _resumed(self, _: Channel, message: Message) -> None:
        for row in wire.groups_decode("subscription", message.body):
            key, tag = Subscription(row["selector"], row.get("group", "")), row.get("tag", 0)
            entry = self._entries.get(key) or _Entry(key, [])
            self._add(entry)
            if tag not in entry.tags:
                entry.tags.append(tag)
            self._by_tag[tag], entry.may_exist = entry, True
            if key in self._dropped:
                self._unsubscribe(entry)

    # ---- receiving ----

    def _matching(self, path: str) -> Sequence[_Entry]:
        """Returns the entries whose selectors match, with groups."""
        found = self._index.matching(path)
        if path[:1] == "$":  # a leading wildcard skips it
            return [entry for entry in found if entry.key.selector[0] == "$"]
        return found

    def matches(self, path: str) -> bool:
        """Whether the node sends a path's UPDATEs for one of these subscriptions."""
        return bool(self._entries) and any(not entry.key.group for entry in self._matching(path))

    def update(self, channel: Channel, update: Update, kind: int, body: bytes, size: int,
               merging: Merging) -> None:
        """Delivers a value that was set, or a published message."""
        if update.is_snapshot or update.is_late or update.amends or not self.matches(update.path):
            return
        if self._overlap.is_holding() and channel is self._session.here:
            self._overlap.hold(partial(self._dispatch_update, update, kind, body, size, merging))
        else:
            self._dispatch_update(update, kind, body, size, merging)

    def _dispatch_update(self, update: Update, kind: int, body: bytes, size: int, merging: Merging
                         ) -> None:
        path, version = update.path, update.version
        if self._versions.has(path, version, False):
            return
        self._versions.set(path, version, update.number)
        for consumer in [each for entry in self._matching(path) if not entry.key.group
                         for each in entry.consumers]:
            if update.number:
                consumer.feed.put(update, size)
                continue
            consumer.note_value(path, kind, body)
            if merging != "if_full" or not consumer.feed.merge(path, update):
                consumer.feed.put(update, size, path, merging)

    def forget(self, path: str) -> None:
        """A topic is gone, so its versions may start again."""
        if not self._session.is_moving():
            self._versions.forget(path)

    def missed(self, fields: dict[str, Any]) -> bool:
        """Reports lost emitted messages. Returns False for a MISSED about published messages."""
        if "term" in fields or "is_unknown" in fields or "count" not in fields:
            return False
        path, is_selector = fields["path"], fields.get("is_selector", False)
        for entry in self._index.get(path) if is_selector else self._matching(path):
            entry.report_missed(path, fields["count"], is_selector)
        return True

    def _deliver(self, channel: Channel, message: Message) -> None:
        """Takes a DELIVER. Outside a move, a plain one needs none of the bookkeeping."""
        session = self._session
        if (session.is_leaving or session.is_moving() or self._overlap.is_active() or
                (plain := self._decode_plain(message.fields)) is None):
            self._admit(channel, message)
            return
        (path, kind, _), body = plain, message.body
        for entry in self._index.matching(path) if "$" not in path else self._matching(path):
            if not entry.key.group:
                for consumer in entry.consumers:
                    consumer.feed.put(plain_update_of(path, kind, body), len(body))

    def _admit(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("emit_delivery", message.fields)
        if not channel.acks.admit(fields) or self._session.is_leaving:
            return
        if (self._session.is_shutting_down and "position" in fields and
                (self._session.is_durable or "is_group" in fields)):
            return  # it stays unacknowledged, for the next program or another member
        delivery = _Delivery(fields, message.body, channel.acks, channel is not self._session.here)
        if self._overlap.is_holding() and channel is self._session.here:
            self._overlap.hold(partial(self._dispatch, delivery))
        else:
            self._dispatch(delivery)

    def _dispatch(self, delivery: _Delivery) -> None:
        fields = delivery.fields
        if self._overlap.is_duplicate(fields, self._session.is_moving()):
            delivery.acks.start(fields)  # through the other node
            entries = []
        elif fields.get("is_group") or fields.get("is_replay"):
            tagged = self._by_tag.get(fields.get("tag", 0))
            entries = [tagged] if tagged else []
        else:
            entries = [each for each in self._matching(fields.get("path", ""))
                       if not each.key.group]
        for entry in entries:
            if fields.get("is_retained") and not entry.key.group:
                entry.note_retained(fields.get("path", ""), fields.get("clears", False))
            delivery.pending += 1
            self._offer(entry, _Job(delivery))
        delivery.finish()

    def _offer(self, entry: _Entry, job: _Job) -> None:
        """Passes a job to the entry's consumers, or holds it."""
        delivery, chosen = job.delivery, entry.consumers
        fields = delivery.fields
        if not chosen and "position" in fields and self._entries.get(entry.key) is entry:
            entry.held.append(job)
            if len(entry.held) == INBOX_WINDOW:
                self._session.call_later(STALE_S, _warn_if_held, entry)
            return
        if entry.key.group and chosen:
            entry.offered += 1
            chosen = [chosen[entry.offered % len(chosen)]]
        for consumer in chosen:
            if fields.get("is_replay"):
                if consumer.replay == NEVER or fields.get("path") in consumer.overtaken:
                    continue
            elif delivery.is_former and fields.get("is_retained"):
                consumer.overtaken.add(fields.get("path", ""))
            if "is_replay" in fields or "is_retained" in fields:
                is_new = consumer.note_value(fields.get("path", ""), fields.get("type", 0),
                                             None if "clears" in fields else delivery.body)
                if "is_replay" in fields and not is_new:
                    continue
            if "position" in fields:
                delivery.pending += 1
                consumer.put(_Job(delivery, job.is_retry))
            else:
                consumer.feed.put(emitted_update_of(fields, delivery.body, False),
                                  len(delivery.body))
        delivery.finish()

    def _give_back(self, entry: _Entry, job: _Job) -> None:
        """Handles a job whose consumer has stopped."""
        if entry.key.group or not entry.consumers:
            self._offer(entry, job)
        else:
            job.delivery.finish()


def _warn_if_held(entry: _Entry) -> None:
    if len(entry.held) >= INBOX_WINDOW:
        LOG.warning("the session receives nothing more until the program subscribes to %r again, "
                    "or calls drop_stale_subscriptions()", entry.key.selector)
