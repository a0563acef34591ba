"""sync_iterators.py - the streams and subscriptions of a SyncClient, for `for` and next()."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any, Self, TypeVar

from .background import Background
from .durations import Duration, seconds
from .emit_fields import Header
from .errors import Error
from .numbers import Code

Item = TypeVar("Item")


class SyncIterator(Iterator[Item]):
    """The updates of a subscription. Leaving a `for` loop or a `with` block over it, close() and
    dropping it all end the subscription."""

    def __init__(self, loop: Background, source: Any, client: object) -> None:
        self._loop, self._source = loop, source
        self._client = client  # which closes when it is dropped
        self._turn = asyncio.Lock()  # the source permits one call at a time
        self._reader: asyncio.Task[Any] | None = None
        self._is_closed = False

    def get(self, timeout: Duration | None = None) -> Item:
        """Like next(), but raises Error TIMEOUT if nothing arrives within so many seconds. Nothing
        is lost then, and the call can be repeated."""
        limit = None if timeout is None else seconds(timeout)
        try:
            return self._loop.run(partial(self._take_within, limit))
        except StopAsyncIteration:
            raise StopIteration from None

    def __next__(self) -> Item:
        return self.get()

    def __iter__(self) -> Iterator[Item]:
        try:
            while True:
                try:
                    yield self.get()
                except StopIteration:
                    return
        finally:  # the garbage collector may run this in any thread, so it must not wait
            self._loop.submit(self._close)

    def close(self) -> None:
        """Ends it, also while another thread is waiting for an item."""
        with suppress(Error):  # it has ended with its process or session
            self._loop.run(self._close)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def _take_within(self, limit: float | None) -> Item:
        deadline = asyncio.timeout(limit)
        try:
            async with deadline, self._turn:
                return await self._take()
        except TimeoutError:
            if deadline.expired():
                raise Error(Code.TIMEOUT, f"nothing has arrived within {limit:g} s") from None
            raise

    async def _take(self) -> Item:
        item: Item
        if not self._is_closed:
            self._reader = asyncio.current_task()
            try:
                item = await anext(self._source)
                return item
            except asyncio.CancelledError:
                if not self._is_closed:
                    raise
            finally:
                self._reader = None
        await self._source.aclose()
        item = await anext(self._source)  # raises what ends a closed source
        return item

    async def _close(self) -> None:
        if self._reader is not None and not self._is_closed:
            self._reader.cancel()
        self._is_closed = True
        async with self._turn:
            with suppress(Error):  # its session is closed
                await self._source.aclose()


class SyncStream(SyncIterator[Any]):
    """The pieces of one response. Leaving a `for` loop or a `with` block over it, close() and
    dropping it all cancel the rest."""

    @property
    def headers(self) -> tuple[Header, ...]:
        """The response's headers: those that were set before the first piece, and at the end all
        of them."""
        headers: tuple[Header, ...] = self._source.headers
        return headers
