#!/usr/bin/env python3
"""instructions.py - counts the instructions that one more request costs its caller's node, and the
source files that they are in; likewise for an MQTT message between two clients of one node,
for a login, and for a write on three nodes with files, where it adds up all three.
Valgrind counts them, but other load on the machine can change how many messages share a frame.

    bench/peers/instructions.py [FOLDER...]     folders of programs, to compare; default: WEFT_BIN

Build with WEFT_LTO=ON, as releases are. Two runs differ only in the number of requests, as
there is no warm-up. What starting and stopping costs is the same in both, and falls out."""

import argparse
import asyncio
import collections
import functools
import os
import re
import signal
import subprocess
import sys

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
os.environ.setdefault("WEFT_BIN", os.path.join(ROOT, "build", "release", "bin"))
sys.path.insert(0, os.path.join(ROOT, "tests", "live", "helpers"))
import _mqtt  # noqa: E402
from _mesh import BIN, Mesh, check  # noqa: E402
from _python import weft  # noqa: E402

REQUESTS = (20_000, 60_000)
LOGINS = (200, 1200)
WRITES = (2_048, 22_528)
WRITE_BATCH, WRITE_PATHS = 64, 1024
OUTSTANDING = (1, 64, 1024)
LIMIT_S = 300  # valgrind makes a node fifty times slower


def by_file(path):
    """Instructions by source file, from what callgrind has written."""
    costs, names, file, skips = collections.Counter(), {}, None, False
    with open(path) as lines:
        for line in lines:
            name = re.match(r"(c?)f[lie]=\((\d+)\)(?: (.*))?", line)
            if name:
                is_called, number, text = name.groups()
                names.setdefault(number, text)  # each is told once, wherever it comes first
                file = file if is_called else names[number]
            elif line.startswith("calls="):
                skips = True  # the next line has the cost of what was called
            elif line[:1].isdigit() or line[:1] in "+-*":
                if not skips:
                    costs[file] += int(line.split()[1])
                skips = False
    return costs


def run(programs, requests, outstanding):
    """What the first of two nodes does while its clients ask so many requests of the second's."""
    with Mesh() as mesh:
        report = os.path.join(mesh.folder, "callgrind.out")
        os.environ["WEFT_GOSSIP_PERIOD_MS"] = "5000"  # a slow node is not a dead one
        words = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={report}",
                 os.path.join(programs, "weftd"), "--name", "a", "--port", "0"]
        a = mesh.run("a", words)
        match = a.wait_log(r" listening clients=(\S+) gossip=(\S+) ", LIMIT_S)
        b = mesh.spawn("b", seeds=[match.group(2)], programs=programs)
        b.wait_listening()
        a.wait_log(r" ready\b", LIMIT_S)
        b.wait_log(r" ready\b", LIMIT_S)
        line = [os.path.join(BIN, "weftbench"), "req", "-s", f"{match.group(1)},{b.clients}",
                "--route", "remote", "-c", "1", "-P", str(outstanding), "-n", str(requests),
                "--warmup", "0ms", "--timeout", "60s"]
        done = subprocess.run(line, capture_output=True, text=True, check=False, timeout=LIMIT_S)
        check(done.returncode == 0, f"{line}: {done.stdout}{done.stderr}")
        a.signal(signal.SIGTERM)
        a.wait_exit(LIMIT_S)
        return by_file(report)


def run_mqtt(programs: str, messages: int, qos: int) -> collections.Counter:
    """Counts what a node does while one client publishes to another, in batches of 100."""
    with Mesh() as mesh:
        report = os.path.join(mesh.folder, "callgrind.out")
        a = mesh.run("a", ["valgrind", "--tool=callgrind", f"--callgrind-out-file={report}",
                           os.path.join(programs, "weftd"), "--port", "0", "--mqtt",
                           "--set", "mqtt.port=0"])
        a.mqtt = "127.0.0.1", int(a.wait_log(r" listening .* mqtt=\S+:(\d+)", LIMIT_S).group(1))
        a.wait_log(r" ready\b", LIMIT_S)
        reader, writer = _mqtt.connect(a), _mqtt.connect(a)
        reader.subscribe("plant/+/power", qos)
        batch = b"".join(_mqtt.publish_packet(_mqtt.V5, "plant/7/power", b"x" * 64, qos, number + 1)
                         for number in range(100))
        for _ in range(messages // 100):
            writer.send(batch)
            received = [reader.receive() for _ in range(100)]
            if qos > 0:
                reader.send(b"".join(_mqtt.ack_packet(_mqtt.PUBACK, got.id) for got in received))
                for number in range(100):
                    writer.expect(_mqtt.PUBACK, number + 1)
        a.signal(signal.SIGTERM)
        a.wait_exit(LIMIT_S)
        return by_file(report)


def run_logins(programs: str, logins: int) -> collections.Counter:
    """Counts what a node does while MQTT clients connect and disconnect, one at a time."""
    with Mesh() as mesh:
        report = os.path.join(mesh.folder, "callgrind.out")
        a = mesh.run("a", ["valgrind", "--tool=callgrind", f"--callgrind-out-file={report}",
                           os.path.join(programs, "weftd"), "--port", "0", "--mqtt",
                           "--set", "mqtt.port=0"])
        a.mqtt = "127.0.0.1", int(a.wait_log(r" listening .* mqtt=\S+:(\d+)", LIMIT_S).group(1))
        a.wait_log(r" ready\b", LIMIT_S)
        for number in range(logins):
            _mqtt.connect(a, f"device-{number}").disconnect()
        a.signal(signal.SIGTERM)
        a.wait_exit(LIMIT_S)
        return by_file(report)


async def write_batches(url: str, writes: int, is_conditional: bool) -> None:
    async with weft.Client(url) as client:
        await asyncio.gather(*(client.set(f"stock/{number}", 0, timeout=LIMIT_S)
                               for number in range(WRITE_PATHS)))
        await asyncio.sleep(61)  # in the first minute after a join, entries can carry a date
        for first in range(0, writes, WRITE_BATCH):
            value = first // WRITE_PATHS
            condition = {"if_value": value} if is_conditional else {}
            await asyncio.gather(*(
                client.set(f"stock/{number % WRITE_PATHS}", value + 1, timeout=LIMIT_S, **condition)
                for number in range(first, first + WRITE_BATCH)))


def run_writes(programs: str, writes: int, is_conditional: bool) -> collections.Counter:
    """Counts what three nodes with files do while a client writes at the first, in batches."""
    with Mesh() as mesh:
        os.environ["WEFT_GOSSIP_PERIOD_MS"] = "5000"
        nodes, seed, url = [], [], ""
        for name in "abc":
            path = os.path.join(mesh.folder, name)
            node = mesh.run(name, ["valgrind", "--tool=callgrind", f"--callgrind-out-file={path}",
                                   os.path.join(programs, "weftd"), "--name", name, "--port", "0",
                                   "--expect", "3", "--web", "--set", "web.port=0",
                                   "--set", f"topics.file={path}.topics", *seed])
            match = node.wait_log(r" listening .*gossip=(\S+) .*web=\S+:(\d+)", LIMIT_S)
            seed = seed or ["--seed", match.group(1)]
            url = url or f"ws://127.0.0.1:{match.group(2)}/weft"
            nodes.append(node)
        for node in nodes:
            node.wait_log(r" ready\b", LIMIT_S)
        asyncio.run(write_batches(url, writes, is_conditional))
        for node in nodes:
            node.signal(signal.SIGINT)
        for node in nodes:
            node.wait_exit(LIMIT_S)
        return sum((by_file(os.path.join(mesh.folder, name)) for name in "abc"),
                   collections.Counter())


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folders", nargs="*", default=[BIN], metavar="FOLDER")
    loads = {f"{n} outstanding": functools.partial(run, outstanding=n) for n in OUTSTANDING}
    loads.update({f"MQTT QoS {qos}": functools.partial(run_mqtt, qos=qos) for qos in (0, 1)})
    loads["logins"] = run_logins
    loads["writes"] = functools.partial(run_writes, is_conditional=False)
    loads["conditional writes"] = functools.partial(run_writes, is_conditional=True)
    parser.add_argument("--load", action="append", choices=list(loads),
                        help="count only this one; may be repeated")
    options = parser.parse_args()
    folders = options.folders
    for programs in folders:
        for name in options.load or loads:
            sizes = LOGINS if name == "logins" else WRITES if "writes" in name else REQUESTS
            few, many = (loads[name](programs, requests) for requests in sizes)
            added = sizes[1] - sizes[0]
            cost = {file: (many[file] - few[file]) / added for file in many}
            own = sorted((file for file in cost if cost[file] >= 0.5 and re.search(
                r"/(daemon|mesh|proto)/[^/]+(/[^/]+){0,2}\.[ch]$", file or "")),
                key=cost.get, reverse=True)
            print(f"{programs}: {name}: {sum(cost.values()):.0f} instructions "
                  f"each, {sum(cost[file] for file in own):.0f} of them in {len(own)} files of "
                  f"weft", flush=True)
            if len(folders) == 1:
                for file in own:
                    short = re.sub(r".*/(?=(daemon|mesh|proto)/)", "", file)
                    print(f"  {cost[file]:8.1f}  {short}")


if __name__ == "__main__":
    main()
