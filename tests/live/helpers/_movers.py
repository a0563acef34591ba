"""_movers.py - clients that take their sessions to any node, by the wire alone."""

import os
import struct
import sys
import time

import zmq

from _mesh import SOURCE, check

sys.path.insert(0, os.path.join(SOURCE, "examples"))
import client as wire  # noqa: E402

NO_SUCH_SESSION, CAN_MOVE, EPOCH, WELCOME_EPOCH = 5, 13, 14, 13


class Mover:
    """A session that its client takes to any node. Says what must be said, and no more."""

    def __init__(self, desk):
        self.session, self.token, self.epoch, self.sock = None, b"", 0, None
        offered = wire.fields_encode({1: "desk", 2: desk})
        self.body = struct.pack("<I", len(offered)) + offered

    def send(self, kind, fields, body=b"", correlation=1, flags=1):
        encoded = wire.fields_encode(fields)
        self.sock.send(struct.pack("<4sBBH", b"WEFT", 1, 1, 0) +
                       struct.pack("<BBHIQ", kind, flags, len(encoded), len(body), correlation) +
                       encoded + body)

    def hello(self, server):
        if self.sock is not None:
            self.sock.close()
        self.sock = zmq.Context.instance().socket(zmq.DEALER)
        self.sock.linger = 0
        self.sock.reconnect_ivl = -1
        self.sock.connect("tcp://" + server)
        fields = {1: 1, 2: 1, 4: "python", 8: 30000, CAN_MOVE: 1}
        if self.session is not None:
            fields.update({9: self.session, 10: self.token, EPOCH: self.epoch})
        self.send(wire.HELLO, fields, self.body)

    def answer(self):
        """Returns the code of REFUSED, or 0 after WELCOME. Returns -1 without an answer,
        and does so at once if the connection has ended, as a client library would."""
        end_s = time.monotonic() + 20
        while not self.sock.poll(100):
            is_closed = self.sock.get(zmq.EVENTS) == 0  # neither readable nor writable
            if is_closed or time.monotonic() > end_s:
                print(f"  HELLO has no answer; its connection is closed: {is_closed}", flush=True)
                return -1
        frame = self.sock.recv()
        kind, _, size = struct.unpack_from("<BBH", frame, 8)
        fields = wire.fields_decode(frame[24:24 + size])
        if kind != wire.WELCOME:
            return wire.number(fields, 1)
        check(self.session in (None, fields[2]), "the same session")
        self.session, self.token = fields[2], fields.get(3, self.token)
        self.epoch = wire.number(fields, WELCOME_EPOCH)
        self.send(wire.GRANT, {2: 1000, 3: 1000000}, correlation=0, flags=0)
        return 0

    def arrive(self, servers, limit_s=30):
        """Tries one node after the other, as libweft does."""
        end_s = time.monotonic() + limit_s
        for turn in range(1 << 30):
            self.hello(servers[turn % len(servers)])
            code = self.answer()
            if code == 0:
                return
            check(code != NO_SUCH_SESSION, "the session is there")
            check(time.monotonic() < end_s, "in time")

    def try_until_known(self, server):
        """Comes back until the session goes on, or is over: 0 or NO_SUCH_SESSION."""
        while True:
            self.hello(server)
            code = self.answer()
            if code in (0, NO_SUCH_SESSION):
                return code

    def name(self):
        high, low = struct.unpack("<QQ", self.session)
        return f"{high:016x}-{low:016x}"
