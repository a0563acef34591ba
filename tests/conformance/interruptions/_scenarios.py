"""_scenarios.py - the scenarios, and the points at which they are interrupted."""

from __future__ import annotations

from collections.abc import Iterator
from signal import SIGKILL, SIGTERM
from typing import Any, NamedTuple

Step = dict[str, Any]
ENDS = {"stop_handler": "handle", "unsubscribe": "subscribe", "leave_room": "enter_room"}


def step(do: str, path: str = "", **options: Any) -> Step:
    """Returns a step of the runner, or of the peer if its name begins with `peer_`. The path is
    relative to the point's own prefix, and each step gets its number as its value."""
    return {"do": do, "path": path, **options}


def session(*steps: Step, **options: Any) -> list[Step]:
    """Returns a whole scenario. `probe` waits until every registration works."""
    return [step("open", **options), *steps, step("probe"), step("close")]


REQUESTS = [step("request", "calls"), step("request", "calls", timeout_ms=50),
            step("request", "calls"), step("request", "calls")]
APPENDS = [step("append", "text")] * 4
EMITS = [step("emit", "out", delivery=2)] * 4
HANDLERS = [step("handle", "kept"), step("handle", "ended"), step("peer_request", "kept"),
            step("peer_request", "ended"), step("stop_handler", "ended"),
            step("peer_request", "kept")]
VALUES = [step("peer_set", "removed"), step("subscribe", "kept"), step("subscribe", "removed"),
          step("subscribe", "ended"), step("peer_set", "kept"), step("peer_remove", "removed"),
          step("unsubscribe", "ended"), step("peer_set", "kept")]
PRESENCE = [step("enter_room", "kept"), step("listen_sessions", "listener"),
            step("enter_room", "ended"), step("leave_room", "ended")]
HISTORY = [step("subscribe", "chat", last=100), *[step("peer_publish", "chat")] * 4]
INBOX = [step("subscribe_emitted", "in", delivery=2), *[step("peer_emit", "in")] * 4]
# With this window, each piece and each acknowledgement has a frame. `endless` repeats the pieces.
PIECES = [{"string": letter} for letter in "abc"]
STREAMS = [step("stream", "whole", window=1, idempotent=True),
           *(step("stream", "endless", window=1, take=count) for count in (1, 2))]
STREAM_HANDLERS = [step("handle", "whole", answer={"pieces": PIECES}, concurrency=1),
                   step("handle", "endless", answer={"pieces": PIECES, "end": "repeat"}),
                   step("peer_stream", "whole"), step("peer_stream", "endless", take=2)]

SCENARIOS = {
    "requests": session(*REQUESTS),
    "durable_requests": session(*REQUESTS, expiry_s=600),
    "writes": session(*APPENDS),
    "retried_writes": session(*APPENDS, retry=True),
    "durable_writes": session(*APPENDS, expiry_s=600),
    "commands": session(*[step("set_properties", "property")] * 4),
    "emits": session(*EMITS, retry=True),
    "durable_emits": session(*EMITS, retry=True, expiry_s=600),
    "handlers": session(*HANDLERS),
    "durable_handlers": session(*HANDLERS, expiry_s=600),
    "streams": session(*STREAMS),
    "stream_handlers": session(*STREAM_HANDLERS),
    "values": session(*VALUES),
    "durable_values": session(*VALUES, expiry_s=600),
    "presence": session(*PRESENCE),
    "messages": session(step("subscribe", "chat"), *HISTORY[1:]),
    "history": session(*HISTORY),
    "inbox": session(*INBOX),
    "durable_inbox": session(*INBOX, expiry_s=600),
    "retained": session(INBOX[0], *[step("peer_emit", "in", retain=True)] * 4),
    # Without `probe`, an interruption makes the client close with calls in flight.
    "early_close": [step("open"), REQUESTS[0], *APPENDS[:2], step("close")],
    "durable_early_close": [step("open", retry=True, expiry_s=600), *APPENDS[:2], step("close")],
}

FAULTS = ("cut", "failover", "stall", "drain", "slow_drain")
# A library's second transport only changes how it notices the end of a connection.
CLIENTS = {"c-zmq": FAULTS, "javascript-ws": FAULTS, "python-zmq": FAULTS,
           "c-ws": ("cut", "stall"), "python-ws": ("cut", "stall")}
# Only a stream has a state between its request and its end, in which these faults can find it.
SCENARIO_FAULTS = {"streams": ("crash",), "stream_handlers": ("crash", "cancel")}
# A recovery has frames of its own. After these faults, each later frame is interrupted too.
SECOND_FAULTS = {"failover": ("cut",), "slow_drain": ("cut", "stall")}
FIRST_FAULT_FRAME = 8  # every scenario is under way by then


class Point(NamedTuple):
    """A scenario with its interruptions. Each counts its frame from the one before."""

    client: str
    scenario: str
    faults: tuple[tuple[str, int], ...] = ()

    @staticmethod
    def parse(name: str) -> Point:
        client, scenario, faults = name.split("/")
        pairs = [each.split("@") for each in faults.split("+") if each]
        return Point(client, scenario, tuple((fault, int(frame)) for fault, frame in pairs))

    def __str__(self) -> str:
        return f"{self.client}/{self.scenario}/" + "+".join("%s@%d" % each for each in self.faults)

    @property
    def library(self) -> str:
        return self.client.split("-")[0]

    @property
    def node_signal(self) -> int:
        """The signal that the client's first node receives, or 0."""
        faults = {fault for fault, _ in self.faults}
        return SIGKILL if "crash" in faults else SIGTERM if faults & {"drain", "slow_drain"} else 0

    def interrupt(self, frames: int) -> Iterator[Point]:
        """Yields the points that add a fault at each of the next frames."""
        first = (*CLIENTS[self.client], *SCENARIO_FAULTS.get(self.scenario, ()))
        for fault in SECOND_FAULTS[self.faults[0][0]] if self.faults else first:
            for frame in range(1, frames + 1):
                yield self._replace(faults=(*self.faults, (fault, frame)))


def baselines() -> Iterator[Point]:
    """Yields the runs whose frames are interrupted."""
    for scenario in SCENARIOS:
        for client, faults in CLIENTS.items():
            yield Point(client, scenario)
            yield from (Point(client, scenario, ((fault, FIRST_FAULT_FRAME),))
                        for fault in SECOND_FAULTS if fault in faults)
