"""Drains beside earlier nodes, and with earlier libraries."""

import collections
import signal

from _elastic import Elastic
from _mesh import check
from _releases import for_releases, run_with_releases


@for_releases(since="0.4.0", before="0.5.0")
def all_new_nodes_stop(mesh, release):
    cluster = Elastic(mesh, 0, has_files=True)
    old = [cluster.add(name=f"old{index}", programs=release.programs) for index in range(2)]
    new = [cluster.add(name=f"new{index}") for index in range(3)]
    cluster.wait_agreed()
    names = cluster.create(60, new)
    cluster.broadcast(b"before")
    for words in (("node", "rebalance"), ("session", "disconnect", "-f", "has $Name", "--yes")):
        for node in (old[0], new[0]):
            out, err = mesh.ctl(node, *words, code=None)
            check("VERSION_MISMATCH" in out + err, f"old nodes refuse {words}: {out}{err}")
    cluster.stop_and_remove(*new)
    cluster.broadcast(b"after")
    cluster.verify(names, [b"before", b"after"])
    check(cluster.gauges("peer_strikes") == [0, 0], "no message was invalid")


@for_releases(since="0.5.0")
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


run_with_releases([all_new_nodes_stop, earlier_workers_are_spread_within_their_zone])
