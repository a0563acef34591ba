"""_storm.py - random faults on five real nodes under load. Nodes are stopped and go on, or are
killed and start again; links are cut, with and without their connections. The faults and the load
are drawn from a seed. Judged is what clients saw:

- no request comes to a handler behind its deadline (_chaos.py judges each as it comes);
- no value of a topic that was acknowledged is replaced by one that was over before it was asked
  for;
- when all is quiet again, every node has the same topics, and each SET has an answer;
- no topic is gone that is tied to a living session, though its client was away when its node was
  started again."""

import collections
import random
import time

from _chaos import LATE_S, MACHINE, OVERDUE_GOAL_S, Asks, Caller, Handler, read_all
from _mesh import LIMIT_S, Failed, check, goal, wait_until
from _proxy import Links
from _tied import TiedMany
from _topics import OK, REPARTITION, Party, judge, wire

import signal

NODES, TOPICS = 5, 24
TIED = 4  # sessions with topics of their own, of each node
REQUESTS_S, SETS_S = 15, 8  # of each node's clients, a second
STOPS_S = (3, 8)
QUIET_S = 120  # everything is over by then, on any machine


class Write:
    """A SET, and what became of it."""

    def __init__(self, path):
        self.path, self.asked_at = path, time.monotonic()
        self.ended_at = self.code = self.version = None

    def __repr__(self):
        return f"{self.path} asked {self.asked_at:.2f} ended {self.ended_at} as {self.code}, " \
               f"version {self.version}"


class Served(Handler):
    """A handler on a node that may have been stopped."""

    def __init__(self, node, asks):
        self.host = node
        super().__init__(node.clients, asks)

    def judge_late(self, number, ask, late_s):
        """What the node had given to libzmq when it was stopped leaves when it goes on; no node can
        call it back. That was asked for before the stop."""
        for begun, ended in self.host.stops:
            if ask.asked_at < begun + 0.05 < ask.deadline + LATE_S and \
                    self.empty_at < ended + LATE_S + MACHINE.lost_s(ended):
                self.host.late_in_queue += 1
                return
        super().judge_late(number, ask, late_s)


class Place:
    """A node and its clients: a handler, a caller, and one that sets and watches all topics."""

    def __init__(self, node, storm):
        self.node = node
        node.stops, node.late_in_queue = [], 0
        self.handler = Served(node, storm.asks)
        self.caller = Caller(node.clients, storm.asks, storm.load)
        self.caller.timeouts_ms = (300, 1000, 3000, 10000)
        self.publisher = Party(node)
        self.publisher.subscribe("storm/**")
        self.instance = int.from_bytes(self.publisher.session[:8], "little")
        self.writes = {}  # by the number that its answer will have
        self.ask_at = self.set_at = time.monotonic()
        self.clients = [self.handler, self.caller, self.publisher]

    def hang_up(self):
        for client in self.clients:
            client.hang_up(linger=0)

    def is_over(self):
        return not self.caller.open and not self.writes

    def judge_silence(self):
        """Returns by how many seconds the oldest open request is overdue. A request that a stopped
        node has not read yet is answered when it goes on."""
        if self.node.is_paused:
            return 0.0
        since = self.node.stops[-1][1] if self.node.stops else 0.0
        now, overdue_s = time.monotonic(), 0.0
        for number in self.caller.open.values():
            due = max(self.caller.asks[number].deadline, since)
            overdue_s = max(overdue_s, now - due - MACHINE.lost_s(due))
            check(overdue_s < LIMIT_S, f"request {number} has no outcome")
        return overdue_s


class Storm:
    def __init__(self, mesh, links, seed):
        print(f"  seed {seed}", flush=True)
        self.mesh, self.links = mesh, links
        self.load, self.faults = random.Random(seed), random.Random(seed + 1)
        self.asks, self.asked = Asks(), 0
        self.writes, self.heard, self.killed = {}, [], set()
        self.outcomes, self.codes = collections.Counter(), collections.Counter()
        self.late_in_queues, self.overdue_s = 0, 0.0
        first = links.start(1, "n1")
        nodes = [first] + [links.start(n, f"n{n}", seeds=[first]) for n in range(2, NODES + 1)]
        mesh.wait_agreed(*nodes)
        self.places = {node.number: Place(node, self) for node in nodes}
        self.tied = TiedMany(mesh, nodes, TIED, seed + 2)
        wait_until(lambda: self.tied.are_whole(nodes), "all nodes have the tied topics")
        wait_until(lambda: all(mesh.counters(node)["copies_due"] == 0 for node in nodes),
                   "each session has its copy")
        self.has_faults = True
        self.done = collections.Counter()

    # ---- load ----

    def ask(self, place, now):
        targets = [other.handler.session for other in self.places.values()]
        if now >= place.ask_at:
            self.asked += 1
            place.ask_at = now + self.load.expovariate(REQUESTS_S)
            place.caller.ask(self.asked, targets)
        if now >= place.set_at:
            write = Write(f"storm/{self.load.randrange(TOPICS)}")
            number = len(self.writes) + 1
            place.set_at = now + self.load.expovariate(SETS_S)
            self.writes[number] = write
            place.writes[place.publisher.set_later(write.path, str(number))] = write

    def collect(self, place):
        for number in [n for n in place.writes if n in place.publisher.answers]:
            write = place.writes.pop(number)
            kind, fields, _ = place.publisher.answers.pop(number)
            write.ended_at, write.code = time.monotonic(), wire.number(fields, 1)
            if kind == wire.TOPIC:
                write.version = tuple(wire.number(fields, tag) for tag in (3, 4, 5))
            self.codes[write.code] += 1

    def turn(self, is_asking):
        """One look at every socket."""
        now = time.monotonic()
        for place in self.places.values():
            if is_asking:
                self.ask(place, now)
            read_all(place.clients)
            self.collect(place)
            self.overdue_s = max(self.overdue_s, place.judge_silence())
        self.tied.turn([place.node for _, place in sorted(self.places.items())])
        time.sleep(0.001)

    def turn_until(self, condition, claim, is_asking=False):
        end = time.monotonic() + QUIET_S
        while not condition():
            check(time.monotonic() < end, f"waited {QUIET_S} s: {claim}")
            self.turn(is_asking)

    # ---- faults: each is a generator that begins it, yields until when it lasts, and ends it ----

    def say(self, what):
        self.done[what.split()[0]] += 1
        print(f"  {time.monotonic() - self.begun:6.1f} s {what}", flush=True)

    def stop(self, seconds):
        node = self.faults.choice([place.node for _, place in sorted(self.places.items())])
        self.say(f"stop {node.node_name} for {seconds} s")
        begun = time.monotonic()
        node.signal(signal.SIGSTOP)
        yield lambda: time.monotonic() >= begun + seconds
        node.signal(signal.SIGCONT)
        node.stops.append((begun, time.monotonic()))

    def kill(self, _):
        number = self.faults.choice(sorted(self.places))
        place = self.places.pop(number)
        self.say(f"kill {place.node.node_name}")
        place.node.kill()
        self.tied.node_died(place.node)
        self.leave(place)
        self.killed.add(place.instance)
        seeds = [other.node for other in self.places.values()]
        node = self.links.spawn(number, place.node.node_name, seeds=seeds)
        yield lambda: " ready" in node.log()
        self.links.wait_listening(node)
        self.places[number] = Place(node, self)

    def cut(self, seconds):
        """Not more links at once than leave any two nodes a third that reaches both: what two sides
        of a split acknowledge, both can't keep."""
        a, b = self.faults.sample([p.node for _, p in sorted(self.places.items())], 2)
        is_stall = self.faults.random() < 0.5
        self.say(f"cut {a.node_name} from {b.node_name} for {seconds} s"
                 f"{', connections stand' if is_stall else ''}")
        end = time.monotonic() + seconds
        self.links.cut(a, b, is_stall)
        yield lambda: time.monotonic() >= end
        self.links.heal(a, b)

    def node_faults(self):
        """Round after round, each in another order."""
        while self.has_faults:
            deck = [(self.stop, seconds) for seconds in STOPS_S] + [(self.kill, 0)]
            self.faults.shuffle(deck)
            for fault, seconds in deck:
                yield from self.pause(2)
                yield from fault(seconds)

    def link_faults(self):
        while self.has_faults:
            yield from self.pause(3)
            yield from self.cut(self.faults.choice((1, 4, 9)))

    def pause(self, most_s):
        end = time.monotonic() + self.faults.uniform(0.2, most_s)
        yield lambda: time.monotonic() >= end

    # ---- the whole ----

    def run(self, seconds):
        """At least so long, and until each kind of fault has been there."""
        self.begun = time.monotonic()
        lanes = {lane: next(lane) for lane in (self.node_faults(), self.link_faults())}
        while lanes:
            self.has_faults = time.monotonic() < self.begun + seconds
            self.turn(is_asking=True)
            for lane, is_due in list(lanes.items()):
                if is_due():
                    lanes[lane] = next(lane, None)
                    if lanes[lane] is None:
                        del lanes[lane]
        self.turn_until(lambda: all(place.is_over() for place in self.places.values()),
                        "all that was asked is over")
        self.turn_until(self.tied.are_home, "sessions with topics are back")
        self.judge()

    def leave(self, place):
        """What a node's clients have seen; there is no more."""
        self.heard.append((place.node.node_name, place.publisher.heard))
        self.outcomes += place.caller.outcomes
        self.late_in_queues += place.node.late_in_queue
        place.hang_up()

    def judge(self):
        nodes = [place.node for _, place in sorted(self.places.items())]
        wait_until(lambda: self.turn(False) or self.mesh.json(
            nodes[0], "cluster", "status", code=None).get("converged"), "all agree", QUIET_S)
        self.tied.judge(nodes)
        tables = {}
        for place in self.places.values():
            tables[place.node.node_name] = place.publisher.fetch("storm/**")
        first = tables[nodes[0].node_name]
        for name, table in tables.items():
            check(table == first, f"{name} has the topics of {nodes[0].node_name}")
        for place in self.places.values():
            self.leave(place)
        for name, heard in self.heard:
            for path, updates in heard.items():
                judge(updates)
                self.judge_order(name, path, [int(update.text) for update in updates])
        for path, _, value in first:
            self.judge_last(path, int(value))
        print(f"  {dict(self.done)}; requests {dict(self.outcomes)}; SETs {dict(self.codes)}; "
              f"{self.late_in_queues} requests left a queue late", flush=True)
        goal("longest wait for an outcome after its deadline, under random faults", self.overdue_s,
             "s", at_most=OVERDUE_GOAL_S)
        check(self.outcomes["OK"] > 0 and self.codes[OK] > 0, "something was done")

    def judge_order(self, name, path, numbers):
        """No value comes behind one that was asked for when it was over already."""
        latest = None
        for number in numbers:
            write = self.writes[number]
            check(write.code != REPARTITION, f"{name}: {number} was refused, and is there: {write}")
            if latest is not None and write.ended_at is not None and \
                    write.ended_at < self.writes[latest].asked_at:
                raise Failed(f"{name}: {path} goes back from {latest} ({self.writes[latest]}) to "
                             f"{number} ({write})")
            if write.code == OK and (latest is None or
                                     write.asked_at > self.writes[latest].asked_at):
                latest = number

    def judge_last(self, path, number):
        """What was acknowledged last is there, unless its sequencer was killed, or something was
        under way together with it."""
        last = self.writes[number]
        for other, write in self.writes.items():
            if write.path == path and write.code == OK and last.ended_at is not None and \
                    last.ended_at < write.asked_at and write.version[1] not in self.killed:
                raise Failed(f"{path} is {number} ({last}), and {other} was acknowledged behind it "
                             f"({write})")


def storm(mesh, seed, seconds):
    with Links(mesh) as links:
        Storm(mesh, links, seed).run(seconds)
