"""_slow_backend.py ADDRESS PER_SECOND - the authentication handler `fleet`, whose database checks
one login at a time, including those that were given up. With a rate of 0, the database is down."""

import asyncio
import logging
import sys
import time

from _python import weft


async def serve(address: str, per_second: float) -> None:
    free_at = 0.0

    async def decide(login: weft.Login) -> weft.Decision:
        nonlocal free_at
        free_at = max(free_at, time.monotonic()) + 1 / per_second
        await asyncio.sleep(free_at - time.monotonic())
        return login.allow()

    async with weft.Client(address) as client:
        await client.handle_logins("fleet", decide if per_second else weft.Login.retry_later)
        print("serving", file=sys.stderr, flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    logging.disable()  # a traceback for each login that times out
    asyncio.run(serve(sys.argv[1], float(sys.argv[2])))
