"""Requests over the HTTP API have the options of the libraries."""

import asyncio
from collections.abc import Iterator
from typing import Any

from _http import OPEN, Api, meanwhile, two
from _mesh import Mesh, check, run_tests, wait_until
from _python import weft
from _web import need_port, start
from _workers import Worker


def only_an_idempotent_request_is_retried(mesh: Mesh) -> None:
    for path, fields in ("once", {}), ("twice", {"idempotent": True}):
        a = start(mesh, f"a-{path}", *OPEN)
        b = start(mesh, f"b-{path}", seeds=[a])
        mesh.wait_ready(a, b)
        held: list[weft.Request] = []

        async def hold(request: weft.Request, held: list[weft.Request] = held) -> None:
            held.append(request)
            await asyncio.Future()

        Worker(mesh, b).handle(path, hold)
        result = meanwhile(lambda: Api(a)("request", path=path, timeout="1m", wait="1m", **fields))
        wait_until(lambda: held, "the first handler has the request")
        mesh.ctl_stream(a, "reply", path, "second")
        b.kill()
        status, answer = result()
        check(answer == {"value": "second"} if fields else
              (status, answer["error"]["code"]) == (502, "HANDLER_LOST"), answer)


def wait_outlasts_a_disconnected_handler(mesh: Mesh) -> None:
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    api = Api(a)
    mesh.ctl_stream(a, "reply", "job", "first").kill()
    wait_until(lambda: "disconnected" in mesh.ctl(a, "session", "ls")[0],
               "the node holds the session")
    patient = meanwhile(lambda: Api(a)("request", path="job", wait="1m", timeout="1m"))
    api.fails(503, "CLUSTER_ROUTING", "request", path="job", timeout="1m")
    mesh.ctl_stream(a, "reply", "job", "second")
    check(patient() == (200, {"value": "second"}), patient())


def a_stream_takes_a_window(mesh: Mesh) -> None:
    def rows(_: weft.Request) -> Iterator[bytes]:
        yield from [b"x" * 1000] * 300

    a, b = two(mesh)
    api = Api(a)
    Worker(mesh, b).handle("rows", rows)
    for window in 0, 1, 5000, 4 << 20:
        api.connection.request("POST", f"/api/request?path=rows&raw=true&wait=1m&window={window}")
        check(api.connection.getresponse().read() == b"x" * 300_000, f"a window of {window}")
    wrong: dict[str, Any]
    for wrong in {"window": 1}, {"stream": True, "window": (4 << 20) + 1}, {"idempotent": "yes"}:
        error = api.fails(400, "INVALID_ARGUMENT", "request", path="rows", **wrong)
        check(error["message"].startswith(list(wrong)[-1]), error)


need_port()
run_tests([only_an_idempotent_request_is_retried, wait_outlasts_a_disconnected_handler,
           a_stream_takes_a_window])
