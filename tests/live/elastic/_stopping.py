"""_stopping.py - nodes with default settings that receive SIGTERM."""

import json
import os
import signal
import time

from _draining import receipt
from _elastic import Elastic
from _mesh import BIN, check, goal, wait_until


def stop(node, how=signal.SIGTERM):
    """Returns how many seconds the node has needed."""
    began_s = time.monotonic()
    node.signal(how)
    check(node.wait_exit() == 0, f"{node.name} exits with 0")
    return time.monotonic() - began_s


def sessions_of(mesh, nodes):
    return [mesh.json(node, "session", "ls", "-f", f"$ServerName is '{node.node_name}' and "
                      "$ClientType is 'c'", code=None)["total"] for node in nodes]


class Load:
    """Checked requests from callers and handlers that list all of these nodes."""

    def __init__(self, mesh, nodes, clients, rate, *words):
        self.process = mesh.run("load", [
            os.path.join(BIN, "weftbench"), "req", "-s", ",".join(node.clients for node in nodes),
            "--failover", "--check", "-c", str(clients), "-r", str(rate), "-d", "10m",
            "--warmup", "0s", "--json", "-", *words])
        wait_until(lambda: all(mesh.counters(node)["requests_received"] > 100 for node in nodes),
                   "requests flow", 90)

    def finish(self):
        self.process.signal(signal.SIGINT)
        code = self.process.wait_exit(60)
        return code, json.loads(self.process.out())

    def verify(self):
        code, report = self.finish()
        check(report["outcomes"] == {"OK": report["sent"]}, f"none fails: {report['outcomes']}")
        check(report["checks"]["changed_sessions"] == 0, "no session ID changes")
        check(code == 0, f"each check holds: {report['checks']}")
        print(f"  {report['sent']} requests, {report['reconnects']} moves")


def add_two_and_stop_two(mesh, clients, rate, awaits_share):
    first = mesh.trio()
    load = Load(mesh, first, clients, rate)
    began_s = time.monotonic()
    nodes = [*first, *(mesh.start(name, seeds=first[:1]) for name in "de")]
    mesh.wait_agreed(*nodes)
    if awaits_share:
        wait_until(lambda: min(sessions_of(mesh, nodes)) >= 0.8 * clients / len(nodes),
                   "the new nodes have their share", 180)
        goal("two new nodes have their share", time.monotonic() - began_s, "s", at_most=60)
    for node in first[:2]:
        stop(node)
        check(receipt(node)["moved"] > 0 and receipt(node)["cut"] == 0, f"{receipt(node)}")
    load.verify()


class Defaults(Elastic):
    """Nodes with files, and without the drain.limit of Elastic."""

    def __init__(self, mesh, *settings):
        super().__init__(mesh, 0, has_files=True)
        self.settings = settings


def stop_and_start_in_turn(mesh, order, *settings):
    """A worker on each node makes it drain. The nodes start again in that order, each alone."""
    cluster = Defaults(mesh, *settings)
    names = [f"n{index}-{''.join(map(str, order))}" for index in range(3)]
    for name in names:
        cluster.add(name=name)
    cluster.wait_agreed()
    devices, payloads = cluster.create(9), [b"kept"]
    cluster.broadcast(b"kept")
    workers = [mesh.ctl_stream(node, "reply", "work", "--echo") for node in cluster]
    for node in list(cluster):
        wait_until(lambda: sum(cluster.gauges("sessions_offline")) == 9, "all sessions have hosts")
        if len(cluster) > 1:
            cluster.wait_replicated()
        cluster.stop_and_remove(node)
    for worker in workers:
        worker.kill()
    for index in order:
        mesh.wait_ready(cluster.add(name=names[index]))
        # All but the first node to stop have had every session. After a full drain, only the last
        # would still know them, and this message would reach nobody.
        if len(cluster) == 1 and index > 0:
            payloads.append(b"early")
            cluster.broadcast(b"early")
    cluster.wait_agreed()
    cluster.verify(devices, payloads)
    cluster.stop_and_remove(*cluster)
