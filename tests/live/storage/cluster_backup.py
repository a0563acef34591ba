"""A cluster backup is complete while sessions move, and no backup replaces a good file with an
incomplete or stale one."""

import os
import pathlib
import resource
import signal
import subprocess

import _mqtt
from _backups import (back_up_and_restore, files, leave_offline, read_inbox, restore, start_cluster,
                      weftd)
from _mesh import BIN, check, run_tests, wait_until
from _mqtt_nodes import return_to

LARGE = bytes(range(256)) * 3600  # spans pages, and fills a pipe


class PausedBackup:
    """A backup through node a, which is read last, after the others in the order of their names.
    It blocks on its output at a session of node b, until finish() is called."""

    def __init__(self, mesh, a, b):
        leave_offline(b, "large", "large")
        _mqtt.connect(b).publish("large", LARGE)
        self.path = f"{mesh.folder}/backup"
        self.process = subprocess.Popen(
            [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "60s", "cluster", "backup", "-"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0)
        self.head = b""
        while LARGE[:4096] not in self.head:
            more = self.process.stdout.read(4096)
            check(more, "the backup reaches the large message")
            self.head += more

    def finish(self, code=0):
        rest, error = self.process.communicate(timeout=120)
        pathlib.Path(self.path).write_bytes(self.head + rest)
        check(self.process.returncode == code, f"the backup exits with {code}: {error}")
        return error.decode()


def five_nodes_under_load_restore_onto_three(mesh):
    back_up_and_restore(mesh, 150)


def what_moves_to_a_node_that_was_read_is_saved(mesh):
    a, b, c = nodes = start_cluster(mesh, "abc")
    leave_offline(a, "mover", "direct")
    first = _mqtt.connect(a, "first", persistent=True, acknowledges=False)
    first.subscribe("$share/workers/jobs")
    _mqtt.connect(a).publish_many([("direct", b"queued"), ("jobs", b"job")])
    first.message()
    second = _mqtt.connect(b, "second", persistent=True, acknowledges=False)
    second.subscribe("$share/workers/jobs")

    backup = PausedBackup(mesh, a, c)
    check("backup-started" in b.log() and "backup-started" not in a.log(), "only a is unread")
    return_to(b, "mover", acknowledges=False).disconnect()
    first.disconnect(session_expiry=0)
    check(second.message().payload == b"job", "the group's message changes members")
    wait_until(lambda: mesh.counters(a)["sessions_offline"] == 0, "both have left a")
    error = mesh.ctl(b, "cluster", "backup", f"{mesh.folder}/other", code=1)[1]
    check("another backup is running" in error, error)
    backup.finish()

    x, y = restore(mesh, nodes, backup.path, "xy")
    check(read_inbox(x, "mover") == [b"queued"], "the session that moved is restored")
    check(read_inbox(y, "large") == [LARGE], "a message that spans pages is restored")
    check(return_to(x, "second").message().payload == b"job", "the group's message is restored")


def a_large_inbox_is_restored_on_one_shard(mesh):
    limit, path = _mqtt.settings("sessions.inbox_messages=30000"), f"{mesh.folder}/backup"
    nodes = start_cluster(mesh, "a", *limit)
    leave_offline(nodes[0], "full", "t")
    payloads = [b"%d" % i for i in range(28000)]  # its state is written in pieces
    _mqtt.connect(nodes[0]).publish_many([("t", payload) for payload in payloads])
    mesh.ctl(nodes[0], "cluster", "backup", path)
    for index in "01":
        weftd(*files(mesh, index), "--restore", path, "--shard", f"{index}/2")
    sizes = sorted(os.path.getsize(f"{mesh.folder}/{index}.topics.sessions") for index in "01")
    check(100 * sizes[0] < sizes[1], f"the other shard has neither state nor messages: {sizes}")
    check(read_inbox(start_cluster(mesh, "01", *limit)[0], "full") == payloads, "it is complete")
    for shard in ("2/2", "0/0", "1", "-1/2", "a/b", "0/3/4", ""):
        check("--shard takes I/N" in weftd(*files(mesh, "z"), "--restore", path, "--shard", shard,
                                           code=2), shard)
    check("requires --restore" in weftd("--verify", path, "--shard", "0/1", code=2), "--shard")


def a_change_of_members_fails_the_backup(mesh):
    a, b = start_cluster(mesh, "ab")
    backup = PausedBackup(mesh, a, b)
    mesh.wait_ready(c := mesh.start("c", seeds=[a]))
    check("the members changed" in backup.finish(code=1), "the reason is reported")
    check("end record is missing" in weftd("--verify", backup.path, code=1), "it is not intact")
    b.wait_log(" backup-failed ")
    check(mesh.counters(b)["backups_failed"] == 1, "the failure is counted")
    mesh.wait_agreed(a, b, c)
    mesh.ctl(a, "-t", "30s", "cluster", "backup", backup.path)


def missing_nodes_leave_the_old_file(mesh):
    a, b = _mqtt.cluster(mesh, 2)
    path = pathlib.Path(mesh.folder, "backup")
    mesh.ctl(a, "cluster", "backup", str(path))
    good = path.read_bytes()

    def fails(*words):
        error = mesh.ctl(a, "-t", "2s", "cluster", "backup", str(path), *words, code=1)[1]
        check(path.read_bytes() == good and not list(path.parent.glob("backup.*")), "it is kept")
        return error

    check("only 2 of 3 nodes" in fails("--nodes", "3"), "--nodes is a minimum")
    b.signal(signal.SIGSTOP)
    fails()
    b.kill()
    wait_until(lambda: "1 of 2 nodes are unreachable" in fails(), "half of a cluster is refused")
    mesh.ctl(a, "cluster", "backup", str(path), "--nodes", "1")
    check("is not a backup" in mesh.ctl(a, "cluster", "backup", a.log_path, code=2)[1], "a typo")


def a_cluster_that_lost_its_data_does_not_destroy_the_backup(mesh):
    full, empty = start_cluster(mesh, "a")[0], start_cluster(mesh, "b")[0]
    _mqtt.connect(full).publish("large", LARGE, retain=True)
    for name in ("cluster", "node"):
        path = pathlib.Path(mesh.folder, name)
        mesh.ctl(full, "cluster", "backup", str(path))
        good = path.read_bytes()
        if name == "node":
            weftd(*files(mesh, "b"), "--backup", path)
        else:
            check("has shrunk" in mesh.ctl(empty, "cluster", "backup", str(path))[1], "it warns")
        mesh.ctl(empty, "cluster", "backup", str(path))
        check([kept.read_bytes() for kept in path.parent.glob(f"{name}.*")] == [good], "it is kept")


def a_majority_that_may_lack_sessions_is_refused(mesh):
    nodes, path = _mqtt.cluster(mesh, 5), f"{mesh.folder}/backup"
    for node in nodes[3:]:
        node.kill()
    mesh.wait_agreed(*nodes[:3])
    command = "-t", "1s", "cluster", "backup", path
    wait_until(lambda: "2 of 5 nodes are unreachable" in mesh.ctl(nodes[0], *command, code=1)[1],
               "it is refused")


def one_unreachable_node_is_refused_unless_it_has_stopped(mesh):
    a, b, c, d = start_cluster(mesh, "abcd", "--expect", "1")
    path = pathlib.Path(mesh.folder, "backup")
    command = "-t", "1s", "cluster", "backup", str(path)
    d.signal(signal.SIGTERM)
    check(d.wait_exit() == 0, "d leaves")
    mesh.wait_agreed(a, b, c)
    mesh.ctl(a, "-t", "30s", "cluster", "backup", str(path))
    good = path.read_bytes()
    c.signal(signal.SIGSTOP)
    mesh.wait_agreed(a, b)
    wait_until(lambda: "newer data: c; " in mesh.ctl(a, *command, code=1)[1], "it names the node")
    check(path.read_bytes() == good, "the earlier backup is kept")
    warning = mesh.ctl(a, "-t", "30s", *command[2:], "--nodes", "2")[1]
    check("unreachable nodes have: c" in warning, warning)
    c.kill()


def a_joiner_counts_the_nodes_that_were_lost_before_it(mesh):
    nodes, path = _mqtt.cluster(mesh, 3), f"{mesh.folder}/backup"
    _mqtt.connect(nodes[0], "pump", persistent=True)
    for lost in nodes[1:]:
        lost.kill()
    mesh.wait_agreed(nodes[0])
    joiner = _mqtt.start(mesh, "d", seeds=nodes[:1])
    mesh.wait_agreed(nodes[0], joiner)
    error = mesh.ctl(joiner, "-t", "2s", "cluster", "backup", path, code=1)[1]
    check("2 of 4 nodes are unreachable" in error, error)


def a_backup_requires_configure(mesh):
    a = mesh.start("a", "--set", 'permissions={"*": ["view_mesh", "view_session", "read_topic"]}')
    mesh.wait_ready(a)
    error = mesh.ctl(a, "cluster", "backup", f"{mesh.folder}/backup", code=1)[1]
    check("ACCESS_DENIED" in error and "configure" in error, error)


def stale_files_do_not_replace_a_backup(mesh):
    a, b = start_cluster(mesh, "ab", restore_signals=False)  # SIGXFSZ stays ignored
    path, client = pathlib.Path(mesh.folder, "backup"), _mqtt.connect(a)
    mesh.ctl(a, "cluster", "backup", str(path))
    good, limits = path.read_bytes(), resource.prlimit(a.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(a.pid, resource.RLIMIT_FSIZE, (len(LARGE) // 2, limits[1]))
    client.publish("large", LARGE, retain=True)
    a.wait_log(" topics-not-kept ")
    check("stale" in weftd(*files(mesh, "a"), "--backup", path, code=1), "a full disk is reported")
    check(path.read_bytes() == good, "the earlier backup is kept")
    weftd(*files(mesh, "a"), "--backup", f"{path}-of-a", "--stale")
    weftd(*files(mesh, "b"), "--backup", path)  # in the same directory
    resource.prlimit(a.pid, resource.RLIMIT_FSIZE, limits)
    a.wait_log(" topics-kept ")
    weftd(*files(mesh, "a"), "--backup", path)

    b.kill()
    mesh.wait_agreed(a)
    client.publish("later", retain=True)
    mesh.ctl(a, "cluster", "backup", str(path), "--nodes", "1")
    check("has newer data" in weftd(*files(mesh, "b"), "--backup", path, code=1), "b is behind")
    for _ in range(2):
        weftd(*files(mesh, "b"), "--backup", f"{path}-of-b")


def a_node_without_most_members_needs_stale(mesh):
    a, b, c = start_cluster(mesh, "abc")
    path = pathlib.Path(mesh.folder, "backup")
    command = *files(mesh, "a"), "--backup", path

    def wait_code(code):
        wait_until(lambda: subprocess.run([f"{BIN}/weftd", *command], capture_output=True,
                                          check=False).returncode == code, f"it exits with {code}")

    c.kill()
    mesh.wait_agreed(a, b)
    weftd(*command)
    b.signal(signal.SIGSTOP)
    wait_code(1)
    _mqtt.connect(a).publish("later", retain=True)
    good = path.read_bytes()
    check("lost most of its cluster" in weftd(*command, code=1), "the error has the reason")
    check(path.read_bytes() == good, "the earlier backup is kept")
    weftd(*command, "--stale")
    check(path.read_bytes() != good, "--stale replaces it")
    b.kill()
    for name in "bc":
        mesh.ctl(a, "node", "remove", name)
    wait_code(0)
    check("requires --backup" in weftd("--stale", code=2), "the flag alone is an error")


def the_last_node_of_a_shrunk_cluster_is_backed_up(mesh):
    a, *others = start_cluster(mesh, "abc")
    for node in others:
        node.signal(signal.SIGTERM)
        check(node.wait_exit() == 0, f"{node.name} leaves")
    mesh.wait_agreed(a)
    weftd(*files(mesh, "a"), "--backup", f"{mesh.folder}/backup")


run_tests([five_nodes_under_load_restore_onto_three, what_moves_to_a_node_that_was_read_is_saved,
           a_large_inbox_is_restored_on_one_shard, a_change_of_members_fails_the_backup,
           missing_nodes_leave_the_old_file, a_backup_requires_configure,
           a_cluster_that_lost_its_data_does_not_destroy_the_backup,
           a_majority_that_may_lack_sessions_is_refused,
           one_unreachable_node_is_refused_unless_it_has_stopped,
           stale_files_do_not_replace_a_backup,
           a_node_without_most_members_needs_stale, the_last_node_of_a_shrunk_cluster_is_backed_up,
           a_joiner_counts_the_nodes_that_were_lost_before_it])
