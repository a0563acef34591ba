"""Node failures and partitions under Paho and MQTT.js clients, with two nodes and with five. In the
gate each fault happens once; at full size, node failures go on for 20 minutes and partitions for 5.
_mqtt_soak.py has the details. WEFT_SOAK_FAULTS (such as "kill,freeze") narrows a run down."""

import os
import pathlib
import sys

from _balancers import HAPROXY, need
from _mesh import BIN, SOURCE, Mesh, sized
from _mqtt_soak import NODE_FAULTS, soak
from _partitions import MARK, enter_own_network
from _side_by_side import run_side_by_side

sys.path.insert(0, os.path.join(SOURCE, "tests", "lint"))
from npm import install  # noqa: E402

MQTTJS = pathlib.Path(BIN).parent / "mqttjs"
SECONDS = sized(0, 20 * 60)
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
if MARK not in os.environ:  # only the first process, so that no case rewrites another's agent
    if why := install(pathlib.Path(SOURCE, "tests", "live", "helpers", "mqttjs"), MQTTJS):
        sys.exit(f"FAILED: {why}")
enter_own_network()
run_side_by_side([two_nodes, five_nodes, two_nodes_in_partitions, five_nodes_in_partitions],
                 at_once=3)
