"""iterator.py - the async iterator over a subscription or a room.

A cancellation ends a plain async generator, and asyncio implements every timeout as one. The
generator here therefore yields the cancellation, and FeedIterator raises it. It is still a
generator so that asyncio closes it, and with it the subscription, once the program drops it."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any, TypeVar

from .acks import SHARING_S
from .callbacks import Stop
from .feed import Feed
from .numbers import Reason
from .session import Session
from .standing import Confirmation

Item = TypeVar("Item")
# Subscribes a callback. Returns its feed, the function that ends it, and the node's confirmation.
Begin = Callable[[Callable[[Item], Any]], tuple[Feed[Item], Stop, Confirmation]]


@dataclass(slots=True)
class _Cancelled:
    """The arguments of a CancelledError. Its traceback would keep the generator alive."""

    args: tuple[Any, ...]


_CONFIRMED = _Cancelled(())  # no cancellation: the node has confirmed the subscription


async def _wait(*futures: asyncio.Future[Any]) -> _Cancelled | None:
    """Waits until one of them is done, or for one turn of the loop if none is given."""
    try:
        if futures:
            await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)
        else:
            await asyncio.sleep(0)
    except asyncio.CancelledError as why:
        return _Cancelled(why.args)
    return None


async def _generate(session: Session, begin: Begin[Item], is_last: Callable[[Item], bool],
                    is_acknowledged: bool) -> AsyncGenerator[Item | _Cancelled, None]:
    waiting: asyncio.Queue[Item] = asyncio.Queue(1)

    async def put_and_wait(item: Item) -> None:
        await waiting.put(item)
        await waiting.join()

    def put(item: Item) -> Awaitable[None]:
        # The next mergeable update stays in the feed, where newer values can replace it.
        is_held = is_acknowledged or (confirmed is not None and confirmed.is_mergeable)
        return put_and_wait(item) if is_held else waiting.put(item)

    confirmed: Feed[Item] | None = None
    feed, end, confirmation = begin(put)
    confirming = asyncio.create_task(confirmation)
    confirming.add_done_callback(lambda task: task.cancelled() or task.exception())
    try:
        while cancelled := await _wait(confirming):
            yield cancelled
        confirming.result()
        confirmed, is_over, is_quick = feed, False, False
        yield _CONFIRMED
        while not is_over:
            # In one turn the feed passes on the next item, which saves a task and three turns
            # below. After a slow body, those let its acknowledgement leave before the next begins.
            is_quick = is_quick or feed.is_mergeable
            if is_quick and not feed.is_empty() and (cancelled := await _wait()):
                yield cancelled
            if is_quick and not waiting.empty():
                item = waiting.get_nowait()
            else:
                following = asyncio.ensure_future(waiting.get())
                try:
                    while cancelled := await _wait(following, session.closed, feed.stopped):
                        lacks_item = following.cancel()  # the program may never continue
                        yield cancelled
                        if lacks_item:
                            following = asyncio.ensure_future(waiting.get())
                    if not following.done():
                        break
                finally:
                    following.cancel()
                item = following.result()
            began = session.loop.time()
            yield item
            is_quick = session.loop.time() - began < SHARING_S
            waiting.task_done()
            is_over = is_last(item)
    finally:
        if not confirming.done():
            session.cancel(confirming)
            await asyncio.wait([confirming])
        await end()
    if session.closed.done() and session.closed.result().reason != Reason.CLOSED_BY_CLIENT:
        session.check()  # raises why


class FeedIterator(AsyncGenerator[Item, None]):
    """Yields what a callback would get, until the loop is left, or the session or the feed ends. A
    cancelled anext() loses nothing, and can be repeated.
    is_acknowledged: the callback finishes only when the loop's body has"""

    def __init__(self, session: Session, begin: Begin[Item],
                 is_last: Callable[[Item], bool] = lambda _: False,
                 is_acknowledged: bool = False) -> None:
        self._session = session
        items = _generate(session, begin, is_last, is_acknowledged)
        self._items: AsyncGenerator[Item | _Cancelled, None] | None = items
        self._is_cancelled = False  # the last wait was

    def __aiter__(self) -> AsyncGenerator[Item, None]:
        self._is_cancelled = False
        return _Loop(self)

    async def start(self) -> None:
        """Subscribes before the first item is asked for, and waits until that is in effect."""
        assert self._items is not None
        if await anext(self._items) is not _CONFIRMED:
            await self.aclose()
            raise asyncio.CancelledError

    async def asend(self, value: None) -> Item:
        self._session.check_loop()
        if self._items is None:
            raise StopAsyncIteration
        self._is_cancelled = False
        item = await anext(self._items)
        if item is _CONFIRMED:
            item = await anext(self._items)
        if isinstance(item, _Cancelled):
            self._is_cancelled = True
            raise asyncio.CancelledError(*item.args)
        return item

    async def athrow(self, typ: Any, val: Any = None, tb: Any = None) -> Item:
        await self.aclose()
        raise val if isinstance(val, BaseException) else typ

    async def aclose(self) -> None:
        self._session.check_loop()
        if self._items is not None:
            await self._items.aclose()

    def leave_loop(self) -> None:
        """Ends the subscription if a cancellation has ended the loop."""
        if self._is_cancelled:
            self._items = None


class _Loop(AsyncGenerator[Item, None]):
    """The iterator that one `async for` holds until it is left. Its methods are not coroutines,
    because their frames would keep it alive in a traceback."""

    def __init__(self, iterator: FeedIterator[Item]) -> None:
        self._iterator = iterator

    def __anext__(self) -> Coroutine[Any, Any, Item]:
        return self._iterator.asend(None)

    def asend(self, value: None) -> Coroutine[Any, Any, Item]:
        return self._iterator.asend(value)

    def athrow(self, typ: Any, val: Any = None, tb: Any = None) -> Coroutine[Any, Any, Item]:
        return self._iterator.athrow(typ, val, tb)

    def __del__(self) -> None:
        self._iterator.leave_loop()
