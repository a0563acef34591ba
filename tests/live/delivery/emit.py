"""Emitted messages between real nodes: routing by interest, lost links and nodes, and limits."""

import signal
import time

from _emit import ACK, CLUSTER_ROUTING, LIMIT_REACHED, OK, Session, numbers, turn_until, wire
from _mesh import Mesh, Node, check, run_tests, wait_until
from _proxy import Links
from _topics import UNKNOWN


def start_pair(mesh: Mesh, *words: str) -> tuple[Node, Node]:
    a = mesh.start("a", *words)
    b = mesh.start("b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    return a, b


def start_proxied(mesh: Mesh, links: Links, *words: str) -> tuple[Node, Node]:
    a = links.start(1, "a", *words)
    b = links.start(2, "b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    return a, b


def messages_travel_only_to_subscribers_and_from_the_reply_on(mesh: Mesh) -> None:
    a, b, c = mesh.trio()
    publisher, subscriber = Session(a), Session(b)
    publisher.emit("unheard", "x", level=1)
    check(mesh.counters(a)["emit_forwarded"] == 0, "nothing is forwarded without a subscriber")
    for number in range(99):
        subscriber.listen(f"path/{number}", level=1)
        publisher.emit(f"path/{number}", number, level=number % 2)
    check(subscriber.texts(99) == numbers(99), "each message right after a subscription arrives")
    check(mesh.counters(c)["emit_arrived"] == 0, "the third node receives none")
    late = mesh.start("d", seeds=[c])
    mesh.wait_ready(late)
    Session(late).emit("path/0", "joined", level=1)
    check(subscriber.texts(100)[-1] == "joined", "a new node routes as soon as it is ready")


def retained_and_plain_messages_keep_their_order(mesh: Mesh) -> None:
    a, b = start_pair(mesh)
    publisher, subscriber = Session(a), Session(b)
    subscriber.listen("t/+", level=1)
    sent = [publisher.emit_later(f"t/{n // 2 % 2}", n, 1, retain=n % 2 == 0) for n in range(200)]
    check(all(publisher.outcome(number) == OK for number in sent), "all succeed")
    publisher.emit("t/end", 200, level=1)
    check(subscriber.texts(201) == numbers(201) and not subscriber.heard, "each once, in order")
    late = Session(b)
    late.listen("t/+")
    check(sorted(late.texts(2)) == ["196", "198"], "the last retained values are replayed")


def a_replay_never_ends_with_an_old_value(mesh: Mesh) -> None:
    a, b = start_pair(mesh, "--set", "sessions.queue_messages=400")
    publisher, subscriber, count = Session(a), Session(b), 3000
    for first in range(0, count, 100):
        sent = [publisher.emit_later(f"r/{n}", "old", 1, True) for n in range(first, first + 100)]
        check(all(publisher.outcome(number) == OK for number in sent), "all are stored")
    subscriber.listen("r/+")
    changed = range(0, count, 50)
    for number in changed:  # while the subscriber does not read
        publisher.emit(f"r/{number}", "new", 1, retain=True)
    expected = {f"r/{n}": "new" if n in changed else "old" for n in range(count)}
    turn_until(lambda: {each.path: each.text for each in subscriber.delivered} == expected,
               "every path ends at its latest value", subscriber)
    check(subscriber.missed == 0, "the replay is paced, not dropped")


def a_reset_link_loses_and_repeats_nothing(mesh: Mesh) -> None:
    with Links(mesh) as links:
        a, b = start_proxied(mesh, links)
        publisher, subscriber = Session(a), Session(b)
        subscriber.listen("p", level=1)
        sent = []
        for first in range(0, 1500, 500):
            links.proxies[2][1].stalled.add("127.0.1.1")
            sent += [publisher.emit_later("p", n, level=1) for n in range(first, first + 500)]
            wait_until(lambda: mesh.counters(a)["emit_accepted"] == len(sent), "all are accepted")
            links.proxies[2][1].cut_all("127.0.1.1")
            links.proxies[2][1].stalled.clear()
            subscriber.texts(first + 100, publisher)
        check(all(publisher.outcome(number) == OK for number in sent), "all succeed")
        check(subscriber.texts(1500) == numbers(1500), "each arrives once, in order")
        check(mesh.counters(a)["emit_retransmitted"] > 0, "some were sent again")


def a_broken_link_refuses_only_the_messages_that_need_it(mesh: Mesh) -> None:
    with Links(mesh) as links:
        a, b = start_proxied(mesh, links, "--set", "emit.timeout=2s")
        publisher, other, near, far = Session(a), Session(a), Session(a), Session(b)
        near.listen("near", level=1)
        far.listen("far", level=1)
        links.proxies[2][1].refused.add("127.0.1.1")
        links.proxies[2][1].cut_all("127.0.1.1")
        number = publisher.emit_later("far", "lost", level=1)
        other.emit("near", "kept", level=1)
        check(near.texts(1) == ["kept"], "other routes continue")
        check(publisher.outcome(number) in (CLUSTER_ROUTING, UNKNOWN), "it is not acknowledged")


def an_acknowledged_message_outlives_its_node(mesh: Mesh) -> None:
    a, b = start_pair(mesh)
    publisher, subscriber = Session(a), Session(b)
    subscriber.listen("p", level=1)
    publisher.emit("p", "last words", level=1)
    a.kill()
    check(subscriber.texts(1) == ["last words"], "it is delivered")


def a_full_inbox_drops_the_newest_and_affects_nobody_else(mesh: Mesh) -> None:
    a, b = start_pair(mesh, "--set", "sessions.inbox_messages=100")
    publisher, stuck, healthy = Session(a), Session(b, acknowledges=False), Session(b)
    stuck.listen("p", level=1)
    healthy.listen("p", level=1)
    dropped = []
    for number in range(110):
        dropped.append(wire.number(publisher.wait(publisher.emit_later("p", number, 1))[1], 1))
        healthy.texts(number + 1)
    check(dropped == [0] * 100 + [1] * 10, f"the publisher learns of each drop: {dropped}")
    check(mesh.counters(b)["emit_dropped_inbox"] == 10, "they are counted")
    b.wait_log("inbox-full")
    stuck.emit("elsewhere", "x", level=1)  # its own calls are still answered
    stuck.acknowledges = True
    stuck.send(ACK, {1: 1, 2: len(stuck.delivered) - 1})
    check(stuck.texts(100) == numbers(100), "the oldest remain")


def a_frozen_peer_delays_subscriptions_only_once(mesh: Mesh) -> None:
    a, b = start_pair(mesh)
    subscriber = Session(a)
    b.signal(signal.SIGSTOP)
    started = time.monotonic()
    for number in range(200):
        subscriber.listen(f"path/{number}")
    check(time.monotonic() - started < 20, "they do not take a second each")
    check(mesh.counters(a)["emit_barrier_timeouts"] >= 1, "the incomplete barrier is counted")


def a_session_has_at_most_10000_subscriptions(mesh: Mesh) -> None:
    node = mesh.start("a")
    mesh.wait_ready(node)
    session = Session(node)
    for first in range(0, 10000, 500):
        sent = [session.listen_later(f"path/{n}") for n in range(first, first + 500)]
        check(all(session.code(number) == OK for number in sent), "all within the limit succeed")
    check(session.code(session.listen_later("more")) == LIMIT_REACHED, "one more is refused")
    session.listen("path/0", level=1)  # a repeat takes no space
    check(mesh.counters(node)["emit_subscriptions_refused"] == 1, "the refusal is counted")


run_tests([messages_travel_only_to_subscribers_and_from_the_reply_on,
           retained_and_plain_messages_keep_their_order, a_replay_never_ends_with_an_old_value,
           a_reset_link_loses_and_repeats_nothing,
           a_broken_link_refuses_only_the_messages_that_need_it,
           an_acknowledged_message_outlives_its_node,
           a_full_inbox_drops_the_newest_and_affects_nobody_else,
           a_frozen_peer_delays_subscriptions_only_once],
          loads=[a_session_has_at_most_10000_subscriptions])
