"""A fleet reconnects through handlers that decide far fewer logins per second than it attempts."""

import collections
import contextlib
import heapq
import os
import random
import resource
import select
import socket
import sys
import time

import _mqtt
from _mesh import Mesh, Node, check, goal, run_tests, sized

DEVICES, PER_SECOND = sized(1500, 10_000), sized(150, 500)
ARRIVAL_S = 3  # in which all devices make their first attempt
LIMIT_S = sized(120, 300)
ACCEPTED, FINAL = b"\0", {b"\4", b"\5"}
BACKEND = os.path.join(os.path.dirname(__file__), "_slow_backend.py")


def connect(node: Node, number: int) -> socket.socket:
    device = socket.socket()
    device.bind((f"127.1.{number // 250}.{1 + number % 250}", 0))
    device.connect(node.mqtt)
    device.send(_mqtt.connect_packet(_mqtt.V3, f"d{number}", user=f"d{number}", password="secret"))
    return device


def log_in_fleet(nodes: list[Node], online: contextlib.ExitStack) -> collections.Counter[bytes]:
    """Retries after 1 to 2 s until all are in, and counts the return codes. This uses epoll,
    because asyncio would need more CPU than the nodes."""
    began = time.monotonic()
    due = [(began + ARRIVAL_S * number / DEVICES, number) for number in range(DEVICES)]
    waiting: dict[int, tuple[socket.socket, int]] = {}
    codes: collections.Counter[bytes] = collections.Counter()
    poller = online.enter_context(select.epoll())
    while due or waiting:
        now = time.monotonic()
        check(now - began < LIMIT_S, f"all devices get in: {codes}")
        while due and due[0][0] <= now:
            number = heapq.heappop(due)[1]
            device = connect(nodes[number % len(nodes)], number)
            waiting[device.fileno()] = device, number
            poller.register(device, select.EPOLLIN | select.EPOLLONESHOT)
        for descriptor, _ in poller.poll(0.01):
            device, number = waiting.pop(descriptor)
            code = b""
            with contextlib.suppress(ConnectionError):
                code = device.recv(4)[3:]
            codes[code] += 1
            if code == ACCEPTED:
                online.enter_context(device)
            else:
                device.close()
                heapq.heappush(due, (time.monotonic() + random.uniform(1, 2), number))
    return codes


def run_storm(mesh: Mesh, rates: list[float], what: str) -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    nodes = _mqtt.cluster(mesh, 3, *_mqtt.settings("auth.chain=anonymous,handler:fleet",
                                                   'permissions={"*": ["*"]}'))
    for number, rate in enumerate(rates):
        words = [sys.executable, "-B", BACKEND, nodes[number].clients, str(rate)]
        mesh.run(f"handler{number}", words).wait_log("serving")
    with contextlib.ExitStack() as online:
        began = time.monotonic()
        codes = log_in_fleet(nodes, online)
        goal(f"{DEVICES} devices get in at {PER_SECOND} logins/s, {what}",
             time.monotonic() - began, "s", at_most=1.5 * DEVICES / PER_SECOND)
        total: collections.Counter[str] = collections.Counter()
        for node in nodes:
            total.update(mesh.counters(node))
    print(f"  {sum(codes.values())} attempts, {total['logins_shed']} shed, "
          f"{total['authenticators_silent']} timed out; the nodes used {total['cpu_ms']} ms of CPU")
    check(not FINAL & set(codes), f"no denial is final: {codes}")
    check(total["logins_shed"] > 0, "the handlers were overloaded")


def a_fleet_gets_in(mesh: Mesh) -> None:
    run_storm(mesh, [PER_SECOND / 2] * 2, "two handlers")


def a_fleet_gets_in_beside_a_broken_handler(mesh: Mesh) -> None:
    run_storm(mesh, [PER_SECOND / 2] * 2 + [0], "a third handler broken")


run_tests([a_fleet_gets_in, a_fleet_gets_in_beside_a_broken_handler])
