"""weftctl and the metrics show the workers of a path, its waiting requests and its refusals."""

import os
import shlex
import shutil
import subprocess

from _mesh import BIN, Mesh, check, run_tests, wait_until
from _web import ask, metrics, need_port, start

PATH = 'jobs/"a\\b"'
LABELS = r'{kind="request",path="jobs/\"a\\b\""}'


def a_busy_path_is_shown_until_its_worker_has_gone(mesh: Mesh) -> None:
    a = start(mesh, "a")
    b = start(mesh, "b", seeds=[a])
    mesh.wait_agreed(a, b)

    def wait_load(**wanted: int) -> None:
        wait_until(lambda: any(wanted.items() <= row.items() and row["path"] == PATH
                               for row in mesh.json(a, "handler", "load")["paths"]), f"{wanted}")

    def wait_metrics(node: object, **wanted: int) -> None:
        series = {f"weft_handler_{name}{LABELS}": value for name, value in wanted.items()}
        wait_until(lambda: series.items() <= metrics(node).items(), f"{series}")

    gate = os.path.join(mesh.folder, "gate")
    worker = mesh.ctl_stream(b, "reply", PATH, "--concurrency", "2", "--command",
                             f"until [ -e {shlex.quote(gate)} ]; do sleep 0.1; done")
    wait_load(workers=1, concurrency=2, busy=0)
    call = [os.path.join(BIN, "weftctl"), "-s", a.clients, "--timeout", "2m", "req", PATH, "x"]
    callers = [mesh.run("caller", call) for _ in range(5)]
    wait_load(workers=1, busy=2, waiting=3, refused=0)
    _, error = mesh.ctl(a, "--timeout", "1s", "req", PATH, "x", code=1)
    check("OVERLOADED" in error, error)
    wait_load(waiting=3, refused=1)
    wait_metrics(a, workers=0, requests_waiting=3, requests_refused_total=1)
    wait_metrics(b, workers=1, concurrency=2, requests_active=2, requests_waiting=0)
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "metrics"], input=ask(b, "/metrics")[1], text=True,
                       check=True)

    rows = mesh.json(a, "handler", "stats")["handlers"]
    check([row["concurrency"] for row in rows] == [2], f"the queue is no handler: {rows}")
    heading = mesh.ctl(a, "-o", "csv", "handler", "stats")[0].splitlines()[0]
    check(heading.endswith(",last_error"), f"scripts keep their columns: {heading}")

    with open(gate, "w"):
        pass
    check([caller.wait_exit() for caller in callers] == [0] * 5, "all requests succeed")
    wait_metrics(b, requests_active=0, requests_total=5, errors_total=0)
    worker.kill()
    wait_metrics(b, workers=0, concurrency=0, requests_total=5)


need_port()
run_tests([a_busy_path_is_shown_until_its_worker_has_gone])
