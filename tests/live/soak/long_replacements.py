"""long_replacements.py - the soak test with a fresh seed and more replacements. Only its full
size is long enough to show what grows."""

import _partitions
from _mesh import run_tests, sized
from _soak import soak


def nothing_is_lost_and_nothing_grows(mesh):
    soak(mesh, sized(10, 1000))


_partitions.enter_own_network()
run_tests([nothing_is_lost_and_nothing_grows])
