"""amendments.py - expiry of values, and erasing and replacing messages, over HTTP."""

import json

import jsonschema

from _http import DESCRIBED, OPEN, Api, Stream, api_key, resolved, two
from _mesh import check, run_tests, wait_until
from _web import need_port, start

HOUR_MS = 3_600_000
UPDATE = resolved(DESCRIBED["components"]["schemas"]["Update"])


def events(stream, name="message"):
    return [data for event, data, _ in stream.events if event == name]


def history(call):
    return call.ok("history", path="chat")["updates"]


def publish(call, *texts):
    call.ok("keep", selector="chat", last=100)
    return [call.ok("publish", path="chat", value=text)["version"] for text in texts]


def values_expire(mesh):
    a, b = two(mesh)
    call = Api(a)

    def ttl(path):
        return call.ok("fetch", selector=path)["topics"][0].get("ttl")

    call.ok("set", path="cart/1", value=1, ttl="2h")
    check(HOUR_MS < ttl("cart/1") <= 2 * HOUR_MS, "a row has the remaining time")
    call.ok("set", path="cart/1", value=2)
    check(ttl("cart/1") is None, "a set without ttl clears it")
    call.ok("set", path="cart/1", value=3, ttl=0)
    check(ttl("cart/1") is None, "0 means never")
    call.ok("append", path="cart/2", value="a", ttl=HOUR_MS)
    call.ok("append", path="cart/2", value="b", ttl="9h")
    check(0 < ttl("cart/2") <= HOUR_MS, "only the append that creates the topic sets it")
    check(call.send("set?path=cart/3&ttl=1h", b"\0\1")[0] == 200 and ttl("cart/3"), "in a query")

    stream = Stream(b, "selector=cart/3").wait_ready()
    stream.wait(1, "the other node has the value")
    call.ok("set", path="cart/3", value="AAE=", type="binary", ttl=50)
    gone = wait_until(lambda: events(stream, "gone"), "the value expires")
    check(gone == [{"path": "cart/3", "reason": "removed"}], f"{gone}")
    check(Api(b).ok("fetch", selector="cart/3")["total"] == 0, "and is no longer served")


def messages_are_replaced_and_erased(mesh):
    a, b = two(mesh)
    call = Api(a)
    plain = Stream(b, "selector=chat&last=10").wait_ready()
    amended = Stream(b, "selector=chat&last=10&amendments=true").wait_ready()
    first, second = publish(call, "helo", "secret")
    wait_until(lambda: len(plain.values()) == len(amended.values()) == 2, "both have the messages")
    offline_id = amended.last_id()

    replaced = call.ok("replace", path="chat", version=first, value={"text": "hello"})["version"]
    amended.wait(3, "the replacement arrives")
    erased = call.ok("erase", path="chat", version=second)["version"]
    call.ok("publish", path="chat", value="end")
    for stream in (plain, amended):
        wait_until(lambda: "end" in stream.values(), "the last message arrives")
        check(not events(stream, "missed"), f"amendments are not losses: {stream.events}")
    check(plain.values() == ["helo", "secret", "end"], f"amendments are opt-in: {plain.events}")

    resumed = Stream(b, "selector=chat&amendments=true", last_id=offline_id).wait_ready()
    resumed.wait(3, "a resumed stream catches up")
    for updates in (events(amended)[2:], events(resumed)):
        for update in updates:
            jsonschema.validate(update, UPDATE)
        check([(update["version"], update["amends"], update["value"], update.get("isErased"))
               for update in updates[:2]] ==
              [(replaced, first, {"text": "hello"}, None), (erased, second, None, True)], updates)
        check("amends" not in updates[2], updates)

    rows = history(Api(b))
    check([(row["value"], "amendedAt" in row) for row in rows] ==
          [({"text": "hello"}, True), ("end", False)], f"{rows}")
    check((rows[0]["version"], rows[0]["number"]) == (first, 1), "the message keeps its identity")
    later = Stream(b, "selector=chat&last=10").wait_ready()
    check(later.values() == [{"text": "hello"}, "end"], f"a new stream: {later.events}")
    call.fails(404, "NO_SUCH_TOPIC", "erase", path="chat", version=second)
    call.fails(404, "NO_SUCH_TOPIC", "replace", path="chat", version=second, value="back")


def an_erasure_is_retried_at_another_node(mesh):
    a, b = two(mesh)
    first, second = publish(Api(a), "one", "two")
    key = {"Idempotency-Key": "erase-1"}
    results = [Api(node).send("erase", json.dumps({"path": "chat", "version": first}), **key)
               for node in (a, b, a)]
    check(results[0][0] == 200 and results.count(results[0]) == 3, f"one erasure: {results}")
    other = Api(start(mesh, "c", *OPEN, seeds=[a]))
    mesh.wait_agreed(a, b, other.node)
    status, result = other.send("erase", json.dumps({"path": "chat", "version": second}), **key)
    check(status == 400, f"the key cannot be reused for another message: {status} {result}")
    check([row["value"] for row in history(other)] == ["two"], "which is still there")


def wrong_input_changes_nothing(mesh):
    key, users = api_key(mesh, "admin")
    writer, _ = api_key(mesh, "writer")
    a = start(mesh, "a", *OPEN, "--set", "auth.chain=users", "--set", f"auth.users_file={users}",
              "--set", 'permissions={"admin": ["*"], "writer": ["read:**", "update:**"]}')
    mesh.wait_ready(a)
    call = Api(a, key)
    version, = publish(call, "hello")
    for name, fields, expected in (
            ("set", {"value": 1, "ttl": -1}, "ttl must be"),
            ("set", {"value": 1, "ttl": 1.5}, "ttl must be"),
            ("set", {"value": 1, "ttl": "soon"}, "ttl must be"),
            ("set", {"value": 1, "ttl": 1000 * 2**32 + 1}, "ttl"),
            ("publish", {"value": 1, "ttl": "1s"}, "unknown field 'ttl'"),
            ("erase", {}, "needs: version"),
            ("erase", {"version": 1}, "version must be"),
            ("erase", {"version": "0-0-0"}, "version must be"),
            ("erase", {"version": version, "value": 1}, "unknown field 'value'"),
            ("replace", {"version": version}, "needs: value")):
        message = call.fails(400, "INVALID_ARGUMENT", name, path="chat", **fields)["message"]
        check(expected in message.lower(), f"{name} {fields}: {message}")
    status, result = call.send("replace?path=chat", b"text")
    check(status == 400 and "needs: version" in result["error"]["message"], f"{result}")
    check(call.get("events?selector=chat&amendments=yes")[0] == 400, "amendments is a boolean")
    check(call.get(f"erase?path=chat&version={version}")[0] == 405, "a GET never erases")
    call.fails(404, "NO_SUCH_TOPIC", "erase", path="chat", version="1-1-1")
    call.fails(404, "NO_SUCH_TOPIC", "erase", path="other", version=version)
    Api(a, writer).fails(403, "ACCESS_DENIED", "erase", path="chat", version=version)
    Api(a, writer).fails(403, "ACCESS_DENIED", "replace", path="chat", version=version, value=1)
    check([row["value"] for row in history(call)] == ["hello"], "the message is unchanged")
    status, _ = call.send(f"replace?path=chat&version={version}", b"hi",
                          **{"Content-Type": "text/plain"})
    check(status == 200 and history(call)[0]["value"] == "hi", "the body can be the value")


if __name__ == "__main__":
    need_port()
    run_tests([values_expire, messages_are_replaced_and_erased,
               an_erasure_is_retried_at_another_node, wrong_input_changes_nothing])
