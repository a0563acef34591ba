"""Requests and emitted messages allocate nothing, on the sender's node or on the receiver's."""

import json
import os
import struct
import subprocess

from _mesh import BIN, Mesh, check, run_tests

SHAPES = ((64, 64), (1024, 64), (64, 1024), (1024, 1024))  # bytes, outstanding
WARM, COUNTED = 20000, 40000  # requests: until every queue and table is as large as it gets; then


class Count:
    """What one node's processes allocated so far: its own code, libraries."""

    def __init__(self, mesh, library, name):
        self.path = os.path.join(mesh.folder, name + ".allocations")
        with open(self.path, "wb") as file:
            file.write(bytes(16))
        self.environment = {**os.environ, "LD_PRELOAD": library, "WEFT_ALLOCATIONS": self.path}

    def read(self):
        with open(self.path, "rb") as file:
            return struct.unpack("<QQ", file.read(16))


def requests(servers, shape, number):
    """So many, by one caller."""
    size, outstanding = shape
    return [os.path.join(BIN, "weftbench"), "req", "-s", servers, "-c", "1", "-P", str(outstanding),
            "-z", str(size), "-n", str(number), "--warmup", "0ms", "--route", "remote", "--json",
            "-"]


def no_request_allocates_on_its_nodes(mesh):
    library = mesh.library("_allocations.c")
    counts = [Count(mesh, library, name) for name in "ab"]
    a = mesh.start("a", env=counts[0].environment)
    b = mesh.start("b", seeds=[a], env=counts[1].environment)
    mesh.wait_agreed(a, b)
    check(all(own > 0 and others > 0 for own, others in map(Count.read, counts)),
          f"allocations are seen at all: {[count.read() for count in counts]}")
    servers = f"{a.clients},{b.clients}"

    def run(shape, number):
        """What the nodes allocated from before to after a run of so many requests."""
        before = [count.read() for count in counts]
        done = subprocess.run(requests(servers, shape, number), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120, check=True)
        frames = json.loads(done.stdout)["cost"]["frames"]
        after = [count.read() for count in counts]
        return [[now - then for now, then in zip(*pair)] for pair in zip(after, before)], frames

    for shape in SHAPES:
        run(shape, WARM)
        few, few_frames = run(shape, WARM)
        many, many_frames = run(shape, WARM + COUNTED)
        for name, less, more in zip("ab", few, many):
            print(f"  {name}, {shape[0]} bytes, {shape[1]} outstanding: {WARM} requests, "
                  f"{few_frames}: weft {less[0]}, libraries {less[1]}; {WARM + COUNTED} requests, "
                  f"{many_frames}: weft {more[0]}, libraries {more[1]}")
            check(more[0] - less[0] < COUNTED / 1000,
                  f"{COUNTED} more requests cost {more[0] - less[0]} more allocations on {name}")


def no_emitted_message_allocates_on_its_nodes(mesh: Mesh) -> None:
    library = mesh.library("_allocations.c")
    counts = [Count(mesh, library, name) for name in "ab"]
    a = mesh.start("a", env=counts[0].environment)
    b = mesh.start("b", seeds=[a], env=counts[1].environment)
    mesh.wait_agreed(a, b)

    def run(level: int, duration: str) -> tuple[int, int]:
        """Returns the allocations of both nodes, and the messages."""
        before = sum(count.read()[0] for count in counts), mesh.counters(a)["emit_accepted"]
        subprocess.run([os.path.join(BIN, "weftbench"), "emit", "-s", f"{a.clients},{b.clients}",
                        "-c", "2", "-P", "64", "-d", duration, "--qos", str(level), "--warmup",
                        "0ms", "--route", "remote"], capture_output=True, timeout=120, check=True)
        return (sum(count.read()[0] for count in counts) - before[0],
                mesh.counters(a)["emit_accepted"] - before[1])

    for level in range(3):
        run(level, "300ms")
        allocations, messages = run(level, "500ms")
        print(f"  level {level}: {allocations} allocations for {messages} messages from one node")
        check(allocations < 300 + messages / 100, f"level {level} does not allocate per message")


run_tests([no_request_allocates_on_its_nodes, no_emitted_message_allocates_on_its_nodes])
