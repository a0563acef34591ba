"""Storage problems show in counters, in `check cluster --storage` and in the exit code, and
topics.purge takes removed data off the disk."""

import os
import shutil

from _mesh import check, run_tests, wait_until
from _topics import OK, Party, turn_until

MESSAGE = 4  # the mode of a SET that publishes


def content(path):
    with open(path, "rb") as file:
        return file.read()


def wait_verdict(mesh, node, verdict, text):
    def is_reported():
        out = mesh.ctl(node, "check", "cluster", "--nodes", "1", "--storage", code=None)[0]
        return out.startswith(verdict) and text in out
    wait_until(is_reported, f"the check reports {verdict} with {text!r}")


def a_failing_disk_is_visible(mesh):
    disk = f"{mesh.folder}/disk"
    os.mkdir(disk)
    a = mesh.start("a", "--set", f"topics.file={disk}/topics", "--set", "topics.fsync=interval")
    mesh.wait_ready(a)
    wait_verdict(mesh, a, "OK", "no storage problems")
    shutil.rmtree(disk)
    mesh.ctl(a, "topic", "set", "price", "4")
    wait_until(lambda: mesh.counters(a)["topics_file_unsaved_seconds"] > 1, "the gauge rises")
    out = mesh.ctl(a, "check", "cluster", "--nodes", "1", "--storage", code=1)[0]
    check("; a: topics not saved for " in out, out)
    check(mesh.wait_agreed(a) == "OK: 1 nodes ready, hashes equal\n", "the plain check passes")
    a.signal(15)
    check(a.wait_exit() == 1 and "stops without saving" in a.log(), "the exit code shows the loss")


def a_disk_that_returns_before_the_stop_gets_everything(mesh):
    disk = f"{mesh.folder}/disk"
    os.mkdir(disk)
    a = mesh.start("a", "--set", f"topics.file={disk}/topics", "--set", "topics.fsync=interval")
    mesh.wait_ready(a)
    shutil.rmtree(disk)
    mesh.ctl(a, "topic", "set", "price", "four")
    a.wait_log(" topics-not-kept ")
    os.mkdir(disk)
    a.signal(15)
    check(a.wait_exit() == 0 and b"four" in content(f"{disk}/topics"), "it is saved at the end")


def an_unsaved_shared_configuration_fails_the_stop(mesh):
    disk = f"{mesh.folder}/disk"
    os.mkdir(disk)
    a = mesh.start("a", "--set", f"shared.file={disk}/shared")
    mesh.wait_ready(a)
    mesh.ctl(a, "config", "set", "role guest view_mesh")
    os.rename(disk, disk + ".gone")
    a.signal(15)
    check(a.wait_exit() == 1, "the exit code shows the loss")


def an_unsaved_shared_configuration_is_a_warning_on_any_node(mesh):
    disk = f"{mesh.folder}/disk"
    os.mkdir(disk)
    a = mesh.start("a", "--set", f"shared.file={mesh.folder}/shared")
    b = mesh.start("b", "--set", f"shared.file={disk}/shared", seeds=[a])
    mesh.wait_agreed(a, b)

    def verdict():
        return mesh.ctl(a, "check", "cluster", "--nodes", "2", "--storage", code=None)[0]

    os.rename(disk, disk + ".gone")
    mesh.ctl(a, "config", "set", "user bob")
    b.wait_log(" shared-not-kept ")
    out = verdict()
    check(out.startswith("WARNING") and "; b: shared configuration not saved for " in out, out)
    os.rename(disk + ".gone", disk)
    mesh.ctl(a, "config", "set", "user eve")
    wait_until(lambda: verdict().startswith("OK"), "the warning ends with the next write")


def copies_are_reported_until_they_are_removed(mesh):
    path = f"{mesh.folder}/topics"
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
        file.write(b"WEFTTOP1the mark" + b"garbage " * 9)
    a = mesh.start("a", "--set", f"topics.file={path}")
    wait_verdict(mesh, a, "WARNING", "a: 1 file set aside")
    wait_until(lambda: b"garbage" not in content(path), "the file is replaced")
    os.remove(path + ".damaged")
    mesh.ctl(a, "topic", "set", "price", "4")
    wait_verdict(mesh, a, "OK", "no storage problems")


def evicted_history_is_reported(mesh):
    a = mesh.start("a", "--set", "memory.history=1MiB")
    mesh.wait_ready(a)
    mesh.ctl(a, "topic", "keep", "log", "--last", "1000")
    party = Party(a)
    for _ in range(30):
        check(party.set_now("log", "x" * 50_000, f4=MESSAGE) == OK, "it is published")
    party.hang_up(linger=0)
    wait_verdict(mesh, a, "WARNING", "a: messages evicted")


def purged_data_leaves_every_file(mesh):
    def start(name, *words, **options):
        return mesh.start(name, "--set", f"topics.file={mesh.folder}/{name}", *words, **options)

    def secrets_in(name):
        return content(f"{mesh.folder}/{name}").count(b"secret")

    a = start("a", "--set", "topics.purge=1s")
    b = start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl(a, "topic", "keep", "chat/**", "--last", "5")
    for path in ("removed", "overwritten"):
        mesh.ctl(a, "topic", "set", path, "secret")
    mesh.ctl(a, "topic", "publish", "chat/removed", "secret")
    version = mesh.json(a, "topic", "publish", "chat/7", "secret")["version"]
    mesh.ctl(a, "topic", "publish", "chat/7", "stays")
    wait_until(lambda: min(map(secrets_in, "ab")) >= 4, "both files have the data")
    mesh.ctl(b, "topic", "rm", "removed")
    mesh.ctl(b, "topic", "rm", "chat/removed")
    mesh.ctl(b, "topic", "erase", "chat/7", version)
    mesh.ctl(b, "topic", "set", "overwritten", "public")
    wait_until(lambda: secrets_in("a") == 0, "the running node purges it")
    mesh.wait_agreed(a, b)
    for node in (a, b):
        node.signal(15)
        check(node.wait_exit() == 0, "it stops")
    check(secrets_in("b") >= 4, "without the setting, it stays")
    b = start("b", "--set", "topics.purge=1h")
    wait_until(lambda: secrets_in("b") == 0, "a start purges what earlier runs left")
    for name in "ab":
        kept = content(f"{mesh.folder}/{name}")
        check(b"stays" in kept and b"public" in kept, "the rest is still there")


def steady_writes_do_not_postpone_compaction(mesh):
    path = f"{mesh.folder}/topics"
    a = mesh.start("a", "--set", f"topics.file={path}", "--set", "topics.purge=1s")
    mesh.wait_ready(a)
    party = Party(a)

    def write_until(condition, claim):
        def write():
            check(party.set_now("busy", "x") == OK, "it is set")
            party.progress(0.02)
            return condition()
        turn_until(write, claim, limit_s=30)

    party.set_now("card", "secret")
    write_until(lambda: b"secret" in content(path), "it is saved")
    party.set_now("card", "public")
    write_until(lambda: b"secret" not in content(path), "the file is compacted")
    party.hang_up(linger=0)


run_tests([a_failing_disk_is_visible, a_disk_that_returns_before_the_stop_gets_everything,
           an_unsaved_shared_configuration_fails_the_stop,
           an_unsaved_shared_configuration_is_a_warning_on_any_node,
           copies_are_reported_until_they_are_removed, evicted_history_is_reported,
           purged_data_leaves_every_file, steady_writes_do_not_postpone_compaction])
