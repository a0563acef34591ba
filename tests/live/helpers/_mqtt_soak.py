"""_mqtt_soak.py - Paho and MQTT.js clients behind HAProxy, while one node at a time fails.

    kill      SIGKILL, then a restart without files
    drain     SIGTERM, then a restart
    freeze    SIGSTOP until the node is declared dead and its clients have moved, then SIGCONT
    stall     SIGSTOP for less time than failure detection takes
    isolate   the node reaches neither its peers nor HAProxy
    split     a partition in which clients reach both sides

With three or more nodes, writes.min_members is a majority, as in the Helm chart. The clients run in
_mqtt_agent.py and mqttjs/agent.mjs, which exchange JSON arrays [verb, client, ..] with this module:

    commands  create OPTIONS, open WILL RECONNECTS, subscribe FILTER, publish TOPIC PAYLOAD QOS,
              disconnect, drop
    reports   connected SESSION_PRESENT, closed, subscribed, published PAYLOAD, acked PAYLOAD,
              message PAYLOAD

The reports go into a history for _mqtt_checker.py."""

import collections
import dataclasses
import json
import math
import os
import random
import signal
import subprocess
import sys
import threading
import time
import types
from typing import Any, Callable

import _partitions
from _balancers import HAPROXY
from _cluster import Cluster
from _mesh import Mesh, Node, check, wait_until
from _mqtt_checker import Finding, History, Life, Message, find
from _mqtt_nodes import PORT, mqtt_cluster

NODE_FAULTS = ("kill", "drain", "freeze", "stall", "isolate")
BALANCER = types.SimpleNamespace(host="127.0.0.9")
# Clients notice a silent node within two intervals, which is less than sessions.will_grace.
KEEPALIVE_S = 6
PUBLISHERS, SUBSCRIBERS, MEMBERS, DEVICES, FEEDS = 8, 16, 5, 8, 4
TICK_S = 0.25  # each publisher sends one message per tick
LIMIT_S = 120
GROUP = "group"


@dataclasses.dataclass
class Peer:
    name: str
    agent: subprocess.Popen[str]
    is_persistent: bool
    reader: str  # under which name the history has its arrivals
    topic: str = ""  # a publisher's
    qos: int = 0
    life: str = ""  # a device's current will
    reconnects: bool = True
    is_wanted: bool = False
    is_connected: bool = False
    is_subscribed: bool = False
    connections: int = 0
    closed_at: float = 0.0

    def send(self, verb: str, *words: Any) -> None:
        assert self.agent.stdin is not None
        self.agent.stdin.write(json.dumps([verb, self.name, *words]) + "\n")

    def open(self) -> None:
        self.is_wanted = True
        self.send("open", self.life, self.reconnects)

    def leave(self, verb: str) -> None:
        self.is_wanted = False
        self.send(verb)


class Clients:
    """All clients, their traffic and their history."""

    def __init__(self, mqttjs: str, chance: random.Random) -> None:
        self.chance, self.history, self.begun = chance, History(groups=[GROUP]), time.monotonic()
        self.lock, self.stopping = threading.RLock(), threading.Event()
        self.peers: dict[str, Peer] = {}
        self.readers: dict[str, list[str]] = collections.defaultdict(list)  # by topic
        paho = os.path.join(os.path.dirname(__file__), "_mqtt_agent.py")
        self.agents = [
            subprocess.Popen([*words, BALANCER.host, str(PORT)], stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, text=True, bufsize=1)
            for words in ([sys.executable, "-B", paho], ["node", f"{mqttjs}/agent.mjs"])]
        for agent in self.agents:
            threading.Thread(target=self.read_reports, args=(agent,), daemon=True).start()
        self.publishers = [self.create("pub", at) for at in range(PUBLISHERS + 1)]
        self.subscribers = [self.create("sub", at) for at in range(SUBSCRIBERS)]
        self.members = [self.create("member", at, reader=GROUP) for at in range(MEMBERS)]
        self.watchers = [self.create("watcher", at) for at in range(2)]
        self.devices = [self.create("device", at, at < DEVICES / 2) for at in range(DEVICES)]
        self.traffic = threading.Thread(target=self.run_traffic, daemon=True)

    def now(self) -> float:
        return time.monotonic() - self.begun

    def create(self, role: str, index: int, is_persistent: bool = True, reader: str = "") -> Peer:
        """Alternates between the libraries, and between the protocol versions."""
        version, library = 4 + index // 2 % 2, ("paho", "js")[index % 2]
        name = f"{role}{index}-{library}{version}"
        peer = self.peers[name] = Peer(name, self.agents[index % 2], is_persistent, reader or name)
        peer.send("create", dict(version=version, persistent=is_persistent, keepalive=KEEPALIVE_S))
        return peer

    def read_reports(self, agent: subprocess.Popen[str]) -> None:
        for line in agent.stdout or ():
            verb, name, *words = json.loads(line)
            with self.lock:
                self.record(verb, self.peers[name], *words)

    def record(self, verb: str, peer: Peer, value: Any = None) -> None:
        history, now = self.history, self.now()
        if verb == "message":
            history.arrivals[peer.reader].append((now, value))
        elif verb == "published":
            history.messages[value] = Message(peer.name, peer.qos, self.readers[peer.topic], now)
        elif verb == "acked":
            history.messages[value].is_acked = True
        elif verb == "subscribed":
            peer.is_subscribed = True
        elif verb == "connected":
            if peer.is_persistent and peer.connections > 0 and not value:
                history.lost_sessions.append((now, peer.name))
            peer.is_connected, peer.connections = True, peer.connections + 1
        else:
            peer.is_connected, peer.closed_at = False, now
            peer.is_wanted &= peer.reconnects

    def wait(self, condition: Callable[[], Any], claim: str) -> None:
        def locked() -> Any:
            check(all(agent.poll() is None for agent in self.agents), "the agents run")
            with self.lock:
                return condition()
        wait_until(locked, claim, LIMIT_S)

    def wait_connected(self) -> None:
        self.wait(lambda: all(peer.is_connected for peer in self.peers.values() if peer.is_wanted),
                  "all clients that are not offline are connected")

    def start(self) -> None:
        filters = [(peer, "will/#") for peer in self.watchers]
        filters += [(peer, "$share/workers/jobs") for peer in self.members]
        for index, peer in enumerate(self.subscribers):
            filters.append((peer, f"feed/{index // 4 % FEEDS}/+"))
        for index, peer in enumerate(self.publishers[:-1]):
            peer.topic, peer.qos = f"feed/{index % FEEDS}/{peer.name}", 1 + index // 4 % 2
            self.readers[peer.topic] = [reader.name for reader, text in filters
                                        if text == f"feed/{index % FEEDS}/+"]
        self.publishers[-1].topic, self.publishers[-1].qos = "jobs", 1
        self.readers["jobs"] = [GROUP]
        self.history.watchers = [peer.name for peer in self.watchers]
        for peer in self.publishers + [peer for peer, _ in filters]:
            peer.open()
        self.wait_connected()
        for peer, text in filters:
            peer.send("subscribe", text)
        self.wait(lambda: all(peer.is_subscribed for peer, _ in filters), "all have subscribed")
        self.traffic.start()

    def run_traffic(self) -> None:
        """Publishes, and keeps a fifth of the publishers, subscribers and members offline."""
        roaming = self.publishers + self.subscribers + self.members
        offline: list[Peer] = []
        tick = 0
        while not self.stopping.wait(TICK_S):
            tick += 1
            with self.lock:
                for peer in self.publishers:
                    peer.send("publish", peer.topic, f"{peer.name}:{tick}", peer.qos)
                if tick % 4 == 0 and offline:
                    offline.pop(self.chance.randrange(len(offline))).open()
                online = [peer for peer in roaming if peer.is_wanted and peer.is_connected]
                while len(offline) < len(roaming) // 5 and online:
                    offline.append(online.pop(self.chance.randrange(len(online))))
                    offline[-1].leave(self.chance.choice(("disconnect", "drop")))
        for peer in offline:
            peer.open()

    def renew_devices(self) -> None:
        """Gives each absent device a new will. A third of them will be lost with their node."""
        with self.lock:
            for peer in self.devices:
                if not peer.is_wanted:
                    peer.life = f"will:{peer.name}:{len(self.history.lives)}"
                    peer.reconnects = self.chance.random() > 1 / 3
                    self.history.lives[peer.life] = Life()
                    peer.open()
        self.wait_connected()

    def end_lives(self, fault_began: float) -> None:
        """Records the devices that were lost in a fault, lets two others leave with and without
        DISCONNECT, and waits for the wills that are due."""
        due = []
        with self.lock:
            for peer in self.devices:
                if not peer.is_wanted:
                    self.history.lives[peer.life] = Life(fault_began, True)
                    due.append(peer.life)
            present = [peer for peer in self.devices if peer.is_wanted]
            self.chance.shuffle(present)
            for peer, verb in zip(present, ("disconnect", "drop")):
                self.history.lives[peer.life] = Life(self.now(), verb == "drop")
                due += [peer.life] * (verb == "drop")
                peer.leave(verb)
        self.wait(lambda: not any(peer.is_connected and not peer.is_wanted
                                  for peer in self.devices), "the devices have left")
        end = self.now() + 40  # the checker reports what is missing then
        self.wait(lambda: self.now() > end or all(
            set(due) <= {payload for _, payload in self.history.arrivals[watcher]}
            for watcher in self.history.watchers), "the wills arrive")

    def finish(self) -> list[Finding]:
        """Brings everybody online, and returns the findings once nothing more is under way."""
        self.stopping.set()
        self.traffic.join()
        self.wait_connected()
        end = self.now() + 60
        while True:
            time.sleep(3)  # also lets late duplicates arrive
            with self.lock:
                findings = find(self.history)
            if self.now() > end or not any(
                    finding.kind in ("lost message", "never acknowledged") for finding in findings):
                return findings

    def close(self) -> None:
        self.stopping.set()
        for agent in self.agents:
            agent.kill()
            agent.wait()


def start_balancer(mesh: Mesh, nodes: Cluster) -> None:
    path = os.path.join(mesh.folder, "haproxy.cfg")
    with open(path, "w") as file:
        file.write(f"""
global
    nbthread 1
listen mqtt
    mode tcp
    bind {BALANCER.host}:{PORT}
    source {BALANCER.host}
    timeout connect 1s
    timeout client 10m
    timeout server 10m
    balance leastconn
    option redispatch 1
    option httpchk GET /readyz
    default-server check port {_partitions.WEB_PORT} inter 1s fall 2 rise 1
""" + "".join(f"    server {node.node_name} {node.host}:{PORT}\n" for node in nodes))
    mesh.run("haproxy", [HAPROXY, "-db", "-f", path])


def inflict(fault: str, node: Node, nodes: Cluster, clients: Clients) -> None:
    """Causes a fault, and returns when the cluster is whole again."""
    def outlast_detection() -> None:
        begun = time.monotonic()
        nodes.wait_dead(node)
        time.sleep(max(0.0, begun + 2 * KEEPALIVE_S + 1 - time.monotonic()))
        if fault != "split":
            clients.wait_connected()
        time.sleep(clients.chance.uniform(0, 12))  # shorter or longer than the grace period

    if fault in ("kill", "drain"):
        node.kill() if fault == "kill" else nodes.drain(node)
        time.sleep(clients.chance.uniform(0, 5))
        nodes.restart(node)
    elif fault in ("freeze", "stall"):
        node.signal(signal.SIGSTOP)
        outlast_detection() if fault == "freeze" else time.sleep(clients.chance.uniform(0.3, 1.5))
        node.signal(signal.SIGCONT)
    else:
        if fault == "split":
            clients.history.partitions.append((clients.now(), math.inf))
        _partitions.cut([node], nodes.others(node) + [BALANCER] * (fault == "isolate"))
        outlast_detection()
        _partitions.heal()
    nodes.wait_agreed()
    clients.wait_connected()
    time.sleep(3)  # the nodes resolve conflicts, and may disconnect clients
    clients.wait_connected()
    nodes.wait_replicated()


def summarize(findings: list[Finding]) -> str:
    counts = collections.Counter("excluded " * each.is_excluded + each.kind for each in findings)
    return ", ".join(f"{kind}: {count}" for kind, count in sorted(counts.items())) or "no findings"


def soak(mesh: Mesh, count: int, seconds: float, faults: list[str], mqttjs: str) -> None:
    """Runs for at least so many seconds, and until each of the faults has happened."""
    chance = random.Random()
    nodes = mqtt_cluster(mesh, count, "stop.delay=3s", "drain.limit=5s",
                         f"writes.min_members={count // 2 + 1 if count > 2 else 1}")
    start_balancer(mesh, nodes)
    clients, done = Clients(mqttjs, chance), collections.Counter[str]()
    history, plan = clients.history, list[str]()
    try:
        clients.start()
        while clients.now() < seconds or set(faults) - set(done):
            clients.renew_devices()
            nodes.wait_replicated()
            plan = plan or chance.sample(faults, len(faults))
            fault, node, begun = plan.pop(), chance.choice(nodes), clients.now()
            print(f"  {begun:7.1f} s, {time.strftime('%T')}: {fault} {node.name}", flush=True)
            inflict(fault, node, nodes, clients)
            if fault == "split":
                history.partitions[-1] = history.partitions[-1][0], clients.now()
            clients.end_lives(begun)
            done[fault] += 1
            with clients.lock:
                print(f"             {summarize(find(history, is_final=False))}", flush=True)
        findings = clients.finish()
    finally:
        clients.close()
        _partitions.heal()
    violations = [finding for finding in findings if not finding.is_excluded]
    for finding in violations[:200]:
        print(f"  {finding.at:7.1f} s: {finding.kind}: {finding.text}")
    print(f"  {count} nodes, {clients.now():.0f} s, {dict(done)}: {len(history.messages)} messages,"
          f" {sum(map(len, history.arrivals.values()))} deliveries, "
          f"{sum(peer.connections for peer in clients.peers.values())} connections, "
          f"{sum(life.is_will_due for life in history.lives.values())} of {len(history.lives)} "
          f"wills due; {sum(end - cut for cut, end in history.partitions):.0f} s partitioned; "
          f"{summarize(findings)}", flush=True)
    check(not violations, summarize(violations))
