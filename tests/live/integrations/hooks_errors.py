"""weft-hooks passes on a deadline, and a server's own error codes and overload, but not its stack
traces."""

import threading
from typing import Any

import _http
from _hooks import Shop, ShopHandler, need_hooks, open_shop, serve
from _mesh import Mesh, check, run_tests, wait_until
from _web import need_port, start

ENVELOPE = "application/vnd.weft.response+json"
TRACE = "Traceback:\n  shop.py, line 7\nweft-hooks: forged"
HIDDEN = "the handler failed; see its log"


def begin(mesh: Mesh) -> tuple[Any, Shop]:
    a = start(mesh, "a", *_http.OPEN)
    mesh.wait_ready(a)
    shop = open_shop(mesh)
    shop.answers = {"/told": as_told}
    return a, shop


def as_told(handler: ShopHandler, post: Any) -> None:
    status, kind, text, code = post["value"]
    handler.reply(status, kind, text, **({"Weft-App-Code": code} if code else {}))


def error_of(node: Any, path: str, *response: Any) -> tuple[Any, ...]:
    error = _http.Api(node)("request", path=path, value=response, timeout="1m")[1]["error"]
    return error["code"], error.get("appCode"), error["message"]


def deliberate_errors_reach_the_caller(mesh: Mesh) -> None:
    a, shop = begin(mesh)
    hooks = serve(mesh, shop, a, {"request cart": {"url": "/told", "concurrency": 1}})
    for status, outcome in (409, "REJECTED"), (500, "HANDLER_ERROR"):
        for kind, text in ("text/plain", "no tea"), (ENVELOPE, '{"value": "no tea"}'):
            got = error_of(a, "cart", status, kind, text, "x" * 64)
            check(got == (outcome, "x" * 64, "no tea"), got)
    check("status" not in hooks.log(), f"they are not logged: {hooks.log()}")
    for status, text in (429, "slow down"), (503, "busy: the service is unavailable"):
        for code in None, "LIMIT":
            got = error_of(a, "cart", status, "text/plain", "slow down", code)
            check(got == ("OVERLOADED", None, text), got)
        hooks.wait_log(f"status {status}: slow down")


def other_failures_stay_in_the_log(mesh: Mesh) -> None:
    a, shop = begin(mesh)
    hooks = serve(mesh, shop, a, {"request cart": "/told"})
    serve(mesh, shop, a, {"request dev": "/told"}, expose_errors=True)
    logged = "status 500: Traceback:   shop.py, line 7 weft-hooks: forged"
    for response, words in (((500, "text/plain", TRACE, None), logged),
                            ((502, "text/html", "é" * 9000, None), "status 502: ééé"),
                            ((500, "text/plain", TRACE, "a b"), "weft-app-code must have"),
                            ((409, "text/plain", "no", "x" * 65), "weft-app-code must have")):
        check(error_of(a, "cart", *response) == ("HANDLER_ERROR", None, HIDDEN), response)
        hooks.wait_log(words)
    got = error_of(a, "cart", 200, "text/html", "<h1>oops</h1>", None)
    check(got[0] == "HANDLER_ERROR" and "oops" not in got[2], got)
    hooks.wait_log("its response is invalid: .*JSON")
    check(error_of(a, "dev", 500, "text/plain", TRACE, None)[2].endswith(logged), "exposed")


def a_post_has_the_time_that_is_left(mesh: Mesh) -> None:
    """All 64 places are taken until a queued request of 300 ms has timed out."""
    a, shop = begin(mesh)
    gate, api = threading.Event(), _http.Api(a)
    shop.answers = {"/cart": lambda handler, _: gate.wait() and (
        200, "application/json", handler.headers["weft-timeout-ms"])}
    serve(mesh, shop, a, {"request cart": "/cart"})

    def send() -> Any:
        return _http.meanwhile(lambda: _http.Api(a).ok("request", path="cart", timeout="5m"))

    first = [send() for _ in range(64)]
    wait_until(lambda: len(shop.posts) == 64, "all places are taken")
    queued = send()
    wait_until(lambda: _http.in_flight(mesh, a, "cart") == 65, "one waits")
    api.fails(504, "TIMEOUT", "request", path="cart", timeout=300)
    gate.set()
    check(all(100_000 < result()["value"] <= 300_000 for result in first), "their deadlines")
    check(100_000 < queued()["value"] < 299_800, f"the wait is deducted: {queued()}")


need_hooks()
need_port()
run_tests([deliberate_errors_reach_the_caller, other_failures_stay_in_the_log,
           a_post_has_the_time_that_is_left])
