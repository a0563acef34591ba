"""100,000 and then 1,000,000 values expire at the same moment, in a cluster of two nodes. CPU time
and memory per value must not grow with their number. Takes about five minutes; WRITES_PER_S is the
rate at which this machine's Python client is assumed to write at least (8000)."""

import asyncio
import os
import random
import time

from _mesh import Mesh, check, resident_bytes, run_tests, wait_until
from _python import weft

COUNTS = 100_000, 1_000_000
WRITES_PER_S = int(os.environ.get("WRITES_PER_S", "8000"))
BATCH = 500
GROWTH_MAX = 2.5  # a tree and a heap add a logarithm, and cache misses; a scan would add 10


def cpu_s(nodes):
    """Returns the time that the nodes' main threads have run."""
    total_ns = 0
    for node in nodes:
        with open(f"/proc/{node.pid}/schedstat") as file:
            total_ns += int(file.read().split()[0])
    return total_ns / 1e9


def peak_bytes(node):
    with open(f"/proc/{node.pid}/status") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("VmHWM")) * 1024


async def write(node, count, deadline):
    numbers = list(range(count))
    random.Random(1).shuffle(numbers)
    async with weft.Client(node.clients, timeout=60) as client:
        for first in range(0, count, BATCH):
            ttl = deadline - time.monotonic()
            check(ttl > 1, "all values are written before the deadline; lower WRITES_PER_S")
            await asyncio.gather(*(client.set(f"leases/{number}", number, ttl=ttl)
                                   for number in numbers[first:first + BATCH]))


def measure(mesh, count):
    a = mesh.start("a", "--set", "memory.topics=1GiB")
    nodes = a, mesh.start("b", "--set", "memory.topics=1GiB", seeds=[a])
    mesh.wait_agreed(*nodes)
    idle_bytes = resident_bytes(a.pid)
    deadline = time.monotonic() + 5 + count / WRITES_PER_S
    asyncio.run(write(a, count, deadline))
    time.sleep(max(0, deadline - 0.5 - time.monotonic()))
    before_s = cpu_s(nodes)
    wait_until(lambda: all(mesh.counters(node)["topic_bytes"] == 0 for node in nodes),
               "all values expire", 300)
    took_s, used_s = time.monotonic() - deadline, cpu_s(nodes) - before_s
    check(sum(mesh.counters(node)["topics_expired"] for node in nodes) == count, "each one once")
    cpu_us, memory = used_s / count * 1e6, (peak_bytes(a) - idle_bytes) / count
    print(f"  {count} values: gone after {took_s:.1f} s, {used_s:.2f} s of CPU on both nodes; "
          f"per value {cpu_us:.1f} us, and {memory:.0f} bytes per node at the peak", flush=True)
    return cpu_us, memory


def expiry_grows_linearly(_mesh):
    results = []
    for count in COUNTS:
        with Mesh() as mesh:
            results.append(measure(mesh, count))
    for what, few, many in zip(("CPU time", "memory"), *results):
        check(many < GROWTH_MAX * few, f"{what} per value grows from {few:.1f} to {many:.1f}")


run_tests([expiry_grows_linearly])
