"""_pieces.py SERVER - streaming handlers for ctl_streams.py. Prints "ready SESSION", and
"closed PIECES" whenever an endless stream ends."""

import asyncio
import random
import sys
from collections.abc import AsyncIterator
from typing import Any

import weft


async def rows(request: Any) -> AsyncIterator[Any]:
    """Two pieces, and then what the request says."""
    yield "one"
    yield 2
    if request.value == "fail":
        raise weft.Reject("no paper")
    if request.value == "stall":
        await asyncio.Event().wait()


async def file(request: Any) -> AsyncIterator[bytes]:
    content = random.Random(1).randbytes(int(request.value))
    for at in range(0, len(content), 50_001):
        yield content[at:at + 50_001]


produced = 0


async def endless(_: Any) -> AsyncIterator[str]:
    global produced
    try:
        while True:
            produced += 1
            yield "x" * 999
    finally:
        print("closed", produced, flush=True)


async def main() -> None:
    async with weft.Client(sys.argv[1]) as client:
        for handler in rows, file, endless:
            await client.handle(handler.__name__, handler)
        await client.handle("direct", rows, direct=True)
        await client.handle("produced", lambda _: produced)
        print("ready", client.session, file=sys.stderr, flush=True)
        await asyncio.Event().wait()


asyncio.run(main())
