"""A starting node finds its cluster before it serves, and remembers its peers in the state file."""

import os
import re
import signal

from _http import OPEN, Api
from _mesh import check, run_tests, wait_until
from _web import start


def disk(mesh, name, key="topics.file"):
    return ["--set", f"{key}={os.path.join(mesh.folder, name)}"]


def state_path(mesh, name):
    return os.path.join(mesh.folder, name + ".state")


def state(mesh, name):
    with open(state_path(mesh, name), "rb") as file:
        return file.read()


def wait_remembered(mesh, name, *peers):
    wait_until(lambda: all(peer.gossip.encode() in state(mesh, name) for peer in peers),
               f"the state file of {name} lists its peers")


def lineage(mesh, name):
    """Returns the number that follows the peers in the state file, before the checksum."""
    return re.search(rb"\d*\Z", state(mesh, name)[:-8]).group()


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, f"{node.name} stops cleanly")


def before_ready(node):
    return node.wait_log(r"(?s)(.*?) ready\b").group(1)


def a_client_of_the_first_start_is_served(mesh):
    a = start(mesh, "a", *OPEN)
    Api(a).ok("set", path="tea", value=1)
    check(" alone " in before_ready(a), "the node serves alone")


def the_first_node_rejoins_before_it_serves(mesh):
    """The others are frozen until it would have stopped listening without its state file."""
    a = start(mesh, "a", *OPEN, *disk(mesh, "a"))
    b = start(mesh, "b", *OPEN, seeds=[a])
    mesh.wait_agreed(a, b)
    wait_remembered(mesh, "a", b)
    for end, text in ((stop, "term"), (lambda node: node.kill(), "kill")):
        end(a)
        wait_until(lambda: Api(b)("set", path=text, value="b")[0] == 200, "b writes alone")
        b.signal(signal.SIGSTOP)
        a = start(mesh, "a", *OPEN, *disk(mesh, "a"), port=a.port("clients"))
        Api(a).fails(503, "NOT_READY", "set", path=text, value="a", ifAbsent=True)
        b.signal(signal.SIGCONT)
        check(" joined " in before_ready(a), "a has joined before it is ready")
        Api(a).fails(409, "UNSATISFIED_CONSTRAINT", "set", path=text, value="a", ifAbsent=True)


def a_node_whose_seed_is_down_joins_a_remembered_peer(mesh):
    a = mesh.start("a")
    words = disk(mesh, "b", "shared.file")
    b = mesh.start("b", *words, seeds=[a])
    c = mesh.start("c", "--set", "gossip.redial_ms=60000", seeds=[a])  # it does not call b
    mesh.wait_agreed(a, b, c)
    stop(a)
    stop(b)
    check(os.stat(state_path(mesh, "b")).st_mode & 0o777 == 0o600, "only its owner reads it")
    b = mesh.start("b", *words, seeds=[a], port=b.port("clients"))
    check(f" joined via={c.gossip} " in before_ready(b), "b has joined c before it is ready")
    stop(b)
    b = mesh.start("b", *words, port=b.port("clients"))
    check(" alone " in before_ready(b), "with other seeds, b ignores its former peers")
    check(c.gossip.encode() not in state(mesh, "b"), "and forgets them")


def a_member_rejoins_after_the_others_have_restarted_with_other_seeds(mesh):
    a = mesh.start("a")
    b = mesh.start("b", *disk(mesh, "b"), seeds=[a])
    c = mesh.start("c", *disk(mesh, "c"), seeds=[a])
    mesh.wait_agreed(a, b, c)
    wait_until(lambda: lineage(mesh, "b") == lineage(mesh, "c") != b"",
               "gossip has given the new cluster one lineage")
    for node in (c, b, a):
        stop(node)
    b = mesh.start("b", *disk(mesh, "b"), port=b.port("clients"))
    d = mesh.start("d", seeds=[b])
    mesh.wait_agreed(b, d)
    c = mesh.start("c", *disk(mesh, "c"), seeds=[a], port=c.port("clients"))
    check(f" joined via={b.gossip} " in before_ready(c), "c has joined b before it is ready")


def a_remembered_peer_of_another_cluster_is_forgotten(mesh):
    a = mesh.start("a", *disk(mesh, "a"))
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    stop(b)
    stop(a)
    wait_remembered(mesh, "a", b)
    mesh.wait_ready(mesh.start("x", "--set", "cluster=other", port=b.port("clients")))
    a = mesh.start("a", *disk(mesh, "a"), port=a.port("clients"))
    check(" refused " in before_ready(a), "the refusal is logged, and the node serves")
    wait_until(lambda: b.gossip.encode() not in state(mesh, "a"), "the address is forgotten")


def a_bad_state_file_does_not_prevent_the_start(mesh):
    def run_with(content):
        with open(state_path(mesh, "a"), "wb") as file:
            file.write(content)
        node = mesh.start("a", *disk(mesh, "a"))
        warned = re.search(r" warn state-file .*", before_ready(node))
        stop(node)
        return warned and warned.group()

    check("replaced" in run_with(b"WEFTSTA1" + bytes(40)), "a damaged file is reported")
    check(not run_with(state(mesh, "a")), "and replaced by a valid one")
    check("not a state file" in run_with(b"my notes\n"), "a foreign file is reported")
    check(state(mesh, "a") == b"my notes\n", "and left alone")


if __name__ == "__main__":
    run_tests([a_client_of_the_first_start_is_served,
               the_first_node_rejoins_before_it_serves,
               a_node_whose_seed_is_down_joins_a_remembered_peer,
               a_member_rejoins_after_the_others_have_restarted_with_other_seeds,
               a_remembered_peer_of_another_cluster_is_forgotten,
               a_bad_state_file_does_not_prevent_the_start])
