"""Conditions appear, and clear after their remedies. long_conditions.py has the slow ones."""

from _conditions import (STRANDING, Configured, expect_healthy, expect_raised, raised, run_check,
                         strand_sessions)
from _mesh import Mesh, check, run_tests, wait_until


def an_inbox_warns_before_it_drops(mesh: Mesh) -> None:
    cluster = Configured(mesh, 1, {"sessions.inbox_messages": 20})
    names = cluster.create(1)
    for _ in range(16):
        cluster.broadcast(b"kept")
    expect_raised(cluster, "inbox-nearly-full", "the inbox of d0 is 80% full")
    cluster.verify(names, [b"kept"] * 16)
    expect_healthy(cluster)
    for _ in range(21):
        cluster.broadcast(b"too many")
    wait_until(lambda: "messages-dropped" in raised(cluster[0]), "the drop is reported")


def settings_must_follow_the_size(mesh: Mesh) -> None:
    cluster = Configured(mesh, 4, {"expect": 4, "writes.min_members": 2})
    expect_raised(cluster, "quorum-too-small", "writes.min_members is 2 with 4 nodes")
    cluster.reload({"expect": 3, "writes.min_members": 3})
    expect_raised(cluster, "expect-too-low", "expect is 3 with 4 nodes", is_logged=False)
    cluster.reload({"expect": 4, "writes.min_members": 3})
    cluster.stop_and_remove(cluster[-1])
    expect_raised(cluster, "expect-too-high", "expect is 4 with 3 nodes", is_logged=False)
    cluster.reload({"expect": 3, "writes.min_members": 2})
    expect_healthy(cluster)
    cluster.reload({"writes.min_members": 2})
    check("expect is 1 with 3 nodes" in run_check(cluster, "--strict")[1], "the default is noted")


def a_majority_needs_the_settings_of_all_nodes(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {})
    cluster.add("writes.min_members=2", "sessions.safety=majority", name="safe")
    for setting in "writes.min_members", "sessions.safety":
        run_check(cluster)
        verdict, _ = run_check(cluster, "--strict", code=1)
        check(f"; {setting} is " in verdict, verdict)
        cluster.reload({"writes.min_members": 2})
    cluster.reload({"writes.min_members": 2, "sessions.safety": "majority"})
    expect_healthy(cluster)


def a_strict_check_fails_until_stranded_sessions_return(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {}, *STRANDING)
    names = strand_sessions(cluster)
    cluster.add(name="n1")
    expect_healthy(cluster)
    cluster.verify(names, [b"kept"])


run_tests([an_inbox_warns_before_it_drops, settings_must_follow_the_size,
           a_majority_needs_the_settings_of_all_nodes,
           a_strict_check_fails_until_stranded_sessions_return])
