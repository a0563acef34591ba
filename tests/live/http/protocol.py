"""protocol.py - HTTP/1.1 on the web port (RFC 9110 and 9112): framing, pipelining, URLs,
headers and refusals. Each test runs in the clear and over TLS."""

import functools
import json
import os
import urllib.parse

from _http import OPEN, Api, Connection, encode, in_flight
from _mesh import check, run_tests, wait_until
from _tls import ECDSA, Pair
from _web import metrics, need_port, start, wait_metric
from _websocket import MIB, is_alive, open_session

CHUNKED = "Transfer-Encoding: chunked"
EXPECT = "Expect: 100-continue"
REFUSED = "weft_web_refused_total"
SET = b'{"path": "a", "value": 1}'


def over_tcp_and_tls(test):
    """Calls test(mesh, node, connect) for both transports, each with a node of its own."""
    @functools.wraps(test)
    def run(mesh):
        pair = Pair(mesh, "live", ECDSA)
        for name, tls in (("tcp", None), ("tls", pair)):
            node = start(mesh, name, *OPEN, *pair.words())
            wait_until(lambda: Api(node)("members")[0] == 200, "it is ready")
            test(mesh, node, lambda: Connection(node, tls=tls))
    return run


def chunks(*pieces, trailer=b""):
    return b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in pieces) + \
        b"0\r\n" + trailer + b"\r\n"


def values(node, selector="**"):
    return {row["path"]: row["value"] for row in Api(node).ok("fetch", selector=selector)["topics"]}


def check_last(connection, response, status, claim):
    check((response.status, response.headers["Connection"]) == (status, "close"),
          f"{claim}: {response}")
    check(connection.is_closed(), f"{claim}: nothing follows the response")


def bodies_have_a_length_or_chunks_or_are_absent(_, node, connect):
    connection, text = connect(), encode("POST", "/api/set?path=b", "Content-Type: text/plain",
                                         CHUNKED)
    large = "x" * (MIB - 4096)
    for request, value in (
            (text + chunks(b"one"), "one"),
            (text + chunks(*(bytes([byte]) for byte in b"byte by byte")), "byte by byte"),
            (text + b"00A;name=value\r\n0123456789\r\n0\r\n\r\n", "0123456789"),
            (text + chunks(b"trailer", trailer=b"Content-Type: image/png\r\nHost: a.example\r\n"),
             "trailer"),
            (text + chunks(), ""),
            (text + chunks(large[:70000].encode(), large[70000:].encode()), large),
            (encode("POST", "/api/set?path=b", "content-TYPE:text/plain", "Content-Length:\t2 ") +
             b"ab", "ab")):
        response = connection.exchange(request)
        check(response.status == 200 and values(node) == {"b": value},
              f"{request[:200]}: {response}")
    response = connection.request("POST", "/api/remove?selector=b")
    check(response.json() == {"removed": 1}, f"a POST without a body: {response}")
    for byte in encode("POST", "/api/set", CHUNKED) + chunks(SET[:9], SET[9:]):
        connection.send(bytes([byte]))
    check(connection.response().status == 200 and values(node) == {"a": 1}, "one byte at a time")
    check(connection.request("GET", "/api/rules", body=b"{}").status == 400, "a GET with a body")


def expect_gets_continue_or_the_refusal(_, __, connect):
    connection = connect()
    for framing, body in ((f"Content-Length: {len(SET)}", SET), (CHUNKED, chunks(SET))):
        check(connection.request("POST", "/api/set", EXPECT, framing).status == 100, framing)
        check(connection.exchange(body).status == 200, f"then the body: {framing}")
    for target, length, status in (("/api/set", 2 * MIB, 413), ("/api/nothing", 2, 404),
                                   ("/readyz", 2, 405)):
        connection = connect()
        response = connection.request("POST", target, EXPECT, f"Content-Length: {length}")
        check_last(connection, response, status, f"no 100 for {target}")
    connection = connect()
    response = connection.exchange(b"POST /api/rules HTTP/1.0\r\nExpect: 100-continue\r\n"
                                   b"Content-Length: 2\r\n\r\n{}")
    check_last(connection, response, 200, "HTTP/1.0 has no 100")


def connections_are_kept_unless_the_client_objects(_, __, connect):
    for target in (b"/readyz", b"/api/rules"):
        for rest, is_kept in ((b"1.1\r\n", True), (b"1.1\r\nConnection: close\r\n", False),
                              (b"1.0\r\n", False), (b"1.0\r\nConnection: keep-alive\r\n", True)):
            connection = connect()
            response = connection.exchange(b"GET %s HTTP/%s\r\n" % (target, rest))  # without Host
            if is_kept:
                check((response.status, response.headers["Keep-Alive"]) == (200, "timeout=15") and
                      connection.is_usable(), f"{target} {rest}: {response}")
            else:
                check_last(connection, response, 200, f"{target} {rest}")


def pipelined_requests_are_answered_in_order(mesh, node, connect):
    connection = connect().send(encode("GET", "/readyz") + encode("POST", "/readyz", body=b"1") +
                                b"\r\n" + encode("POST", "/api/set", body=SET))
    check([connection.response().status for _ in range(3)] == [200, 405, 200], "in one packet")
    gate = os.path.join(mesh.folder, node.name + ".gate")
    mesh.ctl_stream(node, "reply", "slow", "--command",
                    f"until [ -e {gate} ]; do sleep 0.05; done; printf done")
    connection.send(encode("POST", "/api/request", body=b'{"path": "slow"}') + b"".join(
        encode("POST", "/api/set?path=a&type=json", CHUNKED) + chunks(b"%d" % number) +
        encode("GET", "/healthz") + encode("GET", "/api/fetch?selector=a")
        for number in range(100)))
    wait_until(lambda: in_flight(mesh, node, "slow") == 1, "the handler has the first request")
    check(connect().is_usable(), "other connections do not wait for it")
    open(gate, "w", encoding="utf-8").close()
    check(connection.response().json() == {"value": "done"}, "the slow response comes first")
    for number in range(100):
        stored, health, fetched = (connection.response() for _ in range(3))
        check(stored.status == 200 and health.body == b"ok\n" and
              fetched.json()["topics"][0]["value"] == number, f"{number}: {stored} {fetched}")
    connection.send(encode("GET", "/healthz", "Connection: close") +
                    encode("POST", "/api/remove?selector=a"))
    check_last(connection, connection.response(), 200, "Connection: close")
    check(values(node) == {"a": 99}, "a request after the last one is not executed")


def head_has_the_headers_of_get(_, __, connect):
    connection = connect()
    for target in ("/readyz", "/weft.js", "/nothing", "/api/rules", "/api/fetch?selector=a",
                   "/api/fetch", "/api/nothing"):
        head = connection.send(encode("HEAD", target)).response(has_body=False)
        get = connection.request("GET", target)
        check((head.status, head.headers["Content-Length"]) == (get.status, str(len(get.body))),
              f"{target}: {head} {get}")
    for method, target, allowed in (("PUT", "/api/fetch", {"GET", "HEAD", "POST"}),
                                    ("HEAD", "/api/remove?selector=a", {"POST"}),
                                    ("DELETE", "/readyz", {"GET", "HEAD"})):
        response = connection.send(encode(method, target)).response(has_body=method != "HEAD")
        check(response.status == 405 and
              set(response.headers["Allow"].split(", ")) - {"OPTIONS"} == allowed,
              f"{method} {target}: {response}")
    check(connection.is_usable(), "no HEAD had a body")


def other_upgrade_offers_are_ignored(_, node, connect):
    connection = connect()
    for number, offer in enumerate((
            ("Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAEAAEAA"),
            ("Connection: keep-alive, Upgrade", "Upgrade: TLS/1.2"),
            ("Connection: Upgrade", "Upgrade: websocket"))):  # only /weft has WebSockets
        connection.send(encode("GET", "/readyz", *offer) +
                        encode("POST", "/api/set?path=a&type=json", *offer, body=b"%d" % number) +
                        encode("POST", "/api/set?path=b&type=json", *offer, CHUNKED) +
                        chunks(b"%d" % number))
        check([connection.response().status for _ in range(3)] == [200] * 3, f"{offer}")
        check(values(node) == {"a": number, "b": number}, f"the bodies are read: {offer}")
    check(connection.request("GET", "/weft", "Connection: Upgrade", "Upgrade: h2c").status == 426,
          "/weft asks for a WebSocket")
    check(connection.is_usable(), "each request had one response")


def urls_are_split_before_they_are_decoded(_, node, connect):
    for path in ("a;b", "a&limit=0", "a=b", "a?b", "a#b", "a%41", "a b", "café"):
        query = urllib.parse.urlencode({"path": f"p/{path}", "value": 1})
        response = connect().request("POST", f"/api/set?{query}")
        check(values(node) == {f"p/{path}": 1}, f"{query}: {response}")
        if path in ("a;b", "a=b", "a?b", "café"):
            response = connect().request("GET", f"/api/fetch?selector=p/{path}")
            check(response.status == 200 and response.json()["total"] == 1, f"{path}: {response}")
        Api(node).ok("remove", selector="**")
    for target, status in (("http://127.0.0.1/readyz", 200), ("HTTP://127.0.0.1:8310", 200),
                           ("https://127.0.0.1/api/fetch?selector=a", 200), ("//readyz", 200),
                           ("//api//fetch?selector=a", 200), ("/re%61dyz", 200),
                           ("/readyz%3Fx", 404), ("/api/rules%3F", 404),
                           ("http://other.example/status.json", 403)):
        response = connect().request("GET", target)
        check(response.status == status, f"{target}: {response}")


def encoded_control_characters_do_not_end_a_url(_, node, connect):
    session, call = open_session(node)[0], Api(node)
    call.ok("set", path="carts/7", value=1)
    form = "Origin: https://other.example", "Sec-Fetch-Site: cross-site", "Content-Type: text/plain"
    for end in ("%0A", "%0D", "%0D%0A", "%00"):
        nobody = f"$Transport+is+'websocket'{end}and+$Principal+is+'bob'"
        response = connect().request("POST", f"/api/sessions/close?filter={nobody}&dryRun=true")
        check(response.status == 400 if end == "%00" else response.json().get("matched") == 0,
              f"a filter with {end}: {response}")
        response = connect().request("POST", f"/api/remove?selector=carts/7{end}old")
        check(values(node) == {"carts/7": 1}, f"a selector with {end}: {response}")
        response = connect().request("POST", f"/api/set?path=a&{end}Authorization:Bearer", *form,
                                     body=b"text")
        check(response.status == 403, f"a form of another site with {end}: {response}")
        for target in (f"/status.json?{end}x", f"/api/fetch?selector=a{end}x"):
            response = connect().request("GET", target, "Host: other.example")
            check(response.status == 403, f"{target} under another name: {response}")
        response = connect().request("GET", f"/readyz{end}x")
        check(response.status in (400, 404), f"a path with {end}: {response}")
    check(is_alive(session), "the dry runs closed no session")


def no_header_hides_the_next_one(_, __, connect):
    """Each name is a prefix of a well-known header, or begins with a method."""
    connection, inner = connect(), encode("GET", "/metrics")
    for name in ("X-Auth", "User", "Auth", "Cache", "Retry", "Proxy", "X-Forwarded", "Content",
                 "Hos", "Patch-Version", "Put-Id", "Delete-After", "Get", "Content-Length-Hint"):
        first, again = (connection.request("POST", "/api/publish", f"{name}: 1",
                                           f"Idempotency-Key: {name}", body=SET) for _ in range(2))
        check(first.status == 200 and first.body == again.body, f"{name}: {first} {again}")
        for hidden, status in (("Authorization: Basic eA==", 401),
                               ("Origin: https://other.example", 403)):
            response = connection.request("GET", "/api/rules", f"{name}: 1", hidden)
            check(response.status == status, f"{name}, then {hidden}: {response}")
        check(connection.request("GET", "/weft", f"{name}: 1", body=inner).status == 426 and
              connection.is_usable(), f"the body after {name} is not run as a request")


def malformed_requests():
    post = functools.partial(encode, "POST", "/api/set")
    length = f"Content-Length: {len(SET)}"
    for lines in ([length, "Content-Length: 5"], ["Content-Length: 0x19"], ["Content-Length: -1"],
                  ["Content-Length: +25"], ["Content-Length: 25, 25"], ["Content-Length : 25"],
                  ["Content-Length: " + "9" * 30], ["X: a\rb", length], ["X: a\0b", length],
                  ["no colon", length], [": no name", length]):
        yield post(*lines) + SET
    for lines in ([length, CHUNKED], [CHUNKED, length], ["Transfer-Encoding: chunked, gzip"],
                  ["Transfer-Encoding: xchunked"]):
        yield post(*lines) + chunks(SET)
    for body in (SET + b"\r\n", b"-19\r\n", b"f" * 20 + b"\r\n", b"19\r\n" + SET + b"xx0\r\n\r\n"):
        yield post(CHUNKED) + body
    for line in ("Host: 127.0.0.1", "Origin: http://127.0.0.1", "Authorization: Bearer x",
                 "Idempotency-Key: 1"):
        yield post(line, line.lower(), body=SET)
    yield from (b"GET /a b HTTP/1.1\r\n\r\n", b"GET /readyz HTTP/1.x\r\n\r\n", b"\0\1\2\r\n\r\n",
                b"GET readyz HTTP/1.1\r\n\r\n", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")


def malformed_requests_get_400_and_a_close(_, node, connect):
    """A proxy could frame them differently, so what follows must not be executed."""
    requests = list(malformed_requests())
    for request in requests:
        connection = connect()
        response = connection.exchange(request + encode("POST", "/api/set", body=SET))
        check_last(connection, response, 400, request)
    check(values(node) == {}, "nothing was executed")
    wait_metric(node, REFUSED, lambda count: count == len(requests), "each is counted once")


def heads_and_bodies_have_limits(_, node, connect):
    def head_of(size, target="/api/rules"):
        return encode("GET", target, "Cookie: " + "x" * (size - len(encode("GET", target,
                                                                           "Cookie: "))))

    many = [f"X-{number}: 1" for number in range(5000)]
    for request in (head_of(32768), head_of(32768, "/readyz"),
                    encode("GET", "/readyz", *many[:500]),
                    encode("GET", "/api/rules?" + "&" * 30000)):
        connection = connect()
        for _ in range(2):
            check(connection.exchange(request).status == 200, f"a head of {len(request)} bytes")
    padded = SET.ljust(MIB)
    for request in (encode("POST", "/api/set", body=padded),
                    encode("POST", "/api/set", CHUNKED) + chunks(padded)):
        check(connect().exchange(request).status == 200, "a body of exactly 1 MiB")
    check(metrics(node)[REFUSED] == 0, "nothing was refused so far")
    refused = ((head_of(32769), 431), (head_of(3 * MIB, "/readyz"), 431),
               (encode("GET", "/readyz", *many), 431), (encode("GET", "/" + "x" * 40000), 431),
               (encode("POST", "/api/set", body=padded + b" "), 413),
               (encode("POST", "/api/set", CHUNKED) + chunks(padded, b" "), 413))
    for request, status in refused:
        connection = connect()
        check_last(connection, connection.exchange(request), status, request[:80])
    wait_metric(node, REFUSED, lambda count: count == len(refused), "each is counted once")


def an_early_response_is_not_lost(_, __, connect):
    """Most clients write the whole body before they read. A reset would hide the status."""
    large = bytes(3_000_000)
    for target, headers, status in (("/api/set?path=logo", (), 413), ("/api/nothing", (), 404),
                                    ("/set", (), 405),
                                    ("/api/set", ("Origin: https://other.example",), 403)):
        body = large if status == 413 else large[:MIB]
        for request in 3 * [encode("POST", target, *headers, body=body),
                            encode("POST", target, *headers, CHUNKED) + chunks(body)]:
            connection = connect()
            check_last(connection, connection.exchange(request), status, request[:80])


def a_small_unread_body_keeps_the_connection(_, node, connect):
    connection, inner = connect(), encode("POST", "/api/set", body=SET)
    for target, status in (("/set", 405), ("/api/nothing", 404)):
        for body in (inner, inner.ljust(65536)):
            check(connection.request("POST", target, body=body).status == status, "with its body")
            response = connection.request("POST", target, f"Content-Length: {len(body)}")
            check(response.status == status, f"before its body: {response}")
            check(connection.send(body).is_usable(), "the body is skipped")
    check(values(node) == {}, "and not executed")
    check_last(connection, connection.request("POST", "/set", "Content-Length: 65537"), 405,
               "a larger one")
    client = Api(node).connection  # writes head and body separately, which races with the response
    for _ in range(500):
        client.request("POST", "/set", json.dumps({"path": "a", "value": 1}))
        response = client.getresponse()
        check(response.read() and response.status == 405, f"{response.status}")


if __name__ == "__main__":
    need_port()
    run_tests([over_tcp_and_tls(test) for test in (
        bodies_have_a_length_or_chunks_or_are_absent,
        expect_gets_continue_or_the_refusal,
        connections_are_kept_unless_the_client_objects,
        pipelined_requests_are_answered_in_order,
        head_has_the_headers_of_get,
        other_upgrade_offers_are_ignored,
        urls_are_split_before_they_are_decoded,
        encoded_control_characters_do_not_end_a_url,
        no_header_hides_the_next_one,
        malformed_requests_get_400_and_a_close,
        heads_and_bodies_have_limits,
        an_early_response_is_not_lost,
        a_small_unread_body_keeps_the_connection)])
