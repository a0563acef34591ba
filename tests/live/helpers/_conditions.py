"""_conditions.py - observes a condition in `check cluster`, in the metrics and in the log."""

import json
import pathlib
import re
import signal
from typing import Any

from _mesh import LIMIT_S, Mesh, Node, check, wait_until
from _web import ask
from _elastic import Elastic


class Configured(Elastic):
    """Nodes with files, and with one configuration file that a test can change."""

    def __init__(self, mesh: Mesh, count: int, config: dict[str, object], *settings: str) -> None:
        self.path = pathlib.Path(mesh.folder, "weft.json")
        self.path.write_text(json.dumps(config))
        super().__init__(mesh, count, *settings, has_files=True)

    def start_node(self, index: int, *settings: str, **options: Any) -> Node:
        return super().start_node(index, *settings, words=("-c", str(self.path)), **options)

    def reload(self, config: dict[str, object]) -> None:
        self.path.write_text(json.dumps(config))
        for node in self:
            before = node.log().count(" reloaded ")
            node.signal(signal.SIGHUP)
            wait_until(lambda: node.log().count(" reloaded ") > before, f"{node.name} reloads")


def raised(node: Node) -> list[str]:
    return re.findall(r'^weft_condition{name="(.*)"} 1$', ask(node, "/metrics")[1], re.MULTILINE)


def run_check(cluster: Elastic, *words: str, wait_s: float = LIMIT_S,
              code: int | None = 0) -> tuple[str, str]:
    return cluster.mesh.ctl(cluster[0], "-t", f"{wait_s}s", "check", "cluster", "--nodes",
                            str(len(cluster)), *words, code=code)


def expect_strict_failure(cluster: Elastic, name: str) -> None:
    """A strict check always uses up its timeout, and a short one may end before it is answered."""
    def has_failed() -> bool:
        verdict, _ = run_check(cluster, "--strict", wait_s=1, code=None)
        check(not verdict.startswith("OK"), f"--strict does not pass with {name}")
        return verdict.startswith("WARNING") and verdict.endswith(f"; conditions: {name}\n")
    wait_until(has_failed, f"--strict names {name}")


def expect_raised(cluster: Elastic, name: str, detail: str, is_logged: bool = True) -> None:
    wait_until(lambda: raised(cluster[0]) == [name], f"only the gauge of {name} is 1")
    expect_strict_failure(cluster, name)
    wait_until(lambda: re.search(f"note: {name} .*{re.escape(detail)}", run_check(cluster)[1]),
               f"a plain check passes, and notes {detail!r}")
    if is_logged:
        cluster[0].wait_log(f" warn condition-raised name={name} why=.+ remedy=.+")


def expect_healthy(cluster: Elastic) -> None:
    run_check(cluster, "--strict")
    for node in cluster:
        wait_until(lambda: not raised(node), f"the gauges of {node.name} are 0")
        wait_until(lambda: node.log().count(" condition-raised ") ==
                   node.log().count(" condition-cleared "), f"{node.name} logs the end")


def strand_sessions(cluster: Elastic) -> list[str]:
    """Stops the last node without a drain. The cluster must have no replicas."""
    names = cluster.create(5, cluster[-1:])
    cluster.broadcast(b"kept")
    cluster.wait_agreed()
    cluster.stop_and_remove(cluster[-1])
    expect_strict_failure(cluster, "sessions-stranded")  # also while it is pending
    return names


STRANDING = "copies.number=0", "drain.limit=0"
