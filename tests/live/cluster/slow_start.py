"""A node that is refused or synchronizing keeps systemd waiting, and reports why."""

import os
import re
import signal
import socket

from _keys import Keys
from _mesh import LIMIT_S, Mesh, check, run_tests, wait_until

EXTEND = "EXTEND_TIMEOUT_USEC=120000000\n"


class Manager:
    """Receives a node's notifications in place of systemd."""

    def __init__(self, mesh: Mesh) -> None:
        path = os.path.join(mesh.folder, "notify")
        self.env = dict(os.environ, NOTIFY_SOCKET=path)
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.sock.settimeout(LIMIT_S)
        self.sock.bind(path)
        self.received = ""

    def expect(self, pattern: str) -> None:
        def is_next() -> bool:
            text = self.sock.recv(1000).decode()
            self.received += text + "\n"
            return re.fullmatch(pattern, text) is not None
        wait_until(is_next, f"the node sends {pattern!r}")

    def expect_extensions(self, status: str) -> None:
        for _ in range(2):
            self.expect(f"{EXTEND}STATUS={status}")
        check("READY=1" not in self.received, "a rolling restart does not go on to the next node")


def a_synchronizing_node_extends_its_start(mesh: Mesh) -> None:
    manager = Manager(mesh)
    patient = "--set", "gossip.suspicion_factor=20", "--set", "gossip.period_ms=10000"
    a = mesh.start("a", *patient)
    b = mesh.start("b", *patient, seeds=[a])
    mesh.wait_agreed(a, b)
    b.signal(signal.SIGSTOP)  # it stays a member, and sends none of its data
    mesh.start("c", *patient, seeds=[a], env=manager.env)
    manager.expect_extensions(r"Synchronizing: \d+ topics and \d+ sessions so far; cannot reach "
                              "the member b")
    b.signal(signal.SIGCONT)
    manager.expect("READY=1\nSTATUS=Ready")


def a_refused_node_extends_its_start(mesh: Mesh) -> None:
    manager, keys = Manager(mesh), Keys(mesh, "a")
    a = keys.start("a")
    mesh.wait_ready(a)
    keys.make("b")
    mesh.start("b", *keys.words("b"), seeds=[a], env=manager.env)
    manager.expect_extensions("Not ready: refused by a seed")
    os.link(keys.public("b"), keys.path("peers", "b.key"))
    a.signal(signal.SIGHUP)
    manager.expect("READY=1\nSTATUS=Ready")


def a_started_node_does_not_postpone_its_watchdog(mesh: Mesh) -> None:
    manager, status = Manager(mesh), "STATUS=Waiting for nodes: 1 of 2 are alive"
    mesh.start("a", "--expect", "2", env=manager.env)
    manager.expect("READY=1\n" + status)
    manager.expect(status)
    check(EXTEND not in manager.received.partition("READY=1")[2], manager.received)


run_tests([a_synchronizing_node_extends_its_start, a_started_node_does_not_postpone_its_watchdog,
           a_refused_node_extends_its_start])  # last, because Keys sets WEFT_KEY
