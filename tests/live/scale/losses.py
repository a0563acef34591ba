"""Two of 14 nodes are killed together under checked load. long_losses.py has the full sizes."""

import pathlib
import resource

from _large import Cluster, weftd
from _load import lose_zone, size
from _mesh import BIN, Mesh, check, run_tests
from _partitions import enter_own_network


def a_zone_is_killed(mesh: Mesh) -> None:
    lose_zone(mesh, size("NODES", 14), zones=7, sessions=112, is_timed=False)


def descriptors_are_reserved(_: Mesh) -> None:
    """A table that grows during a failover blocks a node for seconds on a busy machine."""
    with Cluster(weftd(BIN), hold_s=0) as cluster:
        cluster.start(1)
        status = pathlib.Path(f"/proc/{cluster.live[0].process.pid}/status").read_text().split()
        wanted = min(8192, resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        check(int(status[status.index("FDSize:") + 1]) >= wanted, "the table has grown at startup")


enter_own_network()
run_tests([a_zone_is_killed, descriptors_are_reserved])
