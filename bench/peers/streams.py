#!/usr/bin/env python3
"""streams.py - compares streamed responses with several replies to one request in NATS. A caller
has one stream at a time from a handler on its own node or on a second one. Both use the system's C
library, in processes of their own.

    cpu      CPU time per piece, of the servers and of all processes. NATS has no flow control, so
             a stream is short enough to fit into its buffers.
    latency  The time until a lone piece arrives, beside that of an ordinary response of weft.

    bench/peers/streams.py cpu --windows 65536,1048576
    bench/peers/streams.py latency

The systems take turns in each round. A ratio is the median of the rounds, with their range. The
first nats-server on PATH is measured; without one, Debian's is installed."""

import argparse
import os
import subprocess
import sys
import tempfile
from typing import Any, NamedTuple

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import enter, new_parser  # noqa: E402
from _rounds import numbers, print_table, summary, turns  # noqa: E402
from _servers import Node, Program, nats_cluster, run_weftbench  # noqa: E402

NATS = "NATS"
STREAM_BYTES = 16 << 20  # a quarter of what NATS buffers for a slow consumer
PIECES_MAX = 10_000


class Cost(NamedTuple):
    """CPU time per piece in microseconds, and pieces per second."""
    servers: float
    everything: float
    rate: float


def start_nodes(options: argparse.Namespace, folder: str, count: int) -> list[Node]:
    nodes: list[Node] = []
    for number in range(count):
        nodes.append(Node(options, folder, number, seed=nodes[0].gossip if nodes else None))
    return nodes


def run_weft(options: argparse.Namespace, nodes: list[Node], words: list[object]) -> Any:
    """The first node has the only caller, so its handler is on the last one."""
    servers = [node.web if options.transport == "websocket" else node.clients for node in nodes]
    return run_weftbench(options, [
        *words, "-s", ",".join(servers), "--transport", options.transport, "-c", 1, "--route",
        "local" if len(nodes) == 1 else "remote", "--warmup", "0s", "-d", f"{options.seconds}s"],
        options.seconds)


def weft_cost(options: argparse.Namespace, nodes: list[Node], size: int, pieces: int,
              window: int) -> Cost:
    report = run_weft(options, nodes,
                      ["stream", "-z", size, "--pieces", pieces, "--window", window])
    servers = report["cost"]["cpu_us_per_piece"]
    return Cost(servers, servers + report["cost"]["clients_cpu_us_per_piece"],
                report["pieces"]["per_s"])


def nats_cost(options: argparse.Namespace, program: Program, pids: list[int], size: int,
              pieces: int) -> Cost:
    report = program.ask([4222, 4222 + len(pids) - 1, size, pieces, options.seconds, *pids],
                         options.seconds)
    servers = report["nodes_cpu_us"]
    return Cost(servers / pieces, (servers + report["clients_cpu_us"]) / pieces,
                pieces * 1e6 / report["mean_us"])


def cpu_rows(options: argparse.Namespace, folder: str, count: int) -> list[list[str]]:
    program = Program(folder, "nats_replies", "-lnats")
    nodes, peers = start_nodes(options, folder, count), list(nats_cluster(folder, count).values())
    costs: dict[tuple[int, str], list[Cost]] = {}
    for number, names in turns([*map(str, options.windows), NATS], options.rounds):
        for size in options.sizes:
            pieces = min(STREAM_BYTES // size, PIECES_MAX)
            for name in names:
                cost = nats_cost(options, program, [peer.process.pid for peer in peers], size,
                                 pieces) if name == NATS else \
                    weft_cost(options, nodes, size, pieces, int(name))
                costs.setdefault((size, name), []).append(cost)
                print(f"round {number}: {count} nodes, {size} bytes, {name}: {cost}",
                      file=sys.stderr, flush=True)
    for server in (*nodes, *peers):
        server.stop()
    rows = []
    for size in options.sizes:
        for window in options.windows:
            pairs = list(zip(costs[size, str(window)], costs[size, NATS]))
            rows.append([str(count), f"{size:,}", f"{window // 1024:,}"])
            for field, digits in enumerate((2, 2, 0)):
                rows[-1] += [summary([own[field] for own, _ in pairs], digits).split()[0],
                             summary([own[field] / other[field] for own, other in pairs])]
    return rows


def latency_row(options: argparse.Namespace, folder: str, count: int) -> list[str]:
    nodes = start_nodes(options, folder, count)
    medians: dict[str, list[float]] = {"stream": [], "req": []}
    for _, names in turns(list(medians), options.rounds):
        for name in names:
            report = run_weft(options, nodes,
                              [name, "-z", 64, *(["--pieces", 1] if name == "stream" else [])])
            timed = report["pieces"]["first"] if name == "stream" else report
            medians[name].append(timed["latency_us"]["p50"])
    for node in nodes:
        node.stop()
    return [str(count), summary(medians["stream"], 0), summary(medians["req"], 0),
            summary([piece / plain for piece, plain in zip(medians["stream"], medians["req"])])]


def parse_options() -> argparse.Namespace:
    parser = new_parser(__doc__)
    parser.add_argument("figure", choices=("cpu", "latency"))
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--seconds", type=float, default=1, help="of each run (default: 1)")
    parser.add_argument("--nodes", type=numbers, default=[1, 2], help="1, 2 or 1,2 (default)")
    parser.add_argument("--transport", choices=("zmq", "websocket"), default="zmq",
                        help="of weft's clients (default: zmq)")
    parser.add_argument("--sizes", type=numbers, default=[64, 65536],
                        help="cpu: bytes of a piece (default: 64,65536)")
    parser.add_argument("--windows", type=numbers, default=[65536],
                        help="cpu: bytes of weft's window (default: 65536)")
    options = parser.parse_args()
    if options.rounds < 1 or not set(options.nodes) <= {1, 2}:
        parser.error("--rounds must be at least 1, and --nodes takes 1 and 2")
    return options


def main() -> None:
    options = parse_options()
    enter("iproute2", "util-linux",
          *(["nats-server", "libnats-dev", "gcc", "libc6-dev"] if options.figure == "cpu" else []))
    print(f"{options.rounds} rounds of {options.seconds:g} s; the machine's load before: "
          f"{os.getloadavg()[0]:.1f}", flush=True)
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        if options.figure == "latency":
            print_table(["Nodes", "Lone piece, p50, µs", "Response, p50, µs", "Ratio"],
                        [latency_row(options, folder, count) for count in options.nodes])
            return
        subprocess.run(["nats-server", "--version"], check=True)
        print_table(["Nodes", "Bytes", "Window, KiB", "Servers, µs", "÷ NATS", "All processes, µs",
                     "÷ NATS", "Pieces/s", "÷ NATS"],
                    [row for count in options.nodes for row in cpu_rows(options, folder, count)])


main()
