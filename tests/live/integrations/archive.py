"""examples/archive stores every acknowledged message, whatever its content and whatever fails."""

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from unittest.mock import patch

from _archive import PROGRAM, Store, emit, program_after, start_cluster, wait_replicated
from _balancers import free_port
from _keys import Keys
from _mesh import SOURCE, Mesh, Node, Process, check, run_tests, wait_until
from _postgres import Postgres
from _python import LIMIT_S, weft

QUOTED = "it's 100%s ü?\t\\N\r\n\\.\n"

# The tables that 0.7.0 creates, and what a user may have added.
RELEASED_TABLES = """
    CREATE TABLE messages (id INTEGER PRIMARY KEY, received_at TEXT NOT NULL, path TEXT NOT NULL,
                           value TEXT, bytes BLOB, headers TEXT, sender TEXT);
    CREATE TABLE refused (id INTEGER PRIMARY KEY, received_at TEXT NOT NULL,
                          details TEXT NOT NULL, bytes BLOB);
    INSERT INTO messages (id, received_at, path) VALUES (70, '', 'old');
    INSERT INTO refused (id, received_at, details) VALUES (30, '', 'old');
    CREATE INDEX paths ON messages (path);
    CREATE VIEW latest AS SELECT max(id) FROM messages;
    CREATE TABLE seen (id);
    CREATE TRIGGER see AFTER INSERT ON messages BEGIN INSERT INTO seen VALUES (NEW.id); END;"""
# The node seems to answer calls, but to deliver nothing for several of the archive's rounds.
LATE_DELIVERIES = """
import asyncio, weft.inbox
archive.POLL_S = 0.1
def deliver(*words, deliver=weft.inbox.Inbox._deliver):
    asyncio.get_running_loop().call_later(0.7, deliver, *words)
weft.inbox.Inbox._deliver = deliver"""
# SQLite's limit before 3.32.
OLD_SQLITE = """
import sqlite3
def connect(*words, connect=sqlite3.connect, **options):
    connection = connect(*words, **options)
    connection.setlimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER, 999)
    return connection
sqlite3.connect = connect"""


def start_node(mesh: Mesh) -> Node:
    node = mesh.start("a")
    mesh.wait_ready(node)
    return node


def stop(*copies: Process) -> None:
    """Also saves time at the end of a test, because a copy waits 5 s for a node that is gone."""
    for copy in copies:
        copy.signal(signal.SIGTERM)
        check(copy.wait_exit() == 0, f"{copy.name} stops cleanly")


def check_contents(store: Store) -> None:
    node = start_node(store.mesh)
    copy = store.start_copy("one", node)
    emit(node, [QUOTED, "a\0b", b"\xff", "", 1.5, None, {"t": "\0"}], headers={"k": "ü"})
    store.wait_count(5)
    rows = store.query("SELECT value, bytes FROM messages ORDER BY id")
    check(rows == [(QUOTED, None), (None, b"a\0b"), (None, b"\xff"), ("", None), ("1.5", None),
                   ("null", None), ('{"t": "\\u0000"}', None)], f"payloads are unchanged: {rows}")
    (headers,), = store.query("SELECT DISTINCT headers FROM messages")
    check(json.loads(headers) == [["k", "ü"]], headers)

    count = 50 if store.postgres else 1000  # more than the window holds, where that is cheap
    store.query("DELETE FROM messages")
    number = "value::jsonb -> 't'" if store.postgres else "json_extract(value, '$.t')"
    store.query(f"CREATE UNIQUE INDEX readings ON messages (({number}))")
    emit(node, [{"t": 1}, {"t": 1}, *["garbage"] * count, {"t": 2}])
    store.wait_count(2)
    refused = store.query("SELECT bytes, details FROM refused ORDER BY id")
    check([row[0] for row in refused] == [b'{"t": 1}', *[b"garbage"] * count], "all are kept")
    check(json.loads(refused[0][1])["path"] == "sensors/1", refused[0][1])
    copy.signal(signal.SIGTERM)
    check(copy.wait_exit() == 0 and "garbage" not in copy.log(), "it stops, and logs no payload")
    check("cannot write" not in copy.log(), "a refusal is not an outage")

    emit(node, [{"t": 3}])
    copy = store.start_copy("one", node)
    store.wait_count(3)
    check(len(store.query("SELECT id FROM refused")) == len(refused), "a restart repeats nothing")
    successor = store.start_copy("one", node)
    check(copy.wait_exit() == 1, "a copy ends when another takes its name")
    stop(successor)


def sqlite_keeps_any_content(mesh: Mesh) -> None:
    check_contents(Store(mesh))


def postgres_keeps_any_content(mesh: Mesh) -> None:
    with Postgres() as postgres:
        check_contents(Store(mesh, postgres))


def check_ids_after_cleanups(store: Store, node: Node, firsts: list[int]) -> Process:
    """Empties both tables while the archive runs, and while it is stopped. Returns the copy."""
    copy = store.start_copy("one", node)
    store.query("CREATE UNIQUE INDEX once ON messages (value)")
    for day in range(3):
        for table in ("messages", "refused"):
            store.query(f"DELETE FROM {table}")
        if day == 2:
            copy = store.start_copy("one", node)
        emit(node, ["a", "a", "b", "b", "c"])
        store.wait_count(3)
        for table, first, count in zip(("messages", "refused"), firsts, (3, 2)):
            ids = [id for id, in store.query(f"SELECT id FROM {table} ORDER BY id")]
            check(ids == [first + day * count + at for at in range(count)], f"{table}: {ids}")
        if day == 1:
            stop(copy)
    return copy


def sqlite_ids_never_repeat(mesh: Mesh) -> None:
    stop(check_ids_after_cleanups(Store(mesh), start_node(mesh), [1, 1]))


def released_sqlite_tables_stay_and_their_ids_never_repeat(mesh: Mesh) -> None:
    store, node = Store(mesh), start_node(mesh)
    with store.connect() as connection:
        connection.executescript(RELEASED_TABLES)
    schema = store.query("SELECT * FROM sqlite_master")
    copy = check_ids_after_cleanups(store, node, [71, 31])
    check(store.query("SELECT * FROM sqlite_master")[:len(schema)] == schema, "nothing is rebuilt")
    check(store.query("SELECT id FROM seen") == [(id,) for id in range(71, 80)], "triggers work")

    store.query("INSERT INTO messages (id, received_at, path) VALUES (200, '', 'another writer')")
    emit(node, ["d"])
    store.wait_count(4)
    check(store.query("SELECT * FROM latest") == [(201,)], "IDs follow those of other writers")
    stop(copy)


def a_sqlite_file_can_be_deleted_moved_or_replaced(mesh: Mesh) -> None:
    def expect(path: str, values: list[str]) -> None:
        reader = Store(mesh)
        reader.location = path
        check(reader.query("SELECT value FROM messages") == [(each,) for each in values], path)

    def wait_recovered(count: int) -> None:
        wait_until(lambda: copy.log().count("works again") == count, "the file is reopened")

    store, node = Store(mesh), start_node(mesh)
    path, copy = store.location, store.start_copy("one", node)
    for suffix in ("", "-wal", "-shm"):
        os.remove(path + suffix)
    emit(node, ["a"])
    wait_recovered(1)
    os.rename(path, f"{path}.old")
    emit(node, ["b"])
    wait_recovered(2)
    expect(path, ["b"])
    expect(f"{path}.old", ["a"])
    check(copy.log().count("deleted or replaced") == 2, "each outage is logged")
    os.rename(f"{path}.old", path)
    emit(node, ["c"])
    wait_until(lambda: copy.log().count("deleted or replaced") == 3, "it is noticed")
    for suffix in ("-shm", "-wal"):
        os.remove(path + suffix)
    wait_recovered(3)
    expect(path, ["a", "c"])
    stop(copy)


def a_stop_behind_a_write_that_hangs_is_logged(mesh: Mesh) -> None:
    node = start_node(mesh)
    copy = Store(mesh).start_copy("one", node, program=program_after(
        "import database, threading\narchive.STOP_S = archive.REPORT_S = 0.05\n"
        "database.row_of = lambda _: threading.Event().wait()"))
    emit(node, ["a"])
    copy.wait_log("the database does not answer")
    copy.signal(signal.SIGTERM)
    copy.wait_log("delays the exit")
    copy.kill()


def sqlite_with_999_variables_takes_full_batches(mesh: Mesh) -> None:
    store, node = Store(mesh), start_node(mesh)
    with store.connect() as connection:
        connection.executescript(RELEASED_TABLES)
    store.query("CREATE UNIQUE INDEX once ON messages (value)")
    copy = store.start_copy("one", node, program=program_after(OLD_SQLITE))
    with store.outage():  # so that full batches collect
        emit(node, [*range(900), *range(900), 900])
    store.wait_count(901)
    rows = store.query("SELECT id, value FROM messages WHERE id > 70 ORDER BY id")
    check(rows == [(71 + at, str(at)) for at in range(901)], "each is stored once, in order")
    check(len(store.query("SELECT id FROM refused WHERE id > 30")) == 900, "repeats are refused")
    check("variables" not in copy.log(), "no statement is too large")
    stop(copy)


def postgres_with_row_level_security(mesh: Mesh) -> None:
    with Postgres() as postgres:
        store, node = Store(mesh, postgres), start_node(mesh)
        stop(store.start_copy("one", node))
        store.query("CREATE ROLE writers; CREATE ROLE archive LOGIN IN ROLE writers;"
                    "GRANT INSERT ON messages, refused TO writers")
        copy = store.start_copy("one", node, location=postgres.dsn.replace("weft@", "archive@"))
        store.query("ALTER TABLE messages ENABLE ROW LEVEL SECURITY;"
                    "CREATE POLICY readers ON messages FOR SELECT USING (true)")
        emit(node, [QUOTED, b"\xff"], headers={"k": "ü"})
        emit(node, ["forbidden"], "sensors/private")
        emit(node, range(1000))
        copy.wait_log("cannot write")
        store.query("ALTER TABLE refused ENABLE ROW LEVEL SECURITY;"
                    "CREATE POLICY writer ON refused FOR INSERT WITH CHECK (true);"
                    "CREATE POLICY writer ON messages FOR INSERT TO writers "
                    "WITH CHECK (path <> 'sensors/private')")
        store.wait_count(1001)
        rows = store.query("SELECT value, bytes FROM messages ORDER BY id")
        check(rows == [(QUOTED, None), (None, b"\xff"), *((str(at), None) for at in range(1000))],
              f"all are stored unchanged and in order: {rows[:3]}")
        check(store.query("SELECT bytes FROM refused") == [(b"forbidden",)],
              "a message that violates the policy does not block the others")

        stop(copy)
        store.query("DROP POLICY writer ON messages")
        emit(node, ["waits"])
        copy = mesh.run("one", copy.words)
        copy.wait_log("no policy lets this role insert")
        store.query("CREATE POLICY writer ON messages WITH CHECK (true)")
        store.wait_count(1002)
        check(len(store.query("SELECT id FROM refused")) == 1, "a missing policy is an outage")
        stop(copy)


def postgres_in_sql_ascii_behind_pgbouncer(mesh: Mesh) -> None:
    with Postgres("SQL_ASCII") as postgres:
        store, node = Store(mesh, postgres), start_node(mesh)
        store.location += "?client_encoding=UTF8"
        pooled = postgres.start_pooler()
        copies = [store.start_copy(name, node, location=pooled) for name in ("one", "two")]
        for number in range(12):  # psycopg would prepare a statement at its sixth use
            emit(node, [f"{QUOTED}{number}"], "sensors/ü", headers={"k": "ü"})
            store.wait_count(number + 1)
        emit(node, range(2000))
        store.wait_count(2012)
        rows = store.query("SELECT path, value, headers FROM messages ORDER BY id LIMIT 12")
        check(rows == [("sensors/ü", f"{QUOTED}{number}", json.dumps([["k", "ü"]]))
                       for number in range(12)], f"text is unchanged: {rows}")

        store.query("TRUNCATE messages; CREATE INDEX ON messages ((value::jsonb -> 't'))")
        emit(node, ['"\\u00fc"', *range(10)])
        store.wait_count(10)
        wait_until(lambda: store.query("SELECT bytes FROM refused") == [(b'"\\u00fc"',)],
                   "an escape that the encoding lacks is refused")
        check(not any("cannot write" in copy.log() for copy in copies), "no write has failed")

        postgres.stop_pooler()
        emit(node, range(10, 20))
        postgres.start_pooler()
        store.wait_count(20)
        stop(*copies)


def held_messages_survive_the_loss_of_database_copy_and_node(mesh: Mesh) -> None:
    with Postgres() as postgres:
        store, (a, b, c) = Store(mesh, postgres), start_cluster(mesh)
        one, two = store.start_copy("one", a), store.start_copy("two", b)
        with store.outage():
            emit(c, range(2500))
            for copy in (one, two):
                copy.wait_log("cannot write")
            one.kill()
            for node in (a, b):
                wait_replicated(mesh, node)
            b.kill()
        store.wait_count(2500)


def it_waits_for_an_authentication_handler(mesh: Mesh) -> None:
    config, password = Path(mesh.folder, "weftd.json"), Path(mesh.folder, "password")
    config.write_text(json.dumps({
        "auth": {"chain": ["anonymous", "handler:h"]},
        "permissions": {"*": ["register_handler", "authenticate"],
                        "r": ["read_topic:sensors/**"]}}))
    password.write_bytes(b"\xef\xbb\xbfsesame\r\n")
    node = mesh.start("a", "-c", str(config))
    mesh.wait_ready(node)
    copy = mesh.run("archive", [*PROGRAM, "-s", node.clients, "--name", "n", "--user", "u",
                                "--password-file", str(password), "sensors/**"], cwd=mesh.folder)
    copy.wait_log("try again later")

    async def admit() -> None:
        async with weft.Client(node.clients, timeout=LIMIT_S) as client:
            await client.handle_logins("h", lambda login: (
                login.allow(roles=["r"]) if login.secret == "sesame" else login.deny()))
            await asyncio.to_thread(copy.wait_log, "INFO ready")

    asyncio.run(admit())


def a_write_that_hangs_is_logged(mesh: Mesh) -> None:
    script = ("import archive, asyncio, threading, types\n"
              "archive.REPORT_S = 0.05\n"
              "database = types.SimpleNamespace(write=lambda _: threading.Event().wait())\n"
              "asyncio.run(archive.Archive(database).run())")
    copy = mesh.run("archive", [sys.executable, "-Bc", script], cwd=f"{SOURCE}/examples/archive")
    copy.wait_log("the database does not answer")
    copy.kill()


def fetch(port: int, path: str) -> str:
    """Returns the status and the body, or an empty string while nothing listens."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=LIMIT_S)) as connection:
        try:
            connection.request("GET", path)
        except ConnectionRefusedError:
            return ""
        response = connection.getresponse()
        return f"{response.status} {response.read().decode()}"


def health_metrics_and_log_follow_node_and_database(mesh: Mesh) -> None:
    def wait_health(start: str) -> None:
        wait_until(lambda: fetch(port, "/healthz").startswith(start), f"the health is {start}")

    with Postgres() as postgres:
        store, node, port = Store(mesh, postgres), start_node(mesh), free_port()
        copy = mesh.run("one", [*program_after("archive.PROBE_S = archive.RETRY_S = 0.05"),
                                "--name", "one", "--database", store.location, "-s", node.clients,
                                "--monitor", f"127.0.0.1:{port}", "--log-format", "json",
                                "sensors/**"])
        wait_health("200 ok")
        with store.outage():
            wait_health("503 cannot write to the database")  # although no message has arrived
            emit(node, ["a", "b"])
            wait_until(lambda: "\nweft_archive_queued_messages 2\n" in fetch(port, "/metrics"),
                       "the waiting messages are counted")
            check("\nweft_archive_database_up 0\n" in fetch(port, "/metrics"), "it is down")
        wait_health("200 ok")
        wait_until(lambda: 'total{outcome="stored"} 2\n' in fetch(port, "/metrics"), "two stored")
        if shutil.which("promtool"):
            subprocess.run(["promtool", "check", "metrics"], text=True, check=True,
                           input=fetch(port, "/metrics").removeprefix("200 "))
        node.signal(signal.SIGTERM)
        node.wait_exit()
        wait_health("503 no connection to weft")
        mesh.start("a", port=node.port("clients"))
        wait_health("200 ok")
        stop(copy)
        events = [json.loads(line)["event"] for line in copy.log().splitlines()]
        check(events[:5] == ["connected", "ready", "database-failed", "database-recovered",
                             "connection-lost"] and "connected" in events[5:], f"{events}")


def a_missing_server_key_is_named(mesh: Mesh) -> None:
    with patch.dict(os.environ):  # Keys exports the keys
        node, port = Keys(mesh, "a").start("a"), free_port()
    copy = mesh.run("archive", [*PROGRAM, "-s", node.clients, "--name", "n", "--monitor",
                                f"127.0.0.1:{port}", "--log-format", "text", "a"], cwd=mesh.folder)
    copy.wait_log(r'Z warn connection-lost why=".*requires keys \(--server-key')
    check(re.match("503 .*--server-key", fetch(port, "/healthz")), "the health check names it too")
    check("\nweft_archive_database_up " not in fetch(port, "/metrics"), "it is not known yet")
    stop(copy)


def the_backlog_of_former_selectors_and_groups_is_stored(mesh: Mesh) -> None:
    node, store = start_node(mesh), Store(mesh)
    stop(store.start_copy("n", node, words=["sensors/**", "doors/+"]))
    emit(node, range(1100))  # more than a window, so that the other selector's messages wait
    emit(node, range(1100, 1120), "doors/1")
    copy = store.start_copy("n", node, program=program_after("archive.POLL_S = 0.1"))
    copy.wait_log("left doors/. in the group archive")
    check(store.count("*") == 1120, "the removed selector's backlog is stored first, and once")
    stop(copy)

    emit(node, range(2000, 3100))
    copy = store.start_copy("n", node, words=["--group", "new", "doors/+"])

    def has_left() -> bool:
        emit(node, [0] * 5)
        return "left sensors/** in the group archive" in copy.log()

    wait_until(has_left, "it leaves a subscription that never becomes idle")
    check(store.count() == 2220, "the former group's backlog is stored first")
    emit(node, [-1])
    emit(node, [-2], "doors/1")
    store.wait_count(2221)
    check(store.query("SELECT min(value + 0) FROM messages") == [(-2,)], "only the new one counts")
    stop(copy)


def silence_is_not_the_end_of_a_backlog(mesh: Mesh) -> None:
    store = Store(mesh)
    for name, view in (("a", ["view_session"]), ("b", [])):
        rights = json.dumps({"*": ["read_topic", "update_topic", "modify_topic", *view]})
        mesh.wait_ready(node := mesh.start(name, "--set", f"permissions={rights}"))
        stop(store.start_copy("n", node, words=["doors/+"]))
        stored = store.count("*")
        emit(node, range(20), "doors/1")
        copy = store.start_copy("n", node, program=program_after(LATE_DELIVERIES))
        if not view:
            copy.wait_log("without the permission view_session")
            wait_until(lambda: store.count("*") == stored + 20, "it stays until a marker arrives")

        def has_left() -> bool:
            emit(node, [] if view else [0])
            return "left doors/" in copy.log()

        wait_until(has_left, "it leaves the former subscription")
        check(store.count("CASE path WHEN 'doors/1' THEN 1 END") == stored + 20, "all is stored")
        stop(copy)


def unsafe_options_are_refused(mesh: Mesh) -> None:
    for words in (["--database", "postgresql://u:sesame@127.0.0.1:1/d"], ["--expiry", "0"],
                  ["--database", ":memory:"], ["--database", "a.db\r"], ["sensors/#"]):
        copy = mesh.run("archive", [*PROGRAM, "-s", "127.0.0.1:1", "--name", "n", *words, "a"])
        check(copy.wait_exit() == 2 and "Traceback" not in copy.log(), f"{words} is refused")
        check("sesame" not in copy.log(), "no password is logged")


if __name__ == "__main__":
    run_tests([sqlite_keeps_any_content, postgres_keeps_any_content, unsafe_options_are_refused,
               the_backlog_of_former_selectors_and_groups_is_stored,
               silence_is_not_the_end_of_a_backlog,
               it_waits_for_an_authentication_handler, a_write_that_hangs_is_logged,
               sqlite_ids_never_repeat, released_sqlite_tables_stay_and_their_ids_never_repeat,
               sqlite_with_999_variables_takes_full_batches, postgres_with_row_level_security,
               postgres_in_sql_ascii_behind_pgbouncer,
               health_metrics_and_log_follow_node_and_database,
               held_messages_survive_the_loss_of_database_copy_and_node,
               a_sqlite_file_can_be_deleted_moved_or_replaced,
               a_stop_behind_a_write_that_hangs_is_logged, a_missing_server_key_is_named])
