"""A rolling upgrade from the latest release loses nothing under the load of _load.py. It has
15 nodes and 400 sessions, or 30 nodes and 1,500 sessions at full size.

SCALE_NODES and SCALE_SESSIONS override the sizes. SCALE_OLD_BIN names a folder with the old weftd,
which is otherwise built from the git history."""

import os

from _large import Swarm, weftd
from _load import CALL_S, Load, report, report_large, size, wait_replicated
from _mesh import BIN, Mesh, goal, run_tests, sized
from _partitions import enter_own_network
from _releases import releases


def rolling_upgrade(mesh: Mesh) -> None:
    old = os.environ.get("SCALE_OLD_BIN") or str(releases.latest().programs)
    nodes, sessions = size("NODES", sized(15, 30)), size("SESSIONS", sized(400, 1500))
    with Swarm(weftd(old), hold_s=2) as cluster:
        for number in range(nodes):  # in turn, as many joins at once can overload old nodes
            cluster.launch([number])
            cluster.settle(holds=False)
        with Load(mesh, cluster, sessions, CALL_S) as load:
            load.wait_running()
            report_large(f"{sessions} sessions open on {nodes} old nodes", cluster.settle())
            cluster.kind = weftd(BIN)
            cluster.begin_phase()
            for number in range(nodes):
                cluster.restart(number)
                wait_replicated(mesh, cluster)
                if number % 5 == 4:
                    report(f"{number + 1} upgraded", cluster.settle(holds=False), is_judged=False)
            figures = cluster.settle()
            load.finish()
        report_large("all upgraded", figures)
        goal(f"slowest call while {nodes} nodes are upgraded", load.slowest_s, "s", at_most=10)


enter_own_network()
run_tests([rolling_upgrade])
