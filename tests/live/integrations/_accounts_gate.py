"""_accounts_gate.py - runs examples/accounts, but holds a finished decision back while the file
NAME.gate exists for its principal. It logs each login that it holds."""

import asyncio
import os
import runpy
import sys

import weft

sys.argv.pop(0)
sys.path.insert(0, os.path.dirname(sys.argv[0]))
from handler import Handler  # noqa: E402

decide = Handler.decide


async def decide_late(self: Handler, login: weft.Login) -> weft.Decision:
    decision = await decide(self, login)
    if os.path.exists(f"{login.principal}.gate"):
        print("holding", login.principal, file=sys.stderr, flush=True)
    while os.path.exists(f"{login.principal}.gate"):
        await asyncio.sleep(0.01)
    return decision


Handler.decide = decide_late
runpy.run_path(sys.argv[0], run_name="__main__")
