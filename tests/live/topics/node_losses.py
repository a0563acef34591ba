"""No acknowledged message is lost or duplicated when a node is: each kind of loss, with two nodes
and with three. _node_losses.py has the details."""

from _mesh import run_tests
from _node_losses import KINDS, run_clusters
from _web import need_port

TIMEOUT_S = 30  # of calls; the default leaves little margin after a freeze on a busy machine


def writes_survive_the_loss_of_a_node(mesh):
    run_clusters(mesh, [(2, True, KINDS), (3, False, KINDS)], TIMEOUT_S)


need_port()
run_tests([writes_survive_the_loss_of_a_node])
