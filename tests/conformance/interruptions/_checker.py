"""_checker.py - what a program is owed by every library, wherever its connection is interrupted.

The checks use what the program and its peer have seen, and what the proxy has forwarded. They do
not know the planned fault, because a busy machine can turn a drain into a stall."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf
from typing import Any

from _frames import Proxy
from _scenarios import ENDS, PIECES, Step

WITH_EFFECT = ("request", "stream", "append", "emit", "set_properties", "peer_request",
               "peer_stream")
DEFAULT_TIMEOUT_S = 10  # of the calls that take no other, such as the end of a subscription
# In a move, the script clients allow 2 s for a message to reach the former node, or 0.5 s for a
# published one that they do not know of. A busy machine can exceed that.
MERGE_S, LINGER_S = 1.9, 0.4
CLOSE_S = 4.9  # a durable client tries for 5 s to have its close confirmed


@dataclass
class Call:
    number: int
    step: Step
    begun: float
    ended: float = inf
    outcomes: list[dict[str, Any]] = field(default_factory=list)

    @property
    def error(self) -> str:
        """The error code, which is empty after a success."""
        return str(self.outcomes[0].get("error", "")) if self.outcomes else "PENDING"

    @property
    def may_have_run(self) -> bool:
        return not self.outcomes or self.outcomes[0].get("may_have_run", True)

    def __str__(self) -> str:
        return f"{self.step['do']} #{self.number}"


class History:
    """What has happened at one point."""

    def __init__(self, library: str) -> None:
        self.resends = library != "c"  # idempotent requests that a failover has cut
        self.calls: list[Call] = []
        # By path: the numbers of the calls that were executed there, and what the client received.
        self.effects: dict[str, list[int]] = defaultdict(list)
        self.updates: dict[str, list[dict[str, Any]]] = defaultdict(list)

    def select(self, *names: str, path: str | None = None) -> list[Call]:
        return [call for call in self.calls
                if call.step["do"] in names and path in (None, call.step["path"])]

    def received(self, path: str) -> list[int]:
        return [update["number"] for update in self.updates[path] if "number" in update]

    def has_option(self, name: str) -> bool:
        return name in self.calls[0].step


def may_fail(call: Call, history: History, proxy: Proxy) -> bool:
    """Returns whether anything justifies the error of a client's call."""
    do = call.step["do"]
    if call.error in proxy.node_errors:
        return True
    if call.error == "TIMEOUT" and ("timeout_ms" in call.step or
                                    do in ENDS and call.ended - call.begun > DEFAULT_TIMEOUT_S):
        return True
    if any(close.begun < call.ended for close in history.select("close")):
        return True
    if history.resends and "idempotent" in call.step and call.error == "SESSION_CLOSED":
        return bool(call.outcomes[0].get("pieces"))
    is_retried = history.has_option("retry") and (do == "append" or history.has_option("expiry_s"))
    return do in WITH_EFFECT and not is_retried and not proxy.is_lossless()


def check_outcomes(history: History, proxy: Proxy) -> Iterator[str]:
    for call in history.calls:
        if len(call.outcomes) != 1:
            yield f"{call} has {len(call.outcomes)} outcomes"
        elif call.outcomes[0].get("number", call.number) != call.number:
            yield f"{call} has received another call's response"
        elif call.step["do"].startswith("peer_"):
            # Only a client without a connection may stop a handler before its node confirms.
            if call.error == "REJECTED" and all(old.is_drained() for old in proxy.welcomed[:-1]):
                yield f"{call} was in transit to a handler, which has not served it"
        elif call.error and not may_fail(call, history, proxy):
            yield f"{call} has failed needlessly with {call.error}"


def check_effects(history: History) -> Iterator[str]:
    """Checks that outcomes are truthful, and that successful writes keep their order."""
    for call in history.select(*WITH_EFFECT):
        do, effects = call.step["do"], history.effects[call.step["path"]]
        count = effects.count(call.number)
        if count > call.may_have_run and not (call.may_have_run and "idempotent" in call.step):
            yield f"{call} was executed {count} times, with the outcome {call.error or 'OK'}"
        if call.error:
            continue
        earlier = {each.number for each in history.select(do)
                   if each.number < call.number and not each.error}
        if do == "set_properties":  # only the last effect is visible
            if not effects or effects[-1] in earlier:
                yield f"{call} has succeeded, but an earlier value remains"
        elif count == 0:
            yield f"{call} has succeeded without an effect"
        elif do in ("append", "emit") and earlier & set(effects[effects.index(call.number):]):
            yield f"{call} has overtaken an earlier one"


def check_streams(history: History, proxy: Proxy) -> Iterator[str]:
    """Checks that pieces arrive once and in order, and that a cut stream never looks complete."""
    for call in history.select("stream", "peer_stream"):
        if not call.outcomes:
            continue
        outcome, wanted = call.outcomes[0], PIECES[:call.step.get("take")]
        pieces = outcome["pieces"]
        if pieces != wanted[:len(pieces)]:
            yield f"{call} has received the pieces {pieces}"
        elif not call.error and pieces != wanted:
            yield f"{call} looks complete after {len(pieces)} pieces"
        elif call.error and pieces and "is_cancelled" not in outcome:
            if not (outcome["incomplete"] and call.may_have_run and outcome["text"].startswith(
                    f"the stream is incomplete after {len(pieces)} piece")):
                yield f"{call} does not report that it is incomplete: {outcome}"
            if proxy.is_lossless():
                yield f"{call} was cut needlessly with {call.error}"


def check_order(call: Call, history: History, proxy: Proxy) -> Iterator[str]:
    """Checks that a subscription receives each message once, and nothing after a newer one."""
    is_emitted = call.step["do"] == "subscribe_emitted"
    may_overtake_at = proxy.find_move_time() + MERGE_S \
        if is_emitted and not history.has_option("expiry_s") else inf
    seen: set[int] = set()
    newest = 0
    for update in history.updates[call.step["path"]]:
        if "number" not in update:
            continue
        number, is_snapshot = update["number"], update["is_replay"] and "last" not in call.step
        if number < newest or (is_snapshot and number < max(seen, default=0)):
            yield f"{call} has received message {number} after a newer one"
        if not is_snapshot:
            if number in seen:
                yield f"{call} has received message {number} twice"
            seen.add(number)
        # The new node's replay of a retained value may precede the former node's messages.
        if update["at"] < may_overtake_at and not (is_snapshot and is_emitted):
            newest = max(newest, number)


def check_arrival(call: Call, history: History, proxy: Proxy) -> Iterator[str]:
    """Checks that each message arrives, or is reported as missed if it could not be recovered."""
    path = call.step["path"]
    updates, received = history.updates[path], history.received(path)
    for write in history.select("peer_publish", "peer_emit", path=path):
        following = next((each for each in updates if each.get("number", 0) > write.number), None)
        if write.error or write.begun < call.ended or write.number in received or not following:
            continue
        if write.step["do"] == "peer_emit":
            is_owed = proxy.is_lossless() or history.has_option("expiry_s")
            is_reported = any(update.get("missed") for update in updates)
        else:
            is_late = following["at"] > proxy.find_move_time() + LINGER_S
            is_owed = "last" in call.step or (proxy.is_lossless() and not is_late)
            is_reported = following.get("is_resync", False) or received[0] > write.number
        if is_owed or not is_reported:
            yield f"{call} has lost message {write.number} {'needless' if is_owed else 'silent'}ly"


def check_subscriptions(history: History, proxy: Proxy) -> Iterator[str]:
    for call in history.select("subscribe", "subscribe_emitted"):
        yield from check_order(call, history, proxy)
        yield from check_arrival(call, history, proxy)


def check_close(history: History, proxy: Proxy) -> Iterator[str]:
    for call in history.select("close"):
        if history.has_option("expiry_s") and call.ended - call.begun < CLOSE_S and \
                not any(each.goodbye.get("reason") == 1 for each in proxy.connections):
            yield f"{call} has given up early on ending its durable session"


def check_history(history: History, proxy: Proxy) -> Iterator[str]:
    """Yields the violations of a point that has ended."""
    yield from check_outcomes(history, proxy)
    yield from check_effects(history)
    yield from check_streams(history, proxy)
    yield from check_subscriptions(history, proxy)
    yield from check_close(history, proxy)
