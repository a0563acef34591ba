"""run.py - carries out steps.json on three real nodes, through a runner for one client. README.md
says how to write one.

    run.py COMMAND [WORD..]      for example: run.py python3 tests/conformance/runner.py"""

import json
import os
import subprocess
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "live", "helpers"))
from _mesh import LIMIT_S, Failed, check, run_tests, wait_until  # noqa: E402

RUNNER, sys.argv[1:] = sys.argv[1:], []
HAS_EXCEPTIONS = any(word.endswith((".py", ".mjs")) for word in RUNNER)
OWN = ("about", "expect", "retry", "needs_exceptions")  # what a runner need not know of a step


class Runner:
    """A program that carries out one step a line."""

    def __init__(self, mesh):
        log = open(os.path.join(mesh.folder, "runner.log"), "w+", encoding="utf-8")
        self.log = log
        self.process = subprocess.Popen(RUNNER, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=log, text=True)

    def ask(self, step):
        """Has a step carried out, and returns what the client answered."""
        self.process.stdin.write(json.dumps(step) + "\n")
        self.process.stdin.flush()
        line = self.process.stdout.readline()
        if not line:
            self.log.seek(0)
            raise Failed(f"the runner ended with {self.process.wait()}: {self.log.read()[-3000:]}")
        return json.loads(line)

    def end(self):
        """Ends the runner, which has nothing more to read."""
        self.process.stdin.close()
        try:
            self.process.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise Failed("the runner did not end with its input") from None
        self.log.seek(0)
        check(self.process.returncode == 0, f"the runner ends well: {self.log.read()[-3000:]}")


class Operator:
    """Carries out the step `workers` in place of a runner."""

    def __init__(self, mesh, nodes):
        self.mesh, self.nodes = mesh, nodes

    def ask(self, step):
        rows = self.mesh.json(self.nodes[step["node"]], "handler", "ls")["handlers"]
        return {"workers": [row for row in rows if row["path"] == step["path"]]}


def named(value, names):
    """The value with the ids of sessions for their names, such as $ada."""
    if isinstance(value, dict):
        return {key: named(each, names) for key, each in value.items()}
    if isinstance(value, list):
        return [named(each, names) for each in value]
    return names.get(value, value) if isinstance(value, str) else value


def ordered(rows):
    """Rows by what they are about. Updates of one topic keep their order; others have none."""
    return sorted(rows, key=lambda row: str(row.get("path", "")) or
                  json.dumps(row, sort_keys=True)) if all(isinstance(row, dict) for row in rows) \
        else rows


def same(expected, answer):
    """Whether the pieces of a stream are those expected, in their order."""
    return len(expected) == len(answer) and all(map(fits, expected, answer))


def fits(expected, answer):
    """Whether an answer has all that is expected. A list of texts means any of them."""
    if isinstance(expected, dict):
        return isinstance(answer, dict) and ("error" in expected or "error" not in answer) and \
            all(key in answer and (same if key == "pieces" else fits)(value, answer[key])
                for key, value in expected.items())
    if isinstance(expected, list) and isinstance(answer, list):
        return len(expected) == len(answer) and \
            all(map(fits, ordered(expected), ordered(answer)))
    if isinstance(expected, list):
        return answer in expected
    if isinstance(expected, str) and expected.endswith(".."):
        return isinstance(answer, str) and answer.startswith(expected[:-2])
    return type(expected) is type(answer) and expected == answer


def carry_out(runner, step, names):
    """Has a step carried out, again and again if others must hear of something first."""
    words = named({key: value for key, value in step.items() if key not in OWN}, names)
    expected = named(step["expect"], names)
    end = time.monotonic() + LIMIT_S
    while True:
        answer = runner.ask(words)
        if fits(expected, answer):
            return answer
        check(step.get("retry") and time.monotonic() < end,
              f"{json.dumps(words, ensure_ascii=False)}\n expected {json.dumps(expected)}\n"
              f" answered {json.dumps(answer)}")
        time.sleep(0.05)


def all_steps_have_their_results(mesh):
    web = ("--web", "--set", "web.port=0")
    nodes = {node.node_name: node for node in mesh.trio(*web)}
    with open(os.path.join(HERE, "steps.json"), encoding="utf-8") as file:
        steps = json.load(file)
    webs = {name: node.wait_log(r" listening .*web=(\S+)").group(1)
            for name, node in nodes.items()}
    runner, names = Runner(mesh), {}
    try:
        for step in steps:
            if step.get("needs_exceptions") and not HAS_EXCEPTIONS:
                continue
            if "about" in step:
                print(" ", step["about"], flush=True)
            if step["do"] == "kill":  # what had no copy yet would be lost
                node = nodes[step["node"]]
                wait_until(lambda: not any(map(mesh.counters(node).get,
                                               ("copies_due", "sessions_unreplicated"))),
                           "all has its copy")
                node.kill()
                continue
            if step["do"] == "workers":
                carry_out(Operator(mesh, nodes), step, names)
                continue
            if step["do"] == "open":
                node = nodes[step["node"]]
                others = [address for name, address in webs.items() if name != step["node"]]
                step = {**step, "address": node.clients, "web": webs[step["node"]],
                        "other_webs": others}
            answer = carry_out(runner, step, names)
            if step["do"] == "open":
                names["$" + step["client"]] = answer["session"]
        print(f"  {len(steps)} steps")
    except Failed:
        runner.process.kill()
        raise
    runner.end()


if __name__ == "__main__":
    if not RUNNER:
        sys.exit(__doc__)
    run_tests([all_steps_have_their_results])
