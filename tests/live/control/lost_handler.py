"""Logins while an authentication handler is lost or missing: its step still counts, the failure is
temporary, and the handler's own program can return."""

import asyncio
import functools
import json
import os
import signal
import subprocess
import sys

import _mqtt
import _web
from _http import Api
from _gated_logins import HASH, login, start_gate, words
from _mesh import BIN, check, run_tests, wait_until
from _python import until, weft

GATED = "anonymous,handler:gate,users"


def in_loop(test):
    return functools.wraps(test)(lambda mesh: asyncio.run(test(mesh)))


async def expect(node, principal, outcome, password="secret"):
    got = await login(node, principal, password)
    check(got == outcome, f"{principal} at {node.name}: {outcome}, not {got}")


async def wait_missing(node):
    """Waits until the handler no longer counts as lost, which keeps operators out too."""
    await asyncio.to_thread(wait_until, lambda: asyncio.run(login(node, "admin")) == "allowed",
                            "the handler is missing")


@in_loop
async def only_its_program_passes_a_lost_handler(mesh):
    settings = words(mesh, GATED)
    a, b, c = mesh.trio(*settings)
    await start_gate(b)
    await expect(a, "eve", "denied")
    b.kill()
    mesh.wait_members(a, {"a": "alive", "b": "dead", "c": "alive"})
    await expect(a, "eve", "later")
    a.wait_log(r"login-denied .*handler:gate.*lost its node")
    b = mesh.start("b", *settings, seeds=[a])
    mesh.wait_ready(b)
    await expect(b, "eve", "later")
    await expect(b, "admin", "later")
    await expect(b, "keeper", "later", "wrong")
    mesh.wait_agreed(a, b, c)
    keeper = await start_gate(b)
    await expect(c, "eve", "denied")
    await expect(c, "admin", "allowed")
    await expect(c, "admin", "denied", "wrong")
    await keeper.close()
    await wait_missing(a)
    await expect(a, "eve", "later")


@in_loop
async def only_programs_and_operators_pass_a_missing_handler(mesh):
    rights = {"ops": ["authenticate"], "user": ["read"], "user boss": ["configure"]}
    settings = words(mesh, GATED, f"permissions={json.dumps(rights)}", "auth.anonymous_roles=user")
    with open(os.path.join(mesh.folder, "users"), "a") as file:
        file.write(f"boss {HASH}\n")
    a = _mqtt.start(mesh, "a", *settings, "--set", "web.api=true")
    mesh.wait_ready(a)
    for _ in range(2):  # before the program's first start, and while it restarts
        await expect(a, "eve", "later")
        await expect(a, "eve", "later", "wrong")
        await expect(a, "boss", "later", "wrong")
        await expect(a, "boss", "allowed")
        check(not _mqtt.Client(a).try_login("pump", user="eve", password="secret"), "MQTT")
        async with await start_gate(a):
            await expect(a, "eve", "denied")
    a.wait_log(r"login-denied .*step=handler:gate .*no authentication handler is registered")


@in_loop
async def no_later_step_admits_a_user_past_a_missing_handler(mesh):
    for name, chain in ("a", "handler:gate,users,anonymous"), ("b", "handler:gate,allow"):
        node = _mqtt.start(mesh, name, *words(mesh, chain, "auth.anonymous_roles=user"))
        mesh.wait_ready(node)
        for options in {}, {"user": "eve", "password": "secret"}:
            check(not _mqtt.Client(node).try_login("pump", **options), f"{chain}: {options}")


@in_loop
async def an_explicit_on_missing_makes_no_exception(mesh):
    for name, value, outcome in ("a", "abstain", "allowed"), ("b", "deny", "later"):
        node = mesh.start(name, *words(mesh, GATED, f"auth.on_missing={value}"))
        mesh.wait_ready(node)
        await expect(node, "eve", outcome)
        await expect(node, "admin", outcome)


@in_loop
async def a_loss_ends_with_the_reconnect_time(mesh):
    a, b, _ = mesh.trio(*words(mesh, GATED, "sessions.reconnect=1s"))
    await start_gate(b)
    b.kill()
    await wait_missing(a)
    await expect(a, "eve", "later")
    a.wait_log("warn auth-handler-lost name=gate state=unreachable step=denies")
    a.wait_log("warn auth-handler-lost name=gate state=missing step=denies")


@in_loop
async def on_timeout_applies_after_a_shutdown(mesh):
    a = mesh.start("a", *words(mesh, GATED))
    b = mesh.start("b", *words(mesh, GATED, "drain.limit=100ms"), seeds=[a])
    c = mesh.start("c", *words(mesh, GATED, "auth.on_timeout=abstain"), seeds=[a])
    mesh.wait_agreed(a, b, c)
    await start_gate(b)
    b.signal(signal.SIGTERM)
    b.wait_exit()
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "alive"})
    await expect(a, "eve", "later")
    await expect(c, "eve", "allowed")
    await expect(c, "stranger", "later")


@in_loop
async def a_drain_opens_no_gap(mesh):
    """A drain withdraws the registrations of a named session before its client reconnects."""
    a, b, c = mesh.trio(*words(mesh, GATED, "drain.limit=25s"))
    await start_gate(b, name="gate", expiry=600)
    b.signal(signal.SIGTERM)
    while b.process.poll() is None:
        check(await login(a, "eve") != "allowed", "eve stays out during the drain")
        await asyncio.sleep(0.05)
    mesh.wait_members(c, {"a": "alive", "b": "left", "c": "alive"})
    await expect(c, "eve", "later")


KEEPER = """
import asyncio, json, sys, types
from _gated_logins import start_gate
async def main():
    keeper = await start_gate(types.SimpleNamespace(clients=sys.argv[1]), **json.loads(sys.argv[2]))
    print("registered", file=sys.stderr, flush=True)
    await keeper.wait_closed()
asyncio.run(main())
"""


@in_loop
async def a_crashed_program_keeps_its_step_and_can_return(mesh):
    for name, options in (("a", "{}"), ("b", '{"name": "gate", "expiry": 600}')):
        node = mesh.start(name, *words(mesh, GATED))
        mesh.wait_ready(node)
        program = mesh.run("keeper", [sys.executable, "-B", "-c", KEEPER, node.clients, options])
        program.wait_log("registered")
        program.kill()
        wait_until(lambda: "disconnected" in mesh.ctl(node, "session", "ls")[0], "it is noticed")
        await expect(node, "eve", "later")
        await expect(node, "admin", "later")
        async with await start_gate(node):
            await expect(node, "eve", "denied")


@in_loop
async def a_mandatory_step_fails_temporarily_on_every_transport(mesh):
    settings = words(mesh, GATED, "auth.on_missing=deny", "auth.failures_per_address=2")
    a = _mqtt.start(mesh, "a", *settings, *_mqtt.WITH_REASONS)
    b = _web.start(mesh, "b", *settings, "--set", "web.api=true", seeds=[a])
    mesh.wait_agreed(a, b)

    def connack(version):
        return _mqtt.Client(a, version).login("pump", user="eve", password="secret").code

    for _ in range(5):  # more than auth.failures_per_address
        await expect(a, "eve", "later")
    check((connack(4), connack(5)) == (3, 0x88), "MQTT: server unavailable")
    Api(b, "token").fails(503, "NOT_READY", "members")
    check(mesh.counters(a)["authentications_undecided"] == 7, "each is counted")
    mesh.ctl_stream(a, "handler", "auth", "gate", "--deny")
    check(connack(4) == 5, "a handler's denial is final")
    Api(b, "token").fails(401, "ACCESS_DENIED", "members")


@in_loop
async def a_missing_handler_does_not_reveal_which_users_exist(mesh):
    a = mesh.start("a", *words(mesh, "anonymous,users,handler:gate"))
    mesh.wait_ready(a)
    await expect(a, "stranger", "later")
    await expect(a, "eve", "later", "wrong")
    await expect(a, "eve", "allowed")


def check_config_warns_of_a_lockout(mesh):
    def run(chain, *others):
        done = subprocess.run([os.path.join(BIN, "weftd"), "--check-config",
                               *words(mesh, chain, *others)], capture_output=True, text=True)
        return done.stdout + done.stderr

    deny = "auth.on_missing=deny"
    check("locked out" in run("handler:gate,users", deny), "no earlier step")
    check("locked out" in run(GATED, deny, "auth.anonymous_roles=user"), "guests cannot register")
    for said in (run("handler:gate,users"), run(GATED, deny), run("users,handler:gate", deny)):
        check("locked out" not in said, said)
    check("must be auto, deny or abstain" in run(GATED, "auth.on_missing=allow"), "a wrong value")


@in_loop
async def durable_clients_outlast_the_absence_of_the_handler(mesh):
    a, b, c = mesh.trio(*words(mesh, "anonymous,handler:gate"))
    handler = mesh.ctl_stream(b, "handler", "auth", "gate", "--allow")
    users = [weft.Client(b.clients, principal=f"user{i}", credentials="right", name="app",
                         expiry=600) for i in range(20)]
    await asyncio.gather(*(user.open() for user in users))
    handler.signal(signal.SIGSTOP)
    b.kill()
    handler.kill()
    await asyncio.to_thread(wait_until, lambda: sum(
        mesh.counters(node)["authentications_undecided"] for node in (a, c)) > 2 * len(users),
        "the clients keep trying")
    mesh.ctl_stream(a, "handler", "auth", "gate", "--allow")
    await until(lambda: all(user.is_open for user in users), "all are back")
    await asyncio.gather(*(user.close() for user in users))


run_tests([only_its_program_passes_a_lost_handler, a_loss_ends_with_the_reconnect_time,
           only_programs_and_operators_pass_a_missing_handler,
           no_later_step_admits_a_user_past_a_missing_handler,
           an_explicit_on_missing_makes_no_exception,
           on_timeout_applies_after_a_shutdown, a_drain_opens_no_gap,
           a_crashed_program_keeps_its_step_and_can_return,
           a_mandatory_step_fails_temporarily_on_every_transport,
           a_missing_handler_does_not_reveal_which_users_exist, check_config_warns_of_a_lockout,
           durable_clients_outlast_the_absence_of_the_handler])
