"""hooks_rooms.py - weft-hooks tells a web server who is online, whatever becomes of either."""

import json
import signal

import _shared as shared
from _hooks import EVERYONE, OPEN, RESTRICTED, Online, need_hooks, open_shop, serve, write
from _mesh import check, run_tests, wait_until

ROOM = {"room online": "/online"}


def enter(mesh, node, name):
    return mesh.ctl_stream(node, "--user", name, "session", "open")


def knows(online, users, lists):
    wait_until(lambda: online.users == users and online.lists >= lists,
               f"the shop knows {users}, {lists} lists; it has {online.users}, {online.heard}", 90)


def a_shop_knows_who_is_online(mesh):
    """Two processes, one of which tells: it is killed, stops, and another one writes its topic."""
    a = mesh.start("a", *OPEN, *EVERYONE)
    b = mesh.start("b", *OPEN, *EVERYONE, seeds=[a])
    mesh.wait_agreed(a, b)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    first = serve(mesh, shop, a, ROOM)
    ada, again, bob = enter(mesh, a, "ada"), enter(mesh, b, "ada"), enter(mesh, b, "bob")
    knows(online, {"ada": 2, "bob": 1}, 0)
    second = serve(mesh, shop, b, ROOM)
    again.signal(signal.SIGTERM)
    knows(online, {"ada": 1, "bob": 1}, 1)
    first.kill()
    bob.signal(signal.SIGTERM)
    knows(online, {"ada": 1}, 2)
    check(online.lists == 2 and online.dropped == {"bob"}, f"one list from each: {online.heard}")
    third = serve(mesh, shop, a, ROOM)
    second.signal(signal.SIGTERM)
    check(second.wait_exit(15) == 0, "it stops")
    knows(online, {"ada": 1}, 3)
    topic = mesh.json(a, "topic", "ls", "hooks/**")["topics"][0]["path"]
    mesh.ctl(b, "topic", "set", "--type", "int64", topic, "7")
    knows(online, {"ada": 1}, 4)
    ada.signal(signal.SIGTERM)
    knows(online, {}, 4)
    check(online.heard[-1] == "left" and third.process.poll() is None, f"{online.heard}")


def news_wait_for_a_shop_that_is_down(mesh):
    """It has taken a post without saying so, which comes again. A page is reloaded meanwhile."""
    a = mesh.start("a", *OPEN, *EVERYONE)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    ada = enter(mesh, a, "ada")
    serve(mesh, shop, a, ROOM)
    knows(online, {"ada": 1}, 1)
    posts, heard = len(shop.posts), len(online.heard)
    shop.answers["/online"] = lambda *post: online(*post) and (500, "text/plain", "later")
    enter(mesh, a, "bob")
    knows(online, {"ada": 1, "bob": 1}, 1)
    ada.signal(signal.SIGTERM)
    wait_until(lambda: mesh.json(a, "room", "count", "online")["count"] == 1, "her page is closed")
    for name in ("ada", "cem"):
        enter(mesh, a, name)
    wait_until(lambda: len(shop.posts) >= posts + 3, "the post comes again and again")
    repeated = {(post["order"], name) for _, post, name in shop.posts[posts:]}
    check(len(repeated) == 1, f"with the same order and id: {repeated}")
    shop.answers["/online"] = online
    knows(online, {"ada": 1, "bob": 1, "cem": 1}, 1)
    check(online.heard[heard:] == ["entered", "entered"], f"nothing of ada: {online.heard}")


def restarts_set_nobody_offline_who_comes_back(mesh):
    """First the mesh restarts under a weft-hooks that goes on, then both. Each time eve is back
    only after weft-hooks has the lease again."""
    a = mesh.start("a", *OPEN, *EVERYONE, "--set", "rooms.grace=1s")
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    hooks = serve(mesh, shop, a, ROOM)
    for name, ends_hooks in (("ada", False), ("bob", True), ("cem", False)):
        wait_until(lambda: mesh.json(a, "topic", "ls", "hooks/**", code=None)["topics"], "a lease")
        users = [enter(mesh, a, name), enter(mesh, a, "eve")]
        knows(online, {name: 1, "eve": 1}, 0)
        for process in (a, *users, *[hooks] * ends_hooks):
            process.kill()
        a = mesh.start("a", *OPEN, *EVERYONE, "--set", "rooms.grace=1s", port=a.port("clients"))
        hooks = serve(mesh, shop, a, ROOM) if ends_hooks else hooks
    check(online.dropped == {"ada", "bob"}, f"eve was never offline: {online.dropped}")
    orders = [post["order"] for post in shop.posted("/online")]
    check(orders == sorted(orders), f"{orders}")


def a_large_room_has_only_its_count(mesh):
    a = mesh.start("a", *RESTRICTED, *EVERYONE, "--set", "rooms.users_max=2")
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    users = [enter(mesh, a, name) for name in ("ada", "bob", "cem")]
    serve(mesh, shop, a, ROOM)
    knows(online, {}, 1)
    check(shop.posted("/online")[-1]["count"] == 3, f"{shop.posts}")
    for user in users[1:]:
        user.signal(signal.SIGTERM)
    knows(online, {"ada": 1}, 2)


def missing_permissions_are_named_and_may_come_later(mesh):
    def allow(*rights):
        return write(mesh, "rules.json", json.dumps(
            {"auth": {"chain": ["allow"]}, "permissions": {"*": ["enter_room", *rights]}}))

    a = mesh.start("a", "-c", allow(), *EVERYONE)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    enter(mesh, a, "ada")
    hooks = serve(mesh, shop, a, ROOM)
    hooks.wait_log(r"room online: .*ACCESS_DENIED.*update:hooks/\*\*")
    topics = [f"{right}:hooks/**" for right in ("read", "update", "modify")]
    allow(*topics)
    shared.reload(a)
    hooks.wait_log("the room can't be watched: ACCESS_DENIED: .*view_room", 60)
    allow(*topics, "view_room")
    shared.reload(a)
    knows(online, {"ada": 1}, 0)


if __name__ == "__main__":
    need_hooks()
    run_tests([a_shop_knows_who_is_online, news_wait_for_a_shop_that_is_down,
               restarts_set_nobody_offline_who_comes_back,
               a_large_room_has_only_its_count, missing_permissions_are_named_and_may_come_later])
