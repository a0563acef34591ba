"""20 minutes of node failures under Paho and MQTT.js clients, with two nodes and with five,
and 5 minutes of partitions. _mqtt_soak.py has the details. WEFT_SOAK_SECONDS and WEFT_SOAK_FAULTS
(such as "kill,freeze") narrow a run down."""

import os
import pathlib
import sys

from _balancers import HAPROXY, need
from _mesh import BIN, SOURCE, Mesh, run_tests
from _mqtt_soak import NODE_FAULTS, soak
from _partitions import enter_own_network

sys.path.insert(0, os.path.join(SOURCE, "tests", "lint"))
from npm import install  # noqa: E402

MQTTJS = pathlib.Path(BIN).parent / "mqttjs"
SECONDS = float(os.environ.get("WEFT_SOAK_SECONDS", 20 * 60))
CHOSEN = os.environ.get("WEFT_SOAK_FAULTS", ",".join(NODE_FAULTS)).split(",")


def two_nodes(mesh: Mesh) -> None:
    soak(mesh, 2, SECONDS, CHOSEN, str(MQTTJS))


def five_nodes(mesh: Mesh) -> None:
    soak(mesh, 5, SECONDS, CHOSEN, str(MQTTJS))


def two_nodes_in_partitions(mesh: Mesh) -> None:
    soak(mesh, 2, SECONDS / 4, ["split"], str(MQTTJS))


def five_nodes_in_partitions(mesh: Mesh) -> None:
    soak(mesh, 5, SECONDS / 4, ["split"], str(MQTTJS))


need(HAPROXY)
if why := install(pathlib.Path(SOURCE, "tests", "live", "helpers", "mqttjs"), MQTTJS):
    sys.exit(f"FAILED: {why}")
enter_own_network()
run_tests([two_nodes, five_nodes, two_nodes_in_partitions, five_nodes_in_partitions])
