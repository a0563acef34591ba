"""_balanced.py - programs behind a load balancer that sends each connection to any node. Judged is
that each keeps its session, and what it had."""

import json
import os
import random
import signal
import sys
import time

from _mesh import SOURCE, check, wait_until
from _proxy import Balancer

SESSIONS, WATCHERS, TOPICS = 40, 4, 5


class Programs:
    """Sessions, topic watchers and two handlers, one in Python, all behind the balancer."""

    def __init__(self, mesh, balancer, nodes):
        self.mesh, self.nodes = mesh, nodes
        self.held = mesh.ctl_stream(balancer, "session", "open", "--number", str(SESSIONS),
                                    "--prop", "desk=fx")
        self.watchers = [mesh.ctl_stream(balancer, "topic", "sub", "prices/**")
                         for _ in range(WATCHERS)]
        self.handler = mesh.ctl_stream(balancer, "reply", "echo", "--echo")
        python = mesh.run("python", [sys.executable, os.path.join(SOURCE, "examples", "client.py"),
                                     balancer.clients, "serve", "py"])
        python.wait_log("serving py")
        self.python_id = python.wait_log(r"session (\S+) on node").group(1)
        self.ids = sorted(line["id"] for line in self.lines(self.held))
        check(len(self.ids) == SESSIONS, "all sessions stand")
        for number, session in enumerate(self.ids):
            mesh.ctl(nodes[0], "session", "roles", session, "--add", f"role-{number}")

    @staticmethod
    def lines(stream):
        return [json.loads(line) for line in stream.out().splitlines()]

    def publish(self, text):
        for number in range(TOPICS):
            self.mesh.ctl(self.nodes[number % len(self.nodes)], "topic", "set",
                          f"prices/{number}", text)

    def has_all(self, node):
        """Whether all sessions are active, with what they had. A dead node may not answer."""
        rows = self.mesh.json(node, "session", "ls", "-f", "desk is 'fx'", "--keys", "$Roles",
                              "--limit", "1000", code=None)["sessions"]
        return [(row["id"], row["state"], row["properties"].get("$Roles")) for row in
                sorted(rows, key=lambda row: row["id"])] == \
            [(session, "active", f'"role-{number}"') for number, session in enumerate(self.ids)]

    def judge(self, text):
        """Waits until all is as it was, and new values have come to each watcher."""
        for node in self.nodes:
            wait_until(lambda: self.has_all(node), f"{node.name} knows all sessions as they were")
        check(len(self.lines(self.held)) == SESSIONS, "no session was replaced")
        self.publish(text)
        for watcher in self.watchers:
            last = {}

            def has_last():
                last.update({line["path"]: line["value"] for line in self.lines(watcher)})
                return last == {f"prices/{number}": text for number in range(TOPICS)}
            wait_until(has_last, f"{watcher.name} ends with the last values")
        out, _ = self.mesh.ctl(self.nodes[0], "req", "--wait", "20s", "echo", text)
        check(out == text + "\n", f"the handler is there: {out!r}")
        out, _ = self.mesh.ctl(self.nodes[0], "req", "--wait", "20s", "py", text)
        check(out == f"hello {text}, this is Python\n", f"the one in Python too: {out!r}")
        self.mesh.ctl(self.nodes[0], "session", "get", self.python_id)


def run(mesh, seconds, seed):
    """Cuts connections at random for so long, and until as many sessions have moved as there are.
    Then kills a node."""
    dice = random.Random(seed)
    nodes = list(mesh.trio())
    with Balancer(*nodes, is_random=True) as balancer:
        programs = Programs(mesh, balancer, nodes)
        end_s = time.monotonic() + seconds
        taken = 0
        while time.monotonic() < end_s or taken <= SESSIONS:
            balancer.cut_all(share=dice.choice((0.05, 0.3, 1)))
            programs.publish(f"{dice.random()}")
            time.sleep(dice.random())
            taken = sum(mesh.counters(node)["sessions_taken"] for node in nodes)
        programs.judge("after the cuts")
        print(f"  {balancer.cuts} connections cut, {taken} times a session went to another node")
        wait_until(lambda: all(mesh.counters(node)["copies_due"] == 0 for node in nodes),
                   "each session has its copy")
        lost = nodes.pop(dice.randrange(3))
        balancer.use(*nodes)
        began_s = time.monotonic()
        lost.signal(signal.SIGKILL)
        programs.nodes = nodes
        wait_until(lambda: programs.has_all(nodes[0]), "all sessions go on elsewhere")
        print(f"  all back {time.monotonic() - began_s:.1f} s after the death of a node")
        programs.judge("after the death")
