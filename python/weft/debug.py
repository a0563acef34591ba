"""debug.py - the option `debug`: logs why a read has found nothing.

Values, published messages and emitted messages are read in different ways, and the wrong way is not
an error. The node cannot notice the mistake, because emitted messages reach only nodes with a
subscriber. So the client tries the other ways itself, which costs calls and traffic."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import lru_cache
from typing import Any

from .callbacks import LOG
from .errors import Error
from .inbox import Inbox, Wanted
from .paths import has_wildcard, is_match

SILENCE_S = 1.0  # current values arrive well within this time

Fetch = Callable[..., Awaitable[tuple[list[dict[str, Any]], bool]]]


@lru_cache(maxsize=100)
def _warn_once(path: str, text: str) -> None:
    LOG.warning("%r %s", path, text)


async def probe_emitted(inbox: Inbox, selector: str) -> None:
    """Watches for emitted messages until it is cancelled. The options leave the session's other
    subscriptions as they are."""
    await asyncio.sleep(SILENCE_S)
    wanted = Wanted(skip_own=True, replay="never")
    with suppress(Error):
        async with aclosing(inbox.iterate(selector, wanted)) as updates:
            async for update in updates:
                if update.is_emitted and not (update.is_retained or update.missed):
                    _warn_once(selector, "has only emitted messages. Use emitted=True")
                    return


async def explain_fetch(fetch: Fetch, path: str) -> None:
    """Explains why fetch() found no value."""
    with suppress(Error):
        if not has_wildcard(path) and (await fetch(0, selector=path, history=True, limit=1))[0]:
            _warn_once(path, "has messages, not a value. Use history() or `last`")


async def explain_history(fetch: Fetch, path: str) -> None:
    """Explains why history() found no message."""
    with suppress(Error):
        if (await fetch(0, selector=path, without_values=True))[0]:
            _warn_once(path, "has a value, not messages. Use fetch()")
        elif not any(is_match(rule["path"], path)
                     for rule in (await fetch(0, selector="**", rules=True))[0]):
            _warn_once(path, "has no history, because no retention rule matches it. Use keep()")
