"""The web port: health checks, metrics, and who may read what."""

import contextlib
import os
import resource
import shutil
import signal
import socket
import struct
import subprocess

from _mesh import (SOURCE, Failed, check, is_closed, raw_connect, run_tests, wait_until,
                   zmtp_handshake)
from _web import ask, headers_of, metrics, need_port, request, start, wait_metric

TOKEN = "0123456789abcdef"


def a_node_says_when_it_is_ready_and_what_it_waits_for(mesh):
    a = start(mesh, "a", "--expect", "2")
    wait_until(lambda: ask(a, "/readyz") == (503, "expecting 1 of 2\n"), "it waits for a member")
    check(ask(a, "/healthz") == (200, "ok\n"), "and is well")
    b = start(mesh, "b", "--expect", "2", seeds=[a])
    for node in (a, b):
        wait_until(lambda: ask(node, "/readyz") == (200, "ready\n"), "then it is ready")
    # Balancers ask by any name, from anywhere, and without a token.
    headers = {"Host": "eu.example.org", "X-Forwarded-For": "203.0.113.5"}
    check(ask(a, "/readyz", headers=headers)[0] == 200, "whatever the headers")


def a_node_without_descriptors_is_not_ready(mesh):
    """ZeroMQ clients use them up here, and WebSockets in websocket_clients.py."""
    a = start(mesh, "a", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128)))
    wait_until(lambda: ask(a, "/readyz")[0] == 200, "it is ready")
    socks = []
    # They open sessions, because silent connections get only a third of the descriptors.
    hello = b"WEFT\1\1\0\0" + struct.pack("<BBHIQ", 1, 1, 6, 0, 1) + bytes([1, 1, 1, 2, 1, 1])
    with contextlib.suppress(Failed, ConnectionError):
        while len(socks) < 128:
            socks.append(raw_connect(a, "clients"))
            zmtp_handshake(socks[-1])
            socks[-1].sendall(bytes([0, len(hello)]) + hello)
            check(socks[-1].recv(4096), "the node answers")
    # libzmq may complete a handshake before the node has seen and refused the connection.
    check(is_closed(socks[-1]), "a client is refused")
    wait_until(lambda: ask(a, "/readyz")[0] == 503, "load balancers send clients elsewhere")
    check(ask(a, "/healthz")[0] == 200, "the node is still healthy")
    for sock in socks:
        sock.close()
    wait_until(lambda: ask(a, "/readyz")[0] == 200, "it is ready again")


def a_node_without_web_keys_has_no_port_and_no_more_threads(mesh):
    a, b = mesh.start("a"), start(mesh, "b")
    check(" web=" not in a.log(), "no port")
    threads = [len(os.listdir(f"/proc/{node.pid}/task")) for node in (a, b)]
    check(threads[1] == threads[0] + 1, f"the port has a thread of its own: {threads}")


def a_port_that_is_taken_ends_the_start(mesh):
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        a = mesh.spawn("a", "--set", f"web.port={port}")
        check(a.wait_exit() == 3, "exit 3")
        check(f"cannot listen on 127.0.0.1:{port} for the web" in a.log(), a.log())


def only_operators_read_the_figures(mesh):
    path = os.path.join(mesh.folder, "tokens")
    a = start(mesh, "a", "--set", "web.names=eu-a.example.org")
    for page in ("/metrics", "/status.json"):
        check(ask(a, page)[0] == 200, "a program on this machine")
        check(ask(a, page, headers={"Host": "eu-a.example.org:8310"})[0] == 200, "by its name")
        check(ask(a, page, headers={"Host": "evil.example"})[0] == 403, "not by another name")
        check(ask(a, page, headers={"Origin": "http://evil.example"})[0] == 403, "no other page")
        check(ask(a, page, headers={"X-Forwarded-For": "127.0.0.1"})[0] == 403, "no proxy")
    check(ask(a, "/metrics", "POST")[0] == 405, "nobody writes")
    check(ask(a, "/etc/passwd")[0] == 404, "nor reads anything else")
    check(ask(a, "/metrics", "HEAD") == (200, ""), "HEAD has no body")

    with open(path, "w") as file:
        file.write(TOKEN + "\n")
    b = start(mesh, "b", "--set", f"web.token_file={path}")
    good = {"Authorization": "Bearer " + TOKEN, "X-Forwarded-For": "203.0.113.5"}
    check(ask(b, "/metrics")[0] == 401, "with a token file everybody needs a token")
    check(ask(b, "/metrics", headers=good)[0] == 200, "and may come from anywhere")
    check(ask(b, "/metrics", headers={**good, "Host": "eu-b.internal:8310"})[0] == 200,
          "by any name, as Prometheus has it")
    mesh.wait_ready(b)
    check(ask(b, "/readyz")[0] == 200, "health checks need none")
    with open(path, "w") as file:
        file.write(TOKEN[::-1] + "\n" + TOKEN[::-1] + "x\n")
    b.signal(signal.SIGHUP)
    b.wait_log(r" reloaded changed=web.token_file tokens_before=1 tokens=2\n")
    wait_until(lambda: ask(b, "/metrics", headers=good)[0] == 401, "the old token is revoked")
    wait_until(lambda: metrics(a)["weft_web_refused_total"] == 7, "403 and 405 are counted")


def browsers_get_the_files_of_this_version(mesh):
    a = start(mesh, "a")
    for page, name in (("/", "web/index.html"), ("/weft.js", "web/weft.js"),
                       ("/client/wire.js", "web/client/wire.js"),
                       ("/examples/chat.html", "examples/chat.html")):
        with open(os.path.join(SOURCE, name)) as file:
            check(ask(a, page) == (200, file.read()), f"{page} is {name}")
    tag = headers_of(a, "/weft.js")["ETag"]
    check(ask(a, "/weft.js", headers={"If-None-Match": tag}) == (304, ""), "it is sent once")
    status, headers, text = request(a, "/weft.js", headers={"Accept-Encoding": "gzip, br"})
    check((status, headers["Content-Encoding"], text) == (200, "gzip", ask(a, "/weft.js")[1]),
          "packed, for those that unpack it")
    check("'unsafe" not in headers_of(a, "/")["Content-Security-Policy"], "no script in a page")
    for page in ("/", "/examples/chat.html", "/examples/prices.html"):
        headers = request(a, page, headers={"Accept-Encoding": "gzip"})[1]
        check(headers["Content-Security-Policy"].endswith(" 'none'") and
              headers["X-Content-Type-Options"] == "nosniff", f"{page} has all its headers")
    check(ask(a, "/client/../../README.md")[0] == 404, "only files that are served")


def pages_that_may_open_sessions_may_import_the_client(mesh):
    a = start(mesh, "a", "--set", "web.origins=https://www.example.org")
    for site, shared in (("https://www.example.org", "*"), ("https://evil.example", None)):
        headers = request(a, "/weft.js", headers={"Origin": site})[1]
        check(headers["Access-Control-Allow-Origin"] == shared, f"{site}: {headers}")
    a.wait_log(r" info page-refused .* origin=https://evil\.example ")
    status, headers, _ = request(a, "/metrics", headers={"Origin": "https://www.example.org"})
    check((status, headers["Access-Control-Allow-Origin"]) == (403, None), "and nothing else")


def metrics_are_those_of_the_node(mesh):
    a, b = start(mesh, "a"), start(mesh, "b")
    mesh.wait_ready(a, b)
    mesh.ctl_stream(a, "reply", "hello", "hi")
    for _ in range(3):
        mesh.ctl(a, "req", "--wait", "5s", "hello", "x")
    duration = "weft_request_duration_seconds_count"
    wait_metric(a, duration, lambda count: count >= 3, "requests are timed")
    told, counters = metrics(a), mesh.counters(a)
    check(told['weft_request_outcomes_total{outcome="ok"}'] == counters["requests_ok"],
          "the counters are those of node stats")
    check(told["weft_sessions"] >= 1 and told["weft_ready"] == 1, f"sessions: {told}")
    check(told["process_resident_memory_bytes"] > 1e6 and told["process_open_fds"] > 10, "process")
    if shutil.which("promtool"):
        done = subprocess.run(["promtool", "check", "metrics"], input=ask(a, "/metrics")[1],
                              capture_output=True, text=True, check=False)
        check((done.returncode, done.stdout + done.stderr) == (0, ""),
              f"promtool has nothing to say: {done}")


need_port()
run_tests([a_node_says_when_it_is_ready_and_what_it_waits_for,
           a_node_without_descriptors_is_not_ready,
           a_node_without_web_keys_has_no_port_and_no_more_threads,
           a_port_that_is_taken_ends_the_start,
           only_operators_read_the_figures,
           browsers_get_the_files_of_this_version,
           pages_that_may_open_sessions_may_import_the_client,
           metrics_are_those_of_the_node])
