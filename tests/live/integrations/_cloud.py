"""_cloud.py - mocks of cloud brokers that limit the bridge."""

import contextlib
import io
import socket
import time
from typing import Any, Optional

from _bridge import start_bridge
from _mesh import LIMIT_S, Mesh, Node, Process, check, wait_until
from _mqtt import (CONNACK, CONNECT, DISCONNECT, PINGREQ, PINGRESP, PUBACK, PUBLISH, V3, V5, Reader,
                   ack_packet, cluster, connect, decode, encode_properties, packet, settings)
from _proxy import start_thread

RATE = 100  # per second, and at once


class Cloud:
    """A broker without subscriptions. `announced` are the properties of its CONNACK.

    excess: what happens above RATE. "discard" is AWS IoT Core's silence in MQTT 3.1.1, "refuse" is
    EMQX's PUBACK 0x97, and "disconnect" sends DISCONNECT 0x96. None lifts the limit."""

    def __init__(self, excess: Optional[str] = None, bytes_per_s: float = float("inf"),
                 **announced: int) -> None:
        self.excess, self.bytes_per_s, self.announced = excess, bytes_per_s, announced
        self.version = V3 if excess == "discard" else V5
        self.accepted: list[tuple[str, bytes, int]] = []  # with the flags of PUBLISH
        self.keepalives: list[int] = []  # of each connection
        self.credit, self.credit_at, self.throttled = float(RATE), time.monotonic(), 0
        self.must_throttle = False  # refills the credit only after it has run out once
        self.is_frozen = self.cuts_next_publish = False
        self.listener = socket.create_server(("127.0.0.1", 0))
        start_thread(self.accept)

    def accept(self) -> None:
        while True:
            start_thread(self.serve, self.listener.accept()[0])

    def serve(self, sock: socket.socket) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with sock, sock.makefile("rb") as stream, contextlib.suppress(OSError, IndexError):
            while True:
                first, body = self.read(stream)
                if self.cuts_next_publish and first >> 4 == PUBLISH:
                    self.cuts_next_publish = False
                    return
                answer = b"" if self.is_frozen else self.answer(first, body)
                sock.sendall(answer)
                if answer and answer[0] >> 4 == DISCONNECT:
                    stream.read()  # closing with unread data would reset the connection

    def read(self, stream: io.BufferedIOBase) -> tuple[int, bytes]:
        """Raises IndexError at the end of the connection."""
        first, length = stream.read(1)[0], stream.read(1)
        while length[-1] & 128:
            length += bytes([stream.read(1)[0]])
        size = Reader(length).value("varint")
        time.sleep(size / self.bytes_per_s)
        body = stream.read(size)
        if len(body) < size:
            raise IndexError
        return first, body

    def admits(self) -> bool:
        now = time.monotonic()
        if self.throttled or not self.must_throttle:
            self.credit = min(RATE, self.credit + (now - self.credit_at) * RATE)
        self.credit_at = now
        if self.excess and self.credit < 1:
            self.throttled += 1
            return False
        self.credit -= 1
        return True

    def answer(self, first: int, body: bytes) -> bytes:
        if first >> 4 == CONNECT:
            self.keepalives.append(int.from_bytes(body[8:10], "big"))
            return packet(CONNACK, b"\0\0" + encode_properties(self.version, self.announced))
        if first >> 4 != PUBLISH:
            return packet(PINGRESP) if first >> 4 == PINGREQ else b""
        got = decode(self.version, first, body)
        if not self.admits():
            return (ack_packet(PUBACK, got.id, 0x97) if self.excess == "refuse" else
                    packet(DISCONNECT, b"\x96\0") if self.excess == "disconnect" else b"")
        self.accepted.append((got.topic, got.payload, first & 15))
        return ack_packet(PUBACK, got.id) if got.qos else b""


def start_copy(mesh: Mesh, node: Node, name: str, cloud: Cloud,
               rate: Optional[int] = None) -> Process:
    """Starts a bridge that forwards NAME/# unchanged."""
    remote: dict[str, Any] = {"urls": [f"mqtt://127.0.0.1:{cloud.listener.getsockname()[1]}"],
                              "version": "5" if cloud.version == V5 else "3.1.1"}
    rules: dict[str, Any] = {"out": [{"topic": f"{name}/#"}], "in": []}
    return start_bridge(mesh, [node], name, name=name, **rules,
                        remote=remote | ({"rate": rate} if rate else {}))


def expect_backlogs(mesh: Mesh, topics: int, count: int, rates: list[Optional[int]]) -> None:
    """Sends `count` retained messages at once to each kind of broker, with each rate setting."""
    node, = cluster(mesh, 1, *settings("sessions.inbox_messages=100000"))
    trials = {f"{excess}-{rate}": (Cloud(excess, receive_max=32), rate)
              for excess in ("discard", "refuse", "disconnect") for rate in rates}
    for bridge in [start_copy(mesh, node, name, *trial) for name, trial in trials.items()]:
        bridge.wait_log("forwarding;")
    started, sent = time.monotonic(), {}
    for name, (cloud, rate) in trials.items():
        cloud.must_throttle = rate is None  # even if the machine is too busy to reach the limit
        sent[name] = [(f"{name}/{number % topics}", b"r%d" % number) for number in range(count)]
        connect(node).publish_many(sent[name], retain=True)

    def is_complete(name: str) -> bool:
        cloud, _ = trials[name]
        if len(cloud.accepted) < count:
            return False
        got = [(topic, payload) for topic, payload, flags in cloud.accepted[:] if flags & 1]
        if set(got) != set(sent[name]) or dict(got) != dict(sent[name]):
            return False
        print(f"  {name}: complete after {time.monotonic() - started:.0f} s, with "
              f"{len(got) - count} repeats and {cloud.throttled} throttled", flush=True)
        return True

    def are_complete() -> bool:
        pending[:] = [name for name in pending if not is_complete(name)]
        return not pending

    pending = list(trials)
    wait_until(are_complete, "all messages arrive, and each topic has its latest value",
               LIMIT_S + 3 * count / RATE)
    with open(f"{mesh.folder}/refused.jsonl") as refused:
        check(not refused.read(), "nothing is set aside")
