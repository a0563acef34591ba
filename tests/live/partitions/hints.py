"""hints.py - the majority keeps what it acknowledges for the sessions of the minority."""

import _partitions
from _mesh import run_tests
from _hints import split_of_five


def a_split_with_a_crash_a_joiner_and_new_logins(mesh):
    split_of_five(mesh, seconds=0, expiry_s=3)


_partitions.enter_own_network()
run_tests([a_split_with_a_crash_a_joiner_and_new_logins])
