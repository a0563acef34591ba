"""_large.py - a cluster of hundreds of processes, observed only through their logs and CPU clocks.

Each node has its own loopback address and fixed ports, so the caller needs a network namespace.
bench/peers/large_cluster.py uses this module too."""

import os
import pathlib
import re
import resource
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable
from typing import NamedTuple

WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]  # the command cannot outlive the test
FREE_KIB_MIN = 512 * 1024


class Unsettled(ValueError):
    """The nodes do not agree, or one has exited."""


def host(number: int) -> str:
    return f"127.0.{1 + number // 200}.{1 + number % 200}"


def address(number: int) -> str:
    return f"{host(number)}:7310"


class Kind(NamedTuple):
    """How to run a server and read its log. The defaults describe weftd."""

    command: Callable[[int, int | None], list[str]]  # takes the numbers of the node and its seed
    ready: str = " info ready"
    member: str = r" member name=n(?P<number>\d+) state=(?P<state>\w+)"
    alive: str = "alive"
    dead: str = "dead"
    leave: int = signal.SIGTERM


def weftd(programs: str, zones: int = 0, nice: int = 0) -> Kind:
    """Nodes without files. With `zones`, node n is in zone n % zones."""
    def command(number: int, seed: int | None) -> list[str]:
        return ["nice", "-n", str(nice), os.path.join(programs, "weftd"), "--name", f"n{number}",
                "--host", host(number), "--port", "7310", "--set", "topics.file=",
                *(["--zone", f"z{number % zones}"] if zones else []),
                *([] if seed is None else ["--seed", f"{host(seed)}:7311"])]
    return Kind(command)


class Figures(NamedTuple):
    seconds: float
    cpu_s: float
    false_deaths: int  # each observer counts
    alone: int

    def __str__(self) -> str:
        return (f"agreed in {self.seconds:.1f} s, {self.cpu_s:.1f} CPU s, "
                f"{self.false_deaths} false deaths, {self.alone} began alone")


class Node:
    """A process that waits until the pipe `gate` is closed."""

    def __init__(self, command: list[str], path: pathlib.Path, gate: int) -> None:
        with open(path, "wb") as log:
            self.process = subprocess.Popen(
                [*WITH_PARENT, "sh", "-c", 'read -r _; exec "$@"', "sh", *command],
                stdin=gate, stdout=log, stderr=log, env={"PATH": os.environ["PATH"]})
        self.log = open(path, "rb", buffering=0)
        self.rest = b""
        self.alive: set[int] = set()
        self.suspects: set[int] = set()
        self.is_ready = False

    def new_lines(self) -> str:
        lines, _, self.rest = (self.rest + self.log.read()).rpartition(b"\n")
        return lines.decode(errors="replace")

    def cpu_s(self) -> float:
        return time.clock_gettime(~self.process.pid * 8 + 2)  # as clock_getcpuclockid() does

    def exit_status(self) -> int | None:
        """Does not reap the process, so that its CPU clock stays readable."""
        ended = os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        return ended.si_status if ended else None


class Swarm:
    """A context that ends all its nodes, and keeps their logs after a failure. Unlike a Cluster, it
    owns its processes: they start at the same moment, stay unreaped, and need not be weftd."""

    def __init__(self, kind: Kind, limit_s: float = 60, hold_s: float = 5) -> None:
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.kind, self.limit_s, self.hold_s = kind, limit_s, hold_s
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="weft-scale-"))
        self.live: dict[int, Node] = {}
        self.started: list[Node] = []
        self.begin_phase()

    def __enter__(self) -> "Swarm":
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for how in (signal.SIGSTOP, signal.SIGKILL):  # stopped nodes cannot react to the losses
            for node in self.started:
                os.kill(node.process.pid, how)
        for node in self.started:
            node.process.wait()
            node.log.close()
        if failure:
            print(f"The logs are in {self.folder}", flush=True)
        else:
            shutil.rmtree(self.folder)

    def begin_phase(self) -> None:
        self.began, self.cpu_before = time.monotonic(), sum(map(Node.cpu_s, self.started))
        self.false_deaths = 0
        self.alone: set[int] = set()

    def figures(self, agreed_at: float) -> Figures:
        return Figures(agreed_at - self.began, sum(map(Node.cpu_s, self.started)) - self.cpu_before,
                       self.false_deaths, len(self.alone))

    def launch(self, numbers: Iterable[int], begins_phase: bool = True) -> None:
        """Starts the nodes at the same moment, with the lowest live node as their seed."""
        seed = min(self.live, default=None)
        gate, opener = os.pipe()
        for number in numbers:
            path = self.folder / f"n{number}-{len(self.started)}.log"
            node = self.live[number] = Node(self.kind.command(number, seed), path, gate)
            node.alive.add(number)
            self.started.append(node)
        if begins_phase:
            self.begin_phase()
        os.close(gate)
        os.close(opener)

    def read_log(self, number: int, node: Node) -> None:
        lines = node.new_lines()
        node.is_ready |= self.kind.ready in lines
        if " alone seeds=1" in lines:
            self.alone.add(number)
        for match in re.finditer(self.kind.member, lines):
            other, state = int(match["number"]), match["state"]
            # A restarted node can hear of its peers' earlier instances, which it never held alive.
            was_member = other in node.alive or other in node.suspects
            self.false_deaths += state == self.kind.dead and other in self.live and was_member
            (node.alive.add if state == self.kind.alive else node.alive.discard)(other)
            (node.suspects.add if state == "suspect" else node.suspects.discard)(other)

    def stragglers(self) -> list[int]:
        """Returns the nodes that are not ready, or do not hold exactly the live nodes alive."""
        for number, node in self.live.items():
            self.read_log(number, node)
            if node.exit_status() is not None:
                raise Unsettled(f"n{number} has exited with status {node.exit_status()}")
        live = set(self.live)
        return [number for number, node in self.live.items()
                if not node.is_ready or node.suspects or node.alive != live]

    def settle(self, holds: bool = True, limit_s: float = 0) -> Figures:
        """Waits for an agreement that lasts hold_s. The CPU time includes that period."""
        deadline, since = time.monotonic() + (limit_s or self.limit_s), None
        while True:
            behind, now = self.stragglers(), time.monotonic()
            since = None if behind else since or now
            if since and (not holds or now - since >= self.hold_s):
                return self.figures(since)
            if behind and now > deadline:
                raise Unsettled(f"{len(behind)} of {len(self.live)} nodes, such as {behind[:5]}, "
                                f"have not {self.figures(now)}")
            memory = pathlib.Path("/proc/meminfo").read_text(encoding="ascii").split()
            if int(memory[memory.index("MemAvailable:") + 1]) < FREE_KIB_MIN:
                raise Unsettled(f"the machine lacks memory for {len(self.live)} nodes")
            time.sleep(0.05)

    def start(self, count: int, limit_s: float = 0) -> Figures:
        """Starts a seed, and then all other nodes at once."""
        self.launch([0])
        self.settle(holds=False)
        self.launch(range(1, count))
        return self.settle(limit_s=limit_s)

    def lose(self, numbers: Iterable[int], how: int = signal.SIGKILL) -> Figures:
        self.begin_phase()
        for number in numbers:
            os.kill(self.live.pop(number).process.pid, how)
        return self.settle()

    def restart(self, number: int, waits_for_exit: bool = True) -> None:
        """Stops a node gracefully, starts it again, and waits for agreement after each step.
        Without `waits_for_exit`, it is killed as soon as all know that it has left."""
        node = self.live.pop(number)
        os.kill(node.process.pid, self.kind.leave)
        self.settle(holds=False)
        if not waits_for_exit:
            os.kill(node.process.pid, signal.SIGKILL)
        deadline = time.monotonic() + self.limit_s
        while node.exit_status() is None and time.monotonic() < deadline:
            time.sleep(0.01)
        if waits_for_exit and node.exit_status() != 0:
            raise Unsettled(f"n{number} was stopped, and its exit status is {node.exit_status()}")
        self.launch([number], begins_phase=False)
        self.settle(holds=False)
