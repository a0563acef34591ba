"""_cluster.py - the nodes of one cluster, as a list that can grow, shrink and restart them.

    a, b, c = nodes = Cluster(mesh, start, 3)
    a.kill()
    nodes.wait_dead(a)
    nodes.restart(a)

The Mesh owns the processes. The function start(index, ...) starts one node, and chooses its name,
address, seeds and settings. _partitions.cluster() and _mqtt_nodes.mqtt_cluster() supply the usual
ones."""

import signal
from collections.abc import Callable
from typing import Any

from _mesh import LIMIT_S, Mesh, Node, check, wait_until


class Cluster(list[Node]):
    def __init__(self, mesh: Mesh, start: Callable[..., Node], count: int = 0) -> None:
        """Starts `count` nodes, and waits until they agree."""
        self.mesh, self._start = mesh, start
        for _ in range(count):
            self.add()
        if count:
            self.wait_agreed()

    def live(self) -> list[Node]:
        return [node for node in self if node.process.poll() is None]

    def others(self, node: Node) -> list[Node]:
        return [other for other in self if other is not node]

    def named(self, name: str) -> Node:
        return {node.node_name: node for node in self}[name]

    def gauges(self, name: str) -> list[int]:
        return [self.mesh.counters(node)[name] for node in self]

    def add(self, *arguments: Any, **options: Any) -> Node:
        """Appends a new node without waiting for agreement. The arguments go to start()."""
        node = self._start(len(self), *arguments, **options)
        self.append(node)
        return node

    def respawn(self, ended: Node, **options: Any) -> Node:
        """Starts a node in the place of one that has ended, without waiting for agreement."""
        index = self.index(ended)
        self[index] = self._start(index, **options)
        return self[index]

    def restart(self, *ended: Node, **options: Any) -> None:
        for node in ended:
            self.respawn(node, **options)
        self.wait_agreed()

    def drain(self, node: Node, limit_s: float = LIMIT_S) -> None:
        """Stops a node gracefully. It keeps its place in the list for a restart."""
        node.signal(signal.SIGTERM)
        check(node.wait_exit(limit_s) == 0, f"{node.name} stops cleanly")

    def stop_and_remove(self, *nodes: Node, code: int = 0, how: int = signal.SIGTERM) -> None:
        """Stops the nodes at once, and removes them from the list. That shifts the indexes, so
        it suits only a start() that does not derive names or addresses from them."""
        for node in nodes:
            node.signal(how)
            self.remove(node)
        for node in nodes:
            check(node.wait_exit() == code, f"{node.name} exits with {code}")

    def kill_and_remove(self, *nodes: Node) -> None:
        self.stop_and_remove(*nodes, code=-signal.SIGKILL, how=signal.SIGKILL)

    def wait_agreed(self) -> None:
        self.mesh.wait_agreed(*self)

    def wait_dead(self, node: Node) -> None:
        for other in self.others(node):
            wait_until(lambda: self.mesh.members(other)[node.node_name] == "dead",
                       f"{other.name} declares {node.name} dead")

    def wait_replicated(self, *nodes: Node) -> None:
        for node in nodes or self:
            wait_until(lambda: self.mesh.counters(node)["sessions_unreplicated"] == 0,
                       f"the sessions of {node.name} have replicas")
