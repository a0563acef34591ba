"""`weftctl node remove`, as an operator uses it after the loss of a machine."""

import os
import signal

import _mqtt
import _shared
from _mesh import check, run_tests, wait_until


def start(mesh, name, *seeds):
    files = _mqtt.settings(f"topics.file={os.path.join(mesh.folder, name)}.topics")
    return _mqtt.start(mesh, name, *_shared.words(mesh, name, *files), seeds=seeds)


def wait_absent(mesh, nodes, count):
    wait_until(lambda: all(mesh.counters(node)["nodes_absent"] == count for node in nodes),
               f"each node expects {count} others")


def a_replaced_machine_holds_up_nothing(mesh):
    a = start(mesh, "a")
    b, c = start(mesh, "b", a), start(mesh, "c", a)
    mesh.wait_agreed(a, b, c)
    _mqtt.connect(a, "pump", persistent=True).disconnect()
    check("is not dead" in mesh.ctl(a, "node", "remove", "c", code=1)[1], "a live node stays")
    mesh.ctl(a, "node", "remove", "nobody", code=3)

    for node in b, c:
        node.signal(signal.SIGKILL)
    wait_absent(mesh, [a], 2)
    d = start(mesh, "d", a)
    mesh.wait_agreed(a, d)
    wait_absent(mesh, [d], 2)
    backup = "-t", "1s", "cluster", "backup", os.path.join(mesh.folder, "backup")
    check("unreachable" in mesh.ctl(a, *backup, code=1)[1], "a backup misses the dead nodes")
    _shared.push(mesh, a, "role a\n", code=4)

    out, warning = mesh.ctl(d, "node", "remove", "b")
    check("removed b" in out and "cut off" in warning, f"it warns: {out}{warning}")
    check(mesh.json(a, "node", "remove", "c")["removed"] == "c", "the result names the node")
    mesh.ctl(a, "node", "remove", "c")  # a script may repeat it
    wait_absent(mesh, [a, d], 0)
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "left", "d": "alive"})
    _shared.push(mesh, a, "role b\n")
    mesh.ctl(a, "cluster", "backup", backup[-1])

    mesh.wait_agreed(a, d, start(mesh, "c", a))
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "alive", "d": "alive"})


run_tests([a_replaced_machine_holds_up_nothing])
