"""As draining.py with more sessions and requests, and a drain of thousands of connected clients."""

import signal

from _draining import guests, receipt, rolling_restart, start_mesh
from _mesh import check, run_tests, sized

SESSIONS, RATE, LOAD_S = sized((400, 500, 20), (1000, 2000, 60))
CONNECTED = sized(2000, 10000)


def five_nodes_restart_under_full_load(mesh):
    rolling_restart(mesh, "abcde", SESSIONS, RATE, LOAD_S)


def a_node_with_thousands_of_sessions_drains(mesh):
    nodes = start_mesh(mesh, "abc")
    held = [guests(mesh, CONNECTED // 4, [nodes["a"]]) for _ in range(4)]
    nodes["a"].signal(signal.SIGTERM)
    check(nodes["a"].wait_exit(40) == 0, "it ends well")
    said = receipt(nodes["a"])
    print(f"  {said}")
    check(said["moved"] == CONNECTED and said["cut"] == 0, f"all have moved: {said}")
    for process in held:
        check(process.process.poll() is None, "the clients live")


run_tests([five_nodes_restart_under_full_load, a_node_with_thousands_of_sessions_drains])
