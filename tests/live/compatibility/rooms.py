"""Rooms in a cluster with nodes of the latest release."""

import asyncio
import signal

from _mesh import check, wait_until
from _releases import run_with_release, start, start_mesh
from _rooms import stays_unheard

ROOM = "chat/7"
OPEN = ("--set", "auth.chain=allow", "--set", 'permissions={"*":["*"]}')


def users(mesh, node):
    shown = mesh.json(node, "room", "users", ROOM, code=None)  # 3 if nobody is there
    return sorted(row["principal"] for row in shown["users"])


def old_nodes_pass_on_who_is_there(mesh, release):
    """Also to a node that asks them first, whole."""
    new, old, other = start_mesh(mesh, release, ("new", "old", "new"), *OPEN)
    for node, name in ((new, "ada"), (other, "bob")):
        mesh.ctl_stream(node, f"--user={name}", "room", "enter", ROOM, "here")
    for node in (new, other):
        wait_until(lambda n=node: users(mesh, n) == ["ada", "bob"], "both nodes show both")
    joiner = start(mesh, release, "new", "d", *OPEN, seeds=[old])
    mesh.wait_agreed(new, old, other, joiner)
    wait_until(lambda: users(mesh, joiner) == ["ada", "bob"], "a new node knows them")


def nobody_leaves_while_the_old_nodes_are_upgraded(mesh, release):
    nodes = start_mesh(mesh, release, ("new", "old", "old"), *OPEN)

    def upgrade():
        for at in (1, 2):
            nodes[at].signal(signal.SIGTERM)
            check(nodes[at].wait_exit() == 0, "the old node stops in good order")
            nodes[at] = start(mesh, release, "new", nodes[at].node_name, *OPEN, seeds=nodes[:1])
            mesh.wait_agreed(*nodes)
            wait_until(lambda at=at: users(mesh, nodes[at]) == ["ada", "bob"], "it knows them")

    asyncio.run(stays_unheard(nodes[0].clients, upgrade))


def users_of_old_and_new_nodes_share_a_room(mesh, release):
    new, old = start_mesh(mesh, release, ("new", "old"), *OPEN)
    ada = mesh.ctl_stream(old, "--user=ada", "room", "enter", ROOM, "here")
    mesh.ctl_stream(new, "--user=bob", "room", "enter", ROOM, "here", programs=release.programs)
    for node in (new, old):
        wait_until(lambda n=node: users(mesh, n) == ["ada", "bob"], "both nodes show both")
    ada.signal(signal.SIGTERM)
    wait_until(lambda: users(mesh, new) == ["bob"], "the new node sees who leaves the old one")


if __name__ == "__main__":
    run_with_release([old_nodes_pass_on_who_is_there,
                      nobody_leaves_while_the_old_nodes_are_upgraded,
                      users_of_old_and_new_nodes_share_a_room])
