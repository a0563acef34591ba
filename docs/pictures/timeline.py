"""Records the run in the load-testing guide: timeline.py build/release/bin timeline.svg

Three nodes are limited to the same share of a core and saturated. Two more are launched, the
clients are rebalanced, and then one node is killed. The limit is that of weftbench --cpu-limit,
which is compiled here as a library, because the option covers only nodes that weftbench starts.
It needs an idle machine. Exits with 1 if a request failed before the kill.
"""

import argparse
import contextlib
import ctypes
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
GAIN_GOAL_PERCENT = 50


class Cluster:
    def __init__(self, programs: Path, share: float, stack: contextlib.ExitStack) -> None:
        self.programs, self.share, self.stack = programs, share, stack
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.nodes: list[subprocess.Popen[bytes]] = []
        self.clients = self.seed = ""
        library = self.folder / "cpu_limit.so"
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE", "-I.", "-o", library,
                        "bench/cpu_limit.c", "bench/machine.c"], cwd=ROOT, check=True)
        self.limit = ctypes.CDLL(str(library))

    def start(self, words: list[str], log: Path) -> "subprocess.Popen[bytes]":
        with log.open("wb") as file:
            process = subprocess.Popen([self.programs / words[0], *words[1:]], stderr=file)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process

    def launch(self, name: str) -> None:
        log = self.folder / name
        node = self.start(["weftd", "--name", name, "--port", "0", "--cluster", "timeline",
                           *(["--seed", self.seed] if self.seed else [])], log)
        self.nodes.append(node)
        limiter = self.limit.cpu_limit_begin(ctypes.byref(ctypes.c_int(node.pid)), 1,
                                             ctypes.c_double(self.share))
        if limiter < 0:
            sys.exit("cannot limit the node's CPU time")
        self.stack.callback(self.limit.cpu_limit_end, limiter)
        found = wait_for(node, log, r"(?s) listening clients=(\S+) gossip=(\S+).* ready")
        if not self.seed:
            self.clients, self.seed = found.groups()

    def control(self, *words: str) -> None:
        subprocess.run([self.programs / "weftctl", "-s", self.clients, *words], check=True)


def wait_for(process: "subprocess.Popen[bytes]", log: Path, pattern: str) -> "re.Match[str]":
    deadline = time.monotonic() + 60
    while (found := re.search(pattern, log.read_text())) is None:
        if process.poll() is not None or time.monotonic() > deadline:
            sys.exit(f"waited in vain for {pattern!r}:\n{log.read_text()}")
        time.sleep(0.05)
    return found


def record(cluster: Cluster, options: argparse.Namespace) -> int:
    for name in "abc":
        cluster.launch(name)
    cluster.control("check", "cluster", "--nodes", "3")
    log, result = cluster.folder / "load", cluster.folder / "result.json"
    load = cluster.start(["weftbench", "req", "-s", cluster.clients, "--follow", "--timeline",
                          "-c", str(options.clients), "-P", str(options.pipeline), "-d", "10m",
                          "--check", "--svg", options.svg, "--json", str(result)], log)
    wait_for(load, log, "busiest node\n")
    began = time.monotonic() - 1  # the first line comes after a second

    def hold() -> tuple[float, float]:
        """Lets a phase run, and returns the part of it in which the rate has settled."""
        time.sleep(options.phase)
        end = time.monotonic() - began
        return end - options.phase * 0.7, end

    phases = [hold()]
    for name in "de":
        cluster.launch(name)
    cluster.control("check", "cluster", "--nodes", "5")
    cluster.control("node", "rebalance")
    phases.append(hold())
    cluster.nodes[1].kill()
    phases.append(hold())
    load.terminate()
    code = load.wait()
    print(log.read_text())
    seconds = json.loads(result.read_text())["timeline"]["seconds"]
    three, five, four = (statistics.mean(each["per_s"] for each in seconds
                                         if start <= each["at_s"] <= end) for start, end in phases)
    early = sum(each["failed"] for each in seconds if each["at_s"] < phases[1][1] - 0.1)
    print(f"3 nodes {three:.0f}/s; 5 nodes {five:.0f}/s, {100 * (five / three - 1):+.0f}% (goal "
          f"+{GAIN_GOAL_PERCENT}%); 4 nodes {four:.0f}/s; {early} failed before the kill, "
          f"{sum(each['failed'] for each in seconds) - early} after it")
    return 1 if early or code else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory of weftd, weftctl and weftbench")
    parser.add_argument("svg")
    parser.add_argument("--cpu-limit", type=float, default=10, help="percent of a core per node")
    parser.add_argument("--clients", type=int, default=120)
    parser.add_argument("--pipeline", type=int, default=8)
    parser.add_argument("--phase", type=float, default=15, help="seconds with 3, 5 and 4 nodes")
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("WEFT_")]:
        del os.environ[name]  # they may hold the keys and settings of another cluster
    with contextlib.ExitStack() as stack:
        code = record(Cluster(options.programs.resolve(), options.cpu_limit / 100, stack), options)
    return code


sys.exit(main())
