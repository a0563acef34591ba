"""The examples for ZeroMQ users: libweft in a czmq zloop, and a DEALER without the library."""

import json
import os
import signal
import subprocess

import zmq

from _mesh import BIN, LIMIT_S, Mesh, Process, check, run_tests, wait_until


def serve_echo(mesh: Mesh, address: str) -> Process:
    handler = mesh.run("echo", [os.path.join(BIN, "example-echo-handler"), address, "echo"])
    wait_until(lambda: "serving" in handler.out(), "the handler serves")
    return handler


def zloop_forwards_requests_and_survives_its_node(mesh: Mesh) -> None:
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    gateway = mesh.run("zloop", [os.path.join(BIN, "example-zloop"), b.clients, "echo",
                                 "tcp://127.0.0.1:*"])
    endpoint = gateway.wait_log(r"listening on (\S+)\n").group(1)
    with zmq.Context() as context, context.socket(zmq.REQ) as req, \
            context.socket(zmq.DEALER) as dealer:
        for socket in (req, dealer):
            socket.setsockopt(zmq.LINGER, 0)
            socket.setsockopt(zmq.RCVTIMEO, int(LIMIT_S * 1000))
            socket.connect(endpoint)

        def ask(body: bytes) -> list[bytes]:
            req.send(body)
            return req.recv_multipart()

        check(ask(b"hi")[0] == b"NO_HANDLER", "an outcome is passed on")
        check(ask(bytes(17 << 20))[0] == b"LIMIT_REACHED", "so is an error of the call")
        handler = serve_echo(mesh, a.clients)
        wait_until(lambda: ask(b"hi") == [b"OK", b"hi"], "the other node's handler answers")
        check(ask(b"") == [b"OK", b""], "an empty message is a request too")
        bodies = {b"%d" % number for number in range(200)}
        for body in bodies:
            dealer.send(body)
        check({dealer.recv_multipart()[1] for _ in bodies} == bodies, "200 in flight are answered")
        b.signal(signal.SIGTERM)
        b.wait_exit()
        wait_until(lambda: ask(b"again") == [b"OK", b"again"], "it goes on at the other node")

        handler.signal(signal.SIGSTOP)
        dealer.send(b"held")
        dealer.send(bytes(17 << 20))
        check(dealer.recv_multipart()[0] == b"LIMIT_REACHED", "the first is in flight by now")
        gateway.signal(signal.SIGTERM)
        check(dealer.recv_multipart()[0] == b"CANCELLED", "a stop answers what is in flight")
        handler.signal(signal.SIGCONT)
    check(gateway.wait_exit() == 0, f"it stops cleanly: {gateway.log()}")


def a_dealer_logs_in_and_sends_a_request(mesh: Mesh) -> None:
    users = os.path.join(mesh.folder, "users")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        subprocess.run([os.path.join(BIN, "weftctl"), "passwd", "ada", "--role", "caller"],
                       input="secret\n", text=True, stdout=file, check=True)
    permissions = {"guest": ["register_handler"], "caller": ["send_to_handler"]}
    a = mesh.start("a", "--set", "auth.chain=users,anonymous", "--set", f"auth.users_file={users}",
                   "--set", "auth.anonymous_roles=guest",
                   "--set", f"permissions={json.dumps(permissions)}")
    mesh.wait_ready(a)
    serve_echo(mesh, a.clients)

    def expect(user: str, password: str, path: str, text: str, status: int, output: str) -> None:
        done = subprocess.run([os.path.join(BIN, "example-dealer"), f"tcp://{a.clients}", path,
                               text], capture_output=True, text=True, timeout=LIMIT_S, check=False,
                              env={**os.environ, "WEFT_USER": user, "WEFT_PASSWORD": password})
        lines = (done.stdout + done.stderr).splitlines()
        check(done.returncode == status and lines[0].startswith(output) and
              (len(lines) == 1 or status == 2), f"{user!r} at {path} gets {output[:20]}: {done}")

    expect("ada", "secret", "echo", "hello", 0, "hello")
    expect("ada", "secret", "echo", "x" * 70000, 0, "x" * 70000)
    expect("ada", "secret", "nobody", "hello", 1, "error 3: ")
    expect("ada", "wrong", "echo", "hello", 1, "error 33: ")
    expect("", "", "echo", "hello", 1, "error 6: ")
    expect("ada", "x" * 254, "echo", "hello", 2, "usage: ")


def both_print_numbers_and_zloop_names_the_close_reason(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    for kind, number in ("int64", "-5000000000"), ("double", "0.25"):
        mesh.run(kind, [os.path.join(BIN, "weftctl"), "-s", a.clients, "reply", "--type", kind,
                        "--", kind, number])
        mesh.ctl(a, "req", "--wait", "20s", kind)
        out = subprocess.check_output([os.path.join(BIN, "example-dealer"), f"tcp://{a.clients}",
                                       kind, "hi"], text=True, timeout=LIMIT_S)
        check(out == f"{number}\n", f"the dealer prints {number}: {out!r}")
        gateway = mesh.run(f"zloop-{kind}", [os.path.join(BIN, "example-zloop"), a.clients, kind,
                                             "tcp://127.0.0.1:*"])
        with zmq.Context() as context, context.socket(zmq.REQ) as req:
            req.setsockopt(zmq.LINGER, 0)
            req.setsockopt(zmq.RCVTIMEO, int(LIMIT_S * 1000))
            req.connect(gateway.wait_log(r"listening on (\S+)\n").group(1))
            req.send(b"hi")
            check(req.recv_multipart() == [b"OK", number.encode()], f"zloop passes on {number}")
    mesh.ctl(a, "session", "close", "--filter", "$ClientType is 'c'", "--yes")
    check(gateway.wait_exit() == 1 and "controller" in gateway.log(), f"why: {gateway.log()}")


run_tests([zloop_forwards_requests_and_survives_its_node, a_dealer_logs_in_and_sends_a_request,
           both_print_numbers_and_zloop_names_the_close_reason])
