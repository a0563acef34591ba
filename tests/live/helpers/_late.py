"""_late.py - what was told as over never happens later, whatever stood still and for how long.

Each case pauses something, asks for work whose time ends in the pause, lets the pause last for some
seconds, and ends it. No time is a verdict: what was told as over, or given up by its caller, before
the pause ended must not be done after it."""

import collections
import os
import signal
import subprocess
import time

from _cuts import start_behind_cut
from _mesh import BIN, check, wait_until
from _topics import OK, REMOVE, REPARTITION, UNKNOWN, Party, turn_until, wire

EVERY_S = 0.02  # a request


class Service(Party):
    """Handles `work`, and remembers what it did."""

    def __init__(self, node):
        super().__init__(node)
        self.done = collections.Counter()
        self.handle("work", self.work)

    def work(self, _, text):
        self.done[text] += 1
        return text


class Caller(Party):
    """Asks without waiting; `outcomes`: by text."""

    def __init__(self, node):
        self.outcomes, self.texts = {}, {}
        super().__init__(node)

    def request_later(self, text, timeout_ms):
        self.texts[self.last + 1] = text
        self.ask(wire.REQUEST, {1: "work", 2: wire.STRING, 3: timeout_ms}, text.encode())

    def receive(self, kind, fields, body, correlation):
        if kind in (wire.RESPONSE, wire.ERROR) and correlation in self.texts:
            self.outcomes[self.texts.pop(correlation)] = wire.number(fields, 1)
        else:
            super().receive(kind, fields, body, correlation)


def stop(node):
    """Returns when it stands."""
    node.signal(signal.SIGSTOP)

    def stands():
        with open(f"/proc/{node.pid}/stat") as file:
            return file.read().rsplit(")", 1)[1].split()[0] == "T"
    wait_until(stands, f"{node.name} stands still")


def go_on(node):
    node.signal(signal.SIGCONT)


def wait_whole(mesh, *nodes):
    """Until all are alive to each other and have the same topics."""
    for node in nodes:
        mesh.wait_members(node, {other.node_name: "alive" for other in nodes}, limit_s=90)
    wait_until(lambda: mesh.json(nodes[0], "cluster", "status", code=None).get("converged"),
               "the nodes agree", 90)


class Cut:
    """Two nodes with a cut between them, once begun."""

    def __init__(self, mesh):
        a = start_behind_cut(mesh, "a", "127.0.0.2")
        b = start_behind_cut(mesh, "b", "127.0.0.3", seeds=[a])
        self.mesh, self.nodes = mesh, (a, b)
        mesh.wait_agreed(a, b)

    def begin(self):
        for node in self.nodes:
            node.way.cut()

    def end(self):
        for node in self.nodes:
            node.way.heal()
        wait_whole(self.mesh, *self.nodes)
        for node in self.nodes:
            node.way.let_out()


# ---- requests ------------------------------------------------------------------------------------

def nothing_is_done_late(service, caller, begin, end, seconds, is_caller_paused=False):
    """Asks again and again for something within a second, until two seconds before the pause ends.
    What is asked just before its node is held dead is not taken back."""
    def ask_until_served(text):
        def served():
            last = f"{text} {len(caller.outcomes)}"
            caller.request_later(last, 5000)
            turn_until(lambda: last in caller.outcomes, "an outcome", service, caller)
            return caller.outcomes[last] == OK
        wait_until(served, "requests are served", 90)
    ask_until_served("before")
    begin()
    begun = time.monotonic()
    asked = []
    while not asked or time.monotonic() < begun + seconds - 2:
        asked.append(f"number {len(asked)}")
        caller.request_later(asked[-1], 1000)
        time.sleep(EVERY_S)
        service.progress(0)
        caller.progress(0)
    if not is_caller_paused:
        turn_until(lambda: all(text in caller.outcomes for text in asked), "all are told an end",
                   service, caller)
    turn_until(lambda: time.monotonic() > begun + seconds, "the pause lasts", service, caller,
               limit_s=seconds + 60)
    done = set(service.done)
    end()
    ask_until_served("after")
    turn_until(lambda: all(text in caller.outcomes for text in asked), "all have an end",
               service, caller)
    late = [text for text in asked if text in service.done and text not in done]
    check(not late, f"{len(late)} of {len(asked)} requests were carried out when they were over")
    check(max(service.done.values()) == 1, "none twice")


def requests_across_a_cut(mesh, seconds):
    cut = Cut(mesh)
    a, b = cut.nodes
    nothing_is_done_late(Service(b), Caller(a), cut.begin, cut.end, seconds)


def requests_with_a_stopped_node(mesh, of_caller, seconds):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    node = a if of_caller else b
    nothing_is_done_late(Service(b), Caller(a), lambda: stop(node), lambda: go_on(node), seconds,
                         is_caller_paused=of_caller)


# ---- commands ------------------------------------------------------------------------------------

def commands_to_a_stopped_node(mesh, seconds):
    """By id and by filter: sessions are closed, and given roles. All begin before the others hold
    the node dead, and so are sent to it."""
    a, b, c = mesh.trio()
    held = [Party(c) for _ in range(4)]
    of_c = "$ServerName is 'c'"
    wait_until(lambda: mesh.json(a, "session", "ls", "-f", of_c)["total"] == 4, "they are known")
    stop(c)
    begun = time.monotonic()
    commands = [subprocess.Popen([os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "1s",
                                  "session", *words], stdout=subprocess.DEVNULL,
                                 stderr=subprocess.DEVNULL)
                for words in (("close", "-f", of_c), ("close", held[0].session_id()),
                              ("roles", held[1].session_id(), "--add", "trader"),
                              ("roles", "-f", of_c, "--add", "auditor"))]
    check(all(command.wait(60) != 0 for command in commands), "each says that it was not done")
    wait_until(lambda: time.monotonic() > begun + seconds, "the pause lasts", seconds + 60)
    go_on(c)
    wait_whole(mesh, a, b, c)
    wait_until(lambda: mesh.json(a, "session", "ls", "-f", of_c, code=None).get("complete", True),
               "c answers a again")
    check(mesh.json(c, "session", "ls", "-f", f"{of_c} and not $ClientType is 'cli'")["total"] == 4,
          "no session was closed late")
    for role in ("trader", "auditor"):
        check(mesh.json(c, "session", "ls", "-f", f"hasRoles '{role}'", code=None)["total"] == 0,
              f"no session became {role} late")


# ---- topics --------------------------------------------------------------------------------------

def the_later_value_stays(mesh, nodes, publisher, begin, end, seconds):
    """Topics of the last node are set while that is paused, and once more when the end of the first
    SET was told."""
    a, b = nodes
    first = [publisher.set_later(f"late/{i}", "first") for i in range(32)]
    check(all(publisher.code(number) == OK for number in first), "all are set")
    paths = [row["path"] for row in mesh.json(a, "topic", "ls", "late/+")["topics"]
             if row["sequencer"] == b.node_name]
    # What is created has a term of its own, higher with each: set in reverse order, the new ones
    # would be below the old ones half of the time.
    check(publisher.code(publisher.ask(REMOVE, {1: "late/**"})) == OK, "all are removed")
    begin()
    begun = time.monotonic()
    numbers = [publisher.set_later(path, "old") for path in paths]
    codes = [publisher.code(number) for number in numbers]
    check(all(code in (OK, UNKNOWN, REPARTITION) for code in codes), f"told of the old: {codes}")
    for path in reversed(paths):
        wait_until(lambda path=path: publisher.set_now(path, "new") == OK, f"{path} is set anew")
    turn_until(lambda: time.monotonic() > begun + seconds, "the pause lasts", publisher,
               limit_s=seconds + 60)
    end()
    wait_whole(mesh, *nodes)
    for node in nodes:
        values = {path: value for path, _, value in Party(node).fetch("late/**")}
        old = [path for path in paths if values[path] != b"new"]
        check(not old, f"{node.name} has what was set last of {len(paths)} topics, but not {old}")


def topics_across_a_cut(mesh, seconds):
    cut = Cut(mesh)
    the_later_value_stays(mesh, cut.nodes, Party(cut.nodes[0]), cut.begin, cut.end, seconds)


def topics_with_a_stopped_sequencer(mesh, seconds):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    the_later_value_stays(mesh, (a, b), Party(a), lambda: stop(b), lambda: go_on(b), seconds)
