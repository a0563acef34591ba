"""The shared configuration on each node's disk: it outlives nodes, a bad file stops a start and is
kept, and a full disk changes nothing of what holds."""

import os
import signal

import _shared as shared
from _mesh import BIN, check, need, run_tests, wait_until

WEFTD = os.path.join(BIN, "weftd")


def a_node_that_restarts_alone_knows_its_rights(mesh):
    a = shared.start(mesh, "a")
    mesh.wait_ready(a)
    shared.push(mesh, a, "role * send_to_handler:mine/**\n")
    before = shared.pull(mesh, a)
    check(os.stat(shared.stored(mesh, "a")).st_mode & 0o777 == 0o600, "only its owner reads it")
    a.kill()
    again = shared.start(mesh, "a")
    mesh.wait_ready(again)
    check(shared.may_send(mesh, again, "mine/x"), "what was given holds")
    check(not shared.may_send(mesh, again, "other"), "and no more")
    check(shared.pull(mesh, again) == before, "it is the same version")


def a_file_that_was_removed_is_written_at_the_end(mesh):
    """Else a user who is shut out would be back."""
    a = shared.start(mesh, "a")
    mesh.wait_ready(a)
    shared.push(mesh, a, "role * send_to_handler:mine/**\n")
    for _ in range(2):  # the second node has read the file, and written none
        os.remove(shared.stored(mesh, "a"))
        a.signal(signal.SIGTERM)
        a.wait_exit()
        a = shared.start(mesh, "a")
        mesh.wait_ready(a)
        check(not shared.may_send(mesh, a, "other"), "the rights are as they were")


def a_file_that_was_removed_is_written_before_a_crash(mesh):
    mesh.wait_ready(a := shared.start(mesh, "a"))
    shared.push(mesh, a, "role * send_to_handler:mine/**\n")
    for _ in range(2):  # the second node has read the file, and written none
        os.remove(shared.stored(mesh, "a"))
        wait_until(lambda: os.path.exists(shared.stored(mesh, "a")), "the file is written again")
        a.kill()
        mesh.wait_ready(a := shared.start(mesh, "a"))
        check(not shared.may_send(mesh, a, "other"), "the rights are as they were")


def refused(mesh, path, says):
    """A check and a start refuse the file with the same words, and leave it as it is."""
    with open(path, "rb") as file:
        before = file.read()
    said = []
    for words in (["--check-config"], []):
        tool = mesh.run("weftd", [WEFTD, "--port", "0", *shared.words(mesh, "a"), *words])
        check(tool.wait_exit() == 2, f"exit 2: {tool.log()}")
        said.append(tool.log())
    check(said[0] == said[1] and path in said[0] and says in said[0], f"{says}: {said}")
    with open(path, "rb") as file:
        check(file.read() == before, "nothing is lost")


def a_bad_file_stops_the_start_and_is_replaced_by_the_meshs(mesh):
    path = shared.stored(mesh, "a")
    a = shared.start(mesh, "a")
    b = shared.start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)
    shared.push(mesh, a, "role * send_to_handler:mine/**\n")
    a.kill()
    with open(path, "rb") as file:
        good = file.read()

    def write(content):
        with open(path, "wb") as file:
            file.write(content)

    os.chmod(path, 0o640)
    refused(mesh, path, "chmod 600")
    os.chmod(path, 0o600)
    write(good[:-20])
    refused(mesh, path, "damaged or truncated")
    write(good.replace(b"mine", b"mane"))
    refused(mesh, path, "damaged or truncated")
    write(good.replace(b"WEFTSHD1", b"WEFTSHD2"))
    refused(mesh, path, "later version")
    write(b'{"name": "a"}\n')
    refused(mesh, path, "its own path")
    os.rename(path, path + ".bad")
    again = shared.start(mesh, "a", seeds=[b])
    mesh.wait_ready(again)
    check(shared.may_send(mesh, again, "mine/x") and not shared.may_send(mesh, again, "other"),
          "it has the mesh's before it opens a session")
    wait_until(lambda: os.path.exists(path), "it keeps that")


def a_file_needs_keys_beyond_loopback(mesh):
    tool = mesh.run("weftd", [WEFTD, *shared.words(mesh, "a"), "--host", "0.0.0.0", "--insecure",
                              "--set", "auth.chain=anonymous", "--check-config"])
    check(tool.wait_exit() == 2 and "shared.file requires CURVE keys" in tool.log(), tool.log())


def a_full_disk_changes_nothing_of_what_holds(mesh):
    """The disk is a small one that the node alone sees: /proc/PID/root leads there."""
    need("namespaces")
    place = os.path.join(mesh.folder, "disk")
    os.mkdir(place)
    path = os.path.join(place, "a.shared")
    node = mesh.spawn("a", *shared.OPEN, "--set", f"shared.file={path}")
    node.kill()
    script = 'mount -t tmpfs -o size=64k none "$0" && exec "$@"'
    node = mesh.run("a", ["unshare", "-rm", "sh", "-c", script, place, *node.words])
    node.wait_log(r" ready\b")
    node.clients = node.wait_log(r" listening clients=(\S+)").group(1)
    inside = f"/proc/{node.pid}/root{place}"
    filler = os.path.join(inside, "filler")
    shared.push(mesh, node, "role * send_to_handler:first\n")
    with open(filler, "wb", buffering=0) as file:
        try:
            while True:
                file.write(b"x" * 4096)
        except OSError:
            pass  # it is full
    said = shared.push(mesh, node, "role * send_to_handler:second\n", code=4)
    check("disk" in said, f"it says so: {said}")
    node.wait_log(r" error shared-not-kept why=.No space left on device. version=2-")
    check(shared.may_send(mesh, node, "second") and not shared.may_send(mesh, node, "first"),
          "the new version holds")
    with open(os.path.join(inside, "a.shared"), "rb") as file:
        check(b"first" in file.read(), "the old file is whole")
    os.remove(filler)

    def is_kept():
        with open(os.path.join(inside, "a.shared"), "rb") as file:
            return b"second" in file.read()

    wait_until(is_kept, "it is written again within a minute", 90)


run_tests([a_node_that_restarts_alone_knows_its_rights,
           a_file_that_was_removed_is_written_at_the_end,
           a_file_that_was_removed_is_written_before_a_crash,
           a_bad_file_stops_the_start_and_is_replaced_by_the_meshs,
           a_file_needs_keys_beyond_loopback, a_full_disk_changes_nothing_of_what_holds])
