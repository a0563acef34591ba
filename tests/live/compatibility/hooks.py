"""weft-hooks at nodes of the latest release, and that release's weft-hooks at today's nodes. Its
configuration and its secrets work with both."""

import signal

from _hooks import EVERYONE, HOOKS, OPEN, Online, need_hooks, open_shop, serve, write
from _mesh import check, wait_until
from _releases import run_with_release, start_mesh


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
    check(all(post["roles"] == [] and post["claims"] == {} for post in shop.posted("/cart")),
          "posts have roles and claims")
    check(hooks.process.poll() is None, "it goes on")


def weft_hooks_is_upgraded_with_the_same_files(mesh, release):
    old_hooks = str(release.programs / "weft-hooks")
    new, old = start_mesh(mesh, release, ("new", "old"), "--set", "auth.chain=handler:shop,allow",
                          *OPEN[2:], *EVERYONE)
    shop, online = open_shop(mesh, old_hooks), Online()
    shop.answers = {"/cart": (200, "application/json", "7"), "/online": online,
                    "/login": (200, "application/json", '{"decision": "abstain"}'),
                    "/missing": (204, None, "")}
    urls = {"request cart": "/cart", "login shop": "/login", "missing prices": "/missing",
            "room online": "/online"}
    keys = {"principal": "hooks", "networks": ["172.18.0.0/16"],
            "password_file": write(mesh, "password", "open-sesame\n")}
    mesh.ctl_stream(old, "--user=ada", "session", "open")
    for turn, (program, node) in enumerate(((old_hooks, new), (HOOKS, old)), start=1):
        hooks = serve(mesh, shop, node, urls, program, **keys)
        check(mesh.ctl(new, "req", "--wait", "5s", "cart")[0] == "7\n", "a request is posted")
        mesh.ctl_stream(new, f"--user=user{turn}", "topic", "sub", f"prices/{turn}")
        wait_until(lambda n=turn: len(shop.posted("/missing")) == n, "so is a missing topic")
        check(f"user{turn}" in [post["principal"] for post in shop.posted("/login")], "and a login")
        wait_until(lambda n=turn: {"ada", f"user{n}"} <= set(online.users),
                   f"{program} posts the room with a higher order than all before")
        hooks.signal(signal.SIGTERM)
        check(hooks.wait_exit() == 0, "it stops cleanly")


if __name__ == "__main__":
    need_hooks()
    run_with_release([a_web_server_answers_at_old_nodes,
                      weft_hooks_is_upgraded_with_the_same_files])
