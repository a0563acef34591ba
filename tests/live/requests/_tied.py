"""_tied.py - sessions with topics that go with them, whose clients are away for seconds when their
node dies, and then come back to any node. They never wait, so that others go on meanwhile."""

import random
import struct
import time
from typing import Any, Callable, Iterator

import zmq

from _mesh import check
from _movers import NO_SUCH_SESSION, Mover, wire

REMOVE_WITH_SESSION = 10  # field of SET
TOPICS = 10  # of each session: each node orders some
AWAY_S = 8  # at most; sessions wait for longer
CALL_S = 4  # a node looks for a session for 3 s
PING_S = 5


class Tied(Mover):
    """One session. It opens and ties its topics before anything is disturbed."""

    def __init__(self, name: str, node: Any) -> None:
        super().__init__(name)
        self.prefix, self.node, self.state = f"tied/{name}", node, "open"
        self.moved, self.until = 0, time.monotonic() + PING_S
        self.arrive([node.clients])
        for number in range(TOPICS):
            self.send(wire.SET, {1: f"{self.prefix}/{number}", 2: wire.STRING,
                                 REMOVE_WITH_SESSION: 1}, b"x", correlation=2 + number)

    def send(self, *what: Any, **more: Any) -> None:
        """A socket that has lost its connection would wait for ever."""
        self.sock.sndtimeo = 0
        try:
            super().send(*what, **more)
        except zmq.Again:
            self.leave(0)

    def leave(self, seconds: float) -> None:
        """Its line is gone, and it comes back so much later."""
        if self.state != "lost":
            self.state, self.until = "away", time.monotonic() + seconds

    def kinds(self) -> Iterator[tuple[int, dict[int, Any]]]:
        """All messages that have come."""
        while self.sock.poll(0):
            frame = self.sock.recv()
            at = 8
            while at < len(frame):
                kind, _, fields, body, _ = struct.unpack_from("<BBHIQ", frame, at)
                yield kind, wire.fields_decode(frame[at + 16:at + 16 + fields])
                at += 16 + fields + body

    def hear(self, kind: int, fields: dict[int, Any]) -> None:
        if kind == wire.WELCOME and self.state == "calling":
            check(self.session == fields[2], "the same session")
            self.token = fields.get(3, self.token)
            self.epoch = wire.number(fields, 13)
            self.send(wire.GRANT, {2: 1000, 3: 1000000}, correlation=0, flags=0)
            self.state, self.moved = "open", self.moved + 1
        elif kind == wire.REFUSED:
            is_over = wire.number(fields, 1) == NO_SUCH_SESSION
            self.state = "lost" if is_over else "away"
        elif kind == wire.GOODBYE:
            self.leave(0)

    def turn(self, draw_node: Callable[[], Any]) -> None:
        now = time.monotonic()
        for kind, fields in self.kinds():
            self.hear(kind, fields)
        if now < self.until:
            return
        if self.state == "open":
            self.until = now + PING_S
            self.send(wire.PING, {}, correlation=0, flags=0)
        elif self.state in ("away", "calling"):
            self.state, self.until, self.node = "calling", now + CALL_S, draw_node()
            self.hello(self.node.clients)


class TiedMany:
    """Some sessions on each node, and what must be left of their topics in the end."""

    def __init__(self, mesh: Any, nodes: list[Any], each: int, seed: int) -> None:
        self.mesh, self.draw = mesh, random.Random(seed)
        self.all = [Tied(f"{node.node_name}-{i}", node) for node in nodes for i in range(each)]

    def topics(self, node: Any) -> set[str]:
        """The sessions of which the node has all topics."""
        rows = self.mesh.json(node, "topic", "ls", "tied/**", "--limit", "1000", code=None)
        paths = [row["path"].rsplit("/", 1)[0] for row in rows.get("topics", [])]
        return {path for path in paths if paths.count(path) == TOPICS}

    def are_whole(self, nodes: list[Any]) -> bool:
        wanted = {tied.prefix for tied in self.all}
        return all(self.topics(node) == wanted for node in nodes)

    def node_died(self, node: Any) -> None:
        for tied in self.all:
            if tied.node is node:
                tied.leave(self.draw.uniform(0, AWAY_S))

    def turn(self, nodes: list[Any]) -> None:
        for tied in self.all:
            if tied.state != "lost":
                tied.turn(lambda: self.draw.choice(nodes))

    def are_home(self) -> bool:
        return all(tied.state in ("open", "lost") for tied in self.all)

    def judge(self, nodes: list[Any]) -> None:
        """No topic of a living session is gone."""
        living = {tied.prefix for tied in self.all if tied.state == "open"}
        print(f"  {len(living)} of {len(self.all)} sessions with topics go on, after "
              f"{sum(tied.moved for tied in self.all)} moves", flush=True)
        for node in nodes:
            missing = living - self.topics(node)
            check(not missing, f"{node.node_name} lacks topics of living sessions: {missing}")
        check(living, "a session goes on: others may lose their node and its copies at once")
