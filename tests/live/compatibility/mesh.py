"""Nodes of the latest release and of this build make one mesh, whichever joins the other."""

import collections
import json
import os
import signal

from _full_topics import LIMIT_REACHED, MEMORY, Publisher, codes_of, fill, judge_equal
from _mesh import BIN, check, wait_until
from _movers import Mover
from _proxy import Proxy
from _releases import run_with_release, start, start_mesh
from _topics import OK

TOPICS = 8  # so many that nodes of both kinds order some of them


def lines(stream):
    return [json.loads(line) for line in stream.out().splitlines() if line.startswith("{")]


def check_versions(mesh, nodes):
    """Each node's version is shown by all."""
    expected = {node.node_name: node.version for node in nodes}
    for node in nodes:
        found = {row["name"]: row["version"] for row in mesh.json(node, "node", "ls")["nodes"]}
        check(found == expected, f"{node.node_name} shows the versions {expected}: {found}")


def check_requests(mesh, nodes):
    """A handler on each node is asked from each node: by path, by session, and by filter."""
    handlers = [mesh.ctl_stream(node, "reply", f"at/{node.node_name}", "--echo") for node in nodes]
    direct = [mesh.ctl_stream(node, "--prop", "crowd=red", "reply", "--direct", "chat", "--echo")
              for node in nodes]
    for asked in nodes:
        for node in nodes:
            out, _ = mesh.ctl(asked, "req", "--wait", "20s", f"at/{node.node_name}", "tea")
            check(out == "tea\n", f"{asked.node_name} asks {node.node_name}: {out!r}")
        for session in direct:
            out, _ = mesh.ctl(asked, "req", "--to", session.session, "chat", "you")
            check(out == "you\n", f"{asked.node_name} asks one session: {out!r}")
        out, _ = mesh.ctl(asked, "-o", "jsonl", "req", "-f", "crowd is 'red'", "chat", "all")
        parts = [json.loads(line) for line in out.splitlines()]
        check(len(parts) == len(nodes) + 1 and parts[-1]["answered"] == len(nodes),
              f"{asked.node_name} asks all that match: {parts}")
    for stream in handlers + direct:
        stream.signal(signal.SIGTERM)
        stream.wait_exit()


def check_topics(mesh, nodes):
    """Each node's clients set and watch topics; every watcher hears of each value, in order."""
    watchers = [mesh.ctl_stream(node, "topic", "sub", "mixed/**") for node in nodes]
    paths = [f"mixed/{number}" for number in range(TOPICS)]
    expected = []
    for path in paths:
        for node in nodes:
            mesh.ctl(node, "topic", "set", path, f"by {node.node_name}")
        expected += [(path, f"by {node.node_name}") for node in nodes]
    for node, watcher in zip(nodes, watchers):
        wait_until(lambda w=watcher: len(lines(w)) >= len(expected), f"{node.node_name} hears all")
        for path in paths:
            heard = [(path, line["value"]) for line in lines(watcher) if line["path"] == path]
            check(heard == [pair for pair in expected if pair[0] == path],
                  f"{node.node_name} hears each value of {path} once, in order: {heard}")
    listed = [[(row["path"], row["version"])
               for row in mesh.json(node, "topic", "ls", "mixed/**")["topics"]] for node in nodes]
    check(all(rows == listed[0] for rows in listed) and len(listed[0]) == TOPICS,
          f"all have the same topics: {listed}")
    removed = mesh.json(nodes[-1], "topic", "rm", "mixed/**")
    check(removed["removed"] == TOPICS, f"one node removes all: {removed}")
    for watcher in watchers:
        wait_until(lambda w=watcher: sum("removed" in json.dumps(line) for line in lines(w)) ==
                   TOPICS, "each watcher hears of it")
        watcher.signal(signal.SIGTERM)
        watcher.wait_exit()


def check_commands_and_events(mesh, nodes):
    """Sessions of every node are changed and closed from every other, and listeners hear of it."""
    listeners = [mesh.ctl_stream(node, "events", "--kind", "session", "-f", "has crowd", "--keys",
                                 "crowd") for node in nodes]
    holds = [mesh.ctl_stream(node, "--prop", "crowd=red", "session", "open") for node in nodes]
    ids = {hold.session for hold in holds}

    def told(event):
        """Waits until each listener was told it once of each session."""
        for node, listener in zip(nodes, listeners):
            def heard(listener=listener):
                return collections.Counter(line["session"] for line in lines(listener)
                                           if line["event"] == event)
            wait_until(lambda h=heard: len(h()) >= len(ids), f"{node.node_name} hears {event}")
            check(heard() == collections.Counter(ids),
                  f"{node.node_name} hears {event} once of each: {heard()}")

    told("opened")
    for node, hold in zip(nodes, reversed(holds)):
        done = mesh.json(node, "session", "set", hold.session, "crowd=blue")
        check(done["outcome"] == "OK" and done["previous"] == {"crowd": "red"}, f"by id: {done}")
        mesh.ctl(node, "session", "roles", hold.session, "--add", "desk")
        mesh.ctl(node, "session", "conflate", hold.session, "off")
        mesh.ctl(node, "session", "subscribe", hold.session, "news")
    told("updated")
    for node in nodes:
        found = mesh.json(node, "session", "ls", "-f", "hasRoles 'desk' and crowd is 'blue'")
        check({row["id"] for row in found["sessions"]} == ids and found["complete"],
              f"{node.node_name} lists them: {found}")
    vector = mesh.json(nodes[1], "session", "close", "-f", "crowd is 'blue'", "--expect-max", "3")
    check(vector["applied"] == len(nodes) and vector["complete"], f"by filter: {vector}")
    told("closed")
    for stream in listeners:
        stream.signal(signal.SIGTERM)
    for stream in listeners + holds:
        stream.wait_exit()


def check_all(mesh, nodes):
    check_versions(mesh, nodes)
    check_requests(mesh, nodes)
    check_topics(mesh, nodes)
    check_commands_and_events(mesh, nodes)
    for node in nodes:
        counters = mesh.counters(node)
        for name in ("gossip_frames_bad", "forward_frames_bad", "client_frames_bad",
                     "peer_strikes"):
            check(counters[name] == 0, f"{node.node_name} counts no {name}: {counters[name]}")


def a_new_node_joins_old_ones(mesh, release):
    check_all(mesh, start_mesh(mesh, release, ["old", "old", "new"]))


def an_old_node_joins_new_ones(mesh, release):
    check_all(mesh, start_mesh(mesh, release, ["new", "new", "old"]))


def an_old_node_takes_all_topics_that_new_ones_accept(mesh, release):
    nodes = start_mesh(mesh, release, ["old", "new", "new"], *MEMORY)
    publishers = [Publisher(node) for node in nodes]
    fill(publishers, 50)
    check(codes_of(publishers) == {OK, LIMIT_REACHED}, "each SET is done or refused")
    judge_equal(mesh, nodes, publishers)


def sessions_resume_on_nodes_of_both_kinds(mesh, release):
    """Callers and handlers of one load lose their connections; no request is lost or doubled."""
    old, new = start_mesh(mesh, release, ["old", "new"])

    def routed_again():
        return sum(mesh.counters(node)["requests_rerouted"] for node in (old, new))

    for programs, words in (release.programs, []), (BIN, ["--subpaths", "1000"]):
        before = [mesh.counters(node)["sessions_resumed"] for node in (old, new)]
        again = routed_again()
        with Proxy(old.clients, (2000, 40000), seed=1) as near, \
                Proxy(new.clients, (2000, 40000), seed=2) as far:
            load = mesh.run("weftbench", [
                os.path.join(programs, "weftbench"), "req", "-s", f"{near.address},{far.address}",
                "--reconnect", "--check", "--json", "-", "-c", "4", "-P", "4", "-n", "1500",
                "--warmup", "100ms", "--timeout", "60s", "--seed", "7", *words])
            code = load.wait_exit(120)
            report = json.loads(load.out())
            late = report["checks"].pop("reordered")
            again = routed_again() - again
            # A request that was routed again comes behind later ones. No other one does.
            check(late <= again and not any(report["checks"].values()) and (code == 0 or late > 0),
                  f"{late} requests came late, {again} were routed again: {report['checks']}")
            check(report["outcomes"] == {"OK": report["sent"]}, f"all OK: {report['outcomes']}")
        for node, count in zip((old, new), before):
            counters = mesh.counters(node)
            check(counters["sessions_resumed"] > count, f"sessions resumed on {node.node_name}")
            check(counters["sessions_unrecovered"] == 0, "and lost nothing")


def a_mesh_is_upgraded_node_by_node(mesh, release):
    """Each old node is killed and comes back as a new one; then a new one is killed, and an old one
    that came back meanwhile. What the others hold is there all the time."""
    nodes = start_mesh(mesh, release, ["old", "old", "old"])
    handler = mesh.ctl_stream(nodes[0], "reply", "steady", "--echo", programs=release.programs)
    handler_at = 0
    paths = [f"kept/{number}" for number in range(TOPICS)]
    for path in paths:
        mesh.ctl(nodes[0], "topic", "set", path, "0")
    for turn, (at, kind) in enumerate([(1, "new"), (2, "new"), (1, "old"), (2, "new"), (1, "new"),
                                       (0, "new")], start=1):
        node, others = nodes[at], [other for other in nodes if other is not nodes[at]]
        if at == handler_at:
            handler = mesh.ctl_stream(others[0], "reply", "steady", "--echo")
        node.kill()
        port = node.port("clients")
        nodes[at] = start(mesh, release, kind, node.node_name, port=port, seeds=others)
        mesh.wait_agreed(*nodes)
        for node in nodes:
            out, _ = mesh.ctl(node, "-o", "jsonl", "topic", "sub", "kept/**", "--count",
                              str(TOPICS))
            values = {row["path"]: row["value"] for row in map(json.loads, out.splitlines())}
            check(values == dict.fromkeys(paths, str(turn - 1)),
                  f"turn {turn}: {node.node_name} has all topics: {values}")
            out, _ = mesh.ctl(node, "req", "--wait", "20s", "steady", "tea")
            check(out == "tea\n", f"turn {turn}: {node.node_name} reaches the handler: {out!r}")
        for path in paths:
            mesh.ctl(nodes[at], "topic", "set", path, str(turn))
    check_versions(mesh, nodes)
    check(handler.process.poll() is None, "the handler has served all the time")


def a_mesh_is_upgraded_under_load_and_back(mesh, release):
    """No request fails whose caller and handler use the release's library."""
    nodes = start_mesh(mesh, release, ["old", "old", "old"])
    load = mesh.run("weftbench", [
        os.path.join(release.programs, "weftbench"), "req", "-s",
        ",".join(node.clients for node in nodes),
        "--reconnect", "--check", "--json", "-", "-c", "6", "--handlers", "2", "-r", "200",
        "-d", "1h"])
    wait_until(lambda: mesh.counters(nodes[0])["requests_received"] > 0, "requests come")
    for kind in ("new", "old"):
        for at in (2, 1, 0):
            node, others = nodes[at], [other for other in nodes if other is not nodes[at]]
            node.signal(signal.SIGTERM)
            check(node.wait_exit() == 0, f"{node.node_name} ends well")
            nodes[at] = start(mesh, release, kind, node.node_name, port=node.port("clients"),
                              seeds=others)
            mesh.wait_agreed(*nodes)
        check_versions(mesh, nodes)
    load.signal(signal.SIGINT)
    code = load.wait_exit(120)
    report = json.loads(load.out())
    print(f"  {report['outcomes']}")
    check(code == 0, f"each request has one outcome: {report['checks']}")
    check(report["outcomes"] == {"OK": report["sent"]}, f"all are OK: {report['outcomes']}")


def sessions_go_on_at_nodes_of_both_kinds(mesh, release):
    a, b, c = start_mesh(mesh, release, ["new", "old", "new"])
    mover = Mover("fx")
    for epoch, node in enumerate((a, b, c)):
        mover.arrive([node.clients])
        check(mover.epoch == epoch, f"it is the same session: {mover.epoch}")
    movers = [Mover(f"d{i}") for i in range(40)]
    for mover in movers:
        mover.arrive([a.clients])
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "all copies are sent")
    a.signal(signal.SIGKILL)
    for mover in movers:
        mover.arrive([b.clients, c.clients])
        check(mover.epoch == 1, "its copy is on one of them")


if __name__ == "__main__":
    run_with_release([a_new_node_joins_old_ones, an_old_node_joins_new_ones,
                      an_old_node_takes_all_topics_that_new_ones_accept,
                      sessions_resume_on_nodes_of_both_kinds, a_mesh_is_upgraded_node_by_node,
                      a_mesh_is_upgraded_under_load_and_back,
                      sessions_go_on_at_nodes_of_both_kinds])
