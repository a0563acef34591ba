"""_emit.py - a session that emits and subscribes at the protocol level, without blocking."""

from dataclasses import dataclass
from typing import Any

from _mesh import check
from _topics import OK, SUBSCRIBE, Party, turn_until, wire

EMIT, EMITTED, DELIVER, ACK, MISSED = 76, 77, 78, 79, 74
DENIED, CLUSTER_ROUTING, VERSION_MISMATCH, LIMIT_REACHED = 6, 42, 46, 48


@dataclass
class Delivery:
    path: str
    text: str
    position: int
    is_replay: bool


class Session(Party):
    """Collects DELIVER in `delivered`, and acknowledges each one while `acknowledges` is set."""

    def __init__(self, node: Any, acknowledges: bool = True) -> None:
        self.delivered: list[Delivery] = []
        self.acknowledges = acknowledges
        self.missed = 0
        super().__init__(node)

    def receive(self, kind: int, fields: dict[int, bytes], body: bytes, correlation: int) -> None:
        if kind in (EMITTED, wire.RESPONSE):
            self.answers[correlation] = (kind, fields, body)
        elif kind == MISSED:
            self.missed += 1
        elif kind == DELIVER:
            position = wire.number(fields, 16)
            self.delivered.append(Delivery(fields[1].decode(), body.decode(), position,
                                           bool(wire.number(fields, 19))))
            if position and self.acknowledges:
                self.send(ACK, {1: position})
        else:
            super().receive(kind, fields, body, correlation)

    def listen_later(self, selector: str, level: int = 0, group: str = "") -> int:
        fields = {1: selector, 6: 1, 7: level, **({8: group} if group else {})}
        return int(self.ask(SUBSCRIBE, fields))

    def listen(self, selector: str, level: int = 0, group: str = "") -> None:
        check(self.code(self.listen_later(selector, level, group)) == OK, f"subscribed: {selector}")

    def emit_later(self, path: str, text: object, level: int = 0, retain: bool = False) -> int:
        fields = {1: path, 2: wire.STRING, 4: level, 7: int(retain)}
        return int(self.ask(EMIT, fields, str(text).encode()))

    def outcome(self, number: int) -> int:
        """Waits for the reply to an EMIT, and returns its error code."""
        kind, fields, _ = self.wait(number)
        return OK if kind == EMITTED else int(wire.number(fields, 1))

    def emit(self, path: str, text: object, level: int = 0, retain: bool = False) -> None:
        code = self.outcome(self.emit_later(path, text, level, retain))
        check(code == OK, f"emitting to {path} succeeds, not with code {code}")

    def texts(self, count: int, *others: Party) -> list[str]:
        """Waits for this many deliveries in total, and returns the values of all."""
        turn_until(lambda: len(self.delivered) >= count, f"{count} messages arrive", self, *others)
        return [delivery.text for delivery in self.delivered]


def numbers(count: int) -> list[str]:
    return [str(number) for number in range(count)]
