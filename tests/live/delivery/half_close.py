"""An HTTP client that shuts down its sending side, as `nc -N` does, still gets its responses."""

import json
import socket

import _web
from _mesh import LIMIT_S, check, descriptors, run_tests, wait_until


def call(node, route, **fields):
    body = json.dumps(fields)
    return (f"POST /api/{route} HTTP/1.1\r\nHost: 127.0.0.1:{node.web}\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def send(node, data):
    sock = socket.create_connection(("127.0.0.1", node.web), LIMIT_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the end arrives with the request
    sock.sendall(data)
    sock.shutdown(socket.SHUT_WR)
    return sock


def read_all(sock):
    with sock, sock.makefile("rb") as stream:
        return stream.read()


def half_closed_calls_are_answered(mesh):
    a = _web.start(mesh, "a", "--set", "web.api=true")
    mesh.wait_ready(a)
    write = call(a, "set", path="a", value=1)
    for data, count in ((write, 1), (write * 3, 3), (write + write[:-3], 1),
                        (b"GET /api/members HTTP/1.1\r\n\r\n", 1),
                        (b"GET /api/members HTTP/1.0\r\n\r\n", 1)):
        answer = read_all(send(a, data))
        check(answer.count(b"HTTP/1.1 200 OK\r\n") == count, f"{count} responses: {answer}")


def a_slow_call_waits_only_for_a_client_that_still_reads(mesh):
    a = _web.start(mesh, "a", "--set", "web.api=true")
    mesh.wait_ready(a)
    request = call(a, "request", path="late", value="x", wait="200s")
    patient = send(a, request)
    start = patient.recv(100)
    before = descriptors(a)
    send(a, request).close()
    read_all(send(a, call(a, "set", path="a", value=1)))  # so the node has accepted the other
    wait_until(lambda: descriptors(a) <= before, "the abandoned call ends")
    mesh.ctl_stream(a, "reply", "late", "here")
    answer = start + read_all(patient)
    check(answer.startswith(b"HTTP/1.1 200 OK\r\n"), f"the response is whole: {answer}")


run_tests([half_closed_calls_are_answered, a_slow_call_waits_only_for_a_client_that_still_reads])
