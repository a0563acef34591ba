"""accounts_service.py - examples/accounts in its surroundings: a pooler, encodings, a lost
database, a table of 0.7.0, and an operator's health check, metrics and logs."""

import http.client
import json
import re
import shutil
import signal
import sqlite3
import subprocess
from contextlib import closing
from typing import Any

import _mqtt
from _balancers import free_port
from _mesh import LIMIT_S, Mesh, Node, check, run_tests, wait_until
from _accounts import ALLOWED, DENIED, LATER, Site, attempt, expect, run_ctl
from _postgres import Postgres

TABLE_0_7_0 = ("CREATE TABLE accounts (name TEXT NOT NULL PRIMARY KEY, hash TEXT NOT NULL, "
               "roles TEXT NOT NULL)")


class Copy:
    """`serve` with a monitor."""

    def __init__(self, site: Site, node: Node, *words: str) -> None:
        self.port = free_port()
        self.process = site.spawn("serve", "--server", node.clients, "--monitor",
                                  f"127.0.0.1:{self.port}", *words)

    def get(self, path: str) -> str:
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, LIMIT_S)) as monitor:
            try:
                monitor.request("GET", path)
            except ConnectionRefusedError:
                return ""
            response = monitor.getresponse()
            return f"{response.status} {response.read().decode()}"

    def wait_health(self, pattern: str = "200 ok") -> "Copy":
        def matches() -> object:
            check(self.process.process.poll() is None, "the copy runs")
            return re.fullmatch(f"{pattern}\n", self.get("/healthz"))

        wait_until(matches, pattern)
        return self

    def metric(self, name: str) -> int:
        return int(self.get("/metrics").split(f"\nweft_accounts_{name} ")[1].split()[0])


def a_pooler_cannot_swap_passwords(mesh: Mesh) -> None:
    with Postgres() as postgres:
        import psycopg
        pooled = postgres.start_pooler()
        site = Site(mesh, 1, pooled)
        node, keys = site.nodes[0], site.add("pump-1", "pump-2")
        site.serve(node)
        for _ in range(30):  # psycopg prepares a statement at its sixth use
            expect(node, "pump-1", keys["pump-1"], ALLOWED)
        with psycopg.connect(pooled, autocommit=True) as other:
            # As when the pooler has replaced its connection, and 0.7.0's `list` runs first there.
            other.execute("DEALLOCATE ALL")
            other.execute("PREPARE _pg3_0 (text) AS SELECT name, hash, roles FROM accounts "
                          "WHERE name > $1 ORDER BY name")
        for _ in range(4):
            expect(node, "pump-1", keys["pump-2"], DENIED)
            expect(node, "pump-1", keys["pump-1"], ALLOWED)
        check(len(site.add(*(f"valve-{n}" for n in range(10)))) == 10, "a statement is repeated")
        postgres.restart()
        expect(node, "pump-1", keys["pump-1"], ALLOWED)


def every_encoding_works(mesh: Mesh) -> None:
    with Postgres("SQL_ASCII") as postgres:
        import psycopg
        with psycopg.connect(postgres.dsn, autocommit=True) as database:
            database.execute("CREATE DATABASE latin TEMPLATE template0 ENCODING 'LATIN1'")
        site = Site(mesh, 1)
        node = site.nodes[0]
        for dsn in (postgres.dsn, postgres.dsn.removesuffix("postgres") + "latin"):
            site.options["env"]["ACCOUNTS_DATABASE"] = dsn
            key = site.run("add", "zoë", "--generate", "--claim", "team=é")[0].strip()
            check(site.run("list")[0] == 'zoë\t\t{"team":["é"]}\n', "the list has text")
            copy = site.serve(node)
            expect(node, "zoë", key, ALLOWED)
            expect(node, "€", key, DENIED)  # LATIN1 lacks it
            check("refusing" not in copy.log(), "a name is no outage")
            copy.signal(signal.SIGTERM)
            check(copy.wait_exit() == 0, "it stops")


def a_copy_without_its_database_leaves_logins_to_another(mesh: Mesh) -> None:
    """Each copy has a database of its own, so that only one of them loses it. Nodes prefer their
    local copy, so `a` asks the broken one first."""
    with Postgres() as postgres:
        import psycopg
        site = Site(mesh, 2)
        a, b = site.nodes
        line, key = run_ctl("apikey", "pump", "--role", "device")
        key = key.split()[-1]
        (site.folder / "fleet").write_text(line)
        site.run("import", "fleet")
        site.run("import", "fleet", "--database", postgres.dsn)
        broken = Copy(site, a, "--database", postgres.dsn).wait_health()
        spare = Copy(site, b).wait_health()
        wait_until(lambda: len(re.findall("accounts.*", site.ctl("handler", "ls"))) == 2,
                   "`a` knows both")
        with psycopg.connect(postgres.dsn) as backup:
            backup.execute("LOCK TABLE accounts")
            broken.wait_health("503 PostgreSQL: no answer within 2 s")
            for _ in range(10):
                check(attempt(a, "pump", key) == ALLOWED, "a database that hangs blocks no login")
        broken.wait_health()
        postgres.stop()
        broken.wait_health("503 PostgreSQL: .*")
        check(broken.metric("database_up") == 0, "the metric shows the outage")
        for _ in range(10):
            check(attempt(a, "pump", key) == ALLOWED, "nor does one that is down")
        spare.process.signal(signal.SIGTERM)
        check(spare.process.wait_exit() == 0, "the spare stops")
        refused = broken.metric('logins_total{result="retry_later"}')
        wait_until(lambda: attempt(a, "pump", key) == LATER and
                   broken.metric('logins_total{result="retry_later"}') > refused, "it is asked")
        postgres.start()
        broken.wait_health()
        expect(a, "pump", key, ALLOWED)
        with psycopg.connect(postgres.dsn) as backup:
            backup.execute("LOCK TABLE accounts")
            check(attempt(a, "pump", key) == LATER, "the only copy hangs")
            broken.process.signal(signal.SIGTERM)
            check(broken.process.wait_exit() == 0, "a query that hangs does not prevent a stop")
        check("Traceback" not in broken.process.log(), broken.process.log())


def a_replaced_sqlite_file_is_reopened(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    node, keys = site.nodes[0], site.add("pump", "other")
    path, backup = site.folder / "accounts.db", site.folder / "backup"
    shutil.copy(path, backup)
    copy = Copy(site, node).wait_health()
    for suffixes, health in ((("", "-wal", "-shm"), "unable to open"), ((), "belong to the old")):
        key = site.run("add", "late", "--generate")[0].strip()
        expect(node, "late", key, ALLOWED)
        for suffix in suffixes:
            (site.folder / f"accounts.db{suffix}").unlink()
        if not suffixes:
            shutil.copy(backup, site.folder / "new")
            (site.folder / "new").rename(path)
        copy.wait_health(f"503 .*{health}.*")
        check(attempt(node, "late", key) == LATER, "the old file admits nobody")
        if suffixes:
            check(not path.exists(), "no empty file replaces it")
            shutil.copy(backup, path)
        else:
            for suffix in ("-shm", "-wal"):
                (site.folder / f"accounts.db{suffix}").unlink()
        keys["new"] = site.run("add", "new", "--generate")[0].strip()
        copy.wait_health()
        expect(node, "late", key, DENIED)
        for name in keys:
            expect(node, name, keys[name], ALLOWED)


def row_level_security_without_a_policy_is_an_outage(mesh: Mesh) -> None:
    with Postgres() as postgres:
        import psycopg
        site = Site(mesh, 1, postgres.dsn)
        node, key = site.nodes[0], site.add("pump", "other")["pump"]
        with psycopg.connect(postgres.dsn, autocommit=True) as database:
            database.execute("CREATE ROLE reader LOGIN; GRANT SELECT ON accounts TO reader;"
                             "ALTER TABLE accounts ENABLE ROW LEVEL SECURITY")
            copy = Copy(site, node, "--database", postgres.dsn.replace("weft@", "reader@"))
            copy.wait_health("503 .*no policy.*")
            check(attempt(node, "pump", key) == LATER, "the refusal is temporary")
            database.execute("CREATE POLICY readers ON accounts FOR SELECT TO reader USING (true)")
        copy.wait_health()
        expect(node, "pump", key, ALLOWED)
        expect(node, "nobody", key, DENIED)


def faulty_input_and_rows_are_named(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    node, keys = site.nodes[0], site.add("hash", "claims")
    site.run("add", "bom", input="\ufeffsesame\r\n")
    for wrong in ("team=acme,site=7", "team=acme, beta"):
        check("claim" in site.run("add", "bad", "--generate", "--claim", wrong, code=1)[1], wrong)
    check("carriage return" in site.run("add", "bad", "--generate", "--database", "accounts.db\r",
                                        code=1)[1], "a CRLF file creates no database")
    copy = site.serve(node)
    expect(node, "bom", "sesame", ALLOWED)
    with closing(sqlite3.connect(site.folder / "accounts.db", isolation_level=None)) as database:
        for column, text in (("hash", "x"), ("claims", "{"), ("claims", "[1]")):
            database.execute(f"UPDATE accounts SET {column} = ? WHERE name = ?", (text, column))
            check(attempt(node, column, keys[column]) == LATER, f"{text} admits nobody")
            copy.wait_log(f"the account {column} is malformed")
    check("Traceback" not in copy.log(), copy.log())


def check_first_claim(site: Site, database: Any) -> None:
    """database: a connection in autocommit mode"""
    def columns() -> int:
        return len(database.execute("SELECT * FROM accounts LIMIT 0").description)

    database.execute(TABLE_0_7_0)
    node, keys = site.nodes[0], site.add("plain", "other")
    site.serve(node)
    expect(node, "plain", keys["plain"], ALLOWED)
    check(columns() == 3, "without claims, the table stays as it is")
    keys["ada"] = site.run("add", "ada", "--generate", "--role", "member", "--claim", "team=c,a",
                           "--claim", "team=b", "--claim", "none=")[0].strip()
    check(columns() == 4, "the first claim adds the column")
    check(site.run("list")[0] == 'ada\tmember\t{"team":["a","b","c"]}\nother\tdevice\n'
          "plain\tdevice\n", "the list shows claims")
    expect(node, "ada", keys["ada"], ALLOWED)
    expect(node, "plain", keys["plain"], ALLOWED)
    ada = _mqtt.connect(node, user="ada", password=keys["ada"])
    check(ada.try_publish("teams/b/x") < 0x80, "a claim opens its team")
    check(ada.try_publish("teams/d/x") == 0x87, "and no other")


def claims_in_an_old_sqlite_table(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    with closing(sqlite3.connect(site.folder / "accounts.db", isolation_level=None)) as database:
        check_first_claim(site, database)
    for wrong in ("te.am=a", "team=a/b", "team=" + ",".join(map(str, range(1000)))):
        check("claim" in site.run("add", "bad", "--generate", "--claim", wrong, code=1)[1], wrong)
    (site.folder / "fleet").write_text(run_ctl("apikey", "shop")[0])
    for words, code, counts in ((["--claim", "team=a"], 0, "1 added"), ([], 0, "1 unchanged"),
                                (["--claim", "team=b"], 1, "1 refused")):
        check(counts in site.run("import", "fleet", *words, code=code)[0], counts)
    check('shop\t\t{"team":["a"]}\n' in site.run("list")[0], "an import gives claims")


def claims_in_an_old_postgres_table(mesh: Mesh) -> None:
    with Postgres() as postgres:
        import psycopg
        site = Site(mesh, 1, postgres.start_pooler(2))
        with psycopg.connect(postgres.dsn, autocommit=True, prepare_threshold=None) as database:
            check_first_claim(site, database)
            database.execute("ALTER TABLE accounts DROP COLUMN claims")
            with database.transaction():
                database.execute("SELECT 1 FROM accounts")  # holds the lock of a backup
                log = site.run("add", "bob", "--generate", "--claim", "team=a", code=1)[1]
            check("lock timeout" in log and "ALTER TABLE" in log, f"it does not wait: {log}")


def the_monitor_and_the_log_follow_the_connection(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    node, key = site.nodes[0], site.add("pump", "other")["pump"]
    copy = Copy(site, node, "--log-format", "json").wait_health()
    expect(node, "pump", key, ALLOWED)
    expect(node, "pump", "wrong", DENIED)
    check(copy.metric('logins_total{result="denied"}') == 1, "logins are counted")
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "metrics"], input=copy.get("/metrics")[4:], text=True,
                       check=True)
    check(copy.get("/other").startswith("404"), "there are two paths")
    check("--monitor" in site.run("serve", "--monitor", f"127.0.0.1:{copy.port}", code=1)[1],
          "the port is taken")
    site.run("serve", "--monitor", "9000", code=2)

    settings = (site.folder / "weftd.json").read_text()
    for text, health in ((settings.replace('"authenticate", ', ""), "503 .* not registered .*"),
                         (settings, "200 ok")):
        (site.folder / "weftd.json").write_text(text)
        node.signal(signal.SIGHUP)
        copy.wait_health(health)
    node.kill()
    copy.wait_health("503 not connected: .*")
    check(copy.metric("connected") == 0, "the metric shows it")
    site.nodes.clear()
    site.start("a", "--port", str(node.port("clients")))
    copy.wait_health()
    check(copy.metric("reconnects_total") >= 1, "reconnections are counted")
    copy.process.signal(signal.SIGTERM)
    check(copy.process.wait_exit() == 0, "it stops")
    events = {json.loads(line)["event"] for line in copy.process.log().splitlines()}
    check(events >= {"ready", "handler-withdrawn", "connection-lost", "reconnected", "stopped"},
          f"{events}")
    check("no connection: " not in copy.process.log(), "a lost connection is logged once")


def a_missing_server_key_is_named(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    run_ctl("key", "new", "server", "--folder", mesh.folder)
    node = mesh.start("server", "--set", f"curve.client_key_file={site.folder}/server.key_secret",
                      "--set", f"curve.key_file={site.folder}/server.key_secret",
                      "--set", f"curve.peers={site.folder}", "--set", "curve.clients=any")
    copy = Copy(site, node, "--log-format", "text")
    copy.wait_health("503 not connected: .* it requires keys .--server-key .*")
    copy.process.wait_log(r'(?m)^\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z warn connection-lost '
                          'why=".*--server-key')


if __name__ == "__main__":
    run_tests([a_pooler_cannot_swap_passwords, every_encoding_works,
               a_copy_without_its_database_leaves_logins_to_another, claims_in_an_old_sqlite_table,
               claims_in_an_old_postgres_table, the_monitor_and_the_log_follow_the_connection,
               a_replaced_sqlite_file_is_reopened, row_level_security_without_a_policy_is_an_outage,
               faulty_input_and_rows_are_named, a_missing_server_key_is_named], needs=["python3"])
