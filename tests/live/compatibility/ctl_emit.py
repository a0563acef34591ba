"""libweft and weftctl at nodes without emitted messages: a clear error."""

from typing import Any

from _mesh import Mesh, check, wait_until
from _releases import for_releases, run_with_releases, start


@for_releases(before="0.4.0")
def an_old_node_is_named_as_the_reason(mesh: Mesh, release: Any) -> None:
    old = start(mesh, release, "old", "a")
    mesh.wait_ready(old)
    for words in (("topic", "emit", "a", "x"), ("topic", "sub", "a", "--emitted")):
        error = mesh.ctl(old, *words, code=1)[1]
        check("VERSION_MISMATCH" in error and "0.4.0 or later" in error, f"{words}: {error}")
    named = ("-t", "300ms", "session", "open", "--name", "n")  # it tries until its timeout
    wait_until(lambda: "a named session needs a node of 0.4.0" in mesh.ctl(old, *named, code=1)[1],
               "a name is refused with its reason")


if __name__ == "__main__":
    run_with_releases([an_old_node_is_named_as_the_reason])
