"""An Idempotency-Key of set, append and publish holds on all nodes, for one principal."""

import json
import os
import signal

from _http import ALLOW, OPEN, Api, meanwhile, two
from _mesh import check, outlast_cold_start, run_tests, wait_until
from _web import ask, start

ADA, ADA_RENEWED, BOB = "weft_ada_1", "weft_ada_2", "weft_bob_1"


def write(node, token, key, call="publish", source="127.0.0.1", **fields):
    body = json.dumps({"path": "chat/7", "value": key, **fields})
    return Api(node, token, source=source).send(call, body, **{"Idempotency-Key": key})


def keep(*nodes):
    Api(nodes[0], ADA).ok("keep", selector="chat/**", last=100)
    for node in nodes:
        wait_until(lambda node=node: Api(node, ADA).ok("rules")["rules"], "the rule has arrived")


def check_history(node, path, *values):
    """A last message makes sure that the node has all earlier ones."""
    call = Api(node, ADA)
    call.ok("publish", path=path, value="end")
    got = [update["value"] for update in call.ok("history", path=path)["updates"]]
    check(got == [*values, "end"], f"the history of {path} is {values}, not {got}")


def a_key_holds_on_all_nodes_and_across_a_rolling_restart(mesh):
    a, b = two(mesh, *ALLOW)
    keep(a, b)
    results = [meanwhile(lambda node=node: write(node, ADA, "once")) for node in (a, b)]
    first, second = (result() for result in results)
    check(first[0] == 200 and first == second, f"both nodes answer alike: {first} {second}")
    check(write(a, ADA_RENEWED, "once") == first, "so does one with a renewed token")
    status, answer = write(b, ADA_RENEWED, "once", value="other")
    check((status, answer["error"]["code"]) == (400, "INVALID_ARGUMENT"), f"other fields: {answer}")
    check(write(a, BOB, "once") != first, "another principal has its own keys")
    for node in (a, b):
        check(write(node, ADA, "once", "append", path="text")[0] == 200, "so has another call")
    check(Api(b, ADA).ok("fetch", selector="text")["topics"][0]["value"] == "once", "one append")
    for name in "cd":
        a.signal(signal.SIGTERM)
        a.wait_exit()
        a, b = b, start(mesh, name, *OPEN, *ALLOW, seeds=[b])
        mesh.wait_agreed(a, b)
    check(write(b, ADA, "once") == first, "nodes that joined later know the key")
    check_history(b, "chat/7", "once", "once")


def a_key_holds_across_a_restart_from_the_file(mesh):
    file = "--set", f"topics.file={os.path.join(mesh.folder, 'keys.topics')}"
    answers = []
    for name in "abc":
        node = start(mesh, name, *OPEN, *ALLOW, *file)
        mesh.wait_ready(node)
        answers.append(write(node, ADA, "once", "append", path="text"))
        value = Api(node, ADA).ok("fetch", selector="text")["topics"][0]["value"]
        check(answers[0][0] == 200 and answers[-1] == answers[0] and value == "once",
              f"one append, and its first response: {value} {answers}")
        node.signal(signal.SIGTERM)
        node.wait_exit()


def a_refused_write_can_be_repeated(mesh):
    a, b = two(mesh, *ALLOW)
    Api(a, ADA).ok("set", path="lock", value="bob")
    check(write(a, ADA, "k", "set", path="lock", ifAbsent=True)[0] == 409, "the topic exists")
    Api(b, ADA).ok("remove", selector="lock")
    first = write(b, ADA, "k", "set", path="lock", ifAbsent=True)
    check(first[0] == 200, f"the refusal is not remembered: {first}")
    check(write(a, ADA, "k", "set", path="lock", ifAbsent=True) == first, "the success is")


def guests_have_keys_per_address(mesh):
    a = start(mesh, "a", *OPEN)
    b = start(mesh, "b", *OPEN, seeds=[a])
    mesh.wait_agreed(a, b)
    first = write(a, None, "k")
    check(first[0] == 200 and write(a, None, "k") == first, "one address gets one answer")
    check(write(b, None, "k") == first, "also at another node")
    check(write(a, None, "k", source="127.0.0.2") != first, "another address is another caller")


def a_keyed_write_survives_the_loss_of_its_sequencer(mesh):
    a, b = two(mesh, *ALLOW)
    keep(a, b)
    paths = [f"chat/{i}" for i in range(16)]  # b orders some of them
    outlast_cold_start()
    b.signal(signal.SIGSTOP)
    results = [meanwhile(lambda path=path: write(a, ADA, path, path=path)) for path in paths]
    wait_until(lambda: mesh.members(a)["b"] != "alive", "a suspects b")
    b.kill()
    answers = [result() for result in results]
    check(all(status == 200 for status, _ in answers), f"no write fails: {answers}")
    for path in paths:
        check_history(a, path, path)


def a_node_that_is_cut_off_does_not_retry_alone(mesh):
    a, b = two(mesh, *ALLOW)
    c = start(mesh, "c", *OPEN, *ALLOW, seeds=[a])
    mesh.wait_agreed(a, b, c)
    keep(a, b, c)
    outlast_cold_start()
    wait_until(lambda: 'weft_members{state="alive"} 3' in ask(a, "/metrics")[1], "a reports all")
    paths = [f"chat/{i}" for i in range(32)]  # b and c order some of them
    for node in (b, c):
        node.signal(signal.SIGSTOP)
    results = [meanwhile(lambda path=path: write(a, ADA, path, path=path)) for path in paths]
    mesh.wait_members(a, {"a": "alive", "b": "dead", "c": "dead"})
    failed = [path for path, result in zip(paths, results) if result()[0] != 200]
    check(failed, "the writes that b and c order fail")
    for path in failed:
        check(write(a, ADA, path, path=path)[0] == 200, "a caller that still reaches a can retry")
        check_history(a, path, path)
    b.kill()
    c.kill()


def readiness_needs_min_members(mesh):
    words = [*OPEN, "--set", "writes.min_members=2"]
    a, b = two(mesh, *words)
    wait_until(lambda: ask(a, "/readyz")[0] == 200, "two members are enough")
    b.kill()
    wait_until(lambda: ask(a, "/readyz")[0] == 503, "one is not")
    check("writes.min_members" in ask(a, "/readyz")[1], "the answer names the setting")
    start(mesh, "c", *words, seeds=[a])
    wait_until(lambda: ask(a, "/readyz")[0] == 200, "the node is ready again")


if __name__ == "__main__":
    run_tests([a_key_holds_on_all_nodes_and_across_a_rolling_restart,
               a_key_holds_across_a_restart_from_the_file,
               a_refused_write_can_be_repeated,
               guests_have_keys_per_address,
               a_keyed_write_survives_the_loss_of_its_sequencer,
               a_node_that_is_cut_off_does_not_retry_alone,
               readiness_needs_min_members])
