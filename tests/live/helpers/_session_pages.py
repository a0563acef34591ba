"""_session_pages.py - sessions whose rows are so large that a few hundred need several pages."""

import asyncio
import json

from _mesh import check, wait_until
from _python import weft

FILTER = "has pad"


def open_sessions(mesh, nodes, each):
    for node in nodes:
        mesh.ctl_stream(node, "session", "open", "--number", str(each), "--prop",
                        "pad=" + "x" * 4000)
    total = each * len(nodes)
    wait_until(lambda: mesh.json(nodes[0], "session", "ls", "-f", FILTER, code=None)["total"] ==
               total, "all sessions are open")
    return total


def list_with_ctl(mesh, node, *words):
    out, _ = mesh.ctl(node, "-o", "jsonl", "session", "ls", "-f", FILTER, "--keys", "pad", *words)
    return [json.loads(line)["id"] for line in out.splitlines()]


def list_with_python(node, limit):
    async def collect():
        ids, after = [], ""
        async with weft.Client(node.clients) as client:
            while after is not None:
                page = await client.list_sessions(FILTER, after=after, limit=limit)
                check(page.is_complete and len(page.rows) <= limit, "a complete page")
                ids += sorted(str(row.id) for row in page.rows)
                after = page.next
        return ids
    return asyncio.run(collect())
