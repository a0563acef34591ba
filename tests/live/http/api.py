"""api.py - backends without a weft client: what calls do, and what wrong ones are told."""

import json
import os
import re
import signal
import socket
import threading
import time

import _shared as shared
from _http import ALLOW, OPEN, Api, Stream, api_key, hold, in_flight, meanwhile, talk, two
from _mesh import check, in_own_network, run_tests, wait_until
from _web import need_port, request, start

ELSEWHERE = "10.9.8.7"  # in a network namespace of the test


def sessions_of_http(mesh, node):
    """id -> properties"""
    rows = mesh.json(node, "session", "ls", "--filter", "$Transport is 'http'", "--keys",
                     "$Principal,$ClientIP", code=None)["sessions"]
    return {row["id"]: row["properties"] for row in rows}


def topics_are_set_read_and_removed_at_any_node(mesh):
    a, b = two(mesh)
    call, other = Api(a), Api(b)
    version = call.ok("set", path="shop/tea", value={"stock": 12})["version"]
    wait_until(lambda: other.get("fetch?selector=shop/tea")[1]["total"] == 1, "b has the topic")
    topic = other.ok("fetch", selector="shop/**")["topics"][0]
    check(topic == {"path": "shop/tea", "value": {"stock": 12}, "version": version}, f"{topic}")
    big = b'{"path": "shop/n", "value": {"id": 12345678901234567890, "x":\n 1.50}}'
    check(call.send("set", big)[0] == 200, "a value passes as it is")
    raw = talk(a, b"GET /api/fetch?selector=shop/n HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", 0.5)
    check(b'{"id": 12345678901234567890, "x":\n 1.50}' in raw, f"digit by digit: {raw}")
    call.fails(409, "UNSATISFIED_CONSTRAINT", "set", path="shop/tea", value=1, ifAbsent=True)
    newer = call.ok("set", path="shop/tea", value={"stock": 11}, ifVersion=version)["version"]
    call.fails(409, "UNSATISFIED_CONSTRAINT", "set", path="shop/tea", value=1, ifVersion=version)
    check(newer != version, "a new version")
    check(call.ok("remove", selector="shop/**") == {"removed": 2}, "both are gone")


def a_body_can_be_the_value_itself(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    for path, kind, body in (("text", "text/plain; charset=utf-8", "häh \"x\"".encode()),
                             ("json", "application/json", b'{"a": [1]}'),
                             ("picture", "image/png", bytes(range(256)))):
        status, answer = call.send(f"set?path=files/{path}", body, **{"Content-Type": kind})
        check(status == 200, f"{path}: {status} {answer}")
    rows = {row["path"]: row for row in call.ok("fetch", selector="files/**")["topics"]}
    check(rows["files/text"]["value"] == 'häh "x"', f"{rows}")
    check(rows["files/json"]["value"] == {"a": [1]}, f"{rows}")
    check(rows["files/picture"]["type"] == "binary", f"{rows}")
    status, _ = call.send("set?path=files/bad", b"{", **{"Content-Type": "application/json"})
    check(status == 400, "what is no JSON is refused")
    form = {"Content-Type": "application/x-www-form-urlencoded"}  # the default of curl -d
    for kind, body, value in (("json", b'{"a": 1}', {"a": 1}), ("string", b'{"a": 1}', '{"a": 1}'),
                              ("binary", b"\x00\xff", "AP8="), ("int64", b"-7", -7),
                              ("double", b"1.5", 1.5)):
        for number, headers in enumerate((form, {"Content-Type": "application/json"}, {})):
            path = f"typed/{kind}/{number}"
            status, answer = call.send(f"set?path={path}&type={kind}", body, **headers)
            check(status == 200, f"type={kind} with {headers}: {status} {answer}")
            row = call.ok("fetch", selector=path)["topics"][0]
            check(row["value"] == value, f"type={kind} overrides {headers}: {row}")
    for kind, body in (("json", b"{"), ("string", b"\xff"), ("int64", b"x"), ("other", b"1")):
        status, answer = call.send(f"set?path=typed/bad&type={kind}", body, **form)
        check(status == 400, f"{body} is not of type {kind}: {status} {answer}")
    call.ok("set", path="numbers/n", value=7, type="int64")
    call.fails(409, "TOPIC_EXISTS_MISMATCH", "set", path="numbers/n", value=7)


def messages_are_kept_and_read(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    call.ok("keep", selector="chat/**", last=10, age="1h", authors=True)
    check(call.get("rules")[1]["rules"] == [
        {"selector": "chat/**", "last": 10, "age": 3600000, "authors": True}], "one rule")
    for i in range(5):
        call.ok("publish", path="chat/7", value=f"m{i}")
    page = call.get("history?path=chat/7&limit=2")[1]["updates"]
    check([update["value"] for update in page] == ["m3", "m4"], f"the newest two: {page}")
    older = call.ok("history", path="chat/7", before=page[0]["version"])["updates"]
    check([update["value"] for update in older] == ["m0", "m1", "m2"], f"{older}")
    call.ok("unkeep", selector="chat/**")


def requests_have_one_outcome(mesh):
    a, b = two(mesh)
    call = Api(a)
    error = call.fails(404, "NO_HANDLER", "request", path="orders/new", value=1)
    check(not error["mayHaveRun"], f"{error}")
    mesh.ctl_stream(b, "reply", "echo", "--echo")
    slow = mesh.ctl_stream(b, "reply", "slow", "--command", "sleep 20")
    check(call.ok("request", path="echo", value={"a": 1}) == {"value": {"a": 1}}, "echoed")
    error = call.fails(504, "TIMEOUT", "request", path="slow", value=1, timeout=300)
    check(error["mayHaveRun"], f"{error}")
    result = meanwhile(lambda: Api(a)("request", path="slow", value=1))
    wait_until(lambda: in_flight(mesh, a, "slow") > 0, "the handler has the request")
    slow.kill()
    status, answer = result()
    check(status == 502 and answer["error"]["mayHaveRun"], f"a killed handler: {answer}")


def a_request_waits_for_a_handler(mesh):
    a, b = two(mesh)
    call = Api(a)
    call.fails(404, "NO_HANDLER", "request", path="late", wait=300)
    call.fails(400, "INVALID_ARGUMENT", "request", path="late", wait="1h")
    call.fails(400, "INVALID_ARGUMENT", "request", path="late", wait="1s", filter="all")

    def tries():
        return mesh.counters(a)["requests_no_handler"]

    def has_tried(before):
        wait_until(lambda: tries() >= before + 3, "it is tried again and again")

    body = b'{"path": "late", "value": "gone", "wait": "1m"}'
    with socket.create_connection(("127.0.0.1", a.web)) as sock:
        sock.sendall(b"POST /api/request HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n"
                     b"\r\n%s" % (len(body), body))
        has_tried(tries())
    result = meanwhile(lambda: call("request", path="late", value="here", wait="1m"))
    has_tried(tries())
    log = os.path.join(mesh.folder, "asked")
    mesh.ctl_stream(b, "reply", "late", "--command", f"tee -a {log}")
    check(result() == (200, {"value": "here"}), f"the handler has come: {result()}")
    with open(log, encoding="utf-8") as file:
        check(file.read() == "here", "a caller that has hung up waits no more")
    result = meanwhile(lambda: call("request", path="never", wait="1m"))
    has_tried(tries())
    a.signal(signal.SIGTERM)
    status, answer = result()
    check(status in (502, 503) and a.wait_exit() == 0, f"the node stops: {status} {answer}")


def who_hangs_up_cancels_the_request(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "slow", "--command", "sleep 20")
    body = b'{"path": "slow", "value": 1}'
    sock = socket.create_connection(("127.0.0.1", a.web))
    sock.sendall(b"POST /api/request HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s"
                 % (len(body), body))
    wait_until(lambda: in_flight(mesh, a, "slow") == 1, "the handler has the request")
    sock.close()
    wait_until(lambda: in_flight(mesh, a, "slow") == 0, "it is cancelled")


def a_call_with_a_key_is_made_once(mesh):
    a = start(mesh, "a", *OPEN, *ALLOW)
    log = os.path.join(mesh.folder, "pours")
    mesh.ctl_stream(a, "reply", "tea/pour", "--command", f"sleep 1; echo x >>{log}; wc -l <{log}")

    def pour(key, value=1, path="tea/pour", call="request", token=None):
        return Api(a, token).send(call, json.dumps({"path": path, "value": value}),
                                  **{"Idempotency-Key": key})

    def poured():
        with open(log, encoding="utf-8") as file:
            return len(file.readlines())

    together = []
    threads = [threading.Thread(target=lambda: together.append(pour("first"))) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    again = pour("first")
    check(again[0] == 200 and together == 3 * [again] and poured() == 1, f"{together} {again}")
    status, answer = pour("first", 2)
    check((status, answer["error"]["code"]) == (400, "INVALID_ARGUMENT"), f"other fields: {answer}")
    check(pour("second") != again and poured() == 2, "another key is another call")

    body = b'{"path":"tea/pour","value":1}'
    with socket.create_connection(("127.0.0.1", a.web)) as sock:
        sock.sendall(b"POST /api/request HTTP/1.1\r\nHost: 127.0.0.1\r\nIdempotency-Key: lost\r\n"
                     b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        wait_until(lambda: in_flight(mesh, a, "tea/pour") == 1, "the handler has it")
    wait_until(lambda: poured() == 3, "the call goes on although its client is gone")
    status, answer = Api(a).send("request", body, **{"Idempotency-Key": "lost"})
    check((status, answer["value"].strip(), poured()) == (200, "3", 3), f"its answer: {answer}")

    check(pour("first", token="weft_bob_x") != again and poured() == 4, "so is another token's")
    check(pour("nobody", path="nobody")[0] == 404, "nothing was done")
    mesh.ctl_stream(a, "reply", "nobody", "here")
    check(pour("nobody", path="nobody")[0] == 200, "so it is tried again")
    versions = {pour("said", path="chat/7", call="publish")[1]["version"] for _ in range(3)}
    check(len(versions) == 1, f"one message: {versions}")
    check(pour("x" * 256)[0] == 400, "the key is too long")


def a_request_reaches_all_sessions_that_match(mesh):
    a, b = two(mesh, *OPEN)
    sessions = {mesh.ctl_stream(node, "--prop", "tier=gold", "reply", "--direct", "ping", tier)
                .session: tier for node, tier in ((a, "one"), (b, "two"))}
    silent = mesh.ctl_stream(b, "session", "open", "--prop", "tier=gold").session
    answer = Api(a).ok("request", path="ping", filter="tier is 'gold'", timeout="5s")
    told = {part["session"]: part.get("value") or part["error"]["code"]
            for part in answer["answers"]}
    check(told == {**sessions, silent: "UNHANDLED"}, f"{answer}")
    check((answer["sent"], answer["answered"], answer["isComplete"]) == (3, 3, True), f"{answer}")
    check(Api(a).ok("request", path="ping", filter="tier is 'none'")["answers"] == [], "nobody")
    Api(a).fails(400, "INVALID_FILTER", "request", path="ping", filter="tier is")
    Api(a).fails(400, "INVALID_ARGUMENT", "request", path="ping", filter="all", session=silent)


def a_key_is_a_user(mesh):
    key, users = api_key(mesh, "shop")
    rights = '{"shop": ["read:shop/**", "update:shop/**", "modify:shop/**"]}'
    a = start(mesh, "a", *OPEN, "--set", "auth.chain=users", "--set", f"auth.users_file={users}",
              "--set", f"permissions={rights}")
    a.wait_log(" ready")
    call = Api(a, key)
    call.ok("set", path="shop/tea", value=1)
    call.fails(403, "ACCESS_DENIED", "set", path="other/tea", value=1)
    wrong = [Api(a, token).fails(401, "ACCESS_DENIED", "set", path="shop/tea", value=2)
             for token in (key + "0", "weft_nobody_" + "0" * 48)]
    check(wrong[0] == wrong[1], f"the same words, whoever has a line: {wrong}")
    Api(a).fails(401, "ACCESS_DENIED", "set", path="shop/tea", value=2)
    with open(users, "w", encoding="utf-8") as file:
        file.write("# nobody\n")
    a.signal(signal.SIGHUP)
    wait_until(lambda: call("set", path="shop/tea", value=3)[0] == 401, "the key is withdrawn")


def a_key_that_is_replaced_for_all_nodes_works_no_more(mesh):
    (old, _), (new, users) = api_key(mesh, "shop"), api_key(mesh, "shop")
    with open(users, encoding="utf-8") as file:
        lines = file.read().splitlines()
    a = start(mesh, "a", *OPEN, *shared.words(mesh, "a", "--set", "auth.chain=users,anonymous",
                                              "--set", "auth.users_file=/dev/null"))
    mesh.wait_ready(a)

    def repeat(key):
        body = json.dumps({"path": "tea", "value": 1}).encode()
        return Api(a, key).send("set", body, **{"Idempotency-Key": "once"})[0]

    shared.put(mesh, a, "role shop view_mesh read update modify")
    shared.put(mesh, a, f"user {lines[0]}")
    check(repeat(old) == 200, "the response is stored")
    stream = Stream(a, "selector=tea", key=old).wait_ready()
    shared.put(mesh, a, f"user {lines[1]}")
    wait_until(lambda: Api(a, old)("members")[0] == 401, "the old key is refused")
    check(repeat(old) == 401, "it gets no stored response")
    stream.wait_ended("its stream ends")
    stream = Stream(a, "selector=tea", key=new).wait_ready()
    shared.push(mesh, a, "role shop view_mesh read\n")
    stream.wait_ended("so does that of a key whose line is deleted")


def calls_without_a_key_share_no_session_with_other_machines(mesh):
    """A login handler may let in one address only."""
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    for source in ("127.0.0.2", "127.0.0.3", "127.0.0.2"):
        Api(a, source=source).ok("members")
    addresses = sorted(row["$ClientIP"].split(":")[0] for row in sessions_of_http(mesh, a).values())
    check(addresses == ["127.0.0.2", "127.0.0.3"], f"{addresses}")


def keys_do_not_cross_a_network_in_the_clear(mesh):
    if not in_own_network(keys_do_not_cross_a_network_in_the_clear, ELSEWHERE):
        return
    everywhere = [*OPEN, "--set", "web.host=0.0.0.0"]
    refused = mesh.spawn("open", *everywhere)
    check(refused.wait_exit() == 2 and "anyone who can reach" in refused.log(), "no rules")
    for name, words, wanted in (("a", ["--set", "web.proxies=10.0.0.5"], 403),
                                ("b", ["--set", f"web.proxies={ELSEWHERE}"], 200),
                                ("c", ["--insecure"], 200)):
        node = start(mesh, name, *everywhere, *ALLOW, *words)
        mesh.wait_ready(node)
        status, answer = Api(node, "weft_shop_x", ELSEWHERE, ELSEWHERE)("members")
        check(status == wanted, f"{words}: {status} {answer}")
        Api(node, "weft_shop_x").ok("members")


def filters_leave_out_the_sessions_of_calls(mesh):
    """But not streams: a user who is logged out must hear no more."""
    a, b = two(mesh, *ALLOW)
    call = Api(a, "weft_shop_x")
    Api(b, "weft_other_x").ok("members")
    mesh.ctl_stream(b, "--user", "ada", "session", "open")
    Stream(b, "selector=news", key="weft_bob_x").wait_ready()
    slow = hold(mesh, a, Api(a, "weft_shop_x"))
    others = {"filter": "$Principal is 'ada' or $Transport is 'http'"}
    wait_until(lambda: call.ok("sessions", **others)["total"] == 2, "the session and the stream")
    check(call.ok("request", path="ping", **others)["sent"] == 2, "they are asked")
    check(call.ok("sessions/close", expectMax=2, **others)["applied"] == 2, "and closed")
    check(slow() == (200, {"value": "done"}), "another call of the token goes on")
    names = sorted(row["$Principal"] for row in sessions_of_http(mesh, a).values())
    check(names == ["other", "shop"], f"other clients see these sessions: {names}")


def a_change_that_misses_a_node_was_perhaps_made(mesh):
    """Proxies repeat a call after 503, so that is no such status."""
    a, b = two(mesh, "--set", "gossip.period_ms=20000")  # b stays a member while it stands still
    mesh.ctl_stream(a, "session", "open", "--prop", "tier=gold")
    far = mesh.ctl_stream(b, "session", "open", "--prop", "tier=gold").session
    gold = {"filter": "tier is 'gold'"}
    wait_until(lambda: Api(a)("sessions/set", session=far, properties={"desk": "1"})[0] == 200,
               "a knows where the session is")
    b.signal(signal.SIGSTOP)
    results = [meanwhile(lambda target=target: Api(a)("sessions/set", properties={"desk": "7"},
                                                      **target))
               for target in ({"session": far}, gold)]
    for status, answer in (result() for result in results):
        check(status in (502, 504) and answer["error"]["mayHaveRun"], f"{status} {answer}")
    check("1 of 2 nodes" in results[1]()[1]["error"]["message"], f"{results[1]()}")


def sessions_are_changed_by_id_and_by_filter(mesh):
    a, b = two(mesh)
    call = Api(a)
    mesh.ctl_stream(b, "session", "open", "--number", "3", "--prop", "tier=trial")
    pass_on = {"filter": "tier is 'trial'"}
    wait_until(lambda: call.ok("sessions", **pass_on)["total"] == 3, "three sessions")
    for wrong in ({}, {"session": "x", **pass_on}, {"filter": ""}):
        call.fails(400, "INVALID_ARGUMENT", "sessions/close", **wrong)
    call.fails(409, "LIMIT_REACHED", "sessions/close", expectMax=0, **pass_on)
    call.fails(409, "LIMIT_REACHED", "sessions/close", expectMax=2, **pass_on)
    check(call.ok("sessions/close", dryRun=True, **pass_on)["matched"] == 3, "counted")
    call.ok("sessions/set", properties={"tier": "gold"}, **pass_on)
    rows = call.ok("sessions", filter="tier is 'gold'", keys="tier")["sessions"]
    check(len(rows) == 3 and rows[0]["properties"] == {"tier": "gold"}, f"{rows}")
    done = call.ok("sessions/close", session=rows[0]["id"], reason="bye")
    check(done["applied"] == 1, f"{done}")
    done = call.ok("sessions/close", filter="tier is 'gold'", expectMax=2)
    check(done["applied"] == 2 and done["isComplete"], f"{done}")


def wrong_calls_are_told_what_to_do(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    check("dryrun" in call.fails(400, "INVALID_ARGUMENT", "sessions/close", filter="all",
                                 dryrun=True)["message"], "an unknown field is named")
    check(call.send("set", b'{"path": "a", "path": "b", "value": 1}')[0] == 400, "a field twice")
    check(call.send("set", b'[1]')[0] == 400, "no object")
    call.fails(400, "INVALID_ARGUMENT", "set", path="a")
    call.fails(404, "INVALID_PATH", "nothing")
    check(call.get("set")[0] == 405, "what changes something needs POST")
    check(call.send("set?token=x", b"{}")[0] == 400, "a token has no place in an address")
    for query in ("sessions/set?filter=all&properties=%7Bx", "sessions/roles?filter=all&add=%5B%22",
                  "set?path=a&value=%7B", "set?%ff=1", "history?path=a&limit=4294967297"):
        status, answer = call.send(query)
        check(status == 400, f"{query}: {status} {answer}")
    check(call.send("set?path=a&value=5")[0] == 200, "a value in the address")
    before = sessions_of_http(mesh, a)
    for _ in range(4):
        call.fails(400, "INVALID_ARGUMENT", "request", path="a", timeout="1h")
        call.fails(400, "INVALID_ARGUMENT", "sessions/set", filter="all", properties={"a\0": "b"})
        call.fails(400, "INVALID_ARGUMENT", "sessions/roles", filter="all", add=["a\0"])
    after = sessions_of_http(mesh, a)
    check(len(before) == 1 and before.keys() == after.keys(), f"one session: {before} {after}")
    for _ in range(4):
        call.fails(400, "INVALID_ARGUMENT", "sessions", filter="x" * 20000)
    call.fails(400, "INVALID_FILTER", "sessions", filter="all" + " " * 16370)  # just too long
    error = call.fails(400, "INVALID_FILTER", "sessions/close", filter="all or\n tier = 1")
    check((error["line"], error["column"]) == (2, 7), f"the place of the mistake: {error}")
    call.fails(400, "INVALID_FILTER", "sessions/close", filter="all) or (all")
    call.fails(400, "INVALID_ARGUMENT", "request", path="a", filter="")
    check(sessions_of_http(mesh, a).keys() == before.keys(), "the session has stayed")
    call.ok("set", path="a", value=1)
    status, answer = call.send("set", b"", **{"Content-Length": str(2 << 20)})
    check(status == 413, f"{status} {answer}")


def bodies_and_addresses_may_come_from_any_tool(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    body = '{"path": "caf\u00e9/one", "value": 1}'
    check(call.send("set", body.encode("utf-8-sig"))[0] == 200, "a byte-order mark")
    for encoding in ("utf-16", "latin-1"):
        status, answer = call.send("set", body.encode(encoding))
        check(status == 400 and "UTF-8" in answer["error"]["message"], f"{encoding}: {answer}")
    status, answer = call.send("set?path=logo", b"\x1f\x8b", **{"Content-Encoding": "gzip"})
    check(status == 400 and "Content-Encoding" in answer["error"]["message"], f"{answer}")
    for selector in ("+/one", "caf%C3%A9/+", "caf%C3%A9/%2B", "+/+"):
        check(Api(a).get(f"fetch?selector={selector}")[1]["total"] == 1, selector)
    for query in ("rules?", "fetch?selector=a&", "fetch?&selector=a", "fetch?selector=a&&limit=1"):
        check(Api(a).get(query)[0] == 200, f"an empty field: {query}")
    status, answer = Api(a).send("members", None, "DELETE")
    check(status == 405 and "GET or POST" in answer["error"]["message"], f"{answer}")


def json_may_have_escaped_names_and_limited_nesting(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    check(call.send("set", rb'{"p\u0061th": "a", "\u0076alue": 1}')[0] == 200, "escapes in names")
    check(call.send("set", rb'{"path": "a", "p\u0061th": "b", "value": 1}')[0] == 400,
          "an escape does not hide a repeated field")
    for depth, wanted in ((900, 200), (999, 400), (100000, 400)):
        for value in (b"[" * depth + b"]" * depth, b'{"a":' * depth + b"1" + b"}" * depth):
            for target, body in (("set", b'{"path": "deep", "value": %s}' % value),
                                 ("set?path=deep&type=json", value)):
                status, answer = call.send(target, body)
                check(status == wanted, f"{target}, depth {depth}: {status} {answer}")
                check(status == 200 or re.search("nest|deep", answer["error"]["message"]),
                      f"{target}: the error names the nesting: {answer}")


def a_body_may_come_late_or_half(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)

    def begin(path):
        body = json.dumps({"path": path, "value": "x" * 200000}).encode()
        sock = socket.create_connection(("127.0.0.1", a.web), timeout=30)
        sock.sendall(b"POST /api/set HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s"
                     % (len(body), body[:100000]))
        return sock, body[100000:]

    (late, rest), (half, _) = begin("body/late"), begin("body/half")
    check(Api(a).ok("fetch", selector="body/**")["total"] == 0, "others do not wait for them")
    half.close()
    late.sendall(rest)
    check(late.recv(4096).startswith(b"HTTP/1.1 200 "), "the late one is answered")
    late.close()
    topics = Api(a).ok("fetch", selector="body/**")["topics"]
    check([(row["path"], len(row["value"])) for row in topics] == [("body/late", 200000)],
          "it is whole, and the half one did nothing")


def other_sites_can_not_call(mesh):
    a = start(mesh, "a", *OPEN)
    off = start(mesh, "off")
    mesh.wait_ready(a)
    off.wait_log(" ready")
    body = b'{"path": "a", "value": 1}'
    for headers in ({"Origin": "https://evil.example"}, {"Host": "evil.example"},
                    {"Sec-Fetch-Site": "cross-site"}):
        status, answer = Api(a).send("set", body, **headers)
        check(status == 403, f"{headers}: {status} {answer}")
        status, answer = Api(a, "x").send("set", body, **headers)
        check(status == 401, f"{headers} with an unknown token: {status} {answer}")
    status, answer = Api(off).send("set", body)
    check(status == 404 and "web.api" in answer["error"]["message"], f"off by default: {answer}")


def pages_of_listed_sites_can_call(mesh):
    a = start(mesh, "a", *OPEN, "--set", 'web.origins=["https://app.example"]')
    mesh.wait_ready(a)
    site, other = {"Origin": "https://app.example"}, {"Origin": "https://evil.example"}
    asked = {"Access-Control-Request-Method": "POST"}
    status, headers, _ = request(a, "/api/set", "OPTIONS", {**site, **asked})
    check(status == 200 and "Authorization" in headers["Access-Control-Allow-Headers"],
          f"{status} {headers}")
    for names in ("authorization,cache-control,last-event-id", "x-requested-with, traceparent",
                  ",".join(f"x-header-{number}" for number in range(60))):
        for path, method in (("/api/set", "POST"), ("/api/events?selector=a", "GET")):
            status, headers, _ = request(a, path, "OPTIONS", {
                **site, "Access-Control-Request-Method": method,
                "Access-Control-Request-Headers": names})
            allowed = ",".join(headers.get_all("Access-Control-Allow-Headers", [])).lower()
            check(status == 200 and set(re.split(", *", names)) <= set(re.split(", *", allowed)),
                  f"the preflight permits {names}: {status} {headers}")
    status, headers, _ = request(a, "/api/set", "OPTIONS", {**other, **asked})
    check(status == 403 and not headers["Access-Control-Allow-Origin"], f"{status} {headers}")
    for path, wanted in (("/api/fetch?selector=a", 200), ("/api/nothing", 404)):
        status, headers, _ = request(a, path, "GET", {**site, "Sec-Fetch-Site": "cross-site"})
        check((status, headers["Access-Control-Allow-Origin"]) == (wanted, site["Origin"]),
              f"{status} {headers}")
    status, headers, _ = request(a, "/api/fetch?selector=a", "GET", {**other, "Authorization":
                                                                     "Bearer x"})
    check(status == 401 and not headers["Access-Control-Allow-Origin"],
          f"a token that no step accepts is denied: {status} {headers}")
    stream = talk(a, b"GET /api/events?selector=a HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                  b"Origin: https://app.example\r\n\r\n", 0.5)
    check(b"\r\nAccess-Control-Allow-Origin: https://app.example\r\n" in stream, f"{stream}")


def a_node_that_stops_serves_until_then(mesh):
    a = start(mesh, "a", *OPEN, "--set", "stop.delay=2s")
    mesh.wait_ready(a)
    call, streams = Api(a), []
    call.ok("set", path="a", value=1)
    thread = threading.Thread(target=lambda: streams.append(talk(
        a, b"GET /api/events?selector=a HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", 20)))
    thread.start()
    wait_until(lambda: call.ok("sessions")["total"] == 1, "the stream is open")
    a.signal(signal.SIGTERM)
    a.wait_log(" draining")
    for i in range(20):
        call.ok("set", path="a", value=i)
    thread.join()
    check(b"\nretry: " in streams[0] and not streams[0].endswith(b"<open>"), f"{streams}")


def each_call_has_one_answer_while_a_node_drains(mesh):
    """A slow call keeps the session of the token busy meanwhile."""
    a, b = two(mesh, "--set", "drain.limit=2m")
    log = os.path.join(mesh.folder, "asked")
    mesh.ctl_stream(b, "reply", "note", "--command", f"cat >>{log}")
    slow = hold(mesh, b, Api(a))
    answers = {}

    def ask(first):
        for number in range(first, 10**6, 8):
            try:
                answers[number] = Api(a)("request", path="note", value=f"{number} ")[0]
            except ConnectionError:  # the node is gone
                return number
            time.sleep(0.05)
        return None

    callers = [meanwhile(lambda first=first: ask(first)) for first in range(8)]
    wait_until(lambda: len(answers) > 16, "calls are made")
    a.signal(signal.SIGTERM)
    wait_until(lambda: 503 in list(answers.values()), "new calls are sent elsewhere")
    check(slow() == (200, {"value": "done"}), "the slow one is answered")
    check(a.wait_exit() == 0 and " cut=0" in a.log(), "it ends long before drain.limit")
    check(all(caller() is not None for caller in callers), "all callers have ended")
    with open(log, encoding="utf-8") as file:
        asked = sorted(map(int, file.read().split()))
    check(set(answers.values()) == {200, 503}, f"done, or to be tried elsewhere: {answers}")
    check(asked == sorted(number for number, status in answers.items() if status == 200),
          f"the handler had those with 200, once: {asked} {answers}")


def who_calls_is_not_online(mesh):
    a = start(mesh, "a", *OPEN, *ALLOW, "--set", "rooms.everyone=online")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "--user", "ada", "topic", "sub", "x")
    call = Api(a, "weft_shop_secret")
    call.ok("members")
    sessions = sessions_of_http(mesh, a)
    check([row["$Principal"] for row in sessions.values()] == ["shop"], f"{sessions}")
    users = call.ok("rooms/users", room="online")["users"]
    check([user["principal"] for user in users] == ["ada"], f"{users}")


if __name__ == "__main__":
    need_port()
    run_tests([topics_are_set_read_and_removed_at_any_node,
               a_body_can_be_the_value_itself,
               messages_are_kept_and_read,
               requests_have_one_outcome,
               a_request_waits_for_a_handler,
               who_hangs_up_cancels_the_request,
               a_call_with_a_key_is_made_once,
               a_request_reaches_all_sessions_that_match,
               a_key_is_a_user,
               a_key_that_is_replaced_for_all_nodes_works_no_more,
               calls_without_a_key_share_no_session_with_other_machines,
               keys_do_not_cross_a_network_in_the_clear,
               filters_leave_out_the_sessions_of_calls,
               a_change_that_misses_a_node_was_perhaps_made,
               sessions_are_changed_by_id_and_by_filter,
               wrong_calls_are_told_what_to_do,
               bodies_and_addresses_may_come_from_any_tool,
               json_may_have_escaped_names_and_limited_nesting,
               a_body_may_come_late_or_half,
               other_sites_can_not_call,
               pages_of_listed_sites_can_call,
               a_node_that_stops_serves_until_then,
               each_call_has_one_answer_while_a_node_drains,
               who_calls_is_not_online])
