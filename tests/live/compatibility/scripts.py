"""The JavaScript and Python clients at a node before 0.4.0: TTLs, amendments, grants, emitted
messages and named sessions fail with VERSION_MISMATCH, change nothing, and leave the session
usable."""

import asyncio
import os
import shutil
import subprocess
import sys

from _mesh import SOURCE, check
from _python import LIMIT_S, weft
from _releases import for_releases, run_with_releases, start

SCRIPT = """
import assert from 'node:assert/strict';
import { connect } from './web/client/weft.js';
import { WebSocket } from './tests/live/helpers/_mesh.mjs';

for (const retry of [false, true]) {
    const weft = await connect(process.argv[1], { WebSocket, retry });
    const version = await weft.publish('chat', 'x');
    for (const call of [() => weft.set('a', 'x', { ttl: 1 }), () => weft.erase('chat', version),
        () => weft.append('a', 'x', { ttl: 1 }), () => weft.replace('chat', version, 'y'),
        () => weft.control.setGrants([{ principal: 'ada', revision: 1, grants: {} }]),
        () => weft.control.grants(), () => weft.emit('a', 'x'),
        () => weft.subscribe('a', () => {}, { emitted: true }),
        () => connect(process.argv[1], { WebSocket, name: 'n' })])
        await assert.rejects(call, { code: 'VERSION_MISMATCH', mayHaveRun: false });
    await weft.subscribe('chat', () => {}, { amendments: true });
    assert.equal((await weft.fetch('a')).total, 0);
    await weft.publish('chat', 'x');
    await weft.close();
}
"""


async def try_python(address, retry):
    async with weft.Client(address, retry=retry, timeout=LIMIT_S) as client:
        version = await client.publish("chat", "x")
        for call in (client.set("a", "x", ttl=1), client.append("a", "x", ttl=1),
                     client.erase("chat", version), client.replace("chat", version, "y"),
                     client.set_grants([weft.GrantRecord("ada", 1, {})]), client.grants(),
                     client.emit("a", "x"), client.subscribe("a", print, emitted=True),
                     weft.Client(address, name="n").open()):
            error, = await asyncio.gather(call, return_exceptions=True)
            check(isinstance(error, weft.Error) and error.code == weft.Code.VERSION_MISMATCH and
                  not error.may_have_run, f"the call is refused: {error!r}")
        await client.subscribe("chat", lambda _: None, amendments=True)
        check(await client.fetch("a") == [], "nothing was set")
        await client.publish("chat", "x")


@for_releases(since="0.3.0", before="0.4.0")
def new_calls_are_refused(mesh, release):
    node = start(mesh, release, "old", "a", "--web", "--set", "web.port=0")
    mesh.wait_ready(node)
    web = node.wait_log(r" listening .* web=(\S+)").group(1)
    for retry in (False, True):
        asyncio.run(try_python(node.clients, retry))
    done = subprocess.run(["node", "--input-type=module", "-e", SCRIPT, f"ws://{web}/weft"],
                          cwd=SOURCE, capture_output=True, text=True, timeout=LIMIT_S, check=False)
    check(done.returncode == 0, f"JavaScript: {done.stdout}{done.stderr}")


if __name__ == "__main__":
    if not shutil.which("node") or not os.path.exists("/usr/share/nodejs/ws"):
        print("SKIPPED: Node.js or node-ws is not installed")
        sys.exit(77)
    run_with_releases([new_calls_are_refused])
