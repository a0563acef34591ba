"""`weftctl cluster expect` overrides the files of all nodes, including those that start later."""

import json
import pathlib
import signal

from _mesh import check, run_tests, wait_until


def start(mesh, name, *words, expect=1, seeds=()):
    file = pathlib.Path(mesh.folder, f"{name}.json")
    file.write_text(json.dumps({"expect": expect, "shared.file": f"{file}.shared"}))
    return mesh.start(name, "-c", str(file), *words, seeds=seeds)


def expect_of(mesh, node):
    plan = mesh.json(node, "-t", "30s", "cluster", "plan", "--nodes", "300")
    return plan["current"]["expect"]


def it_lasts_through_reloads_and_restarts_until_it_is_reverted(mesh):
    mesh.wait_ready(a := start(mesh, "a"))
    version, = mesh.json(a, "cluster", "expect", "2")["versions"]
    pathlib.Path(mesh.folder, "a.json").write_text(
        json.dumps({"expect": 7, "shared.file": f"{mesh.folder}/a.json.shared"}))
    a.signal(signal.SIGHUP)
    a.wait_log(" reloaded changed=nothing overruled=expect")
    check(expect_of(mesh, a) == 2, "the file does not override it")
    mesh.ctl(a, "config", "revert", version)
    check(expect_of(mesh, a) == 7, "the file's current value applies again")
    mesh.ctl(a, "cluster", "expect", "2")

    a.signal(signal.SIGTERM)
    a.wait_exit()
    a = start(mesh, "a")
    a.wait_log(" few-members alive=1 expect=2")
    mesh.wait_agreed(a, start(mesh, "b", expect=9, seeds=[a]))
    check(expect_of(mesh, a) == 2, "a new node with outdated files takes the shared value")


def nodes_that_keep_their_value_are_named(mesh):
    a = start(mesh, "a")
    mesh.wait_agreed(a, start(mesh, "b", "--expect", "1", seeds=[a]), mesh.start("c", seeds=[a]))
    check("command" not in mesh.json(a, "cluster", "plan", "--nodes", "3")["steps"][0], "files")
    error = mesh.ctl(a, "-t", "30s", "cluster", "expect", "3", code=4)[1]
    check("b keeps expect 1: a flag" in error and "c keeps expect 1: it has no shared.file" in error
          and "a keeps" not in error, error)
    for word in "0", "301", "three":
        check("1 to 300" in mesh.ctl(a, "cluster", "expect", word, code=2)[1], word)
    check("1 to 10000" in mesh.ctl(a, "config", "set", "#+ set expect x", code=1)[1], "a bad line")


def a_restore_names_the_shared_value(mesh):
    mesh.wait_ready(a := start(mesh, "a", "--set", f"topics.file={mesh.folder}/topics"))
    mesh.ctl(a, "cluster", "expect", "3")
    mesh.ctl(a, "-t", "30s", "cluster", "backup", f"{mesh.folder}/backup", "--nodes", "1")
    restore = mesh.spawn("b", "--set", f"topics.file={mesh.folder}/b.topics", "--set",
                         f"shared.file={mesh.folder}/b.shared", "--restore",
                         f"{mesh.folder}/backup", "--shard", "0/5")
    check(restore.wait_exit() == 0, restore.log())
    wait_until(lambda: "expects 3 nodes" in restore.log() + restore.out(), "it warns")


run_tests([it_lasts_through_reloads_and_restarts_until_it_is_reverted,
           nodes_that_keep_their_value_are_named, a_restore_names_the_shared_value])
