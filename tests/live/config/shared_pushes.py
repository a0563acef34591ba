"""Pushes that meet other pushes, faults in the text, and the end of the node that was asked."""

import os
import signal

import _shared as shared
from _mesh import BIN, check, run_tests, wait_until


def write(mesh, name, text):
    path = os.path.join(mesh.folder, name)
    with open(path, "w") as file:
        file.write(text)
    return path


def who_comes_second_is_told_who_was_first(mesh):
    a = shared.start(mesh, "a")
    mesh.wait_ready(a)
    new = write(mesh, "new", shared.pull(mesh, a) + "role * send_to_handler:x\n")
    mesh.ctl(a, "config", "push", "-m", "first", new)
    _, error = mesh.ctl(a, "config", "push", new, code=1)
    check("UNSATISFIED_CONSTRAINT" in error, f"version 0, but there is one: {error}")
    old = write(mesh, "old", shared.pull(mesh, a))
    shared.put(mesh, a, "role * send_to_handler:y")
    before = shared.pull(mesh, a)
    _, error = mesh.ctl(a, "config", "push", old, code=1)
    check("UNSATISFIED_CONSTRAINT" in error and "at a on 20" in error, f"node and time: {error}")
    check(shared.pull(mesh, a) == before, "nothing has changed")


def faults_are_named_with_their_line(mesh):
    a = shared.start(mesh, "a")
    mesh.wait_ready(a)
    good = "# of the desk\nrole * send_to_handler:x\n"
    shared.push(mesh, a, good)
    for line in ("usr ada", "role * view_mesh", "role desk fly", "user ada =", "user ada abc",
                 "key abc ana"):
        said = shared.push(mesh, a, good + line + "\n", code=1)
        check("INVALID_ARGUMENT" in said and "pushed:3:" in said, f"{line}: {said}")
    check(shared.may_send(mesh, a, "x"), "the old rights hold")


def the_same_text_on_both_sides_is_no_conflict(mesh):
    a, b = (shared.start(mesh, name) for name in "ab")
    mesh.wait_ready(a, b)
    for node in (a, b):
        shared.push(mesh, node, "role * send_to_handler:x\n")
    check(shared.version(mesh, a) == shared.version(mesh, b), "both have the same version")
    b.kill()
    b = shared.start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)
    shared.push(mesh, a, "role * send_to_handler:y\n")
    check("shared-conflict" not in a.log() + b.log(), "nothing to decide")


def a_push_whose_node_ends_says_that_nobody_knows(mesh):
    """The push waits for b, which stands still. a has it on its disk."""
    a = shared.start(mesh, "a")
    b = shared.start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)
    text = write(mesh, "text", "role * send_to_handler:x\n")
    b.signal(signal.SIGSTOP)
    tool = mesh.run("push", [os.path.join(BIN, "weftctl"), "-s", a.clients, "-t", "5s", "config",
                             "push", "--force", text])
    wait_until(lambda: os.path.exists(shared.stored(mesh, "a")), "the disk has it")
    a.kill()
    check(tool.wait_exit() == 1 and "OUTCOME_UNKNOWN" in tool.log(), tool.log() + tool.out())
    b.signal(signal.SIGCONT)
    a = shared.start(mesh, "a")
    mesh.wait_ready(a)
    check("+role * send_to_handler:x" in mesh.ctl(a, "config", "log")[0], "the log tells")


run_tests([who_comes_second_is_told_who_was_first, faults_are_named_with_their_line,
           the_same_text_on_both_sides_is_no_conflict,
           a_push_whose_node_ends_says_that_nobody_knows])
