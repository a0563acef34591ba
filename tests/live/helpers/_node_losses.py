"""_node_losses.py - loses one node at a time under retrying publishers and subscribers with `last`.

    kill     SIGKILL
    freeze   SIGSTOP until all publishers have continued elsewhere, then SIGKILL
    silence  its links to the other nodes discard packets while its clients go on, then SIGKILL

The node is then restarted, and the cluster is whole before the next loss. Every subscriber must
receive every acknowledged message once and in order, with ascending numbers and without `missed`,
and no call may fail. The clients are _durable.c, _durable.mjs and _durable.py:

    publish SERVERS PATH NAME [TIMEOUT]   publishes "NAME 1", "NAME 2", .. until SIGTERM;
                                          prints `ack N` or `fail N ERROR`
    subscribe SERVERS SELECTOR            prints `ready`, `message PATH NUMBER VALUE` and
                                          `missed PATH COUNT`"""

import collections
import json
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import time

import _partitions
from _http import api_key
from _mesh import SANITIZE, SOURCE, Failed, Mesh, check, outlast_cold_start, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")
KINDS = ("kill", "freeze", "silence")
# Well below the 2 s after which the node would declare its peers dead and serve alone. That would
# be a partition, in which acknowledged writes can be lost.
SILENCE_S = (0.2, 0.8)
LIMIT_S = 60
HISTORY = 100  # the last messages of each path that are compared on each node


class Client:
    """A client process whose output is checked line by line."""

    def __init__(self, mesh, name, words):
        self.name = name
        self.process = mesh.run(name.replace(" ", "-"), words,
                                env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY))
        self.offset = 0

    def poll(self):
        with open(self.process.out_path, "rb") as file:
            file.seek(self.offset)
            complete = b"".join(file.read().rpartition(b"\n")[:2])
        self.offset += len(complete)
        for line in complete.decode().splitlines():
            self.take(line, line.split())


class Publisher(Client):
    acked = 0
    acked_at = pause = 0.0  # the longest time between two acknowledgements

    def take(self, line, words):
        check(words[0] == "ack", f"no call of the {self.name} fails: {line}")
        now = time.monotonic()
        self.pause = max(self.pause, now - self.acked_at)
        self.acked, self.acked_at = max(self.acked, int(words[1])), now


class Subscriber(Client):
    def __init__(self, *words):
        super().__init__(*words)
        self.is_ready = False
        self.received, self.numbers = collections.Counter(), collections.Counter()

    def take(self, line, words):
        if line == "ready":
            self.is_ready = True
            return
        check(words[0] == "message", f"the {self.name} misses nothing: {line}")
        name = words[1].rpartition("/")[2]
        expected = self.received[name] + 1
        check(words[3:] == [name, str(expected)],
              f"the {self.name} receives `{name} {expected}` next, not: {line}")
        check(int(words[2]) > self.numbers[name],
              f"numbers ascend for the {self.name}: {line} after {self.numbers[name]}")
        self.received[name], self.numbers[name] = expected, int(words[2])


def programs(mesh, nodes):
    """Returns each client's command and servers, by name."""
    program = os.path.join(mesh.folder, "durable")
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                    "-DINTERVAL_MS=50", "-I", os.path.join(SOURCE, "client"),
                    os.path.join(HERE, "_durable.c"),
                    os.path.join(LIBRARY, "libweft.so"), "-lpthread"], check=True)
    python = [sys.executable, "-B", os.path.join(HERE, "_durable.py")]
    ports = ",".join(node.clients for node in nodes)
    return {
        "c": ([program], ports),
        "javascript": (["node", os.path.join(HERE, "_durable.mjs")],
                       ",".join(node.url for node in nodes)),
        "python": (python, ports),
        "http": (python, ",".join(f"http://{node.host}:{_partitions.WEB_PORT}" for node in nodes))}


class Losses:
    """Nodes and their clients. timeout: of the libraries' calls, in seconds."""

    def __init__(self, mesh, count, has_files, timeout):
        self.mesh = mesh
        # Idempotency keys hold across the cluster only for callers with a principal.
        os.environ["API_KEY"], users = api_key(mesh, "backend")
        settings = ["auth.chain=users,anonymous", f"auth.users_file={users}",
                    'permissions={"*": ["*"]}']
        self.nodes = _partitions.cluster(mesh, count, has_files, settings)
        outlast_cold_start()
        self.publishers = {}
        mesh.ctl(self.nodes[0], "topic", "keep", "loss/**", "--last", "10000")
        clients = programs(mesh, self.nodes)
        self.subscribers = [
            Subscriber(mesh, f"{name} subscriber", [*words, "subscribe", servers, "loss/**"])
            for name, (words, servers) in clients.items()]
        self.wait(lambda: all(each.is_ready for each in self.subscribers), "all have subscribed")
        for name, (words, servers) in clients.items():
            more = [str(timeout)] if name != "c" else []
            self.publishers[name] = Publisher(mesh, f"{name} publisher", [
                *words, "publish", servers, f"loss/{name}", name, *more])
        self.wait_progress()

    def wait(self, condition, claim):
        """Checks the clients' output until the condition holds."""
        def poll():
            for client in (*self.publishers.values(), *self.subscribers):
                client.poll()
            return condition()
        wait_until(poll, claim, LIMIT_S)

    def wait_acknowledged(self):
        """Waits until each publisher has three more acknowledgements, each at a later poll so that
        they were not all under way."""
        for _ in range(3):
            before = {each: each.acked for each in self.publishers.values()}
            self.wait(lambda: all(each.acked > count for each, count in before.items()),
                      f"publishers continue from { {each.name: n for each, n in before.items()} }")

    def wait_progress(self):
        self.wait_acknowledged()
        self.wait_delivered()

    def wait_delivered(self):
        acked = {name: each.acked for name, each in self.publishers.items()}
        for subscriber in self.subscribers:
            self.wait(lambda: all(subscriber.received[name] >= n for name, n in acked.items()),
                      f"the {subscriber.name} receives all acknowledged messages, {acked}")

    def lose(self, index, kind):
        """Loses and restarts a node. Returns the pause of each publisher, in seconds."""
        node = self.nodes[index]
        for publisher in self.publishers.values():
            publisher.pause = 0.0
        if kind == "freeze":
            node.signal(signal.SIGSTOP)
            self.wait_acknowledged()
        elif kind == "silence":
            _partitions.cut([node], self.nodes.others(node))
            end = time.monotonic() + random.uniform(*SILENCE_S)
            self.wait(lambda: time.monotonic() > end, "the silence ends")
        node.kill()
        if kind != "kill" or random.random() < 0.5:  # else it is back before its loss is detected
            self.wait_progress()
        _partitions.heal()
        restarted = self.nodes.respawn(node)
        self.wait(lambda: " ready" in restarted.log(), "the restarted node is ready")
        self.wait_whole()
        self.wait_progress()
        return {name: each.pause for name, each in self.publishers.items()}

    def wait_whole(self):
        checker = self.mesh.run("check", [
            os.path.join(os.environ["WEFT_BIN"], "weftctl"), "-s", self.nodes[0].clients,
            "-t", f"{LIMIT_S}s", "check", "cluster", "--nodes", str(len(self.nodes))])
        self.wait(lambda: checker.process.poll() is not None, "the cluster is whole")
        check(checker.process.returncode == 0, f"the cluster is whole: {checker.out()}")
        self.mesh.processes.remove(checker)

    def finish(self):
        """Stops the publishers and compares each node's history. Returns the number of messages."""
        for publisher in self.publishers.values():
            publisher.process.signal(signal.SIGTERM)
        for publisher in self.publishers.values():
            check(publisher.process.wait_exit(LIMIT_S) == 0, f"the {publisher.name} exits with 0")
            publisher.poll()
        self.wait_delivered()
        for name, publisher in self.publishers.items():
            expected = [f"{name} {n}" for n in range(1, publisher.acked + 1)][-HISTORY:]
            for node in self.nodes:
                self.wait(lambda: self.history(node, name) == expected,
                          f"the history of loss/{name} on {node.name} ends with {expected}")
        return sum(publisher.acked for publisher in self.publishers.values())

    def history(self, node, name):
        found = self.mesh.json(node, "topic", "history", f"loss/{name}", "--limit", str(HISTORY))
        return [message["value"] for message in found["messages"]]


def run_cluster(count, has_files, losses, timeout):
    """Runs one cluster, and prints a line of JSON for each loss and one for the end."""
    _partitions.enter_own_network()
    with Mesh() as mesh:
        run = Losses(mesh, count, has_files, timeout)
        # Clients leave a lost node and stay away, so the next victim is another one.
        index = random.randrange(count)
        for number, kind in enumerate(losses, 1):
            index = (index + random.randrange(1, count)) % count
            try:
                pauses = run.lose(index, kind)
            except Failed as why:
                raise Failed(f"loss {number}, {kind} of {run.nodes[index].node_name}: {why}"
                             ) from None
            print(json.dumps({"kind": kind, "pauses": pauses}), flush=True)
        print(json.dumps({"messages": run.finish()}), flush=True)


def print_report(rows):
    losses = [row for row in rows if "kind" in row]
    print(f"{len(losses)} losses, {sum(row.get('messages', 0) for row in rows)} messages")
    print("longest pause between acknowledgements, median and maximum in seconds:")
    for count, kind in sorted({(row["nodes"], row["kind"]) for row in losses}):
        pauses = [row["pauses"] for row in losses if (row["nodes"], row["kind"]) == (count, kind)]
        columns = [f"{name} {statistics.median(each[name] for each in pauses):.2f} "
                   f"{max(each[name] for each in pauses):.2f}" for name in pauses[0]]
        print(f"  {count} nodes, {len(pauses):3} x {kind:8}{'   '.join(columns)}")


def run_clusters(mesh, plans, timeout):
    """Runs clusters side by side, each in its own network namespace. Returns the longest pause.
    plans: (number of nodes, whether they have topics files, kinds of losses)"""
    if not shutil.which("node") or not os.path.exists("/usr/share/nodejs/ws"):
        print("SKIPPED: Node.js or node-ws is not installed")
        sys.exit(77)
    runs = [mesh.run(f"cluster-of-{plan[0]}", [sys.executable, "-B", os.path.abspath(__file__),
                                               json.dumps([*plan, timeout])]) for plan in plans]
    codes = [run.process.wait() for run in runs]
    if 77 in codes:
        print(runs[codes.index(77)].out())
        sys.exit(77)
    rows = [{"nodes": plan[0], **json.loads(line)}
            for plan, run in zip(plans, runs) for line in run.out().splitlines()]
    print_report(rows)
    for run in runs:
        if run.process.returncode != 0:
            print(run.log()[-200000:], file=sys.stderr)
    check(not any(codes), "all clusters pass: " + "; ".join(
        f"{run.name}: {run.log().splitlines()[-1:]}" for run, code in zip(runs, codes) if code))
    return max(pause for row in rows for pause in row.get("pauses", {}).values())


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that Mesh ends its processes
    run_cluster(*json.loads(sys.argv[1]))
