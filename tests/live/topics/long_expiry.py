"""Many values, and then ten times as many, expire at the same moment in a cluster of two nodes.
Each must expire once. The goal is that CPU time and memory per value stay the same."""

import asyncio
import random
import time

from _mesh import Mesh, check, goal, resident_bytes, run_tests, sized, wait_until
from _python import weft

COUNTS = sized((5000, 50_000), (100_000, 1_000_000))
WRITES_PER_S = 8000  # sets the deadline; what a slower client writes after it expires later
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
            ttl = max(1, deadline - time.monotonic())
            await asyncio.gather(*(client.set(f"leases/{number}", number, ttl=ttl)
                                   for number in numbers[first:first + BATCH]))


def measure(mesh, count):
    a = mesh.start("a", "--set", "memory.topics=1GiB")
    nodes = a, mesh.start("b", "--set", "memory.topics=1GiB", seeds=[a])
    mesh.wait_agreed(*nodes)
    idle_bytes = resident_bytes(a.pid)
    deadline = time.monotonic() + 5 + count / WRITES_PER_S
    asyncio.run(write(a, count, deadline))
    goal(f"time left after writing {count} values, without which the costs are understated",
         deadline - time.monotonic(), "s", at_least=1)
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
    for what, unit, few, many in zip(("CPU time", "memory"), ("us", "bytes"), *results):
        goal(f"{what} for each of {COUNTS[1]} values", many, unit, at_most=GROWTH_MAX * few)


run_tests([expiry_grows_linearly])
