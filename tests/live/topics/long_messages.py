"""The readers of a room miss no message without being told, while nodes are killed, stopped and cut
off at random. The faults are other ones each time, unless WEFT_SEED names those to repeat."""

import json
import os
import random
import shutil
import signal
import sys
import time

from _mesh import SEED, check, goal, run_tests, sized, wait_until
from _proxy import Links

SECONDS = sized(25, 300)
READERS, RATE = sized(50, 200), 50


class Faults:
    """One after the other; any two nodes that are cut off leave a third that reaches both."""

    def __init__(self, links, seed):
        print(f"  seed {seed}", flush=True)
        self.links, self.dice = links, random.Random(seed)
        self.web = [32001 + self.dice.randrange(700) for _ in range(4)]
        self.kills, self.count = [], 0
        first = self.start(1)
        self.nodes = [first, self.start(2, first), self.start(3, first)]

    def start(self, number, *seeds):
        node = self.links.spawn(number, f"n{number}", "--web", "--set",
                                f"web.port={self.web[number]}", "--set",
                                f"web.host=127.0.1.{number}", seeds=seeds)
        self.links.wait_listening(node)
        return node

    def kill(self):
        node = self.dice.choice(self.nodes)
        self.nodes.remove(node)
        self.kills.append(time.time())
        node.kill()
        self.nodes.append(self.start(node.number, *self.nodes))

    def stop(self):
        node = self.dice.choice(self.nodes)
        node.signal(signal.SIGSTOP)
        time.sleep(self.dice.choice((0.3, 2, 8)))
        node.signal(signal.SIGCONT)

    def cut(self):
        a, b = self.dice.sample(self.nodes, 2)
        self.links.cut(a, b, self.dice.random() < 0.5)
        time.sleep(self.dice.choice((1, 4, 9)))
        self.links.heal(a, b)

    def run(self, seconds):
        """Begins with one fault of each kind, so that a short run has them all."""
        end, kinds = time.monotonic() + seconds, (self.kill, self.stop, self.cut)
        unused = self.dice.sample(kinds, len(kinds))
        while unused or time.monotonic() < end:
            (unused.pop() if unused else self.dice.choice(kinds))()
            self.count += 1
            time.sleep(self.dice.uniform(0.5, 4))


def readers_are_told_of_what_they_miss(mesh):
    node_js = shutil.which("node")
    if node_js is None:
        print("SKIPPED: Node.js is not installed")
        sys.exit(77)
    with Links(mesh) as links:
        faults = Faults(links, SEED)
        mesh.wait_agreed(*faults.nodes)
        urls = ",".join(f"ws://127.0.1.{number}:{faults.web[number]}/weft" for number in (1, 2, 3))
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "_readers.mjs")
        readers = mesh.run("readers", [node_js, script, urls, str(READERS), str(RATE)])
        wait_until(lambda: "ready" in readers.out(), "all readers are there")
        faults.run(SECONDS)
        readers.signal(signal.SIGTERM)
        check(readers.wait_exit(90) == 0, "the readers have the last message")
    seen = json.loads(readers.out().splitlines()[-1])
    # What was acknowledged just before its sequencer was killed may have been there alone.
    lacking = [value for value, at in seen.pop("lacking")
               if not any(at - 1 < killed < at + 1 for killed in faults.kills)]
    print(f"  {faults.count} faults, {len(faults.kills)} of them kills; {seen}", flush=True)
    check(seen["sent"] > 0, "messages were sent")
    goal("messages acknowledged during the faults", seen["sent"], at_least=SECONDS * RATE / 4)
    check(not lacking, f"readers lack messages and were not told: {lacking[:9]}")
    check(seen["twice"] == 0 and seen["disorder"] == 0, "each message comes once, in order")


run_tests([readers_are_told_of_what_they_miss])
