"""Clients that come by WebSocket are clients like others, and bad ones disturb nobody."""

import ctypes
import os
import resource
import signal
import socket
import struct

import zmq

from _http import Connection, encode
from _mesh import (check, descriptors, raw_connect, read_exactly, resident_bytes, run_tests,
                   wait_until, zmtp_handshake)
from _web import ask, in_both_modes, metrics, need_port, start
from _websocket import (HELLO, MIB, WebSocket, frame, is_alive, messages, open_session,
                        wait_message, wire)


def its_session_is_like_others_on_the_whole_mesh(mesh):
    a = start(mesh, "a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl_stream(b, "reply", "hello", "hi")
    sock, _ = open_session(a)
    listed = mesh.json(b, "session", "ls", "--filter", "$Transport is 'websocket'")["sessions"]
    check(len(listed) == 1, f"b finds it by its transport: {listed}")
    sock.send(frame(wire.REQUEST, {1: "hello", 2: wire.STRING, 3: 10000}, b"x", correlation=7))
    _, fields, body = wait_message(lambda: sock.receive()[1], wire.RESPONSE)
    check((wire.number(fields, 1), body) == (0, b"hi"), f"a handler on b answers: {fields} {body}")
    mesh.ctl(b, "session", "close", listed[0]["id"])
    wait_message(lambda: sock.receive()[1], wire.GOODBYE)
    check(sock.closing_code() == 1000, "b closes it, and the node says so")
    sock.send((1000).to_bytes(2, "big"), WebSocket.CLOSE)
    check(sock.receive() == (None, b""), "once: the client's answer ends the connection")


def it_can_go_on_over_zeromq(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    sock, welcome = open_session(a)
    sock.close()
    dealer = zmq.Context.instance().socket(zmq.DEALER)
    dealer.linger, dealer.rcvtimeo = 0, 30000
    dealer.connect("tcp://" + a.clients)
    dealer.send(frame(wire.HELLO, {**HELLO, 9: welcome[2], 10: welcome[3], 11: 0}, correlation=1))
    _, fields, body = wait_message(dealer.recv, wire.WELCOME, wire.REFUSED)
    check(fields[2] == welcome[2] and wire.number(fields, 9) == 1, f"the same session: {fields}")
    dealer.close()


NOT_READY = 45
PIDFD_GETFD = 438  # a system call without a function


def sockets_of(pid):
    """(port, TCP_NODELAY) of each TCP socket of a process."""
    libc, process = ctypes.CDLL(None, use_errno=True), os.pidfd_open(pid)
    for fd in os.listdir(f"/proc/{pid}/fd"):
        copy = libc.syscall(PIDFD_GETFD, process, int(fd), 0)
        if copy < 0:
            continue  # closed meanwhile
        try:
            with socket.socket(fileno=copy) as sock:
                if sock.family == socket.AF_INET and sock.type == socket.SOCK_STREAM:
                    yield sock.getsockname()[1], sock.getsockopt(socket.IPPROTO_TCP,
                                                                 socket.TCP_NODELAY)
        except OSError:
            os.close(copy)  # no socket
    os.close(process)


def no_message_waits_until_an_earlier_one_is_acknowledged(mesh):
    """As TCP would have it with small ones: for 40 ms."""
    a = start(mesh, "a")
    mesh.wait_ready(a)
    sock, _ = open_session(a)
    found = [is_on for port, is_on in sockets_of(a.pid) if port == a.web]
    check(len(found) == 2 and 1 in found, f"the listening socket, and the one with TCP_NODELAY: "
          f"{found}")
    sock.close()


class Dealer:
    """As a WebSocket, over ZeroMQ. Its connection is complete before it says anything."""

    def __init__(self, node):
        self.sock = raw_connect(node, "clients")
        self.sock.settimeout(30)
        zmtp_handshake(self.sock)

    def send(self, payload):
        self.sock.sendall(b"\x02" + struct.pack(">Q", len(payload)) + payload)

    def receive(self):
        is_long = read_exactly(self.sock, 1)[0] & 2
        size = struct.unpack(">Q", read_exactly(self.sock, 8))[0] if is_long else \
            read_exactly(self.sock, 1)[0]
        return 0, read_exactly(self.sock, size)


def of_two_connections_the_newer_one_keeps_the_session(mesh):
    """Its client gave up the older one. The node reads HELLO of that one last."""
    a = start(mesh, "a")
    mesh.wait_ready(a)
    for kind in (WebSocket, Dealer):
        first, older, newer = kind(a), kind(a), kind(a)
        first.send(frame(wire.HELLO, HELLO, correlation=1))
        _, welcome, _ = wait_message(lambda: first.receive()[1], wire.WELCOME)
        again = frame(wire.HELLO, {**HELLO, 9: welcome[2], 10: welcome[3], 11: 0}, correlation=1)
        newer.send(again)
        wait_message(lambda: newer.receive()[1], wire.WELCOME)
        older.send(again)
        _, refused, _ = wait_message(lambda: older.receive()[1], wire.WELCOME, wire.REFUSED)
        check(wire.number(refused, 1) == NOT_READY, f"{kind.__name__}: {refused}")
        newer.send(frame(wire.PING, {}, correlation=2))
        wait_message(lambda: newer.receive()[1], wire.PONG)


PAGE_REFUSED = 4403


def strangers_are_refused_before_they_say_anything(mesh):
    a = start(mesh, "a", "--set", "web.origins=https://app.example.org/")
    own = WebSocket(a, Origin=f"http://127.0.0.1:{a.web}")
    own.send(frame(wire.HELLO, HELLO, correlation=1))
    wait_message(lambda: own.receive()[1], wire.WELCOME)
    stranger = WebSocket(a, Origin="http://evil.example")
    stranger.send(frame(wire.HELLO, HELLO, correlation=1))
    check(stranger.refusal() == (PAGE_REFUSED,
                                 "this page's origin is not in the node's web.origins"),
          "browsers show the reason of a closed WebSocket only")
    stranger.send((1000).to_bytes(2, "big"), WebSocket.CLOSE)
    check(stranger.receive() == (None, b""), "and nothing comes of it")
    a.wait_log(r' page-refused pages=1 why=".* web.origins" origin=http://evil.example '
               r'host=127')
    check(WebSocket(a, Origin="https://app.example.org").status == 101, "web.origins")
    check(WebSocket(a, Host="evil.example").status == 403, "a name that is not the node's")
    check(WebSocket(a, protocol="").status == 400, "without the subprotocol")
    check(WebSocket(a, protocol="mqtt").status == 400, "with another one")
    check(WebSocket(a, protocol="mqtt", Origin="http://evil.example").status == 403, "both")
    check(WebSocket(a, path="/metrics").status == 200, "other paths are no WebSockets")
    check(WebSocket(a, path="/weft?node=a").status == 101, "proxies may route by a name")
    b = start(mesh, "b", "--set", "web.clients=false")
    check(WebSocket(b).status == 403, "web.clients")


def a_handshake_may_be_large_and_have_neighbors(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    cookies = [f"login.{number}={'x' * 3000}" for number in range(11)]
    check(is_alive(open_session(a, Cookie="; ".join(cookies[:10]))[0]), "30 KB of cookies")
    check(WebSocket(a, Cookie="; ".join(cookies)).status == 431, "33 KB are refused")
    upgrade = encode("GET", "/weft", "Connection: keep-alive, Upgrade", "Upgrade: WebSocket",
                     "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Version: 13",
                     "Sec-WebSocket-Protocol: other, weft.1")
    hello = frame(wire.HELLO, HELLO, correlation=1)
    connection = Connection(a).send(encode("GET", "/healthz") + upgrade +
                                    bytes([0x82, 0x80 | len(hello), 0, 0, 0, 0]) + hello)
    check(connection.response().status == 200, "a request before it, in the same packet")
    response = connection.response()
    check((response.status, response.headers["Sec-WebSocket-Accept"],
           response.headers["Sec-WebSocket-Protocol"]) ==
          (101, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", "weft.1"), f"{response}")
    size = connection.file.read(2)[1]
    size = size if size < 126 else int.from_bytes(connection.file.read(2), "big")
    check(next(messages(connection.file.read(size)))[0] == wire.WELCOME, "and a frame after it")


def set_of(size, number):
    """A SET that is so large in all."""
    def sized(body_size):
        return frame(wire.SET, {1: "large", 2: wire.STRING}, b"x" * body_size, number)[8:]
    return sized(size - len(sized(0)))


def bad_messages_end_the_connection_alone(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    witness, _ = open_session(a)
    for code, payload, opcode in ((1003, b"hello", WebSocket.TEXT),
                                  (1009, bytes(2 * MIB + 1), WebSocket.BINARY),
                                  (1000, b"no frame of weft's", WebSocket.BINARY),
                                  (1008, b"", None)):
        sock = WebSocket(a)
        if opcode is not None:
            sock.send(payload, opcode)
        check(sock.closing_code() == code, f"{code} for {payload[:20]}")
    check(is_alive(witness), "one that has been silent since HELLO stays")


def a_message_may_have_two_mebibytes(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    sock, _ = open_session(a)
    largest = b"WEFT\x01\x01\0\0" + set_of(MIB, 1) + set_of(MIB - 8, 2)
    check(len(largest) == 2 * MIB, "a frame of the largest size")
    sock.send(largest)
    answers = []
    while len(answers) < 2:
        said = messages(sock.receive()[1])
        answers += [wire.number(fields, 1) for kind, fields, _ in said if kind == wire.TOPIC]
    check(answers == [0, 0], f"both topics are set: {answers}")
    sock.send(largest + b"x")
    check(sock.closing_code() == 1009, "one byte more is too much")


def a_node_without_descriptors_turns_new_clients_away(mesh):
    a = start(mesh, "a", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256)))
    mesh.wait_ready(a)
    witness, _ = open_session(a)
    mesh.ctl_stream(a, "reply", "hello", "hi")
    inside = []
    for _ in range(256):
        sock = WebSocket(a)
        if sock.status != 101:
            break
        sock.send(frame(wire.HELLO, HELLO, correlation=1))
        opcode, payload = sock.receive()
        if opcode == WebSocket.CLOSE:
            break
        inside.append(sock)
    check((opcode, payload[:2]) == (WebSocket.CLOSE, (1013).to_bytes(2, "big")),
          f"the one after {len(inside)} is told that there is no room: {opcode} {payload}")
    wait_until(lambda: ask(a, "/readyz")[0] == 503, "load balancers send clients elsewhere")
    check(ask(a, "/healthz") == (200, "ok\n"), "the node is still healthy")
    witness.send(frame(wire.REQUEST, {1: "hello", 2: wire.STRING, 3: 10000}, b"x", correlation=7))
    check(wait_message(lambda: witness.receive()[1], wire.RESPONSE)[2] == b"hi", "clients, too")
    for sock in inside[:20]:
        sock.close()
    wait_until(lambda: descriptors(a) < 220, "some are gone")
    check(is_alive(open_session(a)[0]), "then there is room")
    wait_until(lambda: ask(a, "/readyz") == (200, "ready\n"), "and the node is ready again")


def what_is_announced_takes_no_memory(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    WebSocket(a).close()
    memory = resident_bytes(a.pid)
    halves = [WebSocket(a) for _ in range(200)]
    for sock in halves:
        sock.send(b"WEFT", announced=2 * MIB)
    _, fields = open_session(a)
    check(2 in fields and resident_bytes(a.pid) - memory < 20 * MIB, "400 MB were announced")
    for sock in halves:
        sock.close()


def half_messages_of_many_clients_have_a_limit(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    witness, _ = open_session(a)
    memory, halves = resident_bytes(a.pid), []
    for _ in range(200):
        halves.append(open_session(a)[0])
        halves[-1].send(bytes(2 * MIB - 1), announced=2 * MIB)
    wait_until(lambda: metrics(a)["weft_web_cut_total"] >= 70, "those beyond 256 MiB are cut")
    grown = (resident_bytes(a.pid) - memory) / MIB
    check(grown < 320, f"400 MiB of halves took {grown:.0f} MiB")
    check(is_alive(witness), "others are served")
    for sock in halves:
        sock.close()


def a_client_that_never_reads_is_cut_and_one_that_catches_up_is_not(mesh):
    a = start(mesh, "a", "--set", "sessions.queue_bytes=16MiB")
    mesh.wait_ready(a)
    idle, late = (open_session(a, room=4096)[0] for _ in range(2))
    for sock in (idle, late):
        sock.send(frame(wire.GRANT, {1: 0, 2: 1 << 30, 3: 1 << 30}))
        sock.send(frame(wire.SUBSCRIBE, {1: "flood/**"}, correlation=2))
    publisher = wire.Client(a.clients)
    memory = resident_bytes(a.pid)
    for number in range(400):
        publisher.set(f"flood/{number % 50}", f"{number}".ljust(100000, "x"))
    grown = (resident_bytes(a.pid) - memory) / MIB
    check(grown < 60, f"80 MB of updates for them took {grown:.0f} MiB")
    publisher.close()
    wait_until(lambda: metrics(a)["weft_clients_slow_total"] >= 2, "the node noticed both")

    def is_cut(sock):
        with open(f"/proc/{a.pid}/net/tcp") as file:
            rows = [line.split() for line in file]
        port = f":{sock.sock.getsockname()[1]:04X}"
        return not any(row[2].endswith(port) and row[3] == "01" for row in rows)

    late.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 * MIB)
    newest = set()
    while len(newest) < 50:
        newest |= {fields[1] for kind, fields, body in messages(late.receive()[1])
                   if kind == wire.UPDATE and int(body.rstrip(b"x")) >= 350}
    wait_until(lambda: is_cut(idle), "the one that never reads is cut")
    check(not is_cut(late), "the other one stays")
    check(is_alive(late), "and is served")


def a_node_that_stops_says_goodbye(mesh):
    a = start(mesh, "a")
    mesh.wait_ready(a)
    sock, _ = open_session(a)
    a.signal(signal.SIGTERM)
    _, fields, _ = wait_message(lambda: sock.receive()[1], wire.GOODBYE)
    check(wire.number(fields, 1) == wire.NODE_STOPPING, "and why")
    check(a.wait_exit() == 0, "it ends")


need_port()
run_tests(in_both_modes(its_session_is_like_others_on_the_whole_mesh, it_can_go_on_over_zeromq,
                        no_message_waits_until_an_earlier_one_is_acknowledged,
                        of_two_connections_the_newer_one_keeps_the_session,
                        strangers_are_refused_before_they_say_anything,
                        a_handshake_may_be_large_and_have_neighbors,
                        bad_messages_end_the_connection_alone, a_message_may_have_two_mebibytes,
                        a_node_without_descriptors_turns_new_clients_away,
                        a_node_that_stops_says_goodbye),
          loads=in_both_modes(what_is_announced_takes_no_memory,
                              half_messages_of_many_clients_have_a_limit,
                              a_client_that_never_reads_is_cut_and_one_that_catches_up_is_not))
