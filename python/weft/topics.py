"""topics.py - topics: setting, removing, fetching and subscribing.

The node sends a topic once, whichever selectors match it. So updates are matched again here. Each
subscription remembers the version that its callback had of each topic. So the callback gets no
value twice and none that is older, and hears of topics that were removed while the client was
away.

Messages are published to a path that has no value. Subscriptions with `last` miss none: places.py
says how. For the others a gap is a resync."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Callable, Coroutine
from dataclasses import dataclass
from functools import partial
from math import ceil, inf
from typing import Any, overload

from . import wire
from .callbacks import LOG, Stop, notify
from .channel import Channel
from .debug import explain_fetch, probe_emitted
from .durations import Duration, seconds
from .emit_fields import Absent
from .errors import Error, error_of
from .feed import FOR_LOOP, Feed, Merging
from .inbox import DeadLetter, Inbox, Subscription, Wanted
from .iterator import FeedIterator
from .numbers import Code, Ended, Kind, Policy, Type, named
from .options import Withdrawn
from .paths import is_match, normal_path, normal_selector
from .places import places_encode
from .receiver import DirectFeed, Receiver
from .records import TopicRow, Version, topic_of, version_of
from .retries import SCHEMAS, Retries, result_of
from .selector_index import SelectorIndex
from .session import Session, fields_of
from .standing import Confirmation, Standing
from .texts import Texts
from .updates import Update, update_of
from .values import Value, is_number, value_as, value_encode
from .wire import Message

MODES = {"set": 0, "create": 1, "update": 2}
APPEND = 3  # mode of a SET
TTL_S_MAX = 1 << 32
TYPES_MAX = 65536  # paths whose types are remembered
# What waits at one node is sent within so long, or the node has closed the session. So nothing
# older than a removal that another node told comes later.
REMOVALS_S = 60.0
BUSY_S = 0.1  # until a node that has too many fetches at work is asked again
PAGE = 10000  # rows of one answer; a node sends fewer if they are large
LAST_MAX = 10000  # past messages of each path that a subscription can ask for
ALL = (1 << 32) - 1  # as `last` on the wire: all that follow the places
# Of places: in one SUBSCRIBE, and in those of all subscriptions, which wait to be sent together.
PLACES_BYTES_MAX, ALL_PLACES_BYTES_MAX = 256 * 1024, 4 * 1024 * 1024


def _ttl_ms(ttl: Duration | None) -> int:
    """Returns `ttl` for the wire, where 0 means none."""
    given = 0 if ttl == inf else seconds(ttl)
    if not 0 <= given <= TTL_S_MAX:
        raise Error(Code.INVALID_ARGUMENT, f"ttl is {ttl}, and can be 0 to 2^32 seconds")
    return ceil(given * 1000)


@dataclass(frozen=True)
class _Wanted:
    """The options of subscribe()."""

    last: int | None
    late: bool
    amendments: bool


class _Subscription(Receiver):
    """A selector of the program, and its callback."""

    feed: Feed[Update]

    def __init__(self, selector: str, feed: Feed[Update], standing: Standing, wanted: _Wanted
                 ) -> None:
        super().__init__(feed, wanted.last, wanted.amendments)
        self.selector, self.standing, self.late = selector, standing, wanted.late
        self.probe: asyncio.Task[None] | None = None  # with `debug`, until the first update

    def end_probe(self) -> None:
        """Stops looking for emitted messages."""
        if self.probe is not None:
            self.probe.cancel()
            self.probe = None

    def take_late(self, update: Update, size: int) -> None:
        """Delivers a message from the other side of a healed partition, or counts it as missed."""
        path, version = update.path, update.version
        if (self.last is None and not self.late) or (update.amends and not self.amendments):
            return
        is_replayed = (self.last is not None and not self.standing.is_answered and
                       not self.places.has(path, version, True))
        if not is_replayed and self.places.take_late(path, version):
            self.feed.put(update if self.late else Update(path, version=version, missed=1), size)


class Topics:
    """The part of a client that publishes and subscribes."""

    _session: Session

    def _init_topics(self) -> None:
        self._subscriptions: dict[str, list[_Subscription]] = {}  # by selector
        self._index: SelectorIndex[_Subscription] = SelectorIndex()
        self._subscribers = self._index.matching  # by the path of a topic
        self._is_pushed = False  # another session has subscribed this one to topics
        self._pushed_feed = DirectFeed(self._session)
        self._pushed = self._new_pushed()  # receives them
        self._leaving = 0  # subscriptions whose end the node has not confirmed
        self._is_merging = False  # two nodes send messages
        self._has_moved = False  # from a node that drains, and the new one has not sent all yet
        self._is_comparing = False  # a new node sends all topics again
        self._fetching = asyncio.Lock()
        self._outdated: set[str] = set()  # selectors that have ended, except at the former node
        self._retries = Retries(self._session) if self._session.options.retry else None
        self._inbox = Inbox(self._session, self._fetch_rows, self._end_merging)
        self._texts: dict[Channel, Texts] = {}  # each node has its own bases
        self._types: dict[str, int] = {}  # of topics that did not take a number as it was
        self._has_warned_of_none = False
        receivers = self._session.receivers
        self._session.left.append(self._forget_removals)
        receivers[Kind.UPDATE] = self._updated
        receivers[Kind.MISSED] = self._missed
        receivers[Kind.UNSUBSCRIBED] = self._unsubscribed
        receivers[Kind.SNAPSHOTS_SENT] = self._snapshots_sent
        self._session.begun.append(self._compare_topics)
        self._session.begun.append(lambda _: self._compare_pushed())
        self._session.resumed.append(self._subscribe_again)

    # ---- publishing ----

    async def set(self, path: str, value: Value, *, mode: str = "set",
                  policy: Policy = Policy.CONFLATE, remove_with_session: bool = False,
                  if_absent: bool = False, if_value: Value | Absent = Absent.VALUE,
                  if_version: Version | str | None = None, ttl: Duration | None = None,
                  timeout: Duration = 0) -> Version:
        """Sets a topic and returns its new version. A topic keeps the type of its first value, so a
        number is converted to it if it fits and is not wrapped in Json(). After Error
        OUTCOME_UNKNOWN, TIMEOUT or SESSION_CLOSED, the value may have been set.
        mode: `create` leaves an existing topic with the same definition unchanged; `update` never
            creates one
        policy: the conflation policy for slow subscribers; applies when the topic is created
        remove_with_session: remove the topic when this session ends
        ttl: remove the topic after this time. Each set replaces the TTL; None or 0 clears it
        if_absent, if_value, if_version: at most one condition, which raises UNSATISFIED_CONSTRAINT
            unless the topic is absent, or has that value or version. if_value=None is no
            condition; Json(None) requires JSON null"""
        if mode not in MODES:
            raise Error(Code.INVALID_ARGUMENT, f"mode is {mode!r}, not one of {', '.join(MODES)}")
        path = normal_path(path)
        fields: dict[str, Any] = {"path": path, "policy": policy, "mode": MODES[mode],
                                  "remove_with_session": remove_with_session,
                                  "ttl_ms": _ttl_ms(ttl)}
        if if_value is Absent.VALUE:
            if_value = None
        elif if_value is None and not (if_absent or if_version or self._has_warned_of_none):
            # Programs pass None for no condition, but it is also what fetch() returns for null.
            self._has_warned_of_none = True
            LOG.warning("set(%r, if_value=None) has no condition; pass weft.Json(None) to require "
                        "JSON null, or omit if_value", path)
        if bool(if_absent) + (if_value is not None) + (if_version is not None) > 1:
            raise Error(Code.INVALID_ARGUMENT, "set only one of if_absent, if_value and "
                        "if_version")
        if if_absent:
            fields["constraint"] = 1
        elif if_version is not None:
            fields.update(Version.parse(if_version)._asdict(), constraint=3)
        kind = self._types.get(path) if is_number(value) and mode != "create" else None
        if kind is not None:
            try:
                return await self._set({**fields, "mode": MODES["update"]}, value, if_value, kind,
                                       timeout)
            except Error as why:
                if why.code not in (Code.NO_SUCH_TOPIC, Code.TOPIC_EXISTS_MISMATCH):
                    raise
                self._types.pop(path, None)  # the topic was removed
        try:
            return await self._set(fields, value, if_value, None, timeout)
        except Error as why:
            if why.code != Code.TOPIC_EXISTS_MISMATCH:
                raise
            kind = await self._type_of(path, value, why)
        return await self._set(fields, value, if_value, kind, timeout)

    async def _set(self, fields: dict[str, Any], value: Value, expected: Value | None,
                   kind: int | None, timeout: Duration) -> Version:
        """Sets a topic. kind: the type that the value is converted to; None: its own"""
        kind, body = value_encode(value) if kind is None else value_as(value, kind)
        fields["type"] = kind
        if expected is not None:
            before = (value_as(expected, kind) if is_number(expected)
                      else value_encode(expected))[1]
            fields.update(constraint=2, expected_bytes=len(before))
            body = before + body
        return version_of(await self._change(Kind.SET, fields, body, timeout))

    async def _type_of(self, path: str, value: Value, why: Error) -> int:
        """Returns the type of a topic that did not take a number as it was, and remembers it.
        Raises Error, which names the types, for another value; and `why` if the type is right."""
        own = value_encode(value)[0]
        try:
            rows = (await self._fetch_patiently(path, 1, "", True))[0]
        except Error as error:
            if error.code != Code.ACCESS_DENIED:
                raise
            rows = []
        if not rows or rows[0].type == own:
            raise why
        kind = rows[0].type
        if not is_number(value):
            raise Error(why.code, f"{path} has the type {named(Type, kind)}, and the value the "
                        f"type {named(Type, own)}")
        if len(self._types) >= TYPES_MAX:
            self._types.clear()
        self._types[path] = kind
        return kind

    async def append(self, path: str, piece: str | bytes, *,
                     if_version: Version | str | None = None, ttl: Duration | None = None,
                     timeout: Duration = 0) -> Version:
        """Appends to a str or bytes value, such as streamed text or a log, and creates a missing
        topic. Only the new part is transmitted, but subscribers receive the whole value.
        if_version: append only if the topic has this version, which makes a retry safe
        ttl: remove the topic after this time. Applies only if this call creates it"""
        kind, body = value_encode(piece)
        if kind not in (Type.STRING, Type.BINARY):
            raise Error(Code.INVALID_ARGUMENT, "only a str or bytes can be appended")
        fields: dict[str, Any] = {"path": normal_path(path), "type": kind, "mode": APPEND,
                                  "ttl_ms": _ttl_ms(ttl)}
        if if_version is not None:
            fields.update(Version.parse(if_version)._asdict(), constraint=3)
        return version_of(await self._change(Kind.SET, fields, body, timeout))

    async def remove(self, selector: str, *, timeout: Duration = 0) -> int:
        """Removes all topics that match and that this session may change. Returns how many."""
        fields = {"selector": normal_selector(selector)}
        count: int = (await self._change(Kind.REMOVE, fields, b"", timeout)).get("count", 0)
        return count

    async def _change(self, kind: Kind, fields: dict[str, Any], body: bytes, timeout: Duration
                      ) -> dict[str, Any]:
        """Changes topics, or emits a message that is answered."""
        session = self._session
        limit = seconds(timeout) or session.options.timeout
        if self._retries is not None and (kind != Kind.EMIT or fields["delivery"]):
            return await self._retries.call(kind, fields, body, limit)
        return result_of(await session.change(kind, fields_of(fields, SCHEMAS[kind]), body, limit))

    async def fetch(self, selector: str, *, limit: int = 0, after: str = "",
                    without_values: bool = False, timeout: Duration = 0) -> list[TopicRow]:
        """Returns up to `limit` matching topics, sorted by path; 0 means all.
        after: only paths that sort after this one"""
        rows: list[TopicRow] = []
        while True:
            most = limit - len(rows) if limit else PAGE
            page, is_last = await self._fetch_page(selector, most, after, without_values, timeout)
            rows += page
            if self._session.options.debug and not rows and not after:
                await explain_fetch(self._fetch_rows, normal_path(selector))
            if is_last or len(rows) == limit:
                return rows
            after = page[-1].path

    async def _fetch_page(self, selector: str, limit: int, after: str, without_values: bool,
                          timeout: Duration) -> tuple[list[TopicRow], bool]:
        """Returns some topics, and whether these are the last ones."""
        page, is_last = await self._fetch_rows(
            timeout, selector=normal_selector(selector), limit=limit, after=after,
            without_values=without_values)
        return [topic_of(row, not without_values) for row in page], is_last

    async def _fetch_rows(self, timeout: Duration, **fields: Any
                          ) -> tuple[list[dict[str, Any]], bool]:
        """Returns some rows, and whether these are the last ones."""
        answer = await self._session.call(Kind.FETCH, fields_of(fields, "topic_fetch"), b"",
                                          seconds(timeout) or self._session.options.timeout)
        if answer.kind != Kind.TOPICS:
            raise error_of(answer)
        said = wire.decode("topic_rows", answer.fields)
        if said["code"] != Code.OK:
            raise Error(said["code"], said.get("text", ""))
        page = wire.groups_decode("topic_row", answer.body)
        return page, not page or len(page) >= said.get("total", 0)

    async def _fetch_patiently(self, selector: str, limit: int, after: str, without_values: bool
                               ) -> tuple[list[TopicRow], bool]:
        """Fetches for the client itself: one page at a time, as a node works at few of them, and
        again if it has too many."""
        end = self._session.loop.time() + self._session.options.timeout
        while True:
            try:
                async with self._fetching:
                    return await self._fetch_page(selector, limit, after, without_values, 0)
            except Error as why:
                if why.code != Code.LIMIT_REACHED or self._session.loop.time() > end:
                    raise
                await asyncio.sleep(BUSY_S)

    # ---- subscribing ----

    @overload
    def subscribe(self, selector: str, callback: Callable[[Update], Any], *,
                  last: int | None = None, late: bool = False, amendments: bool = False,
                  emitted: bool = False, delivery: int | None = None, group: str = "",
                  skip_own: bool = False, replay: str = "always", manual_ack: bool = False,
                  max_attempts: int | None = None, dead_letter: DeadLetter | None = None
                  ) -> Coroutine[Any, Any, Stop]: ...

    @overload
    def subscribe(self, selector: str, *, last: int | None = None, late: bool = False,
                  amendments: bool = False, emitted: bool = False, delivery: int | None = None,
                  group: str = "", skip_own: bool = False, replay: str = "always",
                  manual_ack: bool = False, max_attempts: int | None = None,
                  dead_letter: DeadLetter | None = None) -> AsyncGenerator[Update, None]: ...

    def subscribe(self, selector: str, callback: Any = FOR_LOOP, *, last: int | None = None,
                  late: bool = False, amendments: bool = False, emitted: bool = False,
                  delivery: int | None = None, group: str = "", skip_own: bool = False,
                  replay: str = "always", manual_ack: bool = False, max_attempts: int | None = None,
                  dead_letter: DeadLetter | None = None) -> Any:
        """Calls callback(update) with the value of each matching topic, and then with each change
        and message. In a selector, `+` matches one segment and a final `**` everything at and
        below. An async callback applies backpressure: later updates wait, and the node conflates
        queued values. With the policy `always`, a slow callback or loop skips to the latest value.
        A selector can have several callbacks. Awaiting the call returns an async function that ends
        this subscription. Without a callback, it returns an async iterator; leaving the loop ends
        the subscription.
        last: replay up to this many history entries per path, at most 10000. It also enables
            recovery: after a reconnect, messages are either delivered or counted in `missed`
        late: after a partition, also deliver the other side's earlier messages, with `is_late`,
            instead of counting them in `missed`
        amendments: also deliver erasures and replacements of messages, as updates with `amends`
        emitted: also deliver emitted messages. It excludes the three options above, and those below
            require it. A leading wildcard then does not match a leading `$`
        delivery: the highest level to accept; by default 1 in a durable session or a group, and
            otherwise 0. A message of level 1 or 2 is acknowledged when the callback returns. If
            that raises, it is retried after 1 s, doubling to 30 s, while later messages continue,
            until 896 of the session's messages are unacknowledged
        manual_ack: a message is acknowledged only by update.ack(), at any time and in any order.
            update.nack(error) counts as a failed attempt, like an exception
        max_attempts, dead_letter: after this many failed attempts, call dead_letter(update, error),
            which may be async. The message is acknowledged when that returns. If it raises, it is
            retried in place of the callback
        group: each emitted message goes to one member of the group with this name and selector
        skip_own: omit this session's emitted messages, unless an overlapping subscription requests
            them
        replay: whether current values are delivered first: `always`, `never`, or `if_new` for a
            subscription that the session did not have. With `always`, a durable session that
            reconnects also receives the values that have changed meanwhile"""
        wanted = _Wanted(last, late, amendments)
        of_emitted = Wanted(delivery, group, skip_own, replay, manual_ack, max_attempts,
                            dead_letter)
        if emitted and wanted != _Wanted(None, False, False):
            raise Error(Code.INVALID_ARGUMENT, "last, late and amendments are for subscriptions "
                        "without `emitted`")
        if emitted:
            return (self._inbox.iterate(selector, of_emitted) if callback is FOR_LOOP
                    else self._inbox.subscribe(selector, callback, of_emitted))
        if of_emitted not in (Wanted(), Wanted(delivery=0)):
            raise Error(Code.INVALID_ARGUMENT, "delivery, group, skip_own, replay, manual_ack, "
                        "max_attempts and dead_letter require emitted=True")
        if callback is FOR_LOOP:
            return self._iterate(selector, wanted)
        return self._subscribe(selector, callback, wanted)

    def _iterate(self, selector: str, wanted: _Wanted) -> AsyncGenerator[Update, None]:
        subscription: _Subscription

        def begin(callback: Callable[[Update], Any]) -> tuple[Feed[Update], Stop, Confirmation]:
            nonlocal subscription
            subscription, confirmation = self._begin(selector, callback, wanted)
            return subscription.feed, partial(self._end, subscription), confirmation

        return FeedIterator(self._session, begin, lambda update: update.ended is not None and
                            subscription not in self._all())

    async def _subscribe(self, selector: str, callback: Callable[[Update], Any], wanted: _Wanted
                         ) -> Stop:
        subscription, confirmation = self._begin(selector, callback, wanted)
        await confirmation
        return partial(self._end, subscription)

    def _begin(self, selector: str, callback: Callable[[Update], Any], wanted: _Wanted
               ) -> tuple[_Subscription, Confirmation]:
        """Begins a subscription."""
        selector, last = normal_selector(selector), wanted.last
        if last is not None and not 0 <= last <= LAST_MAX:
            raise Error(Code.INVALID_ARGUMENT, f"last is {last}, and can be 0 to {LAST_MAX}")
        standing = Standing(Kind.SUBSCRIBE, fields_of(  # these are the fields of its UNSUBSCRIBE
            {"selector": selector, "keeps_pushed": True}, "subscription"), selector)
        self._session.check()
        subscription = _Subscription(selector, Feed(self._session, callback, str(standing)),
                                     standing, wanted)
        standing.says = lambda: self._encode_subscribe(subscription)
        # The node may already send some of its topics for another reason.
        is_joining = self._is_pushed or self._index.overlaps_another(selector)
        self._subscriptions.setdefault(selector, []).append(subscription)
        self._index.add(selector, subscription)
        if self._session.options.debug and not self._session.is_durable:  # it would keep the probe
            subscription.probe = asyncio.create_task(probe_emitted(self._inbox, selector))
        answer = self._session.standings.begin(standing)
        return subscription, self._confirm_subscription(subscription, answer, is_joining)

    async def _confirm_subscription(self, subscription: _Subscription, answer: Confirmation,
                                    is_joining: bool) -> None:
        try:
            await answer
            if is_joining:
                await self._join(subscription)
        except BaseException:
            if self._drop(subscription):
                self._session.standings.give_up(subscription.standing)
            raise

    async def _end(self, subscription: _Subscription) -> None:
        """Ends a subscription, unless it has ended."""
        self._session.check_loop()
        if self._drop(subscription):
            await self._withdraw(subscription)

    def _encode_subscribe(self, subscription: _Subscription) -> tuple[bytes, bytes]:
        """Returns the fields and body of its SUBSCRIBE."""
        selector, body = subscription.selector, b""
        last = 0 if subscription.last is None else subscription.last + 1
        if last and subscription.standing.first.done():  # it was away
            room = min(PLACES_BYTES_MAX, ALL_PLACES_BYTES_MAX // len(self._session.standings.all))
            last, body = ALL, places_encode([
                each.places for each in self._subscriptions.get(selector, ())
                if each.last is not None and each.standing.first.done()], room)
        fields = {"selector": selector, "wants_end": True, "last": last, "late": subscription.late,
                  "amendments": subscription.amendments,
                  "restores": subscription.standing.first.done()}
        return wire.encode("subscription", fields), body

    async def unsubscribe(self, selector: str) -> None:
        """Ends all subscriptions to exactly that selector. Their callbacks are not called any
        more."""
        self._session.check_loop()
        selector = normal_path(selector)
        sharing = list(self._subscriptions.get(selector, ()))
        for subscription in sharing:
            self._drop(subscription)
            await self._withdraw(subscription)
        if not await self._inbox.unsubscribe(selector) and not sharing:
            raise Error(Code.INVALID_ARGUMENT, f"there is no subscription to {selector}")

    async def stale_subscriptions(self, *, timeout: Duration = 0) -> list[Subscription]:
        """Returns the subscriptions of a durable session that have no callback. Subscribe to one
        to receive the messages that wait for it."""
        return await self._inbox.list_stale(seconds(timeout) or self._session.options.timeout)

    async def drop_stale_subscriptions(self, *, timeout: Duration = 0) -> list[Subscription]:
        """Ends the subscriptions of a durable session that have no callback, discards their
        messages, and returns them. Until then their messages are held, and can block all others.
        Call it after subscribing to all that the program still wants."""
        return await self._inbox.drop_stale(seconds(timeout) or self._session.options.timeout)

    async def _withdraw(self, subscription: _Subscription) -> None:
        self._leaving += 1
        try:
            await self._session.standings.end(subscription.standing)
        finally:
            self._leaving -= 1

    async def _join(self, subscription: _Subscription) -> None:
        """Gets the values that there are. The node does not send those again that it sends because
        of other selectors."""
        after, is_last = "", False
        subscription.is_joining = True
        while not is_last:
            try:
                page, is_last = await self._fetch_patiently(subscription.selector, PAGE, after,
                                                            False)
            except Error as why:
                if why.code != Code.SESSION_CLOSED or self._session.closed.done():
                    raise
                break  # the next node sends all again
            for row in page:
                subscription.put(Update(row.path, row.value, row.version, is_snapshot=True),
                                 row.value_bytes)
                after = row.path
        subscription.is_joining = False
        subscription.removed.clear()

    def _drop(self, subscription: _Subscription) -> bool:
        """Ends a subscription here. Returns False if it had ended."""
        selector = subscription.selector
        sharing = self._subscriptions.get(selector, [])
        if subscription not in sharing:
            return False
        sharing.remove(subscription)
        self._index.remove(selector, subscription)
        if not sharing:
            del self._subscriptions[selector]
        if self._session.former is not None:
            self._outdated.add(selector)
        subscription.feed.stop()
        subscription.end_probe()
        for texts in self._texts.values():
            texts.forget_unwanted()
        return True

    def _all(self) -> list[_Subscription]:
        return [each for sharing in self._subscriptions.values() for each in sharing]

    def _is_wanted(self, path: str) -> bool:
        """Whether the program receives the topic."""
        return (bool(self._subscribers(path)) or self._inbox.matches(path) or
                (self._is_pushed and self._session.options.pushed is not None))

    def _updated(self, channel: Channel, message: Message) -> None:
        merging: Merging = ("if_slow" if message.flags & wire.MERGEABLE else
                            "never" if channel.is_unconflated else "if_full")
        self._take_update(channel, wire.decode("topic_update", message.fields), message.body,
                          len(message.fields), merging)

    def _take_update(self, channel: Channel, fields: dict[str, Any], sent: bytes, size: int = 0,
                     merging: Merging = "if_full") -> None:
        texts = self._texts.get(channel)  # none if the channel has ended within this frame
        body = sent if "number" in fields else texts.take(fields, sent) if texts else None
        if body is None:
            return
        update = update_of(fields, body)
        size += len(body if "base_term" in fields else sent)
        if self._session.options.debug:
            for subscription in self._subscribers(update.path):
                subscription.end_probe()
        if "is_emitted" not in fields:
            self._inbox.update(channel, update, fields.get("type", 0), body, size, merging)
        if (self._outdated and channel is self._session.former and
                not self._subscribers(update.path) and
                any(is_match(selector, update.path) for selector in self._outdated)):
            return
        if update.is_late:
            for subscription in self._subscribers(update.path):
                subscription.take_late(update, size)
        elif update.number and self._subscribers(update.path):
            self._tell_message(channel, update, size)
        elif update.amends is None:
            self._deliver(update, size, self._is_merging and channel is self._session.here, merging)

    def _tell_message(self, channel: Channel, update: Update, size: int, is_missed: bool = False
                      ) -> None:
        """Hands over a message, or that some are missing."""
        found, is_here = self._subscribers(update.path), channel is self._session.here
        is_followed = any(each.last is not None for each in found)
        for each in found:
            if each.last is None and (is_missed or update.is_snapshot and is_followed):
                continue  # it is for those with `last`
            if each.last is not None and is_here and not each.standing.is_answered:
                continue  # it comes again behind DONE
            each.follow((update, size, is_missed), self._is_merging and is_here, self._has_moved)

    def _missed(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("topic_missed", message.fields)
        if not self._inbox.missed(fields) and channel is self._session.here:
            self._tell_message(channel, Update(
                fields["path"], version=version_of(fields), number=fields.get("number", 0),
                missed=fields.get("count", 0), is_unknown=fields.get("is_unknown", False)),
                len(message.fields), True)

    def _end_merging(self) -> None:
        """Does not wait for messages of the former node any more."""
        self._is_merging = False
        for subscription in (*self._all(), self._pushed):
            subscription.release()

    def _new_pushed(self) -> Receiver:
        return Receiver(self._pushed_feed)

    def _deliver(self, update: Update, size: int, is_early: bool = False,
                 merging: Merging = "if_full") -> None:
        """Delivers a value or a removal, or a message that no own subscription matches."""
        found, has_two_nodes = self._subscribers(update.path), self._session.former is not None
        for subscription in found:
            if is_early:
                subscription.put_early(update, size, merging)
            else:
                subscription.put(update, size, has_two_nodes, merging)
        if found or self._inbox.matches(update.path):
            self._pushed.versions.pop(update.path, None)
            return
        self._is_pushed = self._is_pushed or not self._leaving
        # It may be the last update of an own subscription, which must not be remembered.
        if self._session.options.pushed is None or (self._leaving and not has_two_nodes and
                                                    update.path not in self._pushed.versions):
            notify(self._session.context, self._session.options.pushed, update)
        elif update.number:
            self._pushed.follow((update, size, False), is_early, self._has_moved)
        elif is_early:
            self._pushed.put_early(update, size, merging)
        else:
            self._pushed.put(update, size, has_two_nodes, merging)

    def _unsubscribed(self, channel: Channel, message: Message) -> None:
        fields = wire.decode("unsubscribed", message.fields)
        reason = named(Ended, fields["reason"])
        if "path" in fields:
            gone: str = fields["path"]
            if channel in self._texts:
                self._texts[channel].forget(gone)
            self._inbox.forget(gone)
            self._deliver(Update(gone, None, version_of(fields), ended=reason), 0,
                          self._is_merging and channel is self._session.here,
                          "never" if channel.is_unconflated else "if_full")
            return
        selector = fields.get("selector", "")
        self._pushed.forget(selector)
        if self._session.former is not None:
            self._outdated.add(selector)
        sharing = list(self._subscriptions.get(selector, ()))
        if not all(each.standing.is_answered for each in sharing):
            return  # it was said again meanwhile, and goes on
        for subscription in sharing:
            subscription.feed.put(Update(selector, ended=reason), 0)
            subscription.end_probe()
            self._index.remove(selector, subscription)
            self._session.standings.forget(subscription.standing)
            self._session.standings.withdrawn(subscription.standing)
        if sharing:
            del self._subscriptions[selector]
        else:  # another session had subscribed this one
            notify(self._session.context, self._session.options.ended,
                   Withdrawn("subscription", selector, None))

    # ---- after a lost connection, and at another node ----

    def _restart_texts(self) -> None:
        """Begins without bases: the node is another one, or differences may be lost."""
        here, former = self._session.here, self._session.former
        for texts in self._texts.values():
            texts.retire()
        self._texts = {channel: texts for channel, texts in self._texts.items()
                       if channel is former}
        self._texts[here] = Texts(self._session, self._is_wanted, partial(self._take_update, here))

    def _forget_removals(self, channel: Channel) -> None:
        """Only one node sends topics from here on. What waits there may be older than what the
        other one has told."""
        if self._session.former is None:
            self._end_merging()
            self._outdated.clear()
        if channel is not self._session.here:
            self._texts.pop(channel, None)
        if any(each.removed for each in (*self._all(), self._pushed)):
            self._session.call_later(REMOVALS_S, self._clear_removals)

    def _clear_removals(self) -> None:
        if self._session.former is None:
            for subscription in (*self._all(), self._pushed):
                subscription.removed.clear()

    def _compare_topics(self, is_resumed: bool) -> None:
        """Begins to note which topics come again."""
        self._is_comparing = True
        self._is_merging = self._has_moved = self._session.former is not None
        self._restart_texts()
        for receiver in (*self._all(), self._pushed) if self._is_merging else ():
            receiver.shared = set(receiver.versions)
        for subscription in self._all():
            if subscription.last is None and not self._is_merging:
                subscription.places.restart()
            subscription.unseen = set(subscription.versions)
            subscription.is_renewed = not is_resumed

    def _compare_pushed(self) -> None:
        """A node that continues the session sends the topics of controllers again by itself."""
        if not self._session.is_resumed:
            self._pushed = self._new_pushed()
        elif not self._is_merging:
            self._pushed.places.restart()
        self._pushed.unseen = set(self._pushed.versions)
        self._pushed.is_renewed = self._session.is_resumed_by_name
        if self._pushed.unseen and not self._subscriptions:
            self._session.here.say(Kind.SUBSCRIBE, wire.encode("subscription", {
                "selector": "**", "wants_end": True, "only_end": True}), b"",
                self._session.number(), wire.WANTS_ANSWER)

    def _subscribe_again(self) -> None:
        """Asks for the snapshots again, as messages were lost."""
        self._compare_topics(True)
        for subscription in self._all():
            self._session.standings.repeat(subscription.standing)

    def _snapshots_sent(self, channel: Channel, _: Message) -> None:
        """All topics that there are have come: the others are gone."""
        if not self._is_comparing or channel is not self._session.here:
            return
        # Answers come in order, so searching from the newest takes constant time during a burst.
        if not all(each.standing.is_answered or each.standing.retry is not None
                   for sharing in reversed(self._subscriptions.values()) for each in sharing):
            return  # it comes again behind the others
        self._is_comparing = self._has_moved = False
        gone, self._pushed.unseen = self._pushed.unseen or (), None
        for path in gone:
            if path in self._pushed.versions and not self._subscribers(path):
                self._deliver(Update(path, ended=Ended.REMOVED), 0)
        for subscription in self._all():
            if not subscription.standing.is_answered:  # it comes again behind the retry
                self._is_comparing = True
                continue
            gone, subscription.unseen = subscription.unseen or (), None
            for path in gone:
                subscription.put(Update(path, ended=Ended.REMOVED), 0,
                                 self._session.former is not None)
