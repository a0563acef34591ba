"""A client with `retry` leaves a node that lacks members, but only for one that has them."""

import os
import signal
import subprocess

from _mesh import SOURCE, check, outlast_cold_start, run_tests, wait_until
from _partitions import cluster, cut, enter_own_network, heal

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")


def start_publisher(mesh, *nodes):
    program = os.path.join(mesh.folder, f"durable-{len(mesh.processes)}")
    subprocess.run(["cc", "-o", program, "-I", os.path.join(SOURCE, "client"),
                    os.path.join(SOURCE, "tests", "live", "helpers", "_durable.c"),
                    os.path.join(LIBRARY, "libweft.so")], check=True)
    servers = ",".join(node.clients for node in nodes)
    return mesh.run("publisher", [program, "publish", servers, "orders", "m"],
                    env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY))


def start_replicated_publisher(mesh, node):
    mesh.ctl(node, "topic", "keep", "orders", "--last", "10")
    publisher = start_publisher(mesh, node)
    wait_until(lambda: "ack 5\n" in publisher.out(), "it publishes")
    wait_until(lambda: mesh.counters(node)["copies_due"] == 0, "its session has a replica")
    return publisher


def a_writer_stays_while_all_nodes_lack_members(mesh):
    a, b, c = cluster(mesh, 3, more=["writes.min_members=3"])
    publisher = start_replicated_publisher(mesh, a)
    publisher.signal(signal.SIGSTOP)
    c.signal(signal.SIGTERM)
    for node in (a, b):
        wait_until(lambda: mesh.members(node).get("c") != "alive", f"{node.name} lacks c")
    publisher.signal(signal.SIGCONT)
    wait_until(lambda: mesh.counters(b)["takeovers_refused"] >= 2, "b refuses it in two rounds")
    check(mesh.counters(b)["sessions_taken"] == 0, "the session has not moved")
    check(mesh.counters(a)["sessions_resumed"] == 0, "nor has it lost its connection")
    publisher.kill()


def writers_continue_on_the_majority(mesh):
    a, b, c = cluster(mesh, 3, more=["writes.min_members=2"])
    publisher = start_replicated_publisher(mesh, a)
    outlast_cold_start()
    cut([a], [b, c])
    wait_until(lambda: any(mesh.counters(node)["sessions_taken"] for node in (b, c)), "it moves")
    before = publisher.out().count("ack")
    wait_until(lambda: publisher.out().count("ack") > before + 40, "it publishes again")
    late = start_publisher(mesh, a, b)
    wait_until(lambda: "ack 5\n" in late.out(), "so does one whose session began on the minority")
    check(mesh.counters(b)["sessions_not_resumed"] > 0, "it had no replica")
    for each in (publisher, late):
        check("fail" not in each.out(), "no call fails")
        each.kill()
    heal()


enter_own_network()
run_tests([a_writer_stays_while_all_nodes_lack_members, writers_continue_on_the_majority])
