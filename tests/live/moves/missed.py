"""When the node of an unnamed level 1 subscriber stops, it receives every acknowledged message or
`missed`, in all three libraries."""

import asyncio
import json
import os
import shutil
import signal

import _web
from _mesh import check, run_tests
from _python import until, weft

HERE = os.path.dirname(os.path.abspath(__file__))
ESTIMATE = ("jobs/+", 1, True)


async def stop_during_traffic(mesh, how, *words):
    """Returns the acknowledged values, and for each library its values and its reports."""
    a = _web.start(mesh, "a", *words)
    b = _web.start(mesh, "b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    programs = {"c": mesh.ctl_stream(a, "topic", "sub", "jobs/+", "--delivery", "1")}
    if shutil.which("node"):
        programs["javascript"] = mesh.run("node", [
            "node", os.path.join(HERE, "_subscriber.mjs"),
            *(f"ws://127.0.0.1:{node.web}/weft" for node in (a, b))])
        programs["javascript"].wait_log("ready")
    updates, sent = [], []

    def rows():
        printed = {name: [json.loads(line) for line in each.out().split("\n")[:-1]]
                   for name, each in programs.items()}
        return {**printed, "python": [{"path": each.path, "value": each.value,
                                       "missed": each.missed, "unknown": each.is_unknown}
                                      for each in updates]}

    async with weft.Client(a.clients) as subscriber, weft.Client(b.clients) as publisher:
        async def emit():
            value = f"job {len(sent)}"
            await publisher.emit("jobs/a", value, delivery=1, timeout=60)
            sent.append(value)
            await asyncio.sleep(0.005)

        await subscriber.subscribe("jobs/+", updates.append, emitted=True, delivery=1)
        await emit()
        a.signal(how)
        while a.process.poll() is None:
            await emit()
        if not words:  # only a drain keeps the subscriptions in effect throughout
            await until(lambda: all(any(row.get("missed") for row in each)
                                    for each in rows().values()), "all receive `missed`")
        await emit()
        await until(lambda: all(any(row.get("value") == sent[-1] for row in each)
                                for each in rows().values()), "all receive the next message")
    return sent, {name: ([row["value"] for row in each if not row.get("missed")],
                         [(row["path"], row["missed"], row["unknown"])
                          for row in each if row.get("missed")]) for name, each in rows().items()}


def a_drain_loses_nothing(mesh):
    sent, got = asyncio.run(stop_during_traffic(mesh, signal.SIGTERM, "--set", "drain.limit=50s"))
    for name, (values, reports) in got.items():
        check(values == sent and not reports, f"{name}: {len(values)} of {len(sent)}, {reports}")


def expect_estimates(mesh, how):
    for name, (_, reports) in asyncio.run(stop_during_traffic(mesh, how))[1].items():
        check(reports == [ESTIMATE], f"{name} receives one estimate: {reports}")


def a_stop_is_reported(mesh):
    expect_estimates(mesh, signal.SIGINT)


def a_crash_is_reported(mesh):
    expect_estimates(mesh, signal.SIGKILL)


_web.need_port()
run_tests([a_drain_loses_nothing, a_stop_is_reported, a_crash_is_reported])
