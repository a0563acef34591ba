"""until_complete.py - repeats a command by filter until one attempt has reached every matching
session, or the timeout ends. client/lib/api/until_complete.c has the same rules, and the reasons
for the times."""

from __future__ import annotations

import asyncio
import dataclasses
import re
from collections.abc import Awaitable, Callable

from .errors import Closed, Error
from .numbers import Code
from .records import Previous, Result
from .wire import SessionId

PAUSE_S, PAUSE_MAX_S = 0.1, 1.0
ATTEMPT_MIN_S, ATTEMPT_MAX_S = 0.2, 10.0
_TRANSIENT = frozenset({Code.OVERLOADED, Code.TIMEOUT, Code.SESSION_CLOSED, Code.CLUSTER_ROUTING,
                        Code.OUTCOME_UNKNOWN, Code.NOT_READY, Code.LIMIT_REACHED})
_STRING_OR_PARENTHESIS = re.compile(r"""'(?:\\.|[^'\\])*'?|"(?:\\.|[^"\\])*"?|[()]""")


def excluding(filter: str, session: SessionId | None) -> str:
    """Returns a filter for the same sessions except one. Raises Error for `A) or (B`, which the
    added parentheses would make valid. The node finds all other syntax errors."""
    depth = 0
    for token in _STRING_OR_PARENTHESIS.findall(str(filter)):
        depth += (token == "(") - (token == ")")
        if depth < 0:
            raise Error(Code.INVALID_FILTER, "the filter has an unmatched ')'")
    return f"({filter}) and $SessionId ne '{session}'"


def _obstacle(result: Result[Previous]) -> str:
    """Returns why an attempt may have missed a session, or "" if it has not."""
    for node in result.nodes:
        if node.code != Code.OK or (node.failed and node.text):
            return f"{node.node}: {node.text}"
    is_done = result.is_complete and result.failed <= result.ended
    return "" if is_done else "sessions may have been missed"


async def repeat(attempt: Callable[[float], Awaitable[Result[Previous]]], timeout: float,
                 is_close: bool) -> Result[Previous]:
    """Calls attempt(timeout) until it succeeds. Raises Error otherwise."""
    clock = asyncio.get_running_loop().time
    end, pause, applied, obstacle = clock() + timeout, PAUSE_S, 0, ""
    early = ""  # a node has overtaken the caller's writes, which no further attempt can repair
    while (left := end - clock()) >= 0.001:
        try:
            result = await attempt(min(left, ATTEMPT_MAX_S))
        except Closed as why:
            why.may_have_run = why.may_have_run or bool(obstacle)
            raise
        except Error as why:
            if why.code in _TRANSIENT:
                obstacle = why.text
            elif obstacle and not why.may_have_run:  # an earlier attempt may have run
                raise Error(Code.OUTCOME_UNKNOWN, why.text) from why
            else:
                raise
        else:
            applied = applied + result.applied if is_close else max(applied, result.applied)
            early = next((f"{node.node}: {node.text}" for node in result.nodes
                          if node.code == Code.OUTCOME_UNKNOWN), early)
            if not (obstacle := _obstacle(result)):
                if early:
                    raise Error(Code.OUTCOME_UNKNOWN, early)
                return dataclasses.replace(result, applied=applied,
                                           matched=result.matched + applied - result.applied)
        if (spare := end - ATTEMPT_MIN_S - clock()) <= 0:
            break
        await asyncio.sleep(min(pause, spare))
        pause = min(2 * pause, PAUSE_MAX_S)
    raise Error(Code.TIMEOUT, f"the command is still incomplete: {obstacle}")
