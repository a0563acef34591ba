"""A strict check works in a mixed cluster, whether or not its older nodes report conditions."""

from _conditions import STRANDING, Configured, expect_healthy, raised, run_check, strand_sessions
from _mesh import Mesh, check, wait_until
from _releases import for_releases, releases, run_with_releases


@for_releases(since="0.6.0", before="0.7.0")
def older_nodes_are_named_and_relay_conditions(mesh: Mesh, release: releases.Release) -> None:
    cluster = Configured(mesh, 0, {}, *STRANDING)
    cluster.add(name="old", programs=release.programs)
    wait_until(lambda: run_check(cluster, "--strict", wait_s=1, code=None)[0] ==
               "WARNING: 1 nodes ready, hashes equal; no node reports conditions\n", "it fails")
    cluster.add(name="new")
    cluster.add(name="leaving", programs=release.programs)
    _, notes = run_check(cluster, "--strict")
    check("report no conditions: leaving, old\n" in notes, notes)
    strand_sessions(cluster)
    check(cluster.gauges("peer_strikes") == [0, 0], "no message was invalid")


@for_releases(since="0.7.0")
def older_nodes_report_conditions(mesh: Mesh, release: releases.Release) -> None:
    cluster = Configured(mesh, 0, {}, *STRANDING)
    cluster.add(name="old", programs=release.programs)
    cluster.add(name="new")
    cluster.add(name="leaving")
    expect_healthy(cluster)
    _, notes = run_check(cluster, "--strict")
    check("report no conditions" not in notes, notes)
    strand_sessions(cluster)
    for node in cluster:
        wait_until(lambda: raised(node) == ["sessions-stranded"], f"{node.name} reports it")
    check(cluster.gauges("peer_strikes") == [0, 0], "no message was invalid")


run_with_releases([older_nodes_are_named_and_relay_conditions, older_nodes_report_conditions])
