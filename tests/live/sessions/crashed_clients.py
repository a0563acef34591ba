"""A client that is killed keeps nothing: its requests and logins go to other handlers or end, and
what it published goes on with the program that publishes it next."""

import json
import os
import signal
import sys

from _mesh import BIN, SOURCE, check, run_tests, wait_until

sys.path.insert(0, os.path.join(SOURCE, "examples"))
import client as wire  # noqa: E402

OPTION = 10  # remove_with_session of SET


def write(mesh, name, content):
    path = os.path.join(mesh.folder, name)
    with open(path, "w") as file:
        json.dump(content, file)
    return path


def handlers(mesh, node, count, state="active"):
    """Waits until the node knows so many handlers in that state."""
    wait_until(lambda: sum(h["state"] == state for h in
                           mesh.json(node, "handler", "ls")["handlers"]) == count,
               f"{node.name} knows {count} handlers that are {state}")


def counted(mesh, node, name, amount=1):
    wait_until(lambda: mesh.counters(node)[name] >= amount, f"{node.name} counts {name}")


def publish(server, path):
    """Sets a topic that goes with the session, says so, and goes on until it is killed."""
    client = wire.Client(server)
    kind, fields, _ = client.call(wire.SET, {1: path, 2: wire.STRING, OPTION: 1}, b"here")
    print("code", wire.number(fields, 1) if kind == wire.TOPIC else kind, flush=True)
    while True:
        client.progress(10)


def publisher(mesh, node, path):
    """A process of its own; it has set the topic when this returns."""
    process = mesh.run("publisher", [sys.executable, os.path.abspath(__file__), "--publish",
                                     node.clients, path])
    wait_until(lambda: "\n" in process.out(), "it has set its topic")
    check(process.out() == "code 0\n", f"OK: {process.out()}")
    return process


def a_topic_stays_with_the_program_that_set_it_last(mesh):
    """The program crashes and comes back on another node, before its first session is over."""
    nodes = mesh.trio("--set", "sessions.reconnect=4s")
    paths = [f"presence/{number}" for number in range(6)]  # each node sequences some, most likely
    first = [publisher(mesh, nodes[0], path) for path in paths]
    for process in first:
        process.kill()
    second = [publisher(mesh, nodes[1], path) for path in paths[1:]]
    counted(mesh, nodes[0], "sessions_lost", len(first))  # from now on their topics may go

    def left(node):
        listed = mesh.json(node, "topic", "ls", "presence/**", code=None)  # 3: there is none
        return [topic["path"] for topic in listed["topics"]]

    for node in nodes:  # the first one shows that the old sessions' topics have gone
        wait_until(lambda node=node: paths[0] not in left(node), "what nobody set anew is gone")
        check(left(node) == paths[1:], f"the others are there: {left(node)}")
    for process in second:
        process.kill()
    for node in nodes:
        wait_until(lambda node=node: not left(node), "they go with the second session")


def ask(mesh, node, *words):
    return mesh.run("caller", [os.path.join(BIN, "weftctl"), "-s", node.clients, "-t", "25s",
                               "-o", "json", "req", *words])


def outcome(caller):
    caller.wait_exit()
    return json.loads(caller.out())


def holding(mesh, node, *words):
    """A handler that takes requests and does not answer."""
    handler = mesh.ctl_stream(node, "reply", *words, "from the first")
    handler.signal(signal.SIGSTOP)
    return handler


def an_idempotent_request_leaves_a_killed_handler(mesh):
    """Callers on the handler's node, and on another."""
    a, b, c = mesh.trio()
    first = holding(mesh, a, "work")
    handlers(mesh, b, 1)
    callers = [ask(mesh, node, "--idempotent", "work") for node in (a, b)]
    counted(mesh, a, "requests_handed_over", 2)
    mesh.ctl_stream(c, "reply", "work", "from the second")
    for node in (a, b):
        handlers(mesh, node, 2)
    first.kill()
    for caller in callers:
        said = outcome(caller)
        check(said.get("value") == "from the second", f"the other one answers: {said}")


def any_other_request_ends_when_its_handler_does_not_come_back(mesh):
    a, b, c = mesh.trio()
    first = holding(mesh, a, "work")
    handlers(mesh, b, 1)
    callers = [ask(mesh, node, "work") for node in (a, b)]
    callers.append(ask(mesh, b, "--idempotent", "work"))
    counted(mesh, a, "requests_handed_over", 3)
    first.kill()
    for caller in callers:
        said = outcome(caller)
        check(said["outcome"] == "HANDLER_LOST", f"it was lost: {said}")
    counters = mesh.counters(c)
    check(counters["requests_handed_over"] == 0, "and nobody else was asked")


def a_login_is_decided_by_the_handler_that_is_left(mesh):
    """On the node of the first one, and on another."""
    path = write(mesh, "chain.json", {
        "auth": {"chain": ["anonymous", "handler:corporate"], "step_timeout": "20s"},
        "permissions": {"*": ["*"]}})
    a, b, c = mesh.trio("-c", path)
    first = mesh.ctl_stream(a, "handler", "auth", "corporate", "--deny")
    first.signal(signal.SIGSTOP)
    handlers(mesh, b, 1)
    password = write(mesh, "password", "any")
    visitors = [mesh.run("visitor", [os.path.join(BIN, "weftctl"), "-s", node.clients, "-t", "25s",
                                     "--user", "ada", "--password-file", password, "node", "ls"])
                for node in (a, b)]
    counted(mesh, a, "authenticators_asked", 2)
    mesh.ctl_stream(c, "handler", "auth", "corporate", "--allow")
    for node in (a, b):
        handlers(mesh, node, 2)
    first.kill()
    for visitor in visitors:
        check(visitor.wait_exit() == 0, f"the second one lets her in: {visitor.log()}")


def a_handler_hears_only_of_topics_that_the_subscriber_may_read(mesh):
    path = write(mesh, "rights.json", {"permissions": {"*": [
        "read_topic:public/**", "read_topic:desk/+/open", "register_handler", "view_mesh"]}})
    a, b, _ = mesh.trio("-c", path)
    handler = mesh.ctl_stream(b, "handler", "missing", "desk")
    public = mesh.ctl_stream(b, "handler", "missing", "public")
    handlers(mesh, a, 2)
    for selector in ("desk/eu/secret/**", "desk/+/closed", "desk/eu/+", "public/x"):
        mesh.ctl_stream(a, "topic", "sub", selector)
    wait_until(public.out, "who may read is heard of")
    wait_until(lambda: "desk/eu/+" in handler.out(), "the last one at desk is told")
    told = [json.loads(line)["selector"] for line in handler.out().splitlines()]
    check(told == ["desk/eu/+"], f"only what may mean something readable: {told}")


if sys.argv[1:2] == ["--publish"]:
    publish(*sys.argv[2:])
run_tests([a_topic_stays_with_the_program_that_set_it_last,
           an_idempotent_request_leaves_a_killed_handler,
           any_other_request_ends_when_its_handler_does_not_come_back,
           a_login_is_decided_by_the_handler_that_is_left,
           a_handler_hears_only_of_topics_that_the_subscriber_may_read])
