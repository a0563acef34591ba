"""unhosted.py - hints for sessions that no node hosts outlast drains, a backup and full nodes."""

import os
import signal
import subprocess

import _mqtt
from _mesh import BIN, check, run_tests, wait_until
from _mqtt_nodes import return_to
from _hints import count, expect, park_devices, wait_delivered


def start(mesh, name, seeds, *settings):
    words = _mqtt.settings(f"topics.file={mesh.folder}/{name}", "topics.wait=1s", *settings)
    node = _mqtt.start(mesh, name, *words, seeds=seeds)
    mesh.wait_ready(node)
    return node


def full_nodes_keep_messages_for_the_sessions_that_do_not_fit(mesh):
    small = start(mesh, "small", [], "sessions.max=10")
    large = start(mesh, "large", [small])
    mesh.wait_agreed(small, large)
    names, writer = park_devices(large, 300), _mqtt.connect(small)
    large.kill()
    small.wait_log(" sessions-unhosted ")
    writer.publish("command", b"hinted")
    check(count(mesh, [small]) == count(mesh, [small], "sessions_unhosted") > 0, "each has a hint")
    added = start(mesh, "added", [small])
    wait_delivered(mesh, [small, added])
    for name in names:
        expect(return_to(added, name), [b"hinted"])


def sessions_from_a_file_get_hints_while_they_do_not_fit(mesh):
    node = start(mesh, "a", [])
    names = park_devices(node, 300)
    worker = _mqtt.connect(node, "worker", persistent=True)
    worker.subscribe("$share/workers/job")
    worker.disconnect()
    node.signal(signal.SIGTERM)
    node.wait_exit()

    node = start(mesh, "a", [], "sessions.max=10", "sessions.hint_window=0s")
    node.wait_log(" sessions-unhosted ")
    return_to(node, names[0]).publish("command", b"dropped")
    unhosted = count(mesh, [node], "sessions_unhosted")
    check(count(mesh, [node], "hints_dropped") == unhosted - 1 > 0, "each loss is counted")
    node.wait_log(" hints-dropped ")
    check(" name=a" in node.log().split(" hints-dropped ")[1].split("\n")[0], "it names the client")
    node.signal(signal.SIGTERM)
    node.wait_exit()

    node = start(mesh, "a", [], "sessions.max=10")
    node.wait_log(" sessions-unhosted ")
    writer = return_to(node, names[0])
    for topic in "command", "job":
        writer.publish(topic, b"hinted")
    check(count(mesh, [node]) == unhosted, "each has a hint")
    added = start(mesh, "added", [node])
    wait_delivered(mesh, [node, added])
    for name in [*names[1:], "worker"]:
        expect(return_to(added, name), [b"hinted"])
    wait_until(lambda: count(mesh, [node], "emit_interests") == 301, "no stale entry remains")


def each_session_with_a_full_inbox_is_logged(mesh):
    node = start(mesh, "a", [], "sessions.inbox_messages=4")
    names, writer = park_devices(node, 16), _mqtt.connect(node)
    for _ in range(6):
        writer.publish("command")
    for name in names:
        node.wait_log(rf" inbox-full .*name={name}\b")
    check(node.log().count(" inbox-full ") == len(names), "once each")


def hints_outlast_simultaneous_drains_and_a_restore(mesh):
    nodes, path = [], f"{mesh.folder}/backup"
    for name in "abcd":
        nodes.append(start(mesh, name, nodes[:1], "copies.number=0", "drain.limit=25s"))
    mesh.wait_agreed(*nodes)
    name, = park_devices(nodes[3], 1)
    nodes[3].kill()
    mesh.wait_agreed(*nodes[:3])
    for node in nodes[1:3]:
        writer = _mqtt.connect(node)
        writer.publish("command", node.node_name.encode())
        writer.disconnect()
    for node in nodes[1:3]:
        node.signal(signal.SIGTERM)
    check([node.wait_exit() for node in nodes[1:3]] == [0, 0], "both have handed everything over")
    wait_until(lambda: count(mesh, nodes[:1]) == 2, "the staying node has the hints")
    mesh.ctl(nodes[0], "cluster", "backup", path, "--nodes", "1")
    nodes[0].kill()
    subprocess.run([os.path.join(BIN, "weftd"), "--set", f"topics.file={mesh.folder}/restored",
                    "--restore", path], check=True)
    expect(_mqtt.connect(start(mesh, "restored", []), name, persistent=True), [b"b", b"c"])


run_tests([full_nodes_keep_messages_for_the_sessions_that_do_not_fit,
           sessions_from_a_file_get_hints_while_they_do_not_fit,
           each_session_with_a_full_inbox_is_logged,
           hints_outlast_simultaneous_drains_and_a_restore])
