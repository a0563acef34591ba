"""A fleet loses nothing through a join, a broadcast of several slices and a crash."""

import _partitions
from _growth import Growth
from _mesh import check, run_tests


def a_fleet_gains_and_loses_a_node(mesh):
    check(not Growth(mesh, 3000, 200).run().has_lost, "nothing is lost")


_partitions.enter_own_network()
run_tests([], [a_fleet_gains_and_loses_a_node])
