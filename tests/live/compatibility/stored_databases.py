"""The examples `accounts` and `archive` continue the databases that each release has filled
(_samples.py). A sample has SQLite files, and the output of pg_dump for PostgreSQL."""

import contextlib
import pathlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

from _databases import (ALLOWED, COMMAND_S, DENIED, OldAccounts, Postgres, Site, Store,
                        add_accounts, check_rounds, emit_round, expect, log_in, start_old_archive,
                        stop_at, tables)
from _mesh import Mesh, Node, check, need, run_tests
from _releases import releases
from _samples import Sample, opens, unpack, writer
from _stored import stop

ROUND = 50  # numbers that each release adds to an archive


@contextlib.contextmanager
def new_postgres(dump: pathlib.Path) -> Iterator[Postgres]:
    """Yields an empty database, and dumps it afterwards."""
    with Postgres() as postgres:
        yield postgres
        text = subprocess.run(["pg_dump", "--inserts", "--no-owner", postgres.dsn], text=True,
                              capture_output=True, check=True).stdout
    # Lines that begin with a backslash are commands of psql.
    dump.write_text("".join(line for line in text.splitlines(True) if not line.startswith("\\")))


@contextlib.contextmanager
def restored_postgres(mesh: Mesh, dump: pathlib.Path) -> Iterator[Postgres]:
    with Postgres() as postgres:
        Store(mesh, postgres).query(dump.read_text())
        yield postgres


def fill_accounts(sample: Sample, database: str) -> dict[str, Any]:
    """Returns the passwords, what the release lists, and what its handler grants."""
    with Mesh() as mesh:
        site = Site(mesh, 1, database)
        old = OldAccounts(site, sample.source)
        passwords = add_accounts(site, old)
        if sample.is_at_least("0.8.0"):
            passwords["tenant"] = old.run("add", "tenant", "--generate", "--claim", "team=a")[:-1]
        old.start("serve", until="serving logins")
        # An interrupted removal leaves a row that refuses logins and reserves the name.
        old.start("remove", "leaving", until="ending sessions").kill()
        return {"disabled": passwords.pop("leaving"), "passwords": passwords,
                "granted": log_in(site, passwords, "before")[1], "listed": old.run("list")}


@writer(since="0.7.0")
def accounts(_: Mesh, sample: Sample) -> None:
    sample.notes["sqlite"] = fill_accounts(sample, str(sample.folder / "accounts.db"))
    with new_postgres(sample.folder / "accounts.sql") as postgres:
        sample.notes["postgres"] = fill_accounts(sample, postgres.dsn)


def continue_accounts(mesh: Mesh, database: str, notes: dict[str, Any]) -> None:
    need("python3")
    site, passwords = Site(mesh, 1, database), notes["passwords"]
    node, granted = site.nodes[0], {name: tuple(row) for name, row in notes["granted"].items()}
    site.serve(node)
    listed = site.run("list")[0]
    check(listed == notes["listed"] and "leaving\t(removal unfinished)\n" in listed, listed)
    check(("tenant" in passwords) == ('\ntenant\t\t{"team":["a"]}\n' in listed), "with claims")
    check(log_in(site, passwords, "after")[1] == granted, f"logins still get {granted}")
    expect(node, "leaving", notes["disabled"], DENIED)
    check("is unfinished" in site.run("add", "--generate", "leaving", code=1)[1], "it is reserved")
    check("already exists" in site.run("add", "--generate", "pump", code=1)[1], "names are unique")

    # The first claim adds a column to a table that lacks it.
    password = site.run("add", "member", "--generate", "--claim", "team=b")[0].strip()
    expect(node, "member", password, ALLOWED)
    check('\nmember\t\t{"team":["b"]}\n' in site.run("list")[0], "the claim is kept")
    check(log_in(site, passwords, "migrated")[1] == granted, f"logins still get {granted}")
    rekey, remove = site.spawn("change", "rekeyed", "--generate"), site.spawn("remove", "leaving")
    check(rekey.wait_exit(COMMAND_S) == remove.wait_exit(COMMAND_S) == 0, "old rows can change")
    expect(node, "rekeyed", passwords["rekeyed"], DENIED)
    expect(node, "rekeyed", rekey.out().strip(), ALLOWED)
    check("leaving" not in site.run("list")[0], "the removal is finished")


@opens(accounts)
def accounts_in_sqlite(mesh: Mesh, sample: Sample) -> None:
    continue_accounts(mesh, str(sample.folder / "accounts.db"), sample.notes["sqlite"])


@opens(accounts)
def accounts_in_postgres(mesh: Mesh, sample: Sample) -> None:
    with restored_postgres(mesh, sample.folder / "accounts.sql") as postgres:
        continue_accounts(mesh, postgres.dsn, sample.notes["postgres"])


def sqlite_at(mesh: Mesh, path: pathlib.Path) -> Store:
    store = Store(mesh)
    store.location = str(path)
    return store


def start_node(mesh: Mesh, sample: Sample) -> Node:
    mesh.wait_ready(node := mesh.start("a", programs=sample.programs))
    return node


def fill_archive(mesh: Mesh, sample: Sample, store: Store, first: int = 0) -> None:
    node = start_node(mesh, sample)
    old = start_old_archive(mesh, sample.source, store, node)
    emit_round(node, range(first, first + ROUND))
    stop_at(store, old, first + ROUND - 1)
    stop(node)


@writer(since="0.7.0")
def archive(mesh: Mesh, sample: Sample) -> None:
    """`inherited.db` is passed on from release to release. 0.7.0 has created its tables without
    AUTOINCREMENT, so 0.8.0 has added the table `archive_ids`."""
    fill_archive(mesh, sample, sqlite_at(mesh, sample.folder / "archive.db"))
    with new_postgres(sample.folder / "archive.sql") as postgres:
        fill_archive(mesh, sample, Store(mesh, postgres))
    sample.notes["inherited_rounds"] = 0
    if sample.is_at_least("0.8.0"):
        versions = [release.version for release in releases.listed()]
        previous = unpack(mesh, versions[versions.index(sample.version) - 1], "archive")
        shutil.copy(previous.folder / "inherited.db", sample.folder)
        sample.notes["inherited_rounds"] = previous.notes["inherited_rounds"]
    fill_archive(mesh, sample, sqlite_at(mesh, sample.folder / "inherited.db"),
                 ROUND * sample.notes["inherited_rounds"])
    sample.notes["inherited_rounds"] += 1


def continue_archive(mesh: Mesh, sample: Sample, store: Store, rounds: int = 1) -> None:
    """Adds a round to those of the releases. No ID is used twice, even after a cleanup."""
    need("python3")
    before, node, end = tables(store), start_node(mesh, sample), ROUND * (rounds + 1)
    copy = store.start_copy("one", node)
    emit_round(node, range(end - ROUND, end))
    stop_at(store, copy, end - 1)
    for was, rows in zip(before, tables(store)):
        check(was and rows[:len(was)] == was, "the release's rows are unchanged, and come first")
    check_rounds(store, end, range(0, end, ROUND))

    (highest,), = store.query("SELECT max(id) FROM messages")
    store.query("DELETE FROM messages")
    copy = store.start_copy("one", node)
    emit_round(node, [end])
    stop_at(store, copy, end)
    check(store.query("SELECT min(id) FROM messages")[0][0] > highest, "IDs keep ascending")
    stop(node)


@opens(archive)
def an_archive_in_sqlite(mesh: Mesh, sample: Sample) -> None:
    continue_archive(mesh, sample, sqlite_at(mesh, sample.folder / "archive.db"))
    inherited = sqlite_at(mesh, sample.folder / "inherited.db")
    if sample.is_at_least("0.8.0"):
        check(inherited.query("SELECT last_id FROM archive_ids WHERE name = 'messages'") ==
              inherited.query("SELECT max(id) FROM messages"), "the release has recorded its IDs")
    continue_archive(mesh, sample, inherited, sample.notes["inherited_rounds"])


@opens(archive)
def an_archive_in_postgres(mesh: Mesh, sample: Sample) -> None:
    with restored_postgres(mesh, sample.folder / "archive.sql") as postgres:
        continue_archive(mesh, sample, Store(mesh, postgres))


if __name__ == "__main__":
    run_tests([accounts_in_sqlite, accounts_in_postgres, an_archive_in_sqlite,
               an_archive_in_postgres])
