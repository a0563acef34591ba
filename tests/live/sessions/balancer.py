"""Clients behind a load balancer keep their sessions, whatever node it sends them to."""

import _balanced
from _mesh import run_tests


def sessions_follow_their_clients_to_any_node(mesh):
    _balanced.run(mesh, seconds=5, seed=1)


run_tests([sessions_follow_their_clients_to_any_node])
