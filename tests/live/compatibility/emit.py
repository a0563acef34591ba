"""Emitted messages in a cluster with a node of a release that lacks them."""

from typing import Any

from _emit import Session, numbers, turn_until
from _mesh import Mesh, check
from _releases import for_releases, run_with_releases, start, start_mesh
from _topics import Party


@for_releases(since="0.2.0", before="0.4.0")
def an_old_node_joins_and_sees_only_retained_values(mesh: Mesh, release: Any) -> None:
    a, b = start_mesh(mesh, release, ["new", "new"])
    publisher, subscriber = Session(a), Session(b)
    subscriber.listen("t/**", level=1)
    subscriber.listen("jobs", level=1, group="workers")
    publisher.emit("t/before", 0, level=1, retain=True)
    old = start(mesh, release, "old", "c", seeds=[a])
    mesh.wait_agreed(a, b, old)
    watcher = Party(old)
    watcher.subscribe("t/**")

    subscriber.listen("later", level=1)
    publisher.emit("later", 1, level=1)
    publisher.emit("jobs", 2, level=1)
    publisher.emit("t/plain", 3, level=1)
    for number in range(4, 20):  # some paths have the old node as their sequencer
        publisher.emit(f"t/{number}", number, level=1, retain=True)
    check(subscriber.texts(20) == numbers(20), "messages flow between the new nodes")
    expected = {"t/before": ["0"], **{f"t/{n}": [str(n)] for n in range(4, 20)}}
    turn_until(lambda: len(watcher.heard) >= len(expected), "the old node has the values", watcher)
    heard = {path: [update.text for update in updates] for path, updates in watcher.heard.items()}
    check(heard == expected, f"it sees each retained value once, and nothing else: {heard}")
    for node in (a, b, old):
        counters = mesh.counters(node)
        check(counters["log_rejected"] + counters["peer_strikes"] == 0 and
              "invalid" not in node.log(), f"{node.node_name} has rejected nothing")
    check(mesh.counters(a)["emit_barrier_timeouts"] + mesh.counters(b)["emit_barrier_timeouts"]
          == 0, "no barrier waits for the old node")


run_with_releases([an_old_node_joins_and_sees_only_retained_values])
