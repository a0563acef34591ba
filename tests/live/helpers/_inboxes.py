"""_inboxes.py - an offline consumer with a large inbox of numbered messages, to which more are
added while nodes join, drain and crash."""

import concurrent.futures
import contextlib
import signal
import threading
import time
from collections.abc import Iterator
from typing import Any

import _mqtt
from _machines import Machines, host_of, metrics
from _mesh import BIN, Failed, Mesh, check, wait_until

SETTINGS = ("sessions.inbox_messages=10000000", "sessions.inbox_bytes=1GiB", "memory.inboxes=4GiB",
            "drain.limit=10m")
BATCH, DIGITS, PATIENCE_S = 500, 8, 600
IDS = [(i + 1).to_bytes(2, "big") for i in range(BATCH)]
PUBACK = b"\x40\x02"
ACKS = b"".join(PUBACK + each for each in IDS)


class Inbox:
    def __init__(self, mesh: Mesh, has_files: bool = False) -> None:
        self.mesh, self.machines, self.has_files = mesh, Machines(mesh), has_files
        self.nodes: list[Any] = []
        self.count, self.slowest_s = 0, 0.0
        self.longest_ms: dict[str, int] = {}  # CPU time of an iteration, by node

    def start(self, index: int, programs: str = BIN) -> Any:
        self.nodes.append(self.machines.start(
            index, *SETTINGS, f"mqtt.host={host_of(index)}", has_files=self.has_files,
            seeds=[node.host for node in self.nodes], programs=programs))
        return self.nodes[-1]

    def publish(self, writer: _mqtt.Client, count: int, size: int) -> None:
        """Packs and checks a batch as bytes, because the client is too slow for millions."""
        head = _mqtt.publish_packet(_mqtt.V3, "data", bytes(size), 1)[:-size - 2]
        writer.send(b"".join([head + IDS[i] + (b"%d" % (self.count + i)).ljust(size)
                              for i in range(count)]))
        check(writer.read(4 * count) == ACKS[:4 * count], "every message is acknowledged")
        self.count += count

    def fill(self, node: Any, count: int, size: int) -> None:
        self.mesh.wait_agreed(*self.nodes)
        consumer = _mqtt.connect(node, "consumer", persistent=True)
        consumer.subscribe("data", 1)
        consumer.disconnect()
        writer = _mqtt.connect(node, version=_mqtt.V3)
        while self.count < count:
            self.publish(writer, min(BATCH, count - self.count), size)
        writer.disconnect()

    @contextlib.contextmanager
    def growing(self, node: Any, per_s: int) -> Iterator[None]:
        """Keeps publishing, and fails unless every message is acknowledged."""
        def run() -> None:
            while not is_over.wait(0.1):
                began = time.monotonic()
                self.publish(writer, per_s // 10, DIGITS)
                self.slowest_s = max(self.slowest_s, time.monotonic() - began)

        is_over, writer = threading.Event(), _mqtt.connect(node, version=_mqtt.V3)
        self.slowest_s = 0
        with concurrent.futures.ThreadPoolExecutor() as pool:
            done = pool.submit(run)
            try:
                yield
            finally:
                is_over.set()
            done.result()
        writer.disconnect()

    def sample(self) -> None:
        time.sleep(0.1)
        for node in self.nodes:
            with contextlib.suppress(OSError):  # it may be stopping
                self.longest_ms[node.name] = round(
                    1000 * metrics(node)["weft_loop_turn_longest_cpu_seconds"])

    def wait_replicated(self) -> None:
        def is_replicated() -> bool:
            self.sample()
            return all(metrics(node)["weft_sessions_unreplicated"] == 0 for node in self.nodes)

        wait_until(is_replicated, "the inbox has a replica", PATIENCE_S)
        self.mesh.wait_agreed(*self.nodes)

    def host(self) -> Any:
        return next(node for node in self.nodes if self.mesh.counters(node)["sessions_offline"])

    def crash(self, node: Any) -> None:
        self.sample()
        node.kill()
        self.nodes.remove(node)
        wait_until(lambda: any(self.mesh.counters(other)["sessions_offline"]
                               for other in self.nodes), "the session is adopted")

    def drain(self, node: Any) -> None:
        def has_stopped() -> bool:
            self.sample()
            return node.process.poll() is not None

        node.signal(signal.SIGTERM)
        wait_until(has_stopped, f"{node.name} drains", PATIENCE_S)
        check(node.wait_exit() == 0, f"{node.name} leaves nothing behind")
        self.nodes.remove(node)

    def verify(self, node: Any) -> None:
        consumer = _mqtt.connect(node, "consumer", _mqtt.V3, persistent=True)
        check(consumer.connack.is_present, "the session is resumed")
        acks = bytearray()

        def read(count: int) -> bytes:
            if len(consumer.buffer) < count:
                consumer.send(bytes(acks))
                acks.clear()
            return consumer.read(count)

        for number in range(self.count):
            head = read(2)
            while head[-1] & 128:
                head += read(1)
            body = read(head[1] if len(head) == 2 else _mqtt.Reader(head[1:]).value("varint"))
            if int(body[8:8 + DIGITS]) != number:  # after the topic and the identifier
                raise Failed(f"message {number} is next, not {body[:20]!r}")
            acks.extend(PUBACK + body[6:8])
        self.sample()


def crash_and_drain(mesh: Mesh, count: int, has_files: bool) -> Inbox:
    """The host crashes and returns. Then the adopter drains, and its successor crashes."""
    inbox = Inbox(mesh, has_files)
    first = [inbox.start(index) for index in range(3)][0]
    inbox.fill(first, count, 100)
    for fault in inbox.crash, inbox.drain:
        host, began = inbox.host(), time.monotonic()
        with inbox.growing(next(node for node in inbox.nodes if node is not host), 2000):
            fault(host)
            inbox.wait_replicated()
        print(f"  {fault.__name__}: replicated after {time.monotonic() - began:.1f} s, slowest "
              f"publish {inbox.slowest_s:.1f} s, longest iterations {inbox.longest_ms}", flush=True)
        if host is first:
            inbox.start(0)
            inbox.wait_replicated()
    inbox.crash(inbox.host())
    inbox.verify(inbox.nodes[0])
    print(f"  {inbox.count} messages in order, longest iterations {inbox.longest_ms}", flush=True)
    return inbox
