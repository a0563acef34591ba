"""Emitted messages and named sessions through weftctl and libweft, on three nodes."""

import json
import os
import signal
import sys
from typing import Any

sys.path.insert(0, os.path.dirname(__file__))
from _mesh import Mesh, Node, Process, check, run_tests, wait_until  # noqa: E402


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines(True) if line.endswith("\n")]


def await_lines(stream: Process, count: int) -> list[Any]:
    wait_until(lambda: stream.out().count("\n") >= count, f"{stream.name} prints {count} lines")
    return lines(stream.out())


def emit(mesh: Mesh, node: Node, *words: str) -> None:
    mesh.ctl(node, "topic", "emit", *words)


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
           only_a_lost_client_leaves_its_will])
