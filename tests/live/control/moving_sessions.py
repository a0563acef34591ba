"""A command reaches a session that moves, awaits adoption or is on a paused node, or else its
result shows that it did not."""

import asyncio
import signal

import _mqtt
import _partitions
from _controlled import (NAMED, begin_login, eventually, is_done, leave_offline, listing,
                         wait_count, with_clients)
from _mesh import check, run_tests
from _mqtt_nodes import mqtt_cluster
from _python import until, weft


@with_clients
async def commands_follow_a_resuming_session(mesh, connect):
    a, b, c = mqtt_cluster(mesh, 3)
    controllers = [await connect(node) for node in (a, b, c)]
    leave_offline(b, 240)
    closed, tagged, devices = set(), set(), []
    for i, row in enumerate((await listing(controllers[0])).rows):
        controller = controllers[i % 3]
        target = row.id if i % 4 < 2 else weft.Matching(f'$SessionId is "{row.id}"')
        devices.append(begin_login(c, row.properties["$Name"]))
        await asyncio.sleep(i % 7 / 2000)  # to meet each stage of the handover
        if i % 2 and await is_done(controller.close_sessions(target)):
            closed.add(row.id)
        elif await is_done(controller.set_properties(target, {"site": "north"})):
            tagged.add(row.id)
    await wait_count(controllers[0], "has $Name and $ServerName is 'b'", 0)
    rows = {row.id: row.properties for row in (await listing(controllers[0], keys="site")).rows}
    check(closed and not closed & set(rows), f"{len(closed & set(rows))} closed sessions exist")
    check(tagged and all(rows[each] for each in tagged & set(rows)), "all tags have lasted")


@with_clients
async def a_complete_close_covers_sessions_in_adoption(mesh, connect):
    nodes = a, b, c = mqtt_cluster(mesh, 3)
    controller = await connect(a)
    leave_offline(b, 4000)
    nodes.wait_replicated()
    last = {}
    await (await connect(c)).listen_sessions(
        lambda event: last.update({event.session: event.event.name}), matching="has $Name")
    await until(lambda: len(last) == 4000, "the listener has all sessions")
    b.kill()
    while not await is_done(controller.close_sessions(NAMED)):
        pass  # without a pause, to get ahead of the adoption
    nodes.wait_replicated(a, c)
    check((await listing(controller)).matched == 0, "no session remains")
    await until(lambda: set(last.values()) <= {"CLOSED", "LEFT"}, "the listener sees each end")


@with_clients
async def a_paused_node_undoes_nothing(mesh, connect):
    nodes = a, b, c = mqtt_cluster(mesh, 3, "sessions.reconnect=10m")
    controller = await connect(a)
    devices = [_mqtt.connect(b, f"{kind}-{i}", persistent=True)
               for kind in ("pump", "fan") for i in range(10)]
    devices.append(_mqtt.connect(b, "without-replica"))
    nodes.wait_replicated()
    mesh.wait_agreed(*nodes)  # the others know the last session only from the directory
    b.signal(signal.SIGSTOP)
    nodes.wait_dead(b)

    async def list_adopted():
        page = await controller.list_sessions("has $Name")
        check(not page.is_complete, "a listing reports the paused node")
        return page.matched == 20

    await eventually(list_adopted, "the sessions with replicas are adopted")
    result = await controller.close_sessions(weft.Matching("$Name matches 'pump.*|without.*'"))
    check(result.applied == 10 and not result.is_complete and result.nodes[-1].node == "b",
          f"the result names the node that has a session out of reach: {result}")
    check(not await is_done(controller.set_conflated(NAMED, False)), "so does the next one")
    mesh.ctl(a, "req", "-f", "has $Name", "ping", code=4)
    for row in (await controller.list_sessions("has $Name")).rows:
        await eventually(lambda: is_done(controller.set_properties(row.id, {"site": "x"})), "a tag")
    b.signal(signal.SIGCONT)
    mesh.wait_agreed(*nodes)
    await wait_count(controller, "has $Name", 11)
    await wait_count(controller, "has site and $ServerName is 'b'", 10)
    mesh.ctl(a, "req", "-f", "has site", "ping")


@with_clients
async def a_crashed_node_leaves_no_doubt(mesh, connect):
    nodes = victim, *others = mqtt_cluster(mesh, 5, "sessions.reconnect=10m")
    device = _mqtt.connect(victim, "without-replica")
    victim.kill()
    device.sock.close()
    nodes.wait_dead(victim)
    # A slow node may learn of the crash before its own connection is refused.
    witness = next(node for node in others if "connections refused" in node.log())
    controller = await connect(witness)
    await eventually(lambda: is_done(controller.close_sessions(NAMED)), "a close is complete")


@with_clients
async def listeners_follow_a_drain(mesh, connect):
    nodes = a, b, c = mqtt_cluster(mesh, 3, "drain.limit=25s", "sessions.reconnect=3s")
    users, views = [], []

    async def listen():
        view = {}
        views.append(view)
        await (await connect(a)).listen_sessions(
            lambda event: view.update({event.session: (event.event.name, event.node)}))

    for _ in range(10):
        users += await asyncio.gather(*(connect(a) for _ in range(20)))
        await listen()
    await asyncio.to_thread(nodes.drain, a)
    await until(lambda: all(view.get(user.session, ("", ""))[1] == user.node != "a"
                            for view in views for user in users),
                "every listener has every session at its new node")
    check(all(view[user.session][0] not in ("GONE", "UNREACHABLE")
              for view in views for user in users), "no connected session counts as lost")


_partitions.enter_own_network()
run_tests([commands_follow_a_resuming_session, a_paused_node_undoes_nothing,
           a_crashed_node_leaves_no_doubt],
          loads=[a_complete_close_covers_sessions_in_adoption, listeners_follow_a_drain])
