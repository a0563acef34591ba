"""weft-hooks at nodes of earlier releases: they ask the web server as today's do. Rooms are new."""

import os
import sys

sys.path.insert(0, os.path.dirname(__file__))
from _hooks import HOOKS, OPEN, need_hooks, open_shop, serve, write  # noqa: E402
from _mesh import check  # noqa: E402
from _releases import run_with_releases, start_mesh  # noqa: E402


def a_web_server_answers_at_old_nodes(mesh, release):
    rules = ("--set", "auth.chain=handler:shop,allow", *OPEN[2:])
    old, new = start_mesh(mesh, release, ("old", "new"), *rules)
    shop = open_shop(mesh)
    shop.answers = {"/cart": (200, "application/json", "7"),
                    "/login": lambda _, post: (200, "application/json", '{"decision": "%s"}' % (
                        "deny" if post["principal"] == "eve" else "abstain"))}
    hooks = serve(mesh, shop, old, {"request cart": "/cart", "login shop": "/login"})
    for node in (old, new):
        check(mesh.ctl(node, "--user", "ada", "req", "--wait", "5s", "cart")[0] == "7\n", "a cart")
        mesh.ctl(node, "--user", "eve", "node", "ls", code=1)
    check({post["principal"] for post in shop.posted("/cart")} == {"ada"}, "it hears who asks")
    check(hooks.process.poll() is None, "it goes on")


def rooms_need_new_nodes(mesh, release):
    old, = start_mesh(mesh, release, ("old",), *OPEN)
    open_shop(mesh).server_close()
    config = ('{"servers": "%s", "sign_file": "%s/sign",'
              ' "hooks": {"room online": "http://127.0.0.1:9/"}}' % (old.clients, mesh.folder))
    hooks = mesh.run("weft-hooks", [HOOKS, write(mesh, "hooks.json", config)])
    hooks.wait_log("room online: .* can't be watched: INVALID_ARGUMENT")


if __name__ == "__main__":
    need_hooks()
    run_with_releases([a_web_server_answers_at_old_nodes, rooms_need_new_nodes])
