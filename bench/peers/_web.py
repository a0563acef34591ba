"""_web.py - a client over plain HTTP that asks all the time while others are measured, and what the
kernel says of processes."""

import os
import socket
import statistics
import struct
import threading
import time


def message(kind: int, fields: list[tuple[int, bytes]], correlation: int) -> bytes:
    """A client's frame with one message; fields are (tag, bytes)."""
    encoded = b"".join(struct.pack("<BB", tag, len(value)) + value for tag, value in fields)
    return struct.pack("<4sBBHBBHIQ", b"WEFT", 1, 1, 0, kind, 1, len(encoded), 0,
                       correlation) + encoded


HELLO = message(1, [(1, b"\x01"), (2, b"\x01"), (4, b"bench")], 1)
GRANT = message(6, [(2, b"\xff\xff\xff\x7f"), (3, b"\xff\xff\xff\x7f")], 0)
PING = message(4, [], 2)
UPGRADE = ("Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
           "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: weft.1\r\n")


def framed(frame: bytes) -> bytes:
    return struct.pack(">BBH4x", 0x82, 0x80 | 126, len(frame)) + frame


def connect(port: int, path: str, headers: str = "") -> tuple[socket.socket, bytes]:
    """(connection, the beginning of the answer)"""
    sock = socket.create_connection(("127.0.0.1", port), timeout=60)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n".encode())
    return sock, sock.recv(65536)


def is_ready(port: int) -> bool:
    try:
        sock, answer = connect(port, "/readyz")
    except OSError:
        return False
    sock.close()
    return b" 200 " in answer


class Other:
    """Asks until it is stopped."""

    def __init__(self, port: int) -> None:
        self.port, self.is_over = port, False
        self.requests: list[float] = []
        self.checks: list[float] = []
        self.threads = [threading.Thread(target=role, daemon=True)
                        for role in (self.ask, self.check)]
        for thread in self.threads:
            thread.start()

    def ask(self) -> None:
        sock, answer = connect(self.port, "/weft", UPGRADE)
        assert b" 101 " in answer, answer
        sock.sendall(framed(HELLO))
        sock.recv(65536)
        sock.sendall(framed(GRANT))
        while not self.is_over:
            began = time.monotonic()
            sock.sendall(framed(PING))
            assert sock.recv(65536)[:1] == b"\x82", "the node answers"
            self.requests.append(time.monotonic() - began)
            time.sleep(0.001)

    def check(self) -> None:
        while not self.is_over:
            began = time.monotonic()
            while not is_ready(self.port):
                pass
            self.checks.append(time.monotonic() - began)
            time.sleep(0.1)

    def stop(self) -> dict[str, float]:
        self.is_over = True
        for thread in self.threads:
            thread.join()
        return {"other_p50_ms": statistics.median(self.requests) * 1e3,
                "other_p99_ms": statistics.quantiles(self.requests, n=100)[98] * 1e3,
                "health_max_ms": max(self.checks) * 1e3}


def family(pid: int) -> list[int]:
    """The process and its children."""
    with open(f"/proc/{pid}/task/{pid}/children") as file:
        return [pid, *(child for word in file.read().split() for child in family(int(word)))]


def cpu_s(pids: list[int]) -> float:
    ticks = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat") as file:
            ticks += sum(map(int, file.read().rsplit(")", 1)[1].split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def resident(pids: list[int]) -> int:
    pages = 0
    for pid in pids:
        with open(f"/proc/{pid}/statm") as file:
            pages += int(file.read().split()[1])
    return pages * os.sysconf("SC_PAGESIZE")
