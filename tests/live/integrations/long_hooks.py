"""Two weft-hooks, one of which is killed every 5 s, under 200 requests a second, while users come
and go. Each request has one outcome and is posted at most once, and in the end the shop knows who
is online. Then what else takes minutes: a split, a shop that is down, many users who move."""

import asyncio
import json
import os
import random
import resource
import signal
import time

from _cuts import start_behind_cut
from _hooks import (EVERYONE, HOOKS, OPEN, RESTRICTED, Online, Shop, free_port, name_addresses,
                    open_shop, serve, write)
from _mesh import check, in_own_network, sized, wait_until
from _python import until, weft
from _side_by_side import run_side_by_side
from _web import start

SECONDS = sized(30, 120)  # every fifth process is stopped instead of killed, so at least 25
OUTAGE_S, CROWD = sized(40, 600), sized(300, 1000)
REQUESTS_A_SECOND, KILL_EVERY_S, USERS = 200, 5, 20
NEWS_S = 60  # another process takes over, begins with a list, and holds back those who left


class Killer:
    """Kills one process after the other, or lets it stop, and starts it anew."""

    def __init__(self, mesh, nodes, shop):
        self.mesh, self.count = mesh, 0
        self.words = [[HOOKS, write(mesh, f"{node.node_name}.json", json.dumps({
            "servers": node.clients, "sign_file": os.path.join(mesh.folder, "sign"),
            "hooks": {"request cart": shop.url("/cart"), "room online": shop.url("/online")}}))]
            for node in nodes]
        self.running = [mesh.run("weft-hooks", words) for words in self.words]

    async def run(self, end_s):
        while time.monotonic() < end_s:
            await asyncio.sleep(KILL_EVERY_S)
            at = self.count % 2
            how = signal.SIGTERM if self.count % 5 == 4 else signal.SIGKILL
            self.running[at].signal(how)
            await asyncio.to_thread(self.running[at].wait_exit)
            self.running[at] = self.mesh.run("weft-hooks", self.words[at])
            self.count += 1


async def ask(client, end_s):
    """number -> how it ended, all requests."""
    outcomes = {}

    async def one(number):
        try:
            outcomes[number] = await client.request("cart", number, wait=2)
        except weft.Error as error:
            outcomes[number] = error.code.name

    begun, calls = time.monotonic(), []
    while time.monotonic() < end_s:
        while len(calls) < (time.monotonic() - begun) * REQUESTS_A_SECOND:
            calls.append(asyncio.create_task(one(len(calls))))
        await asyncio.sleep(0.005)
    await asyncio.gather(*calls)
    return outcomes


async def come_and_go(nodes, dice, end_s):
    """Returns the clients of the users who are online at the end, by name."""
    online = {}
    while time.monotonic() < end_s:
        name = f"user{dice.randrange(USERS)}"
        if name in online:
            await online.pop(name).close()
        else:
            online[name] = weft.Client(dice.choice(nodes).clients, principal=name)
            await online[name].open()
        await asyncio.sleep(dice.random())
    return online


def each_request_is_posted_at_most_once_and_the_last_news_are_true(mesh):
    a = mesh.start("a", *OPEN, *EVERYONE)
    b = mesh.start("b", *OPEN, *EVERYONE, seeds=[a])
    mesh.wait_agreed(a, b)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online,
                    "/cart": lambda _, post: (200, "application/json", json.dumps(post["value"]))}
    killer = Killer(mesh, (a, b), shop)

    async def run():
        end_s = time.monotonic() + SECONDS
        async with weft.Client(a.clients) as client:
            outcomes, _, users = await asyncio.gather(
                ask(client, end_s), killer.run(end_s), come_and_go((a, b), random.Random(), end_s))
            end = time.monotonic() + NEWS_S
            while set(online.users) != set(users) and time.monotonic() < end:
                await asyncio.sleep(0.1)
            check(set(online.users) == set(users),
                  f"the shop knows {sorted(online.users)}, there are {sorted(users)}")
            for user in users.values():
                await user.close()
        return outcomes

    outcomes = asyncio.run(run())
    posts = [post["value"] for post in shop.posted("/cart")]
    check(len(posts) == len(set(posts)), f"{len(posts) - len(set(posts))} were posted twice")
    ended = {}
    for number, outcome in outcomes.items():
        name = "OK" if outcome == number else str(outcome)
        ended[name] = ended.get(name, 0) + 1
    print(f"{killer.count} processes ended; {len(outcomes)} requests: {ended}; "
          f"{online.lists} lists, {len(online.heard)} posts about users")
    check(set(ended) <= {"OK", "HANDLER_LOST", "REJECTED"}, f"{ended}")
    rejected = {number for number, outcome in outcomes.items() if outcome == "REJECTED"}
    check(not rejected & set(posts), "what is rejected while a process stops was not posted")
    check(ended["OK"] > 0.95 * len(outcomes), f"{ended}")


def after_a_split_the_shop_knows_all(mesh):
    """The larger side tells meanwhile that the other's users are gone."""
    rooms = (*EVERYONE, "--set", "rooms.node_grace=3s")
    a = start_behind_cut(mesh, "a", "127.0.0.2", *OPEN, *rooms)
    b = start_behind_cut(mesh, "b", "127.0.0.3", *OPEN, *rooms, seeds=[a])
    mesh.wait_agreed(a, b)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online, "/cart": (200, "application/json", "7")}
    killer = Killer(mesh, (a, b), shop)
    streams = [mesh.ctl_stream(node, "--user", name, "topic", "sub", "x")
               for node, name in ((a, "ada"), (b, "bob"))]
    wait_until(lambda: online.lists and set(online.users) == {"ada", "bob"}, "both are online",
               NEWS_S)
    for node in (a, b):
        node.way.cut()
    wait_until(lambda: "left" in online.heard, "a side misses the other's user", NEWS_S)
    for node in (a, b):
        node.way.heal()
        node.way.let_out()
    wait_until(lambda: set(online.users) == {"ada", "bob"}, "both are online again", 2 * NEWS_S)
    time.sleep(NEWS_S / 2)
    check(set(online.users) == {"ada", "bob"} and len(streams) == len(killer.running),
          f"and it stays so: {online.users} {online.heard}")


def a_short_split_sets_nobody_offline(mesh):
    """The second process takes over, and has never seen the user who came during the split."""
    both_sides = (*EVERYONE, "--set", "writes.require_larger_side=false")
    a = start_behind_cut(mesh, "a", "127.0.0.4", *OPEN, *both_sides)
    b = start_behind_cut(mesh, "b", "127.0.0.5", *OPEN, *both_sides, seeds=[a])
    mesh.wait_agreed(a, b)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    serve(mesh, shop, a, {"room online": "/online"})
    mesh.ctl_stream(b, "--user", "bob", "session", "open")
    wait_until(lambda: online.lists == 1, "the first process posts the list", NEWS_S)
    serve(mesh, shop, b, {"room online": "/online"})
    posts = len(shop.posts)
    for node in (a, b):
        node.way.cut()
    mesh.ctl_stream(a, "--user", "late", "session", "open")
    wait_until(lambda: any([user["principal"] for user in post["users"]] == ["bob"]
                           for post in shop.posted("/online")[posts:]), "b's side posts", NEWS_S)
    for node in (a, b):
        node.way.heal()
        node.way.let_out()
    wait_until(lambda: online.lists >= 2, "a list follows the split", 2 * NEWS_S)
    check(set(online.users) == {"bob", "late"} and not online.dropped,
          f"nobody was offline: {online.dropped} {online.heard}")


def the_smaller_side_posts_nothing_and_says_why(mesh):
    a = start_behind_cut(mesh, "a", "127.0.0.6", *OPEN, *EVERYONE)
    b = start_behind_cut(mesh, "b", "127.0.0.7", *OPEN, *EVERYONE, seeds=[a])
    mesh.wait_agreed(a, b)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    serve(mesh, shop, a, {"room online": "/online"})
    wait_until(lambda: online.lists == 1, "the first process posts the list", NEWS_S)
    second = serve(mesh, shop, b, {"room online": "/online"})
    for node in (a, b):
        node.way.cut()
    mesh.ctl_stream(a, "--user", "ada", "session", "open")
    mesh.ctl_stream(b, "--user", "bob", "session", "open")
    second.wait_log("no notifications are sent.*not on the larger side", NEWS_S)
    check("the role needs" not in second.log(), f"the role is not blamed: {second.log()}")
    check(set(online.users) == {"ada"}, f"only the larger side has posted: {online.heard}")
    for node in (a, b):
        node.way.heal()
        node.way.let_out()
    wait_until(lambda: set(online.users) == {"ada", "bob"}, "the shop hears of bob", 2 * NEWS_S)


def a_takeover_without_view_mesh_posts_departures_before_the_list(mesh):
    """bob's `left` is due between the first process's death and the takeover."""
    a = mesh.start("a", *RESTRICTED, *EVERYONE)
    shop, online = open_shop(mesh), Online()
    shop.answers = {"/online": online}
    _, bob = (mesh.ctl_stream(a, "--user", name, "session", "open") for name in ("ada", "bob"))
    first = serve(mesh, shop, a, {"room online": "/online"})
    wait_until(lambda: len(online.users) == 2, "the first process posts")
    serve(mesh, shop, a, {"room online": "/online"})
    wait_until(lambda: online.lists == 1, "its list", NEWS_S)
    bob.signal(signal.SIGTERM)
    time.sleep(8)  # half of the time for which `left` is held back
    first.kill()
    wait_until(lambda: set(online.users) == {"ada"}, "the second process posts bob's end", NEWS_S)
    check(online.lists == 1, f"without a list: {online.heard}")
    wait_until(lambda: online.lists == 2, "the list follows", 3 * NEWS_S)
    check(online.dropped == {"bob"}, f"{online.dropped}")


def nobody_is_offline_because_a_node_with_many_users_is_killed(mesh):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    a = start(mesh, "a", *OPEN, *EVERYONE)
    shop, online, later = open_shop(mesh), Online(), free_port()
    shop.answers = {"/online": online}
    servers = ",".join(f"ws://127.0.0.1:{port}" for port in (a.web, later))

    async def run():
        users = [weft.Client(servers, principal=f"user{i}") for i in range(CROWD)]
        await asyncio.gather(*(user.open() for user in users))
        b = await asyncio.to_thread(mesh.start, "b", *OPEN, *EVERYONE, "--set", f"web.port={later}",
                                    seeds=[a])
        await asyncio.to_thread(mesh.wait_agreed, a, b)
        await asyncio.to_thread(serve, mesh, shop, a, {"room online": "/online"})  # it moves, too
        await until(lambda: len(online.users) == CROWD, "the shop knows them")
        a.kill()
        await until(lambda: {user.node for user in users} == {"b"}, "all are back")
        last = f"user{CROWD - 1}"
        await users.pop().close()
        # Both must hold at once: the first pages of a list lack a user whom a later one can have.
        await until(lambda: last not in online.users and len(online.users) == online.count,
                    "the shop hears of the user who left, and has all pages of any list")
        gone = [user["principal"] for post in shop.posted("/online") if post["event"] == "left"
                for user in post["users"]]
        check(gone in ([], [last]) and len(online.users) == CROWD - 1, f"and no other: {gone}")
        await asyncio.gather(*(user.close() for user in users))

    asyncio.run(run())


def a_shop_that_was_down_hears_what_is_true(mesh):
    a = mesh.start("a", *OPEN, *EVERYONE)
    shop, online = open_shop(mesh, starts_late=True), Online()
    shop.answers = {"/online": online}
    serve(mesh, shop, a, {"room online": "/online"})

    async def run():
        users = await come_and_go([a], random.Random(), time.monotonic() + OUTAGE_S)
        shop.start()
        await asyncio.to_thread(wait_until, lambda: online.heard, "a post comes", 2 * NEWS_S)
        await until(lambda: set(online.users) == set(users), "the shop knows who is online")
        await asyncio.gather(*(user.close() for user in users.values()))

    asyncio.run(run())


def a_name_that_leads_to_a_private_address_later_is_refused(mesh):
    """libcurl remembers a name's address for a minute."""
    if not in_own_network(a_name_that_leads_to_a_private_address_later_is_refused, "10.1.2.3"):
        return
    a, secret = mesh.start("a"), open_shop(mesh).secret
    shop = Shop(secret)
    private = Shop(secret, shop.port, "10.1.2.3")
    shop.answers = private.answers = {
        "/cart": lambda handler, _: handler.reply(200, "application/json", "7", Connection="close")}
    name_addresses(mesh, shop="127.0.0.1")
    hooks = serve(mesh, shop, a, {"request cart": f"http://shop:{shop.port}/cart"})
    mesh.ctl(a, "req", "cart")
    name_addresses(mesh, shop="10.1.2.3")
    wait_until(lambda: 'add "10.1.2.3"' in mesh.ctl(a, "req", "cart", code=None)[1], "refused", 120)
    check(not private.posts and 'add "10.1.2.3"' in hooks.log(), "nothing went there")


if __name__ == "__main__":
    run_side_by_side([a_takeover_without_view_mesh_posts_departures_before_the_list,
                      after_a_split_the_shop_knows_all, a_short_split_sets_nobody_offline,
                      the_smaller_side_posts_nothing_and_says_why,
                      a_name_that_leads_to_a_private_address_later_is_refused,
                      a_shop_that_was_down_hears_what_is_true,
                      nobody_is_offline_because_a_node_with_many_users_is_killed,
                      each_request_is_posted_at_most_once_and_the_last_news_are_true], at_once=6)
