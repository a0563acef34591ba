"""_config.py - what the tests of the shared configuration share: nodes that take part in it, and
weftctl with an input."""

import json
import os
import re
import subprocess

from _mesh import BIN, LIMIT_S, check, unsearched, wait_until

PASSWORD = "open-sesame-4711"


def write(mesh, name, content):
    path = os.path.join(mesh.folder, name)
    with open(path, "wb") as file:
        if not isinstance(content, (str, bytes)):
            content = json.dumps(content)
        file.write(content.encode() if isinstance(content, str) else content)
    return path


def hashed(name, *words):
    """A line of a users file."""
    return subprocess.run([os.path.join(BIN, "weftctl"), "passwd", name, *words],
                          input=PASSWORD + "\n", capture_output=True, text=True, check=True,
                          env=unsearched()).stdout


def new_key(mesh, name):
    """The public key of a new pair."""
    subprocess.run([os.path.join(BIN, "weftctl"), "key", "new", name, "--folder", mesh.folder],
                   check=True, capture_output=True, env=unsearched())
    with open(os.path.join(mesh.folder, name + ".key")) as file:
        return re.search(r'public-key = "(.*)"', file.read()).group(1)


def start(mesh, name, config=None, **options):
    """A node that takes part: its stored file is NAME.shared in the test's folder."""
    settings = {"shared.file": os.path.join(mesh.folder, name + ".shared"), **(config or {})}
    return mesh.start(name, "-c", write(mesh, name + ".json", settings), **options)


def trio(mesh, config=None):
    a = start(mesh, "a", config)
    b, c = (start(mesh, name, config, seeds=[a]) for name in "bc")
    mesh.wait_agreed(a, b, c)
    return a, b, c


def ctl(node, *words, code=0, text="", user=None):
    """Runs weftctl with an input; returns (stdout, stderr). user: with the password PASSWORD."""
    line = [os.path.join(BIN, "weftctl"), "-s", node.clients]
    if user is not None:
        line += ["--user", user, "--password-file", "-"]
        text = PASSWORD + "\n" + text
    done = subprocess.run([*line, *words], input=text, capture_output=True, text=True,
                          timeout=LIMIT_S * 2, check=False, env=unsearched())
    check("Sanitizer" not in done.stderr, done.stderr)
    if code is not None:
        check(done.returncode == code, f"{words} exits {code}, not {done.returncode}:\n"
              f"{done.stdout}{done.stderr}")
    return done.stdout, done.stderr


def versions(node, **options):
    return json.loads(ctl(node, "-o", "json", "config", "pull", **options)[0])["versions"]


def column(mesh, node):
    """The column CONFIG of `cluster status`, by node."""
    return {row["node"]: row["config"] for row in mesh.json(node, "cluster", "status")["nodes"]}


def wait_version(mesh, version, *nodes):
    wait_until(lambda: set(column(mesh, nodes[0]).values()) == {version},
               f"all nodes have {version}")


def may_log_in(node, user):
    return "ACCESS_DENIED" not in ctl(node, "topic", "ls", code=None, user=user)[1]
