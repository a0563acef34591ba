"""A node warns before an inbox is full, and a reload changes the inbox limits of a role."""

import json
import os
import signal
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import _mqtt
from _mesh import Mesh, Node, check, run_tests, wait_until


def configure(mesh: Mesh, role: str, backend: dict[str, Any], **settings: Any) -> str:
    """Writes a configuration in which new sessions get that role, and returns its path."""
    path = os.path.join(mesh.folder, "inboxes.json")
    with open(path + ".new", "w") as file:
        json.dump({"auth.anonymous_roles": role, "sessions.inbox_messages": 4,
                   "sessions.inbox_overflow": "drop_oldest", "sessions.dormant_after": "1s",
                   "permissions": {"device": ["*"], "backend": ["*"]},
                   "limits": {"backend": {"dormant_after": "1d", **backend}}, **settings}, file)
    os.replace(path + ".new", path)
    return path


def reload(mesh: Mesh, node: Node, messages: int) -> None:
    before = node.log().count(" reloaded ")
    configure(mesh, "backend", {"inbox_messages": messages})
    node.signal(signal.SIGHUP)
    wait_until(lambda: node.log().count(" reloaded ") > before, "the node reloads")


def leave_subscriber(node: Node, name: str, topic: str) -> None:
    client = _mqtt.connect(node, name, persistent=True)
    client.subscribe(topic)
    client.disconnect()


def publish(node: Node, topic: str, numbers: range) -> None:
    sender = _mqtt.connect(node)
    sender.publish_many([(topic, b"%d" % i) for i in numbers])
    sender.disconnect()


def wait_gauges(node: Any, fullest: float, nearly_full: int, dormant: int) -> None:
    expected = {"weft_inbox_fullest_ratio": fullest, "weft_inboxes_nearly_full": nearly_full,
                "weft_inboxes_dormant": dormant}

    def read() -> dict[str, float]:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.web}/metrics") as page:
            rows = [line.rpartition(" ") for line in page.read().decode().splitlines()]
        return {name: float(value) for name, _, value in rows if name in expected}
    wait_until(lambda: read() == expected, f"the gauges are {expected}")


def a_stopped_backend_among_dormant_devices(mesh: Mesh) -> None:
    fleet = 1100  # more than one slice of a sweep
    words = ["-c", configure(mesh, "device", {}), *_mqtt.settings(
        f"topics.file={mesh.folder}/topics", "sessions.max=2000")]
    node = _mqtt.start(mesh, "a", *words)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda i: leave_subscriber(node, f"device{i}", "commands"), range(fleet)))
    publish(node, "commands", range(4))
    wait_gauges(node, 0, 0, fleet)

    reload(mesh, node, 100)
    leave_subscriber(node, "billing", "readings")
    publish(node, "readings", range(80))
    node.wait_log(r" warn inbox-nearly-full .*limit=limits.inbox_messages messages=80 percent=80 "
                  r".*name=billing")
    wait_gauges(node, 0.8, 1, fleet)
    reload(mesh, node, 400)
    wait_gauges(node, 0.2, 0, fleet)
    publish(node, "readings", range(80, 200))
    row = mesh.json(node, "session", "ls", "--sort", "$Inbox")["sessions"][0]
    check((row["inbox_messages"], row["inbox_messages_max"], row["dormant"]) == (200, 400, False),
          f"{row}")

    reload(mesh, node, 50)
    node.signal(signal.SIGTERM)
    node.wait_exit()
    node = _mqtt.start(mesh, "a", *words)
    wait_gauges(node, 4, 1, fleet)
    publish(node, "readings", range(200, 203))
    backend = _mqtt.resume(node, "billing")
    check([int(backend.message().payload) for _ in range(200)] == list(range(3, 203)),
          "above its limit, the inbox has only lost one message for each new one")
    wait_gauges(node, 0, 0, fleet)


def invalid_limits(mesh: Mesh) -> None:
    cases: list[tuple[dict[str, Any], str]] = [
        ({"inbox_messages": 0}, "inbox_messages must be a number from 4"),
        ({"inbox_bytes": "1MiB"}, "inbox_bytes must be 2MiB"),
        ({"inbox_bytes": "4MiB"}, "4 times messages.max_bytes"),
        ({"dormant_after": 5}, "dormant_after must be 1s"),
        ({"dormant_after": "50d"}, "dormant_after must be 1s"),
        ({"inbox": 5}, "inbox_bytes and dormant_after")]
    for i, (backend, text) in enumerate(cases):
        node = mesh.spawn(f"n{i}", "-c",
                          configure(mesh, "backend", backend, messages={"max_bytes": "2MiB"}))
        check(node.wait_exit() != 0 and text in node.log(), node.log())


run_tests([a_stopped_backend_among_dormant_devices, invalid_limits])
