"""A node that drains: its clients go to other nodes, and nobody notices."""

import os
import signal
import time

from _draining import DRAINS, receipt, rolling_restart, start_mesh
from _mesh import BIN, SOURCE, check, run_tests, wait_until


def five_nodes_restart_and_nobody_notices(mesh):
    rolling_restart(mesh, "abcde", 200, 300, 30)


def a_long_request_is_cut_at_the_limit(mesh):
    """The others are not: the node leaves when it is over."""
    words = ["--set", "drain.limit=3s"]
    a = mesh.start("a", *words)
    b = mesh.start("b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl_stream(b, "reply", "slow", "--command", "sleep 60")
    caller = mesh.run("caller", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "60s", "req",
                                 "slow"])
    wait_until(lambda: mesh.counters(b)["requests_handed_over"] > 0, "it is under way")
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "it ends well")
    check(receipt(a)["cut"] == 1, f"and says so: {receipt(a)}")
    check(caller.wait_exit() != 0, "the caller is told")


def a_second_signal_stops_at_once(mesh):
    a = mesh.start("a", "--set", "drain.limit=5m")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    mesh.ctl_stream(b, "reply", "slow", "--command", "sleep 60")
    mesh.run("caller", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "60s", "req", "slow"])
    wait_until(lambda: mesh.counters(b)["requests_handed_over"] > 0, "it is under way")
    a.signal(signal.SIGTERM)
    a.wait_log(" draining")
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "it ends well")
    a.wait_log(" drained .*cut=1")


def a_delay_comes_first(mesh):
    """Balancers see that the node is not ready, while it serves as before."""
    a = mesh.start("a", "--set", "stop.delay=2s")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    a.signal(signal.SIGTERM)
    a.wait_log(" draining")
    began_s = time.monotonic()
    rows = {row["node"]: row for row in mesh.json(a, "cluster", "status")["nodes"]}
    check(rows["a"]["ready"] is False and rows["b"]["ready"] is True, f"it says so: {rows}")
    check(a.wait_exit() == 0, "it ends well")
    print(f"  {time.monotonic() - began_s:.1f} s")


def a_script_restarts_the_mesh(mesh):
    nodes = start_mesh(mesh, "abc")
    by_clients = {node.clients: name for name, node in nodes.items()}
    asked = os.path.join(mesh.folder, "asked")
    os.mkfifo(asked)
    restart = os.path.join(mesh.folder, "restart")
    with open(restart, "w") as file:
        file.write(f"#!/bin/sh\necho $NODE >{asked}\nread done <{asked}.done\n")
    os.chmod(restart, 0o755)
    os.mkfifo(asked + ".done")
    script = mesh.run("script", [os.path.join(SOURCE, "examples", "rolling-restart.sh"),
                                 *by_clients],
                      env=dict(os.environ, RESTART=restart,
                               WEFTCTL=os.path.join(BIN, "weftctl")))
    for _ in nodes:
        with open(asked) as file:
            name = by_clients[file.read().strip()]
        node = nodes[name]
        node.signal(signal.SIGTERM)
        node.wait_exit()
        others = [other for other in nodes.values() if other is not node]
        nodes[name] = mesh.start(name, *DRAINS, port=node.port("clients"), seeds=others)
        with open(asked + ".done", "w") as file:
            file.write("done\n")
    check(script.wait_exit(60) == 0, f"it ends well: {script.out()}")
    check(script.out().count("OK: 3 nodes ready") == 4, f"and waited each time: {script.out()}")


run_tests([a_long_request_is_cut_at_the_limit, a_second_signal_stops_at_once, a_delay_comes_first,
           a_script_restarts_the_mesh], loads=[five_nodes_restart_and_nobody_notices])
