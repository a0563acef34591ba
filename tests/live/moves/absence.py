"""What a controller changes while a client is between two nodes reaches it, in every library."""

import asyncio
import itertools

from _agents import Agent, Remote
from _mesh import Mesh, check
from _python import until, weft
from _world import PORTS, World


def paths(remote, event):
    return [words[0] for words in remote.events[event]]


async def open_client(world, agent, kind, name, has_own):
    remote = Remote(agent)
    await remote.do("open", f"ws://{world.host(250)}:{PORTS['web']}", kind,
                    *((name, 600) if kind == "durable" else ("-", 0)), "-")
    await until(lambda: remote.events["open"], f"{name} connects")
    remote.name, remote.has_own = name, has_own
    if has_own:
        await remote.do("subscribe", "own")
    await world.controller.subscribe_sessions(
        weft.SessionId.parse(remote.events["open"][0][1]), "pushed/+")
    await until(lambda: len(remote.events["value"]) == 2 + has_own, f"{name} has the values")
    return remote


async def move(world, remotes, node, *changes):
    moves = len(remotes[0].events["open"])
    world.backends = []
    for balancer in world.balancers:
        balancer.cut()
    for change in changes:
        await change
    world.backends = [node]
    await until(lambda: all(len(each.events["open"]) > moves for each in remotes), "all return")


async def receive(write, remotes, path, value):
    await write(path, value)
    await until(lambda: all([path, value, "1"] in each.events["value"] for each in remotes),
                f"all receive {path}={value}")


async def run(world):
    await world.start()
    controller = world.controller
    for path in ("own", "pushed/kept", "pushed/gone"):
        await controller.set(path, "1")
    agents = {library: await Agent().start(library) for library in ("c", "javascript", "python")}
    remotes = [await open_client(world, agents[library], kind, f"{library}-{kind}-{own}", own)
               for library, kind, own in itertools.product(agents, ("unnamed", "durable"), (0, 1))]
    owners = [each for each in remotes if each.has_own]

    await move(world, remotes, world.nodes[1], controller.remove("pushed/gone"),
               controller.unsubscribe_sessions(weft.Matching("hasRoles ['worker']"), "own"))
    for each in remotes:
        await until(lambda: each.events["removed"], f"{each.name} receives the removal")
    for each in owners:
        await until(lambda: each.events["failed"], f"{each.name} learns of the unsubscription")
        check(each.events["failed"].pop()[:2] == ["subscription", "own"], "it names the selector")
        row = await controller.get_session(weft.SessionId.parse(each.events["open"][0][1]),
                                           subscriptions=9)
        check(row.subscriptions == ("pushed/+",), f"{each.name} stays unsubscribed: {row}")
        await each.do("subscribe", "own")

    await receive(controller.publish, remotes, "pushed/chat", "1")
    await move(world, remotes, world.nodes[0], controller.publish("pushed/chat", "2"))
    await receive(controller.set, owners, "own", "2")  # the program's new subscription is restored
    await receive(controller.set, remotes, "pushed/kept", "2")
    await receive(controller.publish, remotes, "pushed/chat", "3")
    for each in remotes:
        check(["pushed/chat", "2", "1"] in each.events["value"] or
              "pushed/chat" in paths(each, "resync"), f"{each.name} learns of the gap")
        check(paths(each, "removed") == ["pushed/gone"] and not each.events["failed"],
              f"{each.name} has lost nothing else: {each.events}")
    for agent in agents.values():
        await agent.stop()
    await world.stop()


with Mesh() as mesh:
    asyncio.run(run(World(mesh, 0, 3)))
