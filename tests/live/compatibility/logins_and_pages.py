"""Lost authentication handlers, concurrent bans and paged listings in a mixed cluster."""

import asyncio

import _shared as shared
from _bans import ban_in_parallel
from _gated_logins import login, start_gate, words
from _mesh import check
from _session_pages import list_with_ctl, list_with_python, open_sessions
from _releases import run_with_release, start, start_mesh


def check_no_strikes(mesh, *nodes):
    check(not any(mesh.counters(node)["peer_strikes"] for node in nodes), "all frames are valid")


def a_handler_is_lost_with_an_old_node(mesh, release):
    new, lost, old = start_mesh(mesh, release, ["new", "old", "old"],
                                *words(mesh, "anonymous,handler:gate,users"))

    async def run():
        await start_gate(lost)
        mesh.wait_agreed(new, lost, old)
        check(await login(new, "eve") == "denied", "the new node knows the handler")
        lost.kill()
        mesh.wait_members(new, {"a": "alive", "b": "dead", "c": "alive"})
        check(await login(new, "eve") == "later", "the step still counts")
        mesh.wait_agreed(new, old)
        async with await start_gate(new):
            mesh.wait_agreed(new, old)
            check(await login(old, "eve") == "denied", "the old node uses the new registration")
            check(await login(old, "admin") == "allowed", "and gets its decisions")
    asyncio.run(run())
    check_no_strikes(mesh, new, old)


def a_new_node_merges_the_bans_of_old_ones(mesh, release):
    nodes = []
    for kind, name in zip(["old", "new", "old"], "abc"):
        nodes.append(start(mesh, release, kind, name, *shared.words(mesh, name), seeds=nodes[:1]))
    mesh.wait_agreed(*nodes)
    ban_in_parallel(mesh, nodes, 10)
    check_no_strikes(mesh, *nodes)


def pages_include_the_sessions_of_old_nodes(mesh, release):
    new, old = start_mesh(mesh, release, ["new", "old"])
    total = open_sessions(mesh, [new, old], 240)
    ids = sorted(list_with_ctl(mesh, new))
    check(len(ids) == len(set(ids)) == total, f"{total} sessions, not {len(ids)}")
    check(list_with_python(new, 37) == ids, "in small pages")
    check(sorted(list_with_ctl(mesh, old)) == ids, "also through the release's node")
    check_no_strikes(mesh, new, old)


run_with_release([a_handler_is_lost_with_an_old_node, a_new_node_merges_the_bans_of_old_ones,
                  pages_include_the_sessions_of_old_nodes])
