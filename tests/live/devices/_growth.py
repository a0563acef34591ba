"""_growth.py - a fleet on three nodes. While its devices keep connecting, a fourth node joins, all
devices get a broadcast, and a node is killed."""

import contextlib
import json
import os
import signal
import time

from _mesh import BIN, outlast_cold_start, resident_bytes, wait_until
from _mqtt_nodes import PORT, mqtt_cluster


def cpu_s(node):
    """The CPU time of the main thread."""
    with open(f"/proc/{node.pid}/schedstat") as file:
        return int(file.read().split()[0]) / 1e9


class Growth:
    def __init__(self, mesh, devices, connected, procs=1, *settings):
        self.mesh, self.devices, self.connected, self.procs = mesh, devices, connected, procs
        self.limit_s = 120 + devices / 100
        self.us_per_device, self.longest_ms = {}, 0
        self.nodes = mqtt_cluster(mesh, 3, f"sessions.max={devices}", "topics.max=2000000",
                                  "memory.inboxes=4GiB", "emit.timeout=2m", *settings)
        print(f"{devices} devices, {connected} of them connected")

    def values(self, name):
        return self.nodes.gauges(name)

    def wait(self, condition, claim):
        wait_until(condition, claim, self.limit_s)

    def wait_replicated(self):
        self.wait(lambda: not any(self.values("sessions_unreplicated")), "sessions have replicas")

    @contextlib.contextmanager
    def phase(self, name):
        before, begun = {node: cpu_s(node) for node in self.nodes}, time.monotonic()
        yield
        used_s = sum(cpu_s(node) - before.get(node, 0) for node in self.nodes)
        took_s = time.monotonic() - begun
        self.us_per_device[name] = used_s / self.devices * 1e6
        uptimes = self.values("uptime_s")
        self.wait(lambda: all(a > b for a, b in zip(self.values("uptime_s"), uptimes)),
                  "the nodes have updated their gauges")
        longest_ms = [round(us / 1000, 1) for us in self.values("longest_turn_cpu_us")]
        self.longest_ms = max(self.longest_ms, *longest_ms)
        print(f"{name:>10}: {took_s:5.1f} s, {self.us_per_device[name]:5.1f} us per device; "
              f"longest iterations {longest_ms} ms; suspected {self.values('refutations')} times; "
              f"{[resident_bytes(node.pid) >> 20 for node in self.nodes]} MiB", flush=True)

    def start_bench(self):
        return self.mesh.run("weftbench", [
            os.path.join(BIN, "weftbench"), "fleet", "--hold", "--keep", "--broadcast",
            "-s", ",".join(f"{node.host}:{PORT}" for node in self.nodes), "-c", str(self.devices),
            "--connected", str(self.connected), "--procs", str(self.procs), "-r", "200",
            "--timeout", "120s", "--json", "-"])

    def run(self):
        nodes = self.nodes
        outlast_cold_start()
        with self.phase("connecting"):
            bench = self.start_bench()
            bench.wait_log("running", self.limit_s)
        with self.phase("joining"):
            nodes.add()
            nodes[3].wait_log(r" info ready\b", self.limit_s)
            self.wait(lambda: self.mesh.counters(nodes[3])["emit_interests"] >= 2 * self.devices,
                      "the new node has the directory")
            self.wait_replicated()
        with self.phase("broadcast"):
            bench.signal(signal.SIGUSR1)
            bench.wait_log("broadcast 1 was acknowledged", self.limit_s)
        self.refutations = self.values("refutations")[0]
        with self.phase("adoption"):
            nodes.pop(0).kill()
            self.wait(lambda: sum(self.values("sessions_offline")) >= self.devices - self.connected,
                      "the others have adopted its sessions")
            self.wait_replicated()
        with self.phase("checking"):  # it ends with a mass disconnect
            bench.signal(signal.SIGINT)
            self.has_lost = bench.wait_exit(self.limit_s) != 0
            self.wait(lambda: self.has_lost or sum(self.values("sessions_offline")) >= self.devices,
                      "all devices are offline")
        self.refutations += sum(self.values("refutations"))
        report = json.loads(bench.out())
        print(f"{self.refutations} suspicions of live members;", report["fleet"], flush=True)
        for node in nodes:
            node.kill()
        return self
