"""link.py - what the connections to a node have in common: dealer.py speaks ZeroMQ, websocket.py
WebSocket. A link that is neither stands for no connection yet."""

from __future__ import annotations

import asyncio
import os
import socket
import struct
from collections.abc import Callable

from .wire import Frame

FRAME_BYTES_MAX = 17 * 1024 * 1024 + 64  # 64: what encryption adds
RETRANSMIT_MS = 30000  # until a vanished host is noticed while frames wait for it
KEEPALIVE_IDLE_S, KEEPALIVE_PAUSE_S, KEEPALIVE_COUNT = 15, 5, 3

# Linux's struct tcp_info: unacknowledged packets, round-trip time, bytes acknowledged and received,
# bytes unsent
_TCP_INFO = struct.Struct("=24xI40xI48xQQ8xI")
SLOW_RTT_US = 250_000  # above the 200 ms by which TCP may delay an acknowledgement


class Unreachable(Exception):
    """No connection. is_broken_off: something answered, and ended the handshake. is_rejected: one
    side does not accept the other's key or certificate."""

    def __init__(self, why: str, is_broken_off: bool = False, is_rejected: bool = False) -> None:
        super().__init__(why)
        self.is_broken_off, self.is_rejected = is_broken_off, is_rejected


class NoSocket(Unreachable):
    """This process can't have another connection."""

    def __init__(self, number: int | None) -> None:
        super().__init__("this process can't open another connection: "
                         f"{os.strerror(number or 0)} (see `ulimit -n`)")


class Link:
    """One connection. Calls on_frame for each frame, on_room when it can take frames again after it
    could not, and on_lost(why) once if the connection ends by itself. `why` can be empty."""

    def __init__(self, on_frame: Callable[[Frame], None], on_room: Callable[[], None],
                 on_lost: Callable[[str], None]) -> None:
        self._loop = asyncio.get_running_loop()
        self._on_frame, self._on_room, self._on_lost = on_frame, on_room, on_lost
        self._descriptor = -1  # of the TCP connection
        self._moved = 0, 0  # bytes that TCP has received, and that the other host has taken

    def bind(self, on_frame: Callable[[Frame], None], on_room: Callable[[], None],
             on_lost: Callable[[str], None]) -> None:
        """Replaces the callbacks."""
        self._on_frame, self._on_room, self._on_lost = on_frame, on_room, on_lost

    async def connect(self) -> None:
        """Connects. Raises Unreachable, or NoSocket."""

    def send(self, frame: Frame) -> bool:
        """Sends a copy of a frame. False: it was not taken; on_room or on_lost follows."""
        return False

    def is_receiving(self) -> bool:
        """Whether a frame or a part of one has arrived, other than that of on_frame."""
        return False

    def has_moved(self) -> bool:
        """Whether TCP has received or delivered anything since the last call. So it does while a
        large frame is on its way over a slow network. Bytes that are delivered promptly do not
        count, because the host of a frozen node acknowledges them too."""
        try:
            with socket.fromfd(self._descriptor, socket.AF_INET, socket.SOCK_STREAM) as connection:
                info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
            unacked, rtt_us, acked, received, unsent = _TCP_INFO.unpack(info)
        except (OSError, AttributeError, struct.error):  # it has ended, or this is not Linux
            return False
        before, self._moved = self._moved, (received, acked)
        is_queued = unsent > 0 or (unacked > 0 and rtt_us > SLOW_RTT_US)
        return bool(received > before[0] or (is_queued and acked > before[1]))

    def close(self, linger_ms: int = 0) -> None:
        """Closes the connection. No callback follows. linger_ms: for what was not sent yet"""


# Makes a link with its three callbacks.
NewLink = Callable[[Callable[[Frame], None], Callable[[], None], Callable[[str], None]], Link]


class Connection:
    """A link that no channel uses yet. timeout: for its handshake, and for the answer to HELLO"""

    def __init__(self, new_link: NewLink, address: str, timeout: float) -> None:
        self.address, self.timeout = address, timeout
        self.loss: str | None = None  # why it has ended
        self.link = new_link(lambda _: None, lambda: None, self._lost)

    def _lost(self, why: str) -> None:
        self.loss = why

    async def open(self) -> Connection:
        """Connects, and returns itself. Raises Unreachable."""
        try:
            async with asyncio.timeout(self.timeout):
                await self.link.connect()
        except BaseException as why:
            self.link.close()
            if isinstance(why, TimeoutError):
                raise Unreachable("did not answer") from None
            raise
        return self
