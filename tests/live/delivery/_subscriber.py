"""_subscriber.py SERVER MS STYLE - the slow subscriber of _subscribers.py, in Python."""

import asyncio
import sys
import time

from _python import weft

SERVER, SECONDS, STYLE = sys.argv[1], int(sys.argv[2]) / 1000, sys.argv[3]


def report(update: weft.Update) -> None:
    print(update.value[-8:], len(update.value), int(time.time() * 1000), flush=True)


def block(update: weft.Update) -> None:
    report(update)
    time.sleep(SECONDS)


async def wait(update: weft.Update) -> None:
    report(update)
    await asyncio.sleep(SECONDS)


async def main() -> None:
    async with weft.Client(SERVER, pushed=block if STYLE == "pushed" else None) as client:
        if STYLE == "pushed":
            await client.subscribe_sessions(client.session, "price")
        elif STYLE in ("sync", "async"):
            await client.subscribe("price", block if STYLE == "sync" else wait)
        else:
            async for update in client.subscribe("price"):
                if STYLE == "loop":
                    await wait(update)
                else:
                    block(update)
        await asyncio.Event().wait()

asyncio.run(main())
