"""Emitted messages over HTTP: the call `emit`, also in batches, and streams with `emitted`."""

import re
import subprocess
from typing import Any

import jsonschema

from _http import DESCRIBED, OPEN, Api, Stream, resolved, two
from _mesh import check, run_tests, wait_until
from _web import start


def emitted(stream: Stream, count: int) -> list[Any]:
    """Waits for that many emitted messages, and returns all."""
    def found() -> list[Any]:
        return [data for name, data, _ in stream.events if name == "emitted"]

    wait_until(lambda: len(found()) >= count, f"{count} emitted messages")
    schema = jsonschema.Draft7Validator(resolved(DESCRIBED["components"]["schemas"]["Emitted"]))
    for message in found():
        schema.validate(message)
    return found()


def a_message_reaches_streams_on_another_node(mesh: Any) -> None:
    a, b = two(mesh)
    streams = [Stream(b, "selector=s/**&selector=s/%2B&emitted=true").wait_ready() for _ in "12"]
    plain, call = Stream(b, "selector=s/**").wait_ready(), Api(a)
    pairs = [["a", "1"], ["a", 'é"\n'], [":correlation", "AP8="]]
    check(call.ok("emit", path="s/1", value=21.5, headers={"unit": "C"}) == {"dropped": 0}, "ok")
    call.ok("emit", path="s/2", value="AP8=", type="binary", headers=pairs, delivery=2)
    call.send("emit?path=s/3&delivery=0", b'{"a":\n1}', **{"Content-Type": "application/json"})
    for stream in streams:
        got = emitted(stream, 3)
        check(got == [{"path": "s/1", "value": 21.5, "headers": [["unit", "C"]]},
                      {"path": "s/2", "value": "AP8=", "type": "binary", "headers": pairs},
                      {"path": "s/3", "value": {"a": 1}}], f"each once, as sent: {got}")
    call.ok("set", path="s/end", value="end")
    call.ok("publish", path="s/news", value="news")
    call.ok("publish", path="s/news", value="more")
    for stream in (plain, streams[0]):
        wait_until(lambda stream=stream: {"end", "more"} <= set(map(str, stream.values())), "all")
        got = sorted(data["value"] for name, data, _ in stream.events if name == "message")
        check(got == ["end", "more", "news"], f"values and messages arrive once: {got}")
    check(emitted(plain, 0) == [], "emitted messages are opt-in")


def a_retained_message_is_also_a_value(mesh: Any) -> None:
    a, b = two(mesh)
    stream, call = Stream(b, "selector=door&emitted=true").wait_ready(), Api(a)
    call.ok("emit", path="door", value="open", retain=True)
    check(call.ok("fetch", selector="door")["topics"][0]["value"] == "open", "it is stored")
    late = Stream(a, "selector=door&emitted=true").wait_ready()
    check([name for name, _, _ in late.events] == ["message", "ready"], str(late.events))
    wait_until(lambda: "message" in [name for name, _, _ in stream.events], "the value changes")
    call.ok("emit", path="door", retain=True)
    check(emitted(stream, 2) == [{"path": "door", "value": "open", "isRetained": True},
                                 {"path": "door", "isRetained": True}], str(stream.events))
    check(call.ok("fetch", selector="door")["total"] == 0, "it is cleared")


def a_batch_keeps_the_order_across_paths_and_levels(mesh: Any) -> None:
    a, b = two(mesh)
    stream = Stream(b, "selector=s/**&emitted=true").wait_ready()
    answer = Api(a).ok("batch", writes=[
        {"op": "emit", "path": f"s/{i % 7}", "value": i, "delivery": i // 20 % 3}
        for i in range(300)])
    check(answer == {"results": [{"dropped": 0}] * 300, "failed": 0}, str(answer))
    check([message["value"] for message in emitted(stream, 300)] == list(range(300)), "in order")


def permissions_and_keys_apply(mesh: Any) -> None:
    a = start(mesh, "a", *OPEN, "--set", 'permissions={"*": ["read:s/open", "update:s/**"]}')
    mesh.wait_ready(a)
    stream, call = Stream(a, "selector=s/**&emitted=true").wait_ready(), Api(a)
    call.fails(403, "ACCESS_DENIED", "emit", path="other", value=1)
    call.fails(400, "INVALID_ARGUMENT", "emit", path="s/open", value=1, ttl=5)
    call.fails(400, "INVALID_PATH", "emit", path="s/+", value=1)
    call.ok("emit", path="s/secret", value="secret")
    for _ in range(2):
        status, _ = call.send("emit", '{"path": "s/open", "value": 1}', **{"Idempotency-Key": "k"})
        check(status == 200, "a retry succeeds")
    call.ok("emit", path="s/open", value=2)
    check([message["value"] for message in emitted(stream, 2)] == [1, 2], str(stream.events))


def sessions_have_their_name_and_inbox(mesh: Any) -> None:
    a = start(mesh, "a", *OPEN, "--mqtt", "--set", "mqtt.port=0")
    mesh.wait_ready(a)
    port = re.findall(r" mqtt=\S+:(\d+)", a.log())[0]
    subprocess.run(["mosquitto_sub", "-h", "127.0.0.1", "-p", port, "-i", "boiler", "-c", "-q", "1",
                    "-t", "jobs", "-E"], check=True, timeout=60)
    call = Api(a)
    call.ok("batch", writes=[{"op": "emit", "path": "jobs", "value": "heat"}] * 3)

    def offline() -> list[Any]:
        rows = call.ok("sessions", filter="$Name is 'boiler'")["sessions"]
        return [row for row in rows if row["state"] == "disconnected"]

    [row] = wait_until(offline, "the session is offline")
    check((row["properties"]["$Name"], row["properties"]["$Transport"], row["inboxMessages"]) ==
          ("boiler", "mqtt", 3) and row["inboxBytes"] >= 12 and row["expiry"] > 0, str(row))


if __name__ == "__main__":
    run_tests([a_message_reaches_streams_on_another_node,
               a_retained_message_is_also_a_value,
               a_batch_keeps_the_order_across_paths_and_levels,
               permissions_and_keys_apply,
               sessions_have_their_name_and_inbox])
