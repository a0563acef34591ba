"""Messages of topics, as programs with libweft see them: here weftctl, which is one."""

import json
import signal

from _mesh import check, run_tests, wait_until


def publish(mesh, node, *values):
    for value in values:
        mesh.ctl(node, "topic", "publish", "chat/7", str(value))


def told(stream):
    """What a stream has printed: values as text, and how many are missed."""
    return [line["missed"] if line["event"] == "missed" else line["value"]
            for line in map(json.loads, stream.out().splitlines())]


def wait_told(stream, expected):
    wait_until(lambda: told(stream) == expected or len(told(stream)) > len(expected),
               f"{expected} comes, not {told(stream)}")
    check(told(stream) == expected, f"{expected} comes, not {told(stream)}")


def rules_say_what_stays(mesh):
    a, b, _ = mesh.trio()
    publish(mesh, a, "lost")
    check(mesh.json(b, "topic", "history", "chat/7", code=3)["messages"] == [], "none stays")
    mesh.ctl(a, "topic", "keep", "chat/**", "--last", "3", "--authors")
    wait_until(lambda: mesh.json(b, "topic", "rules")["rules"] == [
        {"selector": "chat/**", "last": 3, "age_ms": None, "authors": True}], "b has the rule")
    publish(mesh, b, 1, 2, 3, 4)
    wait_until(lambda: [m["value"] for m in mesh.json(a, "topic", "history", "chat/7")["messages"]]
               == ["2", "3", "4"], "three stay")
    last = mesh.json(a, "topic", "history", "chat/7", "--limit", "1")["messages"][0]
    check(last["number"] == 5 and last["session"] is not None, f"with an author: {last}")
    before = mesh.json(a, "topic", "history", "chat/7", "--before", last["version"])
    check([m["value"] for m in before["messages"]] == ["2", "3"], "the page before")
    stream = mesh.ctl_stream(a, "topic", "sub", "chat/7", "--last", "2")
    wait_told(stream, ["3", "4"])
    publish(mesh, b, 5)
    wait_told(stream, ["3", "4", "5"])
    mesh.ctl(b, "topic", "unkeep", "chat/**")
    wait_until(lambda: mesh.json(a, "topic", "rules")["rules"] == [], "a has no rule")


def a_path_has_a_value_or_messages(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl(a, "topic", "set", "price", "1")
    _, why = mesh.ctl(a, "topic", "publish", "price", "2", code=1)
    check("TOPIC_EXISTS_MISMATCH" in why and "set" in why, f"the right call is named: {why}")
    publish(mesh, a, 1)
    _, why = mesh.ctl(a, "topic", "set", "chat/7", "2", code=1)
    check("TOPIC_EXISTS_MISMATCH" in why and "publish" in why, f"the right call is named: {why}")


def a_lost_node_costs_no_message(mesh):
    a, b, _ = mesh.trio()
    mesh.ctl(a, "topic", "keep", "chat/**", "--last", "10")
    stream = mesh.ctl_stream(a, "topic", "sub", "chat/+", "--last", "0")
    publish(mesh, b, 1, 2)
    wait_told(stream, ["1", "2"])
    stream.signal(signal.SIGSTOP)
    a.kill()
    publish(mesh, b, *range(3, 9))
    stream.signal(signal.SIGCONT)
    wait_told(stream, [str(n) for n in range(1, 9)])
    publish(mesh, b, 9)
    wait_told(stream, [str(n) for n in range(1, 10)])


def what_was_not_kept_is_missed(mesh):
    a, b, _ = mesh.trio()
    stream = mesh.ctl_stream(a, "topic", "sub", "chat/+", "--last", "0")
    publish(mesh, b, 1)
    wait_told(stream, ["1"])
    stream.signal(signal.SIGSTOP)
    a.kill()
    publish(mesh, b, 2, 3)
    stream.signal(signal.SIGCONT)
    wait_told(stream, ["1", 2])
    publish(mesh, b, 4)
    wait_told(stream, ["1", 2, "4"])


def a_node_that_drains_costs_no_message(mesh):
    words = ["--set", "drain.limit=30s"]
    a = mesh.start("a", *words)
    b = mesh.start("b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    stream = mesh.ctl_stream(a, "topic", "sub", "chat/+", "--last", "0")
    publish(mesh, b, 1, 2)
    a.signal(signal.SIGTERM)
    publish(mesh, b, *range(3, 20))
    check(a.wait_exit() == 0, "it ends well")
    publish(mesh, b, 20)
    wait_told(stream, [str(n) for n in range(1, 21)])


if __name__ == "__main__":
    run_tests([rules_say_what_stays, a_path_has_a_value_or_messages, a_lost_node_costs_no_message,
               what_was_not_kept_is_missed, a_node_that_drains_costs_no_message])
