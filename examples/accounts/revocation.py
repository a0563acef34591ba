"""revocation.py - ends the sessions whose accounts have changed or are being removed.

Closing them once is not enough, because a login that is under way has no session yet:

    handler:  reads the account . . . . . . . . . allows
    command:          removes it, closes sessions
    node:                                                 waits for the session's name, opens it

A node limits both waits, so the command repeats its sweep until they must have ended. It counts
complete sweeps instead of reading a clock, so that the time of a stalled node does not count."""

import asyncio
import time
from collections.abc import Sequence

import weft
from handler import REVISION, STEP_TIMEOUT_MAX_S
from store import REMOVING, Store

NAME_TIMEOUT_S = 10  # how long a node lets an allowed login wait for its session's name
WATCH_S = STEP_TIMEOUT_MAX_S + NAME_TIMEOUT_S + 1
NAMES_PER_FILTER = 25  # the longest names then fit into a filter's 16 KiB


class Incomplete(Exception):
    pass


def quote(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def other_sessions(name: str) -> str:
    """Selects the named sessions that another step of auth.chain has admitted under that name. They
    are from before the account was imported, or belong to a namesake who still needs them."""
    return f"$Principal is {quote(name)} and has $Name and not has {REVISION}"


async def find_others(client: weft.Client, names: Sequence[str]) -> list[str]:
    """Returns the names that have such sessions."""
    return [name for name in names
            if (await client.list_sessions(other_sessions(name), keys="$Name", limit=1)).rows]


async def sweep(client: weft.Client, store: Store, names: Sequence[str], closes_others: bool
                ) -> str:
    """Returns why an outdated session may remain, or "" if none does."""
    close, disconnect = [], []
    for name in names:
        account, sessions = store.find(name), f"$Principal is {quote(name)}"
        if account is None:  # spare a user of that name from another step of auth.chain
            close.append(f"{sessions} and has {REVISION}")
        elif account.hash == REMOVING and closes_others:
            close.append(sessions)
        elif account.hash == REMOVING:
            close.append(f"{sessions} and (has {REVISION} or not has $Name)")
            disconnect.append(other_sessions(name))
        else:
            # An unnamed session would resume without a login. A named one always needs a login,
            # and outlives its connection only if it is durable.
            sessions += f" and {REVISION} ne {quote(account.revision)}"
            close.append(f"{sessions} and not has $Name")
            disconnect.append(f"{sessions} and has $Name")
    reason = "the account was changed or removed"
    try:
        results = [await client.close_sessions(weft.Matching(" or ".join(close)), reason)]
        if disconnect:
            results.append(await client.disconnect_sessions(
                weft.Matching(" or ".join(disconnect)), reason, fire_will=True))
        members = await client.members(also_gone=True)
    except weft.Error as error:
        return str(error)
    # A result can be complete without a dead member, which may only be cut off with its clients.
    for member in members:
        if member.state == weft.MemberState.DEAD:
            return (f"node {member.name} is dead; start it, or run `weftctl node remove "
                    f"{member.name}` if it is gone for good")
    for result in results:
        if not result.is_complete or result.failed > result.ended or result.presumed_crashed:
            return "; ".join(f"{node.node}: {node.text}" for node in result.nodes
                             if node.text) or "not every node has confirmed"
    return ""


async def revoke(client: weft.Client, store: Store, names: Sequence[str], closes_others: bool
                 ) -> None:
    """Call it after the commit. Raises Incomplete if the sweeps keep failing for WATCH_S."""
    complete, progress = 0, time.monotonic()
    while True:
        problems = [await sweep(client, store, names[at:at + NAMES_PER_FILTER], closes_others)
                    for at in range(0, len(names), NAMES_PER_FILTER)]
        if not any(problems):
            complete, progress = complete + 1, time.monotonic()
        elif time.monotonic() - progress > WATCH_S:
            raise Incomplete(next(filter(None, problems)))
        if complete > WATCH_S:
            return
        await asyncio.sleep(1)
