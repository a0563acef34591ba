"""Streams 1 GB between two nodes with default settings, to a caller that pauses. No process may
grow by more than 20 MB. The latency of the caller's other requests is a goal."""

import json
import os
import re
import signal
import sys

from _mesh import SOURCE, check, goal, run_tests, wait_until

GROWTH_MAX = 20e6
TOTAL_BYTES = 10 ** 9

WORKER = """
import asyncio, sys, weft

def generate(request):
    count, size = request.value
    for number in range(count):
        yield number.to_bytes(8).ljust(size)

async def main():
    async with weft.Client(sys.argv[1]) as client:
        await client.handle("job", generate)
        await client.handle("echo", lambda request: request.value)
        print("ready", file=sys.stderr, flush=True)
        await client.wait_closed()

asyncio.run(main())
"""

# It stops itself before and after the stream, so that its memory can be read.
CALLER = """
import asyncio, json, os, signal, statistics, sys, time, weft

def stop(what):
    print(what, file=sys.stderr, flush=True)
    os.kill(os.getpid(), signal.SIGSTOP)

async def ping(client, phases):
    while True:
        times, began = phases[0], time.perf_counter()
        await client.request("echo", "ping")
        times.append(time.perf_counter() - began)
        await asyncio.sleep(0.01)

async def main():
    count, size = int(sys.argv[2]), int(sys.argv[3])
    usual, flowing, paused, taken = [], [], [], 0
    async with weft.Client(sys.argv[1]) as client:
        phases = [usual]
        pinging = asyncio.create_task(ping(client, phases))
        while len(usual) < 200:
            await asyncio.sleep(0.1)
        stop("before")
        phases[0] = flowing
        async for piece in client.stream("job", [count, size]):
            assert len(piece) == size and int.from_bytes(piece[:8]) == taken
            taken += 1
            if taken % (count // 4) == 1:
                phases[0] = paused
                await asyncio.sleep(3)
                phases[0] = flowing
        assert not pinging.done(), pinging.result()
        pinging.cancel()
        print(json.dumps([taken, *map(statistics.median, (usual, flowing, paused))]), flush=True)
        stop("after")

asyncio.run(main())
"""


def status(process, name):
    with open(f"/proc/{process.pid}/status", encoding="ascii") as file:
        return re.search(rf"^{name}:\s+(\S+)", file.read(), re.MULTILINE)[1]


def wait_stopped(caller, what):
    caller.wait_log(what, 900)
    wait_until(lambda: status(caller, "State") == "T", "the caller has stopped")
    caller.is_paused = True


def transfer(mesh, size):
    def run(name, program, *words):
        return mesh.run(name, [sys.executable, "-B", "-c", program, *map(str, words)],
                        cwd=os.path.join(SOURCE, "python"))

    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    worker, count = run("worker", WORKER, b.clients), TOTAL_BYTES // size
    worker.wait_log("ready")
    caller = run("caller", CALLER, a.clients, count, size)
    processes = {"the caller": caller, "its node": a, "the worker's node": b, "the worker": worker}
    wait_stopped(caller, "before")
    before = {name: int(status(each, "VmRSS")) for name, each in processes.items()}
    caller.signal(signal.SIGCONT)
    wait_stopped(caller, "after")
    growth = {name: 1024 * (int(status(each, "VmHWM")) - before[name])
              for name, each in processes.items()}
    caller.signal(signal.SIGCONT)
    check(caller.wait_exit() == 0, "the caller ends well")
    taken, usual, flowing, paused = json.loads(caller.out())
    print(f"pieces of {size} bytes, peak growth: " +
          ", ".join(f"{name} {each / 1e6:.1f} MB" for name, each in growth.items()))
    print(f"median latency of other requests: usually {usual * 1e3:.2f} ms, during pauses "
          f"{paused * 1e3:.2f} ms, while pieces flow {flowing * 1e3:.2f} ms")
    for name, latency in ("pauses", paused), ("flows", flowing):
        goal(f"other requests while a stream of {size}-byte pieces {name}", latency / usual,
             "times the usual latency", at_most=2)
    check(taken == count, f"all {count} pieces arrive, not {taken}")
    check(max(growth.values()) <= GROWTH_MAX, f"no process grows by more than 20 MB: {growth}")


def a_gigabyte_in_pieces_of_64_kb(mesh):
    transfer(mesh, 64_000)


def a_gigabyte_in_the_largest_pieces(mesh):
    transfer(mesh, 1_000_000)


if __name__ == "__main__":
    run_tests([a_gigabyte_in_pieces_of_64_kb, a_gigabyte_in_the_largest_pieces])
