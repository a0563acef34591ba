"""`weftbench scale` and `capacity`, which run a workload several times."""

import json
import math
import os
import pathlib
import shutil
import signal
from xml.etree import ElementTree

from _load_faults import Kind, at, corrupt, faulty_proxy, measure, run
from _mesh import BIN, check, run_tests, wait_until


def scale_keeps_the_load_per_node(mesh):
    result, chart = pathlib.Path(mesh.folder, "a.json"), pathlib.Path(mesh.folder, "a.svg")
    done = run("scale session get --nodes 1,3 -c 2 -d 500ms --warmup 0s "
               f"--json {result} --svg {chart}")
    check("(estimate)" in done.stdout and "run 2 of 2: 3 nodes" in done.stderr, f"{done}")
    check("--cpu-limit" in done.stdout, f"the estimate refers to the measurement: {done}")
    rows = json.loads(result.read_text())["rows"]
    check([row["result"]["sent"] for row in rows] == [100, 300], f"the load grows: {rows}")
    check(rows[0]["messages"] == 0 and rows[1]["messages"] >= 2, f"all commands cross: {rows}")
    for row in rows:
        busiest = max(node["cpu_us_per_command"] for node in row["result"]["cost"]["nodes"])
        check(math.isclose(row["estimated_capacity_per_s"], 1e6 / busiest), f"{row}")
    check(("saturated" in done.stdout) == any(row["saturated"] for row in rows), f"{done}")
    check(len(ElementTree.parse(chart).findall("{*}circle")) == 2, "each size is a point")
    for workload in "auth --warmup 0s", "fleet -r 50":
        row, = measure(f"scale {workload} --nodes 2 -c 2 -d 500ms")["rows"]
        check(len(row["result"]["cost"]["nodes"][1]["frames"]) == 2, f"counters are read: {row}")


def scale_measures_under_a_cpu_limit(mesh):
    result, chart = pathlib.Path(mesh.folder, "a.json"), pathlib.Path(mesh.folder, "a.svg")
    done = run("scale req --pool 2 --nodes 1,2 -c 2 --cpu-limit 4 -d 1s --warmup 200ms "
               f"--timeout 60s --json {result} --svg {chart}")
    check("(measured)" in done.stdout and "limited to 4% of a core" in done.stdout, f"{done}")
    check("Measured capacity" in chart.read_text(), "the chart is not called an estimate")
    rows = json.loads(result.read_text())["rows"]
    for row in rows:
        settings = row["result"]["settings"]
        check(settings["loop"] == "closed" and settings["pipeline"] > 1, f"it saturates: {row}")
        check(0 < row["mean_node_share"] <= row["busiest_node_share"] * 1.001, f"{row}")
        check(math.isclose(row["measured_capacity_per_s"], row["result"]["sent"]), f"{row}")
        check(row["estimated_capacity_per_s"] > 0 and row["limit_share"] == 0.04, f"{row}")
    rates = [row["measured_capacity_per_s"] / row["busiest_node_share"] for row in rows]
    check(math.isclose(rows[1]["gain"], rates[1] / rates[0]), f"the gain is per share: {rows}")
    done = run("scale req --nodes 1 -c 1 -P 1 --pool 1 --service-time 100ms --cpu-limit 100 "
               "-d 500ms --warmup 0s")
    check("+ No node reached its limit" in done.stdout, f"a light load is marked: {done}")


def state_of(pid):
    """Returns the process's state as a letter, which is Z once it has ended."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0]
    except (FileNotFoundError, ProcessLookupError):
        return "Z"


def limited_nodes_pause_and_end_with_weftbench(mesh):
    for ending in signal.SIGTERM, signal.SIGKILL:
        bench = mesh.run(f"weftbench-{ending}", [
            os.path.join(BIN, "weftbench"), *"req --spawn 1 --cpu-limit 1 -P 50 -d 5m".split()])
        path = pathlib.Path("/proc/{0}/task/{0}/children".format(bench.process.pid))
        node, = wait_until(lambda: [pid for pid in path.read_text().split()
                                    if state_of(pid) == "T"], "the node is paused")
        logs = os.path.dirname(os.readlink(f"/proc/{node}/fd/1"))
        children = path.read_text().split()
        bench.signal(ending)
        bench.wait_exit()
        wait_until(lambda: set(map(state_of, children)) == {"Z"}, "no process is left")
        if ending == signal.SIGKILL:
            shutil.rmtree(logs)


def an_interrupted_scale_reports_the_finished_sizes(mesh):
    process = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), "scale", "req", "--nodes",
                                     "1,2", "--runs", "25", "-d", "500ms", "--json", "-"])
    process.wait_log("run 2 of 50")
    process.signal(signal.SIGTERM)
    check(process.wait_exit() == 3, "the series is incomplete")
    report = json.loads(process.out())
    check(report["rows"][0]["nodes"] == 1 and report["verdict"] == "FAIL", f"{report}")


def capacity_finds_the_rate_at_which_calls_fail(mesh):
    def misroute_after_twenty(message):
        """Besides the trial call, 20 requests of each run succeed: 200 per second."""
        if message.kind not in (Kind.REQUEST, Kind.REQUESTS):  # a late caller sends a pack
            return [message]
        if int.from_bytes(message.body[-128:][16:24], "little") > 21:  # the last one's sequence
            return [message._replace(fields=message.fields.replace(b"weftbench", b"elsewhere"))]
        return [message]

    node = mesh.start("a")
    mesh.wait_ready(node)
    words = "capacity direct -c 1 -d 100ms --warmup 0s"
    with faulty_proxy(node, to_node=misroute_after_twenty) as proxy:
        report = measure(f"{words} -s {proxy} -r 130 --p99 1h")
    check(report["rate"] == 195, f"it ends within 5% of 200: {report['rate']}")
    report = measure(f"{words} -s {node.clients} -r 2 --p99 0.001ms", code=1)
    check(report["rate"] == 0 and len(report["steps"]) == 4, f"no rate is that fast: {report}")
    with faulty_proxy(node, to_client=at(Kind.RESPONSE, [0], corrupt)) as proxy:
        report = measure(f"{words} -s {proxy} --p99 1h", code=1)
    check(len(report["steps"]) == 1, f"a corrupt response ends the search: {report}")


def wrong_options_are_refused(_):
    for words, text in (("scale", "missing subcommand"), ("scale scale", "not 'scale'"),
                        ("scale req --nodes 2,1", "ascending"), ("scale req --nodes 1,", "1,2,4"),
                        ("scale req --nodes 33", "1 to 32"), ("scale req --spawn 2", "--nodes"),
                        ("scale conn -c 1000", "at --nodes 8"), ("req --nodes 2", "of scale"),
                        ("scale req --svg /nowhere/a.svg", "can't write"),
                        ("req -s :1 --cpu-limit 5", "--spawn or scale"),
                        ("scale req --cpu-limit 0", "1 to 100"),
                        ("scale req --cpu-limit 5 -r 100", "omit --rate"),
                        ("scale churn --cpu-limit 5", "use conn"),
                        ("scale req --pool 200", "at --nodes 8"),
                        ("scale req --pool 2 --phases 5:1s", "--phases"),
                        ("capacity req", "--p99"), ("capacity conn --p99 1s", "churn"),
                        ("session ls", "set or get"), ("session or", "set or get"),
                        ("req --file a.json", "--path"), ("req --path a --check", "verify"),
                        ("req --path a --file /nowhere", "cannot read")):
        error = run(words, code=2).stderr
        check(text in error, f"the error for {words} has {text!r}: {error}")


run_tests([scale_keeps_the_load_per_node, scale_measures_under_a_cpu_limit,
           limited_nodes_pause_and_end_with_weftbench,
           an_interrupted_scale_reports_the_finished_sizes,
           capacity_finds_the_rate_at_which_calls_fail, wrong_options_are_refused],
          needs=["python3"])
