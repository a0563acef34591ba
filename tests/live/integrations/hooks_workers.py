"""weft-hooks as a worker: headers, affinity, concurrency, overload, permissions and shutdown."""

import concurrent.futures
import json
import signal
import subprocess
import threading
from typing import Any

from _hooks import HOOKS, OPEN, Shop, ShopHandler, need_hooks, open_shop, serve, write
import _http
from _mesh import LIMIT_S, Mesh, check, run_tests, wait_until
import _mqtt

TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
ENVELOPE = "application/vnd.weft.response+json"
POOL = concurrent.futures.ThreadPoolExecutor(80)
Json = dict[str, Any]


def start(mesh: Mesh, *words: str) -> tuple[Any, Shop]:
    [node] = _mqtt.cluster(mesh, 1, *_http.OPEN, *words)
    return node, open_shop(mesh)


def request(node: Any, path: str, **fields: Any) -> Json:
    return _http.Api(node)("request", path=path, **{"timeout": 60000, **fields})[1]


def held_by(gate: threading.Event, text: str = "7") -> Any:
    return lambda *_: gate.wait() and (200, "application/json", text)


def headers_and_keys_are_in_the_signed_body(mesh: Mesh) -> None:
    a, shop = start(mesh, "--set", "mqtt.calls=cart")
    seen = []

    def echo(handler: ShopHandler, post: Json) -> None:
        seen.append({name.lower(): value for name, value in handler.headers.items()})
        handler.reply(200, ENVELOPE, json.dumps({"value": "ok", "headers": post.get("headers")}),
                      traceparent=TRACE, Server_Secret="x")

    shop.answers = {
        "/cart": echo, "/plain": (200, "application/json", '{"value":1,"headers":{"a":"b"}}'),
        "/no": (409, ENVELOPE, '{"value":"sold out","headers":{"retry":"5"}}'),
        "/forged": (200, ENVELOPE, '{"headers":{"weft-error":"x"}}'), "/bad": (200, ENVELOPE, "7")}
    serve(mesh, shop, a, {f"request {path[1:]}": path for path in shop.answers} |
          {"request own": {"url": "/cart", "sticky": True}}, expose_errors=True)
    sent = [["traceparent", TRACE], ["tracestate", "a=1"], ["cookie", 'é"'], ["cookie", ""]]
    reply = request(a, "cart", headers=sent, affinity="ada")
    check(reply == {"value": "ok", "headers": sent}, reply)
    check(shop.posted("/cart")[0]["affinity"] == "ada", shop.posts)
    check(request(a, "cart") == {"value": "ok"}, "HTTP headers do not reach the caller")
    check(not {"affinity", "headers"} & set(shop.posted("/cart")[1]), shop.posts)
    added = dict(seen[0].items() - seen[1].items())
    check(set(seen[0]) - set(seen[1]) == {"traceparent", "tracestate"} and
          (added["traceparent"], added["tracestate"]) == (TRACE, "a=1"), seen)
    invalid = [["traceparent", TRACE + "\r\nCookie: x"], ["tracestate", "a=1"]]
    check(request(a, "cart", headers=invalid)["headers"] == invalid, "the body has them")
    check(set(seen[2]) == set(seen[1]), seen[2])
    request(a, "own")
    check(shop.posted("/cart")[3]["affinity"] == shop.posted("/cart")[3]["session"], shop.posts)
    check(request(a, "plain") == {"value": {"value": 1, "headers": {"a": "b"}}}, "no envelope")
    reply = request(a, "no")
    check((reply["error"]["code"], reply["error"]["message"], reply["headers"]) ==
          ("REJECTED", "sold out", [["retry", "5"]]), reply)
    for path, words in (("forged", "reserved"), ("bad", "JSON object")):
        error = request(a, path)["error"]
        check(error["code"] == "HANDLER_ERROR" and words in error["message"], error)
    tool = mesh.run("rr", ["mosquitto_rr", "-h", a.mqtt[0], "-p", str(a.mqtt[1]), "-t", "cart",
                           "-e", "replies/1", "-m", "?", "-F", "%p %P",
                           "-D", "publish", "user-property", "traceparent", TRACE,
                           "-D", "publish", "user-property", "weft-error", "x"])
    check(tool.wait_exit() == 0 and tool.out() == f"ok traceparent:{TRACE}\n", tool.out())
    check(seen[-1]["traceparent"] == TRACE, seen[-1])


def an_expired_post_keeps_its_slot_until_the_response(mesh: Mesh) -> None:
    a, shop = start(mesh)
    gate = threading.Event()
    shop.answers = {"/cart": held_by(gate)}
    serve(mesh, shop, a, {"request cart": {"url": "/cart", "concurrency": 2}})
    first = POOL.submit(request, a, "cart")
    wait_until(lambda: len(shop.posts) == 1, "the first is posted")
    check(request(a, "cart", timeout=2000)["error"]["code"] == "TIMEOUT", "the second expires")
    check("error" in request(a, "cart", timeout=1000), "the third finds no slot")
    check(len(shop.posts) == 2, shop.posts)
    gate.set()
    check(first.result() == {"value": 7}, first.result())
    both = threading.Barrier(2, timeout=LIMIT_S)
    shop.answers["/cart"] = lambda *_: (200, "application/json", str(both.wait()))
    replies = list(POOL.map(lambda _: request(a, "cart"), range(4)))
    check(all("value" in reply for reply in replies), f"both slots are free again: {replies}")


def a_login_without_a_response_frees_its_slot(mesh: Mesh) -> None:
    a, shop = start(mesh, "--set", "auth.chain=anonymous,handler:shop", *OPEN[2:],
                    "--set", "auth.step_timeout=3s")

    def decide(handler: ShopHandler, post: Json) -> tuple[int, str, str] | None:
        handler.close_connection = True
        is_lost = post["principal"] == "lost"
        return None if is_lost else (200, "application/json", '{"decision": "allow"}')

    shop.answers = {"/login": decide}
    serve(mesh, shop, a, {"login shop": {"url": "/login", "concurrency": 1}})
    mesh.ctl(a, "--user", "lost", "node", "ls", code=1)
    mesh.ctl(a, "--user", "ada", "node", "ls")


def a_post_with_too_little_time_left_is_not_sent(mesh: Mesh) -> None:
    """The server takes longer than a request of 3 s lives, so the next one cannot finish."""
    a, shop = start(mesh)
    gate = threading.Event()
    shop.answers = {"/cart": held_by(gate), "/ping": (200, "application/json", "7")}
    hooks = serve(mesh, shop, a, {"request cart": "/cart", "request ping": "/ping"})
    running = [POOL.submit(request, a, "cart") for _ in range(64)]
    wait_until(lambda: len(shop.posts) == 64, "all slots are in use")
    check(request(a, "cart", timeout=4000)["error"]["code"] == "TIMEOUT", "4 s have passed")
    patient = POOL.submit(request, a, "cart", value="patient")
    wait_until(lambda: _http.in_flight(mesh, a, "cart") == 65, "the patient one waits")
    late = POOL.submit(request, a, "cart", value="late", timeout=3900)
    wait_until(lambda: late.done() or _http.in_flight(mesh, a, "cart") == 66, "the late one too")
    request(a, "ping")  # weft-hooks has read both
    gate.set()
    check(all(call.result() == {"value": 7} for call in (*running, patient)), hooks.log())
    check(late.result()["error"]["code"] in ("OVERLOADED", "TIMEOUT"), late.result())
    check("late" not in [post["value"] for post in shop.posted("/cart")], "it was not posted")


def sigterm_finishes_what_is_running(mesh: Mesh) -> None:
    a, shop = start(mesh)
    gate = threading.Event()
    shop.answers = {"/cart": held_by(gate), "/other": (200, "application/json", "8")}
    first = serve(mesh, shop, a, {"request cart": {"url": "/cart", "concurrency": 1}})
    running = POOL.submit(request, a, "cart")
    wait_until(lambda: shop.posts, "it is posted")
    serve(mesh, shop, a, {"request cart": "/other"})
    first.signal(signal.SIGTERM)
    check(request(a, "cart") == {"value": 8}, "the other instance serves")
    gate.set()
    check(running.result() == {"value": 7} and first.wait_exit() == 0, first.log())


def an_instance_with_a_share_is_a_canary(mesh: Mesh) -> None:
    a, shop = start(mesh)
    shop.answers = {"/cart": (200, "application/json", "7"), "/new": (200, "application/json", "8")}
    serve(mesh, shop, a, {"request cart": "/cart"})
    serve(mesh, shop, a, {"request cart": {"url": "/new", "share": "25%", "version": "2.0"}})
    values = [request(a, "cart")["value"] for _ in range(20)]
    check(4 <= values.count(8) <= 6, values)
    rows = _http.Api(a)("handlers")[1]["handlers"]
    check({(row.get("share"), row["version"]) for row in rows} == {(None, ""), (0.25, "2.0")} and
          all(row["address"] for row in rows), rows)


def a_returned_permission_is_logged(mesh: Mesh) -> None:
    key, users = _http.api_key(mesh, "hooks")
    rights = {"*": ["modify_session", "view_session", "view_mesh", "send_to_handler"],
              "hooks": ["register_handler"]}
    a = mesh.start("a", *_mqtt.settings("auth.chain=users,anonymous", f"auth.users_file={users}",
                                        f"permissions={json.dumps(rights)}"))
    shop = open_shop(mesh)
    shop.answers = {"/cart": (200, "application/json", "7")}
    hooks = serve(mesh, shop, a, {"request cart": "/cart"}, principal="hooks",
                  password_file=write(mesh, "password", key))
    roles = "session", "roles", "-f", "$Principal is 'hooks'"
    mesh.ctl(a, *roles, "--remove", "hooks")
    hooks.wait_log("request cart is not served: ACCESS_DENIED")
    mesh.ctl(a, *roles, "--add", "hooks")
    wait_until(lambda: hooks.log().endswith("serves request cart\n"), "it is logged")
    check(mesh.ctl(a, "req", "cart")[0] == "7\n", "it serves")
    check(hooks.log().count("is not served") == 1, hooks.log())


def invalid_options_are_named(mesh: Mesh) -> None:
    open_shop(mesh).server_close()
    url = {"url": "https://shop.example/cart"}
    for name, hook, words in (
            ("login a", url | {"concurrency": 1024}, ""), ("request a", {}, "needs a URL"),
            *(("request a", url | {"concurrency": n}, "1 to 1024") for n in (0, 1025, 1.5, "2")),
            ("room a", url | {"concurrency": 1}, "only request and login hooks"),
            ("login a", url | {"sticky": True}, "only request hooks"),
            ("request a", url | {"sticky": 1}, "true or false"),
            ("request a", url | {"share": "0%", "version": "v" * 64}, ""),
            *(("request a", url | {"share": n}, "such as 10%") for n in (0.1, 10, "10", "101%")),
            *(("request a", url | {"version": v}, "at most 64 bytes") for v in (2, "v" * 65)),
            ("login a", url | {"share": "10%"}, "only request hooks"),
            ("request a", url | {"jobs": 1}, "unknown key 'jobs'")):
        path = write(mesh, "hooks.json",
                     json.dumps({"sign_file": f"{mesh.folder}/sign", "hooks": {name: hook}}))
        done = subprocess.run([HOOKS, "--check", path], capture_output=True, text=True, check=False)
        check((done.returncode == 0) == (not words) and words in done.stderr, f"{hook}: {done}")


need_hooks()
run_tests([headers_and_keys_are_in_the_signed_body,
           an_expired_post_keeps_its_slot_until_the_response,
           a_login_without_a_response_frees_its_slot, a_post_with_too_little_time_left_is_not_sent,
           sigterm_finishes_what_is_running, a_returned_permission_is_logged,
           an_instance_with_a_share_is_a_canary, invalid_options_are_named])
