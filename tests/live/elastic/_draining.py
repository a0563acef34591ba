"""_draining.py - restarts all nodes of a mesh in turn under load, and looks who noticed."""

import json
import os
import re
import signal
import subprocess

from _mesh import BIN, SANITIZE, SOURCE, check, wait_until

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")
LIMIT_S = 25
DRAINS = ["--set", f"drain.limit={LIMIT_S}s"]


def start_mesh(mesh, names, *words):
    nodes = {}
    for name in names:
        nodes[name] = mesh.start(name, *DRAINS, *words, seeds=list(nodes.values())[:1])
    mesh.wait_agreed(*nodes.values())
    return nodes


def guests(mesh, number, nodes):
    """Sessions with properties, handlers and subscriptions."""
    program = os.path.join(mesh.folder, "guests")
    if not os.path.exists(program):
        subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                        "-I", os.path.join(SOURCE, "client"),
                        os.path.join(SOURCE, "tests", "live", "elastic", "_guests.c"),
                        os.path.join(LIBRARY, "libweft.so")], check=True)
    process = mesh.run("guests", [program, str(number), *(node.clients for node in nodes)],
                       env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY))
    process.wait_log("^ready", 60)
    return process


def load(mesh, verb, nodes, *words):
    servers = ",".join(node.clients for node in nodes)
    return mesh.run(verb, [os.path.join(BIN, "weftbench"), verb, "-s", servers, "--reconnect",
                           "--json", "-", *words])


def receipt(node):
    """What the node says of its drain."""
    found = re.search(r" drained moved=(\d+) finished=(\d+) cut=(\d+) took_ms=(\d+)", node.log())
    check(found is not None, f"{node.node_name} says how it went")
    return dict(zip(("moved", "finished", "cut", "took_ms"), map(int, found.groups())))


def wait_agreed_under_load(mesh, nodes, load_s):
    """Nodes compute their hashes at different moments, so on a slow machine they may differ for as
    long as topics are updated. They must be equal once the load has ended."""
    def is_agreed():
        out, _ = mesh.ctl(nodes[0], "check", "cluster", "--nodes", str(len(nodes)), code=None)
        return out.startswith("OK")

    mesh.wait_ready(*nodes)
    wait_until(is_agreed, "`check cluster` passes", load_s + LIMIT_S)


def restart(mesh, nodes, name, load_s):
    """Stops a node, and starts it on the same ports. Returns its receipt."""
    node = nodes.pop(name)
    node.signal(signal.SIGTERM)
    check(node.wait_exit(LIMIT_S + 10) == 0, f"{name} ends well")
    others = list(nodes.values())
    nodes[name] = mesh.start(name, *DRAINS, port=node.port("clients"), seeds=others)
    wait_agreed_under_load(mesh, [*others, nodes[name]], load_s)
    return receipt(node)


def judge_load(process):
    code = process.wait_exit(120)
    report = json.loads(process.out())
    check(report["outcomes"] == {"OK": report["sent"]}, f"all of it is done: {report['outcomes']}")
    check(code == 0, f"each check holds: {report['checks']}")
    return report


def rolling_restart(mesh, names, number, rate, seconds):
    """All nodes restart in turn, under requests, updates, and sessions that hold much."""
    nodes = start_mesh(mesh, names)
    at_first = list(nodes.values())
    held = guests(mesh, number, at_first)
    callers = load(mesh, "req", at_first, "-c", "20", "--handlers", "2", "--check", "-r", str(rate),
                   "-d", f"{seconds}s")
    publishers = load(mesh, "pubsub", at_first, "-c", "4", "--topics", "50", "--publishers", "10",
                      "-r", str(rate), "-d", f"{seconds}s")
    wait_until(lambda: mesh.counters(at_first[0])["requests_received"] > 0, "requests come")
    receipts = {name: restart(mesh, nodes, name, seconds) for name in names}
    is_covered = callers.process.poll() is None and publishers.process.poll() is None
    asked = list(nodes.values())[0]
    mesh.ctl(asked, "topic", "set", "news", "7", "--type", "int64")
    for guest in (0, number // 2, number - 1):
        out, _ = mesh.ctl(asked, "req", f"guest/{guest}", "who")
        check(out == f"{guest}\n", f"guest {guest} answers: {out!r}")
    print(f"  {receipts}{'' if is_covered else '; the load ended before the last restart'}")
    requests, updates = judge_load(callers), judge_load(publishers)
    held.signal(signal.SIGTERM)
    held.wait_exit()
    noticed = json.loads(held.out())
    print(f"  {requests['sent']} requests, {updates['sent']} updates; {noticed}")
    check(noticed == {"moved": noticed["moved"], "changed": 0, "unrecovered": 0, "lost": 0,
                      "closed": 0, "back": 0, "news": 7}, f"no session noticed: {noticed}")
    check(noticed["moved"] >= number, "each has moved")
    check(all(receipt["cut"] == 0 for receipt in receipts.values()), "nothing was cut")
