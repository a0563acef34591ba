"""With the default settings, one failure takes back no acknowledged write."""

import asyncio
import signal
from pathlib import Path

import _partitions
from _disks import DiskMachines, cut_power, disk_is
from _machines import Machines, host_of, metrics
from _mesh import check, run_tests, wait_until
from _python import LIMIT_S, weft

PATHS = [f"seats/{i}" for i in range(24)]  # enough for each node to order some
ROW_ABSENT = b"\x02\x02"  # in last_members.c: that state, and the length of a name such as n0


def call(node, action):
    async def run():
        async with weft.Client(node.url, retry=True) as client:
            return await asyncio.wait_for(action(client), LIMIT_S)
    return asyncio.run(run())


def write_all(node, write):
    """Returns the error code for each path, or None where the write has succeeded."""
    async def attempt(client, path):
        try:
            await write(client, path)
        except weft.Error as error:
            return error.code
        return None
    return call(node, lambda client: asyncio.gather(*(attempt(client, path) for path in PATHS)))


def succeed(node, write):
    codes = write_all(node, write)
    check(not any(codes), f"{node.name} accepts all writes: {codes}")


def values(node):
    return {row.path: row.value for row in call(node, lambda client: client.fetch("seats/**"))}


def spawn(machines, index, count, *settings):
    return machines.spawn(index, *settings, has_files=True,
                          seeds=[host_of(each) for each in range(count) if each != index])


def start(machines, count, *settings):
    nodes = [spawn(machines, index, count, *settings) for index in range(count)]
    machines.mesh.wait_agreed(*nodes)
    return nodes


def stop(node):
    node.signal(signal.SIGTERM)
    check(node.wait_exit() == 0, f"{node.name} stops cleanly")


def await_losses(mesh, side, others):
    for node in side:
        mesh.wait_members(node, {each.node_name: "alive" for each in side} |
                          {each.node_name: "dead" for each in others})


def a_lone_node_keeps_its_writes_through_a_power_cut(mesh):
    machines = DiskMachines(mesh)
    node = machines.boot(0, 1, "topics.fsync=auto", "expect=auto")
    mesh.wait_ready(node)
    succeed(node, lambda client, path: client.set(path, "sold"))
    cut_power([node])
    node = machines.boot(0, 1, "topics.fsync=auto", "expect=auto")
    mesh.wait_ready(node)
    check(values(node) == dict.fromkeys(PATHS, "sold"), "all writes are kept")


def a_lone_node_refuses_writes_while_its_disk_fails(mesh):
    node = DiskMachines(mesh).boot(0, 1, "topics.fsync=auto", "expect=auto")
    mesh.wait_ready(node)
    with disk_is(node, "failing"):
        check(all(write_all(node, lambda client, path: client.set(path, "lost", timeout=3))),
              "no write is acknowledged")
        mesh.wait_members(node, {"n0": "alive"})  # operators still log in
    wait_until(lambda: not any(write_all(node, lambda client, path: client.set(path, "sold"))),
               "the node accepts writes again")


def an_outdated_node_waits_for_the_one_that_stopped_last(mesh):
    machines = Machines(mesh)
    a, b, last = start(machines, 3)
    succeed(last, lambda client, path: client.set(path, "A"))
    stop(a)
    stop(b)
    succeed(last, lambda client, path: client.append(path, "B"))
    stop(last)
    a, b = (spawn(machines, index, 3) for index in range(2))
    for node in a, b:
        node.wait_log(r"awaiting-members .*n2")
        check(" ready" not in node.log(), f"{node.name} does not serve its outdated file")
    last = spawn(machines, 2, 3)
    mesh.wait_ready(a)
    succeed(a, lambda client, path: client.append(path, "C"))
    mesh.wait_agreed(a, b, last)
    check(values(b) == dict.fromkeys(PATHS, "ABC"), f"no append is lost: {values(b)}")


def the_node_that_stopped_last_starts_alone(mesh):
    machines = Machines(mesh)
    for node in start(machines, 2):
        stop(node)
    last = spawn(machines, 1, 2)
    mesh.wait_ready(last)
    check("awaiting-members" not in last.log(), "it waits for nobody")
    succeed(last, lambda client, path: client.set(path, "sold", if_absent=True))


def only_the_larger_side_sells_a_seat(mesh):
    a, b, c = start(Machines(mesh), 3)
    succeed(a, lambda client, path: client.set(path, "free"))
    mesh.wait_agreed(a, b, c)

    def buy(buyer):
        return lambda client, path: client.set(path, buyer, if_value="free", timeout=3)

    _partitions.cut([a, b], [c])
    check(all(write_all(c, buy("early"))), "c sells nothing before it notices the partition")
    await_losses(mesh, [a, b], [c])
    await_losses(mesh, [c], [a, b])
    succeed(a, buy("ada"))
    check(set(write_all(c, buy("bob"))) == {weft.Code.CLUSTER_REPARTITION}, "c refuses to sell")
    wait_until(lambda: metrics(c)['weft_condition{name="smaller-side"}'] == 1, "c reports it")
    _partitions.heal()
    mesh.wait_agreed(a, b, c)
    check(values(c) == dict.fromkeys(PATHS, "ada"), f"ada has all seats: {values(c)}")


def the_later_write_prevails(mesh, restart=None):
    machines = Machines(mesh)
    a, b, c = start(machines, 3)
    succeed(a, lambda client, path: client.set(path, "before"))
    _partitions.cut([a, b], [c])
    await_losses(mesh, [a, b], [c])
    await_losses(mesh, [c], [a, b])
    expected = {}
    for index, path in enumerate(PATHS):
        first, second = (a, c) if index % 2 else (c, a)
        call(first, lambda client, path=path, index=index:
             client.remove(path) if index % 3 == 1 else client.set(path, "earlier"))
        if index % 3:
            call(second, lambda client, path=path: client.set(path, "later"))
            expected[path] = "later"
        else:
            call(second, lambda client, path=path: client.remove(path))
    if restart is not None:
        c = restart(machines, c)
    _partitions.heal()
    mesh.wait_ready(c)
    for node in a, b, c:
        wait_until(lambda node=node: values(node) == expected, f"{node.name} has the later writes")


def also_if_its_node_restarts_in_the_partition(mesh):
    def restart(machines, node):
        # Until its file lists the others as absent, the node would wait for them at its start.
        file = Path(f"{node.volume}.topics.sessions")
        wait_until(lambda: all(ROW_ABSENT + name in file.read_bytes() for name in (b"n0", b"n1")),
                   f"{node.name} has saved the loss of its peers")
        node.kill()
        node = spawn(machines, 2, 3)
        mesh.wait_ready(node)
        return node
    the_later_write_prevails(mesh, restart)


def also_if_its_node_returns_after_the_partition(mesh):
    def restart(machines, node):
        stop(node)
        _partitions.heal()
        return spawn(machines, 2, 3)
    the_later_write_prevails(mesh, restart)


def the_survivor_of_two_sells_once_the_other_is_removed(mesh):
    a, b = start(Machines(mesh), 2)
    _partitions.cut([a], [b])
    await_losses(mesh, [b], [a])

    def buy(client, path):
        return client.set(path, "bob", if_absent=True)

    check(set(write_all(b, buy)) == {weft.Code.CLUSTER_REPARTITION}, "the lower name wins a tie")
    a.signal(signal.SIGSTOP)  # its port stays open, so b cannot tell that it is gone
    mesh.ctl(b, "node", "remove", "n0")
    wait_until(lambda: not any(write_all(b, buy)), "b sells the seats")


_partitions.enter_own_network()
run_tests([a_lone_node_keeps_its_writes_through_a_power_cut,
           a_lone_node_refuses_writes_while_its_disk_fails,
           an_outdated_node_waits_for_the_one_that_stopped_last,
           the_node_that_stopped_last_starts_alone,
           only_the_larger_side_sells_a_seat,
           the_later_write_prevails,
           also_if_its_node_restarts_in_the_partition,
           also_if_its_node_returns_after_the_partition,
           the_survivor_of_two_sells_once_the_other_is_removed])
