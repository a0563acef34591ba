"""power_cuts.py - with `topics.fsync: always`, power cuts under load lose nothing acknowledged."""

import _partitions
from _faults import kill, power_cut, soak
from _mesh import run_tests


def one_node(mesh):
    soak(mesh, 1, [power_cut] * 3)


def three_nodes(mesh):
    soak(mesh, 3, [power_cut, power_cut, kill])


_partitions.enter_own_network()
run_tests([one_node, three_nodes])
