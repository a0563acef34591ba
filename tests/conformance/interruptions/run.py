"""run.py - interrupts the scenarios of all client libraries at each frame.

    run.py                                   the fixed sample
    run.py --all                             a fresh sample of the others; with WEFT_SIZE=full, all
    run.py --all PATTERN                     all points that match a regular expression
    run.py c-zmq/writes/failover@8+cut@2 ..  these points, with their timelines"""

import asyncio
import collections
import itertools
import os
import random
import re
import resource
import signal
import sys
import tempfile
import zlib
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

RUNNERS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path += [os.path.join(RUNNERS, "..", "live", "helpers")]
sys.path.insert(1, os.path.join(RUNNERS, "..", "..", "python"))
from _batch import run_batch  # noqa: E402
from _mesh import BIN, IS_FULL_SIZE, SMALL, Mesh  # noqa: E402
from _scenarios import Point, baselines  # noqa: E402

COMMANDS = {
    "c": [os.path.join(BIN, "..", "tests", "conformance_runner")],
    "javascript": [os.environ.get("WEFT_NODE", "node"), os.path.join(RUNNERS, "runner.mjs")],
    "python": [sys.executable, os.path.join(RUNNERS, "runner.py")],
}
BATCH_POINTS, DRAIN_POINTS = 200, 40  # the points of a drain all continue at the same moment
BATCHES_AT_ONCE = 4  # a batch mostly waits for keepalives
SAMPLE_FRAMES, SAMPLE_ONE_IN = 16, 16
FRESH_POINTS = 1800
# The sample also has these points, at which libraries have had faults.
REGRESSIONS = [
    "c-zmq/commands/slow_drain@8+stall@5",  # calls waited 90 s for a silent former node
    "python-zmq/retried_writes/slow_drain@8+stall@4",
    "c-zmq/retained/slow_drain@8+stall@6",  # a resumption brought an outdated replay
    "python-zmq/values/slow_drain@11",  # only the former node received UNSUBSCRIBE
    *(f"{client}/{rest}" for client in ("c-zmq", "javascript-ws", "python-zmq") for rest in (
        "durable_early_close/cut@6",  # a close between two connections did nothing
        "commands/slow_drain@4", "commands/slow_drain@6",  # a command overtook an earlier one
        "messages/slow_drain@6",  # the former node's last messages were dropped
        "handlers/slow_drain@8",  # a handler was stopped only at the new node
        "retained/slow_drain@6")),  # a replay followed a newer message
]


class Result(NamedTuple):
    point: Point
    frames: int  # after its last fault
    is_reached: bool  # the scenario had enough frames for all faults
    has_failed: bool


def run_on_new_cluster(number: int, points: list[Point]) -> list[Result]:
    with Mesh() as mesh:
        # With its own address, a cluster that redials its drained node reaches no other batch.
        host = f"127.0.1.{number % 250 + 1}"
        words = [*SMALL, "--web", "--set", "web.port=0", "--set", "drain.limit=2m",
                 "--host", host, "--set", f"web.host={host}"]
        nodes = [mesh.start("a", *words)]
        nodes.append(mesh.start("b", *words, seeds=nodes))
        mesh.wait_agreed(*nodes)
        for node in nodes:
            node.web = node.wait_log(r" listening .*web=(\S+)").group(1)
        trials = asyncio.run(run_batch(points, nodes, COMMANDS[points[0].library]))
        for node in nodes:
            node.kill()
    for trial in trials:
        if trial.violations or str(trial.point) in sys.argv:
            verdict = "FAILED: " + "; ".join(trial.violations) if trial.violations else "ok"
            print(f"{trial.point}: {verdict}\n{trial.format_timeline()}\n", flush=True)
    return [Result(each.point, each.frames, not each.faults, bool(each.violations))
            for each in trials]


def run_points(points: list[Point]) -> list[Result]:
    batches = []
    for node_signal, library in itertools.product((signal.SIGTERM, signal.SIGKILL, 0), COMMANDS):
        group = [each for each in points
                 if (each.node_signal, each.library) == (node_signal, library)]
        group.sort(key=lambda point: "stall" not in str(point))  # the slow points share batches
        size = DRAIN_POINTS if node_signal else BATCH_POINTS
        batches += [group[at:at + size] for at in range(0, len(group), size)]
    with ProcessPoolExecutor(BATCHES_AT_ONCE) as pool:
        return sum(pool.map(run_on_new_cluster, range(len(batches)), batches), [])


def select_sample() -> list[Point]:
    return [point for baseline in baselines() for point in baseline.interrupt(SAMPLE_FRAMES)
            if zlib.crc32(str(point).encode()) % SAMPLE_ONE_IN == 0 and
            str(point) not in REGRESSIONS] + [Point.parse(name) for name in REGRESSIONS]


def run_all(pattern: str = "") -> list[Result]:
    """Counts the frames of each baseline, and then interrupts it at each. The gate draws
    FRESH_POINTS of those that the fixed sample leaves out; a failure prints its point's name."""
    def select(baseline: Point, frames: int) -> list[Point]:
        return [point for point in baseline.interrupt(frames) if re.search(pattern, str(point))]

    counted = run_points([each for each in baselines() if select(each, 100)])
    points = [point for each in counted for point in select(each.point, each.frames)]
    if not pattern and not IS_FULL_SIZE:
        others = sorted(set(points) - set(select_sample()))
        points = random.SystemRandom().sample(others, min(FRESH_POINTS, len(others)))
    return [each for each in counted if each.has_failed] + run_points(points)


def main() -> int:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(limit, 16384), limit))
    if sys.argv[1:2] == ["--all"]:
        results = run_all(*sys.argv[2:])
    else:
        results = run_points([Point.parse(name) for name in sys.argv[1:]] or select_sample())
    reached = collections.Counter(each.point.client for each in results if each.is_reached)
    failed = [str(each.point) for each in results if each.has_failed]
    print(f"{reached.total()} of {len(results)} points were reached: {dict(reached)}")
    print(f"{len(failed)} failed", *failed[:20])
    return 1 if failed or not reached else 0


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as cache:  # or each Python runner would compile the library
        os.environ["PYTHONPYCACHEPREFIX"] = cache
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        sys.exit(main())
