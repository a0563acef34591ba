"""examples/hooks/orders.go serves a path through weft-hooks, and calls one over the HTTP API."""

import asyncio
import os
import subprocess
import urllib.error
import urllib.request
from typing import Any

from _hooks import need_hooks, open_shop, serve
from _http import GO_CACHE, Api, two
from _mesh import SOURCE, Mesh, check, run_tests, wait_until
from _python import weft
from _web import need_port
from _workers import Worker

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"


def start_service(mesh: Mesh, node: Any) -> tuple[str, Any]:
    """Returns the URL of the Go program, and its weft-hooks."""
    program, shop = os.path.join(mesh.folder, "orders"), open_shop(mesh, starts_late=True)
    subprocess.run(["go", "build", "-o", program, os.path.join(SOURCE, "examples/hooks/orders.go")],
                   env=os.environ | {"GOCACHE": GO_CACHE}, check=True)
    service = mesh.run("orders", [program], env=os.environ | {
        "SIGN_FILE": f"{mesh.folder}/sign", "PORT": "0", "WEFT": f"http://127.0.0.1:{node.web}"})
    url = f"http://{service.wait_log('listening on (.+)').group(1)}/orders"
    return url, serve(mesh, shop, node, {"request orders": url})


def orders_pass_through_go(mesh: Mesh) -> None:
    seen: list[weft.Request] = []
    ended: list[weft.Request] = []

    async def stock(request: weft.Request) -> float:
        seen.append(request)
        if request.value["item"] == "cake":
            raise weft.Reject("no cake left", app_code="OUT_OF_STOCK")
        if request.value["item"] == "secret":
            raise weft.Reject("the password is tea")
        try:
            return 4.2 if request.value["item"] == "tea" else await asyncio.Future()
        finally:
            ended.append(request)

    def order(item: str, count: int = 2, **fields: Any) -> Any:
        fields = {"timeout": "5m", "wait": "1m", "value": {"item": item, "count": count}, **fields}
        return Api(a)("request", path="orders", **fields)[1]

    def error_of(item: str, count: int = 2) -> tuple[Any, ...]:
        error = order(item, count)["error"]
        return error["code"], error.get("appCode"), error["message"]

    a, b = two(mesh)
    worker = Worker(mesh, b)
    worker.handle("stock", stock)
    url, hooks = start_service(mesh, b)
    check(order("tea", headers={"traceparent": TRACE})["value"] == {"for": "", "eur": 8.4}, "tea")
    check(dict(seen[0].headers)["traceparent"] == TRACE, "the trace continues")
    check(100 < seen[0].timeout <= 300, f"so does the deadline: {seen[0].timeout}")
    check(error_of("tea", 0)[:2] == ("REJECTED", "BAD_ORDER"), "its own code")
    check(error_of("cake") == ("HANDLER_ERROR", "OUT_OF_STOCK", "no cake left"), "a passed-on one")
    check(error_of("secret") == ("HANDLER_ERROR", None, "the handler failed; see its log"), "text")
    hooks.wait_log('looking up "secret": REJECTED: the password is tea')
    try:
        urllib.request.urlopen(url, b"{}", 60).close()
        check(False, "an unsigned post is refused")
    except urllib.error.HTTPError as error:
        check(error.code == 401, error)
    held = [Api(a) for _ in range(8)]
    seen.clear()
    ended.clear()
    for api in held:
        api.connection.request("POST", "/api/request?path=orders&timeout=5m",
                               '{"item": "slow", "count": 1}', {"Content-Type": "application/json"})
    wait_until(lambda: len(seen) == 8, "all its places are taken")
    check(error_of("tea") == ("OVERLOADED", None, "too many orders at once"), "the ninth")
    hooks.kill()
    wait_until(lambda: len(ended) == 8, "the contexts end with their posts, and cancel the calls")


need_hooks()
need_port()
run_tests([orders_pass_through_go])
