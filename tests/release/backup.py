"""The latest release restores a cluster backup of this build."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "live", "helpers"))
import _mqtt  # noqa: E402
from _backups import files, leave_offline, read_inbox, start_cluster, weftd  # noqa: E402
from _mesh import check  # noqa: E402
from _releases import run_with_release  # noqa: E402


def an_older_node_restores_a_cluster_backup(mesh, release):
    nodes, path = start_cluster(mesh, "ab"), f"{mesh.folder}/backup"
    for node in nodes:
        leave_offline(node, node.node_name, "all")
    _mqtt.connect(nodes[0]).publish("all", b"queued")
    mesh.ctl(nodes[0], "cluster", "backup", path)
    weftd(*files(mesh, "x"), "--restore", path, programs=release.programs)
    old, = start_cluster(mesh, "x", programs=release.programs)
    check([read_inbox(old, name) for name in "ab"] == [[b"queued"]] * 2, "both are restored")


run_with_release([an_older_node_restores_a_cluster_backup])
