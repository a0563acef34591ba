"""long_scaling.py - for 20 minutes, a cluster goes from 2 to 8 nodes and back. In the gate, it
shrinks once and grows once.

WEFT_SOAK_SAMPLES names a file for the sessions per node, which docs/pictures/elastic.py draws."""

import os
import pathlib
import sys

import _partitions
from _balancers import HAPROXY, need
from _mesh import BIN, SOURCE, run_tests, sized
from _scaling import Fleet, scale
from _soak import soak

sys.path.insert(0, os.path.join(SOURCE, "tests", "lint"))
from npm import install  # noqa: E402


def nothing_is_lost_and_load_spreads(mesh):
    soak(mesh, sized(0, 20 * 60), plan=scale, names=["requests"])


need(HAPROXY)
Fleet.mqttjs = pathlib.Path(BIN).parent / "mqttjs"
if why := install(pathlib.Path(SOURCE, "tests", "live", "helpers", "mqttjs"), Fleet.mqttjs):
    sys.exit(f"FAILED: {why}")
_partitions.enter_own_network()
run_tests([nothing_is_lost_and_load_spreads])
