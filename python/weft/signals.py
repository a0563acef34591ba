"""signals.py - lets all clients that serve in the main thread stop at SIGTERM or SIGINT."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

_waiting: dict[object, Callable[[], object]] = {}
_replaced: dict[int, Any] = {}  # the program's own handlers, by signal


def _restore() -> None:
    while _replaced:
        number, handler = _replaced.popitem()
        if signal.getsignal(number) is _stop_all:
            signal.signal(number, handler)


def _stop_all(*_: object) -> None:
    _restore()  # a second signal has its usual effect, which ends a shutdown that hangs
    for stop in list(_waiting.values()):
        stop()


@contextmanager
def on_stop_signal(stop: Callable[[], object]) -> Iterator[None]:
    """Calls stop() from a signal handler, at the first SIGTERM or SIGINT within the block. It does
    nothing in other threads, which cannot receive signals, and leaves an ignored signal ignored."""
    key = object()
    try:
        for number in signal.SIGINT, signal.SIGTERM:
            if threading.current_thread() is threading.main_thread():
                _waiting[key] = stop
                if signal.getsignal(number) not in (_stop_all, signal.SIG_IGN, None):
                    _replaced[number] = signal.signal(number, _stop_all)
        yield
    finally:
        if _waiting.pop(key, None) and not _waiting:
            _restore()


def _forget_in_child() -> None:
    """A process that a handler forks, as for a pool, must still end at SIGTERM."""
    _waiting.clear()
    _restore()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_in_child)
