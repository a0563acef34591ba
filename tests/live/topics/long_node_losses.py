"""Node losses in clusters of two and three nodes, with and without files: each kind once per
cluster in the gate, and 200 losses at full size. The goal is that the libraries' default timeout
would suffice. _node_losses.py has the details."""

import random

from _mesh import goal, run_tests, sized
from _node_losses import KINDS, run_clusters
from _web import need_port

CLUSTERS = [(2, False), (2, True), (3, False), (3, True)]  # nodes, files
CLUSTERS += sized([], [(2, False), (3, False)])
LOSSES = sized(len(CLUSTERS) * len(KINDS), 200)
TIMEOUT_S, DEFAULT_TIMEOUT_S = 30, 10  # the default leaves little margin after a freeze


def writes_survive_many_losses(mesh):
    plans = []
    for index, cluster in enumerate(CLUSTERS):
        kinds = [KINDS[at % len(KINDS)] for at in range(len(range(index, LOSSES, len(CLUSTERS))))]
        plans.append((*cluster, random.sample(kinds, len(kinds))))
    goal("longest pause between a publisher's acknowledgements",
         run_clusters(mesh, plans, TIMEOUT_S), "s", at_most=DEFAULT_TIMEOUT_S)


need_port()
run_tests([writes_survive_many_losses])
