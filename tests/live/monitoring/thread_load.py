"""Each thread's CPU time is exported, and a large machine runs several nodes as the manual says."""

import os
import pathlib
import re

from _mesh import BIN, SOURCE, check, in_own_network, run_tests, wait_until
from _web import metrics, start

SERIES = re.compile(r'weft_thread_cpu_seconds_total\{thread="(.*)"}')


def threads_of(node):
    return {found[1]: value for name, value in metrics(node).items()
            if (found := SERIES.match(name))}


def zeromq_clients_load_the_thread_of_libzmq(mesh):
    mesh.wait_ready(node := start(mesh, "a", "--set", "web.threads=2"))
    names = set(threads_of(node)) - {"passwords"}
    check(names == {"main", "zmq", "zmq-gossip", "web-1", "web-2", "other"}, names)
    bench = mesh.run("bench", [os.path.join(BIN, "weftbench"), "req", "-s", node.clients, "-d",
                               "120s"])
    wait_until(lambda: threads_of(node)["zmq"] >= 0.3, "the clients' thread works")
    bench.kill()
    threads = threads_of(node)
    check(threads["zmq-gossip"] < 0.1 and threads["main"] > 0, f"others are told apart: {threads}")
    wait_until(lambda: abs(sum(threads_of(node).values()) -
                           metrics(node)["process_cpu_seconds_total"]) < 0.4, "they add up")


def one_machine_runs_several_nodes(mesh):
    if not in_own_network(one_machine_runs_several_nodes):
        return
    manual = pathlib.Path(SOURCE, "docs/operations/scaling.md").read_text()
    for line in re.findall(r"^weftd (--name m1-.*) &$", manual, re.MULTILINE):
        mesh.run("weftd", [os.path.join(BIN, "weftd"), *line.split()])
    mesh.ctl("127.0.0.1:7310", "-t", "30s", "check", "cluster", "--nodes", "2")
    nodes = mesh.json("127.0.0.1:7320", "node", "ls")["nodes"]
    check([node["zone"] for node in nodes] == ["m1", "m1"], nodes)


run_tests([zeromq_clients_load_the_thread_of_libzmq, one_machine_runs_several_nodes])
