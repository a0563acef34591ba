"""background.py - the threads behind SyncClient.

    the program's threads --run()--> the loop's thread --Worker.run()--> callback threads

1. All clients of a process share one event loop, and only its thread touches their state. No lock
   exists that a fork, a signal handler or the garbage collector could find held.
2. The loop starts at its first use in each process. A child keeps its parent's loop, but never runs
   or frees it, because its finalizers would use the parent's descriptors.
3. The program's code never blocks the loop, so callbacks can call their client.
4. Under gevent, these threads are still native. In a greenlet, the loop would appear to be running
   in all others, where Django then refuses to query its database."""

from __future__ import annotations

import asyncio
import atexit
import importlib
import inspect
import os
import selectors
import socket
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from contextlib import suppress
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import Any, TypeVar

from .callbacks import LOG
from .errors import Error
from .numbers import Code

Result = TypeVar("Result")
Work = Callable[[], Coroutine[Any, Any, Result]]

SimpleQueue = importlib.import_module("_queue").SimpleQueue  # gevent replaces that of `queue`

IDLE_WORKERS_MAX = 16  # further threads end with their callback

_loops: dict[int, Background] = {}  # by process ID
_inherited: list[Background] = []  # of this process's ancestors
_native_threads: set[int] = set()  # those that were started beside gevent
_END = object()

# Whose callback is running: the `owner` that in_thread() was given.
CALLER: ContextVar[object] = ContextVar("weft_caller", default=None)


def _gevent() -> Any:
    """Returns that package, if it has patched the standard library."""
    monkey = sys.modules.get("gevent.monkey")
    return sys.modules["gevent"] if monkey is not None and monkey.is_anything_patched() else None


def _start_thread(name: str, function: Callable[[], None]) -> None:
    def run_beside_gevent() -> None:
        _native_threads.add(threading.get_native_id())
        try:
            function()
        finally:
            _native_threads.discard(threading.get_native_id())

    if gevent := _gevent():
        gevent.monkey.get_original("_thread", "start_new_thread")(run_beside_gevent, ())
    else:
        threading.Thread(target=function, name=name, daemon=True).start()


def _wait(begin: Callable[[Callable[[Any], object]], object]) -> Any:
    """Calls begin(wake), and returns what another thread passes to wake(). Under gevent, the
    caller's other greenlets run meanwhile."""
    gevent = _gevent()
    if gevent is None or threading.get_native_id() in _native_threads:
        results = SimpleQueue()
        begin(results.put)
        return results.get()
    hub = gevent.get_hub()
    waiter = gevent.hub.Waiter(hub)
    with hub.loop.async_() as keepalive:  # a hub without a watcher would report a deadlock
        keepalive.start(lambda: None)
        try:
            begin(partial(hub.loop.run_callback_threadsafe, waiter.switch))
            return waiter.get()
        finally:
            keepalive.stop()


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Returns the event loop in which the caller runs, if any."""
    return asyncio._get_running_loop()


class Background(asyncio.SelectorEventLoop):
    """The event loop of a process's synchronous clients."""

    def __init__(self) -> None:
        super().__init__(selectors.PollSelector())  # a child would share an epoll instance
        self.pid = os.getpid()
        self.idle_workers: list[Worker] = []
        self.at_exit: set[Work[object]] = set()  # closes the open clients
        self._submitted: set[asyncio.Task[Any]] = set()  # asyncio itself may drop a task

    def run(self, work: Work[Result]) -> Result:
        """Awaits work() in the loop, in a copy of the caller's context, and returns its result. An
        exception in the waiting thread, such as KeyboardInterrupt, cancels it."""
        __tracebackhide__ = True  # for pytest
        if self.pid != os.getpid():
            raise Error(Code.SESSION_CLOSED, "it belongs to the parent process since fork()",
                        is_sent=False)
        if running_loop() is self:
            raise Error(Code.INVALID_ARGUMENT, "an async callback or hook can't call a SyncClient, "
                        "because it would block the client's own event loop; use a plain function")
        if sys.is_finalizing():  # the loop's thread does not run any more
            raise Error(Code.SESSION_CLOSED, "the interpreter is exiting", is_sent=False)
        tasks: list[asyncio.Task[Result]] = []

        def begin(wake: Callable[[Any], object]) -> None:
            tasks.append(self._start(work))
            tasks[0].add_done_callback(wake)

        def cancel() -> None:
            for task in tasks:
                task.add_done_callback(lambda done: done.cancelled() or done.exception())
                task.cancel()

        try:
            done: asyncio.Task[Result] = _wait(lambda wake: self.call_soon_threadsafe(begin, wake))
        except BaseException:
            self.call_soon_threadsafe(cancel)
            raise
        try:
            return done.result()
        except Error as why:  # the loop's frames would only bury the program's call
            raise why.with_traceback(None)
        finally:  # an error's traceback refers to this frame
            del done
            tasks.clear()

    def submit(self, work: Work[object]) -> None:
        """Starts work() without waiting. Finalizers and signal handlers may call it."""
        if self.pid == os.getpid():
            self.call_soon_threadsafe(self._start, work)

    def _start(self, work: Work[Result]) -> asyncio.Task[Result]:
        task = self.create_task(work())
        self._submitted.add(task)
        task.add_done_callback(self._submitted.discard)
        return task

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        """Avoids the default executor, which refuses work once the main thread has ended."""
        return await in_thread(partial(socket.getaddrinfo, host, port, **options))()


def _run_loop(started: Callable[[Background | Exception], None]) -> None:
    try:
        loop = Background()
    except Exception as why:  # as without free descriptors
        started(why)
        return
    first = _loops.setdefault(loop.pid, loop)  # several threads may be starting one
    started(first)
    while first is loop:
        try:
            loop.run_forever()
        except BaseException:  # if the loop ended, all callers would wait forever
            LOG.exception("an async callback has tried to end the program")
    loop.close()


def current_loop() -> Background | None:
    """Returns this process's loop, if it has been started."""
    return _loops.get(os.getpid())


def start_loop() -> Background:
    """Returns this process's loop, which it starts if necessary."""
    loop: Background | Exception | None = current_loop()
    if loop is None:
        if sys.is_finalizing():
            raise Error(Code.SESSION_CLOSED, "the interpreter is exiting", is_sent=False)
        started = SimpleQueue()
        _start_thread("weft", partial(_run_loop, started.put))
        loop = started.get()
    if not isinstance(loop, Background):
        raise Error(Code.LIMIT_REACHED, f"the client's event loop can't be created: {loop}")
    return loop


class Worker:
    """A thread that runs one callback, including all steps of a generator that it returns, because
    database connections often belong to a thread. Only the loop's thread calls its methods."""

    def __init__(self, loop: Background) -> None:
        self._loop, self._calls = loop, SimpleQueue()
        _start_thread("weft-callback", self._serve)

    def _serve(self) -> None:
        while (call := self._calls.get()) is not None:
            self._call(*call)
            del call

    def _call(self, function: Callable[[], Any], done: asyncio.Future[Any]) -> None:
        outcome: tuple[Any, Exception | None]
        try:
            outcome = function(), None
        except Exception as why:
            outcome = None, why
        except BaseException as why:  # SystemExit would end only the loop's thread
            error = RuntimeError("a callback can't end the program; call the client's shutdown()")
            error.__cause__ = why
            outcome = None, error
        self._loop.call_soon_threadsafe(done.set_result, outcome)

    async def run(self, context: Context, function: Callable[..., Any], *arguments: Any) -> Any:
        """Returns the function's result. A thread cannot be cancelled, so a cancellation takes
        effect when the function returns. Until then a handler keeps its `concurrency` slot."""
        done: asyncio.Future[Any] = self._loop.create_future()
        self._calls.put((partial(context.run, function, *arguments), done))
        cancelled = None
        while not done.done():
            try:
                await asyncio.shield(done)
            except asyncio.CancelledError as why:
                cancelled = why
        result, error = done.result()
        if cancelled is not None:
            if error is not None and not isinstance(error, Error):  # nested calls end with it
                LOG.error("a callback failed after its cancellation", exc_info=error)
            raise cancelled
        if error is not None:
            raise error
        return result

    def release(self) -> None:
        """Lets the thread serve another callback, or end."""
        if len(self._loop.idle_workers) < IDLE_WORKERS_MAX:
            self._loop.idle_workers.append(self)
        else:
            self._calls.put(None)


class _Pieces(AsyncIterator[Any]):
    """The steps of a handler's iterator, in its worker. aclose() releases that."""

    def __init__(self, worker: Worker, context: Context, iterator: Iterator[Any]) -> None:
        self._worker, self._context, self._iterator = worker, context, iterator

    async def __anext__(self) -> Any:
        piece = await self._worker.run(self._context, next, self._iterator, _END)
        if piece is _END:
            raise StopAsyncIteration
        return piece

    async def aclose(self) -> None:
        try:
            if hasattr(self._iterator, "close"):
                await self._worker.run(self._context, self._iterator.close)
        finally:
            self._worker.release()


def in_thread(callback: Callable[..., Any], owner: object = None, may_stream: bool = False
              ) -> Callable[..., Awaitable[Any]]:
    """Returns an async function that calls the callback in a worker, with the current context. If
    the callback is async itself, its coroutine runs in the loop.
    may_stream: an iterator that it returns becomes an async one"""
    async def call(*arguments: Any) -> Any:
        loop = _loops[os.getpid()]
        worker = loop.idle_workers.pop() if loop.idle_workers else Worker(loop)
        context, result = copy_context(), None
        context.run(CALLER.set, owner)
        try:
            result = await worker.run(context, callback, *arguments)
        finally:
            is_stream = may_stream and isinstance(result, Iterator)
            if not is_stream:
                worker.release()
        if is_stream:
            return _Pieces(worker, context, result)
        return await result if inspect.isawaitable(result) else result

    return call


def _close_all() -> None:
    """Closes the clients at exit, which delivers what they have queued."""
    async def close() -> None:
        await asyncio.gather(*(each() for each in list(loop.at_exit)), return_exceptions=True)

    if (found := current_loop()) is not None and found.at_exit:
        loop = found
        with suppress(KeyboardInterrupt):
            loop.run(close)


def _forget_in_child() -> None:
    """A later descendant may get the process ID of an ancestor."""
    _inherited.extend(_loops.values())
    _loops.clear()


atexit.register(_close_all)  # early, so that it runs after the program's own exit functions
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_in_child)
