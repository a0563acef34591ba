"""Results name the lost nodes and stranded sessions that they have missed, and a listener that has
changed nodes learns that a silent node's sessions are gone. weftctl stands for the C library."""

import asyncio
import json
import signal

from _controlled import OPEN, eventually, listing, with_clients
from _http import Api
from _mesh import check, run_tests, wait_until
from _python import until, weft
from _web import start

GOLD = "tier is 'gold'"
SETTINGS = ("--set", OPEN, "--set", "web.api=true", "--set", "sessions.reconnect=2s")


def start_three(mesh, *more):
    first = start(mesh, "a", *SETTINGS, *more)
    nodes = [first, *(start(mesh, name, *SETTINGS, *more, seeds=[first]) for name in "bc")]
    mesh.wait_agreed(*nodes)
    return nodes


async def ctl(mesh, node, *words, code=0):
    """Returns the last JSON document that weftctl prints, and its standard error."""
    out, errors = await asyncio.to_thread(mesh.ctl, node, "-o", "json", *words, code=code)
    return json.loads(out.splitlines()[-1] if words[0] == "req" else out), errors


@with_clients
async def complete_results_name_a_frozen_node_until_it_returns(mesh, connect):
    a, _, c = start_three(mesh)
    controller = await connect(a, properties={"tier": "gold"})
    await controller.handle("ping", lambda _: "pong", is_direct=True)
    c.signal(signal.SIGSTOP)
    await asyncio.to_thread(mesh.wait_members, a, {"a": "alive", "b": "alive", "c": "dead"})
    check((await listing(controller, GOLD)).silent_nodes == ("c",), "a listing names the node")
    result = await controller.set_properties(weft.Matching(GOLD), {"x": "1"})
    check(result.is_complete and result.silent_nodes == ("c",), f"{result}")
    parts = await controller.request_matching(GOLD, "ping")
    check((parts.code, parts.silent_nodes, parts.stranded_nodes) == (weft.Code.OK, ("c",), ()),
          f"{parts}")
    for words, code in ((("session", "set", "x=2", "-f", GOLD), 0),
                        (("session", "ls", "-f", GOLD), 0),
                        (("session", "close", "--yes", "--until-complete", "-f", "has y"), 3),
                        (("req", "ping", "-f", GOLD), 0)):
        document, errors = await ctl(mesh, a, *words, code=code)
        check(document["complete"] and document["silent_nodes"] == ["c"], f"{words}: {document}")
        check("cut off: c;" in errors, errors)
    for call, fields in (("sessions", {}), ("sessions/set", {"properties": {"x": "3"}}),
                         ("request", {"path": "ping"})):
        answer = await asyncio.to_thread(Api(a).ok, call, filter=GOLD, **fields)
        check(answer["silentNodes"] == ["c"] and answer["isComplete"], f"{call}: {answer}")
    c.signal(signal.SIGCONT)

    async def has_returned():
        return (await listing(controller, GOLD)).silent_nodes == ()
    await eventually(has_returned, "the node is no longer named")


@with_clients
async def sessions_that_exist_only_on_a_frozen_node_are_reported(mesh, connect):
    a, b, c = start_three(mesh, "--set", "copies.number=0")
    caller, listener, heard = await connect(a), await connect(b), []
    lost = [(await connect(c, properties={"tier": "gold"}, **options)).session
            for options in ({}, {"name": "pump-1", "expiry": 600}, {"name": "p2", "expiry": 600})]
    await listener.listen_sessions(heard.append, matching=GOLD)
    stream = mesh.ctl_stream(b, "events", "-f", GOLD)
    await until(lambda: len(heard) == stream.out().count('"opened"') == 3, "both listeners begin")
    await asyncio.to_thread(mesh.wait_agreed, a, b, c)
    c.signal(signal.SIGSTOP)
    b.kill()  # it cannot report the loss of c, and the listeners' next node never knew the matches

    def gone():
        return {event.session for event in heard if event.event == weft.SessionEvent.GONE}
    await until(lambda: gone() == set(lost), "the Python listener receives `gone`")
    await until(lambda: stream.out().count('"gone"') == 3, "weftctl receives `gone`")
    try:
        await caller.get_session(lost[0])
        check(False, "the session is out of reach")
    except weft.Error as error:
        check(error.code == weft.Code.CLUSTER_ROUTING, f"it may still exist: {error}")

    parts = await caller.request_matching(GOLD, "ping")
    check((parts.code, parts.sent, parts.stranded_nodes, parts.stranded_sessions) ==
          (weft.Code.OK, 0, ("c",), 2), f"{parts}")
    document, errors = await ctl(mesh, a, "req", "ping", "-f", GOLD, code=3)
    check((document["complete"], document["stranded_nodes"], document["stranded_sessions"]) ==
          (True, ["c"], 2), f"{document}")
    check("durable sessions (2)" in errors and "absent nodes: c;" in errors, errors)
    answer = Api(a).ok("request", path="ping", filter=GOLD)
    check((answer["isComplete"], answer["strandedNodes"], answer["strandedSessions"]) ==
          (True, ["c"], 2), f"{answer}")
    _, errors = await ctl(mesh, a, "session", "ls", "-f", GOLD, code=4)
    check("c: durable sessions of an absent node" in errors, errors)
    c.signal(signal.SIGCONT)


def a_change_of_sessions_that_await_failover_is_a_success(mesh):
    a, b, c = start_three(mesh, "--set", "sessions.reconnect=1m")
    client = mesh.ctl_stream(c, "session", "open")
    session = json.loads(wait_until(client.out, "the session opens"))["id"]
    mesh.ctl(a, "session", "set", session, "tier=gold")
    wait_until(lambda: mesh.counters(c)["copies_due"] == 0, "the replica has been sent")
    mesh.wait_agreed(a, b, c)
    client.signal(signal.SIGSTOP)  # so that it does not fail over
    c.kill()
    mesh.wait_members(a, {"a": "alive", "b": "alive", "c": "dead"})
    for words in (("set", "x=1"), ("close", "--yes")):
        _, errors = mesh.ctl(a, "session", *words, "--until-complete", "-f", GOLD, code=0)
        check("await failover were changed" in errors, errors)
    mesh.ctl(a, "session", "close", "--yes", "--until-complete", "-f", GOLD, code=3)
    client.kill()


run_tests([complete_results_name_a_frozen_node_until_it_returns,
           a_change_of_sessions_that_await_failover_is_a_success,
           sessions_that_exist_only_on_a_frozen_node_are_reported])
