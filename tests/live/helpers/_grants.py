"""_grants.py - a configuration with a grant variable, and a backend that writes records."""

import asyncio
import json
import os
import time

from _mesh import check
from _python import LIMIT_S, weft

RULES = {"auth": {"chain": ["anonymous", "allow"], "anonymous_roles": ["backend"]},
         "permissions": {"backend": ["*"],
                         "*": ["read:ch/*{grant.channel}", "enter_room:ch/*{grant.channel}"]}}


def options(mesh):
    """Returns the options of a node that has these rules. Only the backend is anonymous."""
    path = os.path.join(mesh.folder, "rules.json")
    with open(path, "w", encoding="utf-8") as file:
        json.dump(RULES, file)
    return ["-c", path]


def record(principal, revision, *channels):
    return weft.GrantRecord(principal, revision, {"channel": list(channels)} if channels else {})


async def write(backend, *records):
    """Writes records, and repeats the call as a backend must while the cluster is changing."""
    end = time.monotonic() + LIMIT_S
    while True:
        try:
            return await backend.set_grants(records)
        except weft.Error as error:
            if error.code not in (weft.Code.OUTCOME_UNKNOWN, weft.Code.CLUSTER_REPARTITION) or \
                    time.monotonic() > end:
                raise
        await asyncio.sleep(0.05)


async def wait_for(call, expected, claim):
    """Waits until an async function returns the expected value."""
    end = time.monotonic() + LIMIT_S
    while (found := await call()) != expected:
        check(time.monotonic() < end, f"{claim}: {found}, not {expected}")
        await asyncio.sleep(0.05)


async def wait_records(node, *records):
    """Waits until the node has exactly these records."""
    async with weft.Client(node.clients) as backend:
        async def listed():
            return (await backend.grants()).records
        await wait_for(listed, list(records), f"the records of {node.name}")
