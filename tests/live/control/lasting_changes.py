"""A controller's changes last as long as the session, and a client learns that it was closed."""

import asyncio
import signal

import _mqtt
import _partitions
from _controlled import OPEN, WRITERS, eventually, is_done, listing, wait_count, with_clients
from _mesh import check, run_tests
from _mqtt_nodes import mqtt_cluster, return_to
from _python import until, weft
from _command_soak import Device


async def quarantine(controller, session):
    for call in (lambda: controller.change_roles(session, remove=["writer"], add=["suspect"]),
                 lambda: controller.set_properties(session, {"state": "held", "tier": None}),
                 lambda: controller.set_conflated(session, False)):
        await eventually(lambda: is_done(call()), "the command succeeds")


async def check_quarantined(controller, session, when):
    rows = (await listing(controller, f"$SessionId is '{session}'", keys="$Roles,*U")).rows
    check(rows and all(row.properties == {"$Roles": '"suspect"', "state": "held"} and
                       not row.is_conflated for row in rows), f"after {when}: {rows}")


@with_clients
async def through_a_drain_and_a_crash(mesh, connect):
    nodes = a, b, c = mqtt_cluster(mesh, 3, *WRITERS, "drain.limit=10s",
                                   "auth.client_properties=tier,state")
    users = [await connect(a, properties={"tier": "gold", "state": "free"}, **kind)
             for kind in ({}, {"name": "app", "expiry": 600})]
    sessions = [user.session for user in users]
    controller = await connect(c)
    for session in sessions:
        await quarantine(controller, session)
    await asyncio.to_thread(nodes.drain, a)
    await until(lambda: all(user.is_open and user.node != "a" for user in users), "they move")
    for session in sessions:
        await check_quarantined(controller, session, "a drain")

    late = await connect(b, properties={"tier": "gold"})
    sessions.append(late.session)
    nodes.wait_replicated(b, c)
    await quarantine(controller, late.session)
    b.kill()  # at once, because a result means that the replica has the change
    await wait_count(controller, "has state and $ServerName is 'c'", 3)
    for session in sessions:
        await check_quarantined(controller, session, "a crash")


@with_clients
async def through_the_sessions_file_and_a_login_with_fewer_roles(mesh, connect):
    nodes = mqtt_cluster(mesh, 1, OPEN, "auth.anonymous_roles=writer,reader,guest", has_files=True)
    controller = await connect(nodes[0])
    _mqtt.connect(nodes[0], "pump", persistent=True).disconnect()
    session = (await listing(controller)).rows[0].id
    await quarantine(controller, session)
    await controller.change_roles(session, remove=["reader"])
    await controller.change_roles(session, add=["reader"])  # which only undoes the removal
    await controller.close()
    nodes[0].signal(signal.SIGTERM)
    nodes[0].wait_exit()
    nodes.restart(nodes[0], settings=WRITERS)
    return_to(nodes[0], "pump")
    await check_quarantined(await connect(nodes[0]), session, "a restart")


@with_clients
async def a_reconnecting_client_learns_of_its_close(mesh, connect):
    a, b = mqtt_cluster(mesh, 2)
    controller = await connect(b)
    for kind, node in (("resumable", a), ("resumable", b), ("durable", a), ("durable", b)):
        device, stranger = Device(kind, f"app-{node.node_name}"), Device(kind, "stranger")
        check(await device.connect(a), "it connects")
        device.hang_up()
        await controller.close_sessions(device.answer["session"], "trial ended")
        stranger.resumption = {**device.resumption, "token": bytes(32)}
        await stranger.connect(node)
        check("reason" not in stranger.answer, f"no other client learns it: {stranger.answer}")
        await device.connect(node)
        check(device.answer == {"code": weft.Code.NO_SUCH_SESSION, "text": "trial ended",
                                "reason": weft.Reason.CLOSED_BY_CONTROLLER}, f"{device.answer}")
        check(await device.connect(node), "a close is not a ban")


_partitions.enter_own_network()
run_tests([through_a_drain_and_a_crash, through_the_sessions_file_and_a_login_with_fewer_roles,
           a_reconnecting_client_learns_of_its_close])
