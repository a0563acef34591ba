"""dealer.py - one ZeroMQ connection to a node, in asyncio's loop.

libzmq must not reconnect: the node would take a silent second connection for a stranger. A monitor
reports the result of a dial, and the end of the connection. What came before the end is read first,
because it gives the reason. libzmq would discard that with IMMEDIATE or with RECONNECT_IVL -1, so
the interval is merely longer than any socket lasts after its connection. It would also discard what
waits behind RCVHWM, so only the session's credit limits the input.

libzmq's descriptors report an event once, and sending can use that up. So after each call the
socket is asked for its events."""

from __future__ import annotations

import asyncio
import functools
import itertools
import os
import struct
from collections.abc import Callable
from contextvars import copy_context
from typing import Any, cast

import zmq

from . import ownership
from .link import (FRAME_BYTES_MAX, KEEPALIVE_COUNT, KEEPALIVE_IDLE_S, KEEPALIVE_PAUSE_S,
                   RETRANSMIT_MS, Link, NoSocket, Unreachable)
from .wire import LARGE_BYTES, Frame

FRAMES_A_TURN = 64  # then other callbacks of the loop have their turn
HIGH_WATER = 64  # frames of 256 KiB: 16 MiB on the way are enough
CONNECT_MS = 3000  # more than 1 s, after which TCP repeats a lost SYN
HANDSHAKE_MS = 5000
NEVER_MS = 1 << 29

Keys = tuple[bytes, bytes, bytes]  # own public, own secret, the server's public

# pyzmq's own names are flags, with which each & makes an object.
_IN, _OUT, _NOBLOCK = int(zmq.POLLIN), int(zmq.POLLOUT), int(zmq.NOBLOCK)
_UNKNOWN = -1  # in the place of a socket's events

_OPTIONS = {
    zmq.LINGER: 0, zmq.IPV6: 1, zmq.RECONNECT_IVL: NEVER_MS, zmq.SNDHWM: HIGH_WATER,
    zmq.RCVHWM: 0, zmq.CONNECT_TIMEOUT: CONNECT_MS, zmq.HANDSHAKE_IVL: HANDSHAKE_MS,
    zmq.TCP_KEEPALIVE: 1, zmq.TCP_KEEPALIVE_IDLE: KEEPALIVE_IDLE_S,
    zmq.TCP_KEEPALIVE_INTVL: KEEPALIVE_PAUSE_S, zmq.TCP_KEEPALIVE_CNT: KEEPALIVE_COUNT,
    zmq.TCP_MAXRT: RETRANSMIT_MS, zmq.MAXMSGSIZE: FRAME_BYTES_MAX,
}
_EVENTS = (zmq.EVENT_CONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_CLOSED |
           zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL |
           zmq.EVENT_HANDSHAKE_FAILED_AUTH)
_EVENT = struct.Struct("=HI")  # of the monitor: which, and its value
# A new name each time, because libzmq frees names some time after their sockets.
_MONITORS = itertools.count()
_ABORTED = ("aborted the handshake: it needs other keys or none, is not a weft node, or is at its "
            "connection limit")


@functools.cache
def _context(_: int) -> zmq.Context[zmq.Socket[bytes]]:
    """The context of a process, which is told by its id. libzmq's default is 1,023 sockets, and a
    client has three; here only descriptors limit them."""
    context = zmq.Context()
    context.set(zmq.MAX_SOCKETS, context.get(zmq.SOCKET_LIMIT))
    return context


class Dealer(Link):
    """One connection to host:port. keys None: without encryption"""

    def __init__(self, address: str, keys: Keys | None, *calls: Any) -> None:
        super().__init__(*calls)
        self._address, self._keys = address, keys
        self._socket: zmq.Socket[bytes] | None = None
        self._monitor: zmq.Socket[bytes] | None = None
        self._dialed: asyncio.Future[None] | None = None
        self._end = 0  # the monitor's event that ended the connection
        self._is_full = False
        # Only within _turn(): the socket's events, if it was asked since the current frame came.
        self._events: int | None = None
        self._expects_large = False  # the last frame was
        self._reader_context = copy_context()  # so that reading does not inherit that of a sender
        self.is_transferable = True  # while it has no socket
        self._ownership = ownership.register(self)

    async def connect(self) -> None:
        try:
            self._open()
        except (zmq.ZMQError, OSError) as why:
            self.close()
            raise NoSocket(why.errno) from None
        self._dialed = self._loop.create_future()
        try:
            cast(zmq.Socket[bytes], self._socket).connect("tcp://" + self._address)
            self._turn()
            self._watch()
            await self._dialed
            if self._end:  # it has ended right after its handshake
                self._loop.call_soon(self._turn)
        except zmq.ZMQError as why:
            raise Unreachable(f"{self._address} can't be dialled: {why}") from None
        finally:
            self._dialed = None

    def _open(self) -> None:
        context = _context(os.getpid())
        self.is_transferable = False
        self._socket = context.socket(zmq.DEALER)
        self._ask = cast(Callable[[int], int], self._socket.getsockopt)
        for option, value in _OPTIONS.items():
            self._socket.setsockopt(option, value)
        if self._keys is not None:
            self._socket.curve_publickey, self._socket.curve_secretkey, \
                self._socket.curve_serverkey = self._keys
        self._monitor = context.socket(zmq.PAIR)
        self._ask_monitor = cast(Callable[[int], int], self._monitor.getsockopt)
        endpoint = f"inproc://weft-python-{next(_MONITORS)}"
        self._monitor.setsockopt(zmq.LINGER, 0)
        self._monitor.setsockopt(zmq.RCVHWM, 0)  # a full monitor would stop libzmq's thread
        self._socket.monitor(endpoint, _EVENTS)
        self._monitor.connect(endpoint)
        os.close(os.dup(self._ask(zmq.FD)))  # libzmq does not tell if the connection gets none
        self._loop.add_reader(self._ask(zmq.FD), self._turn)
        self._loop.add_reader(self._ask_monitor(zmq.FD), self._watch)

    def send(self, frame: Frame) -> bool:
        if self._socket is None or self._is_full or self._end:
            return False
        try:
            self._socket.send(frame, _NOBLOCK)
        except zmq.Again:
            self._is_full = True
        events = self._ask(zmq.EVENTS)
        if self._events is not None:
            self._events = events
        elif events & _IN or self._is_full:
            self._loop.call_soon(self._turn, context=self._reader_context)
        return not self._is_full

    def is_receiving(self) -> bool:
        if self._events is None or self._socket is None:  # asking would use up an event unnoticed
            return False
        self._events = self._ask(zmq.EVENTS)
        return bool(self._events & _IN)

    def close(self, linger_ms: int = 0) -> None:
        if self._socket is not None:
            self._loop.remove_reader(self._ask(zmq.FD))
            self._socket.disable_monitor()
        if self._monitor is not None:
            self._loop.remove_reader(self._ask_monitor(zmq.FD))
            self._monitor.close()
        if self._socket is not None:
            self._socket.close(linger_ms)
        self.abandon()

    def abandon(self) -> None:
        """Drops the sockets. In a forked child, pyzmq does not close those of the parent, and
        ownership.py has replaced the TCP descriptor."""
        self._socket = self._monitor = None
        self.is_transferable = True

    def _watch(self) -> None:
        """Reads the monitor: each event after a successful handshake means the end."""
        if self._monitor is None:
            return
        identity = None
        while self._ask_monitor(zmq.EVENTS) & _IN:
            event, value = _EVENT.unpack_from(self._monitor.recv_multipart(_NOBLOCK)[0])
            if event == zmq.EVENT_CONNECTED:
                self._descriptor, identity = value, ownership.identify(value)
            elif event == zmq.EVENT_HANDSHAKE_SUCCEEDED:
                if self._dialed is not None and not self._dialed.done():
                    self._dialed.set_result(None)
            else:
                self._end = max(self._end, event)
        if self._end:
            self._turn()
        elif identity:  # libzmq reports an end before it closes, so this was still its socket
            self._ownership.sockets[self._descriptor] = identity

    def _turn(self) -> None:
        """Reads what has come, and notices what became of the connection."""
        events = _IN  # a frame is the usual reason, and asking first would cost a system call
        try:
            for _ in range(FRAMES_A_TURN):
                if self._socket is None:
                    return
                self._events = _UNKNOWN
                if (frame := self._receive(self._socket)) is not None:
                    self._on_frame(frame)
                if self._socket is None:
                    return
                events = self._ask(zmq.EVENTS) if self._events == _UNKNOWN else self._events
                if not events & _IN:
                    break
            else:
                self._loop.call_soon(self._turn)
                return
        finally:
            self._events = None
        if self._end:
            self._ended()
        elif events & _OUT and self._is_full:
            self._is_full = False
            self._on_room()

    def _receive(self, socket: zmq.Socket[bytes]) -> Frame | None:
        """Takes a frame, if there is one. A large frame is not copied. Its size shows only
        afterwards, so that of the last one decides."""
        try:
            frame: Frame = socket.recv(_NOBLOCK, not self._expects_large)
        except zmq.Again:
            return None
        if self._expects_large:
            frame = memoryview(frame)  # pyzmq's own `buffer` would form a reference cycle
        self._expects_large = len(frame) >= LARGE_BYTES
        return frame if self._expects_large else bytes(frame)

    def _ended(self) -> None:
        if self._dialed is None:
            self.close()
            self._on_lost("")
        elif not self._dialed.done():
            is_refused = self._end == zmq.EVENT_HANDSHAKE_FAILED_AUTH
            is_broken_off = self._end != zmq.EVENT_CLOSED and not is_refused
            self._dialed.set_exception(Unreachable(
                "rejected our key: it is not in its curve.clients" if is_refused else
                _ABORTED if is_broken_off else "nothing answers", is_broken_off, is_refused))
