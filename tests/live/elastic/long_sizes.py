"""The tests of this directory at their full sizes."""

import _elastic
from _mesh import run_tests


def seven_of_ten_stop(mesh):
    _elastic.stop_several(mesh, 10, 3)


def ten_rolling_restarts_and_a_kill(mesh):
    _elastic.restart_small_nodes(mesh, 30)


def twelve_hundred_clients_spread(mesh):
    _elastic.spread_to_a_fourth_node(mesh, 1200)


def twelve_hundred_clients_have_fixed_addresses(mesh):
    _elastic.stall_with_fixed_addresses(mesh, 1200)


run_tests([seven_of_ten_stop, ten_rolling_restarts_and_a_kill, twelve_hundred_clients_spread,
           twelve_hundred_clients_have_fixed_addresses])
