"""A cluster backup fails with a member before 0.5.0, and releases since 0.4.0 restore one."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "live", "helpers"))
import _mqtt  # noqa: E402
from _backups import files, leave_offline, read_inbox, start_cluster, weftd  # noqa: E402
from _mesh import check  # noqa: E402
from _releases import for_releases, run_with_releases, start_mesh, stored_files  # noqa: E402


@for_releases(before="0.5.0")
def an_older_member_fails_the_backup(mesh, release):
    path = f"{mesh.folder}/backup"
    for node in start_mesh(mesh, release, ["new", "old"]):
        error = mesh.ctl(node, "cluster", "backup", path, code=1)[1]
        check("runs a release before 0.5.0" in error and not os.path.exists(path), error)


@for_releases(since="0.4.0")
@stored_files
def an_older_node_restores_a_cluster_backup(mesh, release):
    nodes, path = start_cluster(mesh, "ab"), f"{mesh.folder}/backup"
    for node in nodes:
        leave_offline(node, node.node_name, "all")
    _mqtt.connect(nodes[0]).publish("all", b"queued")
    mesh.ctl(nodes[0], "cluster", "backup", path)
    weftd(*files(mesh, "x"), "--restore", path, programs=release.programs)
    old, = start_cluster(mesh, "x", programs=release.programs)
    check([read_inbox(old, name) for name in "ab"] == [[b"queued"]] * 2, "both are restored")


run_with_releases([an_older_member_fails_the_backup, an_older_node_restores_a_cluster_backup])
