"""Emitted messages and named sessions through weftctl and libweft, on three nodes."""

import json
import signal
from typing import Any

from _mesh import Mesh, Node, Process, check, run_tests, wait_until


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines(True) if line.endswith("\n")]


def await_lines(stream: Process, count: int) -> list[Any]:
    wait_until(lambda: stream.out().count("\n") >= count, f"{stream.name} prints {count} lines")
    return lines(stream.out())


def emit(mesh: Mesh, node: Node, *words: str) -> None:
    mesh.ctl(node, "topic", "emit", *words)


def leave_session(mesh: Mesh, node: Node, name: str) -> None:
    """Leaves an offline session that subscribes to the path of its name."""
    stream = mesh.ctl_stream(node, "topic", "sub", name, "--delivery", "1", "--name", name,
                             "--expiry", "1h")
    stream.signal(signal.SIGTERM)
    check(stream.wait_exit() == 0, "it detaches")


def options_arrive_and_groups_share(mesh: Mesh) -> None:
    a, b, c = mesh.trio()
    emit(mesh, a, "s/old", "kept", "--retain", "--delivery", "1")
    stream = mesh.ctl_stream(b, "topic", "sub", "**", "--delivery", "2")
    workers = [mesh.ctl_stream(node, "topic", "sub", "s/+", "--group", "g", "--delivery", "1")
               for node in (b, c)]
    await_lines(stream, 1)
    emit(mesh, a, "$hidden", "x", "--delivery", "1")
    emit(mesh, a, "s/1", "2.5", "--type", "double", "-H", "k=1", "-H", "k=2", "--delivery", "2",
         "--retry", "--ttl", "1h")
    emit(mesh, a, "s/old", "--retain", "--delivery", "1")
    await_lines(stream, 3)
    mesh.ctl(b, "topic", "set", "s/set", "v")
    got = await_lines(stream, 4)
    check([(line["event"], line["path"], line["value"]) for line in got] ==
          [("value", "s/old", "kept"), ("emitted", "s/1", 2.5), ("removed", "s/old", None),
           ("value", "s/set", "v")], f"a replay, then each once: {got}")
    check(got[0]["snapshot"] and got[1]["delivery"] == 2 and
          got[1]["headers"] == [["k", "1"], ["k", "2"]], f"with their details: {got}")
    shared = sorted(await_lines(worker, 1)[0]["path"] for worker in workers)
    check(shared == ["s/1", "s/old"], f"each member has one: {shared}")


def a_durable_session_queues_moves_and_is_replaced(mesh: Mesh) -> None:
    a, b, c = mesh.trio()
    durable = ("topic", "sub", "jobs/+", "--delivery", "2", "--name", "w", "--expiry", "1h")
    first = mesh.ctl_stream(a, *durable)
    first.signal(signal.SIGTERM)
    check(first.wait_exit() == 0, "it detaches")
    for number in range(5):
        emit(mesh, b, "jobs/1", str(number), "--delivery", "2")
    listing = ("session", "ls", "-f", "$Name is 'w'")
    row = mesh.json(b, *listing)["sessions"][0]
    check(row["inbox_messages"] == 5 and row["state"] == "disconnected", f"they wait: {row}")
    check("INBOX" in mesh.ctl(b, "-o", "wide", *listing)[0] and
          "inbox" not in mesh.ctl(b, "-o", "csv", *listing)[0], "CSV keeps its columns")
    check(mesh.ctl(b, *listing)[0].splitlines()[1].split()[-1] == "w", "tables show the name")
    shown = mesh.ctl(b, "session", "get", row["id"])[0]
    check("inbox: 5 messages" in shown and "expires in" in shown, shown)
    got = lines(mesh.ctl(c, "-o", "jsonl", *durable, "--count", "2")[0])
    second = mesh.ctl_stream(b, *durable)
    got += await_lines(second, 3)
    check([line["value"] for line in got] == list("01234"), f"--count loses nothing: {got}")
    wait_until(lambda: mesh.json(a, *listing)["sessions"][0]["inbox_messages"] == 0,
               "all are settled")
    wait_until(lambda: mesh.counters(b)["sessions_unreplicated"] == 0, "it has a replica")
    b.kill()
    emit(mesh, a, "jobs/1", "5", "--delivery", "2", "--retry", "-t", "30s")
    check([line["value"] for line in await_lines(second, 4)] == list("2345"), "it reconnects")
    third = mesh.ctl_stream(c, "topic", "sub", "other", "--emitted", *durable[5:])
    check(second.wait_exit() == 1 and "replaced" in second.log(), "a replacement is final")
    third.wait_log(r"also subscribes to 'jobs/\+'")


def sessions_sort_by_inbox(mesh: Mesh) -> None:
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    for node, name, length in ((a, "p", 0), (a, "q", 1), (a, "r", 2), (b, "s", 3)):
        leave_session(mesh, node, name)
        for _ in range(length):
            emit(mesh, a, name, "x", "--delivery", "1")
    rows = mesh.json(a, "session", "ls", "--sort", "$Inbox", "--limit", "2")["sessions"]
    check([row["properties"]["$Name"] for row in rows] == ["s", "r"], f"{rows}")


def the_check_waits_for_replicas_that_are_possible(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    leave_session(mesh, a, "w")
    check(mesh.counters(a)["sessions_unreplicated"] == 1, "a single node has no replica")
    mesh.wait_agreed(a)
    for _ in range(8):
        emit(mesh, a, "w", "x" * 120000, "--delivery", "1")
        emit(mesh, a, "w", "y" * 120000, "--delivery", "1")
    full = mesh.start("full", "--set", "memory.inboxes=1MiB", seeds=[a])
    mesh.wait_ready(full)
    note = "; 1 named sessions unreplicated"
    wait_until(lambda: mesh.ctl(a, "-t", "200ms", "check", "cluster", "--nodes", "2", code=None)[0]
               == f"WARNING: 2 nodes ready, hashes equal{note}\n", "the only peer refuses it")
    check(note in mesh.ctl(a, "cluster", "status")[0], "the status has the same note")
    b = mesh.start("b", "--set", "copies.number=0", seeds=[a])
    mesh.wait_ready(b)
    leave_session(mesh, b, "v")
    mesh.wait_agreed(a, full, b)
    check([mesh.counters(node)["sessions_unreplicated"] for node in (a, b)] == [0, 1],
          "OK follows the replica of w, and ignores the node that wants none")


def only_a_lost_client_leaves_its_will(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    stream = mesh.ctl_stream(a, "topic", "sub", "state/+", "--emitted")
    polite, lost = (mesh.ctl_stream(a, "session", "open", "--name", name, "--will",
                                    f"state/{name}=off") for name in ("polite", "lost"))
    polite.signal(signal.SIGTERM)
    check(polite.wait_exit() == 0, "it closes")
    lost.kill()
    got = await_lines(stream, 1)
    check([(line["path"], line["value"]) for line in got] == [("state/lost", "off")], f"{got}")


run_tests([options_arrive_and_groups_share, a_durable_session_queues_moves_and_is_replaced,
           sessions_sort_by_inbox, the_check_waits_for_replicas_that_are_possible,
           only_a_lost_client_leaves_its_will])
