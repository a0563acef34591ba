"""`weftctl node remove`, as an operator uses it after the loss of a machine."""

import os
import re
import signal

import _mqtt
import _shared
from _mesh import check, run_tests, wait_until


def start(mesh, name, *seeds):
    stem = os.path.join(mesh.folder, name)
    files = _mqtt.settings(f"topics.file={stem}.topics", f"shared.file={stem}.shared",
                           'permissions={"*": ["*", "configure"]}')
    return _mqtt.start(mesh, name, *files, seeds=seeds)


def wait_absent(mesh, nodes, count):
    wait_until(lambda: all(mesh.counters(node)["nodes_absent"] == count for node in nodes),
               f"each node expects {count} others")


def a_replaced_machine_holds_up_nothing(mesh):
    a = start(mesh, "a")
    b, c = start(mesh, "b", a), start(mesh, "c", a)
    mesh.wait_agreed(a, b, c)
    device = _mqtt.connect(a, "pump", persistent=True, session_expiry=1)
    device.subscribe("jobs", 1)
    check("is not dead" in mesh.ctl(a, "node", "remove", "c", code=1)[1], "a live node stays")
    mesh.ctl(a, "node", "remove", "nobody", code=3)

    for node in b, c:
        node.signal(signal.SIGKILL)
    wait_absent(mesh, [a], 2)
    d = start(mesh, "d", a)
    mesh.wait_agreed(a, d)
    wait_absent(mesh, [d], 2)
    device.disconnect()
    wait_until(lambda: mesh.counters(a)["sessions_overdue"] == 1, "the session is overdue")
    verdict, note = mesh.ctl(d, "check", "cluster", "--nodes", "2")
    check(verdict.startswith("OK") and re.search("1 overdue .* wait for (b, c|c, b);", note),
          f"a note names the absent nodes: {verdict}{note}")
    backup = "-t", "1s", "cluster", "backup", os.path.join(mesh.folder, "backup")
    check("unreachable" in mesh.ctl(a, *backup, code=1)[1], "a backup misses the dead nodes")
    _shared.push(mesh, a, "role a\n", code=4)

    out, warning = mesh.ctl(d, "node", "remove", "b")
    check("removed b" in out and "cut off" in warning, f"it warns: {out}{warning}")
    check(mesh.json(a, "node", "remove", "c")["removed"] == "c", "the result names the node")
    mesh.ctl(a, "node", "remove", "c")  # a script may repeat it
    wait_absent(mesh, [a, d], 0)
    wait_until(lambda: mesh.counters(a)["sessions_overdue"] == 0, "the session expires")
    check(mesh.ctl(d, "check", "cluster", "--nodes", "2")[1] == "", "the note is gone")
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "left", "d": "alive"})
    _shared.push(mesh, a, "role b\n")
    mesh.ctl(a, "cluster", "backup", backup[-1])

    mesh.wait_agreed(a, d, start(mesh, "c", a))
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "alive", "d": "alive"})


run_tests([a_replaced_machine_holds_up_nothing])
