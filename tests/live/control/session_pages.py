"""Session listings page through more sessions than one result holds."""

import asyncio
import json
import os
import signal
import subprocess

import _web
from _http import OPEN, Api
from _mesh import SOURCE, check, run_tests
from _session_pages import FILTER, list_with_ctl, list_with_python, open_sessions
from _python import until, weft

SCRIPT = """
const { connect } = await import(process.argv[1]);
const { default: WebSocket } = await import('/usr/share/nodejs/ws/index.js');
const weft = await connect(process.argv[2], { WebSocket }), ids = [];
for (let after = ''; after !== undefined;) {
    const page = await weft.control.sessions('has pad', { after, limit: 5000 });
    ids.push(...page.rows.map(row => row.id));
    after = page.next;
}
console.log(JSON.stringify(ids));
await weft.close();
"""


def every_client_lists_every_session_once(mesh):
    a = _web.start(mesh, "a", *OPEN)
    b, c = (mesh.start(name, seeds=[a]) for name in "bc")
    mesh.wait_agreed(a, b, c)
    total = open_sessions(mesh, [a, b, c], 260)
    ids = sorted(list_with_ctl(mesh, a))
    check(len(ids) == len(set(ids)) == total, f"weftctl lists {total}, not {len(ids)}")
    check(list_with_ctl(mesh, b, "--sort", "id", "--limit", "500") == ids[:500], "sorted")
    listed = mesh.json(c, "session", "ls", "-f", FILTER, "--keys", "pad", "--limit", "300")
    check((listed["shown"], listed["total"], listed["complete"]) == (300, total, True), "limited")
    for limit in (65, 100000):
        check(list_with_python(b, limit) == ids, f"Python, in pages of {limit}")

    api, found, after = Api(a), [], ""
    while after is not None:
        _, page = api.get(f"sessions?filter=has%20pad&keys=pad&limit=5000&after={after}")
        check(page["total"] == total - len(found), "total counts what is left")
        found += [row["id"] for row in page["sessions"]]
        after = page.get("next")
    check(sorted(found) == ids, "HTTP")
    check("next" in api.ok("sessions", after="", limit=1), "POST pages too")
    api.fails(400, "INVALID_ARGUMENT", "sessions", after="nonsense")
    api.fails(400, "INVALID_ARGUMENT", "sessions", after="", sort="pad")

    out = subprocess.check_output(
        ["node", "--input-type=module", "-e", SCRIPT,
         os.path.join(SOURCE, "web", "client", "weft.js"), f"ws://127.0.0.1:{a.web}/weft"],
        timeout=60)
    check(sorted(json.loads(out)) == ids, "JavaScript")


def sessions_that_move_between_pages_appear_once(mesh):
    a, b, c = mesh.trio("--set", "drain.limit=25s")

    async def run():
        movers = [weft.Client(c.clients, properties={"pad": "x"}) for _ in range(20)]
        await asyncio.gather(*(mover.open() for mover in movers))
        opened = sorted(mover.session for mover in movers)
        async with weft.Client(a.clients) as one, weft.Client(b.clients) as other:
            first = await one.list_sessions(FILTER, after="", limit=10)
            c.signal(signal.SIGTERM)
            await asyncio.to_thread(c.wait_exit)
            await until(lambda: all(m.is_open and m.node != "c" for m in movers), "all have moved")
            await asyncio.to_thread(mesh.wait_agreed, a, b)
            rest = await other.list_sessions(FILTER, after=first.next, limit=10)
        check(opened == sorted(mover.session for mover in movers), "the sessions keep their IDs")
        listed = sorted(row.id for row in first.rows + rest.rows)
        check(rest.next is None and listed == opened, f"each appears once: {listed} of {opened}")
        await asyncio.gather(*(mover.close() for mover in movers))
    asyncio.run(run())


run_tests([every_client_lists_every_session_once, sessions_that_move_between_pages_appear_once])
