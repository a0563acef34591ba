#!/usr/bin/env python3
"""granted_fanout.py - counts the instructions that one delivery to a subscriber costs its node,
with and without variables in the permission. Valgrind counts them.

    bench/peers/granted_fanout.py       programs: WEFT_BIN, by default build/release/bin

A subscription to one channel is delivered in a fan-out group. One with a wildcard is checked for
each subscriber unless a permission covers all of it, so it is compared with both kinds of fixed
permission. Messages are published in bursts, each of which is acknowledged before the next."""

import argparse
import glob
import json
import os
import re
import subprocess
import sys
import uuid

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
os.environ.setdefault("WEFT_BIN", os.path.join(ROOT, "build", "release", "bin"))
sys.path.insert(0, os.path.join(ROOT, "tests", "live", "helpers"))
from _mesh import BIN, Mesh, check, wait_until  # noqa: E402
from _topics import OK, Party  # noqa: E402

SUBSCRIBERS, BURST, BURSTS = 100, 50, 20
LIMIT_S = 300  # valgrind makes a node fifty times slower
CHANNELS = [str(uuid.UUID(int=number * 0x9e3779b97f4a7c15f39cc0605cedc835 % 2**128))
            for number in range(1, 101)]
PATH = f"teams/acme/ch/{CHANNELS[0]}"
VARIABLES = "read:teams/*{claim.team}/ch/*{grant.channel}/**"
CASES = [  # selector, permission without variables
    (PATH, f"read:{PATH}/**"),
    ("teams/acme/ch/+", f"read:{PATH}/**"),
    ("teams/acme/ch/+", "read:teams/acme/**"),
]


def start(mesh, permission):
    """Starts a node under callgrind, whose handler admits members of the team acme."""
    config = os.path.join(mesh.folder, "a.json")
    with open(config, "w") as file:
        json.dump({"auth": {"chain": ["anonymous", "handler:corp"], "anonymous_roles": ["ops"],
                            "step_timeout": "20s"},
                   "permissions": {"ops": ["*"], "member": [permission]}}, file)
    node = mesh.run("a", ["valgrind", "--tool=callgrind", f"--vgdb-prefix={mesh.folder}/vgdb",
                          f"--callgrind-out-file={mesh.folder}/counts",
                          os.path.join(BIN, "weftd"), "--name", "a", "--port", "0", "-c", config])
    node.node_name = "a"
    node.clients = node.wait_log(r" listening clients=(\S+)", LIMIT_S).group(1)
    node.wait_log(r" ready\b", LIMIT_S)
    mesh.ctl_stream(node, "handler", "auth", "corp", "--allow", "--role", "member", "--claim",
                    "team=acme")
    mesh.ctl(node, "grant", "set", "ada", "channel=" + ",".join(CHANNELS))
    return node


def subscribe(mesh, node, selector):
    secret = os.path.join(mesh.folder, "secret")
    with open(os.open(secret, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write("x\n")
    mesh.run("crowd", [os.path.join(BIN, "weftctl"), "-s", node.clients, "-t", "60s", "--user",
                       "ada", "--password-file", secret, "session", "open", "--number",
                       str(SUBSCRIBERS)])
    words = ("-t", "60s", "session", "subscribe", "-f", "$Principal is 'ada'", selector)
    wait_until(lambda: mesh.json(node, *words, code=None).get("applied") == SUBSCRIBERS,
               "all subscribe", LIMIT_S)


def measure(selector, permission):
    """Returns the node's instructions per delivery."""
    with Mesh() as mesh:
        node = start(mesh, permission)
        subscribe(mesh, node, selector)
        publisher = Party(node)

        def control(option):
            subprocess.run(["callgrind_control", f"--vgdb-prefix={mesh.folder}/vgdb", option,
                            str(node.process.pid)], check=True, capture_output=True)

        before = mesh.counters(node)["topic_updates_told"]
        control("--zero")
        for _ in range(BURSTS):
            asked = [publisher.set_later(PATH, "x" * 100, f4=4) for _ in range(BURST)]
            check(all(publisher.code(number) == OK for number in asked), "all are published")
        control("--dump")
        deliveries = mesh.counters(node)["topic_updates_told"] - before
        check(deliveries == SUBSCRIBERS * BURST * BURSTS, f"{deliveries} deliveries")
        with open(glob.glob(f"{mesh.folder}/counts.*")[0]) as file:
            return int(re.search(r"^summary: (\d+)", file.read(), re.M).group(1)) / deliveries


def main():
    argparse.ArgumentParser(description=__doc__,
                            formatter_class=argparse.RawDescriptionHelpFormatter).parse_args()
    with_variables = {selector: measure(selector, VARIABLES) for selector in dict(CASES)}
    for selector, permission in CASES:
        fixed, granted = measure(selector, permission), with_variables[selector]
        print(f"{selector}: {granted:.0f} instructions per delivery with variables, {fixed:.0f} "
              f"with {permission}: {granted / fixed - 1:+.1%}".replace(CHANNELS[0], "ID"),
              flush=True)


if __name__ == "__main__":
    main()
