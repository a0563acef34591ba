"""The HTTP API sends a streamed response in chunks, at its reader's pace, and a cut one never looks
complete."""

import asyncio
import hashlib
import http.client
import json
import signal
import socket
import threading
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import jsonschema

from _http import DESCRIBED, OPEN, Api, Connection, encode, in_flight, resolved, talk, two
from _mesh import Mesh, Node, check, goal, resident_bytes, run_tests, wait_until
from _python import weft
from _tls import ECDSA, Pair
from _web import metrics, need_port, start
from _workers import Worker

LINE = resolved(DESCRIBED["components"]["schemas"]["StreamLine"])
MIB = 1024 * 1024
THREADS = "--set", "web.threads=3"  # most connections are then not on the thread of the sessions


def one(mesh: Mesh, *words: str) -> tuple[Node, Worker]:
    a = start(mesh, "a", *OPEN, *THREADS, *words)
    mesh.wait_ready(a)
    return a, Worker(mesh, a)


def post(api: Api, **fields: Any) -> http.client.HTTPResponse:
    api.connection.request("POST", "/api/request", json.dumps(fields))
    response = api.connection.getresponse()
    check((response.status, response.chunked) == (200, True), f"{response.status} in chunks")
    return response


def parse(body: bytes) -> list[Any]:
    lines = [json.loads(line) for line in body.splitlines()]
    for line in lines:
        jsonschema.validate(line, LINE)
    return lines


def read_cut(response: http.client.HTTPResponse) -> bytes:
    """Returns the rest of a body whose transfer must fail."""
    try:
        body = response.read()
    except http.client.IncompleteRead as cut:
        return cut.partial
    check(False, f"the transfer fails: {body[-300:]!r}")
    return body


class Endless:
    """A handler that yields numbered pieces, and records how far it has come."""

    def __init__(self, size: int, count: int) -> None:
        self.size, self.count, self.made, self.has_ended = size, count, 0, False

    def piece(self, number: int) -> bytes:
        return number.to_bytes(8) * (self.size // 8)

    def pieces(self, _: weft.Request) -> Iterator[bytes]:
        try:
            for self.made in range(self.count):
                yield self.piece(self.made)
        finally:
            self.has_ended = True

    def wait_paused(self) -> None:
        def has_stopped() -> bool:
            before = self.made
            time.sleep(0.3)
            return self.made == before > 0
        wait_until(has_stopped, "the handler waits")


async def one_then_silence(request: weft.Request) -> AsyncIterator[str]:
    yield "first"
    await asyncio.sleep(3600)


def pieces_are_lines_or_raw_bytes(mesh: Mesh) -> None:
    def mixed(request: weft.Request) -> Iterator[Any]:
        request.response_headers["rows"] = "5"
        yield from ("a\nb", {"n": 1}, b"\x00\xff", 7, b"")
        request.response_headers["sum"] = "x"

    a, b = two(mesh, *THREADS)
    worker, api = Worker(mesh, b), Api(a)
    worker.handle("mixed", mixed)
    worker.handle("own", mixed, is_direct=True)
    worker.handle("empty", lambda _: iter(()))
    mesh.ctl_stream(b, "reply", "plain", "--echo")
    wanted = [{"value": "a\nb", "headers": [["rows", "5"]]}, {"value": {"n": 1}},
              {"value": "AP8=", "type": "binary"}, {"value": 7}, {"value": "", "type": "binary"},
              {"isComplete": True, "pieces": 5, "headers": [["rows", "5"], ["sum", "x"]]}]
    response = post(api, path="mixed", stream=True)
    sock = api.connection.sock
    check(response.headers["Content-Type"] == "application/x-ndjson", f"{response.headers}")
    check(parse(response.read()) == wanted, "a line for each piece, and one for the end")
    lines = parse(post(api, path="own", session=str(worker.client.session), stream=True).read())
    check(lines == wanted, f"from a session: {lines}")
    body = post(api, path="mixed", raw=True).read()
    check(body == b'a\nb{"n": 1}\n\x00\xff7\n', f"raw: {body!r}")
    lines = parse(post(api, path="empty", stream=True).read())
    check(lines == [{"isComplete": True, "pieces": 0}], f"no piece: {lines}")
    check(post(api, path="empty", raw=True).read() == b"", "no byte")
    api.connection.request("POST", "/api/request?path=plain&stream=true", '{\r\n"a":\n1}',
                           {"Content-Type": "application/json"})
    lines = parse(api.connection.getresponse().read())
    check(lines == [{"value": {"a": 1}}, {"isComplete": True, "pieces": 1}], f"one line: {lines}")
    check(api.connection.sock is sock, "the connection is kept alive")


def an_error_before_the_first_piece_has_its_status(mesh: Mesh) -> None:
    def refuse(_: weft.Request) -> Iterator[str]:
        raise weft.Reject("no")
        yield "never"

    a, worker = one(mesh)
    worker.handle("refuse", refuse)
    worker.handle("quiet", one_then_silence)
    api = Api(a)
    api.fails(404, "NO_HANDLER", "request", path="nobody", stream=True)
    api.fails(422, "REJECTED", "request", path="refuse", raw=True)
    check("stream" in api.fails(502, "HANDLER_ERROR", "request", path="quiet")["message"], "advice")
    for fields in ({"stream": True, "filter": "all"}, {"totalTimeout": "1s"},
                   {"stream": False, "raw": True}, {"stream": True, "totalTimeout": "50d"}):
        api.fails(400, "INVALID_ARGUMENT", "request", path="quiet", **fields)
    body = b'{"path": "quiet", "stream": true}'
    status, answer = api.send("request", body, **{"Idempotency-Key": "1"})
    check(status == 400 and "Idempotency-Key" in answer["error"]["message"], f"{answer}")
    text = talk(a, encode("POST", "/api/request", body=body).replace(b"HTTP/1.1", b"HTTP/1.0"))
    check(text.startswith(b"HTTP/1.1 400") and b"needs HTTP/1.1" in text, f"{text!r}")


def a_cut_stream_never_looks_complete(mesh: Mesh) -> None:
    def broken(_: weft.Request) -> Iterator[str]:
        yield "first"
        raise weft.Reject("the disk is gone")

    def expect(response: http.client.HTTPResponse, *codes: str) -> None:
        end = parse(read_cut(response))[-1]
        error = end["error"]
        check(not end["isComplete"] and error["code"] in codes and error["mayHaveRun"] and
              error["message"].startswith("the stream is incomplete after 1 pieces: "), f"{end}")

    def begin(node: Node, **fields: Any) -> http.client.HTTPResponse:
        response = post(Api(node), path="quiet", stream=True, **fields)
        check(response.readline() == b'{"value":"first"}\n', "a piece comes before the end")
        return response

    a, b = two(mesh, *THREADS)
    worker = Worker(mesh, b)
    worker.handle("broken", broken)
    worker.handle("quiet", one_then_silence)
    expect(post(Api(a), path="broken", stream=True, wait="5s"), "HANDLER_ERROR")
    check(read_cut(post(Api(a), path="broken", raw=True)) == b"first", "only the pieces are raw")
    late = begin(a, timeout="2s"), begin(a, timeout="5m", totalTimeout="2s")
    for response in late:
        expect(response, "TIMEOUT")
    timed = 'weft_path_request_duration_seconds_{}{{path="quiet"}}'.format
    wait_until(lambda: metrics(a).get(timed("count")) == 2, "both have a duration")
    check(metrics(a)[timed("sum")] < 3.9, "which ends at the first piece")
    remote, local = begin(a, timeout="5m"), begin(b, timeout="5m")
    b.kill()
    expect(remote, "HANDLER_LOST")
    read_cut(local)


def a_slow_reader_slows_the_handler(mesh: Mesh) -> None:
    """The pause exceeds both the call's timeout and the port's 10 s for accepting output."""
    pair = Pair(mesh, "live", ECDSA)
    a, worker = one(mesh, *pair.words())
    source = Endless(64 * 1024, 1024)
    worker.handle("report", source.pieces)
    worker.handle("echo", lambda request: request.value)
    before = resident_bytes(a.pid)
    slow, other = Api(a), Api(a)
    for api in slow, other:
        api.connection = http.client.HTTPSConnection("localhost", a.web, context=pair.context)
    response = post(slow, path="report", raw=True, timeout="5s")
    source.wait_paused()
    check(other.ok("request", path="echo", value=1) == {"value": 1}, "the session serves others")
    time.sleep(11)
    check(source.made < source.count / 2, f"the handler has waited at piece {source.made}")
    goal("growth of the node", (resident_bytes(a.pid) - before) / MIB, "MiB", at_most=5)
    wanted = hashlib.sha256(b"".join(map(source.piece, range(source.count)))).digest()
    check(hashlib.sha256(response.read()).digest() == wanted, "all pieces arrive in order")


def a_closed_connection_cancels_the_handler(mesh: Mesh) -> None:
    a, worker = one(mesh)
    source = Endless(MIB // 2, 10 ** 6)
    worker.handle("report", source.pieces)
    worker.handle("quiet", one_then_silence)
    blocked, idle = Api(a), Api(a)
    responses = post(blocked, path="report", stream=True), post(idle, path="quiet", raw=True,
                                                                timeout="5m")
    source.wait_paused()
    check(responses[1].read(5) == b"first" and in_flight(mesh, a, "quiet") == 1, "both are open")
    for opened in *responses, blocked.connection, idle.connection:
        opened.close()
    wait_until(lambda: source.has_ended and in_flight(mesh, a, "quiet") == 0, "both are cancelled")
    cancelled = 'weft_path_requests_total{path="report",outcome="cancelled"}'
    wait_until(lambda: (now := metrics(a)).get(cancelled) == 1 and
               now["weft_output_held_bytes"] < MIB, "only the node's cache of one frame is held")


def pipelined_and_half_closed_requests_are_answered(mesh: Mesh) -> None:
    gate = threading.Event()

    async def gated(_: weft.Request) -> AsyncIterator[str]:
        yield "a"
        await asyncio.to_thread(gate.wait)
        yield "b"

    a, worker = one(mesh)
    worker.handle("gated", gated)
    call = encode("POST", "/api/request?path=gated&raw=true", body=b"")
    pipelined, half_closed = Connection(a), Connection(a)
    pipelined.send(call + encode("GET", "/healthz"))
    a.signal(signal.SIGSTOP)  # so that the end of its input precedes the response
    half_closed.send(call).sock.shutdown(socket.SHUT_WR)
    a.signal(signal.SIGCONT)
    try:
        for connection in pipelined, half_closed:
            check(connection.response().status == 200, "the head comes with the first piece")
            check(connection.file.read(6) == b"1\r\na\r\n", "which is a chunk")
    finally:
        gate.set()
    for connection in pipelined, half_closed:
        check(connection.file.read(11) == b"1\r\nb\r\n0\r\n\r\n", "the stream completes")
    check(pipelined.response().body == b"ok\n" and half_closed.is_closed(), "then the rest follows")


def many_readers_get_their_own_pieces(mesh: Mesh) -> None:
    """Every other one leaves early, at another point."""
    def read(number: int) -> bool:
        api = Api(a)
        response = post(api, path="count", value=number, stream=True)
        wanted = number * 40 if number % 2 else 2001
        lines = [json.loads(response.readline()) for _ in range(wanted)]
        response.close()
        api.connection.close()
        return [line["value"][:2] for line in lines[:2000]] == \
            [[number, at] for at in range(min(len(lines), 2000))]

    a, worker = one(mesh)
    worker.handle("count", lambda request: ([request.value, at, "x" * 80] for at in range(2000)))
    with ThreadPoolExecutor(8) as pool:
        check(all(pool.map(read, range(24))), "each piece arrives once, in order")
    wait_until(lambda: in_flight(mesh, a, "count") == 0, "no stream is left")


need_port()
run_tests([pieces_are_lines_or_raw_bytes, an_error_before_the_first_piece_has_its_status,
           a_cut_stream_never_looks_complete, a_slow_reader_slows_the_handler,
           a_closed_connection_cancels_the_handler, pipelined_and_half_closed_requests_are_answered,
           many_readers_get_their_own_pieces])
