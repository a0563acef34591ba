"""Topics on real nodes: one value everywhere, a stream without holes, sequencers that die."""

import json
import signal

from _mesh import check, run_tests, wait_until
from _movers import Mover, wire
from _topics import OK, UNKNOWN, Load, Party, topic_of, turn_until

TIED, REMOVE_WITH_SESSION = 9, 10  # topics of a session; the field of SET


def lines(stream):
    return [json.loads(line) for line in stream.out().splitlines() if line.startswith("{")]


def values(stream, path):
    return [line.get("value") for line in lines(stream) if line.get("path") == path]


def a_topic_is_the_same_everywhere(mesh):
    nodes = mesh.trio()
    for number, node in enumerate(nodes):
        mesh.ctl(node, "topic", "set", f"shop/{number}", f"from {node.name}")
    mesh.wait_agreed(*nodes)  # A write is acknowledged once two of the three nodes have it.
    for node in nodes:
        listed = mesh.json(node, "topic", "ls", "shop/**")["topics"]
        check([row["path"] for row in listed] == ["shop/0", "shop/1", "shop/2"],
              f"{node.name} has all, in order: {listed}")
    out, _ = mesh.ctl(nodes[1], "topic", "rm", "shop/+")
    check("3" in out, f"three are removed: {out!r}")
    mesh.wait_agreed(*nodes)
    for node in nodes:
        listed = mesh.json(node, "topic", "ls", "**", code=3)["topics"]
        check(listed == [], f"{node.name} has none: {listed}")


def a_subscriber_sees_each_change_once(mesh):
    a, b, c = mesh.trio()
    mesh.ctl(a, "topic", "set", "price/eur", "0")
    feed = mesh.ctl_stream(b, "topic", "sub", "price/**")
    wait_until(lambda: values(feed, "price/eur") == ["0"], "the snapshot comes")
    for number in range(1, 30):
        mesh.ctl((a, b, c)[number % 3], "topic", "set", "price/eur", str(number))
    wait_until(lambda: len(values(feed, "price/eur")) >= 30, "all changes come")
    check(values(feed, "price/eur") == [str(number) for number in range(30)],
          f"in order, each once: {values(feed, 'price/eur')}")


def topics_outlive_their_sequencer(mesh):
    a, b, c = mesh.trio()
    paths = [f"seat/{number}" for number in range(12)]
    for path in paths:
        mesh.ctl(a, "topic", "set", path, "before")
    b.kill()
    for node in (a, c):
        mesh.wait_members(node, {"a": "alive", "b": "dead", "c": "alive"})
    for path in paths:
        out, _ = mesh.ctl(c, "topic", "get", path)
        check("before" in out, f"{path} has its value: {out!r}")
        mesh.ctl(c, "topic", "set", path, "after")
        wait_until(lambda p=path: "after" in mesh.ctl(a, "topic", "get", p)[0], f"{path} changes")


def updates_wait_for_a_successor(mesh):
    """Each one that the lost node had not got is carried out by its successor."""
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    publisher = Party(a)
    load = Load(publisher, topic_of(mesh, a, b, "lost"))

    def flow(condition, claim):
        turn_until(lambda: load.turn() or condition(), claim, publisher)
    flow(lambda: load.count(OK) >= 50, "updates flow")
    b.kill()
    last = load.sent
    flow(lambda: load.confirmed_behind(last) >= 50, "updates flow again")
    turn_until(lambda: load.collect() or not load.under_way, "all are answered", publisher)
    check(set(load.outcomes.values()) <= {OK, UNKNOWN}, f"{set(load.outcomes.values())}")
    publisher.close()


def a_watcher_that_was_away_learns_what_is_gone(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    for path in ("seat/1", "seat/2", "seat/3"):
        mesh.ctl(a, "topic", "set", path, "taken")
    feed = mesh.ctl_stream(b, "topic", "sub", "seat/**")
    wait_until(lambda: len(lines(feed)) == 3, "the snapshots come")
    feed.signal(signal.SIGSTOP)
    b.kill()
    mesh.wait_members(a, {"a": "alive", "b": "dead"})
    mesh.ctl(a, "topic", "rm", "seat/2")
    feed.signal(signal.SIGCONT)
    wait_until(lambda: any(line.get("event") == "removed" for line in lines(feed)), "one is gone")
    gone = [line["path"] for line in lines(feed) if line.get("event") == "removed"]
    check(gone == ["seat/2"], f"no other: {gone}")


def tied(mesh, server, name):
    """A session with topics that go with it: each node orders some."""
    mover = Mover(name)
    mover.arrive([server.clients])
    for number in range(TIED):
        mover.send(wire.SET, {1: f"tied/{name}/{number}", 2: wire.STRING, REMOVE_WITH_SESSION: 1},
                   b"x", correlation=2 + number)
    wait_until(lambda: left(mesh, server, name) == TIED, "its topics are there")
    return mover


def left(mesh, node, name):
    return len(mesh.json(node, "topic", "ls", f"tied/{name}/**", code=None)["topics"])


def topics_stay_with_sessions_whose_node_starts_again(mesh):
    """Their clients come back after it has looked which sessions are over."""
    a, b, c = mesh.trio()
    movers = [tied(mesh, b, f"b{number}") for number in range(5)]
    wait_until(lambda: mesh.counters(b)["copies_due"] == 0, "each session has its copy")
    b.kill()
    again = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, again, c)
    short = tied(mesh, again, "short")
    short.send(wire.GOODBYE, {1: 1}, flags=0)
    for node in (a, again, c):
        wait_until(lambda node=node: left(mesh, node, "short") == 0, "topics of an ended one go")
    for mover in movers:
        mover.arrive([c.clients])
    for node in (a, again, c):
        stayed = left(mesh, node, "+")
        check(stayed == TIED * len(movers), f"{node.name} has all the others: {stayed}")


def a_joiner_is_ready_with_every_topic(mesh):
    a, _, _ = mesh.trio()
    for number in range(20):
        mesh.ctl(a, "topic", "set", f"many/{number}", str(number))
    late = mesh.start("late", seeds=[a])
    mesh.wait_ready(late)
    listed = mesh.json(late, "topic", "ls", "many/+")["topics"]
    check(len(listed) == 20, f"nothing is missing when it is ready: {len(listed)}")


if __name__ == "__main__":
    run_tests([
        a_topic_is_the_same_everywhere,
        a_subscriber_sees_each_change_once,
        topics_outlive_their_sequencer,
        updates_wait_for_a_successor,
        a_watcher_that_was_away_learns_what_is_gone,
        topics_stay_with_sessions_whose_node_starts_again,
        a_joiner_is_ready_with_every_topic,
    ])
