"""Commands to durable and resumable sessions in a cluster with a node of the latest release."""

import _mqtt
from _controlled import NAMED, eventually, is_done, listing, wait_count, with_clients
from _mesh import check
from _python import LIMIT_S, weft
from _releases import run_with_release


@with_clients
async def commands_work_in_both_directions(mesh, connect, release):
    old = _mqtt.start(mesh, "old", programs=release.programs)
    nodes = [old, *(_mqtt.start(mesh, name, seeds=[old]) for name in "ab")]
    mesh.wait_agreed(*nodes)
    controllers = [await connect(node) for node in nodes]
    for node in nodes:
        for number in range(8):  # in many buckets, so that each node is a replica
            _mqtt.connect(node, f"{node.node_name}-{number}", persistent=True).disconnect()
    ids = [row.id for row in (await listing(controllers[0], "all")).rows]
    for number, controller in enumerate(controllers):
        await eventually(lambda: is_done(controller.set_properties(NAMED, {f"f{number}": "x"})),
                         "a command by filter is complete")
        repeated = await controller.set_conflated(
            weft.Matching(NAMED.filter, until_complete=True), False, timeout=LIMIT_S)
        check(repeated.applied == 24, f"a repeated command has one verdict: {repeated}")
        for each in ids:
            await is_done(controller.set_properties(each, {f"i{number}": "x"}))
    tagged = " and ".join(f"has {how}{number}" for how in "fi" for number in range(3))
    await wait_count(controllers[0], tagged, 24)

    devices = [_mqtt.resume(nodes[2], f"a-{number}") for number in range(8)]
    await wait_count(controllers[0], f"{tagged} and $ServerName is 'b'", 16)
    devices.append(_mqtt.resume(old, "b-0"))  # it accepts a record with overrides
    await eventually(lambda: is_done(controllers[1].close_sessions(NAMED)), "the close is complete")
    await wait_count(controllers[0], "has $Name", 0)
    mesh.wait_agreed(*nodes)  # the old node's directory has the tombstones too
    for counters in map(mesh.counters, nodes):
        check(counters["log_rejected"] + counters["peer_strikes"] == 0, "nothing was rejected")


run_with_release([commands_work_in_both_directions])
