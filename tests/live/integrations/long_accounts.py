"""long_accounts.py - examples/accounts with dead members, and with a fleet: at full size, a million
accounts and 10,000 devices."""

import collections
import resource
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import _mqtt
from _mesh import Mesh, check, goal, run_tests, sized
from _accounts import (ALLOWED, COMMAND_S, DENIED, LATER, Site, attempt, begin_login, expect,
                       outcome, run_ctl)
from _postgres import Postgres

ACCOUNTS, DEVICES, AT_ONCE = sized(60_000, 1_000_000), sized(600, 10_000), 200
PROGRESS_LINES = 50_000  # the import logs its progress after so many


def measure_fleet(site: Site, database: str) -> None:
    hash = run_ctl("apikey", "filler")[0].split()[1]
    with open(site.folder / "fleet", "w") as file:
        file.writelines(f"pump-{n} {hash} device\n" for n in range(ACCOUNTS) if n % 100)
    began = time.monotonic()
    out, log = site.run("import", "fleet")
    logged = (ACCOUNTS - DEVICES) // PROGRESS_LINES * PROGRESS_LINES
    check(f" {logged} lines read" in log, f"the import shows its progress: {log}")
    print(f"import: {out.strip()} in {time.monotonic() - began:.1f} s")
    keys = list(site.add(*(f"pump-{n * 100}" for n in range(DEVICES))).items())
    copies = [site.serve(node) for node in site.nodes[:2]]
    outcomes: list[str] = []

    def log_in(n: int) -> _mqtt.Client:
        if kills and n == DEVICES // 2:
            copies[0].kill()
        for _ in range(60):
            client = begin_login(site.nodes[n % 3], *keys[n], f"{kills}", clean=False,
                                 session_expiry=60)
            outcomes.append(result := outcome(client))
            if result != LATER:
                break
            client.close()
            time.sleep(1)
        return client

    for kills in (0, 1):
        outcomes.clear()
        began = time.monotonic()
        with ThreadPoolExecutor(AT_ONCE) as pool:
            clients = list(pool.map(log_in, range(DEVICES)))
        print(f"{kills} of 2 copies killed: {dict(collections.Counter(outcomes))}")
        goal(f"{DEVICES} logins with {database}, {kills} of 2 copies killed",
             time.monotonic() - began, "s", at_most=20)
        check(outcomes.count(ALLOWED) == DEVICES, "every device logs in")
        for client in clients:
            client.close()
    key = site.run("add", "new", "--generate")[0].strip()
    clients = [_mqtt.connect(node, user="new", password=key) for node in site.nodes]
    site.run("remove", "new")
    for node, client in zip(site.nodes, clients):
        client.wait_closed()
        expect(node, "new", key, DENIED)


def the_operator_decides_on_other_sessions(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    _mqtt.connect(site.nodes[0], "d", persistent=True, user="admin",
                  password=(site.folder / "admin").read_text()).disconnect()
    for choice, left in (("keep", 1), ("close", 0)):
        site.run("add", "admin", "--generate")
        site.run("remove", "admin", "--other-sessions", choice)
        check("admin" not in site.run("list")[0], "the account is deleted")
        rows = site.mesh.ctl(site.nodes[0], *site.admin, "-o", "json", "session", "ls", "-f",
                             "$Name is 'd'", code=None)[0]
        check(rows.count('"id"') == left, f"{left} sessions are left: {rows}")


def fleet_in_sqlite(mesh: Mesh) -> None:
    measure_fleet(Site(mesh, 3), "SQLite")


def fleet_in_postgres(mesh: Mesh) -> None:
    with Postgres() as postgres:
        measure_fleet(Site(mesh, 3, postgres.dsn), "PostgreSQL")


def removal_fails_while_a_member_is_dead(mesh: Mesh) -> None:
    site = Site(mesh, 3)
    a, _, c = site.nodes
    keys = site.add("one", "two")
    site.serve(a)
    client = _mqtt.connect(a, user="one", password=keys["one"])
    c.kill()
    check("node c is dead" in site.run("remove", "one", code=1)[1], "the node is named")
    client.wait_closed()
    expect(a, "one", keys["one"], DENIED)
    for command in ("add", "change"):
        check("unfinished" in site.run(command, "one", "--generate", code=1)[1], "it is reserved")
    c = site.start("c")
    site.wait_agreed(3)
    site.run("remove", "one")
    c.kill()
    mesh.ctl(a, *site.admin, "-t", "30s", "check", "cluster", "--nodes", "2", code=None)
    site.ctl("node", "remove", "c")
    check("no account one" in site.run("remove", "one", "two")[1], "it can be repeated")
    check(site.run("list")[0] == "", "both are deleted")


def removal_outlasts_a_login_that_waits_for_its_name(mesh: Mesh) -> None:
    """The login is allowed, and then waits for the frozen node that has its session."""
    site = Site(mesh, 3)
    a, b, c = site.nodes
    key = site.add("one", "two")["one"]
    site.serve(a)
    expect(c, "one", key, ALLOWED)
    old = _mqtt.connect(c, "d", persistent=True, user="one", password=key)
    c.signal(signal.SIGSTOP)
    late = begin_login(a, "one", key, "d", clean=False, session_expiry=3600)
    witness = _mqtt.connect(b, user="one", password=key)
    command = site.spawn("remove", "one")
    witness.wait_closed()
    c.signal(signal.SIGCONT)
    print(f"the late login: {outcome(late)}")
    check(command.wait_exit(COMMAND_S) == 0, "the removal succeeds")
    late.wait_closed()
    old.wait_closed()


def a_longer_step_timeout_is_refused(mesh: Mesh) -> None:
    site = Site(mesh, 1)
    node = site.start("b", "--set", "auth.step_timeout=5s")
    key, handler = site.add("one", "two")["one"], site.serve(node)
    check(attempt(node, "one", key) == LATER, "a removal could miss this login")
    handler.wait_log("auth.step_timeout must be at most 4s")


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    run_tests([the_operator_decides_on_other_sessions,
               removal_fails_while_a_member_is_dead,
               removal_outlasts_a_login_that_waits_for_its_name, a_longer_step_timeout_is_refused],
              [fleet_in_sqlite, fleet_in_postgres], needs=["python3"])
