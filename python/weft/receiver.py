"""receiver.py - passes each update to a callback once and in order, although two nodes send them
while a session moves, and a new node sends all values again."""

from __future__ import annotations

from collections import deque
from dataclasses import replace

from .callbacks import notify
from .feed import Feed, Merging
from .numbers import Ended
from .overlap import HELD_MAX
from .paths import is_match
from .places import Places
from .records import Version
from .session import Session
from .updates import Update

_NO_VERSION = Version()
_Told = tuple[Update, int, bool]  # a message, its bytes, and whether it says that some are missing


class DirectFeed:
    """Takes the place of a Feed for the option `pushed`, whose callbacks run concurrently. Only
    mergeable updates, and those behind them, go through a queue."""

    def __init__(self, session: Session) -> None:
        self._context = session.context
        self._callback = callback = session.options.pushed
        self._queued = Feed(session, callback, "pushed topics") if callable(callback) else None

    def put(self, update: Update, size: int, key: str = "", merging: Merging = "if_full") -> None:
        if self._queued is not None and (merging == "if_slow" or not self._queued.is_empty()):
            self._queued.put(update, size, key, merging)
        else:
            notify(self._context, self._callback, update)

    def merge(self, _key: str, _update: Update) -> bool:
        return False


class Receiver:
    """The versions that a callback has had."""

    def __init__(self, feed: Feed[Update] | DirectFeed, last: int | None = None,
                 amendments: bool = False) -> None:
        self.feed, self.last, self.amendments = feed, last, amendments
        self.places = Places()
        self.held: dict[str, deque[_Told]] = {}  # what comes behind messages of the former node
        self.versions: dict[str, Version] = {}
        self.shared: set[str] = set()  # topics whose values the former node still sends
        self._held_values: list[tuple[Update, int, Merging]] = []  # of those, from the new node
        self.unseen: set[str] | None = None  # topics that a new node has not sent yet
        self.is_renewed = False  # the session is new: versions may begin anew, as the mesh may have
        self.is_joining = False  # its values are being fetched
        # While older values may come: the last version, and whether a value had it. At the same
        # version, a value is later than a removal.
        self.removed: dict[str, tuple[Version, bool]] = {}

    def forget(self, selector: str) -> None:
        """Forgets the topics of a selector that has ended, so that they can arrive again."""
        self.versions = {path: version for path, version in self.versions.items()
                         if not is_match(selector, path)}
        self._held_values = [each for each in self._held_values
                             if not is_match(selector, each[0].path)]
        self.places.forget_matching(selector)

    def follow(self, told: _Told, is_early: bool, has_moved: bool) -> None:
        """Takes a message, or that some are missing.
        is_early   the former node may still send those before
        has_moved  it may have told some that the new one takes for missing"""
        update, _, is_missed = told
        held = self.held.get(update.path)
        if is_early and (held or self.places.lacks(update.path, update.number, is_missed,
                                                   is_live=self.last is None)):
            self.held.setdefault(update.path, deque()).append(told)
            return
        self._take(told, has_moved)
        while held and not self.places.lacks(update.path, held[0][0].number, held[0][2]):
            self._take(held.popleft(), True)

    def release(self) -> None:
        """Takes what was held."""
        held, self.held = self.held, {}
        for each in held.values():
            for told in each:
                self._take(told, True)
        self._release_values()

    def _release_values(self) -> None:
        held, self._held_values, self.shared = self._held_values, [], set()
        for update, size, merging in held:
            self.put(update, size, True, merging)

    def put_early(self, update: Update, size: int, merging: Merging) -> None:
        """Takes a value or removal of the new node, which must not overtake the former node's."""
        if len(self._held_values) >= HELD_MAX:
            self._release_values()
        if update.path not in self.shared:
            self.put(update, size, True, merging)
            return
        self._held_values.append((update, size, merging))
        if self.unseen:
            self.unseen.discard(update.path)

    def _take(self, told: _Told, has_moved: bool) -> None:
        update, size, is_missed = told
        path, version, number = update.path, update.version, update.number
        if is_missed:
            missed = self.places.miss(path, version, number, update.missed, has_moved)
            if missed > 0:
                self.feed.put(replace(update, number=0, missed=missed), size)
        elif not self.places.has(path, version, update.is_snapshot):
            missed = 0 if self.last is None else self.places.lost_before(path, number)
            if missed > 0:
                self.feed.put(Update(path, version=version._replace(n=version.n - 1),
                                     missed=missed), 0)
            is_gap = self.places.set(path, version, number) and self.last is None
            if update.amends is None or self.amendments:  # the node sends them to the session
                self.feed.put(replace(update, is_resync=True) if is_gap else update, size)
            elif self.last is None and (is_gap or update.is_resync):
                self.places.set(path, version, 0)  # the next message reports the gap

    def put(self, update: Update, size: int, has_two_nodes: bool = False,
            merging: Merging = "if_full") -> None:
        """Hands an update over, unless the callback has had it or a later one."""
        path, version = update.path, update.version
        had_messages = (self.places.revoke(path) if update.ended == Ended.AUTHORIZATION
                        else self.places.forget(path))
        if had_messages and update.ended is not None:
            self.feed.put(update, size)
            return
        known, is_anew = self.versions.get(path, _NO_VERSION), False
        if self.unseen and path in self.unseen:
            self.unseen.discard(path)
            is_anew = self.is_renewed
        if version == known and update.ended is None:
            return
        if version.n and not is_anew and (version < known or path in self.removed and
                                          (version, update.ended is None) <= self.removed[path]):
            return
        if update.ended is None:
            self.versions[path] = version
        else:
            self.versions.pop(path, None)
            if (has_two_nodes or self.is_joining) and update.ended == Ended.REMOVED:
                self.removed[path] = (max(version, known), version < known)
        if merging != "if_full" or not self.feed.merge(path, update):
            self.feed.put(update, size, path, merging)
