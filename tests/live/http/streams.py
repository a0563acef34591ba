"""streams.py - the event stream of the HTTP API: what it tells, and that nothing is missed
over a lost connection. events.mjs tries it in a browser."""

import json
import re
import signal
import socket

from _http import OPEN, Api, Connection, Stream, hold, two
from _mesh import check, run_tests, wait_until
from _web import need_port, start

SITE = "https://app.example"


def wait_known(node, path, value):
    wait_until(lambda: value in [row["value"] for row in
                                 Api(node).ok("history", path=path, limit=1)["updates"]],
               f"{node.node_name} has {value!r} of {path}")


def streams_miss_no_message_over_a_lost_connection(mesh):
    a, b = two(mesh)
    call = Api(a)
    call.ok("keep", selector="chat/**", last=1000)
    call.ok("set", path="news", value="old")
    wait_until(lambda: Api(b).get("fetch?selector=news")[1]["total"] == 1, "b has the topic")
    stream = Stream(a, "selector=chat/%2B&last=0")
    news = Stream(b, "selector=news")
    news.wait(1, "the present value")
    wait_until(lambda: [event for event, _, _ in news.events][-1] == "ready", "then `ready`")
    for i in range(10):
        call.ok("publish", path=f"chat/{i % 3}", value=i)
    stream.wait(10, "ten messages")
    last_id = stream.events[-1][2]
    stream.close()
    for i in range(10, 30):
        call.ok("publish", path=f"chat/{i % 3}", value=i)
    again = Stream(b, "selector=chat/%2B", last_id)
    again.wait(20, "those that came meanwhile, at another node")
    check(sorted(again.values()) == list(range(10, 30)), f"each once: {again.values()}")
    call.ok("remove", selector="news")
    wait_until(lambda: news.events[-1][:2] == ("gone", {"path": "news", "reason": "removed"}),
               "a removed topic is named")


def a_resumed_stream_begins_with_reset(mesh):
    a, b = two(mesh)
    for path in ("prices/tea", "prices/ended"):
        Api(a).ok("set", path=path, value=path)
    stream = Stream(a, "selector=prices/**").wait_ready()
    stream.close()
    check("reset" not in [name for name, _, _ in stream.events], "a new stream has none")
    wait_until(lambda: Api(b).get("fetch?selector=prices/**")[1]["total"] == 2, "b has both")
    Api(b).ok("remove", selector="prices/ended")
    again = Stream(b, "selector=prices/**&selector=news", stream.last_id()).wait_ready()
    check([name for name, _, _ in again.events] == ["reset", "message", "ready"] and
          again.values() == ["prices/tea"], f"then only what still exists: {again.events}")


def no_message_is_repeated_when_access_returns(mesh):
    a = start(mesh, "a", *OPEN, "--set", "auth.chain=anonymous", "--set",
              "auth.anonymous_roles=member,backend", "--set",
              'permissions={"member": ["read:chat/**"], "backend": ["*"]}')
    mesh.wait_ready(a)
    call = Api(a)
    call.ok("keep", selector="chat/**", last=100)
    stream = Stream(a, "selector=chat/7&last=0").wait_ready()
    call.ok("publish", path="chat/7", value="one")
    stream.wait(1, "the first message")
    call.ok("sessions/roles", filter="all", remove=["member", "backend"])
    wait_until(lambda: stream.events[-1][0] == "gone", "access is revoked")
    call.ok("sessions/roles", filter="all", add=["member"])
    call.ok("publish", path="chat/7", value="two")
    wait_until(lambda: "two" in stream.values(), "access has returned")
    check(stream.values() == ["one", "two"], f"each message once: {stream.events}")


def streams_give_pieces_of_a_value_that_grows(mesh):
    a, b = two(mesh)
    call = Api(a)
    call.ok("append", path="answers/7", value="It costs")
    wait_until(lambda: Api(b).get("fetch?selector=answers/7")[1]["total"] == 1, "b has the topic")
    pieces, plain = Stream(b, "selector=answers/7&pieces=true"), Stream(b, "selector=answers/7")
    pieces.wait(1, "what there is")
    plain.wait(1, "the same")
    words = [" 10 \u20ac", " each", "."]
    for word in words:
        call.ok("append", path="answers/7", value=word)
    whole = "It costs" + "".join(words)
    wait_until(lambda: plain.values()[-1] == whole, "others get the whole value each time")

    def joined():
        text = b""
        for name, data, _ in list(pieces.events):
            if name == "message":
                text = data["value"].encode()
            elif name == "added":
                check(data["from"] == len(text) and "value" not in data, f"{data}")
                text += data["added"].encode()
        return text.decode()

    wait_until(lambda: joined() == whole, "the pieces are the rest")
    check("added" in [name for name, _, _ in pieces.events], f"{pieces.events}")
    check("added" not in [name for name, _, _ in plain.events], f"{plain.events}")
    call.ok("set", path="answers/7", value="new")
    wait_until(lambda: pieces.values()[-1] == "new", "another value comes whole")


def streams_say_who_is_in_a_room(mesh):
    a, b = two(mesh, "--set", "rooms.grace=1s")
    busy = mesh.ctl_stream(b, "room", "enter", "chat/7", '{"mood": "busy"}')
    wait_until(lambda: Api(a).get("rooms/count?room=chat/7")[1]["count"] == 1, "one is there")
    stream = Stream(a, "room=chat/7")
    wait_until(lambda: stream.events, "the list")
    name, data, _ = stream.events[0]
    check((name, data["count"], data["users"][0]["data"]) == ("list", 1, {"mood": "busy"}),
          f"{stream.events}")
    other = mesh.ctl_stream(b, "room", "enter", "chat/7", '{"mood": "free"}')
    wait_until(lambda: len(stream.events) == 2, "another one comes")
    other.kill()
    busy.kill()
    wait_until(lambda: stream.events[-1][1]["count"] == 0, "both leave", 60)
    names = [name for name, _, _ in stream.events]
    check(names[:3] == ["list", "entered", "left"] and "updated" not in names, f"{stream.events}")
    Api(a).ok("set", path="a", value=1)
    both = Stream(a, "room=chat/7&selector=a")
    wait_until(lambda: {name for name, _, _ in both.events} == {"list", "message", "ready"},
               "one stream has a room and topics")


def a_stream_that_is_not_read_delays_nobody(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    with socket.create_connection(("127.0.0.1", a.web)) as still:
        still.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        still.sendall(b"GET /api/events?selector=** HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        stream = Stream(a, "selector=last")
        call = Api(a)
        for i in range(300):
            call.ok("set", path=f"big/{i}", value="x" * 20000)
        call.ok("set", path="last", value=1)
        stream.wait(1, "the other one goes on")


def a_stream_without_a_message_misses_none(mesh):
    """Its connection is lost before the first one, with and without older messages."""
    a, b = two(mesh)
    call = Api(a)
    call.ok("keep", selector="**", last=1000)
    call.ok("publish", path="old/1", value="before")
    for selector in ("old/**", "new/**"):
        stream = Stream(a, f"selector={selector}").wait_ready()
        stream.close()
        call.ok("publish", path=selector.replace("**", "1"), value="meanwhile")
        wait_known(b, selector.replace("**", "1"), "meanwhile")
        again = Stream(b, f"selector={selector}", stream.last_id()).wait_ready()
        check(again.values() == ["meanwhile"], f"{selector}: {again.events}")


def each_message_comes_once_over_many_connections(mesh):
    """A path is quiet during one of them. Two selectors match another one."""
    a, b = two(mesh)
    call, query = Api(a), "selector=chat/%2B&selector=news&selector=chat/1"
    call.ok("keep", selector="**", last=1000)
    stream = Stream(a, query).wait_ready()
    for turn, paths in enumerate((("chat/1", "chat/2", "news"), ("chat/2",), ("news",),
                                  ("chat/1", "chat/2", "news"))):
        stream.close()
        node = (b, a)[turn % 2]
        for path in paths:
            call.ok("publish", path=path, value=f"{path} {turn}")
            wait_known(node, path, f"{path} {turn}")
        stream = Stream(node, query, stream.last_id()).wait_ready()
        got = sorted(stream.values())
        check(got == [f"{path} {turn}" for path in paths], f"turn {turn}: {stream.events}")
    call.ok("remove", selector="chat/2")
    wait_until(lambda: stream.events[-1][0] == "gone", "a path is removed")
    again = Stream(a, query, stream.last_id()).wait_ready()
    check([name for name, _, _ in again.events] == ["reset", "ready"],
          f"nothing is new: {again.events}")


def an_id_of_a_mesh_that_is_gone_tells_of_the_loss(mesh):
    a, other = start(mesh, "a", *OPEN), start(mesh, "other", *OPEN)
    mesh.wait_ready(a, other)
    stream = Stream(a, "selector=chat/**").wait_ready()
    Api(a).ok("publish", path="chat/1", value=1)
    stream.wait(1, "a message")
    for wanted in (["reset", "missed", "ready"], ["reset", "ready"]):
        stream = Stream(other, "selector=chat/**", stream.last_id()).wait_ready()
        check([name for name, _, _ in stream.events] == wanted, f"{stream.events}")


def wrong_streams_are_refused_whole(mesh):
    a = start(mesh, "a", *OPEN, "--set", 'permissions={"*": ["read", "update", "modify"]}')
    mesh.wait_ready(a)
    Api(a).ok("set", path="p/0", value=1)
    most = "&".join(f"selector=p/{i}" for i in range(32))
    check(Stream(a, most).wait_ready().values() == [1], "32 selectors")
    for query, last_id, wanted in ((f"{most}&selector=q", "", 400), ("last=1", "", 400),
                                   ("selector=p/0&selector=a//b", "", 400),
                                   ("selector=p/0&room=chat", "", 403),
                                   ("selector=p/0", "17", 400), ("selector=p/0", "x" * 5000, 400)):
        status, answer = Api(a).send(f"events?{query}", None, "GET", **{"Last-Event-ID": last_id})
        check(status == wanted and "error" in answer, f"{query[-30:]}: {status} {answer}")


def the_last_id_may_be_in_the_query(mesh):
    """Polyfills of EventSource send it there."""
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call, ids = Api(a), []
    call.ok("keep", selector="chat/**", last=100)
    for value in ("first", "second", "third"):
        ids.append(Stream(a, "selector=chat/7").wait_ready().last_id())
        call.ok("publish", path="chat/7", value=value)
    query = f"selector=chat/7&lastEventId={ids[1]}"
    for stream, values in ((Stream(a, query), ["second", "third"]),
                           (Stream(a, "selector=chat/7&lastEventId="), []),
                           # A browser reconnects to the same URL, with the newer id in the header.
                           (Stream(a, query, ids[2]), ["third"])):
        check(stream.wait_ready().values() == values, f"{values}: {stream.events}")
    for wrong in ("17", "x" * 5000):
        check(call.get(f"events?selector=chat/7&lastEventId={wrong}")[0] == 400, "not an id")


def check_retry(node, statuses):
    """Checks that an EventSource is asked to reconnect, and that other clients get the status."""
    target = "/api/events?selector=a"
    response = Connection(node).request("GET", target, "Accept: */*")
    check(response.status in statuses and "error" in response.json(), f"{response}")
    connection = Connection(node)
    response = connection.request("GET", target, "Accept: text/event-stream", "Last-Event-ID: 0",
                                  f"Origin: {SITE}")
    check((response.status, response.headers.get_content_type()) == (200, "text/event-stream") and
          response.headers["Access-Control-Allow-Origin"] == SITE, f"{response}")
    body = response.body or connection.file.read()
    check(re.search(rb"^retry: \d+\n", body, re.M) and not re.search(rb"^(id|data):", body, re.M),
          f"the stream ends without an event, and keeps the client's id: {body}")


def an_event_source_retries_after_temporary_errors(mesh):
    """Browsers never reconnect after a status other than 200."""
    words = [*OPEN, "--set", f"web.origins={SITE}"]
    a = start(mesh, "a", *words, "--expect", "2", "--set", "drain.limit=2m")
    check_retry(a, [503])
    b = start(mesh, "b", *words, seeds=[a])
    mesh.wait_ready(a, b)
    wanted = Connection(a).request("GET", "/api/events?selector=a//b", "Accept: text/event-stream")
    check(wanted.status == 400, f"a permanent error keeps its status: {wanted}")
    release = hold(mesh, b, Api(a))
    a.signal(signal.SIGTERM)
    wait_until(lambda: Api(a)("members")[0] == 503, "a drains")
    check_retry(a, [503])
    release()

    full = start(mesh, "full", *words, "--set", "sessions.max=16")
    mesh.wait_ready(full)
    streams = [Stream(full, "selector=a").wait_ready() for _ in range(16)]
    check_retry(full, [429, 503])
    streams[0].close()
    wait_until(lambda: Connection(full).request("GET", "/api/events?selector=a").status == 200,
               "a stream that ends frees its session")


def curl_reads_a_stream_and_goes_on_at_another_node(mesh):
    a, b = two(mesh)
    call = Api(b)
    call.ok("keep", selector="chat/**", last=1000)

    def read(node, *words):
        curl = mesh.run("curl", ["curl", "-sN", *words,
                                 f"http://127.0.0.1:{node.web}/api/events?selector=chat/**"])
        wait_until(lambda: "event: ready" in curl.out(), "curl prints what comes at once")
        return curl

    def values(curl):
        return [json.loads(one)["value"] for one in re.findall(r"^data: (.+)\n", curl.out(), re.M)]

    first = read(a)
    call.send("publish", b'{"path": "chat/7", "value": {"lines":\r\n [1,\n 2]}}')
    wait_until(lambda: values(first) == [{"lines": [1, 2]}], "JSON with line breaks is one line")
    a.kill()
    first.wait_exit()
    wait_until(lambda: call("publish", path="chat/7", value="meanwhile")[0] == 200, "b goes on")
    last_id = re.findall(r"^id: (.+)$", first.out(), re.M)[-1]
    again = read(b, "-H", f"Last-Event-ID: {last_id}")
    check(values(again) == ["meanwhile"], again.out())


if __name__ == "__main__":
    need_port()
    run_tests([streams_miss_no_message_over_a_lost_connection,
               a_stream_without_a_message_misses_none,
               each_message_comes_once_over_many_connections,
               an_id_of_a_mesh_that_is_gone_tells_of_the_loss,
               no_message_is_repeated_when_access_returns,
               a_resumed_stream_begins_with_reset,
               wrong_streams_are_refused_whole,
               the_last_id_may_be_in_the_query,
               an_event_source_retries_after_temporary_errors,
               curl_reads_a_stream_and_goes_on_at_another_node,
               streams_give_pieces_of_a_value_that_grows,
               streams_say_who_is_in_a_room,
               a_stream_that_is_not_read_delays_nobody])
