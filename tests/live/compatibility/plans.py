"""`weftctl cluster plan` reads the nodes of earlier releases."""

from typing import Any

from _mesh import Mesh, check
from _releases import run_with_releases, start_mesh


def plans_for_a_mixed_cluster(mesh: Mesh, release: Any) -> None:
    for node in start_mesh(mesh, release, ("old", "new"), "--expect", "2"):
        if not release.is_at_least("0.2.0"):
            error = mesh.ctl(node, "-t", "30s", "cluster", "plan", "--nodes", "1", code=1)[1]
            check("upgrade them first" in error, f"the remedy is named: {error}")
            continue
        plan = mesh.json(node, "-t", "30s", "cluster", "plan", "--nodes", "1")
        check([step["action"] for step in plan["steps"]] == ["stop", "set", "verify"], f"{plan}")
        check(any("Older than 0.6.0: a." in note for note in plan["notes"]) !=
              release.is_at_least("0.6.0"), f"only an older node is named: {plan}")


run_with_releases([plans_for_a_mixed_cluster])
