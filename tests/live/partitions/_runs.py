"""_runs.py - a run starts a cluster, injects one fault while devices subscribe, unsubscribe, start
clean and change nodes, and checks _promises.py. Runs mostly wait, so they share one process, each
with its own loopback addresses and firewall table. It needs _partitions.enter_own_network()."""

import asyncio
import collections
import concurrent.futures
import dataclasses
import datetime
import math
import os
import random
import shutil
import signal
import subprocess

import _mqtt
import _partitions
import _promises
from _cluster import Cluster
from _devices import LOGIN_S, POOL_TOPIC, SHORT_EXPIRY_S, TOPICS, Device, Lost, Publisher, now
from _mesh import BIN, LIMIT_S, SMALL, Failed, Mesh, check
from _mqtt import HOUR_S, V3, V5
from _promises import SETTLE_S, WILL_GRACE_S

PARTITIONS = ["dropping", "rejecting", "one-way", "bridged"]
DEVICES = 12
PUBLISH_INTERVAL_S = 0.4
FROZEN_PATIENCE_S = 2  # as with a short keepalive, so that devices leave a frozen node
STEPPED_OUT_S = 60  # a node that has stepped out repeatedly is ready 50 s after the repair


@dataclasses.dataclass
class Plan:
    kind: str  # one of PARTITIONS, "freeze" or "upgrade"
    nodes: int
    seconds: float
    seed: int
    programs: tuple = (BIN,)  # folders, which the nodes use in turn

    def __str__(self):
        return f"{self.kind}-{self.nodes}-{self.seed}"


@dataclasses.dataclass
class Fault:
    pairs: list = dataclasses.field(default_factory=list)  # of nodes, the first cannot reach
    frozen: object = None
    began: float = math.inf
    settled: float = math.inf  # SETTLE_S after its end

    def separates(self, node, other):
        return any({a.host, b.host} == {node.host, other.host} for a, b in self.pairs)


async def sleep_until(moment):
    await asyncio.sleep(max(0, moment - now()))


async def change_firewall(rules):
    _partitions.require_own_network()
    await asyncio.to_thread(subprocess.run, ["nft", "-f", "-"], input=rules, text=True, check=True)


class Run:
    def __init__(self, plan, lane, mesh):
        self.plan, self.lane, self.mesh = plan, lane, mesh
        self.random, self.fault = random.Random(plan.seed), Fault()
        self.story, self.messages, self.tasks, self.started = [], [], [], now()
        self.hosts = [f"127.0.{1 + lane}.{11 + index}" for index in range(plan.nodes)]
        self.devices = [self.draw_device(f"d{number}") for number in range(DEVICES)]
        self.witness = Device("witness", V5, 1, HOUR_S, self.note)
        self.casualty = Device("casualty", V5, 1, 0, self.note)

    def draw_device(self, name):
        version = self.random.choice([V3, V5, V5])
        is_brief = version == V5 and self.random.random() < 0.5
        return Device(name, version, self.random.choice([1, 2]),
                      SHORT_EXPIRY_S if is_brief else HOUR_S, self.note)

    def clock(self, moment):
        return f"{moment - self.started:.2f}"

    def note(self, text):
        self.story.append(f"{self.clock(now())} {text}")

    def spawn(self, coroutine):
        self.tasks.append(asyncio.create_task(coroutine))
        return self.tasks[-1]

    # ---- the cluster ----

    def start_node(self, index, programs=None):
        programs = programs or self.plan.programs[index % len(self.plan.programs)]
        name, host = "abcde"[index], self.hosts[index]
        settings = [f"host={host}", "mqtt.on=true", f"mqtt.host={host}"]
        if self.plan.kind == "upgrade":
            settings.append(f"topics.file={os.path.join(self.mesh.folder, name)}.topics")
        node = self.mesh.start(name, *SMALL, *_mqtt.settings(*settings), seeds=self.hosts,
                               port=_partitions.CLIENT_PORT, programs=programs)
        node.host = host
        return node

    def start_nodes(self):
        self.nodes = Cluster(self.mesh, self.start_node, self.plan.nodes)

    def restart_node(self, index, programs):
        self.note(f"{self.nodes[index].node_name} restarts from {programs}")
        self.nodes.drain(self.nodes[index], 2 * LIMIT_S)
        self.nodes.restart(self.nodes[index], programs=programs)

    async def upgrade(self):
        for programs in (BIN, self.plan.programs[0]):
            for index in range(self.plan.nodes):
                await asyncio.to_thread(self.restart_node, index, programs)
                await asyncio.sleep(self.plan.seconds / self.plan.nodes / 2)

    async def freeze(self):
        self.note(f"{self.fault.frozen.node_name} freezes")
        self.fault.frozen.signal(signal.SIGSTOP)
        self.casualty.connection.close()
        await asyncio.sleep(self.plan.seconds)
        self.fault.frozen.signal(signal.SIGCONT)

    async def partition(self):
        """In a bridged partition, one node reaches both sides. A one-way partition drops either all
        packets in one direction, or only those of the connections that one side has opened."""
        kind, nodes = self.plan.kind, self.random.sample(self.nodes, self.plan.nodes)
        nodes = nodes[kind == "bridged":]
        size = self.random.randint(1, len(nodes) - 1)
        self.fault.pairs = [(a, b) for a in nodes[:size] for b in nodes[size:]]
        action = "meta l4proto tcp reject with tcp reset" if kind == "rejecting" else "drop"
        if kind != "one-way":
            self.fault.pairs += [(b, a) for a, b in self.fault.pairs]
        elif self.random.random() < 0.7:
            action = f"tcp dport {{ {nodes[0].port('gossip')}, {nodes[0].port('forward')} }} drop"
        rules = "".join(f"ip saddr {a.host} ip daddr {b.host} {action}\n"
                        for a, b in self.fault.pairs)
        self.note(f"cut from {[node.node_name for node in nodes[:size]]} to "
                  f"{[node.node_name for node in nodes[size:]]}: {action}")
        # The resets that the firewall sends must pass it.
        await change_firewall(f"table ip lane{self.lane} {{\nchain cut {{\n"
                              "type filter hook input priority 0\n" +
                              "tcp flags & rst == rst accept\n" * (kind == "rejecting") +
                              f"{rules}}}\n}}\n")
        try:
            await asyncio.sleep(self.plan.seconds)
        finally:
            await change_firewall(f"delete table ip lane{self.lane}\n")

    # ---- the clients ----

    async def keep_publishing(self, publisher, draw):
        while now() < self.fault.settled:
            await asyncio.sleep(PUBLISH_INTERVAL_S)
            try:
                await publisher.connect()
                self.spawn(publisher.publish(draw.choice(TOPICS), draw.choice([1, 2])))
            except Lost:
                pass

    def patience_at(self, node):
        """A device gives up early only on the frozen node. Dropping its connection to another one,
        which may be waiting for the frozen one, would rightly cause its will."""
        is_frozen = node is self.fault.frozen and now() < self.fault.settled
        return FROZEN_PATIENCE_S + 1.5 if is_frozen else LOGIN_S  # a silent replica delays for 2 s

    async def connect(self, device, draw, **options):
        """Tries one node after another, until the device is connected."""
        failed = None
        while not device.is_connected():
            check(now() < self.fault.settled + LIMIT_S, f"{device.name} can log in")
            node = draw.choice(self.nodes.others(failed))
            device.patience_s = self.patience_at(node)
            try:
                await device.login(node, FROZEN_PATIENCE_S if node is self.fault.frozen and
                                   now() < self.fault.settled else LOGIN_S, **options)
            except Lost as why:
                device.note(f"has failed: {why}")
                failed = node
                await asyncio.sleep(0.2)

    async def act(self, device, draw):
        """Takes one random step. Returns False if the device stays away until the end."""
        choice, unused = draw.random(), [each for each in TOPICS if each not in device.topics()]
        if unused and (choice < 0.3 or not device.topics()):
            await device.subscribe(draw.choice(unused))
        elif choice < 0.45:
            await device.unsubscribe(draw.choice(device.topics()))
        elif choice < 0.75:
            await device.leave()
        elif choice < 0.82:
            await device.leave()
            await self.connect(device, draw, is_clean=True)
        elif choice < 0.86:  # the clean session ends too, so nothing of it is left at the merge
            await device.leave()
            await self.connect(device, draw, is_clean=True, is_durable=False)
            await device.leave()
            return False
        elif choice < 0.89 and device.expiry_s == HOUR_S and device.has_session:
            await device.leave()
            return False
        return True

    async def live(self, device, draw):
        """Acts from the start of the fault until shortly after its end, and stays connected."""
        acts_at = now() + draw.uniform(0, 5)
        while True:
            try:
                if not device.is_connected() and not device.has_session:
                    device.doubt(TOPICS, is_waived=True)
                await self.connect(device, draw)
                await device.ping()
                if acts_at < now() < self.fault.settled - SETTLE_S / 2:
                    if not await self.act(device, draw):
                        if not device.has_session:
                            device.doubt(TOPICS, is_waived=True)
                        await self.has_probed.wait()
                    acts_at = now() + draw.uniform(0.5, 6)
                    continue
            except Lost as why:
                device.note(f"has lost its connection: {why}")
            await asyncio.sleep(0.5)

    async def start_clients(self):
        for device in self.devices:
            await device.login(self.random.choice(self.nodes), LOGIN_S)
            for topic in self.random.sample(TOPICS, 2):
                await device.subscribe(topic)
            device.note(f"has protocol level {device.version}, QoS {device.qos}, "
                        f"expiry {device.expiry_s} s")
        self.publishers = [Publisher(node, self.messages) for node in self.nodes]
        for publisher in self.publishers:
            await publisher.connect()
        if self.plan.kind == "freeze":
            self.fault.frozen, other = self.random.sample(self.nodes, 2)
            await self.witness.login(other, LOGIN_S)
            await self.witness.subscribe("wills")
            await self.casualty.login(self.fault.frozen, LOGIN_S, is_clean=True, is_durable=False)
            for device in self.devices:
                device.patience_s = self.patience_at(device.connection.node)

    async def wait_stepped_in(self):
        """A node can step out just as its links are repaired, and then stays out for at least 10 s.
        If one still refuses clients, the fault lasts until it is back."""
        end, was_out = now() + STEPPED_OUT_S, False
        for publisher in self.publishers:
            while " stepped-out " in publisher.node.log():
                try:
                    await publisher.connect()
                    break
                except Lost:
                    check(now() < end, f"{publisher.node.node_name} steps in again")
                    was_out = True
                    await asyncio.sleep(0.5)
        if was_out:
            self.note("all nodes have stepped in")
            self.fault.settled = now() + SETTLE_S
            await sleep_until(self.fault.settled)

    async def probe(self):
        """Publishes to every topic at every node, and requires the acknowledgments."""
        for publisher in self.publishers:
            await publisher.connect()
        probes = [publisher.publish(topic, 1 + index % 2) for topic in TOPICS
                  for index, publisher in enumerate(self.publishers)]
        check(all(await asyncio.gather(*probes)), "a whole cluster acknowledges all messages")

    async def play(self):
        await asyncio.to_thread(self.start_nodes)
        await self.start_clients()
        await asyncio.to_thread(self.mesh.wait_agreed, *self.nodes)
        self.has_probed = asyncio.Event()
        for publisher in self.publishers:
            self.spawn(self.keep_publishing(publisher, random.Random(self.random.random())))
        for device in self.devices:
            self.spawn(self.live(device, random.Random(self.random.random())))
        await asyncio.sleep(1)
        self.fault.began = now()
        faults = {"freeze": self.freeze, "upgrade": self.upgrade}
        await faults.get(self.plan.kind, self.partition)()
        self.note("the fault has ended")
        self.fault.settled = now() + SETTLE_S
        await sleep_until(self.fault.settled)
        await self.wait_stepped_in()
        await self.probe()  # while some devices are away
        self.has_probed.set()
        await self.wait_for(lambda: all(device.is_connected() for device in self.devices))
        await self.probe()
        if self.fault.frozen is not None:  # an adopter's grace period begins with the adoption
            await sleep_until(self.fault.began + WILL_GRACE_S + SETTLE_S)
        await self.wait_for(lambda: not any(_promises.lost_messages(self)))
        for task in self.tasks:
            if task.done():
                task.result()
        return _promises.violations(self)

    async def wait_for(self, condition):
        end = now() + LIMIT_S / 2
        await asyncio.sleep(0.5)
        while not condition() and now() < end:
            await asyncio.sleep(1)

    def stop(self):
        for task in self.tasks:
            task.cancel()
        for client in [*self.devices, self.witness, *getattr(self, "publishers", [])]:
            if client.connection is not None:
                client.connection.close()
        for process in self.mesh.processes:
            if process.process.poll() is None:
                process.kill()

    def count(self, counts):
        counts[f"{self.plan.kind} runs"] += 1
        counts["acknowledged messages"] += sum(m.acknowledged < math.inf for m in self.messages)
        for device, message, is_owed in _promises.deliveries(self):
            counts["owed deliveries"] += is_owed
            counts["missed across a cut"] += not is_owed and message.name not in device.received \
                and message.topic != POOL_TOPIC
        for device in self.devices:
            logins = [each for each in device.logins if each.confirmed < math.inf]
            counts["logins"] += len(logins)
            counts["clean starts"] += sum(each.is_clean for each in logins)
            counts["new sessions"] += sum(e.had_session and not e.is_present for e in logins)
            counts["subscriptions"] += len(device.subscriptions)
            counts["repeats"] += device.repeats


def report(run, found, folder):
    """Prints the first violation of each kind and device, and keeps the story and the logs."""
    groups = collections.defaultdict(list)
    for kind, device, text in found:
        groups[kind, device.name if device else "-"].append(text)
    lines = [f"{run.plan} ({run.plan.seconds:.1f} s): {kind}: {name}: {texts[0]} ({len(texts)} in "
             "all)" for (kind, name), texts in groups.items()]
    print("\n".join(lines), flush=True)
    names = {name for _, name in groups}
    story = [line for line in run.story if folder or line.split()[1] in names or
             line.split()[1][1:].isalpha() or len(line.split()[1]) == 1]
    if folder is None:
        print("\n".join(story))
        for process in run.mesh.processes:
            print(f"--- {process.name}\n{process.log()[-4000:]}")
        return
    kept = shutil.copytree(run.mesh.folder, os.path.join(folder, str(run.plan)), dirs_exist_ok=True)
    with open(os.path.join(kept, "story"), "w") as file:
        file.write("\n".join([*lines, *story, ""]))


async def play_lane(lane, plans, counts, failures, folder):
    await asyncio.sleep(lane / 2)  # starting is what takes processor time
    while plans:
        with Mesh() as mesh:
            run = Run(plans.pop(0), lane, mesh)
            run.note(f"started at {datetime.datetime.now(datetime.timezone.utc):%T.%f}")
            try:
                found = await run.play()
            except (Failed, Lost) as why:
                found = [("no result", None, repr(why))]
            finally:
                run.stop()
            run.count(counts)
            failures.update({kind for kind, _, _ in found})
            counts["failed runs"] += bool(found)
            if found:
                report(run, found, folder)


async def play_lanes(plans, lanes, folder):
    counts, failures = collections.Counter(), collections.Counter()
    asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(lanes))
    playing = asyncio.gather(*(play_lane(lane, plans, counts, failures, folder)
                               for lane in range(lanes)))
    lag_s = 0.0  # shows whether the machine was overloaded
    while not playing.done():
        began = now()
        await asyncio.sleep(0.1)
        lag_s = max(lag_s, now() - began - 0.1)
    playing.result()
    print(", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
    print(f"the clients were up to {lag_s:.2f} s late")
    for kind, count in failures.most_common():
        print(f"FAILED: {kind}, in {count} runs")
    return not failures


def play(plans, lanes, folder=None):
    """Plays `lanes` plans at a time, prints the counts, and returns whether all promises held. The
    stories and logs of failed runs are copied to the folder, or else printed."""
    return asyncio.run(play_lanes(list(plans), lanes, folder))
