"""`weftctl req` with streamed responses from a handler on another node."""

import json
import os
import random
import subprocess
import sys
from typing import Any

from _mesh import BIN, LIMIT_S, SOURCE, Mesh, check, run_tests, wait_until


def start(mesh: Mesh) -> tuple[Any, Any]:
    """Returns the caller's node, and the process of the handlers."""
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    worker = mesh.run("worker", [sys.executable, "-B",
                                 os.path.join(os.path.dirname(__file__), "_pieces.py"), b.clients],
                      env={**os.environ, "PYTHONPATH": os.path.join(SOURCE, "python")})
    worker.wait_log("ready")
    return a, worker


def command(node: Any, *words: str) -> list[str]:
    return [os.path.join(BIN, "weftctl"), "-s", node.clients, "req", *words]


def pieces_are_printed_in_each_format(mesh: Mesh) -> None:
    a, worker = start(mesh)
    session = worker.wait_log(r"ready (\S+)").group(1)
    check(mesh.ctl(a, "req", "--wait", "20s", "rows") == ("one\n2\n", ""), "a line for each piece")
    check(mesh.ctl(a, "req", "--to", session, "direct", "--raw")[0] == "one2", "from a session")
    out = mesh.ctl(a, "req", "rows", "-o", "csv")[0]
    check(out.split() == ["index,type,value", "0,string,one", "1,int64,2"], f"CSV: {out}")
    *pieces, end = map(json.loads, mesh.ctl(a, "req", "rows", "-o", "json")[0].splitlines())
    check(pieces == [{"index": 0, "type": "string", "value": "one"},
                     {"index": 1, "type": "int64", "value": "2"}], f"JSON lines: {pieces}")
    check(end["end"] and end["outcome"] == "OK" and not end["incomplete"] and end["pieces"] == 2,
          f"and their end: {end}")
    end = json.loads(mesh.ctl(a, "req", "file", "0", "-o", "json")[0])
    check(end["end"] and end["outcome"] == "OK" and end["pieces"] == 0, f"an empty one: {end}")

    content, line = random.Random(1).randbytes(3_000_000), command(a, "--raw", "file", "3000000")
    check(subprocess.check_output(line, timeout=LIMIT_S) == content, "a pipe gets the same bytes")
    copy = mesh.run("copy", line)
    check(copy.wait_exit() == 0, "a file can be written")
    with open(copy.out_path, "rb") as file:
        check(file.read() == content, "and has the same bytes")


def a_cut_stream_is_an_error(mesh: Mesh) -> None:
    a, worker = start(mesh)
    out, err = mesh.ctl(a, "req", "rows", "fail", code=1)
    check(out == "one\n2\n" and "HANDLER_ERROR: the stream is incomplete after 2 pieces: " in err,
          f"the pieces, then the error: {out} {err}")
    out, _ = mesh.ctl(a, "req", "rows", "fail", "-o", "jsonl", code=1)
    check(json.loads(out.splitlines()[-1])["incomplete"], f"JSON ends with it: {out}")
    _, err = mesh.ctl(a, "-t", "5m", "req", "rows", "stall", "--total-timeout", "500ms", code=1)
    check("TIMEOUT" in err, f"the total limit applies: {err}")
    for words in (["0s"], ["soon"], ["1s", "-f", "all"]):
        _, err = mesh.ctl(a, "req", "rows", "--total-timeout", *words, code=2)
        check("--total-timeout" in err, f"{words} is explained: {err}")

    waiting = mesh.run("req", command(a, "-t", "5m", "rows", "stall"))
    wait_until(lambda: waiting.out() == "one\n2\n", "pieces are printed before the end")
    mesh.ctl(a, "session", "close", worker.wait_log(r"ready (\S+)").group(1))
    check(waiting.wait_exit() == 1 and "HANDLER_LOST: the stream is incomplete" in waiting.log(),
          f"the loss of the handler cuts it: {waiting.log()}")


def a_slow_pipe_slows_the_handler_and_a_closed_one_cancels_it(mesh: Mesh) -> None:
    a, worker = start(mesh)

    def produced() -> int:
        return int(mesh.ctl(a, "req", "produced")[0])

    with subprocess.Popen(command(a, "endless"), stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as caller:
        assert caller.stdout and caller.stderr
        try:
            wait_until(lambda: 0 < produced() == produced(), "the handler stops")
            check(produced() < 400, "after a pipe, a buffer and a window of 64 KiB each")
            check(len(caller.stdout.read(2_000_000)) == 2_000_000, "it goes on with the reader")
        finally:
            caller.stdout.close()
        check(caller.wait(LIMIT_S) == 1 and caller.stderr.read() == b"", "it ends silently")
    wait_until(lambda: worker.out().count("closed") == 1, "the handler is cancelled")

    with open("/dev/full", "wb") as full:
        done = subprocess.run(command(a, "endless"), stdout=full, stderr=subprocess.PIPE,
                              timeout=LIMIT_S, check=False)
    check(done.returncode == 1 and b"could not be written" in done.stderr, f"a full disk: {done}")
    wait_until(lambda: worker.out().count("closed") == 2, "cancels it too")


run_tests([pieces_are_printed_in_each_format, a_cut_stream_is_an_error,
           a_slow_pipe_slows_the_handler_and_a_closed_one_cancels_it])
