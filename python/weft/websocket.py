"""websocket.py - one WebSocket to a node's web port, in asyncio's loop: ws:// or, with TLS, wss://.

    connect -> TCP, TLS -> GET -> 101 -> messages, each a frame of the wire protocol

It has RFC 6455 without extensions. What the server may not send ends the connection with the close
code that says why."""

from __future__ import annotations

import asyncio
import base64
import errno
import functools
import hashlib
import os
import re
import socket
import ssl
from typing import Any, cast

from . import ownership
from .link import (FRAME_BYTES_MAX, KEEPALIVE_COUNT, KEEPALIVE_IDLE_S, KEEPALIVE_PAUSE_S,
                   RETRANSMIT_MS, Link, NoSocket, Unreachable)
from .servers import DEFAULT_PATH, DEFAULT_PORTS, Address
from .wire import LARGE_BYTES, Frame

PROTOCOL = "weft.1"
HEAD_BYTES_MAX = 16 * 1024  # of the answer to GET
WHY_BYTES_MAX = 200  # of what a refusal says
UNSENT_BYTES = 256 * 1024  # as one frame of many messages has; then others wait in the outbox
CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
NORMAL, BROKEN, NOT_TAKEN, NOT_UTF8, TOO_LARGE = 1000, 1002, 1003, 1007, 1009  # close codes
CONTROL_BYTES_MAX = 125
# The input buffer starts small, for programs with many clients. It grows while reads fill it, and
# to the size of a larger frame. Beyond the last limit, it is replaced as soon as it is empty.
INPUT_BYTES_MIN, READ_BYTES, INPUT_BYTES_KEPT = 32 * 1024, 256 * 1024, 4 * 1024 * 1024
XOR_BYTES_MAX = 384  # up to here, one XOR of two integers masks faster than four tables do
MASK_BLOCK_BYTES = 32 * 1024  # so that the four passes over a block stay in the CPU's cache

_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"  # RFC 6455, 1.3
_HINTS = {403: "the node accepts no clients there: see its setting web.clients",
          404: f"the path of a node's web port is {DEFAULT_PATH}",
          503: "the node is shutting down, or a proxy reaches no node"}
_UNKNOWN_AUTHORITY = {18, 19, 20, 21}  # OpenSSL's verify codes


@functools.cache
def _system_tls() -> ssl.SSLContext:
    """Reading the system's authorities takes some ms and 1 MB, so all clients share them."""
    return ssl.create_default_context()


def tls_of(given: ssl.SSLContext | str | None) -> ssl.SSLContext:
    """Returns what wss:// checks certificates with. given: a file or folder of authorities; None:
    the system's. Raises ValueError for a file without any."""
    if isinstance(given, ssl.SSLContext):
        return given
    if given is None:
        return _system_tls()
    where: dict[str, Any] = {"capath" if os.path.isdir(given) else "cafile": given}
    try:
        return ssl.create_default_context(**where)
    except OSError as why:  # SSLError is one
        raise ValueError(f"{given} contains no CA certificate in PEM format: {why}") from None


@functools.cache
def _table(mask: int) -> bytes:
    """Returns the table with which translate() applies one byte of a mask."""
    return bytes(byte ^ mask for byte in range(256))


def frame_of(opcode: int, data: Frame) -> bytes | bytearray:
    """Encodes a client's frame, with a new mask."""
    size, mask = len(data), os.urandom(4)
    if size < 126:
        head = bytes((0x80 | opcode, 0x80 | size)) + mask
    elif size < 1 << 16:
        head = bytes((0x80 | opcode, 0x80 | 126)) + size.to_bytes(2, "big") + mask
    else:
        head = bytes((0x80 | opcode, 0x80 | 127)) + size.to_bytes(8, "big") + mask
    if size <= XOR_BYTES_MAX:
        key = int.from_bytes((mask * (size // 4 + 1))[:size], "little")
        return head + (int.from_bytes(data, "little") ^ key).to_bytes(size, "little")
    frame, tables = bytearray().join((head, data)), list(enumerate(map(_table, mask)))
    for block in range(len(head), len(frame), MASK_BLOCK_BYTES):
        for at, table in tables:
            lane = slice(block + at, block + MASK_BLOCK_BYTES, 4)
            frame[lane] = frame[lane].translate(table)
    return frame


class _Broken(Exception):
    """The server breaks the rules."""

    def __init__(self, code: int, why: str) -> None:
        super().__init__(why)
        self.code = code


class WebSocket(Link, asyncio.BufferedProtocol):
    """One connection.
    host  the address that the name of the server stands for
    tls   None: without"""

    def __init__(self, address: Address, host: str, tls: ssl.SSLContext | None, *calls: Any
                 ) -> None:
        super().__init__(*calls)
        self._address, self._host, self._tls = address, host, tls
        self._transport: asyncio.Transport | None = None
        self._opening: asyncio.Future[None] | None = None
        self._key = base64.b64encode(os.urandom(16)).decode()
        self._input = memoryview(bytearray(INPUT_BYTES_MIN))
        self._begin = self._filled = 0  # the input between them has not been handed on
        self._wanted = 0  # the size of an incomplete frame at `_begin`, if that is known
        self._is_crowded = False  # the last read has filled the buffer
        self._message: bytearray | None = None  # that comes in pieces
        self._is_full = False
        self._ping: bytes | None = None  # the latest unanswered one
        self.is_transferable = True
        self._ownership = ownership.register(self)

    # ---- opening ----

    async def connect(self) -> None:
        self._opening = self._loop.create_future()
        name = self._address.host if self._tls is not None else None
        try:
            await self._loop.create_connection(lambda: self, self._host, self._address.port,
                                               ssl=self._tls, server_hostname=name)
            await self._opening
        except ssl.SSLCertVerificationError as why:
            raise Unreachable(_certificate_fault(why), is_rejected=True) from None
        except ssl.SSLError as why:
            is_plain = why.reason in ("WRONG_VERSION_NUMBER", "HTTP_REQUEST")
            raise Unreachable("does not speak TLS there: is it ws://?" if is_plain else
                              f"aborted TLS: {why.reason or why}", is_rejected=True) from None
        except OSError as why:
            if why.errno in (errno.EMFILE, errno.ENFILE):
                raise NoSocket(why.errno) from None
            raise Unreachable("nothing answers" if why.errno == errno.ECONNREFUSED
                              else str(why)) from None
        finally:
            self._opening = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._transport.set_write_buffer_limits(UNSENT_BYTES)
        connection = transport.get_extra_info("socket")
        self._descriptor = connection.fileno()
        self._ownership.sockets[self._descriptor] = ownership.identify(self._descriptor)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in (("TCP_KEEPIDLE", KEEPALIVE_IDLE_S),
                              ("TCP_KEEPINTVL", KEEPALIVE_PAUSE_S),
                              ("TCP_KEEPCNT", KEEPALIVE_COUNT),
                              ("TCP_USER_TIMEOUT", RETRANSMIT_MS)):
            if hasattr(socket, option):
                connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, option), value)
        scheme, host, port, path = self._address
        host = f"[{host}]" if ":" in host else host
        host += "" if port == DEFAULT_PORTS[scheme] else f":{port}"
        self._transport.write((
            f"GET {path} HTTP/1.1\r\nHost: {host}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            f"Sec-WebSocket-Key: {self._key}\r\nSec-WebSocket-Version: 13\r\n"
            f"Sec-WebSocket-Protocol: {PROTOCOL}\r\n\r\n").encode())

    def _judge_answer(self, has_ended: bool = False, why: str = "") -> None:
        """Reads the answer to GET, once it is there, and ends `opening`."""
        head, end, body = bytes(self._input[:self._filled]).partition(b"\r\n\r\n")
        status = re.match(rb"HTTP/1\.\d (\d{3})\b", head)
        if status is None and head and (head[:7] != b"HTTP/1."[:len(head)] or end):
            self._refuse("speaks TLS there: is it wss://?" if head[:1] == b"\x15" else
                         "does not speak HTTP there: is it a node's web port?")
            return
        if status is None or not end:
            if has_ended or end or len(head) > HEAD_BYTES_MAX:
                self._refuse("aborted the handshake" + (why and f": {why}"))
            return
        headers = _header_fields(head)
        code, size = int(status[1]), headers.get("content-length", "")
        if code != 101:
            expected = min(int(size[:9]) if size.isdecimal() else 0, WHY_BYTES_MAX)
            if has_ended or len(body) >= expected:
                self._refuse(_refusal(code, headers, body))
            return
        if fault := _upgrade_fault(headers, self._key):
            self._refuse(fault)
            return
        self._begin = self._filled - len(body)
        cast(asyncio.Future[None], self._opening).set_result(None)

    def _refuse(self, why: str) -> None:
        cast(asyncio.Future[None], self._opening).set_exception(Unreachable(why, True))
        self.close()

    # ---- sending ----

    def send(self, frame: Frame) -> bool:
        self._ownership.claim()  # this call may have been scheduled before a fork
        if self._transport is None or self._is_full:
            return False
        self._transport.write(memoryview(frame_of(BINARY, frame)))  # a partial write slices it
        return True

    def pause_writing(self) -> None:
        self._is_full = True

    def resume_writing(self) -> None:
        self._is_full = False
        self._answer_ping()
        self._loop.call_soon(self._on_room)

    def _answer_ping(self) -> None:
        """Sends the pending Pong. While the socket is blocked a newer Ping replaces the pending one
        (RFC 6455, 5.5.3), so a peer that does not read cannot make the output grow."""
        if self._ping is not None and self._transport is not None and not self._is_full:
            payload, self._ping = self._ping, None
            self._transport.write(frame_of(PONG, payload))

    def close(self, linger_ms: int = 0) -> None:
        transport, self._transport = self._transport, None
        if transport is None:
            return
        if linger_ms:
            transport.write(frame_of(CLOSE, NORMAL.to_bytes(2, "big")))
        if linger_ms and transport.get_write_buffer_size():
            transport.close()
            self._loop.call_later(linger_ms / 1000, transport.abort)
        else:
            transport.abort()

    def abandon(self) -> None:
        """Puts an unconnected socket in the place of the shared one. Closing the transport first
        would remove that from the epoll set, which the other process shares too."""
        transport, self._transport = self._transport, None
        connection = None if transport is None else transport.get_extra_info("socket")
        if transport is not None and connection is not None and connection.fileno() >= 0:
            with socket.socket(socket.AF_UNIX) as unconnected:
                os.dup2(unconnected.fileno(), connection.fileno(), inheritable=False)
            if not self._loop.is_closed():
                self._loop.call_soon_threadsafe(transport.abort)

    # ---- receiving ----

    def get_buffer(self, sizehint: int) -> memoryview:
        """Returns room behind the input. A frame arrives where it is read, without a copy."""
        old, unread = self._input, self._filled - self._begin
        size = len(old) if unread or len(old) <= INPUT_BYTES_KEPT else READ_BYTES
        if self._is_crowded and size < READ_BYTES:
            size *= 2
        if self._wanted > size:
            size = self._wanted + READ_BYTES
        if size != len(old):
            self._input = memoryview(bytearray(size))
        if size != len(old) or self._begin:
            self._input[:unread] = old[self._begin:self._filled]
            self._begin, self._filled = 0, unread
        self._is_crowded = False
        return self._input[unread:]

    def buffer_updated(self, nbytes: int) -> None:
        if self._transport is None:
            return
        self._filled += nbytes
        self._is_crowded = self._filled == len(self._input)
        if self._opening is not None and not self._opening.done():
            self._judge_answer()
        if self._opening is None or self._opening.done():
            self._read()

    def is_receiving(self) -> bool:
        return self._begin < self._filled or self._message is not None

    def connection_lost(self, why: Exception | None) -> None:
        if self._transport is None:
            return
        if self._opening is not None and not self._opening.done():
            self._judge_answer(True, str(why or ""))
        else:
            self._end(str(why or ""))

    def _end(self, why: str) -> None:
        self.close()
        self._on_lost(why)

    def _read(self) -> None:
        """Hands on what has come."""
        try:
            while self._transport is not None and self._read_frame():
                pass
        except _Broken as why:
            if self._transport is not None:
                self._transport.write(frame_of(CLOSE, why.code.to_bytes(2, "big")))
                self._end(str(why))

    def _read_frame(self) -> bool:
        """Takes the next frame. Returns False if it is not whole yet."""
        data, at = self._input, self._begin
        if self._filled < at + 2:
            return False
        first, size, begin = data[at], data[at + 1], at + 2
        opcode, is_last = first & 0x7f, bool(first & 0x80)  # a reserved bit spoils the opcode
        is_control = CLOSE <= opcode <= PONG and is_last and size <= CONTROL_BYTES_MAX
        if size > 127 or not (opcode <= BINARY or is_control):
            raise _Broken(BROKEN, "it sent a frame that no server may send")
        if size >= 126:
            width = 2 if size == 126 else 8
            begin += width
            if self._filled < begin:
                return False
            size = int.from_bytes(data[begin - width:begin], "big")
        if not is_control:
            self._validate_data_frame(opcode, size)
        end = begin + size
        if self._filled < end:
            self._wanted = end - at
            return False
        self._begin, self._wanted = end, 0
        if is_control:
            self._control(opcode, bytes(data[begin:end]))
        else:
            self._take(is_last, data[begin:end])
        return True

    def _validate_data_frame(self, opcode: int, size: int) -> None:
        """Rejects a frame by its header, without waiting for the payload."""
        if size >> 63:
            raise _Broken(BROKEN, "it sent a frame that no server may send")
        if (opcode == CONTINUATION) != (self._message is not None):
            raise _Broken(BROKEN, "it interleaved the fragments of two messages")
        if opcode == TEXT:
            raise _Broken(NOT_TAKEN, "it sent a text message, not a weft frame")
        if size + len(self._message or b"") > FRAME_BYTES_MAX:
            raise _Broken(TOO_LARGE, f"it sent a message of more than {FRAME_BYTES_MAX} bytes")

    def _take(self, is_last: bool, payload: Frame) -> None:
        """Takes a message, or a piece of one."""
        if self._message is not None:
            self._message += payload
            if is_last:
                payload, self._message = memoryview(self._message), None
        elif not is_last:
            self._message = bytearray(payload)
        if is_last:
            self._on_frame(payload if len(payload) >= LARGE_BYTES else bytes(payload))

    def _control(self, opcode: int, payload: bytes) -> None:
        if self._transport is None:
            return
        if opcode == PING:
            self._ping = payload
            self._answer_ping()
        elif opcode == CLOSE:
            code, why = _decode_close(payload)
            self._transport.write(frame_of(CLOSE, code.to_bytes(2, "big")))
            self._end("" if code == NORMAL else f"close code {code}" + (why and f", {why}"))


def _decode_close(payload: bytes) -> tuple[int, str]:
    """Returns the code and the printable part of the reason. Raises _Broken."""
    code = int.from_bytes(payload[:2], "big") if payload else NORMAL
    if not (1000 <= code <= 1003 or 1007 <= code <= 1014 or 3000 <= code <= 4999):
        raise _Broken(BROKEN, "it sent a Close frame with an invalid code")
    try:
        return code, "".join(filter(str.isprintable, payload[2:].decode()))
    except UnicodeDecodeError:
        raise _Broken(NOT_UTF8, "it sent a Close frame whose reason is not UTF-8") from None


def _header_fields(head: bytes) -> dict[str, str]:
    """Returns the fields by lowercase name. The values of a repeated field are joined by commas."""
    values: dict[str, list[str]] = {}
    for row in head.decode("latin-1").split("\r\n")[1:]:
        name, _, value = row.partition(":")
        values.setdefault(name.strip().lower(), []).append(value.strip(" \t"))
    return {name: ",".join(each) for name, each in values.items()}


def _upgrade_fault(headers: dict[str, str], key: str) -> str:
    """Validates a 101 response (RFC 6455, 4.1). Returns the reason to fail it, or ""."""
    accept = base64.b64encode(hashlib.sha1((key + _GUID).encode()).digest()).decode()
    if headers.get("sec-websocket-protocol") != PROTOCOL:
        return f"has a WebSocket there, but not for {PROTOCOL}: is it a weft node?"
    if headers.get("upgrade", "").lower() != "websocket":
        return "sent a WebSocket handshake without Upgrade: websocket"
    if "upgrade" not in map(str.strip, headers.get("connection", "").lower().split(",")):
        return "sent a WebSocket handshake without Connection: Upgrade"
    if headers.get("sec-websocket-accept") != accept:
        return "sent a WebSocket handshake with a wrong Sec-WebSocket-Accept"
    if headers.get("sec-websocket-extensions", "").strip(", \t"):
        return "chose a WebSocket extension that was not offered"
    return ""


def _certificate_fault(why: ssl.SSLCertVerificationError) -> str:
    text = f"its certificate is invalid: {why.verify_message.rstrip('.')}"
    if why.verify_code in _UNKNOWN_AUTHORITY:
        text += ". For a private CA, pass its certificate file in the option tls"
    return text


def _refusal(code: int, headers: dict[str, str], body: bytes) -> str:
    """Says why there is no WebSocket: in the server's own words, if it is a node."""
    if "location" in headers:
        return f"answers HTTP {code}: use the redirect target, {headers['location']}"
    said = ""
    if code >= 400 and headers.get("content-type", "").startswith("text/plain"):
        line = body[:WHY_BYTES_MAX].decode(errors="replace").partition("\n")[0]
        said = "".join(filter(str.isprintable, line))
    return f"answers HTTP {code}: {said or _HINTS.get(code, 'is it the web port of a node?')}"
