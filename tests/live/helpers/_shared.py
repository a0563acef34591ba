"""_shared.py - what the live tests of the shared configuration share: nodes that keep it in a file
each, pushes, and the question what a session may do at a node."""

import json
import os
import re
import signal
import subprocess
import time

from _mesh import BIN, check, short_ctl, wait_until

# Every session may push, and see what comes of it. The document says what else it may do.
OPERATORS = ["configure", "view_mesh", "view_session"]
OPEN = ["--set", "auth.anonymous_roles=ops", "--set",
        f"permissions={json.dumps({'ops': OPERATORS})}"]
VERSION = r"\d+-[0-9a-f]{8}"


def stored(mesh, name):
    """The file of the node with that name."""
    return os.path.join(mesh.folder, name + ".shared")


def words(mesh, name, *others):
    return [*OPEN, "--set", f"shared.file={stored(mesh, name)}", *others]


def start(mesh, name, *others, **options):
    return mesh.start(name, *words(mesh, name, *others), **options)


def trio(mesh, *others):
    a = start(mesh, "a", *others)
    b, c = (start(mesh, name, *others, seeds=[a]) for name in "bc")
    mesh.wait_agreed(a, b, c)
    return a, b, c


def push(mesh, node, text, *others, code=0):
    """Pushes the text instead of any version. Returns what weftctl says."""
    path = os.path.join(mesh.folder, "pushed")
    with open(path, "w") as file:
        file.write(text)
    out, error = mesh.ctl(node, "config", "push", "--force", *others, path, code=code)
    return out + error


def put(mesh, node, line, *options, code=0):
    """Replaces one line, as it comes from standard input."""
    words_ = ["-s", node.clients, *options, "config", "set", "-"]
    done = subprocess.run([short_ctl(words_), *words_], input=line + "\n", text=True,
                          capture_output=True, timeout=60, check=False)
    said = done.stdout + done.stderr
    check(done.returncode == code, f"set {line!r} exits {code}, not {done.returncode}: {said}")
    return said


def pull(mesh, node):
    return mesh.ctl(node, "config", "pull")[0]


def version(mesh, node):
    match = re.match(f"# version ({VERSION})", pull(mesh, node))
    return match and match.group(1)


def may_send(mesh, node, path):
    """Whether a new session there may send requests to the path, which nobody serves."""
    said = mesh.ctl(node, "-t", "5s", "req", path, "x", code=None)[1]
    check("DENIED" in said or "NO_HANDLER" in said, f"permitted or not: {said}")
    return "NO_HANDLER" in said


def wait_rights(mesh, nodes, rights, since=None):
    """Waits until these paths are permitted, or not, at all nodes. Says how long it took."""
    since = since or time.monotonic()
    for node in nodes:
        wait_until(lambda node=node: {path: may_send(mesh, node, path) for path in rights} ==
                   rights, f"{node.name} gives {rights}")
    print(f"  {time.monotonic() - since:.2f} s until {len(nodes)} nodes give {rights}")


def reload(node, event="reloaded"):
    """HUP; returns the line that says what came of it."""
    before = node.log().count(f" {event} ")
    node.signal(signal.SIGHUP)
    wait_until(lambda: node.log().count(f" {event} ") > before, f"{node.name} says {event}")
    return [line for line in node.log().splitlines() if f" {event} " in line][-1]


def hash_of(password):
    """A line's hash, made once: it costs much, on purpose."""
    if password not in hashes:
        done = subprocess.run([os.path.join(BIN, "weftctl"), "passwd", "any"], text=True,
                              input=password + "\n", capture_output=True, check=True)
        hashes[password] = done.stdout.split()[1]
    return hashes[password]


hashes = {}
