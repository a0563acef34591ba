"""A drain moves the workers that use the latest release's library."""

import collections
import signal

from _mesh import check
from _releases import run_with_release


def earlier_workers_are_spread_within_their_zone(mesh, release):
    nodes = []
    for name, zone in zip("abcd", ("eu", "eu", "eu", "us")):
        nodes.append(mesh.start(name, "--set", f"zone={zone}", "--set", "drain.limit=1m",
                                seeds=nodes[:1]))
    a, b, _, _ = nodes
    mesh.wait_agreed(*nodes)
    for node in (b, b, a, a, a, a):
        mesh.ctl_stream(node, "reply", "work", "--echo", programs=release.programs)
    a.signal(signal.SIGTERM)
    check(a.wait_exit() == 0, "the drain ends")
    hosts = collections.Counter(row["node"] for row in mesh.json(b, "handler", "ls")["handlers"])
    check(hosts == {"b": 3, "c": 3}, f"the zone's nodes have equally many: {hosts}")


run_with_release([earlier_workers_are_spread_within_their_zone])
