"""Two live nodes that can't reach each other while a third one reaches both: operators and callers
are told, and told when it is over."""

import re

from _late import Cut
from _mesh import check, run_tests, wait_until
from _proxy import Links


def topic_of(mesh, asked, victim):
    """A path that the victim sequences."""
    for i in range(64):
        mesh.ctl(asked, "topic", "set", f"t/{i}", "0")
        rows = mesh.json(asked, "topic", "ls", "t/+")["topics"]
        for row in rows:
            if row["sequencer"] == victim.node_name:
                return row["path"]
    raise AssertionError(f"{victim.node_name} sequences none of 64 topics")


def verdict(mesh, asked):
    return mesh.ctl(asked, "-t", "500ms", "check", "cluster", "--nodes", "3", code=None)[0]


def a_failed_link_is_told(mesh, is_stall):
    with Links(mesh) as links:
        a = links.start(1, "a")
        b, c = (links.start(number, name, seeds=[a]) for number, name in ((2, "b"), (3, "c")))
        mesh.wait_agreed(a, b, c)
        path = topic_of(mesh, a, b)
        check("link-failed" not in a.log() + b.log() + c.log(), "nothing has failed yet")
        links.cut(a, b, is_stall)
        a.wait_log(r" warn link-failed name=b address=127\.0\.2\.\d:\d+ why=")
        b.wait_log(r" warn link-failed name=a address=127\.0\.2\.\d:\d+ why=")
        rows = {row["name"]: row for row in mesh.json(a, "node", "ls")["nodes"]}
        check({name: (row["state"], row["link_failed"]) for name, row in rows.items()} ==
              {"a": ("alive", False), "b": ("alive", True), "c": ("alive", False)}, f"{rows}")
        table = mesh.ctl(a, "node", "ls")[0]
        check(table.count("alive,no-link") == 1, f"it is marked once: {table}")
        wait_until(lambda: re.match("CRITICAL: 3 nodes ready, .*; failed links on a, b$",
                                    verdict(mesh, c)), "a check through the third node fails")
        gauges = {row["node"]: row["counters"]["links_failed"]
                  for row in mesh.json(c, "node", "stats")["nodes"]}
        check(gauges == {"a": 1, "b": 1, "c": 0}, f"{gauges}")
        # Connections that stand are given up after 15 s without a word.
        wait_until(lambda: "the node b, which sequences the topic, can't be reached from this node"
                   in mesh.ctl(a, "-t", "3s", "topic", "set", path, "1", code=None)[1],
                   "a SET names the node that it needs", 60)
        mesh.ctl(c, "topic", "set", path, "2")
        links.heal(a, b)
        a.wait_log(r" info link-restored name=b ")
        b.wait_log(r" info link-restored name=a ")
        wait_until(lambda: mesh.ctl(a, "topic", "set", path, "3", code=None)[1] == "",
                   "the topic can be set again")
        check("alive,no-link" not in mesh.ctl(a, "node", "ls")[0], "the mark is gone")
        mesh.wait_agreed(c, a, b)
        for node, times in ((a, 1), (b, 1), (c, 0)):
            check(node.log().count(" link-failed ") == times, f"{node.name} said it {times} times")
            check("state=dead" not in node.log(), f"{node.name} holds nobody dead")


def a_link_whose_connections_break_is_told_on_both_sides(mesh):
    a_failed_link_is_told(mesh, is_stall=False)


def a_link_whose_connections_stand_is_told_on_both_sides(mesh):
    a_failed_link_is_told(mesh, is_stall=True)


def connections_that_hang_are_replaced(mesh):
    """New connections work again, and old ones don't. The node that was held dead has only an old
    one to the other, which it does not hold dead."""
    cut = Cut(mesh)
    a, b = cut.nodes
    cut.begin()
    wait_until(lambda: " state=dead " in a.log() + b.log(), "one holds the other dead")
    cut.end()


run_tests([a_link_whose_connections_break_is_told_on_both_sides,
           a_link_whose_connections_stand_is_told_on_both_sides,
           connections_that_hang_are_replaced])
