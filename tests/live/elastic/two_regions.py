"""Two regions, at round trips of 40 and 150 ms: docs/operations/scaling.md. Both clusters run at
once, because a default round begins only 30 s after the last node has joined."""

import asyncio
import concurrent.futures
import json
import os
import pathlib
import signal
import time

from _mesh import BIN, LIMIT_S, check, goal, run_tests, wait_until
from _python import weft
from _regions import Regions

EU, US, CLIENTS = 1, 2, 36


class Cluster:
    """Two encrypted nodes in eu under load, which are joined by another there and one in us."""

    def __init__(self, mesh, rtt_ms):
        self.mesh, self.rtt_ms, self.nodes = mesh, rtt_ms, []
        self.regions = Regions(mesh, rtt_ms / 1000)
        self.file = pathlib.Path(mesh.folder, f"{rtt_ms}.json")
        self.configure(by_zone=False)
        first = [self.add(EU, f"eu{number}") for number in range(2)]
        mesh.wait_agreed(*first)
        self.load = mesh.run("load", [
            os.path.join(BIN, "weftbench"), "req", "-s", ",".join(n.clients for n in first),
            "--server-key", os.environ["WEFT_SERVER_KEY"], "-c", str(CLIENTS), "-r", "20", "-d",
            "600s", "--failover", "--check"])
        wait_until(lambda: len(self.sessions()) > CLIENTS, "the clients are connected")
        self.near, self.far = self.add(EU, "eu2"), self.add(US, "us0")
        mesh.wait_agreed(*self.nodes)

    def configure(self, by_zone):
        self.file.write_text(json.dumps({"rebalance.by_zone": by_zone}))
        for node in self.nodes:
            node.signal(signal.SIGHUP)
            wait_until(lambda: any(
                row["key"] == "rebalance.by_zone" and row["value"] == json.dumps(by_zone)
                for row in self.mesh.json(node, "node", "config", node.node_name)["settings"]),
                f"{node.name} has reloaded")

    def add(self, region, name):
        self.nodes.append(self.regions.start(
            region, name, "-c", str(self.file), "--zone", name[:2], "--set", "curve.clients=any",
            "--set", f"curve.cluster_key_file={os.environ['WEFT_SERVER_KEY']}_secret",
            seeds=self.nodes[:1]))
        return self.nodes[-1]

    def sessions(self):
        """Returns the nodes of the load's sessions, by ID."""
        rows = self.mesh.json(self.nodes[0], "session", "ls", "-f", "$ClientType is 'c'",
                              code=None)
        return {row["id"]: row["node"] for row in rows["sessions"]}

    def count(self, node):
        return list(self.sessions().values()).count(node.node_name)

    def check_default_round(self):
        wait_until(lambda: self.count(self.near) >= CLIENTS // 3 - 5, "eu2 gets its share",
                   30 + LIMIT_S)
        for node in self.nodes[:3]:
            wait_until(lambda: self.mesh.counters(node)["rebalance_active"] == 0, "the round ends")
        self.far.wait_log(r" clients-uneven .*stay within a zone.*weftctl node rebalance")
        check(self.count(self.far) == 0, "no client has left its zone")
        wait_until(lambda: "stay within a zone" in
                   self.mesh.ctl(self.near, "cluster", "status", code=None)[1], "status says so")

    def check_full_rounds(self):
        self.configure(by_zone=True)
        for words in (["--dry-run"], []):
            result = self.mesh.json(self.near, "node", "rebalance", *words)
            check(result["outcome"] == "balanced", f"each zone is balanced: {result}")
        check(self.count(self.far) == 0, "by zone, no client has left its zone")
        self.configure(by_zone=False)
        result = self.mesh.json(self.near, "node", "rebalance")
        evicted, arrived = sum(node["evicted"] for node in result["nodes"]), self.count(self.far)
        check(result["outcome"] == "balanced" and arrived * 2 > evicted > 0,
              f"{arrived} clients have arrived at the distant node: {result}")
        self.load.signal(signal.SIGTERM)
        check(self.load.wait_exit() == 0 and " 0 other" in self.load.out(),
              f"no request has failed, and no session ID has changed: {self.load.out()}")

    async def measure(self):
        """Prints the fastest of three tries, for the manual's table of what waits for us."""
        def client(node, **options):
            return weft.Client(node.clients, server_keys=os.environ["WEFT_SERVER_KEY"],
                               timeout=LIMIT_S, **options)

        async def show(what, call, is_local=False):
            took = []
            for number in range(3):
                began = time.monotonic()
                await call(number)
                took.append(1000 * (time.monotonic() - began))
            goal(f"{self.rtt_ms} ms: {what}", min(took), "ms",
                 at_most=self.rtt_ms * (0.5 if is_local else 4))

        async def log_in(**options):
            async with client(self.near, **options):
                pass

        async with client(self.nodes[0]) as eu, client(self.near) as other, \
                client(self.far) as us, client(self.near, name="pump", expiry=60) as pump:
            for worker, path in ((other, "both"), (us, "both"), (us, "far")):
                await worker.handle(path, lambda request: 1)
            await pump.subscribe("jobs", lambda update: None, emitted=True, delivery=1)
            await eu.request("far", wait=LIMIT_S)
            await show("request, with a handler in each", lambda _: eu.request("both"), True)
            await show("request, with a handler in us", lambda _: eu.request("far"))
            await show("login without a name", lambda _: log_in(), True)
            await show("login with a name", lambda n: log_in(name=f"named{n}"))
            await show("durable login", lambda n: log_in(name=f"durable{n}", expiry=60))
            for number in range(4):  # each has a sequencer of its own
                await show(f"write to topic {number}", lambda n: eu.set(f"t{number}/a", n))
            await show("read", lambda _: eu.fetch("t0/a"), True)
            await show("emit to a durable session", lambda n: eu.emit("jobs", n, delivery=1))
            await show("session listing", lambda _: eu.list_sessions())


def clients_stay_in_their_region_or_arrive_in_the_other(mesh):
    key = os.path.join(mesh.folder, "cluster")
    check(mesh.run("key", [os.path.join(BIN, "weftctl"), "key", "new", "cluster"],
                   cwd=mesh.folder).wait_exit() == 0, "a key is made")
    os.environ["WEFT_SERVER_KEY"] = f"{key}.key"
    clusters = [Cluster(mesh, rtt_ms) for rtt_ms in (40, 150)]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for step in (Cluster.check_default_round, Cluster.check_full_rounds):
            list(pool.map(step, clusters))
        list(pool.map(lambda cluster: asyncio.run(cluster.measure()), clusters))


run_tests([clients_stay_in_their_region_or_arrive_in_the_other])
