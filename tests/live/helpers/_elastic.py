"""_elastic.py - nodes that come and go, and MQTT devices whose sessions must outlast them."""

import os
import select
import threading

import _mqtt
from _cluster import Cluster
from _mesh import LIMIT_S, check, wait_until

USE_ANOTHER_SERVER, ADMINISTRATIVE_ACTION = 0x9C, 0x98


class Elastic(Cluster):
    """MQTT nodes on free ports, with the three oldest as seeds, and their offline sessions."""

    def __init__(self, mesh, count, *settings, has_files=False):
        # The tests tell evictions from other closes by their reason codes.
        self.settings = "drain.limit=25s", "mqtt.silent_close=false", *settings
        self.has_files = has_files
        super().__init__(mesh, self.start_node, count)

    def start_node(self, index, *settings, name=None, words=(), **options):
        name = name or f"n{index}"
        files = [f"topics.file={os.path.join(self.mesh.folder, name)}.topics"] * self.has_files
        return _mqtt.start(self.mesh, name, *_mqtt.settings(*self.settings, *files, *settings),
                           *words, seeds=self[:3], **options)

    def create(self, count, nodes=None):
        """Returns the names of new offline sessions that subscribe to `all` and to their name."""
        nodes, names = nodes or self, [f"d{number}" for number in range(count)]
        for number, name in enumerate(names):
            device = _mqtt.connect(nodes[number % len(nodes)], name, persistent=True)
            check(device.try_subscribe([("all", 1), (name, 1)]) == [1, 1], "it may subscribe")
            device.disconnect()
        return names

    def broadcast(self, payload):
        writer = _mqtt.connect(self[-1])
        writer.publish("all", payload)
        writer.disconnect()

    def verify(self, names, payloads):
        for number, name in enumerate(names):
            device = _mqtt.resume(self[number % len(self)], name)
            got = [device.message().payload for _ in payloads]
            check(got == payloads, f"{name} has its messages: {[each[:20] for each in got]}")
            device.disconnect()


class Devices:
    """Connected devices with wills. When evicted, they return to the node with the fewest of them,
    or with `is_fixed` to the same one."""

    def __init__(self, cluster, count, is_fixed=False):
        self.cluster, self.is_fixed, self.evicted, self.error = cluster, is_fixed, [], None
        self.by_socket, self.poll, self.stopping = {}, select.poll(), threading.Event()
        self.names = [f"c{number}" for number in range(count)]
        for number, name in enumerate(self.names):
            self.open(name, cluster[number % len(cluster)]).subscribe("all", 1)
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def open(self, name, node):
        client = _mqtt.connect(node, name, persistent=True, will=_mqtt.Will("wills", retain=True))
        self.by_socket[client.sock.fileno()] = name, node, client
        self.poll.register(client.sock, select.POLLIN)
        return client

    def count_at(self, node):
        return sum(at is node for _, at, _ in list(self.by_socket.values()))

    def run(self):
        try:
            while (ready := self.poll.poll(300)) or not self.stopping.is_set():
                for descriptor, _ in ready:
                    name, node, client = self.by_socket.pop(descriptor)
                    self.poll.unregister(descriptor)
                    client.expect_closed(USE_ANOTHER_SERVER)
                    self.evicted.append(name)
                    node = node if self.is_fixed else min(self.cluster, key=self.count_at)
                    check(self.open(name, node).connack.is_present, f"{name} has its session")
        except Exception as error:
            self.error = error

    def finish(self):
        wait_until(lambda: self.error or
                   len(self.evicted) >= sum(self.cluster.gauges("rebalance_evictions")),
                   "all evictions are seen")
        self.stopping.set()
        self.thread.join(LIMIT_S)
        check(self.error is None, repr(self.error))
        check(len(self.evicted) == len(set(self.evicted)), "no client has moved twice")
        self.cluster.broadcast(b"after")
        for name, _, client in self.by_socket.values():
            check(client.message().payload == b"after", f"{name} has its subscription")
        self.cluster.mesh.ctl(self.cluster[0], "topic", "get", "wills", code=3)


NOT_WEFTCTL = "rebalance.exclude=not has $Name"


def stop_several(mesh, count, staying):
    cluster = Elastic(mesh, count)
    names = cluster.create(60)
    cluster.broadcast(b"before")
    mesh.ctl(cluster[0], "session", "set", "-f", "has $Name", "tier=gold")
    leaving = cluster[staying:]
    for node in leaving:
        mesh.ctl(node, "topic", "set", f"last/{node.node_name}", "1", "--retry")
    cluster.stop_and_remove(*leaving)
    check(all(node.wait_log(r" drained .* migrated=[1-9]") for node in leaving), "all pushed")
    check(sum(cluster.gauges("sessions_offline")) == 60, "the survivors host every session")
    check(sum(cluster.gauges("sessions_adopted")) == 0, "none was left to adoption")
    cluster.broadcast(b"after")
    cluster.verify(names, [b"before", b"after"])
    check(mesh.json(cluster[0], "session", "ls", "-f", "tier is 'gold'")["total"] == 60,
          "the controller's change has outlasted the move and a login")
    for node in leaving:
        mesh.ctl(cluster[0], "topic", "get", f"last/{node.node_name}")


def restart_small_nodes(mesh, restarts):
    cluster = Elastic(mesh, 3, "sessions.max=100", has_files=True)
    names, payloads = cluster.create(180), []
    for number in range(restarts + 1):
        node = cluster[0]
        (cluster.stop_and_remove if number < restarts else cluster.kill_and_remove)(node)
        cluster.add(name=node.node_name)
        cluster.wait_agreed()
        payloads.append(b"%d" % number)
        cluster.broadcast(payloads[-1])
    wait_until(lambda: max(cluster.gauges("sessions_offline")) <= 80, "full nodes shed sessions")
    cluster.verify(names, payloads)


def spread_to_a_fourth_node(mesh, count):
    cluster = Elastic(mesh, 3, NOT_WEFTCTL)
    names, devices = cluster.create(count), Devices(cluster, count)
    cluster.add(name="n3")
    cluster.wait_agreed()
    plan = mesh.json(cluster[0], "node", "rebalance", "--dry-run")
    check(plan["outcome"] == "unbalanced" and not devices.evicted, f"nothing moves yet: {plan}")
    result = mesh.json(cluster[0], "node", "rebalance")
    devices.finish()
    counts = [devices.count_at(node) for node in cluster] + cluster.gauges("sessions_offline")
    check(result["outcome"] == "balanced" and
          all(abs(each - count / 4) <= 0.15 * count / 4 for each in counts), f"{counts} {result}")
    check(len(devices.evicted) <= count / 3, f"about a quarter has moved: {len(devices.evicted)}")
    cluster.verify(names, [b"after"])
    print(f"  {len(devices.evicted)} evicted; clients, then offline sessions: {counts}")


def stall_with_fixed_addresses(mesh, count):
    cluster = Elastic(mesh, 3, NOT_WEFTCTL)
    devices = Devices(cluster, count, is_fixed=True)
    cluster.add(name="n3")
    cluster.wait_agreed()
    out, err = mesh.ctl(cluster[0], "node", "rebalance", code=1)
    devices.finish()
    check("stalled" in out and "load balancer" in err, f"the reason is given: {out}{err}")
    check(0 < len(devices.evicted) <= 100, f"few were disturbed: {len(devices.evicted)}")
    print(f"  {len(devices.evicted)} evicted")
