#!/usr/bin/env python3
"""10,000 clients over WebSocket at one server: weft, NATS and socket.io, turn by turn; and what
5,000 silent ones cost a node's other clients.

In each round each system has a new server, and on it three measurements: the memory that its
clients take, an update to all of them RATE times a second, and requests with one under way for each
client. weft and NATS pass requests on to another client, which answers them. socket.io's server
answers them itself, so it has half the work. Then `weftbench req` asks over ZeroMQ at two nodes in
turns: at one that has no other clients, and at one with silent WebSockets.

    bench/peers/websockets.py                 3 rounds: about 6 minutes
    bench/peers/websockets.py --clients 2000 --rounds 1 --seconds 2
    bench/peers/websockets.py --clients 5000 --size 8000 --silent 0

Needs root, gcc, nats-server, Node.js with npm, and socket.io from the npm registry,
which is installed in build/peers if it is not there.
"""

import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import INSIDE, ROOT, enter, install, new_parser  # noqa: E402
from _servers import Node, Program, Server, nats_server, run_weftbench  # noqa: E402

MODULES = os.path.join(ROOT, "build", "peers", "node_modules")
SOCKET_IO = "socket.io@4.8.4"
SYSTEMS = ("weft", "nats-ws", "socket.io")
SOCKET_IO_PORT = 8400
FIGURES = (("client_bytes", "memory a client, bytes"),
           ("update_cpu_us", "CPU an update and client, us"),
           ("update_p50_us", "from publishing to a client, p50, us"),
           ("update_p99_us", "the same, p99, us"),
           ("request_cpu_us", "CPU a request, us"),
           ("request_rate", "requests a second"),
           ("request_p99_us", "p99 of a request, us"))


def fetch_socket_io():
    """Before the namespace, which has no network."""
    if os.path.isdir(os.path.join(MODULES, "socket.io")):
        return
    if shutil.which("npm") is None:
        install("nodejs", "npm")
    os.makedirs(os.path.dirname(MODULES), exist_ok=True)
    subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix",
                    os.path.dirname(MODULES), SOCKET_IO], stdout=sys.stderr, check=True)


def together(memory, update, request):
    return {"client_bytes": memory, "update_cpu_us": update["nodes_cpu_us"],
            "update_p50_us": update["p50_us"], "update_p99_us": update["p99_us"],
            "request_cpu_us": request["nodes_cpu_us"], "request_rate": request["rate"],
            "request_p99_us": request["p99_us"]}


def measure_weft(folder, options):
    node = Node(options, folder, 0)
    words = ["--transport", "websocket", "-c", options.clients]
    memory = run_weftbench(options, ["conn", "--spawn", 1, *words], 0)["memory"][0]
    words += ["-s", node.web, "-z", options.size, "-d", f"{options.seconds}s", "--warmup", "500ms"]
    results = []
    for verb, each in ((["pubsub", "-r", options.rate], "receipt"), (["req"], "request")):
        said = run_weftbench(options, [*verb, *words, "--route", "local"], options.seconds)
        results.append({"nodes_cpu_us": said["cost"]["cpu_us_per_" + each],
                        "rate": said["rate_done"], "p50_us": said["latency_us"]["p50"],
                        "p99_us": said["latency_us"]["p99"]})
    node.stop()
    return together(memory["session_bytes"], *results)


def measure_other(system, folder, options):
    if system == "socket.io":
        server = Server(folder, system, ["node", os.path.join(ROOT, "bench/peers/socket_io.js"),
                                         str(SOCKET_IO_PORT)], NODE_PATH=MODULES)
        server.wait_for("ready")
        port = SOCKET_IO_PORT
    else:
        server, port = nats_server(folder, 0), 8222
    results = [options.many.ask([system, port, options.clients, options.size, load, options.seconds,
                                 server.process.pid], options.seconds)
               for load in (f"{options.rate}/s", 1)]
    server.stop()
    return together(results[0]["client_bytes"], *results)


def one_round(number, folder, options):
    results = {}
    systems = SYSTEMS[:1] if options.no_peers else SYSTEMS
    turn = number % len(systems)
    for system in systems[turn:] + systems[:turn]:
        results[system] = measure_weft(folder, options) if system == "weft" else \
            measure_other(system, folder, options)
        print(f"round {number + 1}: {system}: {results[system]}", file=sys.stderr, flush=True)
    return results


def median_and_range(values, digits=2):
    return (f"{statistics.median(values):,.{digits}f} ({min(values):,.{digits}f}-"
            f"{max(values):,.{digits}f})")


def show(rounds):
    systems = list(rounds[0])
    heads = [*systems, *(f"weft : {system}" for system in systems[1:])]
    print("\n| | " + " | ".join(heads) + " |\n|---|" + "---|" * len(heads))
    for figure, title in FIGURES:
        cells = [f"{statistics.median(one[system][figure] for one in rounds):,.1f}"
                 for system in systems]
        cells += [median_and_range([one["weft"][figure] / one[system][figure] for one in rounds])
                  for system in systems[1:]]
        print(f"| {title} | " + " | ".join(cells) + " |")


def measure_silent(folder, options):
    """Requests over ZeroMQ at a node with silent WebSockets, and at one without."""
    nodes = [Node(options, folder, number) for number in range(2)]
    bench = os.path.join(options.bin, "weftbench")
    holder = Server(folder, "holder", [bench, "conn", "--transport", "websocket", "-s",
                                       nodes[1].web, "-c", str(options.silent), "--hold"])
    holder.wait_for("holding")
    ratios = {"rate": [], "cpu": [], "p50": []}
    for number in range(options.silent_rounds):
        turn = 1 if number % 2 else -1  # the other one begins
        alone, beside = [run_weftbench(options, [
            "req", "-s", node.clients, "-c", 10, "-P", 20, "-d", f"{options.seconds / 2}s",
            "--warmup", "200ms", "--route", "local"], options.seconds)
                         for node in nodes[::turn]][::turn]
        ratios["rate"].append(beside["rate_done"] / alone["rate_done"])
        ratios["cpu"].append(beside["cost"]["cpu_us_per_request"]
                             / alone["cost"]["cpu_us_per_request"])
        ratios["p50"].append(beside["latency_us"]["p50"] / alone["latency_us"]["p50"])
    holder.process.send_signal(signal.SIGINT)
    holder.process.wait()
    for node in nodes:
        node.stop()
    print(f"\nZeroMQ beside {options.silent:,} silent WebSockets : without them: requests a second "
          f"{median_and_range(ratios['rate'], 3)}, CPU of the node a request "
          f"{median_and_range(ratios['cpu'], 3)}, p50 {median_and_range(ratios['p50'], 3)}")


def arguments():
    parser = new_parser(__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default: 3; 0: only the silent ones")
    parser.add_argument("--clients", type=int, default=10000, help="default: 10000")
    parser.add_argument("--size", type=int, default=64, help="bytes of a value (default: 64)")
    parser.add_argument("--rate", type=int, default=2, help="updates a second (default: 2)")
    parser.add_argument("--seconds", type=float, default=5, help="of each run (default: 5)")
    parser.add_argument("--silent", type=int, default=5000,
                        help="WebSockets beside ZeroMQ (default: 5000; 0: not measured)")
    parser.add_argument("--silent-rounds", type=int, default=8, help="default: 8")
    parser.add_argument("--no-peers", action="store_true", help="measure only weft")
    return parser.parse_args()


def main():
    options = arguments()
    options.bin = os.path.abspath(options.bin)
    if options.rounds and not options.no_peers and not os.environ.get(INSIDE):
        fetch_socket_io()
    enter("nats-server", "gcc", "libc6-dev", "libssl-dev", "iproute2", "util-linux")
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        if options.rounds:
            options.many = Program(folder, "many", "-lssl", "-lcrypto")
            rounds = [one_round(number, folder, options) for number in range(options.rounds)]
            show(rounds)
        if options.silent:
            measure_silent(folder, options)


main()
