"""`handler load` counts the workers of older nodes, and older weftctl sees no queues."""

import json
import os
import subprocess

from _mesh import BIN, Mesh, check, wait_until
from _releases import for_releases, releases, run_with_releases, start_mesh


@for_releases(since="0.7.0", before="0.8.0")
def load_is_summed_in_a_mixed_cluster(mesh: Mesh, release: releases.Release) -> None:
    old, new = start_mesh(mesh, release, ("old", "new"))
    for node in (old, new):
        mesh.ctl_stream(node, "reply", "echo", "--echo", programs=release.programs)
    mesh.ctl_stream(old, "reply", "chat", "--direct", "x")
    mesh.ctl_stream(new, "reply", "jobs", "--concurrency", "1", "--command", "exec sleep 120")
    for _ in range(2):
        mesh.run("caller", [os.path.join(BIN, "weftctl"), "-s", new.clients, "--timeout", "2m",
                            "req", "jobs", "x"])
    for node in (old, new):
        wait_until(lambda: [(row["path"], row["workers"], row["concurrency"], row["waiting"])
                            for row in mesh.json(node, "handler", "load")["paths"]] ==
                   [("echo", 2, None, 0), ("jobs", 1, 1, 1)], f"{node.name} sums up both nodes")
        done = subprocess.run([release.programs / "weftctl", "-s", node.clients, "-o", "json",
                               "handler", "stats"], capture_output=True, text=True, check=True)
        paths = sorted(row["path"] for row in json.loads(done.stdout)["handlers"])
        check(paths == ["chat", "echo", "echo", "jobs"], f"only handlers are listed: {paths}")


run_with_releases([load_is_summed_in_a_mixed_cluster])
