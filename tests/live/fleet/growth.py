"""A fleet loses nothing through a join, a broadcast of several slices and a crash."""

import _partitions
from _growth import Growth
from _mesh import run_tests


def a_fleet_gains_and_loses_a_node(mesh):
    Growth(mesh, 3000, 200).run()


_partitions.enter_own_network()
run_tests([], [a_fleet_gains_and_loses_a_node])
