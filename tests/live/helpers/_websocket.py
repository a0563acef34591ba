"""_websocket.py - WebSockets and the frames in them by hand, as a test must also send what no
client would."""

import os
import socket
import struct
import sys

from _mesh import SOURCE, check

sys.path.insert(0, os.path.join(SOURCE, "examples"))
import client as wire  # noqa: E402

MIB = 1 << 20


class WebSocket:
    TEXT, BINARY, CLOSE = 1, 2, 8

    def __init__(self, node, path="/weft", protocol="weft.1", room=None, sock=None, **headers):
        """room: bytes that the system may receive for a client that does not read. sock: a
        connection to a proxy; then node is None, and headers have Host."""
        self.sock = sock or socket.socket()
        if room is not None:
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, room)
        self.sock.settimeout(30)
        if sock is None:
            self.sock.connect(("127.0.0.1", node.web))
            headers.setdefault("Host", f"127.0.0.1:{node.web}")
        lines = {"Upgrade": "websocket", "Connection": "Upgrade",
                 "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec-WebSocket-Version": "13",
                 "Sec-WebSocket-Protocol": protocol, **headers}
        text = "".join(f"{name}: {value}\r\n" for name, value in lines.items() if value)
        self.sock.sendall(f"GET {path} HTTP/1.1\r\n{text}\r\n".encode())
        self.file = self.sock.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        while self.file.readline().strip():
            pass

    def send(self, payload, opcode=BINARY, announced=None):
        """Sends a frame. announced: the size that its header tells."""
        size = len(payload) if announced is None else announced
        # The mask is zero, so the payload stays as it is.
        self.sock.sendall(struct.pack(">BBQ4x", 0x80 | opcode, 0x80 | 127, size) + payload)

    def receive(self):
        """(opcode, payload) of the next frame; (None, b"") when the connection has ended."""
        try:
            head = self.file.read(2)
            if len(head) < 2:
                return None, b""
            size = head[1]
            if size >= 126:
                size = int.from_bytes(self.file.read(2 if size == 126 else 8), "big")
            return head[0] & 15, self.file.read(size)
        except ConnectionResetError:
            return None, b""

    def closing_code(self):
        """The code that the node closes with; 0: it ended the connection without one."""
        while True:
            opcode, payload = self.receive()
            if opcode is None or opcode == self.CLOSE:
                return int.from_bytes(payload[:2], "big")

    def refusal(self):
        """Why the node does not take this page: (status or close code, reason)."""
        if self.status != 101:
            return self.status, ""
        opcode, payload = self.receive()
        check(opcode == self.CLOSE, f"it says nothing else: {opcode} {payload}")
        return int.from_bytes(payload[:2], "big"), payload[2:].decode()

    def close(self):
        self.file.close()
        self.sock.close()


def frame(kind, fields, body=b"", correlation=0):
    encoded = wire.fields_encode(fields)
    return struct.pack("<4sBBH", b"WEFT", 1, 1, 0) + struct.pack(
        "<BBHIQ", kind, wire.WANTS_ANSWER, len(encoded), len(body), correlation) + encoded + body


def messages(data):
    """(kind, fields, body) of each message of a frame."""
    at = 8
    while at < len(data):
        kind, _, fields_size, body_size, _ = struct.unpack_from("<BBHIQ", data, at)
        at += 16
        yield kind, wire.fields_decode(data[at:at + fields_size]), \
            data[at + fields_size:at + fields_size + body_size]
        at += fields_size + body_size


def wait_message(receive, *kinds):
    while True:
        data = receive()
        check(data, f"a message of kind {kinds} comes before the connection ends")
        for message in messages(data):
            if message[0] in kinds:
                return message


HELLO = {1: 1, 2: 1, 4: "javascript", 8: 60000}


def is_alive(sock):
    """Whether the session's node answers."""
    sock.send(frame(wire.PING, {}, correlation=5))
    return wait_message(lambda: sock.receive()[1], wire.PONG) is not None


def open_session(node, room=None, **headers):
    """(connection, fields of WELCOME)"""
    sock = WebSocket(node, room=room, **headers)
    check(sock.status == 101, f"the node takes WebSockets: {sock.status}")
    sock.send(frame(wire.HELLO, HELLO, correlation=1))
    _, fields, body = wait_message(lambda: sock.receive()[1], wire.WELCOME)
    check(body == b"", "a browser is told no addresses of nodes")
    sock.send(frame(wire.GRANT, {1: 0, 2: 1024, 3: MIB}))
    return sock, fields
