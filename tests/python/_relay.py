"""_relay.py - a node in this process that passes requests and streams from callers to one worker.
It resumes sessions, checks the rules of a stream, and lets a test strike before any frame."""

import asyncio

from _node import Node

from weft import wire
from weft.numbers import Code, Kind, Reason


class Relay(Node):
    """Takes the place of a mesh's first node. Requests keep their correlation."""

    def __init__(self, mesh):
        super().__init__(mesh, "a", mesh.nodes[0].address)
        mesh.nodes[0] = self
        self.worker = None  # the session that has registered last
        self.sent = {}  # session -> its numbered messages
        self.pending = {}  # correlation -> the caller, the next offset, its limit, the window
        self.is_lossy = False  # a resumption skips what the client has missed
        self.frames, self.strike_at, self.strike = 0, None, None
        self.faults = []  # violations of the protocol

    def _count_frame(self):
        self.frames += 1
        if self.frames == self.strike_at:
            self.strike()

    def link_of(self, session):
        return next((link for link in self.links if link.session == session and link.node), None)

    def take(self, link, frame):
        if any(message.kind > Kind.GOODBYE for message in wire.messages(frame)):
            self._count_frame()
        if link.node is not None:  # a cut loses what was in transit
            super().take(link, frame)

    def pass_on(self, session, kind, fields=b"", body=b"", number=0):
        """Sends a numbered message, in a frame of its own."""
        message = wire.message(kind, fields, body, number)
        self.sent[session].append(message)
        if (link := self.link_of(session)) is not None:
            asyncio.get_running_loop().call_soon(self._arrive, link, message)

    def _arrive(self, link, message):
        self._count_frame()
        link.hear(wire.ENVELOPE + message)

    def _welcome(self, link, hello, number):
        if hello.get("session") not in self.sent:
            super()._welcome(link, hello, number)
            self.sent[link.session] = []
            return
        link.session = session = hello["session"]
        sent, received = self.sent[session], hello.get("received_seq", 0)
        position = len(sent) if self.is_lossy else received
        self.say(Kind.WELCOME, "client_welcome", b"", number, version=1, session=session, node="a",
                 reconnect_ms=hello["reconnect_ms"], recovered=position == received,
                 received_seq=self.received[session], resumed_seq=position)
        for message in sent[position:]:
            asyncio.get_running_loop().call_soon(self._arrive, link, message)

    def _answer(self, message):
        kind, _, number, fields, body = message
        session = self.asker.session
        if kind == Kind.REGISTER:
            self.worker = session
        if kind in (Kind.REGISTER, Kind.UNREGISTER):
            self.pass_on(session, Kind.DONE, number=number)
        elif kind == Kind.REQUEST:
            request = wire.decode("request", fields)
            window = request.get("window", 0)
            self.pending[number] = [session, 0, window, window]
            request.update(gap_ms=request["timeout_ms"] if window else 0, total_ms=0)
            self.pass_on(self.worker, kind, wire.encode("request", request), body, number)
        elif number in self.pending:
            self._continue(message, self.pending[number])
        elif kind == Kind.STREAM_DATA and "offset" not in wire.decode("stream_data", fields):
            self.pass_on(session, Kind.CANCEL, number=number)  # the first one may have been lost

    def _continue(self, message, state):
        kind, _, number, fields, body = message
        caller, offset, limit, window = state
        if kind == Kind.STREAM_DATA:
            if not wire.decode("stream_data", fields).get("offset", 0) == offset < limit:
                self.faults.append(f"out of order or beyond the window: {fields!r} {state}")
            state[1] += len(body) + 64
            self.pass_on(caller, kind, fields, body, number)
        elif kind == Kind.STREAM_ACK:
            state[2] = wire.decode("stream_ack", fields)["consumed"] + window
            self.pass_on(self.worker, kind, fields, body, number)
        elif kind == Kind.RESPONSE:
            if wire.decode("response", fields).get("offset", 0) != offset:
                self.faults.append(f"a response at the wrong offset: {fields!r} {state}")
            del self.pending[number]
            self.pass_on(caller, kind, fields, body, number)
        elif kind == Kind.CANCEL:
            self.end(number, Code.CANCELLED)

    def end(self, number, code):
        """Ends a request, as a node does at a timeout or a loss."""
        self.pass_on(self.pending.pop(number)[0], Kind.RESPONSE,
                     wire.encode("response", {"outcome": code}), number=number)
        self.pass_on(self.worker, Kind.CANCEL, number=number)

    def end_all(self, code):
        for number in list(self.pending):
            self.end(number, code)

    def cut(self, session):
        if (link := self.link_of(session)) is not None:
            link.cut()

    def expel(self, session):
        """Closes a session for good."""
        self.link_of(session).hear(wire.ENVELOPE + wire.message(Kind.GOODBYE, wire.encode(
            "client_goodbye", {"reason": Reason.ACCESS_DENIED})))

    def crash(self):
        self.is_down = True
        for session in list(self.sent):
            self.cut(session)
