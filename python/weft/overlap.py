"""overlap.py - delivers each emitted message once while a session moves, when both of its nodes may
send it. The new node's messages wait until the former connection has caught up, which keeps their
order. No clock can decide that, because a link can lag by any amount. A call to the former node
does: its answer follows all that the node had queued."""

from __future__ import annotations

import asyncio
import math
from collections import OrderedDict
from collections.abc import Callable
from typing import Any

from .channel import Channel
from .credit import INBOX_WINDOW
from .numbers import Kind
from .session import Session

TRANSIT_S = 2.0  # for messages that other nodes had sent only to the former one
HELD_MAX = 100_000
# A duplicate may still be queued at the new node when the former one has finished.
REMEMBER_S, SEEN_MAX = 10.0, 100_000


class Overlap:
    """The messages of one session's moves."""

    def __init__(self, session: Session, caught_up: Callable[[], None]) -> None:
        self._session, self._loop, self._caught_up = session, session.loop, caught_up
        self._seen: OrderedDict[tuple[int, int, int], None] = OrderedDict()
        self._held: list[Callable[[], None]] = []
        self._waiter: asyncio.Task[None] | None = None
        self._forget_at = 0.0

    def begin(self, former: Channel) -> None:
        """The new node has taken the session over."""
        self.finish()
        self._waiter = self._loop.create_task(self._wait_for(former))

    async def _wait_for(self, former: Channel) -> None:
        has_backlog = True  # the answer overtakes messages that wait behind a full window
        while has_backlog:
            await asyncio.sleep(TRANSIT_S)
            finished = former.acks.count_finished()
            await self._session.send(Kind.ACK, b"", b"", math.inf, True, former)[1]
            has_backlog = former.acks.admitted - finished >= INBOX_WINDOW // 2
        self._caught_up()
        self.finish()

    def finish(self) -> None:
        """Delivers what the new node has sent."""
        if self._waiter is not None:
            self._waiter.cancel()
        held, self._held, self._waiter = self._held, [], None
        for deliver in held:
            deliver()

    def prolong(self) -> None:
        """Restarts the time for which duplicates are recognized, because a resumption brings what
        the node has queued during the whole absence."""
        self._forget_at = self._loop.time() + REMEMBER_S

    def is_active(self) -> bool:
        """Returns whether a message may have to be held, or may be a duplicate."""
        return self._waiter is not None or bool(self._seen)

    def is_holding(self) -> bool:
        return self._waiter is not None

    def hold(self, deliver: Callable[[], None]) -> None:
        """Holds a message of the new node."""
        self._held.append(deliver)
        if len(self._held) == HELD_MAX:
            self._caught_up()
            self.finish()

    def is_duplicate(self, fields: dict[str, Any], is_moving: bool) -> bool:
        """Records a message, and returns whether the other node has delivered it."""
        if is_moving:
            self.prolong()
        elif not self._seen:
            return False
        elif self._loop.time() > self._forget_at:
            self._seen.clear()
        if "seq" not in fields:
            return False
        identity = (fields.get("origin", 0), fields["seq"],
                    fields.get("tag", 0) if fields.get("is_group") else -1)
        if identity in self._seen:
            return True
        if is_moving:
            self._seen[identity] = None
            if len(self._seen) > SEEN_MAX:
                self._seen.popitem(last=False)
        return False
