"""_mqtt_checker.py - checks what MQTT clients observed against the guarantees under failure.

It knows nothing of the nodes except when there was a partition with clients on both sides. For
those, weft promises neither exactly-once delivery, nor order, nor correct wills. Such findings are
therefore counted as `excluded` if the message was under way, or the will was due or arrived, during
one. Lost messages and lost sessions are never excluded."""

import collections
import dataclasses
import math
from typing import Iterator, NamedTuple

# A node replicates acknowledgements in batches, so the other side of a partition may still hold a
# message that was delivered this long before.
SETTLE_S = 1.0


@dataclasses.dataclass
class Message:
    publisher: str
    qos: int
    readers: list[str]  # each must receive it; a group's members count as one reader
    published_at: float
    is_acked: bool = False


@dataclasses.dataclass
class Life:
    """The time from a device's first connection with a will until it leaves for good."""
    ended_at: float = math.inf
    is_will_due: bool = False


@dataclasses.dataclass
class History:
    messages: dict[str, Message] = dataclasses.field(default_factory=dict)  # by payload, in order
    lives: dict[str, Life] = dataclasses.field(default_factory=dict)  # by the will's payload
    watchers: list[str] = dataclasses.field(default_factory=list)  # readers of all wills
    groups: list[str] = dataclasses.field(default_factory=list)  # readers without order
    arrivals: dict[str, list[tuple[float, str]]] = dataclasses.field(  # (time, payload) by reader
        default_factory=lambda: collections.defaultdict(list))
    lost_sessions: list[tuple[float, str]] = dataclasses.field(default_factory=list)
    partitions: list[tuple[float, float]] = dataclasses.field(default_factory=list)

    def was_partitioned(self, begin: float, end: float) -> bool:
        return any(begin <= healed and end >= cut - SETTLE_S for cut, healed in self.partitions)


class Finding(NamedTuple):
    kind: str
    is_excluded: bool
    at: float
    text: str


def check_reader(history: History, reader: str, is_final: bool) -> Iterator[Finding]:
    ranks = {payload: rank for rank, (payload, message) in enumerate(history.messages.items())
             if reader in message.readers}
    first: dict[str, float] = {}
    newest: dict[str, int] = {}  # by publisher
    for at, payload in history.arrivals[reader]:
        text = f"{payload} at {reader}"
        if payload not in ranks:
            yield Finding("unexpected message", False, at, text)
            continue
        message, is_repeat = history.messages[payload], payload in first
        is_excluded = history.was_partitioned(message.published_at, first.setdefault(payload, at))
        if is_repeat:
            if message.qos == 2:
                yield Finding("QoS 2 duplicate", is_excluded, at, text)
        elif ranks[payload] > newest.get(message.publisher, -1):
            newest[message.publisher] = ranks[payload]
        elif reader not in history.groups:
            yield Finding("out of order", is_excluded, at, text)
    for payload in ranks if is_final else ():
        if (message := history.messages[payload]).is_acked and payload not in first:
            yield Finding("lost message", False, message.published_at, f"{payload} for {reader}")


def check_watcher(history: History, watcher: str, is_final: bool) -> Iterator[Finding]:
    seen = set()
    for at, payload in history.arrivals[watcher]:
        life = history.lives.get(payload)
        kind = ("false will" if life is None or not life.is_will_due or at < life.ended_at else
                "repeated will" if payload in seen else None)
        if kind is not None:
            yield Finding(kind, history.was_partitioned(at, at), at, f"{payload} at {watcher}")
        if kind != "false will":
            seen.add(payload)
    for payload, life in history.lives.items() if is_final else ():
        if life.is_will_due and payload not in seen:
            yield Finding("missing will", history.was_partitioned(life.ended_at, life.ended_at),
                          life.ended_at, f"{payload} for {watcher}")


def find(history: History, is_final: bool = True) -> list[Finding]:
    """Returns the findings by time. Only a final check reports what has not arrived."""
    findings = [Finding("lost session", False, at, name) for at, name in history.lost_sessions]
    readers = {reader for message in history.messages.values() for reader in message.readers}
    for reader in sorted((readers | set(history.arrivals)) - set(history.watchers)):
        findings += check_reader(history, reader, is_final)
    for watcher in history.watchers:
        findings += check_watcher(history, watcher, is_final)
    findings += [Finding("never acknowledged", False, message.published_at, payload)
                 for payload, message in history.messages.items()
                 if is_final and not message.is_acked]
    return sorted(findings, key=lambda finding: finding.at)
