"""Conditions that are pending at first, and routine work without any. soak_conditions.py has those
that take minutes."""

import asyncio

import _mqtt
from _conditions import (STRANDING, Configured, expect_healthy, expect_raised, run_check,
                         strand_sessions)
from _mesh import LIMIT_S, Mesh, check, wait_until
from _python import weft
from _side_by_side import run_side_by_side


def a_removal_gives_stranded_sessions_up(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, *STRANDING)
    strand_sessions(cluster)
    expect_raised(cluster, "sessions-stranded", "n1 (5)")
    mesh.ctl(cluster[0], "node", "remove", "n1")
    expect_healthy(cluster)
    empty = cluster.add(f"topics.file={mesh.folder}/empty", name="n1")
    expect_healthy(cluster)
    cluster.stop_and_remove(empty)
    expect_healthy(cluster)


def stranded_sessions_outlast_a_rolling_restart(mesh: Mesh) -> None:
    cluster = Configured(mesh, 3, {}, *STRANDING)
    strand_sessions(cluster)
    for node in list(cluster):
        cluster.stop_and_remove(node)
        cluster.add(name=node.node_name)
        run_check(cluster)
    expect_raised(cluster, "sessions-stranded", "n2 (5)")
    mesh.ctl(cluster[0], "node", "remove", "n2")
    expect_healthy(cluster)


def expect_note(cluster: Configured, text: str) -> None:
    wait_until(lambda: text in run_check(cluster, wait_s=1, code=None)[1], f"the note {text!r}")


def a_later_node_names_the_lost_ones(mesh: Mesh) -> None:
    cluster = Configured(mesh, 3, {}, *STRANDING)
    names = cluster.create(5, cluster[1:])
    cluster.wait_agreed()
    cluster.kill_and_remove(*cluster[1:])
    expect_note(cluster, "n1 (3)")
    line = r" condition-raised name=sessions-stranded (?=.*n1 \(3\))(?=.*n2 \(2\))"
    cluster.add(name="later").wait_log(line)
    cluster.broadcast(b"hinted")
    mesh.ctl(cluster[0], "node", "remove", "n1")
    expect_note(cluster, "n2 (replicas of up to 3)")
    mesh.ctl(cluster[0], "node", "remove", "n2")
    expect_note(cluster, "`weftctl node remove` does not delete them")
    for name in names:
        _mqtt.connect(cluster[0], name, persistent=True).disconnect()
    run_check(cluster)


def the_end_of_the_hint_window_names_the_node(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, *STRANDING, "sessions.hint_window=20s")
    strand_sessions(cluster)
    cluster[0].wait_log(r" name=sessions-lost .* stranded on n1 \(5\)", 60 + LIMIT_S)


def replicas_wait_for_a_quorum(mesh: Mesh) -> None:
    cluster = Configured(mesh, 3, {}, "writes.min_members=3", "sessions.safety=majority")
    cluster.create(5, cluster[-1:])
    cluster.wait_agreed()
    cluster.reload({"expect": 5})
    cluster.kill_and_remove(cluster[-1])
    expect_note(cluster, "no replica can continue the durable sessions of n2 (5)")
    expect_note(cluster, "expect is 5 with 3 nodes (1 absent)")


def notes_cover_each_node(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, "sessions.inbox_messages=20")
    volatile = cluster.add("topics.file=", name="volatile")
    run_check(cluster)
    _, notes = run_check(cluster, "--strict", code=1)
    check("topics.file is not set on volatile," in notes, notes)
    cluster.stop_and_remove(volatile)
    cluster.create(2)
    for _ in range(16):
        cluster.broadcast(b"kept")
    expect_note(cluster, "inbox-nearly-full (on n1): the inbox of d1 is 80% full")
    cluster.reload({"writes.min_members": 3})
    expect_note(cluster, "writes.min_members on n0, n1 exceeds the number of members, which is 2")


def new_sessions_do_not_hide_stranded_ones(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, *STRANDING)
    names = strand_sessions(cluster)
    expect_raised(cluster, "sessions-stranded", "n1 (5)")
    for name in names:
        _mqtt.connect(cluster[0], name, persistent=True).disconnect()
    expect_raised(cluster, "sessions-stranded", "gone: n1 (5 whose clients have new sessions)")
    cluster.add(name="n1")
    expect_healthy(cluster)
    cluster.verify(names, [b"kept"])


def a_node_returns_with_the_wrong_volume(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, *STRANDING)
    names = strand_sessions(cluster)
    empty = cluster.add(f"topics.file={mesh.folder}/empty", name="n1")
    expect_raised(cluster, "sessions-lost", "n1 (5)")
    cluster.stop_and_remove(empty)
    cluster.add(name="n1")
    expect_healthy(cluster)
    cluster.verify(names, [b"kept"])


def the_only_authentication_handler_ends(mesh: Mesh) -> None:
    async def run_handler() -> None:
        async with weft.Client(cluster[1].clients) as client:
            await client.handle_logins("gate", lambda login: login.allow())
            await asyncio.to_thread(expect_healthy, cluster)

    cluster = Configured(mesh, 2, {"auth.chain": ["anonymous", "handler:gate"],
                                   "auth.on_missing": "deny", "permissions": {"*": ["*"]}})
    asyncio.run(run_handler())
    expect_raised(cluster, "auth-handler-missing", "handler:gate")
    asyncio.run(run_handler())


def rolling_restarts_raise_nothing(mesh: Mesh) -> None:
    cluster = Configured(mesh, 3, {"expect": 3, "writes.min_members": 2,
                                   "sessions.safety": "majority", "topics.fsync": "always"})
    names = cluster.create(60)
    cluster.broadcast(b"kept")
    for stop in [cluster.stop_and_remove] * 3 + [cluster.kill_and_remove] * 3:
        stop(node := cluster[0])
        cluster.add(name=node.node_name)
        expect_healthy(cluster)
    check(not any(" condition-raised " in each.log() for each in mesh.processes), "nothing warns")
    cluster.verify(names, [b"kept"])


run_side_by_side([the_end_of_the_hint_window_names_the_node, a_later_node_names_the_lost_ones,
                  a_removal_gives_stranded_sessions_up, new_sessions_do_not_hide_stranded_ones,
                  stranded_sessions_outlast_a_rolling_restart, notes_cover_each_node,
                  replicas_wait_for_a_quorum, a_node_returns_with_the_wrong_volume,
                  the_only_authentication_handler_ends, rolling_restarts_raise_nothing], at_once=3)
