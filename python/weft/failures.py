"""failures.py - keeps the most informative failure among a client's connection attempts.

If one node rejects the client's key and the next is down, the last failure alone would send the
user looking for a network fault."""

from __future__ import annotations

import enum
import socket

from .link import Unreachable


class Rank(enum.IntEnum):
    """In ascending order of what a failure reveals. All libraries use the same order."""

    SILENT = 0  # nothing answered
    UNRESOLVED = 1  # the name has no address
    ANSWERED = 2  # a node accepted the connection, but opened no session
    REJECTED = 3  # the handshake failed, as with a wrong key or certificate


def _rank_of(why: Exception, was_connected: bool) -> Rank:
    if was_connected:
        return Rank.ANSWERED
    if isinstance(why, Unreachable) and (why.is_broken_off or why.is_rejected):
        return Rank.REJECTED
    return Rank.UNRESOLVED if isinstance(why, socket.gaierror) else Rank.SILENT


class BestFailure:
    """A failure is valid until its server's attempt in the next round."""

    def __init__(self) -> None:
        self.text = ""  # empty: none says more than that nothing answered
        self._rank, self._server, self._round = Rank.SILENT, "", 0

    def note(self, server: str, rounds: int, why: Exception, was_connected: bool) -> None:
        """Keeps this failure, unless a more informative one is still valid."""
        rank = _rank_of(why, was_connected)
        if rank >= self._rank or rounds > self._round + (server != self._server):
            self._rank, self._server, self._round = rank, server, rounds
            self.text = f"{server}: {why}" if rank > Rank.SILENT else ""
