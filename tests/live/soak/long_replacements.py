"""long_replacements.py - the soak test at full length, which also shows what grows."""

import _partitions
from _mesh import run_tests
from _soak import soak


def nothing_is_lost_and_nothing_grows(mesh):
    soak(mesh, 1000)


_partitions.enter_own_network()
run_tests([nothing_is_lost_and_nothing_grows])
