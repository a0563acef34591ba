"""The shared configuration in a cluster with a node of the latest release, which takes part if it
has a `shared.file`."""

import _shared as shared
from _mesh import check
from _releases import run_with_release, start


def a_push_names_an_old_node_without_a_file(mesh, release):
    old = start(mesh, release, "old", "old")
    new = [shared.start(mesh, "b", seeds=[old])]
    new.append(shared.start(mesh, "c", seeds=new))
    mesh.wait_agreed(old, *new)
    said = shared.push(mesh, new[0], "role * send_to_handler:x\n", code=4)
    check("in force on 2 of 3 nodes; missing: old" in said, said)
    shared.wait_rights(mesh, new, {"x": True, "y": False})
    check(shared.may_send(mesh, old, "y"), "its own files decide there")
    check("VERSION_MISMATCH" in mesh.ctl(old, "config", "pull", code=1)[1], "it can't be asked")
    mesh.ctl(old, "topic", "set", "t", "1")
    check(mesh.ctl(old, "topic", "get", "t")[0].strip().endswith("1"), "topics go through all")
    for node in (old, *new):
        check(" struck " not in node.log(), f"{node.name} takes nothing for an attack")
        check(mesh.counters(node)["peer_strikes"] == 0, "nor counts it")
    old.kill()
    upgraded = shared.start(mesh, "old", seeds=new)
    mesh.wait_ready(upgraded)
    check(not shared.may_send(mesh, upgraded, "y"), "a new one in its place has the configuration")


KEY = "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE="


def an_old_node_applies_and_stores_a_push(mesh, release):
    words = shared.words(mesh, "old")
    old = start(mesh, release, "old", "old", *words)
    new = shared.start(mesh, "b", seeds=[old])
    mesh.wait_agreed(old, new)
    said = shared.push(mesh, new, f"#+ jwt k1 {KEY}\n#+ keep chat/** last=10\n"
                       "role * send_to_handler:x send_to_handler:$Principal/x\n")
    check("in force on 2 nodes" in said, said)
    old.kill()
    old = start(mesh, release, "old", "old", *words, seeds=[new])
    mesh.wait_ready(old)
    for path, is_allowed in (("x", True), ("ada/x", False), ("y", False)):
        check(shared.may_send(mesh, old, path) == is_allowed, f"{path} at the old node")


run_with_release([a_push_names_an_old_node_without_a_file, an_old_node_applies_and_stores_a_push])
