"""`weftctl req` and `weftctl reply` with affinity keys, headers and a concurrency."""

import json
import os
import signal
from typing import Any

from _mesh import BIN, LIMIT_S, Mesh, check, run_tests, wait_until


def start_node(mesh: Mesh) -> Any:
    node = mesh.start("a")
    mesh.wait_ready(node)
    return node


def lines(process: Any) -> list[Any]:
    return [json.loads(line) for line in process.out().splitlines()]


def start_request(mesh: Mesh, node: Any, *words: str) -> Any:
    return mesh.run("req", [os.path.join(BIN, "weftctl"), "-s", node.clients, "-t", f"{LIMIT_S}s",
                            "req", *words])


def gated_command(mesh: Mesh) -> str:
    """A command that creates INPUT.started, waits for the file INPUT, and prints INPUT."""
    return (f"cd '{mesh.folder}'; name=$(cat); : >$name.started; "
            "until [ -e $name ]; do sleep 0.02; done; echo $name")


def has_started(mesh: Mesh, name: str) -> bool:
    return os.path.exists(os.path.join(mesh.folder, f"{name}.started"))


def open_gate(mesh: Mesh, name: str) -> None:
    with open(os.path.join(mesh.folder, name), "w", encoding="utf-8"):
        pass


def keys_and_headers_reach_the_command_and_the_caller(mesh: Mesh) -> None:
    node = start_node(mesh)
    worker = mesh.ctl_stream(node, "reply", "cart", "-H", "cache=miss", "--command",
                             'echo "$WEFT_AFFINITY $WEFT_HEADERS"')
    answer = mesh.json(node, "req", "cart", "--affinity", "ada", "-H", "a=1", "--header", "a=b=c")
    check(answer["value"] == 'ada [["a","1"],["a","b=c"]]' and
          answer["headers"] == [["cache", "miss"]], f"both directions: {answer}")
    check(mesh.ctl(node, "req", "cart")[0] == " []\n", "nothing is left of the last request")
    wait_until(lambda: worker.out().count("\n") == 2, "both are printed")
    keyed, plain = lines(worker)
    check(keyed["affinity"] == "ada" and keyed["headers"] == [["a", "1"], ["a", "b=c"]],
          f"the line has them: {keyed}")
    check(list(plain) == ["path", "sender", "outcome"], f"other lines are unchanged: {plain}")
    mesh.ctl_stream(node, "reply", "plain", "x")
    check("headers" not in mesh.json(node, "req", "plain"), "and so are other responses")


def direct_requests_and_parts_have_headers(mesh: Mesh) -> None:
    node = start_node(mesh)
    worker = mesh.ctl_stream(node, "--prop", "tier=gold", "reply", "chat", "--direct", "--echo",
                             "-H", "seen=yes")
    answer = mesh.json(node, "req", "--to", worker.session, "chat", "-H", "n=1")
    out, _ = mesh.ctl(node, "-o", "jsonl", "req", "-f", "tier is 'gold'", "chat", "-H", "n=2")
    part = json.loads(out.splitlines()[0])
    check(answer["headers"] == part["headers"] == [["seen", "yes"]], f"{answer} {part}")
    wait_until(lambda: worker.out().count("\n") == 2, "both are printed")
    check([line["headers"] for line in lines(worker)] == [[["n", "1"]], [["n", "2"]]], worker.out())


def a_sticky_handler_sees_the_caller_as_the_key(mesh: Mesh) -> None:
    node = start_node(mesh)
    mesh.ctl_stream(node, "reply", "cart", "--sticky", "--command",
                    'echo "$WEFT_AFFINITY $WEFT_SENDER"')
    key, sender = mesh.ctl(node, "req", "cart")[0].split()
    check(key == sender, f"the default key is the session: {key}, {sender}")


def a_command_that_timed_out_frees_its_place(mesh: Mesh) -> None:
    node = start_node(mesh)
    mesh.ctl_stream(node, "reply", "jobs", "--concurrency", "1", "--command", gated_command(mesh))
    late = mesh.json(node, "-t", "2s", "req", "jobs", "never", code=1)
    check(late["outcome"] == "TIMEOUT", f"the caller gets no failure instead: {late}")
    open_gate(mesh, "next")
    check(mesh.ctl(node, "-t", "25s", "req", "jobs", "next")[0] == "next\n",
          "the place is free before the grace period ends")


def a_stopping_handler_serves_what_waits_in_the_library(mesh: Mesh) -> None:
    node = start_node(mesh)
    worker = mesh.ctl_stream(node, "reply", "jobs", "--direct", "--concurrency", "1", "--jobs", "1",
                             "--command", gated_command(mesh))
    callers = {"first": start_request(mesh, node, "--to", worker.session, "jobs", "first")}
    wait_until(lambda: has_started(mesh, "first"), "the first one runs")
    callers["second"] = start_request(mesh, node, "--to", worker.session, "jobs", "second")
    wait_until(lambda: [row["in_flight"] for row in mesh.json(node, "handler", "stats")["handlers"]]
               == [2], "the node has sent both")
    worker.signal(signal.SIGTERM)
    check(not has_started(mesh, "second"), "the second one waits")
    for name, caller in callers.items():
        open_gate(mesh, name)
        check(caller.wait_exit() == 0 and caller.out() == f"{name}\n", f"{name}: {caller.log()}")
    check(worker.wait_exit() == 0, f"then it exits: {worker.log()}")


if __name__ == "__main__":
    run_tests([
        keys_and_headers_reach_the_command_and_the_caller,
        direct_requests_and_parts_have_headers,
        a_sticky_handler_sees_the_caller_as_the_key,
        a_command_that_timed_out_frees_its_place,
        a_stopping_handler_serves_what_waits_in_the_library,
    ])
