"""The shared configuration in a mesh with nodes of earlier releases: they work on, a push names
them, and permissions with variables never grant more there."""

import json
import os
import signal

import _shared as shared
from _mesh import check, wait_until
from _releases import for_releases, run_with_releases, start


def a_push_names_old_nodes(mesh, release):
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


@for_releases(since="0.2.0")
def new_lines_harm_no_old_node(mesh, release):
    """It takes the text, reads what it knows, and starts with it again. $Principal gives nobody
    anything there."""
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


VARIABLE = "role * send_to_handler:x send_to_handler:teams/*{claim.team}\n"


@for_releases(before="0.3.0")
def variables_are_not_pushed_past_a_node_that_would_keep_broader_permissions(mesh, release):
    words = shared.words(mesh, "old") if release.is_at_least("0.2.0") else []
    old = start(mesh, release, "old", "old", *words)
    new = shared.start(mesh, "b", seeds=[old])
    mesh.wait_agreed(old, new)
    said = shared.push(mesh, new, VARIABLE, code=None)
    check(f"node old runs version {release.version}" in said, said)
    check(not shared.may_send(mesh, new, "x"), "nothing was applied")


@for_releases(since="0.3.0", before="0.4.0")
def an_old_node_drops_entries_with_variables(mesh, release):
    old = start(mesh, release, "old", "old", *shared.words(mesh, "old"))
    new = shared.start(mesh, "b", seeds=[old])
    mesh.wait_agreed(old, new)
    shared.push(mesh, new, "role * send_to_handler:teams/**\n")
    shared.wait_rights(mesh, [old], {"teams/acme": True})
    shared.push(mesh, new, VARIABLE)
    shared.wait_rights(mesh, [old, new], {"x": True, "teams/acme": False})


def login_words(mesh, name, *member):
    """Anonymous clients may do everything, and the handler `corp` admits members."""
    path = os.path.join(mesh.folder, name + ".json")
    with open(path, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:corp"], "anonymous_roles": ["ops"],
                            "grace": "10m"},
                   "permissions": {"ops": ["*"], "member": ["read:news", *member]}}, file)
    return ["-c", path]


@for_releases(since="0.3.0", before="0.4.0")
def claims_give_nothing_at_an_old_node_and_return_with_a_renewal(mesh, release):
    with_claims = login_words(mesh, "new", "read:teams/*{claim.team}")
    a = mesh.start("a", *with_claims)
    old = start(mesh, release, "old", "old", *login_words(mesh, "old"), seeds=[a])
    mesh.wait_agreed(a, old)
    # An old node does not hold a login for a handler that is moving, so it has one of its own.
    for node in (a, old):
        mesh.ctl_stream(node, "handler", "auth", "corp", "--allow", "--role", "member", "--claim",
                        "team=acme", "--lasts", "2s")
    secret = os.path.join(mesh.folder, "secret")
    with open(os.open(secret, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write("x\n")
    ada = mesh.ctl_stream(a, "--user", "ada", "--password-file", secret, "topic", "sub", "**")

    def receives(node, path, value):
        mesh.ctl(node, "topic", "set", path, value)
        wait_until(lambda: value in ada.out(), f"ada receives {value}: {ada.out()}")

    def moves(origin, target):
        origin.signal(signal.SIGTERM)
        origin.wait_exit()
        wait_until(lambda: f'"{target.node_name}"' in mesh.ctl(
            target, "-o", "json", "session", "get", ada.session, code=None)[0], "ada has moved")

    receives(a, "teams/acme", "before")
    moves(a, old)
    mesh.ctl(old, "topic", "set", "teams/acme", "withheld")
    receives(old, "news", "marker")
    check("withheld" not in ada.out(), ada.out())
    c = mesh.start("c", *with_claims, seeds=[old])
    mesh.wait_agreed(old, c)
    # A released node that stops omits the records that a new member has not received yet.
    wait_until(lambda: mesh.counters(old)["copies_due"] == 0, "ada has a replica at c")
    moves(old, c)
    receives(c, "teams/acme", "after")


run_with_releases([a_push_names_old_nodes, new_lines_harm_no_old_node,
                   variables_are_not_pushed_past_a_node_that_would_keep_broader_permissions,
                   an_old_node_drops_entries_with_variables,
                   claims_give_nothing_at_an_old_node_and_return_with_a_renewal])
