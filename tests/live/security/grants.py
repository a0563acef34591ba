"""A revocation on three nodes: it ends delivery to every tab, and holds when the node that accepted
it is killed, when that node returns with an older file, and when all nodes restart."""

import asyncio
import contextlib
import os
import shutil
import signal

from _grants import options, record, wait_for, wait_records, write
from _mesh import check, run_tests, wait_until
from _python import until, weft

PATH = "ch/7"
ENDED = weft.Ended.AUTHORIZATION


def file_of(mesh, name):
    return os.path.join(mesh.folder, f"{name}.topics")


def start(mesh, name, *words, seeds=()):
    return mesh.start(name, *options(mesh), "--expect", "3",
                      "--set", f"topics.file={file_of(mesh, name)}", *words, seeds=seeds)


def start_all(mesh, *words):
    a = start(mesh, "a", *words)
    nodes = [a, *(start(mesh, name, *words, seeds=[a]) for name in "bc")]
    mesh.wait_agreed(*nodes)
    return nodes


def wait_saved(mesh, name, text):
    def is_saved():
        with open(file_of(mesh, name), "rb") as file:
            return text.encode() in file.read()
    wait_until(is_saved, f"the file of {name} has {text}")


async def may_read(node, principal):
    async with weft.Client(node.clients, principal=principal) as client:
        try:
            await client.subscribe(PATH, lambda update: None)
        except weft.Error as error:
            check(error.code == weft.Code.ACCESS_DENIED, f"a denial, not {error}")
            return False
        return True


async def check_access(nodes):
    for node in nodes:
        await wait_for(lambda n=node: may_read(n, "bob"), True, f"bob's access at {node.name}")
        check(not await may_read(node, "ada"), f"ada has no access at {node.name}")


async def open_tab(stack, node, principal):
    """Returns the list of values and ends that a new session receives."""
    received = []
    client = await stack.enter_async_context(weft.Client(node.clients, principal=principal))
    await client.subscribe(PATH, lambda update: received.append(update.ended or update.value))
    await client.room(PATH).enter()
    return received


async def revoke_with_tabs(nodes):
    async with contextlib.AsyncExitStack() as stack:
        backend = await stack.enter_async_context(weft.Client(nodes[0].clients))
        publisher = await stack.enter_async_context(weft.Client(nodes[1].clients))
        ada = [await open_tab(stack, node, "ada") for node in nodes]
        bob = [await open_tab(stack, node, "bob") for node in nodes]

        async def in_room():
            return [user.principal for user in await publisher.room(PATH).users()]

        await publisher.publish(PATH, "before")
        await until(lambda: ada + bob == [["before"]] * 6, "every tab receives a message")
        await write(backend, record("ada", 2))
        await publisher.publish(PATH, "after")
        await until(lambda: bob == [["before", "after"]] * 3, "bob misses nothing")
        await until(lambda: all(ENDED in tab for tab in ada), "ada's tabs are notified")
        await wait_for(in_room, ["bob"], "the room")
        check(ada == [["before", ENDED]] * 3, f"ada receives nothing more: {ada}")


def a_revocation_holds(mesh):
    async def run():
        nodes = start_all(mesh)
        async with weft.Client(nodes[0].clients) as backend:
            await write(backend, record("ada", 1, "7"), record("bob", 1, "7", "saved"))
        wait_saved(mesh, "a", "saved")
        shutil.copy(file_of(mesh, "a"), file_of(mesh, "stale"))
        await revoke_with_tabs(nodes)

        nodes[0].kill()
        await check_access(nodes[1:])
        shutil.copy(file_of(mesh, "stale"), file_of(mesh, "a"))
        nodes[0] = start(mesh, "a", seeds=nodes[1:])
        mesh.wait_ready(nodes[0])
        await check_access(nodes[:1])

        for node in nodes:
            node.signal(signal.SIGTERM)
        for node in nodes:
            check(node.wait_exit() == 0, f"{node.name} stops")
        shutil.copy(file_of(mesh, "stale"), file_of(mesh, "a"))
        nodes = start_all(mesh, "--set", "writes.min_members=2")  # grants begin suspended
        await check_access(nodes)
        for node in nodes:
            await wait_records(node, record("ada", 2), record("bob", 1, "7", "saved"))

    asyncio.run(run())


if __name__ == "__main__":
    run_tests([a_revocation_holds])
