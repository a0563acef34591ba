"""Conditions appear, and clear after their remedies. long_conditions.py has the slow ones."""

import re
import signal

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
    check("expect is" not in run_check(cluster, "--strict")[1], "the default follows the size")


def expect_difference(cluster: Configured, detail: str) -> None:
    for node in cluster:
        wait_until(lambda: raised(node) == ["safety-settings-differ"], f"{node.name} reports it")
    wait_until(lambda: re.search(f"safety-settings-differ .*{detail}",
                                 run_check(cluster, "--strict", code=1)[1]), f"a note: {detail}")


def all_nodes_need_a_topics_file(mesh: Mesh) -> None:
    cluster = Configured(mesh, 1, {})
    volatile = cluster.add("topics.file=", name="volatile")
    expect_difference(cluster, "topics.file is set on 1 of 2 nodes, but not on volatile")
    cluster.stop_and_remove(volatile)
    expect_healthy(cluster)


def a_failed_reload_counts_until_one_succeeds(mesh: Mesh) -> None:
    cluster = Configured(mesh, 1, {})
    cluster.path.write_text('{"sesions.max": 5}')
    cluster[0].signal(signal.SIGHUP)
    expect_raised(cluster, "config-invalid", "the last reload")
    cluster.reload({})
    expect_healthy(cluster)


def a_majority_needs_the_settings_of_all_nodes(mesh: Mesh) -> None:
    cluster = Configured(mesh, 2, {})
    cluster.add("writes.min_members=2", "sessions.safety=majority", name="safe")
    for setting in "writes.min_members", "sessions.safety":
        run_check(cluster)
        verdict, _ = run_check(cluster, "--strict", code=1)
        check(f"; {setting} is " in verdict, verdict)
        expect_difference(cluster, f": {setting} is .* on 1 of 3 nodes, but not on n. and 1 more")
        plan = mesh.ctl(cluster[0], "cluster", "plan", "--nodes", "3")[0]
        check("sessions.safety is majority on some nodes" in " ".join(plan.split()), plan)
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
           all_nodes_need_a_topics_file, a_failed_reload_counts_until_one_succeeds,
           a_majority_needs_the_settings_of_all_nodes,
           a_strict_check_fails_until_stranded_sessions_return])
