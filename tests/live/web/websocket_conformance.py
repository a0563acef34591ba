"""The node and the C and Python clients conform to RFC 6455, over ws and wss. The test is a client
for the node and a node for the clients; _websocket_cases.py has the cases."""

import asyncio
import base64
import contextlib
import hashlib
import io
import logging
import os
import socket
import ssl
import struct
import subprocess
import threading

from _mesh import BIN, LIMIT_S, Failed, check, run_tests, wait_until
from _python import weft
from _tls import ECDSA, Pair
from _web import need_port, start
from _websocket import HELLO, frame, messages, wire
from _websocket_cases import (AUTOBAHN, BINARY, CLOSE, DROPPED, ECHO, EXTRA, PONG, Frame, close,
                              message, ping, too_large)


def masked(payload, mask):
    size = len(payload)
    key = (mask * (size // 4 + 1))[:size]
    return (int.from_bytes(payload, "big") ^ int.from_bytes(key, "big")).to_bytes(size, "big")


def accept_for(key):
    digest = hashlib.sha1(key.encode() + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest()
    return base64.b64encode(digest).decode()


def new_socket(is_narrow):
    """is_narrow: small segments and a small window keep the peer's send buffer far below 1 MB."""
    sock = socket.socket()
    sock.settimeout(LIMIT_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if is_narrow:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1024)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    return sock


class Tls(io.RawIOBase):
    """TLS over memory BIOs. An SSLSocket of Python 3.13 can't be read after a write has failed,
    and the peer's Close would be lost although it has arrived."""

    def __init__(self, sock, context, **options):
        self.sock, self.incoming, self.outgoing = sock, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, **options)
        while True:
            try:
                self.tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                sock.sendall(self.outgoing.read())
                check(self.receive(), "the TLS handshake completes")
        sock.sendall(self.outgoing.read())

    def receive(self):
        return self.incoming.write(self.sock.recv(65536))

    def sendall(self, data):
        self.tls.write(data)
        self.sock.sendall(self.outgoing.read())

    def readinto(self, buffer):
        while True:
            try:
                return self.tls.read(len(buffer), buffer)
            except ssl.SSLZeroReturnError:
                return 0
            except ssl.SSLWantReadError:
                if not self.receive():
                    return 0

    def readable(self):
        return True

    def makefile(self, _):
        return io.BufferedReader(self)

    def close(self):
        self.sock.close()
        super().close()


class Connection:
    """The test's end of a WebSocket. It validates every frame that it receives."""

    def __init__(self, sock, is_client):
        self.sock, self.file, self.is_client = sock, sock.makefile("rb"), is_client
        self.is_write_broken = False
        self.masks = []
        self.events = []  # received and not taken yet

    def close(self):
        self.file.close()
        self.sock.close()

    def write_head(self, line, fields):
        rows = "".join(f"{name}: {value}\r\n" for name, value in fields.items() if value)
        self.sock.sendall(f"{line}\r\n{rows}\r\n".encode())

    def read_head(self):
        line = self.file.readline().decode()
        rows = iter(lambda: self.file.readline().decode().strip(), "")
        fields = {name.lower(): value.strip() for name, value in (r.split(":", 1) for r in rows)}
        check(fields["upgrade"].lower() == "websocket" and fields["connection"].lower() == "upgrade"
              and fields["sec-websocket-protocol"] == "weft.1", f"the handshake: {line} {fields}")
        return line, fields

    def encode(self, one):
        size = len(one.payload) if one.announced is None else one.announced
        mask = os.urandom(4) if self.is_client != one.flips_mask else b""
        bit = 0x80 if mask else 0
        length = bytes([bit | size]) if size < 126 else struct.pack(">BH", bit | 126, size) \
            if size < 65536 else struct.pack(">BQ", bit | 127, size)
        return bytes([one.is_final << 7 | one.reserved << 4 | one.opcode]) + length + mask + \
            (masked(one.payload, mask) if mask else one.payload)

    def send(self, *frames, chunk=None):
        data = b"".join(map(self.encode, frames))
        if self.is_write_broken:
            return
        try:
            for at in range(0, len(data), chunk or len(data)):
                self.sock.sendall(data[at:at + (chunk or len(data))])
        except ConnectionError:
            self.is_write_broken = True  # after a violation the peer need not read the rest

    def read_header(self):
        """(opcode, size, mask) of the next frame; None at the end of the connection."""
        try:
            head = self.file.read(2)
        except ConnectionResetError:
            return None
        if not head:
            return None
        first, second = head
        size = length = second & 127
        if length >= 126:
            size = int.from_bytes(self.file.read(2 if length == 126 else 8), "big")
            check(size >= (126 if length == 126 else 65536), f"the shortest form of {size}")
        check(first >> 4 == 8, f"a final frame without reserved bits: {first:#x}")
        check((second > 127) != self.is_client, "only the client masks its frames")
        return first & 15, size, b"" if self.is_client else self.file.read(4)

    def read_payload(self, opcode, size, mask):
        """Appends the frame to `events`: a weft message as (BINARY, kind, correlation, body)."""
        payload = self.file.read(size)
        if mask:
            payload = masked(payload, mask)
            self.masks.append(mask)
        if opcode != BINARY:
            self.events.append((opcode, payload))
            return
        at = 8
        for kind, _, body in messages(payload):
            _, _, fields_size, _, correlation = struct.unpack_from("<BBHIQ", payload, at)
            at += 16 + fields_size + len(body)
            if kind not in (wire.GRANT, wire.PING):
                self.events.append((BINARY, kind, correlation, body))

    def next_event(self):
        while not self.events:
            header = self.read_header()
            if header is None:
                return None
            self.read_payload(*header)
        return self.events.pop(0)

    def expect_message(self, kind):
        """Returns its correlation."""
        event = self.next_event()
        check(event and event[:2] == (BINARY, kind), f"a message of kind {kind}: {event!r:.200}")
        return event[2]

    def next_reply(self):
        """The next event in the form of Frame.reply."""
        event = self.next_event()
        return (BINARY, event[3]) if event and event[:2] == (BINARY, wire.RESPONSE) else event

    def expect_replies(self, frames):
        for one in frames:
            if one.reply is not None:
                reply = self.next_reply()
                check(reply == one.reply, f"expected {one.reply!r:.80}, got {reply!r:.80}")

    def expect_close(self, codes, optional=(), must_answer=False):
        """optional: replies that the Close may overtake. must_answer: the test has sent none."""
        reply = self.next_reply()
        if reply in optional or DROPPED in codes and reply and reply[:2] == (BINARY, wire.GOODBYE):
            reply = self.next_reply()
        check(reply is None or reply[0] == CLOSE, f"expected Close, got {reply!r:.80}")
        code = DROPPED if reply is None else int.from_bytes(reply[1][:2], "big")
        check(code in codes, f"expected close code {codes}, got {code}")
        if must_answer:
            self.send(close())
        check(self.next_event() is None, "nothing follows Close, and the connection ends")


def run_case(connection, case):
    optional = []
    if case.chunk is not None:
        for one in case.frames:
            connection.send(one, chunk=case.chunk)
            connection.expect_replies([one])
    elif case.codes:
        connection.send(*case.frames)
        optional = [one.reply for one in case.frames if one.reply]
    else:
        connection.send(*case.frames)
        connection.expect_replies(case.frames)
    if not case.codes:
        connection.send(close())
    has_sent_close = not case.codes or any(one.opcode == CLOSE for one in case.frames)
    connection.expect_close(case.codes or (1000,), optional, not has_sent_close)
    check(connection.is_client or len(set(connection.masks)) > len(connection.masks) // 2,
          "a client's masks vary")


def ping_while_blocked(connection):
    """The peer is in the middle of a reply that the test does not read yet."""
    large, pings = message(900_000), [ping(b"%03d" % number) for number in range(100)]
    connection.send(large)
    while (header := connection.read_header()) and header[1] < len(large.reply[1]):
        connection.read_payload(*header)
    check(header, "the reply begins")
    connection.send(*pings)
    connection.read_payload(*header)
    connection.expect_replies([large])
    answered = []
    while pings[-1].reply not in answered:
        answered.append(connection.next_reply())
        check(answered[-1] and answered[-1][0] == PONG, f"a Pong: {answered[-1]!r:.80}")
    check(answered == sorted(set(answered)), f"Pongs are in order: {answered}")
    connection.send(close())
    connection.expect_close((1000,))


def run_suite(name, session, limit_mib, more):
    """session(is_narrow) is a context manager for a Connection whose peer answers requests to ECHO.
    more: further checks by name, as functions."""
    def of_case(case):
        with session(False) as connection:
            run_case(connection, case)

    def blocked():
        with session(True) as connection:
            ping_while_blocked(connection)

    checks = {title: lambda case=case: of_case(case)
              for title, case in {**AUTOBAHN, **EXTRA, **too_large(limit_mib)}.items()}
    checks.update({"Ping while blocked": blocked, **more})
    failures = {}
    for title, function in checks.items():
        try:
            function()
        except (Failed, OSError) as why:
            failures[title] = why
            if isinstance(why, TimeoutError):  # more of them would exceed the test's time limit
                raise Failed(f"{name}: {title} timed out; failures: {failures}") from why
    others = checks.keys() - AUTOBAHN.keys()
    print(f"  {name}: Autobahn {len(AUTOBAHN.keys() - failures.keys())} of {len(AUTOBAHN)}, "
          f"others {len(others - failures.keys())} of {len(others)}")
    check(not failures, f"{name}: {failures}")


# ---- the clients ----

BAD_RESPONSES = [{"Sec-WebSocket-Accept": accept_for("another key")},
                 {"Sec-WebSocket-Accept": ""}, {"Upgrade": "h2c"}, {"Upgrade": ""},
                 {"Connection": "keep-alive"}, {"Connection": ""},
                 {"Sec-WebSocket-Protocol": "weft.10"}, {"Sec-WebSocket-Protocol": ""},
                 {"Sec-WebSocket-Extensions": "permessage-deflate"}]


def check_client(mesh, name, run_client):
    """run_client(url, certificate) is a context manager for a client that serves ECHO."""
    pair = Pair(mesh, "site", ECDSA)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)

    @contextlib.contextmanager
    def upgraded(is_narrow, changed):
        with new_socket(is_narrow) as listener:
            listener.bind(("127.0.0.1", 0))
            listener.listen()
            with run_client(f"{scheme}://127.0.0.1:{listener.getsockname()[1]}", pair.certificate):
                sock = listener.accept()[0]
                sock.settimeout(LIMIT_S)
                if scheme == "wss":
                    sock = Tls(sock, context, server_side=True)
                with contextlib.closing(Connection(sock, False)) as connection:
                    key = connection.read_head()[1]["sec-websocket-key"]
                    check(len(base64.b64decode(key, validate=True)) == 16, f"the key: {key}")
                    connection.write_head("HTTP/1.1 101 Switching Protocols", {
                        "Upgrade": "WebSocket", "Connection": "keep-alive, upgrade",
                        "Sec-WebSocket-Accept": accept_for(key),
                        "Sec-WebSocket-Protocol": "weft.1", **changed})
                    yield connection

    @contextlib.contextmanager
    def session(is_narrow):
        with upgraded(is_narrow, {}) as connection:
            welcome = {1: 1, 2: b"i" * 16, 3: b"t" * 32, 4: "a", 8: 1 << 20}
            connection.send(Frame(BINARY, frame(wire.WELCOME, welcome, b"",
                                                connection.expect_message(wire.HELLO))))
            connection.send(Frame(BINARY, frame(wire.DONE, {}, b"",
                                                connection.expect_message(wire.REGISTER))))
            yield connection

    def rejects(changed):
        with upgraded(False, changed) as connection:
            check(connection.next_event() is None, "the client disconnects without HELLO")

    for scheme in ("ws", "wss"):
        run_suite(f"{name}, {scheme}", session, 17,
                  {f"response with {each}": lambda each=each: rejects(each)
                   for each in BAD_RESPONSES})


def the_c_client_conforms(mesh):
    @contextlib.contextmanager
    def run_client(url, certificate):
        trust = ["--ca", certificate] if url.startswith("wss") else []
        with subprocess.Popen([os.path.join(BIN, "weftctl"), "-s", url, *trust, "reply", ECHO,
                               "--echo", "--type", "binary"], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()

    check_client(mesh, "C client", run_client)


def the_python_client_conforms(mesh):
    async def serve(url, certificate):
        async with weft.Client(url, tls=certificate if url.startswith("wss") else None) as client:
            await client.handle(ECHO, lambda request: request.value)
            await client.wait_closed()

    @contextlib.contextmanager
    def run_client(url, certificate):
        """An event loop in a thread: an interpreter for each case would take a minute."""
        loop = asyncio.new_event_loop()
        task = loop.create_task(serve(url, certificate))

        def run():
            with asyncio.Runner(loop_factory=lambda: loop) as runner:
                runner.run(asyncio.wait([task]))
                if not task.cancelled():
                    task.exception()  # losing the connection is what most cases are about

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            with contextlib.suppress(RuntimeError):  # the loop has ended already
                loop.call_soon_threadsafe(task.cancel)
            thread.join()

    logging.getLogger("weft").disabled = True
    check_client(mesh, "Python client", run_client)


# ---- the node ----

def the_node_conforms(mesh):
    pair = Pair(mesh, "node", ECDSA)
    node = start(mesh, "a", *pair.words())
    mesh.wait_ready(node)
    mesh.ctl_stream(node, "reply", ECHO, "--echo", "--type", "binary")

    @contextlib.contextmanager
    def session(is_narrow):
        sock, key = new_socket(is_narrow), base64.b64encode(os.urandom(16)).decode()
        sock.connect(("127.0.0.1", node.web))
        if scheme == "wss":
            sock = Tls(sock, pair.context, server_hostname="127.0.0.1")
        with contextlib.closing(Connection(sock, True)) as connection:
            connection.write_head("GET /weft HTTP/1.1", {
                "Host": "127.0.0.1", "Upgrade": "WebSocket", "Connection": "keep-alive, upgrade",
                "Sec-WebSocket-Key": key, "Sec-WebSocket-Version": "13",
                "Sec-WebSocket-Protocol": "chat, weft.1",
                "Sec-WebSocket-Extensions": "permessage-deflate"})
            line, fields = connection.read_head()
            check(line.startswith("HTTP/1.1 101") and "sec-websocket-extensions" not in fields and
                  fields["sec-websocket-accept"] == accept_for(key), f"{line} {fields}")
            connection.send(Frame(BINARY, frame(wire.HELLO, {**HELLO, 8: 0}, correlation=1)))
            connection.expect_message(wire.WELCOME)
            connection.send(Frame(BINARY, frame(wire.GRANT, {2: 1 << 20, 3: 1 << 30})))
            yield connection

    def message_before_close():
        with session(False) as connection:
            connection.send(Frame(BINARY, frame(wire.SET, {1: scheme, 2: wire.STRING}, b"kept", 1)),
                            close())
            wait_until(lambda: "kept" in mesh.ctl(node, "topic", "get", scheme, code=None)[0],
                       "a SET in the same write as Close takes effect")

    for scheme in ("ws", "wss"):
        run_suite(f"node, {scheme}", session, 2, {"a message before Close": message_before_close})


need_port()
run_tests([the_node_conforms, the_python_client_conforms], loads=[the_c_client_conforms])
