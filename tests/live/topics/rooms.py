"""Who is in a room, on real nodes: who comes back from a killed, stopped or upgraded node was never
away for the others, and who does not has left once, when the time to come back is over."""

import asyncio
import signal

from _mesh import check, run_tests
from _python import until, weft
from _rooms import ROOM, Watcher, stays_unheard

ALLOW = ("--set", "auth.chain=allow", "--set", 'permissions={"*":["*"]}')
DRAIN = ("--set", "drain.limit=25s")


async def ends_unheard(mesh, nodes, end):
    """Ada and Bob are at a node that ends. She comes back at another one, he never does."""
    here, there = nodes[1], nodes[0]
    bob = mesh.ctl_stream(here, "--user=bob", "room", "enter", ROOM, "gone")
    async with Watcher(there.clients) as watcher, \
            weft.Client(here.clients, principal="ada", silence=2) as ada, \
            ada.room(ROOM, {"n": 1}) as stay:
        await until(lambda: len(watcher.users) == 2, f"both are there: {watcher.heard}")
        watcher.heard.clear()
        bob.kill()
        await asyncio.to_thread(end, here)
        await until(lambda: ada.node != here.node_name, "she is at another node")
        await watcher.hears("left bob")
        await stay.update({"n": 2})
        await watcher.hears("updated ada")
        check(watcher.heard == ["left bob", "updated ada"], f"nothing else: {watcher.heard}")
        for node in nodes[::2]:
            async with weft.Client(node.clients, principal="asker") as asker:
                users = await asker.room(ROOM).users()
                check([(user.principal, user.data) for user in users] == [("ada", {"n": 2})],
                      f"{node.node_name} knows it, too: {users}")


def a_killed_node_takes_nobody_away(mesh):
    nodes = mesh.trio(*ALLOW)
    asyncio.run(ends_unheard(mesh, nodes, lambda node: node.kill()))


def a_node_that_drains_takes_nobody_away(mesh):
    def stop(node):
        node.signal(signal.SIGTERM)
        check(node.wait_exit() == 0, "the node stops in good order")

    # Bob must leave because his grace period ends, and not because his moved session expires.
    nodes = mesh.trio(*ALLOW, *DRAIN, "--set", "sessions.reconnect=10m")
    asyncio.run(ends_unheard(mesh, nodes, stop))


def nobody_leaves_while_all_nodes_are_replaced(mesh):
    """One after the other, as in an upgrade. The watcher has to move, too."""
    nodes = list(mesh.trio(*ALLOW, *DRAIN))
    servers = ",".join(node.clients for node in nodes)

    def replace_all():
        for at, node in enumerate(nodes):
            node.signal(signal.SIGTERM)
            check(node.wait_exit() == 0, "the node stops in good order")
            nodes[at] = mesh.start(node.node_name, *ALLOW, *DRAIN, seeds=[nodes[at - 1]])
            mesh.wait_agreed(*nodes)

    asyncio.run(stays_unheard(servers, replace_all))


def a_node_that_stands_still_takes_nobody_away(mesh):
    """Its clients go to others, and it still has their old sessions when it goes on."""
    nodes = mesh.trio(*ALLOW)

    async def run():
        here, there = nodes[1], nodes[0]
        async with Watcher(there.clients) as watcher, \
                weft.Client(here.clients, principal="ada", silence=2) as ada, \
                ada.room(ROOM, {"n": 1}) as stay:
            await watcher.hears("entered ada")
            here.signal(signal.SIGSTOP)
            await until(lambda: ada.node != here.node_name, "she is at another node")
            here.signal(signal.SIGCONT)
            await asyncio.to_thread(mesh.wait_agreed, *nodes)
            await stay.update({"n": 2})
            await watcher.hears("updated ada")
            check(watcher.heard == ["list ", "entered ada", "updated ada"], f"{watcher.heard}")

    asyncio.run(run())


def the_only_node_starts_again_and_nobody_was_away(mesh):
    """The node knows of nobody then. Its watchers wait for those whom they knew."""
    async def run():
        node = mesh.start("a", *ALLOW)
        bob = mesh.ctl_stream(node, "--user=bob", "room", "enter", ROOM)
        async with Watcher(node.clients) as watcher, \
                weft.Client(node.clients, principal="ada") as ada, ada.room(ROOM, 1) as stay:
            await until(lambda: len(watcher.users) == 2, f"both are there: {watcher.heard}")
            watcher.heard.clear()
            bob.kill()
            node.kill()
            await asyncio.to_thread(mesh.start, "a", *ALLOW, port=node.port("clients"))
            await watcher.hears("left bob")
            await stay.update(2)
            await watcher.hears("updated ada")
            check(watcher.heard == ["left bob", "updated ada"], f"nothing else: {watcher.heard}")

    asyncio.run(run())


def a_watcher_whose_node_is_killed_hears_the_differences(mesh):
    nodes = mesh.trio(*ALLOW)

    async def run():
        here, there = nodes[1], nodes[0]
        async with Watcher(here.clients) as watcher, \
                weft.Client(there.clients, principal="ada") as ada, ada.room(ROOM, 1), \
                weft.Client(there.clients, principal="bob") as bob:
            stay = bob.room(ROOM)
            await stay.enter()
            await until(lambda: len(watcher.users) == 2, f"both are there: {watcher.heard}")
            watcher.heard.clear()
            here.kill()
            await stay.leave()
            async with weft.Client(there.clients, principal="eve") as eve, eve.room(ROOM):
                await watcher.hears("entered eve")
                await watcher.hears("left bob")
                check(sorted(watcher.heard) == ["entered eve", "left bob"], f"{watcher.heard}")

    asyncio.run(run())


def nodes_without_the_room_for_everyone_are_named(mesh):
    def status():
        return mesh.ctl(nodes[0], "cluster", "status")[0].splitlines()[-1]

    nodes = [mesh.start("b", "--set", "rooms.everyone=online")]
    mesh.wait_agreed(*nodes)
    check("rooms.everyone" not in status(), status())
    for name, room in (("a", ""), ("c", "online"), ("d", "here")):
        nodes.append(mesh.start(name, "--set", f"rooms.everyone={room}", seeds=nodes[:1]))
    mesh.wait_agreed(*nodes)
    check(status().endswith("; other rooms.everyone: a, d"), status())


if __name__ == "__main__":
    run_tests([a_killed_node_takes_nobody_away, a_node_that_drains_takes_nobody_away,
               nobody_leaves_while_all_nodes_are_replaced,
               a_node_that_stands_still_takes_nobody_away,
               the_only_node_starts_again_and_nobody_was_away,
               a_watcher_whose_node_is_killed_hears_the_differences,
               nodes_without_the_room_for_everyone_are_named])
