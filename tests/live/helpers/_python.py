"""_python.py - the Python client of the sources, and how its tests wait."""

import asyncio
import os
import sys

from _mesh import SOURCE, check

sys.path.insert(0, os.path.join(SOURCE, "python"))
import weft  # noqa: E402

__all__ = ["LIMIT_S", "until", "weft"]

LIMIT_S = 60


async def until(condition, claim):
    """Waits until the condition holds."""
    for _ in range(LIMIT_S * 50):
        if condition():
            return
        await asyncio.sleep(0.02)
    check(False, f"waited {LIMIT_S} s: {claim}")
