"""_fanout.py - bursts of updates for a crowd of subscribers, and callers who have nothing to do
with them: what becomes of their requests, of the node's standing in the mesh, of its memory."""

import os
import signal
import struct
import time

from _mesh import BIN, check, goal, resident_bytes, wait_until
from _topics import OK, REPARTITION, SET, Party, turn_until, wire

LIMIT_S = 120
OF_ONE_MAX = 500  # sessions that open at once: a busy machine needs 5 s for 2,000, and they give up
BEGIN_S = 5.0     # a SET that could not begin by then is refused
PING_EVERY_S = 0.05
REQUESTS_LEAST = 30
WAITED_S = 5.0  # of an uninvolved request: far beyond what it takes, and within its own time
P99_S = 0.1     # of uninvolved requests, while their way has a core
AWAY_S = 0.25   # of a node's loop: so long that its peers may suspect it for that
MIB = 1 << 20


def say_together(party, messages):
    """Sends (kind, fields, body) in one frame; returns the numbers of the answers."""
    frame, numbers = [struct.pack("<4sBBH", b"WEFT", 1, 1, 0)], []
    for kind, fields, body in messages:
        party.last += 1
        encoded = wire.fields_encode(fields)
        message = struct.pack("<BBHIQ", kind, wire.WANTS_ANSWER, len(encoded), len(body),
                              party.last) + encoded + body
        party.sent.append(frame[0] + message)
        frame.append(message)
        numbers.append(party.last)
    party.socket.send(b"".join(frame))
    return numbers


def waited_s(node):
    """How long the node's loop could run, and had no core."""
    with open(f"/proc/{node.pid}/schedstat", encoding="ascii") as file:
        return int(file.read().split()[1]) / 1e9


def waited_by_all_s(pids):
    """The same for all threads of these processes together."""
    waited_ns = 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as file:
                waited_ns += int(file.read().split()[1])
    return waited_ns / 1e9


class Caller(Party):
    """Asks a handler again and again, and notes how long each answer took."""

    def __init__(self, node):
        super().__init__(node)
        self.asked, self.waits, self.next_at = {}, [], 0.0

    def turn(self):
        now = time.monotonic()
        if now >= self.next_at:
            self.next_at = now + PING_EVERY_S
            number = self.ask(wire.REQUEST, {1: "ping", 2: wire.STRING, 3: 10000}, b"x")
            self.asked[number] = now

    def receive(self, kind, fields, body, correlation):
        if kind == wire.RESPONSE and correlation in self.asked:
            self.waits.append(time.monotonic() - self.asked.pop(correlation))
            check(wire.number(fields, 1) == OK, f"an uninvolved request is answered: {fields}")
        else:
            super().receive(kind, fields, body, correlation)


class Crowd:
    """Three nodes; subscribers at the first one, in parts that each have a selector. They share the
    machine, and stand for readers elsewhere: with a `nice` value they leave the cores to the nodes,
    and read slowly."""

    def __init__(self, mesh, sessions, selectors, *settings, nice=0):
        self.mesh = mesh
        self.leaves_cores = nice > 0
        self.nodes = mesh.trio(*settings)
        self.parts = []
        node = self.nodes[0]
        for i, selector in enumerate(selectors):
            share = sessions // len(selectors)
            part = []
            for before in range(0, share, OF_ONE_MAX):
                there = min(before + OF_ONE_MAX, share)
                part.append(mesh.run(f"crowd-{i}", [
                    "nice", "-n", str(nice), os.path.join(BIN, "weftctl"), "-s", node.clients,
                    "-o", "jsonl", "--prop", f"crowd={i}", "session", "open",
                    "--number", str(there - before)]))
                wait_until(lambda i=i, there=there: self.count(i) == there, "they are all there",
                           LIMIT_S)
            vector = mesh.json(node, "session", "subscribe", "-f", f"crowd is '{i}'", selector)
            check(vector["applied"] == share, f"all subscribe: {vector}")
            self.parts.append(part)
        self.handler = Party(node)
        self.handler.handle("ping", lambda path, text: text)
        self.callers = [Caller(node) for node in self.nodes[:2]]
        self.before = [mesh.counters(node) for node in self.nodes]
        self.on_the_way = [os.getpid()] + [node.pid for node in self.nodes[:2]]
        self.waited_before_s = waited_s(node)
        self.all_waited_before_s = waited_by_all_s(self.on_the_way)

    def count(self, part):
        return self.mesh.json(self.nodes[0], "session", "ls", "-f", f"crowd is '{part}'",
                              "--limit", "1", code=None).get("total", 0)

    def stop_reading(self, part):
        for process in self.parts[part]:
            process.signal(signal.SIGSTOP)

    def burst(self, publisher, frames, sets, topics):
        """So many frames, each with so many SETs; returns when all are answered, and well. Only a
        busy machine may be too slow for some."""
        begun = time.monotonic()
        numbers = []
        for _ in range(frames):
            numbers += say_together(publisher, [
                (SET, {1: f"b/{i % topics}", 2: wire.STRING}, str(i).encode())
                for i in range(sets)])

        def done():
            for caller in self.callers:
                caller.turn()
            return all(number in publisher.answers for number in numbers)
        turn_until(done, "all SETs are confirmed", publisher, self.handler, *self.callers,
                   limit_s=LIMIT_S)
        took_s = time.monotonic() - begun
        codes = {publisher.code(number) for number in numbers}
        check(codes <= ({OK} if took_s < BEGIN_S else {OK, REPARTITION}),
              f"and well: {codes} after {took_s:.1f} s")

    def judge(self, most_bytes):
        """Requires that all uninvolved requests are answered and that no node is declared dead.
        The goals allow for the time in which the processes had no core."""
        def done():
            for caller in self.callers:
                if len(caller.waits) + len(caller.asked) < REQUESTS_LEAST:
                    caller.turn()
            return all(len(caller.waits) >= REQUESTS_LEAST and not caller.asked
                       for caller in self.callers)
        turn_until(done, "every uninvolved request is answered", self.handler, *self.callers)
        after = [self.mesh.counters(node) for node in self.nodes]
        waits = sorted(wait for caller in self.callers for wait in caller.waits)
        changes = {name: sum(now[name] - then[name] for now, then in zip(after, self.before))
                   for name in ("suspicions", "deaths")}
        longest_s = after[0]["longest_turn_us"] / 1e6
        without_core_s = waited_s(self.nodes[0]) - self.waited_before_s
        all_without_core_s = waited_by_all_s(self.on_the_way) - self.all_waited_before_s
        p99_s = waits[len(waits) * 99 // 100]
        resident = resident_bytes(self.nodes[0].pid)
        print(f"  {len(waits)} uninvolved requests: p50 {waits[len(waits) // 2] * 1000:.1f}, p99 "
              f"{p99_s * 1000:.1f}, longest {waits[-1] * 1000:.1f} ms; "
              f"longest turn {longest_s * 1000:.1f} ms; without a core for {without_core_s:.1f} s; "
              f"{changes}; {resident / MIB:.0f} MiB resident", flush=True)
        check(changes["deaths"] == 0, f"no node is held dead: {changes}")
        if changes["suspicions"] > 0:
            goal("longest iteration in a burst with suspicions", longest_s, "s",
                 at_most=AWAY_S + without_core_s)
        if self.leaves_cores:
            goal("p99 of uninvolved requests", p99_s, "s", at_most=P99_S + all_without_core_s)
        goal("slowest uninvolved request", waits[-1], "s", at_most=WAITED_S)
        goal("resident memory after the burst", resident / MIB, "MiB", at_most=most_bytes / MIB)
