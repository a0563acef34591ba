"""examples/archive stores every acknowledged message, whatever its content and whatever fails."""

import asyncio
import json
import signal
import sys
from pathlib import Path

from _archive import PROGRAM, Store, emit, start_cluster, wait_replicated
from _mesh import SOURCE, Mesh, check, run_tests
from _postgres import Postgres
from _python import LIMIT_S, weft

QUOTED = "it's 100%s ü?\t\\N\r\n\\.\n"


def check_contents(store: Store) -> None:
    node = store.mesh.start("a")
    store.mesh.wait_ready(node)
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
    store.start_copy("one", node)
    check(copy.wait_exit() == 1, "a copy ends when another takes its name")


def sqlite_keeps_any_content(mesh: Mesh) -> None:
    check_contents(Store(mesh))


def postgres_keeps_any_content(mesh: Mesh) -> None:
    with Postgres() as postgres:
        check_contents(Store(mesh, postgres))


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


def unsafe_options_are_refused(mesh: Mesh) -> None:
    for words in (["--database", "postgresql://u:sesame@127.0.0.1:1/d"], ["--expiry", "0"],
                  ["--database", ":memory:"], ["sensors/#"]):
        copy = mesh.run("archive", [*PROGRAM, "-s", "127.0.0.1:1", "--name", "n", *words, "a"])
        check(copy.wait_exit() != 0 and "Traceback" not in copy.log(), f"{words} is refused")
        check("sesame" not in copy.log(), "no password is logged")


if __name__ == "__main__":
    run_tests([sqlite_keeps_any_content, postgres_keeps_any_content, unsafe_options_are_refused,
               it_waits_for_an_authentication_handler, a_write_that_hangs_is_logged,
               held_messages_survive_the_loss_of_database_copy_and_node])
