"""_renewal.py - an authentication handler, and clients that renew their logins or not. They say the
messages by hand, in one thread."""

import contextlib
import os
import sys
import threading
import time

from _mesh import LIMIT_S, SOURCE, check

sys.path.insert(0, os.path.join(SOURCE, "examples"))
import client as wire  # noqa: E402

RENEW, AUTHENTICATE, DECISION, REAUTHENTICATE = 13, 28, 29, 30
ALLOW = 1


class Keeper(wire.Client):
    """An authentication handler. It lets everybody in, for lasts_ms."""

    def __init__(self, node, lasts_ms):
        self.lasts_ms = lasts_ms
        self.asked = []  # (session, credentials)
        super().__init__(node.clients)
        kind, fields, _ = self.call(wire.REGISTER, {1: 2, 2: "corp"})
        check(kind == wire.DONE, f"registered: {fields}")

    def receive(self, kind, fields, body, correlation):
        if kind != AUTHENTICATE:
            super().receive(kind, fields, body, correlation)
            return
        self.asked.append((fields.get(5), fields.get(3, b"").decode()))
        self.send(DECISION, {1: ALLOW, 2: self.lasts_ms + 1}, b"", correlation)


class User(wire.Client):
    """A client that renews its login, or not. Each time it has new credentials."""

    def __init__(self, node, keeper, renews):
        self.keeper, self.renews, self.tokens, self.said_goodbye = keeper, renews, 0, False
        super().__init__(node.clients)

    def fresh(self):
        self.tokens += 1
        return f"token-{self.tokens}"

    def call(self, kind, fields, body=b"", timeout=10.0):
        """The node asks the keeper, which lives in the same thread."""
        if kind == wire.HELLO:
            fields.update({6: "ada", 7: self.fresh()})
        self.last += 1
        self.waiting[self.last] = None
        self.send(kind, fields, body, self.last, wire.WANTS_ANSWER)
        end = time.monotonic() + timeout
        while self.waiting[self.last] is None and time.monotonic() < end:
            if self.is_lost and kind == wire.HELLO:
                break
            self.keeper.progress(0.01)
            if not self.is_lost:
                self.progress(0.01)
        answer = self.waiting.pop(self.last)
        if answer is None:
            raise TimeoutError("no answer")
        return answer

    def receive(self, kind, fields, body, correlation):
        self.said_goodbye |= kind == wire.GOODBYE
        if kind == RENEW and self.renews:
            self.send(REAUTHENTICATE, {1: "ada", 2: self.fresh(), 3: 1}, b"", 0, 0)
        super().receive(kind, fields, body, correlation)


def go_on(clients, until, claim):
    """Lets them work until that is so."""
    end = time.monotonic() + LIMIT_S
    while not until():
        check(time.monotonic() < end, claim)
        for client in clients:
            client.progress(0.02)


@contextlib.contextmanager
def keeping(keeper):
    """Lets the handler work in a thread, for clients that are other programs."""
    is_over = threading.Event()

    def serve():
        while not is_over.is_set():
            keeper.progress(0.05)
    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield keeper
    finally:
        is_over.set()
        thread.join()
