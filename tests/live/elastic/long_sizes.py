"""The tests of this directory with more nodes, restarts and clients."""

import _elastic
from _mesh import run_tests, sized

CLIENTS = sized(600, 1200)


def seven_of_ten_stop(mesh):
    _elastic.stop_several(mesh, 10, 3)


def rolling_restarts_and_a_kill(mesh):
    _elastic.restart_small_nodes(mesh, 3 * sized(3, 10))


def many_clients_spread(mesh):
    _elastic.spread_to_a_fourth_node(mesh, CLIENTS)


def many_clients_have_fixed_addresses(mesh):
    _elastic.stall_with_fixed_addresses(mesh, CLIENTS)


run_tests([seven_of_ten_stop, rolling_restarts_and_a_kill, many_clients_spread,
           many_clients_have_fixed_addresses])
