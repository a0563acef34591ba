"""credit.py - decides how much the node may send.

What callbacks have not finished counts against the window. So a slow callback makes the node hold
messages back, where they can be merged. A callback may wait for an answer of its own client, which
comes behind all that the node holds. So while calls wait, the node may always send a little more,
up to a limit that protects the process from a producer that is permanently faster."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

RECEIPT_MESSAGES = 64  # until it hears of them, the node holds them for resending
RECEIPT_BYTES = 64 * 1024
MORE_MESSAGES, MORE_BYTES = 256, 256 * 1024  # at a time, while calls wait
# Unacknowledged deliveries after which the node stops sending. It is below the default window, so a
# backlog of them waits in the inbox, and leaves credit for requests and logins.
INBOX_WINDOW = 896
# Callbacks may hold so much, which is 50 and 32 times a node's default queue, or so many windows.
HELD_MAX, HELD_BYTES_MAX, HELD_FACTOR = 500_000, 512 * 1024 * 1024, 16


class Window:
    """What callbacks have not finished, of all nodes that the session has a connection to."""

    def __init__(self, messages: int, size: int) -> None:
        self.messages_max, self.bytes_max = messages, size
        self.held = self.held_bytes = 0
        self.waiters: set[Callable[[], bool]] = set()  # see awaiting()

    @contextmanager
    def awaiting(self, is_waiting: Callable[[], bool]) -> Iterator[None]:
        """Counts a call with several answers as waiting, whenever is_waiting() is true."""
        self.waiters.add(is_waiting)
        try:
            yield
        finally:
            self.waiters.discard(is_waiting)

    def awaits_stream(self) -> bool:
        """Whether such a call waits."""
        return bool(self.waiters) and any(is_waiting() for is_waiting in self.waiters)

    def hold(self, size: int) -> None:
        """Counts a message whose callback has not finished."""
        self.held += 1
        self.held_bytes += size

    def release(self, size: int) -> None:
        """Its callback has finished."""
        self.held -= 1
        self.held_bytes -= size

    def is_full(self) -> bool:
        """Whether callbacks hold a window. More comes only because calls wait for answers."""
        return self.held >= self.messages_max or self.held_bytes >= self.bytes_max

    def is_exhausted(self) -> bool:
        """Whether callbacks hold so much that not even answers may come."""
        return (self.held >= max(HELD_MAX, HELD_FACTOR * self.messages_max) or
                self.held_bytes >= max(HELD_BYTES_MAX, HELD_FACTOR * self.bytes_max))


class Credit:
    """The credit of one node. `received` counts its numbered messages."""

    def __init__(self, window: Window) -> None:
        self.window = window
        self.received = 0
        self._restart(0, 0)

    def _restart(self, messages: int, size: int) -> None:
        """Notes a grant."""
        self._receipt = self.received
        self._bytes = 0  # received since the last grant
        self._messages_left, self._bytes_left = messages, size  # of the last grant
        # Until so much has been received, no grant can be due, whatever the window's state.
        self._quiet_until = self.received + min(
            RECEIPT_MESSAGES, messages - max(self.window.messages_max, MORE_MESSAGES) // 2)
        self._quiet_bytes = min(RECEIPT_BYTES, size - max(self.window.bytes_max, MORE_BYTES) // 2)

    def begin(self, received: int) -> None:
        """Begins on a new connection: so many messages were received."""
        self.received = received
        self._restart(0, 0)

    def took(self, size: int) -> None:
        """Counts a message that came."""
        self.received += 1
        self._bytes += size

    def may_be_due(self) -> bool:
        """Returns False if grant() would certainly return None, which is cheaper to find out."""
        return self.received >= self._quiet_until or self._bytes >= self._quiet_bytes

    def grant(self, has_calls: bool) -> tuple[int, int] | None:
        """Returns how many messages and bytes the node may send from here on, if it is to be told.
        has_calls: whether answers are waited for."""
        window = self.window
        fresh = self.received - self._receipt
        messages = max(window.messages_max - window.held, 0)
        size = max(window.bytes_max - window.held_bytes, 0)
        step, step_bytes = window.messages_max / 4, window.bytes_max / 4
        if has_calls and not window.is_exhausted():
            messages, size = max(messages, MORE_MESSAGES), max(size, MORE_BYTES)
            step = step_bytes = 0
        if fresh < RECEIPT_MESSAGES and self._bytes < RECEIPT_BYTES and \
                not _is_due(messages, self._messages_left - fresh, step) and \
                not _is_due(size, self._bytes_left - self._bytes, step_bytes):
            return None
        self._restart(messages, size)
        return messages, size


def _is_due(now: int, left: int, step: float) -> bool:
    """Whether a new grant is worth a message: the last one is half used up, and the new one is at
    least a step larger."""
    return 2 * left < now and now - left >= step
