"""libweft's retries at real nodes: writes whose replies were lost are executed once, in order."""

import os
import signal
import subprocess

from _mesh import SOURCE, check, run_tests, wait_until
from _proxy import Forwarder

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")


class ReplyDropper(Forwarder):
    """A proxy for one client connection. Drops what the node sends once `drops` is set."""

    drops = False

    def prepare(self, connection):
        self.stop_listening()

    def to_client(self, chunks):
        return (chunk for chunk in chunks if not self.drops)


def history(mesh, node, path):
    out, _ = mesh.ctl(node, "-o", "csv", "topic", "history", path, "--limit", "10000", code=None)
    rows = [line.split(",") for line in out.splitlines()]
    return [row[rows[0].index("value")] for row in rows[1:]]


def pipelined_publishes_survive_lost_replies_and_their_node(mesh):
    program = os.path.join(mesh.folder, "durable")
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", "-o", program,
                    "-I", os.path.join(SOURCE, "client"),
                    os.path.join(SOURCE, "tests", "live", "helpers", "_durable.c"),
                    os.path.join(LIBRARY, "libweft.so")], check=True)
    a, b, c = mesh.trio()
    mesh.ctl(c, "topic", "keep", "orders/**", "--last", "10000")
    for node in (a, b):
        wait_until(lambda: mesh.json(node, "topic", "rules")["rules"], f"{node.name} has the rule")
    publishers = {}
    for path in (f"orders/{number}" for number in range(6)):  # at several sequencers
        proxy = ReplyDropper(a.clients)
        process = mesh.run("publisher", [program, "publish", f"{proxy.address},{b.clients}", path,
                                         "m"], env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY))
        publishers[path] = process, proxy
    for path, (process, proxy) in publishers.items():
        wait_until(lambda: "ack 5\n" in process.out(), f"{path} is acknowledged")
        proxy.drops = True
    for path, (process, _) in publishers.items():
        wait_until(lambda: len(history(mesh, c, path)) >= process.out().count("ack") + 20,
                   f"{path} has messages that were not acknowledged")
    stored = {path: len(history(mesh, c, path)) for path in publishers}
    a.kill()
    for path, (process, _) in publishers.items():
        wait_until(lambda: process.out().count("\n") > stored[path] + 60, f"{path} continues")
        process.signal(signal.SIGTERM)
    for path, (process, _) in publishers.items():
        check(process.wait_exit() == 0 and "fail" not in process.out(), f"no call to {path} fails")
        wanted = [f"m {number + 1}" for number in range(process.out().count("ack"))]
        wait_until(lambda: wanted[-1] in history(mesh, c, path), f"{path} has its last message")
        check(history(mesh, c, path) == wanted, f"once and in order: {history(mesh, c, path)}")


run_tests([pipelined_publishes_survive_lost_replies_and_their_node])
