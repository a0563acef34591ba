"""200 node losses in six clusters, with the libraries' default timeouts. Takes about ten minutes.
_node_losses.py has the details."""

import random

from _mesh import run_tests
from _node_losses import KINDS, run_clusters
from _web import need_port

LOSSES = 200
CLUSTERS = [(2, False), (2, False), (2, True), (3, False), (3, False), (3, True)]  # nodes, files


def writes_survive_many_losses(mesh):
    plans = []
    for index, cluster in enumerate(CLUSTERS):
        kinds = [KINDS[at % len(KINDS)] for at in range(len(range(index, LOSSES, len(CLUSTERS))))]
        plans.append((*cluster, random.sample(kinds, len(kinds))))
    run_clusters(mesh, plans)


need_port()
run_tests([writes_survive_many_losses])
