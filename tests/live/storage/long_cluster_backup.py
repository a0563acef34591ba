"""Many reconnecting sessions on five nodes restore onto three, and a restore is not undone."""

import pathlib
import signal

import _mqtt
from _backups import back_up_and_restore, files, leave_offline, restore, start_cluster, weftd
from _mesh import check, run_tests, sized, wait_until


def five_nodes_restore_onto_three(mesh):
    back_up_and_restore(mesh, sized(1000, 3000))


def remove_files(mesh, name, *suffixes):
    for suffix in ("topics", "topics.sessions", *suffixes):
        pathlib.Path(mesh.folder, f"{name}.{suffix}").unlink(missing_ok=True)


def a_machine_that_missed_the_restore_does_not_undo_it(mesh):
    nodes, path = start_cluster(mesh, "abc"), f"{mesh.folder}/backup"
    mesh.ctl(nodes[0], "topic", "set", "price", "good")
    mesh.ctl(nodes[0], "cluster", "backup", path)
    mesh.ctl(nodes[0], "topic", "set", "price", "garbage")
    for node in nodes:
        node.signal(signal.SIGTERM)
        node.wait_exit()
    for name in "ab":
        remove_files(mesh, name)  # the state file stays, as a restore allows
    a, b = restore(mesh, [], path, "ab")
    state = pathlib.Path(mesh.folder, "a.topics.state")
    wait_until(lambda: int(state.read_bytes()[-10:-8]) % 4 == 3, "the lineage is that of a restore")
    c = mesh.spawn("c", *files(mesh, "c"), seeds=[a])
    c.wait_log("c has missed a restore")
    c.kill()
    remove_files(mesh, "c", "topics.state")
    mesh.wait_agreed(a, b, c := _mqtt.start(mesh, "c", *files(mesh, "c"), seeds=[a]))
    check("good" in mesh.ctl(c, "topic", "get", "price")[0], "the backup's value stays")


def the_storage_check_names_a_shard_that_was_not_restored(mesh):
    nodes, path = start_cluster(mesh, "a"), f"{mesh.folder}/backup"
    leave_offline(nodes[0], "pager", "pages")
    mesh.ctl(nodes[0], "cluster", "backup", path)
    for names, shards, code, text in (("bcd", "002", 2, "no node has restored shard 1/3"),
                                      ("hij", "01", 1, "no node has restored shard 2/3"),
                                      ("efg", "201", 0, "no storage problems")):
        for node in nodes:
            node.kill()
        for name, shard in zip(names, shards):
            weftd(*files(mesh, name), "--restore", path, "--shard", f"{shard}/3")
        nodes = start_cluster(mesh, names)
        wait_until(lambda restored=nodes[:len(shards)]: all(
            mesh.counters(node)["restored_shards"] == 3 for node in restored), "they report shards")
        verdict = mesh.ctl(nodes[0], "check", "cluster", "--nodes", "3", "--storage", code=code)[0]
        check(text in verdict, verdict)
    nodes[2].signal(signal.SIGTERM)
    nodes[2].wait_exit()
    wait_until(lambda: mesh.counters(nodes[0])["departures"] > 0, "a node with a shard has left")
    verdict = mesh.ctl(nodes[0], "check", "cluster", "--nodes", "2", "--storage", code=None)[0]
    check("no storage problems" in verdict, verdict)


def the_check_notes_an_expect_that_the_cluster_has_outgrown(mesh):
    a, b = start_cluster(mesh, "ab")
    check("expect is" not in mesh.ctl(a, "check", "cluster", "--nodes", "2")[1], "no note")
    mesh.wait_agreed(a, b, _mqtt.start(mesh, "c", *files(mesh, "c"), "--expect", "2", seeds=[a]))
    notes = mesh.ctl(a, "check", "cluster", "--nodes", "3")[1]
    check("expect is 2 with 3 nodes" in notes, notes)


run_tests([five_nodes_restore_onto_three, a_machine_that_missed_the_restore_does_not_undo_it,
           the_storage_check_names_a_shard_that_was_not_restored,
           the_check_notes_an_expect_that_the_cluster_has_outgrown])
