"""late_seeds.py - nodes that reach the running cluster late are ready only with its state, and
their old files remove nothing that is newer."""

import asyncio
import os
import signal
import socket
import types

import _partitions
from _machines import Machines, api, host_of, metrics
from _mesh import LIMIT_S, check, run_tests, wait_until
from _python import weft

TOPICS = 5000
LOGINS = ["auth.chain=anonymous,allow", 'permissions={"*": ["*"]}']


def write_all(node, count, **fields):
    for first in range(0, count, 500):
        writes = [{"op": "set", "path": f"v/{at}", **fields}
                  for at in range(first, min(first + 500, count))]
        check(not api(node, "batch", writes=writes)["failed"], "the values are written")


def total(node):
    return api(node, "fetch", selector="v/**", limit=1)["total"]


async def is_admitted(node, user):
    try:
        async with weft.Client(node.url, principal=user):
            return True
    except weft.Error as error:
        check(error.code == weft.Code.ACCESS_DENIED, f"{error!r}")
        return False


def spawn(machines, index, *settings, seeds=()):
    return machines.spawn(index, *LOGINS, f"shared.file={machines.mesh.folder}/{index}.shared",
                          *settings, seeds=seeds)


def start_old_node(machines):
    old = spawn(machines, 0)
    machines.mesh.wait_ready(old)
    machines.mesh.ctl(old, "config", "set", "user bob")
    write_all(old, TOPICS, value="x" * 1000)
    return old


def check_state_when_ready(mesh, node):
    mesh.wait_ready(node)
    check(total(node) == TOPICS, f"{node.name} is ready with all topics")
    check(not asyncio.run(is_admitted(node, "bob")), f"{node.name} enforces the ban")
    check(asyncio.run(is_admitted(node, "ada")), f"{node.name} admits other users")


def starting_nodes_keep_waiting_for_a_silent_seed(mesh):
    machines = Machines(mesh)
    old = start_old_node(machines)
    old.signal(signal.SIGSTOP)
    # The wait ends with a redial, so this setting keeps a slow machine from running out of time.
    settings = ["expect=2", "gossip.redial_ms=25000"]
    first = spawn(machines, 1, *settings, seeds=[host_of(0), host_of(2)])
    second = spawn(machines, 2, *settings, seeds=[host_of(1)])
    wait_until(lambda: " name=n1 state=alive" in second.log() and
               metrics(second)["weft_probes_sent_total"] >= 2, "the new nodes probe each other")
    check(" ready" not in first.log() + second.log(), "neither is ready without the old node")
    old.signal(signal.SIGCONT)
    for node in (second, first):
        check_state_when_ready(mesh, node)


def expect_waits_for_the_state_of_late_members(mesh):
    machines = Machines(mesh)
    old = start_old_node(machines)
    _partitions.cut([old], [types.SimpleNamespace(host=host_of(1))])
    new = spawn(machines, 1, "expect=2", seeds=[old.host])
    new.wait_log(" synced ")
    _partitions.heal()
    check_state_when_ready(mesh, new)
    check(f" topics={TOPICS} " in new.log(), "the second synchronization is logged too")


def a_joiner_names_the_member_that_it_cannot_reach(mesh):
    machines = Machines(mesh)
    first = machines.start(0)
    second = machines.start(1, seeds=[first.host])
    _partitions.cut([second], [types.SimpleNamespace(host=host_of(2))])
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(path := f"{mesh.folder}/notify")
        systemd.settimeout(LIMIT_S)
        new = machines.spawn(2, "gossip.suspicion_factor=20", seeds=[first.host],
                             env=dict(os.environ, NOTIFY_SOCKET=path))
        new.wait_log(" warn sync-blocked name=n1 ", limit_s=60)
        wait_until(lambda: b" so far; cannot reach the member n1" in systemd.recv(1000),
                   "systemd shows the cause")
    _partitions.heal()
    mesh.wait_ready(new)


def nodes_that_stop_waiting_log_why(mesh):
    machines, seeds = Machines(mesh), [host_of(index) for index in range(3)]
    nodes = [machines.spawn(index, seeds=seeds) for index in (1, 2)]
    few = machines.start(5, "expect=2", "topics.wait=1s", has_files=True)
    few.wait_log(" warn incomplete .*topics.wait")
    mesh.wait_ready(*nodes)
    check(any(f" seed={seeds[0]}:7311" in node.log() or " alone " in node.log() for node in nodes),
          "the silent seed is reported")


def an_old_file_expires_no_refreshed_value(mesh):
    machines = Machines(mesh)
    stays = machines.start(0, has_files=True)
    late = machines.start(1, seeds=[stays.host], has_files=True)
    write_all(late, 40, value="old", ttl="4s")
    late.signal(signal.SIGTERM)
    late.wait_exit()
    mesh.wait_agreed(stays)
    write_all(stays, 40, value="fresh", ttl="1h")
    _partitions.cut([stays], [late])
    late = machines.start(1, "expect=1", seeds=[stays.host], has_files=True)
    wait_until(lambda: total(late) == 0, "the old values expire")
    _partitions.heal()
    mesh.wait_agreed(stays, late)
    check(total(stays) == total(late) == 40, "the fresh values remain")


_partitions.enter_own_network()
run_tests([starting_nodes_keep_waiting_for_a_silent_seed, nodes_that_stop_waiting_log_why,
           a_joiner_names_the_member_that_it_cannot_reach,
           expect_waits_for_the_state_of_late_members, an_old_file_expires_no_refreshed_value])
