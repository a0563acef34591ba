"""_databases.py - fills the databases of a release's examples `accounts` and `archive`."""

import json
import os
import signal
import subprocess
import sys

import _mqtt
from _mesh import LIMIT_S, SOURCE, check, wait_until

sys.path.append(os.path.join(SOURCE, "tests", "live", "integrations"))
from _accounts import ALLOWED, COMMAND_S, DENIED, Site, expect, run_ctl  # noqa: E402
from _archive import Store, emit  # noqa: E402
from _postgres import Postgres  # noqa: E402

__all__ = ["ALLOWED", "COMMAND_S", "DENIED", "Postgres", "Site", "Store", "emit", "expect"]

ODD = "o' \\\"; --%s?é"  # special in SQL and for the drivers
SAMPLES = [ODD, "a\0b", b"\xff", "", 1.5, None, {"t": "ü"}]


def example(source, name):
    return [sys.executable, "-B", str(source / "examples" / name / f"{name}.py")]


class OldAccounts:
    """Runs the program and the library in a release's sources on the database of a site."""

    def __init__(self, site, source):
        self.mesh, self.program = site.mesh, example(source, "accounts")
        environment = site.options["env"] | {"PYTHONPATH": str(source / "python")}
        self.options = site.options | {"env": environment}

    def run(self, *words, input=""):
        done = subprocess.run([*self.program, *words], input=input, text=True, capture_output=True,
                              timeout=COMMAND_S, check=False, **self.options)
        check(done.returncode == 0, f"the release's {words} succeeds: {done.stderr}")
        return done.stdout

    def start(self, *words, until):
        process = self.mesh.run(f"old-{words[0]}", [*self.program, *words], **self.options)
        process.wait_log(until)
        return process


def add_accounts(site, old):
    """Creates accounts with each kind of hash, and returns their passwords."""
    out = old.run("add", "--generate", "--role", "device", "pump", "rekeyed", "leaving", ODD)
    passwords = dict(line.split("\t") for line in out.splitlines())
    old.run("add", "--role", "backend,device", "ada", input="chosen\n")
    file = site.folder / "passwd"
    file.touch(0o600)
    for scheme in ("sha512", "sha512-pbkdf2"):
        subprocess.run(["mosquitto_passwd", "-H", scheme, "-b", file, scheme, "secret"], check=True)
        passwords[scheme] = "secret"
    line, key = run_ctl("apikey", "shop", "--role", "backend")
    file.write_text(file.read_text() + line)
    old.run("import", "passwd")
    return passwords | {"ada": "chosen", "shop": key.split()[-1]}


def log_in(site, passwords, name):
    """Connects each account with this session name. Returns the clients, and the roles and the
    revision that the handler has given each session."""
    clients = {}
    for user, password in passwords.items():
        expect(site.nodes[0], user, password + "x", DENIED)
        expect(site.nodes[0], user, password, ALLOWED)
        clients[user] = _mqtt.connect(site.nodes[0], name, user=user, password=password)
    rows = json.loads(site.ctl("-t", "30s", "-o", "json", "session", "ls", "-f",
                               f"$Name is '{name}'", "--keys",
                               "$Principal,$Roles,account_revision"))["sessions"]
    granted = {row["properties"]["$Principal"]:
               (row["properties"]["$Roles"], row["properties"]["account_revision"]) for row in rows}
    check(granted.keys() == passwords.keys(), f"each account has a session: {granted}")
    return clients, granted


def emit_round(node, numbers):
    """Sends the samples, a value twice, of which a unique index refuses one, and the numbers."""
    emit(node, SAMPLES, "sensors/samples", headers={"k": "ü"})
    emit(node, [f"twice {numbers[0]}"] * 2, "sensors/unique")
    emit(node, numbers, "sensors/numbers")


def tables(store):
    return [store.query(f"SELECT * FROM {name} ORDER BY id") for name in ("messages", "refused")]


def stop_at(store, copy, number):
    """Stops the copy once it has stored this number, which is the last message that was sent."""
    wait_until(lambda: store.query(f"SELECT id FROM messages WHERE value = '{number}'"),
               f"{number} is stored", 2 * LIMIT_S)
    copy.signal(signal.SIGTERM)
    check(copy.wait_exit() == 0, f"{copy.name} stops cleanly")


def start_old_archive(mesh, source, store, node):
    old = mesh.run("old-archive", [*example(source, "archive"), "--name", "one", "--database",
                                   store.location, "-s", node.clients, "sensors/**"],
                   env=dict(os.environ, PYTHONPATH=str(source / "python")))
    old.wait_log("INFO ready")
    store.query("CREATE UNIQUE INDEX IF NOT EXISTS once ON messages (value) "
                "WHERE path = 'sensors/unique'")
    return old


def check_rounds(store, count, rounds):
    """Requires the numbers below `count`, and the rounds that began with these numbers."""
    numbers = store.query("SELECT value FROM messages WHERE path = 'sensors/numbers' ORDER BY id")
    check(numbers == [(str(number),) for number in range(count)],
          f"each number is stored once and in order, in {len(numbers)} rows")
    samples = store.query("SELECT value, bytes, headers, sender FROM messages "
                          "WHERE path = 'sensors/samples' ORDER BY id")
    check(samples == samples[-len(SAMPLES):] * len(rounds), f"all store values alike: {samples}")
    refused = store.query("SELECT bytes, details FROM refused ORDER BY id")
    check([row[0] for row in refused] == [b"twice %d" % first for first in rounds],
          f"each refused message is kept: {refused}")
    check(json.loads(refused[0][1]).keys() <= json.loads(refused[-1][1]).keys(), f"{refused}")
