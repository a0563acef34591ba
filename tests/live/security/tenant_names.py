"""Operators' pages and conditions show a tenant's names only to those who may see them."""

import pathlib

from _mesh import Mesh, Node, check, run_tests, wait_until
from _mqtt import connect
from _user_plant import HASH, login, start
from _web import ask

PATH, TOKEN = "teams/acme/merger", "0123456789abcdef"
RULES = ('permissions={"admin": ["*"], "guest": ["read:news"], "acme": ["read:teams/acme/**"],'
         ' "watcher": ["view_mesh"]}')
USERS = f"root {HASH} admin\nada {HASH} acme\nbob {HASH} watcher\n"


def as_user(mesh: Mesh, user: str) -> list[str]:
    password = pathlib.Path(mesh.folder, "password")
    password.touch(0o600)
    password.write_text("secret")
    return ["--user", user, "--password-file", str(password)]


def start_worker(mesh: Mesh, name: str, chain: str, *pairs: str) -> Node:
    """Starts a node with a web port, and a worker for PATH."""
    node = start(mesh, name, USERS, RULES, "web.port=0", *pairs, chain=chain)
    node.web = int(node.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    mesh.ctl_stream(node, *as_user(mesh, "root"), "reply", PATH, "ok")
    return node


def wait_worker(node: Node, path: str, **headers: str) -> None:
    series = f'weft_handler_workers{{kind="request",path="{path}"}} 1\n'
    wait_until(lambda: series in ask(node, "/metrics", headers=headers)[1], series)


def a_local_reader_without_a_token_gets_only_sums(mesh: Mesh) -> None:
    for name, chain in (("a", "users"), ("b", "users,anonymous")):
        node = start_worker(mesh, name, chain, "auth.anonymous_roles=guest")
        wait_worker(node, "/other")
        for page in ("/metrics", "/status.json", "/readyz", "/healthz", "/api/handlers"):
            check("acme" not in ask(node, page)[1], f"{page} names no tenant")


def a_token_shows_the_paths(mesh: Mesh) -> None:
    tokens = pathlib.Path(mesh.folder, "tokens")
    tokens.touch(0o600)
    tokens.write_text(TOKEN + "\n")
    node = start_worker(mesh, "a", "users", f"web.token_file={tokens}")
    wait_worker(node, PATH, Authorization=f"Bearer {TOKEN}")
    check(ask(node, "/metrics")[0] == 401, "others get nothing")


def paths_that_guests_may_list_need_no_token(mesh: Mesh) -> None:
    wait_worker(start_worker(mesh, "a", "users,anonymous", "auth.anonymous_roles=watcher"), PATH)


def conditions_name_a_session_only_with_view_session(mesh: Mesh) -> None:
    a = start(mesh, "a", USERS, RULES, "sessions.inbox_messages=10")
    b = start(mesh, "b", USERS, RULES, "sessions.inbox_messages=10", seeds=[a])
    mesh.wait_agreed(a, b)
    device, office = connect(b, "acme-pump", persistent=True, **login("ada")), connect(a, "office")
    device.subscribe(PATH)
    device.disconnect()
    for _ in range(9):
        office.publish(PATH)

    def status(user: str) -> str:
        return "".join(mesh.ctl(a, *as_user(mesh, user), "check", "cluster", "--nodes", "2"))

    wait_until(lambda: "the inbox of acme-pump" in status("root"), "an operator sees the name")
    text = status("bob")
    check("inbox-nearly-full" in text and "acme" not in text, text)


run_tests([a_local_reader_without_a_token_gets_only_sums, a_token_shows_the_paths,
           paths_that_guests_may_list_need_no_token,
           conditions_name_a_session_only_with_view_session])
