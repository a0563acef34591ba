"""Rooms in a mesh with older nodes: those before 0.3.0 pass on who is there, and let nobody in."""

import asyncio
import signal
import struct

from _mesh import check, wait_until
from _movers import Mover, wire
from _releases import for_releases, run_with_releases, start, start_mesh
from _rooms import stays_unheard

ROOM = "chat/7"
OPEN = ("--set", "auth.chain=allow", "--set", 'permissions={"*":["*"]}')
ROOMS, ENTRIES = 5, 65  # kinds of registrations: what clients say, and what nodes write


def users(mesh, node):
    shown = mesh.json(node, "room", "users", ROOM, code=None)  # 3 if nobody is there
    return sorted(row["principal"] for row in shown["users"])


def register(client, kind, path, body=b""):
    """Returns the code of the answer; 0: DONE."""
    client.send(wire.REGISTER, {1: kind, 2: path}, body, correlation=7)
    while True:
        check(client.sock.poll(20000), "an answer")
        frame = client.sock.recv()
        at = 8
        while at < len(frame):
            kind, _, size, bytes_, correlation = struct.unpack_from("<BBHIQ", frame, at)
            fields = frame[at + 16:at + 16 + size]
            at += 16 + size + bytes_
            if correlation == 7 and kind in (wire.DONE, wire.ERROR):
                return 0 if kind == wire.DONE else wire.number(wire.fields_decode(fields), 1)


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


@for_releases(before="0.3.0")
def nobody_poses_as_another(mesh, release):
    """Whatever a client of an old node registers, it is in no room."""
    new, old = start_mesh(mesh, release, ("new", "old"), *OPEN)
    client = Mover("fx")
    client.arrive([old.clients])
    entry = wire.fields_encode({1: ROOM, 2: "ada", 5: 1})
    for kind, path in ((ROOMS, ROOM), (ENTRIES, "\x01\x01"), (ENTRIES, ROOM)):
        check(register(client, kind, path, entry) != 0, f"kind {kind} at {path!r} is refused")
    for kind in (1, 2, 3):
        register(client, kind, "\x01\x01", entry)
    check(users(mesh, new) == [], "nobody is there")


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


@for_releases(since="0.2.0", before="0.3.0")
def who_moves_to_an_old_node_leaves(mesh, release):
    """The session is in the room again when its client enters at a new node."""
    new, old = start_mesh(mesh, release, ("new", "old"), *OPEN)
    client = Mover("fx")
    client.arrive([new.clients])
    check(register(client, ROOMS, ROOM) == 0, "it enters")
    check(len(users(mesh, new)) == 1, "it is there")
    client.arrive([old.clients])
    check(register(client, ROOMS, ROOM) != 0, "an old node has no rooms")
    wait_until(lambda: users(mesh, new) == [], "it has left")
    client.arrive([new.clients])
    check(register(client, ROOMS, ROOM) == 0, "it enters again")
    check(len(users(mesh, new)) == 1, "it is there again")


@for_releases(since="0.3.0")
def users_of_old_and_new_nodes_share_a_room(mesh, release):
    new, old = start_mesh(mesh, release, ("new", "old"), *OPEN)
    ada = mesh.ctl_stream(old, "--user=ada", "room", "enter", ROOM, "here")
    mesh.ctl_stream(new, "--user=bob", "room", "enter", ROOM, "here", programs=release.programs)
    for node in (new, old):
        wait_until(lambda n=node: users(mesh, n) == ["ada", "bob"], "both nodes show both")
    ada.signal(signal.SIGTERM)
    wait_until(lambda: users(mesh, new) == ["bob"], "the new node sees who leaves the old one")


if __name__ == "__main__":
    run_with_releases([old_nodes_pass_on_who_is_there, nobody_poses_as_another,
                       nobody_leaves_while_the_old_nodes_are_upgraded,
                       who_moves_to_an_old_node_leaves, users_of_old_and_new_nodes_share_a_room])
