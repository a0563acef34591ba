"""Requests while one node after the other is killed, and all that can happen to nodes and links, in
short; long_chaos.py goes on."""

from _chaos import Chaos
from _mesh import run_tests
from _storm import storm


def requests_have_one_true_outcome_while_nodes_are_killed(mesh):
    Chaos(mesh, 7).run(12000, kills=2, kill_every_s=0.7, in_flight=16)


def nothing_happens_late_or_goes_back_under_random_faults(mesh):
    storm(mesh, 1, 10)


run_tests([requests_have_one_true_outcome_while_nodes_are_killed,
           nothing_happens_late_or_goes_back_under_random_faults])
