"""_clock.py - an event loop with a virtual clock, for tests that use no sockets and no threads.

The clock jumps to the next timer whenever nothing is ready to run. Timers therefore fire in the
order of their deadlines however busy the machine is, and waiting takes no real time. The client's
random pauses are seeded as well, so every run of a test is the same."""

import asyncio
import random
import selectors
import socket
import unittest
from unittest import mock

ITERATION_S = 1e-6  # so that a timer that re-arms itself for a rounding error makes progress


class _Clock(selectors.SelectSelector):
    """Advances `now` instead of blocking."""

    now = 1000.0
    turns = 0

    def select(self, timeout=None):
        assert timeout is not None, "deadlock: nothing is ready, and no timer is set"
        self.now += timeout + ITERATION_S
        self.turns += 1
        return []


class _Loop(asyncio.SelectorEventLoop):
    def __init__(self):
        self.clock = _Clock()
        super().__init__(self.clock)

    def time(self):
        return self.clock.now

    async def getaddrinfo(self, host, port, **options):
        """Resolves numeric hosts without a thread, which the clock would not wait for."""
        return socket.getaddrinfo(host, port, **options, flags=socket.AI_NUMERICHOST)


class VirtualTimeTest(unittest.IsolatedAsyncioTestCase):
    """Runs each test in a loop with a virtual clock."""

    def run(self, result=None):
        random.seed(self._testMethodName)
        with mock.patch("asyncio.events.new_event_loop", _Loop):
            return super().run(result)
