"""ownership.py - decides which process keeps the connections of an event loop after os.fork().

If both processes used the sockets, each could read the other's responses. The first one to run
the loop again keeps them, which lets a program connect and then daemonize. They stay with the
parent if the loop is running, or if it has a ZeroMQ connection, whose threads do not survive a
fork. In every other process the clients close without any I/O.

While a child has a copy of a socket, the node does not notice that the parent has died. So each
child replaces its copies with an unconnected socket. If it may still become the owner, the sockets
wait in a Unix socket, the escrow, and the owner takes them out."""

from __future__ import annotations

import asyncio
import contextlib
import io
import os
import socket
import struct
import weakref
from typing import Protocol

BATCH_MAX = 253  # the kernel's limit of descriptors in one message
_NUMBER = struct.Struct("i")

Identity = tuple[int, int]  # of an open file


def identify(descriptor: int) -> Identity | None:
    try:
        status = os.fstat(descriptor)
    except OSError:
        return None
    return status.st_dev, status.st_ino


class Resource(Protocol):
    """A link or a session."""

    is_transferable: bool  # it can continue in a child

    def abandon(self) -> None:
        """Leaves it to another process."""


class Ownership:
    """The links and sessions of one event loop."""

    def __init__(self) -> None:
        self.resources: weakref.WeakValueDictionary[int, Resource] = weakref.WeakValueDictionary()
        self._token: io.FileIO | None = None  # a pipe with one byte, whose reader is the owner
        self._escrow: socket.socket | None = None  # while there is a token
        # TCP connections by descriptor. They are closed without notice, so the identity is checked.
        self.sockets: dict[int, Identity | None] = {}
        self._replaced: set[int] = set()  # descriptors whose sockets are only in the escrow

    def _all(self) -> list[Resource]:
        """Returns a snapshot, because the loop may be running in another thread."""
        return [each for ref in self.resources.valuerefs() if (each := ref()) is not None]

    def _open_descriptors(self) -> list[int]:
        return [descriptor for descriptor, identity in self.sockets.copy().items()
                if identity and identify(descriptor) == identity]

    def claim(self) -> None:
        """Decides the owner, if a fork has left that open."""
        if self._token is not None and self._escrow is not None:
            with self._token as token, self._escrow as escrow:
                self._token = self._escrow = None
                if token.read(1):
                    self._withdraw_sockets(escrow)
                else:
                    self._abandon()
                self._replaced.clear()

    def _withdraw_sockets(self, escrow: socket.socket) -> None:
        """Empties the escrow for all processes, and restores the sockets that this one lacks."""
        with contextlib.suppress(OSError):  # it is empty
            while (batch := socket.recv_fds(escrow, _NUMBER.size * BATCH_MAX, BATCH_MAX))[0]:
                for (descriptor,), received in zip(_NUMBER.iter_unpack(batch[0]), batch[1]):
                    if descriptor in self._replaced:
                        os.dup2(received, descriptor, inheritable=False)
                    os.close(received)

    def _deposit_sockets(self) -> socket.socket:
        """Returns a new escrow. Each message has the numbers of the descriptors that it carries."""
        descriptors = self._open_descriptors()
        escrow, writer = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        with writer, contextlib.ExitStack() as on_error:
            on_error.enter_context(escrow)
            escrow.setblocking(False)
            writer.setblocking(False)
            for at in range(0, len(descriptors), BATCH_MAX):
                batch = descriptors[at:at + BATCH_MAX]
                socket.send_fds(writer, [b"".join(map(_NUMBER.pack, batch))], batch)
            on_error.pop_all()
        return escrow

    def _abandon(self) -> None:
        for resource in self._all():
            resource.abandon()
        self.resources.clear()

    def before_fork(self, loop: asyncio.AbstractEventLoop) -> None:
        resources = self._all()
        if (self._token is None and not loop.is_running() and not loop.is_closed() and resources
                and all(each.is_transferable for each in resources)):
            reader, writer = os.pipe()
            os.write(writer, b"1")
            os.close(writer)
            token = io.FileIO(reader)
            weakref.finalize(self, token.close)  # the loop may never run again
            self._token, self._escrow = token, self._deposit_sockets()
            weakref.finalize(self, self._escrow.close)
            loop.call_soon_threadsafe(self.claim)  # runs before the loop reads any socket

    def after_fork_in_child(self) -> None:
        # The numbers stay in use, because their owners may still close them.
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as unconnected:
            for descriptor in self._open_descriptors():
                os.dup2(unconnected.fileno(), descriptor, inheritable=False)
                if self._token is not None:
                    self._replaced.add(descriptor)
        if self._token is None:
            self._abandon()


_LOOPS: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Ownership]
_LOOPS = weakref.WeakKeyDictionary()


def register(resource: Resource) -> Ownership:
    """Adds a resource to the running loop's, without keeping it alive."""
    ownership = _LOOPS.setdefault(asyncio.get_running_loop(), Ownership())
    ownership.claim()
    ownership.resources[id(resource)] = resource
    return ownership


def _before_fork() -> None:
    for ref in _LOOPS.keyrefs():
        if (loop := ref()) is not None:
            with contextlib.suppress(OSError):  # without descriptors, the parent remains the owner
                _LOOPS[loop].before_fork(loop)


def _after_fork_in_child() -> None:
    for ownership in list(_LOOPS.values()):
        ownership.after_fork_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_child=_after_fork_in_child)
