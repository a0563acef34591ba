"""Nodes of the latest release and of this build report each other's conditions."""

from _conditions import STRANDING, Configured, expect_healthy, raised, strand_sessions
from _mesh import Mesh, check, wait_until
from _releases import Release, run_with_release


def older_nodes_report_conditions(mesh: Mesh, release: Release) -> None:
    cluster = Configured(mesh, 0, {}, *STRANDING)
    cluster.add(name="old", programs=release.programs)
    cluster.add(name="new")
    cluster.add(name="leaving")
    expect_healthy(cluster)
    strand_sessions(cluster)
    for node in cluster:
        wait_until(lambda: raised(node) == ["sessions-stranded"], f"{node.name} reports it")
    check(cluster.gauges("peer_strikes") == [0, 0], "no message was invalid")


run_with_release([older_nodes_report_conditions])
