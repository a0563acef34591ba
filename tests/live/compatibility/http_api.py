"""Calls of the HTTP API in a mesh with older nodes: topics, handlers and sessions there are as
those of new nodes."""

import _web as web
from _http import ALLOW, OPEN, Api, Stream
from _mesh import check, wait_until
from _releases import run_with_release, start


def calls_reach_old_nodes(mesh, release):
    old = start(mesh, release, "old", "a")
    new = web.start(mesh, "b", *OPEN, seeds=[old])
    mesh.wait_agreed(old, new)
    call, paths = Api(new), [f"prices/{i}" for i in range(16)]  # each node orders some
    stream = Stream(new, "selector=news").wait_ready()
    for path in paths:
        call.ok("set", path=path, value="4.20")
    wait_until(lambda: len(mesh.json(old, "topic", "ls", "prices/**")["topics"]) == len(paths),
               "the old node has the topics")
    mesh.ctl(old, "topic", "set", "news", "from there")
    wait_until(lambda: stream.values() == ["from there"], "the stream has its topic")
    mesh.ctl_stream(old, "reply", "echo", "--echo")
    check(call.ok("request", path="echo", value=[1], wait="30s") == {"value": [1]}, "its handler")
    first = mesh.ctl_stream(old, "session", "open", "--number", "2", "--prop", "tier=trial").session
    trial = {"filter": "tier is 'trial'"}
    wait_until(lambda: call.ok("sessions", **trial)["total"] == 2, "its sessions are listed")
    check(call.ok("request", path="ping", **trial)["answered"] == 2, "and asked")
    call.ok("sessions/close", session=first.split(",")[0])
    check(call.ok("sessions/close", expectMax=1, **trial)["applied"] == 1, "and closed")


def an_idempotency_key_holds_per_node(mesh, release):
    old = start(mesh, release, "old", "a")
    new = web.start(mesh, "b", *OPEN, *ALLOW, seeds=[old])
    mesh.wait_ready(old, new)
    call = Api(new, "weft_ada_1")
    for i in range(16):  # each node orders some
        body = f'{{"path": "prices/{i}", "value": 1}}'
        first, again = (call.send("set", body, **{"Idempotency-Key": str(i)}) for _ in range(2))
        check(first[0] == 200 and first == again, f"one write: {first} {again}")


if __name__ == "__main__":
    web.need_port()
    run_with_release([calls_reach_old_nodes, an_idempotency_key_holds_per_node])
