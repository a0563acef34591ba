"""session_control.py - conflation, disconnects, repeated changes and the listing of handlers."""

import asyncio
import re
import signal

from _controlled import eventually, with_clients
from _http import Api, meanwhile, two
from _mesh import check, run_tests, wait_until
from _python import LIMIT_S, weft
from _web import need_port, start

GOLD = "tier is 'gold'"


@with_clients
async def sessions_are_conflated_and_disconnected(mesh, connect):
    async def has_reconnected():
        return weft.SessionEvent.RECONNECTED in [event.event for event in events]

    a, b = two(mesh)
    call, events = Api(a), []
    controller, client = await connect(a), await connect(b, properties={"tier": "gold"})
    session = str(client.session)
    for target, is_on in (({"filter": GOLD}, False), ({"session": session}, True)):
        check(call.ok("sessions/conflate", **target, isConflated=is_on)["applied"] == 1, "applied")
        check((await controller.get_session(client.session)).is_conflated == is_on, f"{is_on}")
    call.fails(400, "INVALID_ARGUMENT", "sessions/conflate", filter=GOLD)
    await controller.listen_sessions(events.append, matching=GOLD)
    for target in ({"filter": GOLD}, {"session": session, "reason": "moving", "fireWill": True}):
        events.clear()
        check(call.ok("sessions/disconnect", **target)["applied"] == 1, "it is disconnected")
        await eventually(has_reconnected, "the client resumes")
    check(str(client.session) == session, "the session continues")


def handlers_of_all_nodes_are_listed(mesh):
    a, b = two(mesh)
    call = Api(a)
    check(call.ok("handlers") == {"handlers": [], "total": 0, "isComplete": True}, "none")
    service = mesh.ctl_stream(b, "reply", "echo", "--echo")
    call.ok("request", path="echo", value=1, wait="30s")
    status, answer = call.get("handlers")
    row, = answer["handlers"]
    check((status, answer["total"], row["kind"], row["path"], row["node"], row["session"],
           row["requests"]) == (200, 1, "request", "echo", "b", service.session, 1), f"{answer}")


@with_clients
async def a_change_is_repeated_until_it_is_complete(mesh, connect):
    settings = ("--set", "sessions.reconnect=10m")
    a, b = two(mesh, *settings)
    c = start(mesh, "c", *settings, seeds=[a])
    mesh.wait_agreed(a, b, c)
    await connect(b, properties={"tier": "gold"})
    c.signal(signal.SIGSTOP)
    error = Api(a).fails(504, "TIMEOUT", "sessions/set", filter=GOLD, properties={"x": "1"},
                         untilComplete=True, timeout="1s")
    check(error["mayHaveRun"] and "still incomplete" in error["message"], f"{error}")
    before, call = mesh.counters(a)["commands_incomplete"], Api(a)
    call.connection.timeout = 2 * LIMIT_S
    result = meanwhile(lambda: call.ok("sessions/close", filter=GOLD, untilComplete=True,
                                       timeout=f"{2 * LIMIT_S:.0f}s"))
    await asyncio.to_thread(
        wait_until, lambda: mesh.counters(a)["commands_incomplete"] >= before + 2, "it is repeated")
    c.signal(signal.SIGCONT)
    closed = await asyncio.to_thread(result)
    check((closed["isComplete"], closed["matched"], closed["applied"]) == (True, 1, 1),
          f"the first attempt's session is counted: {closed}")


@with_clients
async def a_refusal_of_another_node_is_reported_with_its_reason(mesh, connect):
    """A scan that expires in the queue is refused in the same way as this filter."""
    costly = " or ".join(["tier matches '(a+)+[bc]'"] * 420)
    reason = "the filter is too expensive"
    a, b = two(mesh)
    client, call = await connect(a), Api(a)
    await connect(b, properties={"tier": "a" * 40})
    texts = {
        "close": call.fails(502, "CLUSTER_ROUTING", "sessions/close", filter=costly)["message"],
        "expectMax": call("sessions/close", filter=costly, expectMax=5)[1]["error"]["message"],
        "request": call("request", path="ask", filter=costly)[1]["error"]["message"]}
    for words in (["session", "close", "--yes"], ["session", "close", "--yes", "--expect-max", "5"],
                  ["req", "ask", "x"]):
        texts[" ".join(words)] = mesh.ctl(a, *words, "-f", costly, code=None)[1]
    try:
        await client.close_sessions(weft.Matching(costly, expect_max=5))
        check(False, "the library raises an error")
    except weft.Error as error:
        texts["library"] = str(error)
    wrong = {name: text for name, text in texts.items()
             if not re.search(f"b: (LIMIT_REACHED: )?{reason}", text)}
    check(not wrong, f"each names the node and its reason: {wrong}")


def what_must_not_repeat_is_refused(mesh):
    call = Api(two(mesh)[0])
    for name, fields, reason in (
            ("disconnect", {"filter": GOLD}, "unknown field"),
            ("close", {"filter": GOLD, "expectMax": 5}, "excludes expectMax"),
            ("close", {"session": f"{1:016}-{1:016}"}, "needs a filter"),
            ("close", {"filter": GOLD, "timeout": "6m"}, "at most 5m")):
        error = call.fails(400, "INVALID_ARGUMENT", f"sessions/{name}", **fields,
                           untilComplete=True)
        check(reason in error["message"], f"{error}")
    error = call.fails(400, "INVALID_FILTER", "sessions/close", filter="a is", untilComplete=True)
    check(error["column"] == 5 and not error["mayHaveRun"], f"{error}")
    check(call.ok("sessions/close", filter=GOLD, untilComplete=True)["matched"] == 0, "no match")


if __name__ == "__main__":
    need_port()
    run_tests([sessions_are_conflated_and_disconnected, handlers_of_all_nodes_are_listed,
               a_change_is_repeated_until_it_is_complete, what_must_not_repeat_is_refused,
               a_refusal_of_another_node_is_reported_with_its_reason])
