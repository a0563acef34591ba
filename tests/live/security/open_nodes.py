"""A cluster that requires logins refuses a node that was started without its configuration, but
`auth` can still be added to an open cluster node by node."""

import signal

from _gated_logins import HASH
from _identity import write
from _mesh import Mesh, check, run_tests

REASON = "the cluster requires logins, but b has no `auth` settings"


def secured(mesh: Mesh) -> list[str]:
    users = write(mesh, "users", f"ann {HASH} admin\n")
    return ["--set", f"auth.users_file={users}", "--set", 'permissions={"admin": ["*"]}']


def a_node_without_its_configuration_is_refused(mesh: Mesh) -> None:
    a = mesh.start("a", *secured(mesh))
    b = mesh.spawn("b", seeds=[a])
    check(b.wait_exit() == 4, b.log())
    a.wait_log(f"refused name=b .*{REASON}")
    check(REASON in b.log() and " info ready" not in b.log(), b.log())
    on_purpose = "--set", "auth.chain=anonymous", "--set", 'permissions={"*": ["*"]}'
    mesh.start("b", *on_purpose, seeds=[a]).wait_log(" info ready")


def auth_is_added_node_by_node(mesh: Mesh) -> None:
    nodes = dict(zip("abc", mesh.trio()))
    for name, words in [("a", secured(mesh)), ("b", []), ("b", secured(mesh)), ("c", []),
                        ("c", secured(mesh))]:
        old = nodes.pop(name)
        old.signal(signal.SIGTERM)
        check(old.wait_exit() == 0, old.log())
        nodes[name] = mesh.start(name, *words, seeds=[*nodes.values()])
        nodes[name].wait_log("(?s) joined .*members=3.* ready")


run_tests([a_node_without_its_configuration_is_refused, auth_is_added_node_by_node])
