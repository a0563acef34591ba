"""silence.py - decides when a node that says nothing is asked whether it lives, and when it is
given up.

    heard -> silent for `patience` -> PING -> half as long again -> given up

Bytes that still move are a sign of life: a large frame takes long over a slow network. If this
process itself stood still, what the node said may not have been read yet, so it is asked again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from .channel import Channel
from .numbers import Kind
from .servers import Servers

# Other nodes hold a node dead 2 s after it fell silent. The client needs half as long again to be
# sure, and has 2.5 s left to open its session elsewhere within 10 s.
SILENCE_S = 5.0
SILENCE_ALONE_S = 60.0  # there is nowhere to go
ASLEEP_S = 3.0  # a timer that is so late: the process stood still


class Silence:
    """Watches the node that a session is at. Calls given_up(why) once if it stays silent.
    patience: seconds, as the program wants it; 0: by what other servers there are"""

    def __init__(self, patience: float, servers: Servers, given_up: Callable[[str], None]) -> None:
        self._patience, self._servers, self._given_up = patience, servers, given_up
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._is_asked = False

    def interval(self) -> float:
        """Returns the seconds of silence after which the node gets a PING."""
        return self._patience or (SILENCE_S if self._servers.has_others() else SILENCE_ALONE_S)

    def begin(self, channel: Channel) -> None:
        """Watches the node at the other end of the channel."""
        self.stop()
        self._is_asked = False
        self._look(channel, self._loop.time())

    def stop(self) -> None:
        """Watches no node."""
        if self._timer is not None:
            self._timer.cancel()

    def _wait(self, channel: Channel, seconds: float) -> None:
        self._timer = self._loop.call_later(seconds, self._look, channel,
                                            self._loop.time() + seconds)

    def _look(self, channel: Channel, due: float) -> None:
        """Looks at a channel. due: when it was to do so"""
        now = self._loop.time()
        silent, was_asleep = now - channel.heard, now - due > ASLEEP_S
        patience = self.interval()
        if silent < patience:
            self._is_asked = False
            self._wait(channel, patience - silent)
        elif not self._is_asked or was_asleep:
            self._is_asked = True
            channel.has_moved()  # from here on
            channel.tell(Kind.PING, correlation=1)
            self._wait(channel, patience / 2)
        elif channel.has_moved():
            self._wait(channel, patience / 2)
        else:
            self._given_up(f"{channel.node} has sent nothing for {silent:.0f} s")
