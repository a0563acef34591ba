"""The JavaScript client at a node before 0.8.0: it enforces `concurrency` itself, a request with an
affinity key fails unexecuted, and one with headers works without them."""

import os
import shutil
import subprocess
import sys
from typing import Any

from _mesh import SOURCE, check
from _releases import for_releases, run_with_releases, start

SCRIPT = """
import assert from 'node:assert/strict';
import { connect } from './web/client/weft.js';
import { until, WebSocket } from './tests/live/helpers/_mesh.mjs';

const [worker, caller] = [await connect(process.argv[1], { WebSocket }),
    await connect(process.argv[1], { WebSocket })];
const timeout = 60000, seen = [], ends = [];
await worker.handle('echo', (value, request) => {
    seen.push([value, request.affinity, request.headers]);
    request.responseHeaders = { trace: '8' };
    return value;
}, { sticky: true });
for (let count = 0; count < 5; count++) // three violations would close the session
    await assert.rejects(caller.request('echo', 'keyed', { affinity: 'ada', timeout }),
        { code: 'VERSION_MISMATCH', mayHaveRun: false, message: /not executed/ });
// The node drops the request's headers, but relays a response's fields as they are.
assert.deepEqual(await caller.call('echo', 'plain', { headers: { trace: '7' }, timeout }),
    { value: 'plain', headers: [['trace', '8']] });
assert.deepEqual(seen, [['plain', '', []]]);

await worker.handle('slow', value => new Promise(resolve => ends.push(() => resolve(value))),
    { concurrency: 1 });
const stop = new AbortController();
const calls = [1, 2, 3].map(value => caller.request('slow', value,
    { timeout, signal: value === 2 ? stop.signal : undefined }).catch(error => error.code));
await caller.request('echo', 'behind them', { timeout });
stop.abort();
await caller.request('echo', 'behind the CANCEL', { timeout });
assert.equal(ends.length, 1);
ends[0]();
await until(() => ends.length === 2, 'the next request starts');
ends[1]();
assert.deepEqual(await Promise.all(calls), [1, 'CANCELLED', 3]);
await Promise.all([worker.close(), caller.close()]);
"""


@for_releases(since="0.7.0", before="0.8.0")
def worker_options_degrade(mesh: Any, release: Any) -> None:
    node = start(mesh, release, "old", "a", "--web", "--set", "web.port=0")
    mesh.wait_ready(node)
    web = node.wait_log(r" listening .* web=(\S+)").group(1)
    done = subprocess.run(["node", "--input-type=module", "-e", SCRIPT, f"ws://{web}/weft"],
                          cwd=SOURCE, capture_output=True, text=True, timeout=120, check=False)
    check(done.returncode == 0, f"JavaScript: {done.stdout}{done.stderr}")


if __name__ == "__main__":
    if not shutil.which("node") or not os.path.exists("/usr/share/nodejs/ws"):
        print("SKIPPED: Node.js or node-ws is not installed")
        sys.exit(77)
    run_with_releases([worker_options_degrade])
