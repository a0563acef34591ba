"""full_node.py - at sessions.max, clients still resume their sessions and operators log in."""

import signal

import _web
from _mesh import check, run_tests, wait_until
from _mqtt import WITH_REASONS, Client, cluster, connect, resume, settings
from _users import as_root, hash_of, write_users

QUOTA_EXCEEDED = 0x97
EVE, BOB = ({"user": name, "password": "secret"} for name in ("eve", "bob"))


def offline_sessions_lock_nobody_out(mesh):
    words = [*write_users(mesh, {"eve": hash_of("secret"), "bob": hash_of("secret")}),
             *settings("sessions.max=20", f"topics.file={mesh.folder}/topics"), *WITH_REASONS]
    [a] = cluster(mesh, 1, *words)
    connect(a, "meter", persistent=True, **BOB).disconnect()
    for number in range(19):
        connect(a, f"app-{number}", persistent=True, **EVE).disconnect()
    a.signal(signal.SIGTERM)
    a.wait_exit()
    [a] = cluster(mesh, 1, *words)
    check(Client(a).login("more", **EVE).code == QUOTA_EXCEEDED, "a new session is refused")
    a.wait_log(r"warn +sessions-full .*principal=eve .*limit=20")
    _web.wait_metric(a, "weft_sessions_limit", lambda value: value == 20, "the limit is a gauge")
    resume(a, "meter", **BOB).disconnect()
    meter = connect(a, "meter", **BOB)  # a clean start replaces it
    mesh.ctl(a, *as_root(mesh), "session", "close", "-f", '$Principal is "eve"', "--yes")
    wait_until(lambda: Client(a).login("more", **EVE).code == 0, "there is room again")
    meter.ping()


def a_refused_login_ends_no_session_elsewhere(mesh):
    a, b = cluster(mesh, 2, *settings("sessions.max=5"), *WITH_REASONS)
    meter = connect(a, "meter", persistent=True)
    others = [connect(b, f"other-{number}") for number in range(5)]
    check(Client(b).login("meter").code == QUOTA_EXCEEDED, "a clean start needs a slot")
    meter.ping()
    for client in [resume(b, "meter"), *others]:
        client.ping()


def a_failover_beyond_the_limit_keeps_the_node_usable(mesh):
    a, b = cluster(mesh, 2, *settings("sessions.max=20"))
    for number in range(24):
        connect((a, b)[number % 2], f"d{number}", persistent=True).disconnect()
    wait_until(lambda: mesh.counters(a)["sessions_unreplicated"] == 0, "all have replicas")
    a.kill()
    wait_until(lambda: mesh.counters(b)["sessions_offline"] == 24, "b adopts them")
    for number in range(24):
        resume(b, f"d{number}").disconnect()


run_tests([offline_sessions_lock_nobody_out, a_refused_login_ends_no_session_elsewhere,
           a_failover_beyond_the_limit_keeps_the_node_usable])
