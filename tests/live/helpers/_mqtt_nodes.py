"""_mqtt_nodes.py - an MQTT cluster whose nodes can be killed, frozen, cut off and restarted. It
needs _partitions.enter_own_network()."""

import signal
from typing import Any

import _partitions
from _mesh import Mesh, Node, check, wait_until
from _mqtt import HOUR_S, Client

PORT = 1883
UNAVAILABLE = 0x88


class Nodes(list[Node]):
    def __init__(self, mesh: Mesh, count: int, *settings: str, has_files: bool = False) -> None:
        self.mesh, self.size, self.settings, self.has_files = mesh, count, settings, has_files
        super().__init__(self.start(index) for index in range(count))
        mesh.wait_agreed(*self)

    def start(self, index: int) -> Node:
        node = _partitions.start(self.mesh, index, self.size, self.has_files, [
            "mqtt.on=true", f"mqtt.host={_partitions.host_of(index)}", *self.settings])
        node.mqtt = node.host, PORT
        return node

    def others(self, node: Node) -> list[Node]:
        return [other for other in self if other is not node]

    def restart(self, *ended: Node) -> None:
        for node in ended:
            index = self.index(node)
            self[index] = self.start(index)
        self.mesh.wait_agreed(*self)

    def drain(self, node: Node) -> None:
        node.signal(signal.SIGTERM)
        check(node.wait_exit() == 0, f"{node.name} stops cleanly")

    def wait_dead(self, node: Node) -> None:
        for other in self.others(node):
            wait_until(lambda: self.mesh.members(other)[node.node_name] == "dead",
                       f"{other.name} declares {node.name} dead")

    def wait_replicated(self, *nodes: Node) -> None:
        for node in nodes or self:
            wait_until(lambda: self.mesh.counters(node)["sessions_unreplicated"] == 0,
                       f"the sessions of {node.name} have replicas")


def return_to(node: Node, name: str, acknowledges: bool = True, **options: Any) -> Client:
    """Resumes a session as a client does after a failure: it retries while the node is
    unavailable."""
    def attempt() -> Client | None:
        client = Client(node)
        client.acknowledges = acknowledges
        code = client.login(name, clean=False, session_expiry=HOUR_S, **options).code
        check(code in (0, UNAVAILABLE), f"{client.connack}")
        return client if code == 0 else None

    client: Client = wait_until(attempt, f"{name} connects to {node.name}")
    check(client.connack.is_present, f"the session {name} is present at {node.name}")
    return client
