"""_traffic.py - calls without a pause, which reach the short gaps of a move."""

import asyncio
import contextlib
import itertools

from _python import until


@contextlib.asynccontextmanager
async def running(*actions):
    """Awaits each action(number) in a loop of its own. Any exception fails the test. The block
    begins and ends when every loop has made progress."""
    async def repeat(index, action):
        while not is_over:
            await action(next(numbers))
            counts[index] += 1

    async def progress():
        before = list(counts)
        await until(lambda: all(now > then + 2 for now, then in zip(counts, before)), "calls go on")

    numbers, counts, is_over = itertools.count(), [0] * len(actions), False
    async with asyncio.TaskGroup() as group:
        for index, action in enumerate(actions):
            group.create_task(repeat(index, action))
        await progress()
        yield
        await progress()
        is_over = True
