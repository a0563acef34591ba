"""Streamed responses and the traces of requests, beside nodes and tools of the latest release."""

import asyncio
import subprocess

from _mesh import LIMIT_S, check
from _pools import with_pool
from _python import weft
from _releases import run_with_release, start_mesh


async def rows(_):
    yield "one"
    yield "two"


async def read(caller, path):
    """Returns the pieces, or the error."""
    try:
        return [piece async for piece in caller.stream(path, wait=LIMIT_S)]
    except weft.Error as why:
        return why


@with_pool
async def whoever_cannot_take_a_stream_gets_an_error(pool, release):
    old, first, second = start_mesh(pool.mesh, release, ["old", "new", "new"])
    for node, name in (old, "old"), (second, "new"):
        worker = await pool.client(node)
        await worker.handle(f"rows/{name}", rows)
        await worker.handle(f"plain/{name}", lambda _: "whole")
    for node in old, first:
        caller = await pool.client(node)
        for name in "old", "new":
            check(await read(caller, f"plain/{name}") == ["whole"], "a plain response is one piece")
            got = await read(caller, f"rows/{name}")
            if node is first and name == "new":
                check(got == ["one", "two"], f"two new nodes stream: {got}")
            else:
                check(got.code == weft.Code.HANDLER_ERROR and not got.incomplete, repr(got))
    done = await asyncio.to_thread(
        subprocess.run, [f"{release.programs}/weftctl", "-s", first.clients, "req", "rows/new"],
        capture_output=True, text=True, timeout=LIMIT_S, check=False)
    check(done.returncode != 0 and "streams its response" in done.stderr, done)


@with_pool
async def a_timeout_at_an_older_node_is_remembered(pool, release):
    old, new = start_mesh(pool.mesh, release, ["old", "new"])
    await (await pool.client(old)).handle("stuck", lambda _: asyncio.Future())
    caller = await pool.client(new)
    failure, = await asyncio.gather(caller.request("stuck", timeout=1, wait=LIMIT_S),
                                    return_exceptions=True)
    check(failure.code == weft.Code.TIMEOUT, repr(failure))
    for words in [], ["--reason", "TIMEOUT"]:
        out, errors = pool.mesh.ctl(new, "trace", "--past", *words, code=None)
        check("path=stuck" in out and "worker_node=a" in out, out + errors)


if __name__ == "__main__":
    run_with_release([whoever_cannot_take_a_stream_gets_an_error,
                      a_timeout_at_an_older_node_is_remembered])
