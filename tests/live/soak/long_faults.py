"""long_faults.py - rounds of partitions, pauses, kills and power cuts: over 600 faults at full
size, and in the gate one round for each size of cluster.

A cluster mostly waits, so they run side by side, each in a network namespace of its own. With the
argument three_nodes or five_nodes, only one runs. WEFT_SOAK_FAULTS changes a round's faults."""

import concurrent.futures
import os
import subprocess
import sys

import _faults
import _partitions
from _mesh import run_tests, sized

ROUND = os.environ.get("WEFT_SOAK_FAULTS", "partition,partition,one_way_cut,pause,kill,power_cut")
ROUNDS = sized(1, 17)
FAULTS = [getattr(_faults, name) for name in ROUND.split(",")] * ROUNDS
CLUSTERS = ["three_nodes", "five_nodes"] * sized(1, 3)


def three_nodes(mesh):
    _faults.soak(mesh, 3, FAULTS)


def five_nodes(mesh):
    _faults.soak(mesh, 5, FAULTS)


def run_cluster(index):
    with subprocess.Popen([sys.executable, "-B", __file__, CLUSTERS[index]], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        for line in process.stdout:
            print(f"[{index}] {line}", end="", flush=True)
    return process.returncode


_partitions.enter_own_network()
if sys.argv[1:]:
    run_tests([three_nodes, five_nodes])
with concurrent.futures.ThreadPoolExecutor(len(CLUSTERS)) as threads:
    sys.exit(any(list(threads.map(run_cluster, range(len(CLUSTERS))))))
