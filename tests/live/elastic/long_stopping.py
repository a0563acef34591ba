"""As stopping.py, with rebalancing, thousands of clients, and every order of starts."""

import itertools

from _draining import receipt
from _mesh import check, goal, run_tests, sized
from _stopping import Load, add_two_and_stop_two, stop, stop_and_start_in_turn

PER_NODE = sized(300, 2000)


def two_nodes_take_their_share_and_two_stop(mesh):
    add_two_and_stop_two(mesh, 300, 500, awaits_share=True)


def a_node_with_thousands_of_clients_stops(mesh):
    nodes = mesh.trio()
    load = Load(mesh, nodes, 3 * PER_NODE, PER_NODE, "--procs", "4")
    goal(f"a node with {PER_NODE} clients stops", stop(nodes[0]), "s", at_most=6)
    print(f"  {receipt(nodes[0])}")
    load.verify()
    check(receipt(nodes[0])["cut"] == 0, "no request is cut")


def nodes_with_files_start_in_any_order(mesh):
    for order in itertools.permutations(range(3)):
        stop_and_start_in_turn(mesh, order)


run_tests([two_nodes_take_their_share_and_two_stop, a_node_with_thousands_of_clients_stops,
           nodes_with_files_start_in_any_order])
