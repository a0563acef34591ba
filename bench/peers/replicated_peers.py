#!/usr/bin/env python3
"""replicated_peers.py - compares replicated MQTT sessions on weft and on RabbitMQ.

    bench/peers/replicated_peers.py [--rabbitmq DIRECTORY] [--weftd NAME=PROGRAM] [--rounds N]

Each system has three nodes, and acknowledges a QoS 1 message to a persistent session when its
copies are synced to disk: all three in weft, and two of three in RabbitMQ's quorum queues. Each
round starts every system afresh, in rotating order. The table has the medians and ranges, and
weft's ratio to each other system within a round.

DIRECTORY contains RabbitMQ's rabbitmq-server. WEFT_BIN names the directory of weft's programs."""

import argparse
import contextlib
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
os.environ.setdefault("WEFT_BIN", os.path.join(ROOT, "build", "release", "bin"))
sys.path.insert(0, os.path.join(ROOT, "tests", "live", "helpers"))
from _mesh import BIN, Failed, check, resident_bytes, wait_until  # noqa: E402
from _mqtt import (CONNACK, HOUR_S, SUBACK, V5, Client, connect, connect_packet,  # noqa: E402
                   subscribe_packet)
from _partitions import enter_own_network  # noqa: E402

NODES = range(3)
LOADS = {"1,000 messages/s": ["-c", "200", "-r", "1000"], "pipelined": ["-c", "4", "-P", "500"]}
SESSIONS, LOGINS_AT_ONCE = 1000, 50
RECOVERY_LIMIT_S = 180
RABBITMQ = """
listeners.tcp = none
mqtt.listeners.tcp.1 = 127.0.0.1:{port}
mqtt.durable_queue_type = quorum
mqtt.prefetch = 1024
log.console = true
log.file = false
cluster_formation.peer_discovery_backend = classic_config
""" + "".join(f"cluster_formation.classic_config.nodes.{n} = n{n}@localhost\n" for n in NODES)


class Node:
    """A server, in a process group of its own because RabbitMQ starts from a script."""

    def __init__(self, folder: str, number: int, words: list[str], **environment: str) -> None:
        self.mqtt = "127.0.0.1", mqtt_port(number)
        self.log = os.path.join(folder, f"n{number}.log")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=os.environ | environment, start_new_session=True)

    def wait_log(self, text: str) -> None:
        def is_logged() -> bool:
            with open(self.log, errors="replace") as log:
                logged = log.read()
            check(self.process.poll() is None, f"the node runs: {logged}")
            return text in logged
        wait_until(is_logged, f"{self.log} has {text!r}", RECOVERY_LIMIT_S)

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def resident_mib(self) -> float:
        pids = subprocess.run(["pgrep", "-g", str(self.process.pid)], capture_output=True,
                              check=True).stdout.split()
        return max(resident_bytes(int(pid)) for pid in pids) / 2**20


def mqtt_port(number: int) -> int:
    return 1883 + number


def start_weft(program: str, folder: str, number: int) -> Node:
    settings = [f"mqtt.port={mqtt_port(number)}", f"topics.file={folder}/n{number}.topics",
                "topics.fsync=always", "copies.number=2", "writes.min_members=2"]
    program, *more = program.split()
    settings += more
    return Node(folder, number, [
        program, "--mqtt", "--name", f"n{number}", "--port", str(7310 + 10 * number), "--seed",
        "127.0.0.1:7311", *(word for each in settings for word in ("--set", each))])


def start_rabbitmq(programs: str, folder: str, number: int) -> Node:
    base = os.path.join(folder, f"n{number}")
    for suffix, text in ((".conf", RABBITMQ.format(port=mqtt_port(number))),
                         (".plugins", "[rabbitmq_mqtt].")):
        with open(base + suffix, "w") as file:
            file.write(text)
    return Node(folder, number, [os.path.join(programs, "rabbitmq-server")], HOME=folder,
                PATH=f"{programs}:{os.environ['PATH']}", RABBITMQ_NODENAME=f"n{number}@localhost",
                RABBITMQ_CONFIG_FILE=base + ".conf", RABBITMQ_MNESIA_BASE=base,
                RABBITMQ_LOG_BASE=base, RABBITMQ_ENABLED_PLUGINS_FILE=base + ".plugins",
                RABBITMQ_DIST_PORT=str(25672 + number),
                RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-setcookie benchmark")


@contextlib.contextmanager
def cluster(name: str, program: str) -> Iterator[list[Node]]:
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        if name == "RabbitMQ":  # its port mapper would otherwise detach, and outlive the run
            mapper = subprocess.Popen([os.path.join(program, "epmd")])
            stack.callback(mapper.wait)
            stack.callback(mapper.kill)
        nodes = []
        for number in NODES:
            nodes.append((start_rabbitmq if name == "RabbitMQ" else start_weft)(
                program, folder, number))
            stack.callback(nodes[-1].process.wait)
            stack.callback(nodes[-1].signal, signal.SIGKILL)
        for node in nodes:
            node.wait_log("Server startup complete" if name == "RabbitMQ" else " info ready")
        yield nodes


def run_load(nodes: list[Node], load: str, seconds: float) -> dict[str, float]:
    done = subprocess.run(
        [f"{BIN}/weftbench", "mqtt", "-s", ",".join("%s:%d" % node.mqtt for node in nodes),
         "--route", "remote", "--persistent", "--qos", "1", "-z", "64", *LOADS[load], "--check",
         "-d", f"{seconds}s", "--timeout", "60s", "--json", "-"], capture_output=True, text=True)
    check(done.returncode == 0, f"weftbench passes: {done.stdout}{done.stderr}")
    report: Any = json.loads(done.stdout)
    return {f"{load}: CPU per message, µs": report["cost"]["cpu_us_per_receipt"],
            f"{load}: deliveries/s": report["receipts"]["per_s"],
            f"{load}: p50, ms": report["latency_us"]["p50"] / 1000,
            f"{load}: p99, ms": report["latency_us"]["p99"] / 1000}


def create_sessions(nodes: list[Node]) -> float:
    """Returns the time in which the sessions log in, subscribe and go offline."""
    begun = time.monotonic()
    for first in range(0, SESSIONS, LOGINS_AT_ONCE):
        clients = {number: Client(nodes[number % len(nodes)])
                   for number in range(first, first + LOGINS_AT_ONCE)}
        for number, client in clients.items():
            client.send(connect_packet(V5, f"d{number}", clean=False, session_expiry=HOUR_S) +
                        subscribe_packet(V5, [(f"own/{number}", 1)]))
        for client in clients.values():
            check(client.expect(CONNACK).code == 0 and client.expect(SUBACK, 1).code == 1,
                  "the session is created")
            client.close()
    return time.monotonic() - begun


def recover(nodes: list[Node], number: int) -> float:
    """Sends the signal to a subscriber's node. Returns the time until the subscriber has, on
    another node, a message that was acknowledged before and one that was published afterwards."""
    reader = connect(nodes[2], "reader", persistent=True, acknowledges=False)
    reader.subscribe("data")
    connect(nodes[0]).publish("data", b"before")
    missing, begun = {b"before", b"after"}, time.monotonic()
    nodes[2].signal(number)

    def attempt() -> bool:
        with contextlib.suppress(Failed, OSError):  # a client retries whatever the error is
            connect(nodes[0]).publish("data", b"after")
            with contextlib.closing(connect(nodes[1], "reader", persistent=True)) as resumed:
                while missing:
                    missing.discard(resumed.message().payload)
        return not missing
    wait_until(attempt, "the subscriber receives both messages", RECOVERY_LIMIT_S)
    return time.monotonic() - begun


def measure(name: str, program: str, options: argparse.Namespace) -> dict[str, float]:
    figures = {}
    if "load" in options.parts:
        with cluster(name, program) as nodes:
            for load in LOADS:
                figures |= run_load(nodes, load, options.seconds)
    if "crash" in options.parts:
        with cluster(name, program) as nodes:
            figures["Memory of an empty node, MiB"] = nodes[0].resident_mib()
            figures[f"Creating {SESSIONS:,} sessions, s"] = create_sessions(nodes)
            figures["Memory of a node with them, MiB"] = nodes[0].resident_mib()
            figures["Recovery from a crash, s"] = recover(nodes, signal.SIGKILL)
    if "silence" in options.parts:
        with cluster(name, program) as nodes:
            figures["Recovery from a silent node, s"] = recover(nodes, signal.SIGSTOP)
    print(name, figures, file=sys.stderr, flush=True)
    return figures


def format_range(values: list[float]) -> str:
    digits = 0 if statistics.median(values) >= 100 else 2
    return "{1:,.{0}f} ({2:,.{0}f}-{3:,.{0}f})".format(
        digits, statistics.median(values), min(values), max(values))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rabbitmq", metavar="DIRECTORY")
    parser.add_argument("--weftd", action="append", default=[], metavar="NAME=PROGRAM",
                        help="another build of weft, which settings may follow")
    parser.add_argument("--parts", nargs="+", choices=("load", "crash", "silence"),
                        default=("load", "crash", "silence"))
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3, help="of each load")
    options = parser.parse_args()
    enter_own_network()
    systems = {"weft": f"{BIN}/weftd"} | dict(each.split("=", 1) for each in options.weftd)
    if options.rabbitmq:
        systems["RabbitMQ"] = os.path.abspath(options.rabbitmq)
    names = list(systems)
    runs: dict[str, list[dict[str, float]]] = {name: [] for name in names}
    for number in range(options.rounds):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            runs[name].append(measure(name, systems[name], options))
    heads = ["Measure", *names, *(f"÷ {name}" for name in names[1:])]
    print(f"| {' | '.join(heads)} |\n{'|---' * len(heads)}|")
    for figure in runs["weft"][0]:
        columns = [[run[figure] for run in runs[name]] for name in names]
        columns += [[own / value for own, value in zip(columns[0], other)] for other in columns[1:]]
        print(f"| {figure} | {' | '.join(map(format_range, columns))} |")


main()
