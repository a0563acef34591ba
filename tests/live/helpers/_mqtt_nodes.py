"""_mqtt_nodes.py - an MQTT cluster whose nodes can be killed, frozen, cut off and restarted. It
needs _partitions.enter_own_network()."""

from typing import Any

import _partitions
from _cluster import Cluster
from _mesh import Mesh, Node, check, wait_until
from _mqtt import HOUR_S, Client

PORT = 1883


def mqtt_cluster(mesh: Mesh, count: int, *settings: str, has_files: bool = False) -> Cluster:
    """Returns nodes that agree. restart(node, settings=...) replaces a node's settings."""
    def start(index: int, settings: tuple[str, ...] = settings) -> Node:
        node = _partitions.start(mesh, index, count, has_files, [
            "mqtt.on=true", f"mqtt.host={_partitions.host_of(index)}", *settings])
        node.mqtt = node.host, PORT
        return node

    return Cluster(mesh, start, count)


def return_to(node: Node, name: str, acknowledges: bool = True, **options: Any) -> Client:
    """Resumes a session as a client does after a failure: it retries while the node is
    unavailable."""
    def attempt() -> Client | None:
        client = Client(node)
        client.acknowledges = acknowledges
        is_in = client.try_login(name, clean=False, session_expiry=HOUR_S, **options)
        return client if is_in else None

    client: Client = wait_until(attempt, f"{name} connects to {node.name}")
    check(client.connack.is_present, f"the session {name} is present at {node.name}")
    return client
