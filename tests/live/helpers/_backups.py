"""_backups.py - backs up five nodes while their sessions move, and restores onto three."""

import concurrent.futures
import itertools
import os
import random
import subprocess
import threading
import time

import _mqtt
from _mesh import BIN, check, wait_until
from _mqtt_nodes import return_to

MOVERS, BROADCASTS = 4, 3


def files(mesh, name):
    return _mqtt.settings(f"topics.file={mesh.folder}/{name}.topics",
                          f"shared.file={mesh.folder}/{name}.shared")


def weftd(*words, code=0, programs=BIN):
    done = subprocess.run([os.path.join(programs, "weftd"), *words], capture_output=True, text=True,
                          timeout=120, check=False)
    check(done.returncode == code, f"weftd {words} exits with {code}: {done}")
    return done.stdout + done.stderr


def start_cluster(mesh, names, *words, **options):
    nodes = []
    for name in names:
        nodes.append(_mqtt.start(mesh, name, *files(mesh, name), "--expect", str(len(names)),
                                 *words, seeds=nodes[:1], **options))
    mesh.wait_agreed(*nodes)
    return nodes


def restore(mesh, old_nodes, path, names, *words):
    for node in old_nodes:
        node.kill()
    for index, name in enumerate(names):
        weftd(*files(mesh, name), "--restore", path, "--shard", f"{index}/{len(names)}")
    return start_cluster(mesh, names, *words)


def leave_offline(node, name, *topics):
    device = _mqtt.connect(node, name, persistent=True)
    for topic in topics:
        device.subscribe(topic)
    device.disconnect()


def read_inbox(node, name):
    """Returns the payloads that are queued for a session."""
    device = return_to(node, name)
    payloads = [got.payload for got in _mqtt.remaining_messages(device, device)]
    device.disconnect()
    return payloads


class Fleet:
    """Devices that keep changing nodes without consuming anything, and a publisher."""

    def __init__(self, nodes, count):
        self.nodes, self.count, self.moves, self.is_over = nodes, count, 0, threading.Event()
        self.acknowledged = [0] * count
        for device in range(count):
            leave_offline(nodes[device % len(nodes)], f"d{device}", f"to/{device}", "all")
        self.publisher = _mqtt.connect(nodes[1])
        self.publisher.publish_many([("all", b"all %d" % i) for i in range(BROADCASTS)])

    def move(self, first):
        chooser = random.Random(first)
        while not self.is_over.is_set():
            name = f"d{chooser.randrange(first, self.count, MOVERS)}"
            return_to(chooser.choice(self.nodes), name, acknowledges=False).disconnect()
            self.moves += 1

    def publish(self):
        for device in itertools.cycle(range(self.count)):
            if self.is_over.is_set():
                return
            self.publisher.publish(f"to/{device}", b"%-200d" % self.acknowledged[device],
                                   retain=True)
            self.acknowledged[device] += 1


def back_up_and_restore(mesh, count):
    nodes, path = start_cluster(mesh, "abcde"), f"{mesh.folder}/backup"
    mesh.ctl(nodes[2], "config", "set", "role trader read:prices/**", code=None)
    mesh.ctl(nodes[3], "topic", "keep", "chat", "--last", "10")
    mesh.ctl(nodes[3], "topic", "publish", "chat", "hello")
    fleet = Fleet(nodes, count)
    with concurrent.futures.ThreadPoolExecutor(MOVERS + 1) as pool:
        jobs = [pool.submit(fleet.publish), *(pool.submit(fleet.move, i) for i in range(MOVERS))]
        try:
            wait_until(lambda: fleet.acknowledged[-1] or any(job.done() for job in jobs),
                       "each device has a message", 240)
            required, began = list(fleet.acknowledged), time.monotonic()
            result = mesh.json(nodes[4], "-t", "30s", "cluster", "backup", path)
            print(f"  {result} in {time.monotonic() - began:.2f} s, after {fleet.moves} moves")
        finally:
            fleet.is_over.set()
    for job in jobs:
        job.result()
    check("intact backup" in weftd("--verify", path), "the backup is intact")

    nodes = restore(mesh, nodes, path, "xyz")
    hosted = [mesh.counters(node)["sessions_offline"] for node in nodes]
    check(sum(hosted) == count and max(hosted) < 0.6 * count, f"the shards are even: {hosted}")
    check("role trader" in mesh.ctl(nodes[0], "config", "pull")[0], "the role is restored")
    check("hello" in mesh.ctl(nodes[1], "topic", "history", "chat")[0], "the history is restored")
    reader = _mqtt.connect(nodes[2])
    reader.subscribe("to/+")
    values = {got.topic: int(got.payload) for got in _mqtt.remaining_messages(reader, reader)}
    for device in range(count):
        got = [payload.strip() for payload in read_inbox(nodes[device % 3], f"d{device}")]
        own = range(max(required[device], len(got) - BROADCASTS))
        check(got == [b"all %d" % i for i in range(BROADCASTS)] + [b"%d" % i for i in own],
              f"device {device} has at least {required[device]} messages, in order: {got}")
        check(values[f"to/{device}"] >= required[device] - 1, f"the value of {device} is current")
