"""The examples `accounts` and `archive` take over the SQLite and PostgreSQL databases and the
sessions of their versions in the latest release, whose `accounts` can go on sharing its table."""

import signal

from _databases import (ALLOWED, COMMAND_S, DENIED, OldAccounts, Postgres, Site, Store,
                        add_accounts, check_rounds, emit, emit_round, expect, log_in,
                        start_old_archive, stop_at, tables)
from _mesh import check, need
from _releases import run_with_release


def continue_accounts(mesh, release, database):
    need("python3")
    site = Site(mesh, 1, database)
    node, old = site.nodes[0], OldAccounts(site, release.source)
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

    # The first claim is added while both handlers use the table.
    shared = old.start("serve", until="serving logins")
    tenant = site.run("add", "tenant", "--generate", "--claim", "team=a")[0].strip()
    expect(node, "tenant", tenant, ALLOWED)
    check(log_in(site, passwords, "migrated")[1] == granted, f"logins still get {granted}")
    expect(node, "late", old.run("add", "late", "--generate").strip(), ALLOWED)
    for listing in old.run("list"), site.run("list")[0]:
        check('\ntenant\t\t{"team":["a"]}\n' in listing, f"the claims are listed: {listing}")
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


def continue_archive(mesh, release, store):
    need("python3")
    node = mesh.start("a")
    mesh.wait_ready(node)
    old = start_old_archive(mesh, release.source, store, node)
    emit_round(node, range(1000))
    stop_at(store, old, 999)
    before = tables(store)

    emit_round(node, range(1000, 2000))  # these wait in the session that the release has left
    new = store.start_copy("one", node)
    emit(node, range(2000, 2100), "sensors/numbers")
    stop_at(store, new, 2099)

    for was, rows in zip(before, tables(store)):
        check(was and rows[:len(was)] == was, "the release's rows are unchanged, and come first")
    check_rounds(store, 2100, [0, 1000])


def accounts_in_sqlite(mesh, release):
    continue_accounts(mesh, release, "accounts.db")


def accounts_in_postgres(mesh, release):
    with Postgres() as postgres:
        continue_accounts(mesh, release, postgres.dsn)


def an_archive_in_sqlite(mesh, release):
    continue_archive(mesh, release, Store(mesh))


def an_archive_in_postgres(mesh, release):
    with Postgres() as postgres:
        continue_archive(mesh, release, Store(mesh, postgres))


run_with_release([accounts_in_sqlite, accounts_in_postgres, an_archive_in_sqlite,
                  an_archive_in_postgres])
