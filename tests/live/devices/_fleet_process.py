"""Minimal MQTT 5 devices that answer requests, of which one process can run 10,000.

The payload of a request is its number, and an answer adds the device's name. Every second device
has a persistent session. A device that loses its connection dials a node that is still in service.
"""

from __future__ import annotations

import collections
import contextlib
import gc
import multiprocessing
import os
import select
import socket
import time
from multiprocessing.connection import Connection
from typing import Any

import _mqtt
from _mqtt import V5

PATH = "commands/report"
NODES = 3
RETRY_S = 0.05
LOGINS_MAX = 100  # at a time, so that no listen queue overflows
SUBSCRIBE = _mqtt.subscribe_packet(V5, [("commands/#", 1)])


def name_of(index: int) -> str:
    return f"device{index}"


def is_durable(index: int) -> bool:
    return index % 2 == 1


def first_node(index: int) -> int:
    return index % NODES


def parse_request(body: bytes) -> tuple[bytes, bytes, bytes]:
    """Returns the encoded Response Topic, the Correlation Data property, and the payload. It is
    several times as fast as _mqtt.decode, and requires every length to fit into one byte."""
    at = body[1] + 3
    end, found = at + body[at - 1], {}
    while at < end:
        name, kind = _mqtt.NAMES[body[at]]
        size = 2 if kind in ("B", "varint") else 5 if kind == "I" else 3 + body[at + 2]
        if kind == "pair":
            size += 2 + body[at + size + 1]
        found[name] = body[at:at + size]
        at += size
    return found["response_topic"][1:], found["correlation"], body[end:]


class Device:
    """One connection of a device."""

    def __init__(self, fleet: Devices, index: int, port: int) -> None:
        self.fleet, self.index, self.port = fleet, index, port
        self.name, self.input, self.answers = name_of(index).encode(), b"", 0
        self.qos = index // 2 % 2
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.send(_mqtt.connect_packet(V5, self.name, clean=not is_durable(index),
                                       session_expiry=_mqtt.HOUR_S * is_durable(index)))

    def send(self, data: bytes) -> None:
        with contextlib.suppress(OSError):  # the next read ends the connection
            self.socket.sendall(data)

    def read(self) -> bool:
        """Handles the available packets. Returns False at the end of the connection."""
        try:
            more = self.socket.recv(1 << 16)
        except ConnectionError:
            return False
        data = self.input + more
        while len(data) > 2:
            start, size = (2, data[1]) if data[1] < 128 else (3, data[1] & 127 | data[2] << 7)
            if len(data) < start + size:
                break
            if not self.handle(data[0] >> 4, data[start:start + size]):
                return False
            data = data[start + size:]
        self.input = data
        return bool(more)

    def handle(self, kind: int, body: bytes) -> bool:
        if kind == _mqtt.PUBLISH:
            topic, correlation, number = parse_request(body)
            self.answers += 1
            self.fleet.on_request(self, int(number), _mqtt.packet(_mqtt.PUBLISH, b"".join((
                topic, self.answers.to_bytes(2, "big") * self.qos, bytes([len(correlation)]),
                correlation, number, b" ", self.name)), self.qos << 1))
        elif kind == _mqtt.CONNACK and body[:2] == b"\0\0":
            self.send(SUBSCRIBE)
        elif (kind == _mqtt.CONNACK and body[0]) or (kind == _mqtt.SUBACK and body[-1] < 0x80):
            self.fleet.ready.add(self)
        else:
            return kind == _mqtt.PUBACK
        return True


class Devices:
    """The process. Remote calls the methods below `run`."""

    def __init__(self, count: int, ports: list[int]) -> None:
        self.ports, self.epoll = ports, select.epoll()
        self.waiting = collections.deque((0.0, index) for index in range(count))
        self.connections: dict[int, Device] = {}
        self.ready: set[Device] = set()
        self.received: dict[int, list[int]] = collections.defaultdict(list)
        self.silent: set[int] = set()
        self.withheld: list[tuple[Device, bytes]] = []
        self.fault_port = self.fault_pid = self.fault_signal = self.fault_countdown = 0

    def on_request(self, device: Device, number: int, answer: bytes) -> None:
        self.received[number].append(device.index)
        if device.port == self.fault_port:
            self.fault_countdown -= 1
            if self.fault_countdown == 0:
                self.ports.remove(self.fault_port)
                os.kill(self.fault_pid, self.fault_signal)
        if device.index in self.silent:
            self.withheld.append((device, answer))
        else:
            device.send(answer)

    def dial(self) -> None:
        while self.waiting and self.waiting[0][0] <= time.monotonic() and \
                len(self.connections) - len(self.ready) < LOGINS_MAX:
            due, index = self.waiting.popleft()
            turn = index // 12 if due else first_node(index)  # each node gets every kind
            device = Device(self, index, self.ports[turn % len(self.ports)])
            self.connections[device.socket.fileno()] = device
            self.epoll.register(device.socket, select.EPOLLIN)

    def run(self, pipe: Connection) -> None:
        gc.disable()
        self.epoll.register(pipe, select.EPOLLIN)
        while True:
            self.dial()
            for descriptor, _ in self.epoll.poll(RETRY_S):
                if (device := self.connections.get(descriptor)) is None:
                    method, arguments = pipe.recv()
                    pipe.send(getattr(self, method)(*arguments))
                elif not device.read():
                    self.connections.pop(descriptor).socket.close()
                    self.ready.discard(device)
                    self.waiting.append((time.monotonic() + RETRY_S, device.index))

    def count_ready(self) -> int:
        return sum(device.port in self.ports for device in self.ready)

    def recipients(self, number: int) -> list[int]:
        return self.received[number]

    def cpu_s(self) -> float:
        return time.process_time()

    def silence(self, indexes: set[int]) -> None:
        """Lets exactly these devices withhold their answers, and sends those withheld so far."""
        for device, answer in self.withheld:
            device.send(answer)
        self.silent, self.withheld = indexes, []

    def plan_fault(self, port: int, pid: int, signal: int, countdown: int) -> None:
        """Signals a node when it has delivered so many requests, before the last is answered."""
        self.fault_port, self.fault_pid = port, pid
        self.fault_signal, self.fault_countdown = signal, countdown


class Remote:
    """Starts the process, and calls its methods by name."""

    def __init__(self, count: int, ports: list[int]) -> None:
        def main() -> None:
            self.pipe.close()  # so that it ends with the test
            Devices(count, ports).run(far)

        self.pipe, far = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=main)
        self.process.start()
        far.close()

    def call(self, method: str, *arguments: Any) -> Any:
        self.pipe.send((method, arguments))
        return self.pipe.recv()

    def close(self) -> None:
        self.process.kill()
        self.process.join()
