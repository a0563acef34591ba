"""The setting sessions.safety, and the notes of `weftctl check cluster` on it."""

import json
import pathlib
import signal

from _mesh import LIMIT_S, check, run_tests, wait_until

MAJORITY = {"writes.min_members": 3, "sessions.safety": "majority"}


def contradictions_are_refused(mesh):
    for safety, members, expected in (("quorum", 2, "must be available or majority"),
                                      ("majority", 1, "writes.min_members is 1"),
                                      ("majority", 5, "at most seven nodes")):
        node = mesh.spawn("a", "--set", f"sessions.safety={safety}",
                          "--set", f"writes.min_members={members}")
        check(node.wait_exit() == 2 and expected in node.log(), node.log())


def the_notes_follow_reloaded_settings(mesh):
    def reload(some, settings, event=" reloaded "):
        path.write_text(json.dumps(settings))
        for node in some:
            before = node.log().count(event)
            node.signal(signal.SIGHUP)
            wait_until(lambda: node.log().count(event) > before, f"{node.name} logs{event}")

    def expect_notes(*expected):
        out, errors = mesh.ctl(nodes[0], "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes", "5")
        check(out == "OK: 5 nodes ready, hashes equal\n", f"the verdict is unchanged: {out}")
        check(len(errors.splitlines()) == len(expected) and
              all(text in errors for text in expected), f"{expected} in {errors}")

    path, nodes = pathlib.Path(mesh.folder, "weft.json"), []
    path.write_text(json.dumps({"writes.min_members": 3}))
    for name in "abcde":
        nodes.append(mesh.start(name, "-c", str(path), seeds=nodes[:1]))
    nodes[0].wait_log("copies.number is 1, so fewer nodes")
    expect_notes("1 of 5 nodes can be lost", "topics tolerate the loss of 2")
    reload(nodes[:2], {**MAJORITY, "writes.min_members": 4})
    expect_notes("1 of 5 nodes can be lost", "topics tolerate", "majority on only 2 of 5",
                 "writes.min_members on c, d, e differs from a", "power cut")
    reload(nodes, MAJORITY)
    reload(nodes, {**MAJORITY, "writes.min_members": 1}, " reload-failed ")
    expect_notes("2 of 5 nodes can be lost", "power cut", "config-invalid")
    reload(nodes, {})
    expect_notes()


def settings_that_should_be_equal_are_compared(mesh):
    def start(name, settings, **options):
        path = pathlib.Path(mesh.folder, name + ".json")
        path.write_text(json.dumps(settings))
        return mesh.start(name, "-c", str(path), **options)

    same = {"permissions": {"*": ["*"], "member": ["read"]}, "quotas": {"a": {}, "b": {}}}
    other = {"permissions": {"*": ["*"]}, "quotas": {"b": {}, "a": {}}, "topics.max": 1000,
             "limits": {"a": {"calls_per_second": 9}}, "topics.quotas": ["t=1MiB"],
             "rebalance.by_zone": True}
    a = start("a", same)
    start("b", {**same, "permissions": {"member": ["read"], "*": ["*"]}, "zone": "x"}, seeds=[a])
    start("c", other, seeds=[a])
    out, errors = mesh.ctl(a, "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes", "3")
    check(out == "OK: 3 nodes ready, hashes equal\n", f"the verdict is unchanged: {out}")
    check(len(errors.splitlines()) == len(other) and
          all(f"note: {key} on c differs from a" in errors for key in other), errors)
    errors = mesh.ctl(a, "node", "rebalance", "--dry-run")[1]
    check("rebalance.by_zone is set on only 1 of 3 nodes" in errors, errors)


run_tests([contradictions_are_refused, the_notes_follow_reloaded_settings,
           settings_that_should_be_equal_are_compared])
