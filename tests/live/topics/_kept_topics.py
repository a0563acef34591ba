"""_kept_topics.py - topics in files while all nodes are killed: what was confirmed 2 s before is
there after the next start."""

import os
import random
import time

from _mesh import check, wait_until
from _topics import OK, Party

TOPICS = 20  # of each node's client
SETS_PER_S = 170  # of each
KEPT_S = 2
LOAD_S = 3.0
KILLS_S = 1.0


class Writer:
    """A client that sets topics of its own to ascending numbers, at an even pace."""

    def __init__(self, number):
        self.number = number
        self.values = [0] * TOPICS
        self.confirmed = [[] for _ in range(TOPICS)]  # (when, value)
        self.count = 0
        self.party = None

    def path(self, topic):
        return f"kept/{self.number}/{topic}"

    def begin(self, node):
        self.party, self.under_way = Party(node), {}
        self.began, self.sent = time.monotonic(), 0

    def turn(self):
        while self.sent < (time.monotonic() - self.began) * SETS_PER_S:
            topic = self.sent % TOPICS
            self.sent += 1
            self.values[topic] += 1
            value = self.values[topic]
            self.under_way[self.party.set_later(self.path(topic), str(value))] = topic, value
        self.party.progress(0)
        for asked in [asked for asked in self.under_way if asked in self.party.answers]:
            topic, value = self.under_way.pop(asked)
            if self.party.code(asked) == OK:
                self.confirmed[topic].append((time.monotonic(), value))
                self.count += 1

    def end(self):
        self.party.hang_up(linger=0)

    def least(self, topic, until):
        return max((value for at, value in self.confirmed[topic] if at <= until), default=0)


def start_all(mesh, names):
    """All nodes at once, which find each other by the first one."""
    words = [["--set", f"topics.file={os.path.join(mesh.folder, name)}.topics",
              "--set", "expect=3"] for name in names]
    first = mesh.start(names[0], *words[0])
    nodes = [first, *(mesh.start(name, *more, seeds=[first])
                      for name, more in zip(names[1:], words[1:]))]
    mesh.wait_ready(*nodes)
    return nodes


def judge(nodes, writers, until):
    """What each node has as soon as it serves clients. Then all agree."""
    readers = [Party(node) for node in nodes]
    for node, reader in zip(nodes, readers):
        there = {path: int(value) for path, _, value in reader.fetch("kept/**")}
        for writer in writers:
            for topic in range(TOPICS):
                least = writer.least(topic, until)
                found = there.get(writer.path(topic), 0)
                check(found >= least, f"{node.name} has {writer.path(topic)} at {found}, and "
                      f"{least} was confirmed {KEPT_S} s before the first node was killed")
                writer.values[topic] = max(writer.values[topic], found)
    wait_until(lambda: len({str(reader.fetch("kept/**")) for reader in readers}) == 1,
               "all nodes agree")
    for reader in readers:
        reader.hang_up(linger=0)


def last_write(mesh, names):
    """Until when each node has written, by time.monotonic: long ago where cores are scarce."""
    files = [os.path.join(mesh.folder, name + ".topics") for name in names]
    return min(os.stat(file).st_mtime for file in files) - time.time() + time.monotonic()


def kill_rounds(mesh, rounds, seed=0, is_strict=True):
    """Kills all nodes within a second, so many times. is_strict: they must also write in time."""
    dice = random.Random(seed)
    names = ["a", "b", "c"]
    writers = [Writer(number) for number in range(3)]
    until = 0
    for _ in range(rounds):
        dice.shuffle(names)
        nodes = start_all(mesh, names)
        judge(nodes, writers, until)
        for writer, node in zip(writers, nodes):
            writer.begin(node)
        killed = time.monotonic() + LOAD_S
        ends = [killed + dice.random() * KILLS_S for _ in nodes]
        ends[dice.randrange(3)] = killed
        while any(node.process.poll() is None for node in nodes):
            for node, writer, end in zip(nodes, writers, ends):
                if node.process.poll() is not None:
                    continue
                if time.monotonic() >= end:
                    node.kill()
                else:
                    writer.turn()
            time.sleep(0.002)
        for writer in writers:
            writer.end()
        until = (killed if is_strict else min(killed, last_write(mesh, names))) - KEPT_S
    judge(start_all(mesh, names), writers, until)
    count = sum(writer.count for writer in writers)
    check(count > 0, "SETs were confirmed")
    print(f"  {rounds} times, {count} SETs were confirmed")
