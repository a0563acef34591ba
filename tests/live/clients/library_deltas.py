"""Delta updates in libweft at real nodes: every version is exact, through a drain and a crash."""

import os
import signal
import subprocess

from _mesh import SOURCE, Mesh, Process, check, run_tests, wait_until

LIBRARY = os.path.join(os.environ["WEFT_BUILD"], "lib")
MEGABYTES = int(os.environ.get("WEFT_DELTAS_MB", "64"))


def start(mesh: Mesh, *words: str) -> Process:
    program = os.path.join(mesh.folder, "deltas")
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", "-o", program,
                    "-I", os.path.join(SOURCE, "client"),
                    os.path.join(SOURCE, "tests", "live", "clients", "_deltas.c"),
                    os.path.join(LIBRARY, "libweft.so")], check=True)
    return mesh.run("deltas", [program, *words], env=dict(os.environ, LD_LIBRARY_PATH=LIBRARY))


def await_rounds(editor: Process) -> None:
    wanted = editor.out().count("ok") + 3
    wait_until(lambda: editor.out().count("ok") >= wanted or editor.process.poll() is not None,
               "the edits continue")
    check(editor.process.poll() is None, f"every version is exact: {editor.log()}")


def sets_appends_and_retained_emits_stay_exact_through_a_drain_and_a_crash(mesh: Mesh) -> None:
    a, b, c = mesh.trio("--set", "drain.limit=20s")
    editor = start(mesh, "edit", a.clients, f"{b.clients},{c.clients}")
    await_rounds(editor)
    check(mesh.counters(b)["topic_deltas_sent"] >= 20, "the reader's node sends deltas")
    b.signal(signal.SIGTERM)
    check(b.wait_exit() == 0, "it drains")
    await_rounds(editor)
    check(mesh.counters(c)["topic_deltas_sent"] > 0, "the next node sends deltas too")
    editor.signal(signal.SIGSTOP)  # so that no removal, which is never retried, is in doubt
    c.kill()
    mesh.wait_members(a, {"a": "alive", "b": "left", "c": "dead"})
    editor.signal(signal.SIGCONT)
    await_rounds(editor)
    editor.signal(signal.SIGTERM)
    check(editor.wait_exit() == 0, "it ends with the exact value")


def a_large_subscription_turns_deltas_off(mesh: Mesh) -> None:
    a = mesh.start("a")
    mesh.wait_ready(a)
    editor = start(mesh, "many", a.clients, a.clients, str(MEGABYTES))
    check(editor.wait_exit(120) == 0, f"every value is exact: {editor.log()}")
    check(int(editor.out()) < 56 * 1024, f"the bases are bounded: {editor.out()} KiB")
    check(mesh.counters(a)["topic_deltas_sent"] == 0, "the edits arrived as whole values")


run_tests([sets_appends_and_retained_emits_stay_exact_through_a_drain_and_a_crash,
           a_large_subscription_turns_deltas_off])
