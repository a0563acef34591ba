#!/usr/bin/env python3
"""Requests and updates through weft, through NATS and through bare libzmq: the same shapes, turn by
turn.

A caller asks an echo handler on the same node (local), or on another one (two); N requests are
outstanding. Or one session publishes and 100 subscribers on the two other nodes are told (fan). Or
N sessions on one node ask the handler there, each with one request under way (many): most users
have this shape. In each round every system has its turn at every shape, and what counts is the
ratio within a round; the table shows the median of the rounds' ratios and their range. Three nodes
of weft and three servers of NATS stand all the while, idle but for their turns.

    weft       weftbench req or pubsub, --check: a run with a violation ends everything
    drain      libzmq by hand, a message a request or receiver, drained in batches (floor.c)
    coalesce   libzmq by hand, all records that go one way in a message (floor.c); not of fan
    direct     libzmq only between the nodes, and plain TCP to clients; lone requests on two nodes
    asap       NATS with its C library, each message written at once (nats.c)
    buffered   NATS with its C library, flushed by its thread: the library's default

of many only, beside weft:

    websocket  weft, with all sessions over WebSocket; also of lone requests
    nats       NATS over TCP; all connections in one thread (many.c)
    nats-ws    the same over WebSocket

weft's publisher waits for the mesh to confirm an update, the others' for the last subscriber: with
many outstanding weft's outruns its subscribers until their queues of 10,000 messages are full, the
nodes end their sessions, and such a run fails as it should. Fan-out is therefore asked with few.
With a rate (fan:64:200/s) no publisher waits: weft and NATS get as many updates a second.

    bench/peers/requests.py                      all requests, 5 rounds: about 15 minutes
    bench/peers/requests.py --shapes many:64:10,many:64:100,many:64:1000
    bench/peers/requests.py --shapes fan:64:1,fan:1024:1 --systems weft,drain,asap,buffered
    bench/peers/requests.py --shapes two:64:256 --rounds 3

Needs root (or a user who may make namespaces: `unshare -rn`), gcc and Debian's packages
nats-server, libnats-dev and libzmq3-dev, which are installed when they are missing.
"""

import argparse
import collections
import json
import os
import re
import statistics
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import enter, new_parser  # noqa: E402
from _servers import Node, Program, nats_cluster, run_weftbench  # noqa: E402

SHAPES = ("two:64:1,two:64:64,two:64:256,two:64:1024,two:1024:1,two:1024:64,two:1024:1024,"
          "local:64:1,local:64:64,local:64:1024,local:1024:1,local:1024:64,local:1024:1024,"
          "many:64:10,many:64:100,many:64:1000")
SUBSCRIBERS = 100
SYSTEMS = ("weft", "drain", "coalesce", "direct", "asap", "buffered", "websocket", "nats",
           "nats-ws")
OF_MANY = ("weft", "websocket", "nats", "nats-ws")

Shape = collections.namedtuple("Shape", "way size outstanding rate")  # rate: None, or as "200/s"


class Weft:
    """Three nodes; the caller is on the first, the handler asked on it or on the second."""

    def __init__(self, folder, options):
        self.options = options
        self.nodes = []
        for number in range(3):
            self.nodes.append(Node(options, folder, number, self.nodes and self.nodes[0].gossip,
                                   "websocket" in options.systems))

    def run(self, system, shape):
        count = {"two": 2, "local": 1, "fan": 3, "many": 1}[shape.way]
        servers = [node.web if system == "websocket" else node.clients
                   for node in self.nodes[:count]]
        route = "remote" if count > 1 else "local"
        is_fan = shape.way == "fan"
        words = ["pubsub", "-c", SUBSCRIBERS] if is_fan else ["req", "-c", "1"]
        if shape.way == "many":
            words = ["req", "-c", shape.outstanding]
        else:
            words += ["-r", shape.rate[:-2]] if shape.rate else ["-P", shape.outstanding]
        said = run_weftbench(self.options, [
            *words, "-s", ",".join(servers), "-z", shape.size, "-d", f"{self.options.seconds}s",
            "--warmup", "300ms", "--route", route, "--check", "--transport",
            "websocket" if system == "websocket" else "zmq"], self.options.seconds)
        each = "receipt" if is_fan else "request"
        return {"rate": said["receipts"]["per_s"] if is_fan else said["rate_done"],
                "p50_us": said["latency_us"]["p50"], "p99_us": said["latency_us"]["p99"],
                "nodes_cpu_us": said["cost"]["cpu_us_per_" + each],
                "messages_per_frame": said["cost"]["messages_per_frame"]}


class Floor:
    """libzmq by hand: starts its nodes itself, each time."""

    def __init__(self, folder, options):
        self.program = Program(folder, "floor", "-lzmq")
        self.seconds = options.seconds

    def run(self, system, shape):
        return self.program.ask([shape.way, system, shape.size, shape.outstanding, self.seconds],
                                self.seconds)


class Nats:
    """Three servers with routes; requester at the first, responder at it or at the second."""

    def __init__(self, folder, options):
        self.library = self.many = None
        if {"asap", "buffered"} & set(options.systems):
            self.library = Program(folder, "nats", "-lnats")
        if {"nats", "nats-ws"} & set(options.systems):
            self.many = Program(folder, "many", "-lssl", "-lcrypto")
        self.seconds = options.seconds
        self.servers = list(nats_cluster(folder, 3).values())

    def run(self, system, shape):
        if shape.way == "many":
            port = 8222 if system == "nats-ws" else 4222
            return self.many.ask([system, port, shape.outstanding, shape.size, 1, self.seconds,
                                  self.servers[0].process.pid], self.seconds)
        ports = {"two": "4222,4223", "local": "4222,4222", "fan": "4222,4223,4224"}[shape.way]
        count = {"two": 2, "local": 1, "fan": 3}[shape.way]
        pids = [server.process.pid for server in self.servers[:count]]
        return self.library.ask([ports, system, shape.size, shape.rate or shape.outstanding,
                                 self.seconds, *pids], self.seconds)


def median_and_range(values):
    return f"{statistics.median(values):.2f} ({min(values):.2f}-{max(values):.2f})"


def ratios(rounds, shape, figure, system, own="weft"):
    return median_and_range([one[shape][own][figure] / one[shape][system][figure]
                             for one in rounds])


def show(rounds, shapes, figure, title, systems, own="weft"):
    """One table: a line a shape, the median of `own` and its ratio to each of the systems."""
    shapes = [shape for shape in shapes if own in rounds[0][shape]]
    if not shapes:
        return
    systems = [system for system in systems if system in rounds[0][shapes[0]] and system != own]
    print(f"\n{title}\n\n| | bytes | outstanding | {own} | "
          + " | ".join(f"{own} : {system}" for system in systems) + " |")
    print("|---|---|---|---|" + "---|" * len(systems))
    for shape in shapes:
        way = {"two": "two nodes", "local": "one node", "fan": "1 to 100 subscribers"}[shape.way]
        median = statistics.median(one[shape][own][figure] for one in rounds)
        cells = [ratios(rounds, shape, figure, system, own) if system in rounds[0][shape] else "-"
                 for system in systems]
        shown = f"{median:,.0f}" if median >= 100 else f"{median:.2f}"
        print(f"| {way} | {shape.size} | {shape.rate or shape.outstanding} | {shown} | "
              + " | ".join(cells) + " |")


def show_many(rounds, shapes, figure, title):
    """One table: a line a shape, weft's own medians over both transports, and their ratios."""
    pairs = [(own, system) for own in OF_MANY[:2] for system in OF_MANY[2:]]
    pairs = [pair for pair in pairs if set(pair) <= set(rounds[0][shapes[0]])]
    owns = [own for own in OF_MANY[:2] if own in rounds[0][shapes[0]]]
    heads = ["bytes", "sessions", *owns, *(f"{own} : {system}" for own, system in pairs)]
    print(f"\n{title}\n\n| {' | '.join(heads)} |\n|" + "---|" * len(heads))
    for shape in shapes:
        cells = [f"{statistics.median(one[shape][own][figure] for one in rounds):,.1f}"
                 for own in owns]
        cells += [ratios(rounds, shape, figure, system, own) for own, system in pairs]
        print(f"| {shape.size} | {shape.outstanding:,} | " + " | ".join(cells) + " |")


def show_all(rounds, shapes, options):
    crowds = [shape for shape in shapes if shape.way == "many"]
    for figure, title in (("rate", "Many sessions: requests a second; higher is better"),
                          ("p99_us", "Many sessions: p99 in us; lower is better"),
                          ("nodes_cpu_us", "Many sessions: CPU of the node a request, in us; lower "
                                           "is better")):
        if crowds:
            show_many(rounds, crowds, figure, title)
    requests = [shape for shape in shapes if shape.way not in {"fan", "many"}]
    alone = [shape for shape in requests if shape.outstanding == 1]
    many = [shape for shape in requests if shape.outstanding > 1]
    fans = [shape for shape in shapes if shape.way == "fan"]
    others = [system for system in options.systems if system not in OF_MANY]
    for chosen, figure, title in (
            (alone, "p50_us", "One caller, p50 in us; lower is better"),
            (alone, "p99_us", "One caller, p99 in us; lower is better"),
            (many, "rate", "Requests a second; higher is better"),
            (many, "p99_us", "p99 in us; lower is better"),
            (requests, "nodes_cpu_us", "CPU of the nodes a request, in us; lower is better"),
            (fans, "rate", "Updates that came to a subscriber, a second; higher is better"),
            (fans, "p99_us", "From publishing to each subscriber, p99 in us; lower is better"),
            (fans, "nodes_cpu_us", "CPU of the nodes an update and subscriber, in us; lower is "
                                   "better")):
        for own in ("weft", "websocket", "direct") if chosen is alone else ("weft",):
            show(rounds, chosen, figure, title, others, own)


def takes_part(system, shape):
    if system in {"direct", "websocket"} and shape.way in {"two", "local"}:
        return shape.outstanding == 1 and (shape.way == "two" or system == "websocket")
    if shape.way == "many" or system in OF_MANY[1:]:
        return shape.way == "many" and system in OF_MANY
    return system not in {"drain", "coalesce", "direct"} if shape.rate else \
        shape.way != "fan" or system not in {"coalesce", "direct"}


def one_round(number, drivers, shapes, options):
    """Each system at each shape; who begins moves on from round to round."""
    results = {}
    for shape in shapes:
        results[shape] = {}
        turn = number % len(options.systems)
        for system in options.systems[turn:] + options.systems[:turn]:
            if not takes_part(system, shape):
                continue
            results[shape][system] = drivers[system].run(system, shape)
        line = ", ".join(f"{system} {results[shape][system]['rate']:.0f}/s"
                         for system in results[shape])
        print(f"round {number + 1}: {shape.way} {shape.size} B x {shape.outstanding}: {line}",
              file=sys.stderr, flush=True)
    return results


def write_raw(file, rounds):
    with open(file, "w") as out:
        for number, one in enumerate(rounds):
            for shape, systems in one.items():
                for system, result in systems.items():
                    out.write(json.dumps({"round": number + 1, **shape._asdict(),
                                          "system": system, **result}) + "\n")


def shapes_of(text):
    shapes = []
    for word in text.split(","):
        match = re.fullmatch(r"(two|local|fan|many):(\d+):([1-9]\d*)(/s)?", word)
        if not match or int(match[2]) < 40 or (match[4] and match[1] != "fan"):
            raise argparse.ArgumentTypeError(f"{word!r} is not two|local|fan:BYTES:OUTSTANDING, "
                                             "fan:BYTES:RATE/s or many:BYTES:SESSIONS with at "
                                             "least 40 bytes")
        rate = match[3] + "/s" if match[4] else None
        shapes.append(Shape(match[1], int(match[2]), int(match[3]), rate))
    return shapes


def systems_of(text):
    systems = text.split(",")
    if "weft" not in systems or any(system not in SYSTEMS for system in systems):
        raise argparse.ArgumentTypeError(f"weft and others of {', '.join(SYSTEMS)}")
    return systems


def arguments():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--seconds", type=float, default=1, help="of each run (default: 1)")
    parser.add_argument("--shapes", type=shapes_of, default=shapes_of(SHAPES),
                        help="two|local|fan:BYTES:OUTSTANDING, fan:BYTES:RATE/s or "
                             "many:BYTES:SESSIONS,.. (default: all but fan)")
    parser.add_argument("--systems", type=systems_of, default=list(SYSTEMS),
                        help="weft and others, by comma (default: all)")
    parser.add_argument("--json", help="also write each run to this file, a line each")
    return parser.parse_args()


def main():
    options = arguments()
    options.bin = os.path.abspath(options.bin)
    packages = ["libzmq3-dev", "gcc", "libc6-dev", "iproute2", "util-linux"]
    of_nats = {"asap", "buffered", "nats", "nats-ws"} & set(options.systems)
    if of_nats:
        packages += ["nats-server", "libnats-dev", "libssl-dev"]
    enter(*packages)
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        weft = Weft(folder, options)
        drivers = {"weft": weft, "websocket": weft}
        of_floor = {"drain", "coalesce", "direct"} & set(options.systems)
        if of_floor:
            drivers |= dict.fromkeys(of_floor, Floor(folder, options))
        if of_nats:
            drivers |= dict.fromkeys(of_nats, Nats(folder, options))
        load = os.getloadavg()[0]
        rounds = [one_round(number, drivers, options.shapes, options)
                  for number in range(options.rounds)]
    print(f"{options.rounds} rounds of {options.seconds:g} s a run; the machine's load before: "
          f"{load:.1f}{' - it was busy: trust ratios only' if load > 0.5 else ''}")
    show_all(rounds, options.shapes, options)
    if options.json:
        write_raw(options.json, rounds)


main()
