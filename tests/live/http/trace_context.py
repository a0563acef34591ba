"""The HTTP headers traceparent and tracestate reach handlers and subscribers."""

import json
from typing import Any

from _http import OPEN, Api, Connection, Stream
from _mesh import Mesh, check, run_tests
from _web import need_port, start
from _workers import Worker

PARENT = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
OTHER = PARENT.replace("4bf9", "1234")
TRACE = {"traceparent": PARENT, "tracestate": "a=1"}
PAIRS = [["traceparent", PARENT], ["tracestate", "a=1"]]


def requests_carry_a_valid_context_unless_the_body_has_one(mesh: Mesh) -> None:
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    worker = Worker(mesh, a)
    for is_direct in False, True:
        worker.handle("show", lambda request: request.headers, is_direct=is_direct)

    def seen(*lines: str, **fields: Any) -> Any:
        body = json.dumps({"path": "show", **fields}).encode()
        return Connection(a).request("POST", "/api/request", *lines, body=body).json()

    parent, state = f"TraceParent: {PARENT}", "tracestate: a=1"
    large = [["large", "x" * 32700]]
    for lines, fields, wanted in (
            ([parent, state], {}, PAIRS),
            ([parent, state, "tracestate: b=2"], {}, [PAIRS[0], ["tracestate", "a=1,b=2"]]),
            ([parent, state], {"headers": {"k": "v"}}, [["k", "v"], *PAIRS]),
            ([parent, state], {"headers": {"Traceparent": OTHER}}, [["Traceparent", OTHER]]),
            ([parent, state], {"headers": [["tracestate", ""]]}, [["tracestate", ""], PAIRS[0]]),
            ([parent, state], {"headers": large}, large),
            ([parent, state], {"session": str(worker.client.session)}, PAIRS),
            ([parent, "tracestate: A"], {}, PAIRS[:1]),
            ([parent, parent, state], {}, []),
            ([parent[:-1], state], {}, []),
            ([state], {}, [])):
        answer = seen(*lines, **fields)
        check(answer == {"value": wanted}, f"{lines}, {str(fields)[:80]}: {str(answer)[:300]}")
    answer = seen(parent, state, filter=f"$SessionId is '{worker.client.session}'")
    check(answer["answers"][0]["value"] == PAIRS, f"to a filter: {answer}")
    for parent in PARENT, OTHER:  # each attempt is a span of its own
        answer = seen(f"traceparent: {parent}", "Idempotency-Key: 1")
        check(answer == {"value": PAIRS[:1]}, f"a retry gets the first response: {answer}")


def emitted_messages_carry_it_also_in_a_batch(mesh: Mesh) -> None:
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    stream, api = Stream(a, "selector=news&emitted=true").wait_ready(), Api(a)
    emit = {"path": "news", "value": 1}
    writes = [{"op": "set", "path": "price", "value": 1}, {"op": "emit", **emit}]
    for call, fields in ("emit", emit), ("batch", {"writes": writes}):
        status, answer = api.send(call, json.dumps(fields), **TRACE)
        check(status == 200 and not answer.get("failed"), f"{call}: {answer}")
    stream.wait(2, "both messages arrive")
    headers = [data.get("headers") for name, data, _ in stream.events if name == "emitted"]
    check(headers == [PAIRS, PAIRS], f"{headers}")


need_port()
run_tests([requests_carry_a_valid_context_unless_the_body_has_one,
           emitted_messages_carry_it_also_in_a_batch])
