"""Many hundred slow or broken HTTP clients: health checks and the mesh go on, and memory stays."""

import socket
import time

from _mesh import check, descriptors, resident_bytes, run_tests, wait_until
from _web import ask, metrics, need_port, start

MIB = 1 << 20
CLIENTS = 1500
AT_ONCE_MAX = 2048  # SERVER_CONNECTIONS_MAX
LINE = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n"
BEGINNINGS = [
    b"",                                        # says nothing
    LINE + b"X-Slow: ",                         # never ends its headers
    (LINE + b"\r\n") * 50,                      # reads none of its answers
    b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc" * 9,  # speaks TLS
    b"CONNECT evil.example:443 HTTP/1.1\r\n\r\n",
    b"POST /metrics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000000\r\n\r\nx",
    LINE + b"X-Long: " + b"x" * 40000 + b"\r\n\r\n",
    b"GET /../../etc/passwd HTTP/1.1\r\nHost: localhost\r\n\r\n",
]


def begin(node, number):
    sock = socket.create_connection(("127.0.0.1", node.web), timeout=10)
    sock.setblocking(False)
    try:
        sock.send(BEGINNINGS[number % len(BEGINNINGS)])
    except (BrokenPipeError, ConnectionResetError, BlockingIOError):
        pass
    return sock


def they_disturb_nobody(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "hello", "hi")
    check(metrics(a)["weft_ready"] == 1, "the first scrape takes the memory for pages")
    memory, before = resident_bytes(a.pid), descriptors(a)
    socks = []
    for number in range(CLIENTS):
        socks.append(begin(a, number))
        if number % 100 == 99:
            check(ask(a, "/readyz") == (200, "ready\n"), "a health check gets through")
            mesh.ctl(a, "req", "hello", "x")
    for _ in range(AT_ONCE_MAX + 100):  # more than may wait, before any of them waits too long
        socks.append(begin(a, 0))
    wait_until(lambda: metrics(a)["weft_web_cut_total"] >= 1, "the oldest are cut, and counted")
    wait_until(lambda: descriptors(a) <= before + AT_ONCE_MAX + 10, "only so many stay")
    grown = (resident_bytes(a.pid) - memory) / MIB
    print(f"{len(socks)} clients: {grown:.1f} MiB more, {descriptors(a) - before} descriptors more")
    check(grown < 64, f"memory grew by {grown:.0f} MiB")
    check(metrics(a)["weft_loop_turn_seconds_count"] > 0, "metrics too")
    begun = time.monotonic()
    wait_until(lambda: descriptors(a) <= before + 2, "all are cut in the end")
    print(f"all were cut after {time.monotonic() - begun:.0f} s")
    for sock in socks:
        sock.close()


need_port()
run_tests([they_disturb_nobody])
