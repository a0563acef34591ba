"""soak_hints.py - a split that outlasts the 10 minutes for which a shard is otherwise kept."""

import _partitions
from _mesh import run_tests
from _hints import split_of_five


def a_split_of_15_minutes(mesh):
    split_of_five(mesh, seconds=900, expiry_s=60)


_partitions.enter_own_network()
run_tests([a_split_of_15_minutes])
