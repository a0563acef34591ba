#!/usr/bin/env python3
"""libraries.py - compares the CPU time that weft's client libraries cost their programs with that
of NATS's libraries. A sender and a receiver are separate processes on one server.

    bench/peers/libraries.py --nats-js ~/nats --nats-py ~/nats
    bench/peers/libraries.py --no-peers --shapes js:request:json:4096:64,py:among40:bytes:64:1000

A shape is LIBRARY:OPERATION:PAYLOAD:BYTES:IN_FLIGHT, or one of the sets "main" and "more".

    LIBRARY    js; py and c over ZeroMQ; pyws and cws over WebSocket
    OPERATION  request   to one path, whose handler returns the value
               paths     the same, each to a new path below the handler's
               emit      to one path at level 0, in bursts of IN_FLIGHT
               amongN    the same, each to a new path that matches one of N wildcard subscriptions
    PAYLOAD    bytes, or json, which JavaScript and Python encode and parse on both sides

The systems take turns in each round. Times are user and system time per operation. A ratio is the
median of the rounds, with their range. The first nats-server on PATH is measured, and the installed
libnats; without them, Debian's are installed."""

import argparse
import contextlib
import json
import os
import re
import select
import statistics
import subprocess
import sys
import tempfile
import time
from typing import NamedTuple

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import ROOT, enter, new_parser  # noqa: E402
from _rounds import print_table, summary, turns  # noqa: E402
from _servers import Node, Server, nats_server  # noqa: E402

SETS = {
    "main": ["js:request:json:64:1", "js:request:json:64:64", "js:request:json:4096:64",
             "js:request:bytes:100000:8", "js:emit:bytes:64:1000", "py:request:json:64:1",
             "py:request:json:64:1000", "py:emit:bytes:64:1000", "c:request:bytes:100000:8"],
    "more": ["js:paths:json:64:64", "js:among40:bytes:64:1000", "js:among4000:bytes:64:1000",
             "py:request:json:4096:64", "py:request:bytes:100000:8", "py:paths:json:64:1000",
             "py:among40:bytes:64:1000", "py:among4000:bytes:64:1000", "c:request:bytes:64:1000",
             "c:request:json:4096:64", "c:paths:bytes:64:1000", "c:emit:bytes:64:1000",
             "c:among40:bytes:64:1000", "c:among4000:bytes:64:1000"],
}
LIBRARIES = {"js": "JavaScript", "py": "Python", "pyws": "Python, WebSocket", "c": "C",
             "cws": "C, WebSocket"}
OPERATIONS = {"request": "Request", "paths": "Request, new paths", "emit": "Emit"}
DRIVERS = os.path.join(ROOT, "bench", "peers", "drivers")
ANSWER_LIMIT_S = 120
DELIVERED_MIN = 0.98  # A count can overtake the last burst of messages.
# V8 has optimized the hot paths after this much CPU time, which takes longer on a busy machine.
WARM_UP_CPU_US, WARM_UP_ROUNDS_MAX = 1_000_000, 8


class Shape(NamedTuple):
    library: str
    operation: str
    subscriptions: int  # 0 unless the operation is "among"
    payload: str
    size: int
    in_flight: int

    def cells(self) -> list[str]:
        return [LIBRARIES[self.library],
                OPERATIONS.get(self.operation, f"Emit, {self.subscriptions:,} subscriptions"),
                f"{self.size:,} B{' of JSON' if self.payload == 'json' else ''}",
                f"{self.in_flight:,}"]


class Cost(NamedTuple):
    """CPU time per operation in microseconds."""
    sender: float
    receiver: float
    server: float


def shapes(text: str) -> list[Shape]:
    parsed = []
    for name in (name for word in text.split(",") for name in SETS.get(word, [word])):
        match = re.fullmatch(rf"({'|'.join(LIBRARIES)}):(?:({'|'.join(OPERATIONS)})|"
                             r"among([1-9]\d*)):(bytes|json):([1-9]\d*):([1-9]\d*)", name)
        if not match:
            raise argparse.ArgumentTypeError(
                f"{name!r} is neither a set nor LIBRARY:OPERATION:PAYLOAD:BYTES:IN_FLIGHT")
        parsed.append(Shape(match[1], match[2] or "among", int(match[3] or 0), match[4],
                            int(match[5]), int(match[6])))
    return parsed


def payload_of(shape: Shape) -> bytes:
    """Returns random bytes, or as JSON an order with as many small records as fit."""
    if shape.payload == "bytes":
        return os.urandom(shape.size)
    items = [{"id": at, "sku": f"tea-{at:05}", "eur": 4.25}
             for at in range(max(1, shape.size // 48))]
    return json.dumps({"order": 12345, "items": items}, separators=(",", ":")).encode()


def driver_command(options: argparse.Namespace, folder: str, library: str,
                   system: str) -> list[str]:
    if library == "js":
        return ["node", os.path.join(DRIVERS, "driver.mjs")]
    if library.startswith("py"):
        return [sys.executable, os.path.join(DRIVERS, "driver.py")]
    program = os.path.join(folder, f"driver-{system}")
    libraries = ["-lnats"] if system == "nats" else \
        [os.path.join(options.bin, "..", "lib", "libweft.a"), "-lzmq", "-lm"]
    if not os.path.exists(program):
        subprocess.run(["gcc", "-std=c23", "-O2", "-D_GNU_SOURCE", "-I", ROOT, "-o", program,
                        os.path.join(DRIVERS, "driver.c"),
                        os.path.join(DRIVERS, f"with_{system}.c"), *libraries], check=True)
    return [program]


def cpu_us(pid: int) -> float:
    """Reads the clock that clock_getcpuclockid returns, which counts all of a process's threads."""
    return time.clock_gettime_ns(~pid << 3 | 2) / 1000


def read_line(driver: subprocess.Popen[str]) -> str:
    assert driver.stdout
    is_readable = select.select([driver.stdout], [], [], ANSWER_LIMIT_S)[0]
    return (is_readable and driver.stdout.readline()) or sys.exit(f"{driver.args!r} has failed")


class System:
    """A server, a receiver and a sender, which end with the stack. drivers/README.md describes how
    the latter two are controlled."""

    def __init__(self, options: argparse.Namespace, stack: contextlib.ExitStack, folder: str,
                 name: str, shape: Shape) -> None:
        server: Server
        if name == "nats":
            server, url = nats_server(folder, 0), "nats://127.0.0.1:4222"
        else:
            is_zeromq = shape.library in ("py", "c")
            server = node = Node(options, folder, 0, has_web=not is_zeromq)
            url = node.clients if is_zeromq else f"ws://{node.web}/weft"
        stack.callback(server.stop)
        environment = {
            **os.environ, "PYTHONPYCACHEPREFIX": folder,
            "NATS_JS": os.path.abspath(options.nats_js or ""),
            "PYTHONPATH": os.pathsep.join(filter(None, [os.path.join(ROOT, "python"),
                                                        options.nats_py]))}
        self.pids = [server.process.pid]
        for role in "receiver", "sender":
            words = [name, url, role, shape.operation, shape.payload,
                     os.path.join(folder, "payload"), shape.in_flight, shape.subscriptions]
            self.sender = stack.enter_context(subprocess.Popen(
                [*driver_command(options, folder, shape.library, name), *map(str, words)],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment))
            stack.callback(self.sender.kill)
            read_line(self.sender)
            self.pids.insert(0, self.sender.pid)

    def run(self, seconds: float) -> Cost:
        before = [cpu_us(pid) for pid in self.pids]
        print(seconds, file=self.sender.stdin, flush=True)
        made, received, sent = map(int, read_line(self.sender).split())
        if received < DELIVERED_MIN * sent:
            sys.exit(f"{self.sender.args!r}: only {received} of {sent} messages were delivered")
        return Cost(*((cpu_us(pid) - then) / made for pid, then in zip(self.pids, before)))

    def warm_up(self, seconds: float, rounds: int) -> None:
        for _ in range(rounds):
            self.run(seconds)
            if cpu_us(self.sender.pid) > WARM_UP_CPU_US:
                return


def measure(options: argparse.Namespace, folder: str, shape: Shape) -> dict[str, list[Cost]]:
    """Returns each system's cost in each round."""
    with open(os.path.join(folder, "payload"), "wb") as file:
        file.write(payload_of(shape))
    costs: dict[str, list[Cost]] = {"weft": []} if options.no_peers else {"weft": [], "nats": []}
    with contextlib.ExitStack() as stack:
        systems = {name: System(options, stack, folder, name, shape) for name in costs}
        for system in systems.values():
            system.warm_up(options.seconds, WARM_UP_ROUNDS_MAX if shape.library == "js" else 1)
        for _, names in turns(list(costs), options.rounds):
            for name in names:
                costs[name].append(systems[name].run(options.seconds))
    return costs


def client_ratios(costs: dict[str, list[Cost]]) -> list[float]:
    return [(own.sender + own.receiver) / (other.sender + other.receiver)
            for own, other in zip(costs["weft"], costs["nats"])]


def cost_cells(costs: dict[str, list[Cost]]) -> list[str]:
    cells = []
    for field in range(len(Cost._fields)):
        cells.append(f"{statistics.median(own[field] for own in costs['weft']):,.2f}")
        if "nats" in costs:
            ratios = [own[field] / other[field] for own, other in zip(costs["weft"], costs["nats"])]
            cells.append(f"{statistics.median(ratios):.2f}")
    return cells + ([summary(client_ratios(costs))] if "nats" in costs else [])


def parse_options() -> argparse.Namespace:
    parser = new_parser(__doc__)
    parser.add_argument("--shapes", type=shapes, default="main", help="a list (default: main)")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--seconds", type=float, default=0.5, help="of each run (default: 0.5)")
    parser.add_argument("--nats-js", metavar="FOLDER",
                        help="filled by npm install --prefix FOLDER @nats-io/transport-node")
    parser.add_argument("--nats-py", metavar="FOLDER",
                        help="filled by pip install --target FOLDER nats-py")
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    options = parser.parse_args()
    if options.rounds < 1 or options.seconds <= 0:
        parser.error("--rounds and --seconds must be above 0")
    for prefix, given in ("js", options.nats_js), ("py", options.nats_py):
        is_needed = any(shape.library.startswith(prefix) for shape in options.shapes)
        if is_needed and not given and not options.no_peers:
            parser.error(f"these shapes need --nats-{prefix}, or --no-peers")
    return options


def main() -> None:
    options = parse_options()
    enter("iproute2", "util-linux", *([] if options.no_peers else ["nats-server", "libnats-dev"]))
    print(f"{options.rounds} rounds of {options.seconds:g} s; the machine's load before: "
          f"{os.getloadavg()[0]:.1f}", flush=True)
    if not options.no_peers:
        subprocess.run(["nats-server", "--version"], check=True)
    rows, ratios = [], []
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        for shape in options.shapes:
            costs = measure(options, folder, shape)
            rows.append(shape.cells() + cost_cells(costs))
            print(*rows[-1], sep=" | ", file=sys.stderr, flush=True)
            if not options.no_peers:
                ratios.append(statistics.median(client_ratios(costs)))
    heads = ["Library", "Operation", "Payload", "In flight", "Sender, µs", "÷ NATS", "Receiver, µs",
             "÷ NATS", "Server, µs", "÷ NATS", "Both clients ÷ NATS"]
    print_table([head for head in heads if ratios or "NATS" not in head], rows)
    if ratios:
        print(f"\nBoth clients ÷ NATS: geometric mean {statistics.geometric_mean(ratios):.2f}, "
              f"highest {max(ratios):.2f}")


main()
