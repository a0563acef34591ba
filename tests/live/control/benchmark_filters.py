"""Measures what a call for one session costs its node, by ID and by filter, among ever more
sessions. The others are offline devices, so they need no descriptors."""

import json
import os
import subprocess

import _partitions
from _mesh import BIN, check, goal, run_tests, sized
from _mqtt_nodes import PORT, mqtt_cluster

SIZES = sized((1000, 10000), (1000, 10000, 100000))
CALLS = sized(1000, 3000)
COMMAND = f"cmd set -c 100 --repeat {CALLS} --by"
REQUEST = f"-c 1 -n {CALLS}"
WORKLOADS = {
    "a command by ID": f"{COMMAND} id",
    "a command by name": f"{COMMAND} name",
    "a command by property": f"{COMMAND} property",
    "a request by ID": f"direct {REQUEST}",
    "a request by name": f"broadcast {REQUEST} --by name",
    "a request by property": f"broadcast {REQUEST} --by property",
}


def bench(words):
    done = subprocess.run([os.path.join(BIN, "weftbench"), *words.split(), "--json", "-"],
                          capture_output=True, text=True, check=False, timeout=900)
    check(done.returncode == 0, f"{words}: {done.stdout}{done.stderr}")
    return json.loads(done.stdout)


def the_cost_does_not_grow_with_the_sessions(mesh):
    node = mqtt_cluster(mesh, 1, "sessions.max=110000", "topics.max=200000")[0]
    for size, before in zip(SIZES, (0, *SIZES)):
        fleet = mesh.run("weftbench", [
            os.path.join(BIN, "weftbench"), "fleet", "--hold", "-s", f"{node.host}:{PORT}",
            "-c", str(size - before), "--connected", "100", "-r", "1"])
        fleet.wait_log("running", 600)
        fleet.kill()
        costs = {name: bench(f"{words} -s {node.clients}")["cost"]["operation"]["cpu_us"]
                 for name, words in WORKLOADS.items()}
        figures = ", ".join(f"{name} {us:.0f} us" for name, us in costs.items())
        print(f"{size} sessions: {figures}", flush=True)
    for name, us in costs.items():
        if not name.endswith("ID"):
            goal(f"{name} among {SIZES[-1]:,} sessions, against a command by ID",
                 us / costs["a command by ID"], "times", at_most=4)


_partitions.enter_own_network()
run_tests([the_cost_does_not_grow_with_the_sessions])
