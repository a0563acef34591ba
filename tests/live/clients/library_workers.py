"""Programs that work in callbacks and threads, and what libweft tells of mistakes."""

import json
import os
import signal
import socket
import subprocess
import time

from _keys import Keys
from _mesh import SANITIZE, SOURCE, check, run_tests, wait_until
from _proxy import Forwarder

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")


def build_program(mesh, source):
    """Builds a program with libweft. Returns its path."""
    program = os.path.join(mesh.folder, "worker")
    compiler = ["c++", "-std=c++23"] if source.endswith(".cc") else ["cc", "-std=gnu23"]
    subprocess.run([*compiler, "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                    "-I", os.path.join(SOURCE, "client"),
                    os.path.join(SOURCE, "tests", "live", "clients", source),
                    os.path.join(LIBRARY, "libweft.so"), "-lpthread"], check=True)
    return program


def run_program(mesh, source):
    """Builds a program, and runs it at a node of its own."""
    node = mesh.start("a")
    mesh.wait_ready(node)
    program = build_program(mesh, source)
    done = subprocess.run([program, node.clients], env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY),
                          capture_output=True, text=True, timeout=200, check=False)
    check(done.returncode == 0 and "Sanitizer" not in done.stderr,
          f"all of it is done: {done.returncode} {done.stderr}")


def a_worker_answers_from_slow_callbacks_and_threads(mesh):
    run_program(mesh, "_worker.c")


def callbacks_in_cpp_may_throw(mesh):
    run_program(mesh, "_throws.cc")


def a_subscriber_learns_when_all_values_have_come(mesh):
    run_program(mesh, "_snapshots.c")


class SlowLink(Forwarder):
    """Passes on 2 MB/s to a node, with a small window, as over a distance."""

    CHUNK_BYTES, SHUTDOWN = 8192, socket.SHUT_WR

    def __init__(self, node):
        super().__init__(node.clients)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8192)

    def to_node(self, chunks):
        for chunk in chunks:
            yield chunk
            time.sleep(0.004)


def end_early(mesh, node, *keys):
    """Sets 300 topics over a slow network, and ends at once."""
    program, link = build_program(mesh, "_last.c"), SlowLink(node)
    for how in ("destroy", "close"):
        done = subprocess.run([program, how, link.address, *keys], timeout=60,
                              env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY), check=False)
        check(done.returncode == 0, f"{how} ends well: {done.returncode}")
        listed = mesh.ctl(node, "-o", "json", "topic", "ls", f"{how}/**", code=None)[0]
        check(len(json.loads(listed)["topics"]) == 300, f"all topics are there after {how}")
        wait_until(lambda: mesh.json(node, "session", "ls")["total"] == 1, "no session is left")


def what_was_queued_arrives_on_a_slow_network(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    end_early(mesh, node)


def what_was_queued_arrives_encrypted(mesh):
    keys = Keys(mesh, "a")
    node = keys.start("a")
    mesh.wait_ready(node)
    end_early(mesh, node, keys.secret("ops"), keys.path("peers"))


def a_client_leaves_a_node_that_hangs(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    stream = mesh.ctl_stream(a, "reply", "hello", "hi")

    def is_at(node, copies):
        listed = mesh.ctl(b, "-o", "json", "session", "ls", code=None)[0]
        return any(row["id"] == stream.session and row["state"] == "active"
                   and row["node"] == node and row["copies"] >= copies
                   for row in json.loads(listed)["sessions"])

    wait_until(lambda: is_at("a", 1), "the session has a copy")
    a.signal(signal.SIGSTOP)
    try:
        wait_until(lambda: is_at("b", 0), "the session goes on at the other node")
        check(mesh.ctl(b, "req", "--wait", "10s", "hello")[0] == "hi\n", "and its handler")
    finally:
        a.signal(signal.SIGCONT)


def wrong_servers_and_values_are_named(mesh):
    node = mesh.start("a")
    mesh.wait_ready(node)
    mesh.ctl(f"{node.clients}, {node.clients}", "node", "ls")
    mesh.ctl(f"tcp://{node.clients}", "node", "ls")
    for servers, sentence in ((f"{node.clients} {node.clients}", "contains a space"),
                              (f"udp://{node.clients}", "without 'udp://'")):
        _, err = mesh.ctl(servers, "node", "ls", code=2)
        check(sentence in err, f"{servers}: {err!r}")
    _, err = mesh.ctl(node.gossip, "-t", "2s", "node", "ls", code=1)
    check("client port" in err, f"the gossip port: {err!r}")
    latin1 = os.fsdecode(b"caf\xe9")
    for words in (("topic", "set", "menu", latin1), ("req", "menu", latin1)):
        _, err = mesh.ctl(node, *words, code=1)
        check("not valid UTF-8" in err, f"{words[0]}: {err!r}")


run_tests([a_worker_answers_from_slow_callbacks_and_threads, callbacks_in_cpp_may_throw,
           a_subscriber_learns_when_all_values_have_come, wrong_servers_and_values_are_named,
           a_client_leaves_a_node_that_hangs, what_was_queued_arrives_on_a_slow_network,
           what_was_queued_arrives_encrypted])
