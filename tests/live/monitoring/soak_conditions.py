"""Conditions that appear or clear only after minutes."""

import time

from _conditions import Configured, expect_healthy, expect_raised, raised
from _mesh import LIMIT_S, Mesh, check, run_tests, wait_until

RECENT_S, QUIET_S = 300, 60


def drops_clear_and_a_wrong_expect_is_logged_with_time(mesh: Mesh) -> None:
    cluster = Configured(mesh, 1, {}, "sessions.inbox_messages=20")
    names, begun = cluster.create(1), time.monotonic()
    for _ in range(23):
        cluster.broadcast(b"some")
    cluster.verify(names, [b"some"] * 20)
    expect_raised(cluster, "messages-dropped", "dropped: 3,")
    cluster.reload({"expect": 2})
    cluster[0].wait_log(" condition-raised name=expect-too-high ", QUIET_S + LIMIT_S)
    cluster.reload({})
    wait_until(lambda: not raised(cluster[0]), "the drops are no longer recent", RECENT_S + LIMIT_S)
    check(time.monotonic() - begun >= RECENT_S, "they were reported for five minutes")
    expect_healthy(cluster)


run_tests([drops_clear_and_a_wrong_expect_is_logged_with_time])
