"""`weftctl cluster plan` leads through a resize, and out of the states that mistakes leave."""

import asyncio
import os
import pathlib
import re
import signal

from _mesh import SOURCE, Mesh, check, run_tests, wait_until
from _resizing import MAJORITY, Operator, follow_under_load


def three_to_five_and_back(mesh: Mesh) -> None:
    operator = Operator(mesh, 3, 2, *MAJORITY)
    steps = asyncio.run(follow_under_load(operator, 5, 3))
    mesh.ctl(operator.nodes[0], "-t", "30s", "cluster", "backup", f"{mesh.folder}/backup")
    manual = pathlib.Path(SOURCE, "docs/operations/scaling.md").read_text().replace("*", "")
    rows = ["| {action} | {nodes} | {min_members} | {expect} | {tolerated_failures} |"
            .format(**step) for step in steps if step["action"] != "verify"]
    check(rows == re.findall(r"\| (?:set|start|stop) \|.*", manual.lower()),
          f"the manual shows these steps: {rows}")


def mistakes_and_missing_nodes(mesh: Mesh) -> None:
    operator = Operator(mesh, 4, 2, *MAJORITY)
    node = operator.nodes[-1]

    def text(*words: str, code: int = 0) -> str:
        out, err = mesh.ctl(node, "-t", "30s", "cluster", "plan", *words, code=code)
        return " ".join((out + err).split())

    for words in ((), ("--nodes", "0"), ("--nodes", "301"), ("--nodes", "five")):
        check("--nodes" in text(*words, code=2), f"{words} is a usage error")
    check("at most 7" in text("--nodes", "8", code=1), "majority sessions limit the size")
    check("at least 3" in text("--nodes", "2", code=1), "a majority needs three nodes")
    check("2 is no majority of 4" in text("--nodes", "4", "-o", "csv"), "the danger is named")
    check(text("--nodes", "3").count("NO FAILURE IS TOLERATED") == 1, "the weak step is marked")

    repair = operator.plan(4)["steps"][0]
    operator.set(repair, operator.nodes[1:])
    check("2 to 3 (nodes differ)" in text("--nodes", "4"), "a forgotten node shows")
    check(operator.plan(4)["steps"][0] == repair, "its step remains")
    operator.follow(4)

    operator.nodes[0].signal(signal.SIGSTOP)
    os.waitpid(operator.nodes[0].pid, os.WUNTRACED)
    operator.plan(3, code=4)
    operator.nodes.kill_and_remove(operator.nodes[0])
    wait_until(lambda: all(mesh.members(each)["n0"] == "dead" for each in operator.nodes),
               "n0 is declared dead")
    plan = operator.plan(3, code=4)
    check(plan["missing"] == ["n0"] and [step["action"] for step in plan["steps"]] == ["recover"],
          f"the quorum stays while n0 may be running: {plan}")
    mesh.ctl(node, "-t", "30s", "node", "remove", "n0")
    check(operator.plan(3)["steps"][0]["min_members"] == 2, "it falls after the removal")
    check(operator.plan(4)["steps"][0]["action"] == "start", "a replacement can start at once")


def without_a_majority(mesh: Mesh) -> None:
    operator = Operator(mesh, 1, 1)
    names = operator.nodes.create(6)
    operator.nodes.broadcast(b"before")
    steps = operator.follow(4) + operator.follow(1)
    check([step["count"] for step in steps if step["count"]] == [3, 2, 1], f"{steps}")
    check(all(step["min_members"] == 1 for step in steps), "no quorum is introduced")
    operator.nodes.verify(names, [b"before"])


def a_flag_overrides_the_file(mesh: Mesh) -> None:
    mesh.wait_ready(node := mesh.start("a", "--expect", "1"))
    plan = mesh.json(node, "cluster", "plan", "--nodes", "3")
    check("on a, and overrides the file" in plan["notes"][0], f"the node is named: {plan}")
    check(plan["steps"][0]["action"] == "start", "expect stays low without files")


run_tests([three_to_five_and_back, mistakes_and_missing_nodes, without_a_majority,
           a_flag_overrides_the_file])
