"""fsync.py - with `topics.fsync: always`, acknowledgements wait for the disks."""

import asyncio
import os
import time
import urllib.error

import _mqtt
import _partitions
from _disks import DiskMachines, cut_power, disk_is
from _machines import http
from _mesh import check, run_tests, wait_until
from _mqtt_nodes import return_to
from _python import LIMIT_S, weft


def boot(machines, count, *settings):
    nodes = [machines.boot(index, count, *settings) for index in range(count)]
    machines.mesh.wait_agreed(*nodes)
    return nodes


def call(node, action):
    async def run():
        async with weft.Client(node.url) as client:
            return await asyncio.wait_for(action(client), LIMIT_S)
    return asyncio.run(run())


def readiness(node):
    try:
        return http(node, "readyz").strip()
    except urllib.error.HTTPError as error:
        return error.read().decode().strip()


def add_device(node):
    device = _mqtt.connect(node, "device", persistent=True)
    device.subscribe("alarm")
    device.disconnect()


def nothing_is_acknowledged_while_a_disk_stalls(mesh, count=1, stalled=0):
    machines = DiskMachines(mesh)
    nodes = boot(machines, count)
    add_device(nodes[0])
    publishers = [_mqtt.connect(nodes[0]) for _ in range(2)]

    async def write(client):
        await client.set("removed", 1)
        with disk_is(nodes[stalled], "stalled"):
            calls = [asyncio.ensure_future(each) for each in (
                client.set_grants([{"principal": "ann", "revision": 1, "grants": {}}]),
                client.remove("removed"), client.keep("chat", last=5),
                asyncio.to_thread(publishers[0].publish, "alarm", b"fire"),
                asyncio.to_thread(publishers[1].publish, "value/retained", retain=True),
                *(client.set(f"value/{i}", i) for i in range(16)))]
            # The grant write gives up first, after 3 s. A silent peer is dropped before that.
            done, _ = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
            check(done == {calls[0]} and getattr(calls[0].exception(), "may_have_run", False),
                  f"no call succeeds: {done}")
        await asyncio.gather(*calls[1:])

    call(nodes[0], write)
    cut_power(nodes)
    node = boot(machines, count)[0]
    paths = [row.path for row in call(node, lambda client: client.fetch("**"))]
    check(len(paths) == 17 and "removed" not in paths, f"all writes are kept: {paths}")
    check(return_to(node, "device").message().payload == b"fire", "the message is kept")


def a_peer_does_not_replace_the_own_disk(mesh):
    nothing_is_acknowledged_while_a_disk_stalls(mesh, 2, 0)


def the_disk_of_the_peer_is_awaited(mesh):
    nothing_is_acknowledged_while_a_disk_stalls(mesh, 2, 1)


def a_failed_sync_stops_writes_until_the_file_is_rewritten(mesh):
    machines = DiskMachines(mesh)
    node, = boot(machines, 1)
    call(node, lambda client: client.set("before", 1))

    async def write(client):
        with disk_is(node, "failing"):
            waiting = asyncio.ensure_future(client.set("during", 2))
            await asyncio.to_thread(wait_until, lambda: "topics.file" in readiness(node),
                                    "the node is not ready")
            refusal, = await asyncio.gather(client.set("refused", 3), return_exceptions=True)
            check("cannot write its files" in str(refusal), f"a write is refused: {refusal}")
            check(not waiting.done() or waiting.exception(), "the first write has not succeeded")
        await asyncio.gather(waiting, return_exceptions=True)

    with open(f"{node.volume}.topics", "rb") as old:
        call(node, write)
        wait_until(lambda: readiness(node) == "ready", "the node recovers")
        check(os.fstat(old.fileno()).st_nlink == 0, "the file was rewritten")
    call(node, lambda client: client.set("later", 4))
    cut_power([node])
    paths = [row.path for row in call(boot(machines, 1)[0], lambda client: client.fetch("**"))]
    check(paths == ["before", "during", "later"], f"the new file is complete: {paths}")


def sessions_avoid_a_failing_disk(mesh):
    a, b = boot(DiskMachines(mesh), 2)
    add_device(a)
    with disk_is(b, "failing"):
        _mqtt.connect(a).publish("alarm", b"fire")
        wait_until(lambda: mesh.counters(a)["sessions_unreplicated"] == 1,
                   "the missing replica is reported")
        words = "-t", "2s", "check", "cluster", "--nodes", "2"
        verdict = "1 of 2 nodes ready; 2 answered of 2 members; not ready: "
        wait_until(lambda: verdict in mesh.ctl(a, *words, code=None)[0],
                   "the check agrees with /readyz")


def a_withdrawn_node_prevents_no_backup(mesh):
    a, _, c = boot(DiskMachines(mesh), 3, "writes.min_members=2")
    with disk_is(c, "failing"):
        mesh.ctl(a, "-t", "1s", "topic", "set", "price", "4", code=None)
        wait_until(lambda: "state=dead" in a.log(), "the node withdraws")
        mesh.ctl(a, "-t", "20s", "cluster", "backup", f"{mesh.folder}/backup", "--nodes", "2")
        out = mesh.ctl(a, "-t", "1s", "check", "cluster", "--nodes", "3", "--storage", code=2)[0]
        check("no storage problems" not in out, out)


def a_delay_limits_the_fsyncs_and_loses_nothing(mesh):
    """Each of 40 serial writes needs an fsync of its own, which may begin only 50 ms after the
    previous one. A slow machine only makes them take longer."""
    machines = DiskMachines(mesh)
    node, = boot(machines, 1, "topics.fsync_delay=50ms")

    async def write(client):
        begun = time.monotonic()
        for number in range(40):
            await client.set("count", number)
        return time.monotonic() - begun

    took_s = call(node, write)
    check(took_s >= 39 * 0.05, f"the fsyncs are 50 ms apart: all took {took_s:.2f} s")
    cut_power([node])
    rows = call(boot(machines, 1)[0], lambda client: client.fetch("count"))
    check([row.value for row in rows] == [39], "the last acknowledged write is kept")


def compaction_ends_under_continuous_writes(mesh):
    machines = DiskMachines(mesh)
    node, = boot(machines, 1, "topics.purge=1s")
    written = {}

    async def write(client, path):
        while os.fstat(old.fileno()).st_nlink > 0:
            written[path] = written.get(path, "") + "x" * 50
            await client.set(path, written[path])

    with open(f"{node.volume}.topics", "rb") as old:
        call(node, lambda client: asyncio.gather(*(write(client, f"t/{i}") for i in range(64))))
    cut_power([node])
    rows = call(boot(machines, 1)[0], lambda client: client.fetch("**"))
    check({row.path: row.value for row in rows} == written, "all writes are kept")


def the_check_warns_of_a_node_that_does_not_sync(mesh):
    machines = DiskMachines(mesh)
    a, b = boot(machines, 2)
    words = "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes"
    check("fsync" not in mesh.ctl(a, *words, "2")[1], "equal settings cause no warning")
    mesh.wait_agreed(a, b, machines.boot(2, 3, "topics.fsync=interval"))
    errors = mesh.ctl(a, *words, "3")[1]
    check("topics.fsync is always on only 2 of 3 nodes" in errors, f"the check warns: {errors}")


def mistakes_are_named(mesh):
    for value, text in (("always", "set topics.file"), ("never", "auto, interval or always")):
        node = mesh.spawn("a", "--set", f"topics.fsync={value}")
        check(node.wait_exit() != 0 and text in node.log(), f"{value}: {node.log()}")


_partitions.enter_own_network()
run_tests([nothing_is_acknowledged_while_a_disk_stalls, a_peer_does_not_replace_the_own_disk,
           the_disk_of_the_peer_is_awaited, a_failed_sync_stops_writes_until_the_file_is_rewritten,
           sessions_avoid_a_failing_disk, compaction_ends_under_continuous_writes,
           a_withdrawn_node_prevents_no_backup, the_check_warns_of_a_node_that_does_not_sync,
           a_delay_limits_the_fsyncs_and_loses_nothing, mistakes_are_named])
