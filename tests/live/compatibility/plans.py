"""`weftctl cluster plan` reads the nodes of earlier releases."""

from typing import Any

from _mesh import Mesh, check
from _releases import for_releases, run_with_releases, start_mesh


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


@for_releases(since="0.7.0", before="0.8.0")
def an_older_node_keeps_its_own_expect(mesh: Mesh, release: Any) -> None:
    def files(name: str) -> tuple[str, ...]:
        return ("--set", f"shared.file={mesh.folder}/{name}.shared",
                "--set", f"topics.file={mesh.folder}/{name}.topics")

    old = mesh.start("a", *files("a"), programs=release.programs)
    mesh.wait_agreed(new := mesh.start("b", *files("b"), seeds=[old]), old)
    step = mesh.json(new, "-t", "30s", "cluster", "plan", "--nodes", "2")["steps"][0]
    check(step["action"] == "set" and "command" not in step, f"the files must be edited: {step}")
    error = mesh.ctl(old, "-t", "30s", "cluster", "expect", "2", code=4)[1]
    check("a keeps expect 1: it runs a release before" in error and "b keeps" not in error, error)


run_with_releases([plans_for_a_mixed_cluster, an_older_node_keeps_its_own_expect])
