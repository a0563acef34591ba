"""Two of 14 nodes are killed together under checked load. long_losses.py has the full sizes."""

from _load import lose_zone, size
from _mesh import Mesh, run_tests
from _partitions import enter_own_network


def a_zone_is_killed(mesh: Mesh) -> None:
    lose_zone(mesh, size("NODES", 14), zones=7, sessions=112, is_judged=False)


enter_own_network()
run_tests([a_zone_is_killed])
