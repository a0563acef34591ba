#!/usr/bin/env python3
"""mqtt.py - compares weftd with mosquitto, and any other MQTT broker, under `weftbench mqtt`.

    bench/peers/mqtt.py [--shapes pairs,fanout] [--qos 0] [--broker 'NAME=COMMAND']

Each round starts every broker afresh for each shape, in rotating order, and offers all the same
rate. The table has the medians of the broker's CPU time per delivered message, and of the latency.
A further broker must listen on 127.0.0.1:1883 and accept anonymous clients.
"""

import argparse
import ctypes
import os
import resource
import shlex
import socket
import statistics
import subprocess
import sys
import tempfile
import time

import _arena
from _servers import START_LIMIT_S, Server, run_weftbench

ADDRESS = ("127.0.0.1", 1883)
CLONE_NEWNET = 0x40000000
# All shapes deliver the same number of messages per second: NAME -> (words, deliveries per publish)
SHAPES = {
    "pairs": (["-c", 1000], 1),
    "fanout": (["--shape", "fanout", "-c", 1000], 1000),
    "shared": (["--shape", "shared", "--publishers", 1000, "-c", 5], 1),
    "10000": (["-c", 5000], 1),
}
# Without the first setting mosquitto delays small packets, and without the second it drops QoS 1.
MOSQUITTO = ("set_tcp_nodelay true\nmax_queued_messages 0\nallow_anonymous true\nlog_type error\n"
             f"user root\nlistener {ADDRESS[1]} {ADDRESS[0]}\n")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", default=os.path.join(_arena.ROOT, "build", "release", "bin"))
    parser.add_argument("--shapes", default=",".join(SHAPES))
    parser.add_argument("--qos", default="0,1")
    parser.add_argument("--rate", type=int, default=20000, help="deliveries per second")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--broker", action="append", default=[], metavar="NAME=COMMAND")
    options = parser.parse_args()
    if not set(options.shapes.split(",")) <= set(SHAPES):
        parser.error(f"--shapes takes {', '.join(SHAPES)}")
    if not all("=" in broker for broker in options.broker):
        parser.error("--broker takes NAME=COMMAND")
    return options


def list_brokers(options: argparse.Namespace, folder: str) -> dict[str, list[str]]:
    path = os.path.join(folder, "mosquitto.conf")
    with open(path, "w") as file:
        file.write(MOSQUITTO)
    brokers = {"weft": [os.path.join(options.bin, "weftd"), "--mqtt"],
               "mosquitto": ["/usr/sbin/mosquitto", "-c", path]}
    for name, command in (broker.split("=", 1) for broker in options.broker):
        brokers[name] = shlex.split(command)
    return brokers


def renew_network() -> None:
    """Leaves the previous broker's closed connections behind, which could block the port."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("cannot create a network namespace")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def wait_for_port(server: Server) -> None:
    end = time.monotonic() + START_LIMIT_S
    while time.monotonic() < end and server.process.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(ADDRESS) == 0:
                return
        time.sleep(0.02)
    sys.exit(f"{' '.join(server.words)} does not listen on {ADDRESS[0]}:{ADDRESS[1]}")


def measure(options: argparse.Namespace, server: Server, shape: str, qos: str) -> list[float]:
    """Returns microseconds of CPU per delivery, and the p50 and p99 of the latency."""
    words, deliveries = SHAPES[shape]
    wait_for_port(server)
    result = run_weftbench(options, [
        "mqtt", "-s", f"{ADDRESS[0]}:{ADDRESS[1]}", *words, "--qos", qos,
        "-r", max(1, options.rate // deliveries), "-d", f"{options.seconds * 1000:.0f}ms",
        "--warmup", "500ms"], options.seconds)
    latency = result["latency_us"]
    return [result["cost"]["cpu_us_per_receipt"], latency["p50"], latency["p99"]]


def compare(options: argparse.Namespace, folder: str, shape: str, qos: str) -> None:
    brokers = list_brokers(options, folder)
    names = list(brokers)
    runs: dict[str, list[list[float]]] = {name: [] for name in names}
    for number in range(options.rounds):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            renew_network()
            server = Server(folder, name, brokers[name])
            runs[name].append(measure(options, server, shape, qos))
            server.stop()
    medians = {name: [statistics.median(column) for column in zip(*runs[name])] for name in names}
    for name, (cpu, p50, p99) in medians.items():
        print(f"| {shape} | {qos} | {name} | {cpu:.2f} | {medians['weft'][0] / cpu:.2f} "
              f"| {p50:.0f} | {p99:.0f} |", flush=True)


def main() -> None:
    options = parse_options()
    _arena.enter("mosquitto")
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print("| Shape | QoS | Broker | CPU per delivery, µs | weft : broker | p50, µs | p99, µs |")
    print("|---|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        for shape in options.shapes.split(","):
            for qos in options.qos.split(","):
                compare(options, folder, shape, qos)


if __name__ == "__main__":
    main()
