#!/usr/bin/env python3
"""rooms.py - measures three nodes while many users are in one room and watch it, and some come and
go: each node's share of a core, and the bytes that it sends to clients and to the other nodes.

    tests/bench/rooms.py [USERS [CHANGES [SECONDS]]]    default: 10,000 users, 200 changes a second

Above rooms.users_max, which is 1000, watchers get the number of users, else their names. WEFT_BIN
names the folder of the programs."""

import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE = os.path.join(HERE, "..", "..")
os.environ.setdefault("WEFT_BIN", os.path.join(SOURCE, "build", "release", "bin"))
sys.path.insert(0, os.path.join(HERE, "..", "live", "helpers"))
from _mesh import BIN, Mesh  # noqa: E402

USERS = int(sys.argv[1]) if len(sys.argv) > 1 else 10000
CHANGES = float(sys.argv[2]) if len(sys.argv) > 2 else 200.0
SECONDS = float(sys.argv[3]) if len(sys.argv) > 3 else 30.0
OF_PROCESS = 1700  # clients
SETTLE_S = 5.0
LIBRARY = os.path.join(BIN, "..", "lib")
SAID = ("client_bytes_out", "forward_bytes_out", "client_messages_out")


def cpu_ns(node):
    """Of all its threads, as the scheduler counts it."""
    total = 0
    for thread in os.listdir(f"/proc/{node.pid}/task"):
        with open(f"/proc/{node.pid}/task/{thread}/schedstat") as file:
            total += int(file.read().split()[0])
    return total


def build(mesh):
    program = os.path.join(mesh.folder, "crowd")
    subprocess.run(["cc", "-std=gnu17", "-O2", "-o", program, "-I", os.path.join(SOURCE, "client"),
                    os.path.join(HERE, "clients", "crowd.c"),
                    os.path.join(LIBRARY, "libweft.so")], check=True)
    return program


def look(mesh, nodes):
    return [(cpu_ns(node), mesh.counters(node)) for node in nodes], time.monotonic()


def main():
    with Mesh() as mesh:
        nodes = mesh.trio("--set", 'permissions={"*":["enter_room","view_room","view_mesh"]}')
        program, crowds, processes = build(mesh), [], 3 * -(-USERS // 3 // OF_PROCESS)
        for i in range(processes):
            clients = USERS // processes + (i < USERS % processes)
            crowds.append(mesh.run(f"crowd{i}", [program, str(clients), str(CHANGES / processes),
                                                 nodes[i % 3].clients],
                                   env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY)))
        for crowd in crowds:
            crowd.wait_log("^ready", 300)
        time.sleep(SETTLE_S)
        before, begun = look(mesh, nodes)
        time.sleep(SECONDS)
        after, ended = look(mesh, nodes)
        for node, (cpu, said), (cpu_now, said_now) in zip(nodes, before, after):
            share = (cpu_now - cpu) / (ended - begun) / 1e7
            rates = [(said_now[name] - said[name]) / (ended - begun) for name in SAID]
            print(f"{node.node_name}  {share:5.1f} % of a core  to clients {rates[0] / 1000:9.1f} "
                  f"KB/s, {rates[2]:.0f} messages/s  to nodes {rates[1] / 1000:7.1f} KB/s")


main()
