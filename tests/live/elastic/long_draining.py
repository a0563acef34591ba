"""As draining.py, with a thousand sessions and 2,000 requests a second; and 10,000 sessions."""

import signal

from _draining import guests, receipt, rolling_restart, start_mesh
from _mesh import check, run_tests


def five_nodes_restart_under_full_load(mesh):
    rolling_restart(mesh, "abcde", 1000, 2000, 60)


def a_node_with_ten_thousand_sessions_drains(mesh):
    nodes = start_mesh(mesh, "abc")
    held = [guests(mesh, 2500, [nodes["a"]]) for _ in range(4)]
    nodes["a"].signal(signal.SIGTERM)
    check(nodes["a"].wait_exit(40) == 0, "it ends well")
    said = receipt(nodes["a"])
    print(f"  {said}")
    check(said["moved"] == 10000 and said["cut"] == 0, f"all have moved: {said}")
    for process in held:
        check(process.process.poll() is None, "the clients live")


run_tests([five_nodes_restart_under_full_load, a_node_with_ten_thousand_sessions_drains])
