"""marks.py - durable sessions keep nothing for nodes that have left."""

import _partitions
from _machines import Machines
from _marks import broadcast, collect_marks, start, wait_small
from _mesh import run_tests


def marks_of_departed_nodes_expire(mesh):
    machines = Machines(mesh)
    stays = start(machines, 0)
    devices = collect_marks(machines, stays)
    wait_small(mesh, stays)
    broadcast(stays, devices)


_partitions.enter_own_network()
run_tests([marks_of_departed_nodes_expire])
