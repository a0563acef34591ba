#!/usr/bin/env python3
"""What each thread of a node costs with one web thread, and with more: CPU time of the busiest one
for an update to a WebSocket, and for a request. With more cores than busy threads, the busiest one
decides how much a node can do.

    bench/peers/web_threads.py                    one thread and four, 3 rounds: 2 minutes
    bench/peers/web_threads.py --threads 1,2,8 --clients 2000
"""

import argparse
import os
import statistics
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from _arena import enter, new_parser  # noqa: E402
from _servers import Node, run_weftbench  # noqa: E402

LOADS = {"receipt": ["pubsub", "-r", "2"], "request": ["req"]}


def measure(options: argparse.Namespace, folder: str, threads: str, each: str,
            words: list[str]) -> tuple[float, float]:
    """(CPU time of the node for each, that of the busiest thread)"""
    node = Node(options, folder, 0, more=["--set", f"web.threads={threads}"])
    said = run_weftbench(options, [*words, "--transport", "websocket", "-s", node.web, "-c",
                                   options.clients, "-d", f"{options.seconds}s", "--warmup",
                                   "500ms", "--route", "local"], options.seconds)
    node.stop()
    cost = said["cost"]["nodes"][0]
    return cost["cpu_us_per_" + each], cost["busiest_thread_cpu_us_per_" + each]


def main() -> None:
    parser = new_parser(__doc__)
    parser.add_argument("--threads", default="1,4", help="default: 1,4")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--clients", type=int, default=8000, help="default: 8000")
    parser.add_argument("--seconds", type=float, default=3, help="of each run (default: 3)")
    options = parser.parse_args()
    enter("iproute2", "util-linux")
    numbers = options.threads.split(",")
    print("| | web threads | node's CPU, us | the busiest thread's, us | : first |")
    print("|---|" + "---|" * 4)
    with tempfile.TemporaryDirectory(prefix="weft-peers-") as folder:
        for each, words in LOADS.items():
            rounds = [[measure(options, folder, threads, each, words) for threads in numbers]
                      for _ in range(options.rounds)]
            for at, threads in enumerate(numbers):
                node, busiest = (statistics.median(one[at][which] for one in rounds)
                                 for which in range(2))
                ratio = statistics.median(one[at][1] / one[0][1] for one in rounds)
                print(f"| {each} | {threads} | {node:.1f} | {busiest:.1f} | {ratio:.2f} |",
                      flush=True)


main()
