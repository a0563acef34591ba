"""_shaping.py - nodes whose links have a limited rate, and optionally a delay. It needs
_partitions.enter_own_network().

    network = Network(mesh, round_trip_s=0.05)
    link = network.limit(2, mbit=40)
    c = network.spawn(2); ...; link.carried_bytes()

A limit applies to everything that a node receives from its peers. Clients are not affected."""

import os
import shutil
import subprocess
import sys
from typing import Any

import _partitions
from _machines import Machines, host_of
from _mesh import BIN, Mesh, Process, Skipped

TC = shutil.which("tc", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
PEER_NETWORKS = "127.0.1.0/24", "127.0.2.0/24"  # of the nodes, and of their proxies
QUEUE_S, QUEUE_BYTES_MIN = 0.1, 32000  # a link drops the packets that exceed its queue


def tc(*lines: str) -> subprocess.CompletedProcess[str]:
    _partitions.require_own_network()
    if TC is None:
        raise Skipped("tc is not installed")
    return subprocess.run([TC, "-s", "-batch", "-"], input="\n".join(lines), text=True,
                          capture_output=True, check=False)


def run_helper(mesh: Mesh, script: str, *words: str) -> Process:
    """Starts a script of this directory, and waits until it logs `ready`."""
    path = os.path.join(os.path.dirname(__file__), script)
    process = mesh.run(script, [sys.executable, "-B", path, *words])
    process.wait_log("ready")
    return process


def proxy_of(index: int) -> str:
    return f"127.0.2.{11 + index}"


class Link:
    def __init__(self, index: int, mbit: float) -> None:
        self.name = f"1:{index + 1}"
        queue_bytes = max(QUEUE_BYTES_MIN, int(mbit * 1e6 / 8 * QUEUE_S))
        # The burst makes up for late timers, without which a busy machine stays below the rate.
        burst = max(8000, queue_bytes // 10)
        done = tc(f"class add dev lo parent 1: classid {self.name} htb rate {mbit * 1000:.0f}kbit "
                  f"burst {burst} cburst {burst} quantum 1500",
                  f"qdisc add dev lo parent {self.name} bfifo limit {queue_bytes}",
                  *(f"filter add dev lo parent 1: protocol ip u32 match ip src {source} "
                    f"match ip dst {target} flowid {self.name}"
                    for source in PEER_NETWORKS for target in (host_of(index), proxy_of(index))))
        done.check_returncode()

    def carried_bytes(self) -> int:
        """Returns what has crossed the link, including the packets' headers."""
        return int(tc(f"class show dev lo classid {self.name}").stdout.split("Sent")[1].split()[0])


class Network:
    def __init__(self, mesh: Mesh, round_trip_s: float = 0) -> None:
        self.mesh, self.round_trip_s = mesh, round_trip_s
        tc("qdisc del dev lo root")  # of the previous case, if any
        done = tc("qdisc add dev lo root handle 1: htb",
                  "filter add dev lo parent 1: protocol ip u32 match ip dst 127.0.0.1 flowid 1:0")
        if done.returncode != 0:
            raise Skipped(f"the kernel lacks htb or u32 ({done.stderr.splitlines()[0]})")
        _partitions.change_rules(["link set lo mtu 1500 gso_max_size 8000"])
        self.machines = Machines(mesh)

    def limit(self, index: int, mbit: float) -> Link:
        return Link(index, mbit)

    def spawn(self, index: int, *settings: str, programs: str = BIN) -> Any:
        """Starts a node without waiting for it. Its seeds are the nodes before it."""
        address_of = proxy_of if self.round_trip_s else host_of
        if self.round_trip_s:
            run_helper(self.mesh, "_delay.py", proxy_of(index), host_of(index),
                       str(self.round_trip_s / 2))
        return self.machines.spawn(index, f"advertise={address_of(index)}", *settings,
                                   seeds=[*map(address_of, range(index))], programs=programs)
