"""`weftctl cluster plan` reads the nodes of the latest release."""

from typing import Any

from _mesh import Mesh, check
from _releases import run_with_release, start_mesh


def plans_for_a_mixed_cluster(mesh: Mesh, release: Any) -> None:
    for node in start_mesh(mesh, release, ("old", "new"), "--expect", "2"):
        plan = mesh.json(node, "-t", "30s", "cluster", "plan", "--nodes", "1")
        check([step["action"] for step in plan["steps"]] == ["stop", "set", "verify"], f"{plan}")


run_with_release([plans_for_a_mixed_cluster])
