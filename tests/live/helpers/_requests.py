"""_requests.py CALLER HANDLER - sends 100 requests per second from one node to another.

It prints the start and the duration of each in seconds, with `inf` for a failure. It is a separate
process so that the test's own load does not delay it."""

import asyncio
import math
import sys
import time

from _python import weft


async def measure(caller: weft.Client) -> None:
    began = time.monotonic()
    try:
        await caller.request("echo", wait=5)
        print(began, time.monotonic() - began, flush=True)
    except weft.Error:
        print(began, math.inf, flush=True)


async def main() -> None:
    async with weft.Client(sys.argv[1]) as caller, weft.Client(sys.argv[2]) as handler:
        await handler.handle("echo", lambda request: b"")
        await caller.request("echo", wait=5)
        print("ready", file=sys.stderr, flush=True)
        async with asyncio.TaskGroup() as requests:
            while True:
                requests.create_task(measure(caller))
                await asyncio.sleep(0.01)


asyncio.run(main())
