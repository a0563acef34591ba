"""_rights.py - sessions over ZeroMQ and over WebSockets that say the rows of
tests/unit/mesh/service_base/rights.tsv, and hear the answers in the words of that table."""

from __future__ import annotations

import json
import os
import re
import socket
import sys
from typing import Any

import zmq

from _mesh import SOURCE, Node, check
from _websocket import WebSocket

sys.path.insert(0, os.path.join(SOURCE, "tests", "unit", "proto"))
import frame_parts  # noqa: E402
import vectors  # noqa: E402

ASKED, MARK = 64000, 7  # correlations: of a row, and of the PING behind it


def names_of(header: str) -> dict[int, str]:
    """number -> name, of the first list in a header of proto/"""
    with open(os.path.join(SOURCE, "proto", header), encoding="utf-8") as file:
        first = re.split(r"\nenum \w+ {", file.read())[0]
    return {int(number): name for number, name in re.findall(r"X\((\d+), (\w+),", first)}


VERBS = {name: number for number, name in names_of("command.h").items()}
KINDS = {number: name for name, (number, _) in vectors.KINDS.items()}
CODES = names_of("error.h")


class Row:
    """A row of the table."""

    def __init__(self, line: str) -> None:
        kind, fields, body, needs, self.without, self.answer = line.split("\t")
        self.kind, self.fields = kind, json.loads(fields)
        self.body = None if body == "-" else json.loads(body)
        self.needs = [] if needs == "-" else needs.split(",")

    def __str__(self) -> str:
        return f"{self.kind} {self.fields}"


def table() -> list[Row]:
    path = os.path.join(SOURCE, "tests", "unit", "mesh", "service_base", "rights.tsv")
    with open(path, encoding="utf-8") as file:
        return [Row(line.rstrip("\n")) for line in file if line.strip() and line[0] != "#"]


class Zmq:
    """A connection that sends and receives frames over ZeroMQ."""

    def __init__(self, node: Node) -> None:
        self.socket = zmq.Context.instance().socket(zmq.DEALER)
        self.socket.linger = 0
        self.socket.connect("tcp://" + node.clients)

    def send(self, frame: bytes) -> None:
        self.socket.send(frame)

    def receive(self) -> bytes:
        check(self.socket.poll(30000), "the node answers")
        return self.socket.recv()

    def close(self) -> None:
        self.socket.close()


class Web(WebSocket):
    """The same over a WebSocket."""

    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # else 40 ms a message

    def receive(self) -> bytes:
        opcode, payload = super().receive()
        check(opcode == self.BINARY, f"the node answers: {opcode} {payload}")
        return payload


def fields_read(data: bytes) -> dict[int, bytes]:
    """tag -> bytes"""
    fields: dict[int, bytes] = {}
    at = 0
    while at < len(data):
        tag, size, at = data[at], data[at + 1], at + 2
        if size == 254:
            size, at = int.from_bytes(data[at:at + 2], "little"), at + 2
        fields[tag] = data[at:at + size]
        at += size
    return fields


def number(fields: dict[int, bytes], tag: int) -> int:
    return int.from_bytes(fields.get(tag, b""), "little")


class Session:
    """An open session; `transport` is Zmq or Web."""

    def __init__(self, transport: type[Zmq] | type[Web], node: Node) -> None:
        self.connection = transport(node)
        self.say("HELLO", 1, {"version_min": 1, "version_max": 1})
        kind, fields, _ = self.hear(1)
        check(kind == "WELCOME", f"it opens: {kind} {fields}")
        instance, serial = (int.from_bytes(fields[2][at:at + 8], "little") for at in (0, 8))
        self.id = f"{instance:016x}-{serial:016x}"
        self.say("GRANT", 0, {"received_seq": 0, "messages_limit": 1 << 20, "bytes_limit": 1 << 30})

    def say(self, kind: str, correlation: int, fields: dict[str, Any],
            body: Any = b"") -> None:
        message = frame_parts.Message("client", kind, correlation, fields, body, 1)
        self.connection.send(vectors.encode_envelope("client") + vectors.encode_message(message))

    def hear(self, *correlations: int) -> tuple[str, dict[int, bytes], bytes]:
        """(kind, fields, body) of the first message with one of these correlations"""
        while True:
            data = self.connection.receive()[8:]
            while data:
                size, body_size, correlation = (int.from_bytes(data[begin:end], "little")
                                                for begin, end in ((2, 4), (4, 8), (8, 16)))
                body_at = 16 + size
                if correlation in correlations:
                    return (KINDS[data[0]], fields_read(data[16:body_at]),
                            data[body_at:body_at + body_size])
                data = data[body_at + body_size:]

    def close(self) -> None:
        self.connection.close()

    def ask(self, kind: str, fields: dict[str, Any], body: bytes = b"") -> dict[int, bytes]:
        """Says that, and returns the answer's fields. It must be OK."""
        self.say(kind, 9, fields, body)
        name, said, _ = self.hear(9)
        check(name == "DONE" or number(said, 1) == 0, f"{kind} {fields}: {name} {said}")
        return said

    def give_roles(self, session: Session, roles: list[str]) -> None:
        groups = frame_parts.Groups("role", [{"name": role} for role in roles])
        self.ask("COMMAND", {"verb": VERBS["CHANGE_ROLES"], "session": session.id,
                             "add_roles": groups})

    def answer_to(self, row: Row, ids: dict[str, str]) -> str:
        """Says the row, and returns the answer as the table has it. ids: of @here .."""
        values = {name: ids.get(value, value) if isinstance(value, str) else value
                  for name, value in row.fields.items()}
        if row.kind == "COMMAND":
            values["verb"] = VERBS[values["verb"]]
        for name, value in values.items():
            if isinstance(value, list):
                values[name] = frame_parts.Groups("role", [{"name": role} for role in value])
        body: Any = row.body.encode() if isinstance(row.body, str) else b""
        if isinstance(row.body, list):
            is_pack = row.kind in ("REQUESTS", "RESPONSES")
            body = frame_parts.Values([value.encode() for value in row.body]) if is_pack else \
                frame_parts.Groups("property", [{"key": key} for key in row.body])
        self.say(row.kind, ASKED, values, body)
        if row.kind == "GOODBYE":
            return "-"
        if row.answer == "-":  # what comes behind the next message would come too late
            self.say("PING", MARK, {})
        return self.read_answer(row.kind, *self.hear(ASKED, MARK))

    @staticmethod
    def read_answer(asked: str, kind: str, fields: dict[int, bytes], body: bytes) -> str:
        if kind == "PONG":
            return "PONG" if asked == "PING" else "-"
        if kind in ("DONE", "EMITTED"):
            return "OK"
        code = CODES[number(fields, 1)]
        if kind == "TOPICS":
            return f"{code} {int(body != b'')}"
        return f"{code} {number(fields, 6)}" if asked == "REMOVE" else code
