"""accounts.py - the commands and the handler of examples/accounts. Each `change` and `remove` waits
for 15 s, so they run side by side, and long_accounts.py has the cases that need several in turn."""

import json
import signal
import subprocess
import sys
import time
from pathlib import Path

import _mqtt
from _mesh import Mesh, Process, check, run_tests, wait_until
from _accounts import (ALLOWED, COMMAND_S, DENIED, LATER, PROGRAM, Site, attempt, begin_login,
                       expect, outcome, run_ctl)
from _postgres import Postgres

ODD = "o' or all or x is '\\\"; --%s?é"  # special in filters, in SQL and for the drivers


def check_import(site: Site) -> None:
    node, file = site.nodes[0], site.folder / "passwd"
    file.touch(0o600)
    for scheme, name in (("sha512", "six"), ("sha512-pbkdf2", "pump 7")):
        subprocess.run(["mosquitto_passwd", "-H", scheme, "-b", file, name, "secret"], check=True)
    line, key = run_ctl("apikey", "shop", "--role", "backend")
    lines = [*file.read_text().splitlines(), "# comment", line.strip().replace("shop", "a:b", 1),
             "plain:hunter2", line.rsplit(" ", 1)[0][:-3], line.replace("shop", "six", 1)]
    file.write_text("\r\n".join(lines), "utf-8-sig")
    for counts in ("3 added, 0 unchanged", "0 added, 3 unchanged"):
        out, log = site.run("import", "passwd", "--role", "device", code=1)
        check(out == f"{counts}, 3 refused\n", out + log)
        check(all(f"line {n}:" in log for n in (5, 6, 7)) and "hunter2" not in log, log)
    check(site.run("list")[0] == "a:b\tbackend\npump 7\tdevice\nsix\tdevice\n", "the list")
    for name, password in (("six", "secret"), ("pump 7", "secret"), ("a:b", key.split()[-1])):
        expect(node, name, password, ALLOWED)
        expect(node, name, password + "x", DENIED)
        expect(node, name, "", DENIED)


def outages_refuse_logins_temporarily(mesh: Mesh) -> None:
    with Postgres() as postgres:
        import psycopg
        site = Site(mesh, 1, postgres.dsn)
        node = site.nodes[0]
        check(attempt(node, "six", "secret") == LATER, "no handler runs")
        first = site.serve(node)
        check_import(site)
        keys = site.add("pump", ODD)
        site.run("add", "ada", input="chosen\n")
        site.run("add", "bob", input="\n", code=1)
        check(site.run("add", "pump", "--generate", code=1)[0] == "", "the name is taken")
        with psycopg.connect(postgres.dsn) as database:
            hashes = dict(database.execute("SELECT name, hash FROM accounts").fetchall())
        check("m=65536," in hashes["ada"] and "m=8," in hashes["pump"], "the costs")
        expect(node, "ada", "chosen", ALLOWED)
        expect(node, "ada", "other", DENIED)
        expect(node, ODD, keys[ODD], ALLOWED)
        expect(node, "' OR name = 'pump", keys["pump"], DENIED)
        postgres.stop()
        check(attempt(node, "pump", keys["pump"]) == LATER, "the database is down")
        postgres.start()
        expect(node, "pump", keys["pump"], ALLOWED)
        site.serve(node)
        first.kill()
        expect(node, "pump", keys["pump"], ALLOWED)
        check(keys["pump"] not in first.log(), "no password is logged")


def overtake_login(site: Site, handler: Process, user: str, password: str, *words: str
                   ) -> tuple[Process, _mqtt.Client]:
    """Lets the handler allow a login, then the command end the sessions, and only then the decision
    reach the node. If a busy machine takes over 4 s for that, the node itself refuses the login."""
    witness = _mqtt.connect(site.nodes[1], user=user, password=password)
    gate = site.folder / f"{user}.gate"
    gate.touch()
    late = begin_login(site.nodes[1], user, password)
    handler.wait_log(f"holding {user}")
    command = site.spawn(*words)
    witness.wait_closed()
    gate.unlink()
    print(f"the late login of {user}: {outcome(late)}")
    return command, late


def changes_and_removals_end_sessions(mesh: Mesh) -> None:
    site = Site(mesh, 2)
    a, b = site.nodes
    site.run("remove", "gone", code=1)  # there is no database here
    keys = site.add("gone", "rekeyed", "demoted", "other", ODD)
    gate = str(Path(__file__).resolve().with_name("_accounts_gate.py"))
    handler = mesh.run("gate", [sys.executable, "-B", gate, PROGRAM[-1], "serve"], **site.options)
    durable, streams = {}, []
    for user, key in keys.items():
        expect(b, user, key, ALLOWED)
        durable[user] = _mqtt.connect(b, "d", persistent=True, acknowledges=False, user=user,
                                      password=key)
    for user in ("gone", "rekeyed", "demoted"):
        durable[user].subscribe(f"config/{user}")
        site.ctl("topic", "emit", "--delivery", "1", f"config/{user}", "queued")
    durable.pop("gone").disconnect()
    (site.folder / "old").write_text(keys["rekeyed"])
    for words in ([], ["--name", "n"], ["--name", "e", "--expiry", "1h"]):
        streams.append(mesh.ctl_stream(
            b, "topic", "sub", "--delivery", "1", "config/rekeyed", *words, "--user", "rekeyed",
            "--password-file", str(site.folder / "old")))
    tenants = dict(line.split("\t") for line in site.run(
        "add", "moved", "freed", "--generate", "--role", "member", "--claim", "team=a"
    )[0].splitlines())
    members = [_mqtt.connect(b, user=user, password=key) for user, key in tenants.items()]
    claims = [site.spawn("change", "moved", "--claim", "team=b"),
              site.spawn("change", "freed", "--claim", "")]
    for member in members:
        member.wait_closed()
    for user, key in tenants.items():
        member = _mqtt.connect(b, user=user, password=key)
        check(member.try_publish("teams/a/x") == 0x87, "the old claim is gone")
        member = _mqtt.connect(b, user=user, password=key)
        check((member.try_publish("teams/b/x") < 0x80) == (user == "moved"), "the new one applies")
    site.run("add", "admin", "--generate")
    namesake = {"user": "admin", "password": (site.folder / "admin").read_text()}
    operator = _mqtt.connect(b, "d", persistent=True, **namesake)
    operator.subscribe("config/admin")
    operator.disconnect()
    site.ctl("topic", "emit", "--delivery", "1", "config/admin", "queued")
    mistake = site.spawn("remove", "admin")
    demote = site.spawn("change", "demoted", "--role", "guest")
    durable["demoted"].wait_closed()
    remove, first = overtake_login(site, handler, "gone", keys["gone"], "remove", "gone", ODD)
    rekey, second = overtake_login(site, handler, "rekeyed", keys["rekeyed"],
                                   "change", "rekeyed", "--generate")
    durable["rekeyed"].wait_closed()
    rekeyed = _mqtt.resume(a, "d", user="rekeyed", password=rekey.out().strip())
    check(rekeyed.message().payload == b"queued", "the inbox is kept")
    demoted = _mqtt.resume(a, "d", user="demoted", password=keys["demoted"])
    check(demoted.try_publish("telemetry/demoted/x") == 0x87, "the old role is gone")
    check(not demoted.messages, "and so is the right to its messages")
    for command in (demote, remove, rekey, *claims):
        check(command.wait_exit(COMMAND_S) == 0, f"{command.name} succeeds")
    check(mistake.wait_exit(COMMAND_S) == 1 and "--other-sessions" in mistake.log(), "it asks")
    check(_mqtt.resume(a, "d", **namesake).message().payload == b"queued", "the namesake's inbox")
    for client in (first, second, durable[ODD]):
        client.wait_closed()
    for stream in streams:
        check(stream.wait_exit() != 0, "no native client resumes with the old password")
    for client in (rekeyed, demoted, durable["other"]):
        client.ping()
    rows = json.loads(site.ctl("-o", "json", "session", "ls", "-f",
                               "has account_revision and not hasRoles ['member']",
                               "--keys", "$Principal,$Name"))["sessions"]
    left = sorted((row["properties"]["$Principal"], row["properties"]["$Name"]) for row in rows)
    check(left == [("demoted", "d"), ("other", "d"), ("rekeyed", "d"), ("rekeyed", "e")], f"{left}")
    for node in site.nodes:
        for user in ("gone", "rekeyed", ODD):
            expect(node, user, keys[user], DENIED)
    check("gone" not in site.run("list")[0], "the account is deleted")


def sigterm_lets_a_login_finish(mesh: Mesh) -> None:
    """If a busy machine holds the login for seconds, the node may refuse it itself."""
    site = Site(mesh, 1)
    node, key = site.nodes[0], site.add("pump", "other")["pump"]
    program = str(Path(__file__).resolve().with_name("_accounts_gate.py"))
    handler = mesh.run("gate", [sys.executable, "-B", program, PROGRAM[-1], "serve"],
                       **site.options)
    expect(node, "pump", key, ALLOWED)
    gate = site.folder / "pump.gate"
    gate.touch()
    began, login = time.monotonic(), begin_login(node, "pump", key)
    handler.wait_log("holding pump")
    handler.signal(signal.SIGTERM)
    wait_until(lambda: attempt(node, "nobody", "x") == LATER, "the handler is withdrawn")
    gate.unlink()
    check(outcome(login) == ALLOWED or time.monotonic() - began > 2, "its decision arrives")
    check(handler.wait_exit() == 0, handler.log())


if __name__ == "__main__":
    run_tests([outages_refuse_logins_temporarily, changes_and_removals_end_sessions,
               sigterm_lets_a_login_finish], needs=["python3"])
