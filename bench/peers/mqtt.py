#!/usr/bin/env python3
"""mqtt.py - compares weftd with mosquitto, and any other MQTT broker, under `weftbench mqtt`.

    bench/peers/mqtt.py [--shapes pairs,fanout] [--qos 0] [--flashmq PROGRAM]
                        [--weftd NAME=PROGRAM] [--broker 'NAME=COMMAND']

Each round starts every broker afresh for each shape, in rotating order. The pipelined shapes
saturate it, and the others offer a fixed rate. The table has the medians and ranges of the broker's
CPU time per delivered message, and of weft's ratio to it within a round.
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
TLS_PORT, SECOND_PORT = 8883, 1884
PIPELINED = ["-c", 4, "-P", 500, "-z", 64, "--mqtt-version", "3.1.1"]
JSON = [*PIPELINED, "--payload", "json"]
# NAME -> (words, deliveries per publish, or 0 for a closed loop)
SHAPES = {
    "pipelined": (JSON, 0),
    "topics": ([*JSON, "--topics", 10000], 0),
    "binary": (PIPELINED, 0),
    "secure": (JSON, 0),
    "cluster": ([*JSON, "--persistent", "--route", "remote"], 0),
    "pairs": (["-c", 1000], 1),
    "fanout": (["--shape", "fanout", "-c", 1000], 1000),
    "shared": (["--shape", "shared", "--publishers", 1000, "-c", 5], 1),
    "10000": (["-c", 5000], 1),
}
# Without the first setting mosquitto delays small packets, and without the second it drops QoS 1.
MOSQUITTO = ("set_tcp_nodelay true\nmax_queued_messages 0\nallow_anonymous true\nlog_type error\n"
             f"user root\nlistener {ADDRESS[1]} {ADDRESS[0]}\n")
FLASHMQ = ("thread_count 1\nallow_anonymous true\nquiet true\n"
           "max_qos_msg_pending_per_client 65535\nmax_qos_bytes_pending_per_client 100000000\n")
FLASHMQ_LISTENER = ("listen {\nprotocol mqtt\ninet_protocol ip4\ninet4_bind_address 127.0.0.1\n"
                    "tcp_nodelay true\n")
PERMISSIONS = '{"*": ["read:weftbench/**", "update_topic:weftbench/**"]}'


def parse_options() -> argparse.Namespace:
    parser = _arena.new_parser(__doc__)
    parser.add_argument("--shapes", default=",".join(SHAPES))
    parser.add_argument("--qos", default="0,1")
    parser.add_argument("--rate", type=int, default=20000, help="deliveries per second")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--broker", action="append", default=[], metavar="NAME=COMMAND")
    parser.add_argument("--flashmq", metavar="PROGRAM")
    parser.add_argument("--weftd", action="append", default=[], metavar="NAME=PROGRAM",
                        help="another build of weft")
    options = parser.parse_args()
    if not set(options.shapes.split(",")) <= set(SHAPES):
        parser.error(f"--shapes takes {', '.join(SHAPES)}")
    if not all("=" in broker for broker in options.broker + options.weftd):
        parser.error("--broker takes NAME=COMMAND, and --weftd NAME=PROGRAM")
    return options


def write_file(folder: str, name: str, text: str) -> str:
    path = os.path.join(folder, name)
    with open(path, "w") as file:
        file.write(text)
    return path


def make_certificate(folder: str) -> None:
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mqtt",
                    "-addext", f"subjectAltName=IP:{ADDRESS[0]}", "-keyout", "key.pem",
                    "-out", "cert.pem"], cwd=folder, check=True, capture_output=True)


def list_brokers(options: argparse.Namespace, folder: str, shape: str) -> dict[str, list[str]]:
    """Returns the commands of the brokers that support the shape."""
    weft, mosquitto = ["--mqtt", "--set", "topics.file="], MOSQUITTO
    flashmq = f"{FLASHMQ}{FLASHMQ_LISTENER}port {ADDRESS[1]}\n}}\n"
    if shape == "secure":
        cert, key = f"{folder}/cert.pem", f"{folder}/key.pem"
        acl = write_file(folder, "acl", "topic readwrite weftbench/#\n")
        weft += ["--set", f"mqtt.certificate={cert}", "--set", f"mqtt.certificate_key={key}",
                 "--set", f"permissions={PERMISSIONS}"]
        mosquitto += (f"acl_file {acl}\nlistener {TLS_PORT} {ADDRESS[0]}\n"
                      f"certfile {cert}\nkeyfile {key}\n")
        flashmq += (f"mosquitto_acl_file {acl}\n{FLASHMQ_LISTENER}port {TLS_PORT}\n"
                    f"fullchain {cert}\nprivkey {key}\n}}\n")
    builds = [f"weft={options.bin}/weftd", *options.weftd]
    brokers = {name: [program, *weft] for name, program in (each.split("=", 1) for each in builds)}
    if shape == "cluster":
        return brokers
    brokers["mosquitto"] = ["/usr/sbin/mosquitto", "-c", write_file(folder, "m.conf", mosquitto)]
    if options.flashmq:
        brokers["FlashMQ"] = [options.flashmq, "-c", write_file(folder, "f.conf", flashmq)]
    if shape != "secure":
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


def measure(options: argparse.Namespace, folder: str, command: list[str], shape: str,
            qos: str) -> list[float]:
    """Returns microseconds of CPU per delivery, the p50 and p99 of the latency, and the rate."""
    words, deliveries = SHAPES[shape]
    more = ["-r", max(1, options.rate // deliveries)] if deliveries else []
    servers, ports = [Server(folder, "first", command)], [ADDRESS[1]]
    wait_for_port(servers[0])
    if shape == "secure":
        more, ports = ["--ca", f"{folder}/cert.pem"], [TLS_PORT]
    if shape == "cluster":
        servers.append(Server(folder, "second", [
            *command, "--name", "second", "--port", "7320", "--seed", f"{ADDRESS[0]}:7311",
            "--set", f"mqtt.port={SECOND_PORT}"]))
        ports.append(SECOND_PORT)
        for server in servers:
            server.wait_for(r" ready\n")
    result = run_weftbench(options, [
        "mqtt", "-s", ",".join(f"{ADDRESS[0]}:{port}" for port in ports), *words, *more,
        "--qos", qos, "-d", f"{options.seconds * 1000:.0f}ms", "--warmup", "500ms"],
        options.seconds)
    for server in servers:
        server.stop()
    latency = result["latency_us"]
    return [result["cost"]["cpu_us_per_receipt"], latency["p50"], latency["p99"],
            result["receipts"]["per_s"]]


def format_range(values: list[float]) -> str:
    return f"{statistics.median(values):.2f} ({min(values):.2f}-{max(values):.2f})"


def compare(options: argparse.Namespace, folder: str, shape: str, qos: str) -> None:
    brokers = list_brokers(options, folder, shape)
    names = list(brokers)
    runs: dict[str, list[list[float]]] = {name: [] for name in names}
    for number in range(options.rounds):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            renew_network()
            runs[name].append(measure(options, folder, brokers[name], shape, qos))
    for name in names:
        _, p50, p99, rate = (statistics.median(column) for column in zip(*runs[name]))
        costs = [run[0] for run in runs[name]]
        ratios = [own[0] / cost for own, cost in zip(runs["weft"], costs)]
        print(f"| {shape} | {qos} | {name} | {format_range(costs)} | {format_range(ratios)} "
              f"| {p50:.0f} | {p99:.0f} | {rate:,.0f} |", flush=True)


def main() -> None:
    options = parse_options()
    _arena.enter("mosquitto", "openssl")
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    print("| Shape | QoS | Broker | CPU per delivery, µs | weft : broker | p50, µs | p99, µs "
          "| Deliveries/s |")
    print("|---|---|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        make_certificate(folder)
        for shape in options.shapes.split(","):
            for qos in options.qos.split(","):
                compare(options, folder, shape, qos)


if __name__ == "__main__":
    main()
