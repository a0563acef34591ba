"""A command by filter is repeated until it is complete, and names nodes that it presumes crashed.
weftctl stands for the C library."""

import asyncio
import json
import signal
from typing import Any

from _controlled import OPEN, eventually, with_clients
from _http import Api
from _mesh import Mesh, check, run_tests
from _python import LIMIT_S, weft
from _web import start

GOLD = "tier is 'gold'"
REPEATED = ("-f", GOLD, "--until-complete")
SETTINGS = ("--set", OPEN, "--set", "web.api=true", "--set", "sessions.reconnect=10m")


def start_three(mesh: Mesh) -> list[Any]:
    first = start(mesh, "a", *SETTINGS)
    nodes = [first, *(start(mesh, name, *SETTINGS, seeds=[first]) for name in "bc")]
    mesh.wait_agreed(*nodes)
    return nodes


@with_clients
async def a_command_outlasts_a_frozen_node(mesh: Mesh, connect: Any) -> None:
    async def ctl(*words: str, code: int = 0) -> Any:
        return await asyncio.to_thread(mesh.ctl, a, "-o", "json", "session", *words, code=code)

    async def has_failed_twice() -> bool:
        return bool(mesh.counters(a)["commands_incomplete"] >= before + 4)

    a, b, c = start_three(mesh)
    controller = await connect(a)
    bidder = await connect(b, properties={"tier": "gold"})
    await connect(b, properties={"tier": "trial"})
    c.signal(signal.SIGSTOP)
    _, errors = await ctl("set", *REPEATED, "x=1", "-t", "3s", code=4)
    check("still incomplete: " in errors and "presumed" not in errors, errors)
    check("TIMEOUT: the command is still incomplete" in errors.splitlines()[-1], errors)
    before = mesh.counters(a)["commands_incomplete"]
    calls = asyncio.gather(
        controller.change_roles(weft.Matching(GOLD, until_complete=True), add=["muted"],
                                timeout=LIMIT_S),
        ctl("close", "-f", "tier is 'trial'", "--until-complete", "--yes", "-t", f"{LIMIT_S}s"))
    await eventually(has_failed_twice, "the commands are repeated")
    check(not calls.done(), "there is no verdict while the node may only be cut off")
    c.signal(signal.SIGCONT)
    changed, (out, _) = await calls
    closed = json.loads(out)
    check((changed.is_complete, changed.matched, changed.applied) == (True, 1, 1), f"{changed}")
    check((closed["complete"], closed["matched"], closed["applied"]) == (True, 1, 1), out)
    roles = (await controller.get_session(bidder.session)).properties["$Roles"]
    check(roles == '"muted"', roles)


@with_clients
async def a_crashed_node_is_named_until_it_is_removed(mesh: Mesh, connect: Any) -> None:
    a, b, c = start_three(mesh)
    controller = await connect(a, properties={"tier": "gold"})
    c.kill()
    result = await controller.set_properties(weft.Matching(GOLD, until_complete=True), {"x": "1"},
                                             timeout=LIMIT_S)
    check(result.presumed_crashed == ("c",) and len(result.nodes) == 2, f"{result}")
    for words in (("set", "x=2"), ("ls",)):
        out, errors = mesh.ctl(a, "-o", "json", "session", *words, "-f", GOLD)
        check(json.loads(out)["presumed_crashed"] == ["c"] and "refused: c;" in errors, errors)
    for answer in (Api(a).ok("sessions/set", filter=GOLD, properties={"x": "3"}),
                   Api(a).ok("sessions")):
        check(answer["presumedCrashed"] == ["c"] and answer["isComplete"], f"{answer}")
    mesh.ctl(a, "node", "remove", "c")
    out, errors = mesh.ctl(a, "-o", "json", "session", "set", *REPEATED, "x=4")
    check("presumed" not in out + errors + str(Api(a).ok("sessions")), "a removal is no guess")


@with_clients
async def a_close_spares_its_controller(mesh: Mesh, connect: Any) -> None:
    a = start(mesh, "a", *SETTINGS)
    controller = await connect(a)
    await connect(a)
    result = await controller.close_sessions(weft.Matching("all or has x", until_complete=True))
    left = await controller.list_sessions()
    check(result.applied == 1 and len(left.rows) == 1, f"only the controller is left: {left}")
    out, _ = await asyncio.to_thread(mesh.ctl, a, "-o", "json", "session", "close", "-f",
                                     "all or has x", "--until-complete", "--yes")
    check(json.loads(out)["matched"] == 1, f"weftctl closes only the other session: {out}")


def what_must_not_repeat_is_refused(mesh: Mesh) -> None:
    a = mesh.start("a")
    for words, reason in (
            (("disconnect", *REPEATED), "not for disconnect"),
            (("close", *REPEATED, "--expect-max", "5"), "excludes --expect-max"),
            (("close", f"{1:016}-{1:016}", "--until-complete"), "requires --filter")):
        check(reason in mesh.ctl(a, "session", *words, code=2)[1], reason)
    errors = mesh.ctl(a, "session", "set", "-f", "is is", "--until-complete", "x=1", code=None)[1]
    check("INVALID_FILTER" in errors, errors)
    mesh.ctl(a, "session", "set", *REPEATED, "x=1", code=3)


run_tests([a_command_outlasts_a_frozen_node, a_crashed_node_is_named_until_it_is_removed,
           a_close_spares_its_controller, what_must_not_repeat_is_refused])
