"""libweft and weftctl with affinity keys, headers and a concurrency, among older programs."""

import os
from typing import Any

from _mesh import BIN, LIMIT_S, Mesh, check
from _releases import for_releases, run_with_releases, start


@for_releases(before="0.8.0")
def an_old_node_refuses_only_an_explicit_key(mesh: Mesh, release: Any) -> None:
    old = start(mesh, release, "old", "a")
    mesh.wait_ready(old)
    worker = mesh.ctl_stream(old, "reply", "cart", "--echo", "--sticky", "-H", "cache=miss")
    error = mesh.ctl(old, "req", "cart", "keyed", "--affinity", "ada", code=1)[1]
    check("VERSION_MISMATCH" in error and "0.8.0 or later; not executed" in error, error)
    check(worker.out() == "", f"the handler has not run: {worker.out()}")
    answer = mesh.json(old, "req", "cart", "plain", "-H", "tenant=acme")
    check(answer["value"] == "plain", f"headers fail no call: {answer}")


@for_releases(before="0.8.0")
def the_library_enforces_the_limit_at_an_old_node(mesh: Mesh, release: Any) -> None:
    old = start(mesh, release, "old", "a")
    mesh.wait_ready(old)
    lock = os.path.join(mesh.folder, "lock")  # a command fails if another one runs
    mesh.ctl_stream(old, "reply", "jobs", "--concurrency", "1", "--command",
                    f"mkdir '{lock}' && sleep 0.2 && rmdir '{lock}' && cat")
    callers = [mesh.run("req", [os.path.join(BIN, "weftctl"), "-s", old.clients, "-t",
                                f"{LIMIT_S}s", "req", "jobs", str(number)]) for number in range(5)]
    for number, caller in enumerate(callers):
        check(caller.wait_exit() == 0 and caller.out() == f"{number}\n", caller.log())


@for_releases(before="0.8.0")
def an_old_handler_gets_a_request_with_a_key_and_headers(mesh: Mesh, release: Any) -> None:
    new = start(mesh, release, "new", "a")
    mesh.wait_ready(new)
    mesh.ctl_stream(new, "reply", "cart", "--echo", programs=release.programs)
    out, _ = mesh.ctl(new, "req", "cart", "tea", "--affinity", "ada", "-H", "tenant=acme")
    check(out == "tea\n", f"it answers: {out!r}")


if __name__ == "__main__":
    run_with_releases([an_old_node_refuses_only_an_explicit_key,
                       the_library_enforces_the_limit_at_an_old_node,
                       an_old_handler_gets_a_request_with_a_key_and_headers])
