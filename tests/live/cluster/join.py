"""Nodes find each other, and those that must not are refused."""

import os
import re
import signal

from _mesh import check, run_tests, wait_until


def three_nodes_join_by_one_seed(mesh):
    a, b, c = mesh.trio()
    for node in (a, b, c):
        mesh.wait_members(node, {"a": "alive", "b": "alive", "c": "alive"})
    status = wait_until(lambda: (s := mesh.json(b, "cluster", "status"))["converged"] and s,
                        "the cluster converges")
    check(status["members"] == 3 and status["complete"], f"with all three: {status}")


def one_node_alone_is_ready(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.wait_members(a, {"a": "alive"})
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "SIGTERM ends it with 0")
    check(" stopped" in a.log(), "it says that it has stopped")


def start_lines_come_in_their_order(mesh):
    a, b, _ = mesh.trio()
    events = [line.split()[2] for line in b.log().splitlines()]
    for event in ("start", "listening", "joined", "synced", "ready"):
        check(event in events, f"{event} is in the log")
    order = [events.index(e) for e in ("start", "listening", "joined", "synced", "ready")]
    check(order == sorted(order), f"in that order: {events}")
    check(events.count("ready") == 1, "ready is said once")
    check("alone" in a.log(), "the first one says that it is alone")


def seeds_that_come_up_later_are_found(mesh):
    first = mesh.start("first")
    port = first.port("clients")
    first.signal(signal.SIGTERM)
    first.wait_exit()
    b = mesh.start("b", seeds=[first.gossip])
    c = mesh.start("c", seeds=[first.gossip])
    b.wait_log(r" alone ")
    c.wait_log(r" alone ")
    mesh.start("first-again", port=port)
    for node in (b, c):
        mesh.wait_members(node, {"first-again": "alive", "b": "alive", "c": "alive"})


def a_seed_whose_name_nobody_knows_is_named(mesh):
    soon = dict(os.environ, RES_OPTIONS="timeout:1 attempts:1")  # where no name server answers
    a = mesh.start("a", seeds=["no-such-host.invalid:7311"], env=soon)
    a.wait_log(r" warn link-failed address=no-such-host.invalid why=", limit_s=40)


def a_node_that_leaves_is_left_not_dead(mesh):
    a, b, c = mesh.trio()
    c.signal(signal.SIGTERM)
    check(c.wait_exit() == 0, "c ends with 0")
    for node in (a, b):
        mesh.wait_members(node, {"a": "alive", "b": "alive", "c": "left"})


def a_killed_node_is_dead_everywhere(mesh):
    a, b, c = mesh.trio()
    c.kill()
    for node in (a, b):
        mesh.wait_members(node, {"a": "alive", "b": "alive", "c": "dead"})


def a_restart_with_the_same_name_wins(mesh):
    a, b, c = mesh.trio()
    port = c.port("clients")
    c.kill()
    again = mesh.start("c", port=port, seeds=[a])
    mesh.wait_agreed(a, b, again)
    listed = mesh.json(b, "node", "ls")["nodes"]
    instance = next(m["instance"] for m in listed if m["name"] == "c")
    check(instance in again.log(), "the new instance is the one that is listed")


def another_mesh_is_refused_on_both_sides(mesh):
    a = mesh.start("a", "--cluster", "one")
    mesh.wait_ready(a)
    b = mesh.spawn("b", "--cluster", "two", seeds=[a])
    check(b.wait_exit() == 4, "b ends with 4")
    check("refused" in b.log() and "one" in b.log(), "b says why, with the mesh's name")
    a.wait_log(r" refused .*two")
    mesh.wait_members(a, {"a": "alive"})


def a_seed_of_another_mesh_does_not_keep_a_node_from_its_own(mesh):
    other = mesh.start("other", "--cluster", "one")
    a = mesh.start("a")
    mesh.wait_ready(other, a)
    b = mesh.start("b", seeds=[other, a])
    mesh.wait_ready(b)
    mesh.wait_members(b, {"a": "alive", "b": "alive"})
    b.wait_log(r" warn refused by=" + re.escape(other.gossip) + " why=.*belongs to the cluster one")


def a_second_node_of_one_name_is_refused(mesh):
    a, b, c = mesh.trio()
    twin = mesh.spawn("c", seeds=[a])
    check(twin.wait_exit() == 4, "the twin ends with 4")
    check("c" in twin.log() and "refused" in twin.log(), "and says why")
    wait_until(lambda: " refused " in a.log() + b.log() + c.log(), "the mesh's side logs it too")
    for node in (a, b, c):
        mesh.wait_members(node, {"a": "alive", "b": "alive", "c": "alive"})


def an_address_that_nobody_reaches_is_named_on_both_sides(mesh):
    """A first node that advertises it lets others join, and they could wait for ever."""
    a = mesh.start("a", "--advertise", "127.0.0.3")
    b = mesh.start("b", "--seed", f"127.0.0.1:{a.port('gossip')}")
    b.wait_log(r" warn link-failed name=a address=" + re.escape(a.forward))
    a.wait_log(r" warn link-failed name=b address=" + re.escape(a.forward))


def an_address_that_leads_to_another_node_is_named_on_both_sides(mesh):
    """Such as 127.0.0.1, which is another machine for each node."""
    a = mesh.start("a", "--advertise", "127.0.0.2")
    b = mesh.start("b", "--host", "127.0.0.2", port=a.port("clients"),
                   seeds=[f"127.0.0.1:{a.port('gossip')}"])
    c = mesh.start("c", seeds=[f"127.0.0.1:{a.port('gossip')}"])
    for node in (b, c):
        node.wait_log(r" warn link-failed name=a address=" + re.escape(a.forward))
        a.wait_log(f" warn link-failed name={node.node_name} address=" + re.escape(a.forward))


def a_client_port_as_seed_is_refused_by_name(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    b = mesh.spawn("b", "--seed", a.clients)
    b.wait_log(r"client port")
    c = mesh.spawn("c", "--seed", "127.0.0.1:7310")
    check(c.wait_exit() == 2, "c ends with 2")
    check("127.0.0.1:7310 is a client port; gossip is 7311" in c.log(), "and names both ports")


def all_addresses_behind_a_name_are_tried(mesh):
    """localhost stands for both ::1 and 127.0.0.1 or for one; the node listens on 127.0.0.1."""
    a = mesh.start("a")
    b = mesh.start("b", "--seed", f"localhost:{a.port('gossip')}")
    mesh.wait_agreed(a, b)


run_tests([three_nodes_join_by_one_seed, one_node_alone_is_ready, start_lines_come_in_their_order,
           seeds_that_come_up_later_are_found, a_seed_whose_name_nobody_knows_is_named,
           a_node_that_leaves_is_left_not_dead,
           a_killed_node_is_dead_everywhere, a_restart_with_the_same_name_wins,
           another_mesh_is_refused_on_both_sides,
           a_seed_of_another_mesh_does_not_keep_a_node_from_its_own,
           a_second_node_of_one_name_is_refused,
           an_address_that_nobody_reaches_is_named_on_both_sides,
           an_address_that_leads_to_another_node_is_named_on_both_sides,
           a_client_port_as_seed_is_refused_by_name, all_addresses_behind_a_name_are_tried])
