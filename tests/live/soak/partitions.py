"""partitions.py - with a majority as `writes.min_members`, a cut loses nothing acknowledged."""

import _partitions
from _faults import one_way_cut, partition, soak
from _mesh import run_tests


def three_nodes(mesh):
    soak(mesh, 3, [partition, one_way_cut])


_partitions.enter_own_network()
run_tests([three_nodes])
