"""An application's error codes and a handler's overload reach weftctl, the HTTP API and devices."""

import http.client
import json
from collections.abc import Iterator
from typing import Any

from _http import Api, two
from _mesh import Mesh, check, run_tests
from _python import weft
from _responders import answer, begin_request, cluster, device, session_of
from _web import need_port
from _workers import Worker

SOLD_OUT = "no tea left", "--error", "REJECTED", "--app-code", "OUT_OF_STOCK"


def summary(error: dict[str, Any]) -> tuple[Any, ...]:
    """Takes an error of the HTTP API, which has `code`, or of weftctl."""
    if "code" in error:
        return error["code"], error.get("appCode"), error["message"]
    return error["outcome"], error.get("app_code"), error["message"]


def lines(text: str | bytes) -> list[Any]:
    return [json.loads(line) for line in text.splitlines()]


def a_code_crosses_nodes_and_a_service_in_between(mesh: Mesh) -> None:
    a, b = two(mesh)
    mesh.ctl_stream(a, "reply", "stock", *SOLD_OUT)
    mesh.ctl_stream(a, "reply", "secret", "the password is tea", "--error", "rejected")
    mesh.ctl_stream(a, "reply", "busy", "too many", "--error", "OVERLOADED", "--concurrency", "1")
    between = Worker(mesh, b)
    between.handle("orders", lambda request: between.client.request(request.value, wait=60))
    for node in a, b:
        api = Api(node)
        for path, value, status, wanted in (
                ("stock", "", 422, ("REJECTED", "OUT_OF_STOCK", "no tea left")),
                ("orders", "stock", 502, ("HANDLER_ERROR", "OUT_OF_STOCK", "no tea left")),
                ("busy", "", 503, ("OVERLOADED", None, "too many"))):
            error = api.fails(status, wanted[0], "request", path=path, value=value, wait="1m")
            check(summary(error) == wanted and error["mayHaveRun"] == (status == 502), error)
            out, problems = mesh.ctl(node, "-o", "json", "req", path, value, code=1)
            check(summary(json.loads(out)) == wanted, out)
            check(problems == f"weftctl: {': '.join(filter(None, wanted))}\n", problems)
        for inner in "secret", "busy":
            error = api.fails(502, "HANDLER_ERROR", "request", path="orders", value=inner)
            check("appCode" not in error and "see its log" in error["message"], error)


def parts_and_the_ends_of_streams_have_codes(mesh: Mesh) -> None:
    def rows(_: weft.Request) -> Iterator[str]:
        yield "first"
        raise weft.Reject("no paper", app_code="PAPER")

    a, b = two(mesh)
    for node, words in ((a, SOLD_OUT), (b, SOLD_OUT), (b, ("full", "--error", "OVERLOADED"))):
        mesh.ctl_stream(node, "--prop", "kind=shop", "reply", "--direct", "stock", *words)
    over_http = Api(a).ok("request", path="stock", filter="kind is 'shop'")["answers"]
    printed = lines(mesh.ctl(a, "-o", "jsonl", "req", "-f", "kind is 'shop'", "stock")[0])[:-1]
    for errors in [part["error"] for part in over_http], printed:
        check(sorted(map(summary, errors)) == [("OVERLOADED", None, "full")] +
              [("REJECTED", "OUT_OF_STOCK", "no tea left")] * 2, errors)
    Worker(mesh, b).handle("rows", rows)
    wanted = "HANDLER_ERROR", "PAPER", "the stream is incomplete after 1 pieces: no paper"
    out = mesh.ctl(a, "-o", "jsonl", "req", "--wait", "1m", "rows", code=1)[0]
    check(summary(lines(out)[-1]) == wanted, out)
    connection = Api(a).connection
    connection.request("POST", "/api/request?path=rows&stream=true")
    try:
        check(False, f"the transfer fails: {connection.getresponse().read()!r}")
    except http.client.IncompleteRead as cut:
        check(summary(lines(cut.partial)[-1]["error"]) == wanted, cut.partial)


def a_command_fails_deliberately_only_with_its_status(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "job", *SOLD_OUT[1:], "--command", 'echo said; exit "$(cat)"')
    check(mesh.ctl(a, "req", "job", "0")[0] == "said\n", "success")
    for status, wanted in (("65", ("REJECTED", "OUT_OF_STOCK", "said")),
                           ("1", ("HANDLER_ERROR", None, "the command exited with 1"))):
        check(summary(mesh.json(a, "req", "job", status, code=1)) == wanted, status)
    for *words, said in (("x", "--error", "TIMEOUT", "--error takes"),
                         ("--echo", "--error", "REJECTED", "without --echo"),
                         ("x", "--app-code", "A", "needs --error"),
                         ("x", "--error", "OVERLOADED", "--app-code", "A", "needs --error"),
                         ("x", "--error", "REJECTED", "--app-code", "a b", "1 to 64")):
        check(said in mesh.ctl(a, "reply", "job", *words, code=2)[1], words)


def devices_receive_and_send_codes(mesh: Mesh) -> None:
    a, b = cluster(mesh)
    mesh.ctl_stream(b, "reply", "services/stock", *SOLD_OUT)
    mesh.ctl(a, "req", "--wait", "1m", "services/stock", code=1)
    full = [("weft-error", "REJECTED"), ("weft-app-code", "OUT_OF_STOCK"),
            ("weft-message", "no tea left")]
    for count, packet_max in (3, 1000), (2, 70), (1, 50):
        caller = device(a, f"caller{count}", "r", packet_max=packet_max)
        caller.publish("services/stock", b"", 1, response_topic="r")
        got = caller.message().properties["user"]
        check(got == full[:count], f"as much as fits into {packet_max} bytes: {got}")
    meter = device(b, "meter")
    result = begin_request(a, "rpc/start", session=session_of(b, "meter"), wait="1m")
    request = meter.message()
    refusal = meter.try_publish(request.properties["response_topic"],
                                correlation=request.properties["correlation"],
                                user=[("weft-error", "no"), ("weft-app-code", "a b")])
    check(refusal >= 0x80, f"an invalid code is refused: {refusal}")
    answer(meter, request, user=[("weft-error", "too hot"), ("weft-app-code", "HOT")])
    check(summary(result.result()["error"]) == ("REJECTED", "HOT", "too hot"), result.result())


need_port()
run_tests([a_code_crosses_nodes_and_a_service_in_between, parts_and_the_ends_of_streams_have_codes,
           a_command_fails_deliberately_only_with_its_status, devices_receive_and_send_codes])
