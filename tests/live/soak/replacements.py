"""replacements.py - every node is replaced while all features are in use."""

import _partitions
from _mesh import run_tests
from _soak import soak


def nothing_is_lost(mesh):
    soak(mesh, 5)


_partitions.enter_own_network()
run_tests([nothing_is_lost])
