"""The examples `accounts` and `archive` continue the SQLite and PostgreSQL databases that their
versions in a release have created and filled. The release's `accounts` can go on sharing its
table after the first claim has migrated it."""

import json
import os
import signal
import subprocess
import sys

import _mqtt
from _mesh import LIMIT_S, SOURCE, check, need, wait_until
from _releases import for_releases, run_with_releases, stored_files

sys.path.append(os.path.join(SOURCE, "tests", "live", "integrations"))
from _accounts import ALLOWED, COMMAND_S, DENIED, Site, expect, run_ctl  # noqa: E402
from _archive import Store, emit  # noqa: E402
from _postgres import Postgres  # noqa: E402

ODD = "o' \\\"; --%s?é"  # special in SQL and for the drivers
SAMPLES = [ODD, "a\0b", b"\xff", "", 1.5, None, {"t": "ü"}]


def example(release, name):
    return [sys.executable, "-B", str(release.source / "examples" / name / f"{name}.py")]


class OldAccounts:
    """Runs the release's program, with the release's library, on the database of a site."""

    def __init__(self, site, release):
        self.mesh, self.program = site.mesh, example(release, "accounts")
        environment = site.options["env"] | {"PYTHONPATH": str(release.source / "python")}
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


def continue_accounts(mesh, release, database):
    need("python3")
    site = Site(mesh, 1, database)
    node, old = site.nodes[0], OldAccounts(site, release)
    passwords = add_accounts(site, old)
    handler = old.start("serve", until="serving logins")
    # An interrupted removal leaves a row that refuses logins and reserves the name.
    old.start("remove", "leaving", until="ending sessions").kill()
    disabled = passwords.pop("leaving")
    clients, granted = log_in(site, passwords, "before")
    listed = old.run("list")
    check("leaving\t(removal unfinished)\n" in listed, listed)
    handler.kill()

    current = site.serve(node)
    check(site.run("list")[0] == listed, f"the accounts are still {listed}")
    check(log_in(site, passwords, "after")[1] == granted, f"logins still get {granted}")
    expect(node, "leaving", disabled, DENIED)
    check("is unfinished" in site.run("add", "--generate", "leaving", code=1)[1], "it is reserved")
    check("already exists" in site.run("add", "--generate", "pump", code=1)[1], "names are unique")

    # The first claim migrates the table under both handlers, which go on using it.
    shared = old.start("serve", until="serving logins")
    tenant = site.run("add", "tenant", "--generate", "--claim", "team=a")[0].strip()
    expect(node, "tenant", tenant, ALLOWED)
    check(log_in(site, passwords, "migrated")[1] == granted, f"logins still get {granted}")
    expect(node, "late", old.run("add", "late", "--generate").strip(), ALLOWED)
    check("\ntenant\t\n" in old.run("list"), "the release lists the account without its claims")
    check('\ntenant\t\t{"team":["a"]}\n' in site.run("list")[0], "which are kept")
    current.signal(signal.SIGTERM)
    check(current.wait_exit() == 0, "only the release's handler is left")
    check(log_in(site, passwords, "shared")[1] == granted, f"it still gives {granted}")
    shared.kill()
    site.serve(node)

    # Each command watches for 15 s, so they run side by side. The last one changes nothing, and
    # would end the session of `pump` only if it computed another revision than the release.
    rekey, *others = (site.spawn(*words) for words in (
        ("change", "rekeyed", "--generate"), ("remove", "leaving"), ("change", "pump")))
    for command in (rekey, *others):
        check(command.wait_exit(COMMAND_S) == 0, f"{command.name} succeeds")
    clients.pop("rekeyed").wait_closed()
    for client in clients.values():
        client.ping()
    expect(node, "rekeyed", passwords["rekeyed"], DENIED)
    expect(node, "rekeyed", rekey.out().strip(), ALLOWED)
    for user, password in site.add("leaving", "new").items():
        expect(node, user, password, ALLOWED)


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


def continue_archive(mesh, release, store):
    need("python3")
    node = mesh.start("a")
    mesh.wait_ready(node)
    old = mesh.run("old-archive", [*example(release, "archive"), "--name", "one", "--database",
                                   store.location, "-s", node.clients, "sensors/**"])
    old.wait_log("INFO ready")
    store.query("CREATE UNIQUE INDEX once ON messages (value) WHERE path = 'sensors/unique'")
    emit_round(node, range(1000))
    stop_at(store, old, 999)
    before = tables(store)

    emit_round(node, range(1000, 2000))  # these wait in the session that the release has left
    new = store.start_copy("one", node)
    emit(node, range(2000, 2100), "sensors/numbers")
    stop_at(store, new, 2099)

    for was, rows in zip(before, tables(store)):
        check(was and rows[:len(was)] == was, "the release's rows are unchanged, and come first")
    numbers = store.query("SELECT value FROM messages WHERE path = 'sensors/numbers' ORDER BY id")
    check(numbers == [(str(number),) for number in range(2100)],
          f"each number is stored once and in order, in {len(numbers)} rows")
    samples = store.query("SELECT value, bytes, headers, sender FROM messages "
                          "WHERE path = 'sensors/samples' ORDER BY id")
    check(samples[:len(SAMPLES)] == samples[len(SAMPLES):], f"both store values alike: {samples}")
    refused = store.query("SELECT bytes, details FROM refused ORDER BY id")
    check([row[0] for row in refused] == [b"twice 0", b"twice 1000"], f"both are kept: {refused}")
    check(json.loads(refused[0][1]).keys() <= json.loads(refused[1][1]).keys(), f"{refused}")


@for_releases(since="0.7.0")
@stored_files
def accounts_in_sqlite(mesh, release):
    continue_accounts(mesh, release, "accounts.db")


@for_releases(since="0.7.0")
@stored_files
def accounts_in_postgres(mesh, release):
    with Postgres() as postgres:
        continue_accounts(mesh, release, postgres.dsn)


@for_releases(since="0.7.0")
@stored_files
def an_archive_in_sqlite(mesh, release):
    continue_archive(mesh, release, Store(mesh))


@for_releases(since="0.7.0")
@stored_files
def an_archive_in_postgres(mesh, release):
    with Postgres() as postgres:
        continue_archive(mesh, release, Store(mesh, postgres))


run_with_releases([accounts_in_sqlite, accounts_in_postgres, an_archive_in_sqlite,
                   an_archive_in_postgres])
