"""hooks.py - weft-hooks: what a web server answers reaches the mesh, and each request is posted at
most once, also to servers that answer late, wrongly, half or not at all."""

import asyncio
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request

from _hooks import HOOKS, OPEN, Shop, free_port, name_addresses, need_hooks, open_shop, serve, write
from _mesh import BIN, SOURCE, check, in_own_network, need, run_tests, wait_until
from _proxy import Forwarder
from _python import until, weft
from _tls import ECDSA, Pair
from _web import start

PRIVATE = ("10.1.2.3", "169.254.7.7")  # in a network namespace of the test
PUBLIC = "203.0.113.5"  # the same
EXAMPLES = os.path.join(SOURCE, "examples", "hooks")


def answers_become_those_of_a_handler(mesh):
    a = mesh.start("a", *OPEN)
    shop = open_shop(mesh)
    shop.answers = {
        "/json": (200, "application/json", '{"eur":12345678901234567890}'),
        "/php": (200, "text/html; charset=UTF-8", "[1]"), "/text": (200, "text/plain", "hello"),
        "/picture": (200, "image/png", b"\x89PNG\0"), "/nothing": (204, None, ""),
        "/no": (422, "text/plain", "no tea left"), "/page": (404, "text/html", "<h1>?</h1>"),
        "/wrong": (200, "text/html", "<h1>maintenance</h1>"), "/broken": (500, "text/plain", "x"),
        "/moved": (302, "text/plain", "")}
    serve(mesh, shop, a, {f"request {path[1:]}": path for path in shop.answers},
          expose_errors=True)
    for path, wanted, said in (
            ("json", "OK", '{"eur":12345678901234567890}'), ("php", "OK", "[1]"),
            ("text", "OK", "hello"), ("picture", "OK", "iVBORwA="), ("nothing", "OK", ""),
            ("no", "REJECTED", "no tea left"), ("page", "REJECTED", "404"),
            ("wrong", "HANDLER_ERROR", "JSON"), ("broken", "HANDLER_ERROR", "500"),
            ("moved", "HANDLER_ERROR", "302")):
        out, problems = mesh.ctl(a, "--user", "ada", "req", "--type", "json", path + "/x",
                                 '{"item": "tea", "n": 12345678901234567890}', code=None)
        check(said in out + problems and (wanted == "OK" or wanted in problems),
              f"{path}: {out} {problems}")
        posts = shop.posted("/" + path)
        check(len(posts) == 1 and posts[0]["value"] == {"item": "tea", "n": 12345678901234567890}
              and posts[0]["path"] == path + "/x" and posts[0]["principal"] == "ada"
              and posts[0]["hook"] == "request", f"{path}: {posts}")
    mesh.ctl(a, "req", "--type", "binary", "text", "AP8=")
    check((shop.posted("/text")[-1]["value"], shop.posted("/text")[-1]["type"]) ==
          ("AP8=", "binary"), "bytes are in base64")


def a_request_is_posted_at_most_once(mesh):
    """Also if a kept connection breaks: libcurl would repeat what it can."""
    a = mesh.start("a")
    shop = open_shop(mesh)

    def cut(handler, post):
        """Answers the first request, and cuts the connection of the next one."""
        if post["value"] == "first":
            return 200, "text/plain", "kept"
        handler.connection.shutdown(socket.SHUT_RDWR)
        handler.close_connection = True
        return None

    def half(handler, _):
        handler.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf")
        handler.close_connection = True

    def late(_, __):
        time.sleep(3)
        return 200, "text/plain", "late"

    shop.answers = {"/cut": cut, "/half": half, "/late": late,
                    "/large": (200, "text/plain", "x" * (1024 * 1024 + 1))}
    serve(mesh, shop, a, {f"request {path[1:]}": path for path in shop.answers})
    check(mesh.ctl(a, "req", "--type", "string", "cut", "first")[0] == "kept\n", "it is answered")
    for path, wanted, wait in (("cut", "HANDLER_ERROR", "5s"), ("half", "HANDLER_ERROR", "5s"),
                               ("late", "TIMEOUT", "1s"), ("large", "HANDLER_ERROR", "5s")):
        problems = mesh.ctl(a, "-t", wait, "req", "--type", "string", path, "x", code=1)[1]
        check(wanted in problems, f"{path}: {problems}")
    time.sleep(1)
    for path in shop.answers:
        count = len(shop.posted(path))
        check(count == (2 if path == "/cut" else 1), f"{path} was posted {count} times")


class Relay(Forwarder):
    """Forwards one client to a node and records what the client sends. After the node has sent
    MARK, its further bytes are held back until `released` is set."""

    MARK = "hold what follows"

    def __init__(self, node):
        self.sent, self.released = b"", threading.Event()
        super().__init__(node.clients)

    def prepare(self, connection):
        self.stop_listening()

    def to_node(self, chunks):
        for chunk in chunks:
            self.sent += chunk
            yield chunk

    def to_client(self, chunks):
        for chunk in chunks:
            yield chunk
            if self.MARK.encode() in chunk:
                self.released.wait()


def a_deadline_is_left_to_the_node(mesh):
    """The relay holds back the node's CANCEL, so the timer of weft-hooks always fires first. A
    failure sent then would race with the node's TIMEOUT."""
    need("python3")
    a = mesh.start("a")
    shop, gate, relay = open_shop(mesh), threading.Event(), Relay(a)
    shop.answers = {"/slow": lambda _, post: gate.wait() and (200, "application/json", "7"),
                    "/fast": (200, "application/json", "7")}

    async def run(process):
        async with weft.Client(a.clients) as client:
            calls = [asyncio.ensure_future(client.request("queued", i, timeout=120))
                     for i in range(64)]
            await until(lambda: len(shop.posts) == 64, "further posts must queue")
            for path in ("response", "handshake", "queued"):
                relay.released.clear()
                outcome, = await asyncio.gather(client.request(path, Relay.MARK, timeout=2),
                                                return_exceptions=True)
                line = re.compile(rf"request {path}: \S+: (.+)\n")
                await until(lambda: line.search(process.log()), f"{path}: the timeout is logged")
                relay.released.set()
                await client.request("fast", 0)  # its response follows all that was sent before
                reason = line.search(process.log()).group(1)
                check(reason.encode() not in relay.sent, f"{path}: the node received {reason!r}")
                check(outcome.code == weft.Code.TIMEOUT, f"{path}: {outcome}")
            gate.set()
            await asyncio.gather(*calls)

    with socket.create_server(("127.0.0.1", 0)) as mute:
        asyncio.run(run(serve(mesh, shop, relay, {
            "request response": "/slow", "request queued": "/slow", "request fast": "/fast",
            "request handshake": "https://%s:%d/" % mute.getsockname()}, expose_errors=True)))


def a_shop_that_starts_late_is_reached(mesh):
    a = mesh.start("a")
    shop = open_shop(mesh, starts_late=True)
    shop.answers = {"/cart": (200, "application/json", "7")}
    serve(mesh, shop, a, {"request cart": "/cart"}, expose_errors=True)
    problems = mesh.ctl(a, "-t", "1s", "req", "cart", code=1)[1]
    check("HANDLER_ERROR" in problems and "not sent" in problems, problems)
    threading.Timer(1, shop.start).start()
    check(mesh.ctl(a, "-t", "5s", "req", "cart")[0] == "7\n", "the request waited for the shop")
    check(len(shop.posts) == 1, "it was posted once")


def a_shop_gets_64_at_a_time_and_too_many_are_an_overload(mesh):
    need("python3")
    a = mesh.start("a")
    shop, gate = open_shop(mesh), threading.Event()
    shop.answers = {"/cart": lambda _, post: gate.wait() and (200, "application/json", "7")}
    serve(mesh, shop, a, {"request cart": "/cart"})

    async def run():
        async with weft.Client(a.clients) as client, weft.Client(a.clients) as other:
            calls = [asyncio.ensure_future(client.request("cart", i, timeout=120))
                     for i in range(64)]
            await until(lambda: len(shop.posts) == 64, "64 are posted")
            calls += [asyncio.ensure_future((client, other)[i % 2].request("cart", i, timeout=120))
                      for i in range(64, 1100)]
            await until(lambda: sum(call.done() for call in calls) == 12, "1,024 wait")
            check(len(shop.posts) == 64, f"the shop has {len(shop.posts)} at a time")
            gate.set()
            return await asyncio.gather(*calls, return_exceptions=True)

    refused = [outcome for outcome in asyncio.run(run()) if outcome != 7]
    check(len(refused) == 12 and all(why.code == weft.Code.OVERLOADED and "busy" in str(why)
                                     for why in refused), f"{refused}")
    check(len({post["value"] for post in shop.posted("/cart")}) == len(shop.posts) == 1088, "once")


def a_certificate_proves_the_shop(mesh):
    a, pair, other = mesh.start("a"), Pair(mesh, "shop", ECDSA), Pair(mesh, "other", ECDSA)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(pair.certificate, pair.key)
    secret = open_shop(mesh).secret
    shop, misnamed = (Shop(secret, host=host, tls=tls) for host in ("127.0.0.1", "127.0.0.2"))
    shop.answers = misnamed.answers = {"/cart": (200, "application/json", "7")}
    for path, server, keys in (("unknown", shop, {}),
                               ("other", shop, {"authorities": other.certificate}),
                               ("misnamed", misnamed, {"authorities": pair.certificate}),
                               ("good", shop, {"authorities": pair.certificate})):
        url = "https://%s:%d/cart" % server.server_address
        serve(mesh, server, a, {f"request {path}": url}, expose_errors=True, **keys)
        out, why = mesh.ctl(a, "req", path, code=None)
        check(out == "7\n" if path == "good" else "certificate" in why and "not sent" in why,
              f"{path}: {out}{why}")
    check((len(shop.posts), misnamed.posts) == (1, []), "only the good one was posted")


def logins_are_decided(mesh):
    a = mesh.start("a", "--set", "auth.chain=handler:shop,allow", "--set", "auth.step_timeout=2s",
                   "--set", 'permissions={"*": ["*"]}')
    shop = open_shop(mesh)
    decisions = {
        "ada": '{"decision": "allow", "roles": ["customer", "eu"], "properties": {"tier": "gold"},'
               ' "principal": "ada-7", "lasts": "1h"}',
        "nil": '{"decision": "allow", "roles": null, "properties": null, "principal": null,'
               ' "lasts": null}',
        "ned": '{"decision": "allow", "properties": {"tier": null}}',
        "eve": '{"decision": "deny"}', "bob": '{"decision": "abstain"}', "php": "<h1>hello</h1>",
        "odd": '{"decision": "allow", "roles": "customer"}', "old": '{"allow": true}'}

    def decide(_, post):
        return 200, "application/json", decisions.get(post["principal"], '{"decision": "abstain"}')

    shop.answers = {"/login": decide}
    log = serve(mesh, shop, a, {"login shop": "/login"})
    password = write(mesh, "password", "tea\n")
    for name, code in (("ada", 0), ("eve", 1), ("bob", 0), ("php", 1), ("odd", 1), ("old", 1),
                       ("nil", 0), ("ned", 0)):
        problems = mesh.ctl(a, "--user", name, "--password-file", password, "node", "ls",
                            code=code)[1]
        check(code == 0 or "ACCESS_DENIED" in problems, f"{name}: {problems}")
    seen = {post["principal"]: post for post in shop.posted("/login")}
    check(seen["ada"]["secret"] == "tea" and "$ClientIP" in seen["ada"]["properties"],
          f"the shop is told: {seen['ada']}")
    check("tea" not in log.log(), "no log has secrets")
    stream = mesh.run("ada", [os.path.join(BIN, "weftctl"), "-s", a.clients, "--user", "ada",
                              "--password-file", password, "topic", "sub", "x"])
    stream.wait_log("ready")
    row = next(row for row in mesh.json(a, "session", "ls", "--keys", "$Principal,$Roles,tier")
               ["sessions"] if row["properties"].get("tier"))
    check(row["properties"]["$Principal"] == "ada-7" and "customer" in
          row["properties"]["$Roles"], f"what the shop gave: {row}")


def claims_of_a_login_come_back_in_requests(mesh):
    a = mesh.start("a", "--set", "auth.chain=anonymous,handler:shop", *OPEN[2:],
                   "--set", "auth.step_timeout=30s")
    shop = open_shop(mesh)
    accepted = {'{"team": ["acme", 9007199254740991, -1], "org": "a,b", "none": null, "no": []}':
                {"org": ["a,b"], "team": ["-1", "9007199254740991", "acme"]},
                r'{"team": ["a/b", "\\u0000"]}': {"team": ["\\u0000"]}, "[]": {}, "null": {}}
    denied = ['["acme"]', '"acme"', '{"team": 1.5}', '{"team": 9007199254740993}',
              '{"team": true}', '{"team": {"id": "a"}}', '{"team": [["a"]]}', '{"team": [null]}',
              r'{"team": "acme\u0000x"}', json.dumps({"team": list(range(1000))}),
              json.dumps({"team": list(range(1025))})]
    cases = [*accepted, *denied]
    shop.answers = {"/cart": (200, "application/json", "7"), "/login": lambda _, post: (
        200, "application/json", '{"decision": "allow", "roles": ["eu", "member"], "claims": %s}'
        % cases[int(post["principal"])])}
    serve(mesh, shop, a, {"login shop": "/login", "request cart": "/cart"})
    for number, claims in enumerate(cases):
        error = mesh.ctl(a, "--user", str(number), "req", "cart", code=int(claims in denied))[1]
        check(claims in accepted or "ACCESS_DENIED" in error, f"{claims[:40]}: {error}")
    seen = [(post["roles"], post["claims"]) for post in shop.posted("/cart")]
    check(seen == [(["eu", "member"], claims) for claims in accepted.values()], f"{seen}")


def missing_topics_are_told_until_they_are_taken(mesh):
    a = mesh.start("a")
    shop = open_shop(mesh)

    times = []

    def make(handler, post):
        times.append(time.monotonic())
        if len(times) == 1:
            return handler.reply(503, "text/plain", "busy", **{"Retry-After": "2"})
        if len(times) == 2:
            return 500, "text/plain", "not yet"
        mesh.ctl(a, "topic", "set", post["selector"], "7")
        return 204, None, ""

    shop.answers = {"/products": make, "/gone": (410, None, "")}
    serve(mesh, shop, a, {"missing products": "/products", "missing gone": "/gone"})
    mesh.ctl_stream(a, "topic", "sub", "gone/tea")
    stream = mesh.ctl_stream(a, "topic", "sub", "products/tea")
    wait_until(lambda: '"7"' in stream.out() or ":7" in stream.out(), "the topic has come")
    ids = [name for path, _, name in shop.posts if path == "/products"]
    check(len(ids) == 3 and len(set(ids)) == 1, f"one id, three posts: {shop.posts}")
    check(times[1] - times[0] > 1.99, f"no post comes before Retry-After: {times}")
    check(len(shop.posted("/gone")) == 1, "410 ends the retries")


def a_slow_dns_name_stalls_no_other_hook(mesh):
    a, shop = mesh.start("a"), open_shop(mesh)
    shop.answers = {"/cart": (200, "application/json", "7")}
    env = dict(os.environ, LD_PRELOAD=mesh.library("_slow_dns.c"),
               ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
    late = shop.url("/cart").replace("127.0.0.1", "late.invalid")
    hooks = serve(mesh, shop, a, {"request cart": "/cart", "request slow": "http://slow.invalid/",
                                  "request late": late}, env=env)
    mesh.ctl(a, "-t", "2s", "req", "late", "expired", code=1)
    mesh.ctl(a, "-t", "2s", "req", "slow", code=1)
    hooks.wait_log("request slow: .*timed out")
    check(mesh.ctl(a, "req", "cart")[0] == "7\n", "the other hook is served")
    check(mesh.ctl(a, "-t", "20s", "req", "late")[0] == "7\n", "a slow name works in the end")
    check(len(shop.posted("/cart")) == 2, "a request that expired during its lookup is not posted")
    hooks.signal(signal.SIGTERM)
    check(hooks.wait_exit() == 0, "the lookup does not delay the shutdown")


def one_of_two_is_killed_or_stops(mesh):
    """Under requests all the time: each has one outcome, and was posted at most once."""
    a = mesh.start("a")
    shop = open_shop(mesh)
    shop.answers = {"/cart": lambda _, post: (200, "application/json", json.dumps(post["value"]))}
    hooks = {"request cart": "/cart"}
    serving = [serve(mesh, shop, a, hooks), serve(mesh, shop, a, hooks)]
    outcomes, is_over = {}, threading.Event()

    def call(first):
        for number in range(first, 10**9, 4):
            if is_over.is_set():
                return
            done = subprocess.run([os.path.join(BIN, "weftctl"), "-s", a.clients, "req", "--type",
                                   "json", "cart", str(number)], capture_output=True, text=True,
                                  check=False)
            outcomes[number] = done.stdout.strip() or done.stderr.split(": ")[1]

    callers = [threading.Thread(target=call, args=(first,), daemon=True) for first in range(4)]
    for caller in callers:
        caller.start()
    for how in (signal.SIGKILL, signal.SIGTERM, signal.SIGKILL):
        time.sleep(1)
        before = len(outcomes)
        serving[0].signal(how)
        check(serving.pop(0).wait_exit(15) == (0 if how == signal.SIGTERM else -how), "it ended")
        wait_until(lambda: len(outcomes) > before + 8, "the other one serves")
        serving.append(serve(mesh, shop, a, hooks))
    is_over.set()
    for caller in callers:
        caller.join()
    posts = [post["value"] for post in shop.posted("/cart")]
    check(len(posts) == len(set(posts)), "each request was posted at most once")
    wrong = {number: said for number, said in outcomes.items()
             if said != str(number) and said != "HANDLER_LOST"}
    check(not wrong, f"each request has its answer, or was lost with its process: {wrong}")
    check(sum(said == "HANDLER_LOST" for said in outcomes.values()) <= 8, f"few: {outcomes}")


def the_example_shops_work(mesh):
    """As in production: weft-hooks and the shop have passwords; customers log in by the shop."""
    open_shop(mesh).server_close()
    sign, port = os.path.join(mesh.folder, "sign"), free_port()
    ctl = os.path.join(BIN, "weftctl")
    line = subprocess.run([ctl, "passwd", "hooks", "--role", "hooks"], input="secret\n",
                          capture_output=True, text=True, check=True).stdout
    made = subprocess.run([ctl, "apikey", "shop", "--role", "shop"], capture_output=True, text=True,
                          check=True)
    tea = write(mesh, "tea", "tea\n")
    rights = {"hooks": ["register_handler", "authenticate"],
              "shop": ["update:orders/**", "modify:orders/**"],
              "customer": ["send_to_handler", "read:orders/$Principal"], "*": ["view_mesh"]}
    a = start(mesh, "a", "--set", "auth.chain=users,handler:shop", "--set", "web.api=true", "--set",
              f"auth.users_file={write(mesh, 'users', line + made.stdout)}",
              "--set", f"permissions={json.dumps(rights)}")
    with open(os.path.join(EXAMPLES, "hooks.json"), encoding="utf-8") as file:
        config = json.loads(re.sub(r"(^|\s)//.*", "", file.read()))
    config |= {"servers": a.clients, "sign_file": sign,
               "password_file": write(mesh, "password", "secret\n"),
               "hooks": {name: url.replace(":8000", f":{port}")
                         for name, url in config["hooks"].items()}}
    hooks = mesh.run("weft-hooks", [HOOKS, write(mesh, "hooks.json", json.dumps(config))])
    for name in config["hooks"]:
        hooks.wait_log("connected to" if name.startswith("room ") else f"serves {name}\n")
    knows = {**os.environ, "SIGN_FILE": sign, "PORT": str(port),
             "WEFT": f"http://127.0.0.1:{a.web}",
             "WEFT_KEY": re.search(r"weft_shop_\w+", made.stderr).group()}
    for order, runner, ending in (("7", "php", "php"), ("8", "node", "mjs")):
        if runner == "node":
            need("nodejs")
        server = ["-S", f"127.0.0.1:{port}"] if runner == "php" else []
        shop = mesh.run("shop", [runner, *server, os.path.join(EXAMPLES, f"shop.{ending}")],
                        env=knows)
        ada = ["--user", "ada", "--password-file", tea]
        ask = ["req", "--type", "json", "--wait", "5s", "cart/total"]
        check(json.loads(mesh.ctl(a, *ada, *ask, '{"tea": 2}')[0]) == {"for": "ada", "eur": 8.4},
              "ada's cart")
        check("there is no cake" in mesh.ctl(a, *ada, *ask, '{"cake": 1}', code=1)[1],
              "the shop says what is wrong")
        check("ACCESS_DENIED" in mesh.ctl(a, "--user", "bob", *ada[2:], *ask, "{}", code=1)[1],
              "bob's password is another one")
        page = mesh.ctl_stream(a, *ada, "topic", "sub", "orders/ada")
        subprocess.run([runner, os.path.join(EXAMPLES, f"ship.{ending}"), "ada", order], env=knows,
                       check=True)
        wait_until(lambda p=page, o=order: f'"{o}"' in p.out().replace("\\", "") and
                   "shipped" in p.out(), "ada hears that it has left")
        refuses_others(port)
        shop.kill()


def refuses_others(port):
    unsigned = urllib.request.Request(f"http://127.0.0.1:{port}/cart", b"{}")
    try:
        urllib.request.urlopen(unsigned, timeout=10).close()
        check(False, "the shop refuses others")
    except urllib.error.HTTPError as error:
        check(error.code == 401, f"the shop refuses others: {error}")


def private_addresses_need_an_entry(mesh):
    if not in_own_network(private_addresses_need_an_entry, *PRIVATE, PUBLIC):
        return
    a, first = mesh.start("a"), open_shop(mesh)
    shop = Shop(first.secret, host="0.0.0.0")
    shop.answers = {"/cart": (200, "application/json", "7")}
    own, never = (f"http://{address}:{shop.port}/cart" for address in PRIVATE)
    name_addresses(mesh, shop=PRIVATE[0])
    for url, networks, said in ((own, [], 'add "10.1.2.3" to "networks"'),
                                (f"http://shop:{shop.port}/cart", [], 'add "10.1.2.3" to'),
                                (never, ["128.0.0.0/1"], "is always blocked"),
                                (f"http://{PUBLIC}:{shop.port}/cart", [], "use https://"),
                                (f"HTTP://{PUBLIC}:{shop.port}/cart", [], "use https://"),
                                (own, ["10.0.0.0/8"], None)):
        hooks = serve(mesh, shop, a, {"request cart": url}, networks=networks, expose_errors=True)
        out, why = mesh.ctl(a, "req", "cart", code=None)
        check(out == "7\n" if said is None else said in why and said in hooks.log(), f"{out}{why}")
        check(len(shop.posts) == (said is None), "nothing goes there")
        hooks.signal(signal.SIGTERM)
        wait_until(lambda: not mesh.json(a, "handler", "ls")["handlers"], "its handler is gone")


def mistakes_are_named(mesh):
    open_shop(mesh).server_close()
    sign = os.path.join(mesh.folder, "sign")
    good = {"sign_file": sign, "hooks": {"request cart": "https://shop.example/cart"}}
    path = os.path.join(mesh.folder, "hooks.json")
    for change, wanted in (
            ({}, None), ({"hook": {}}, "unknown key 'hook'"),
            ({"hooks": {}}, "no hook is configured"),
            ({"hooks": {"cart": "https://shop.example/cart"}}, "unknown hook 'cart'"),
            ({"hooks": {"request cart": "shop/cart"}}, "'shop/cart' is not a URL"),
            ({"hooks": {"request cart": "ftp://shop/cart"}}, "is not a URL"),
            ({"hooks": {"request cart": "https://a:b@shop/cart"}}, "must not contain a user"),
            ({"networks": ["10.0.0.0/8", "169.254.0.0/16"]}, "unusable network '169.254.0.0/16'"),
            ({"networks": "10.0.0.0/8"}, "must be a list"), ({"servers": 7}, "must be a string"),
            ({"expose_errors": "yes"}, "true or false"),
            ({"sign_file": path + "-"}, "--new-secret"),
            ({"sign_file": path}, "accessible by others")):
        with open(path, "w", encoding="utf-8") as file:
            json.dump(good | change, file, indent=1)
        os.chmod(path, 0o644)
        done = subprocess.run([HOOKS, "--check", path], capture_output=True, text=True, check=False)
        check((done.returncode == 0) == (wanted is None) and (wanted or "") in done.stderr,
              f"{change}: {done}")


if __name__ == "__main__":
    need_hooks()
    run_tests([answers_become_those_of_a_handler, a_request_is_posted_at_most_once,
               a_deadline_is_left_to_the_node, a_shop_that_starts_late_is_reached,
               a_shop_gets_64_at_a_time_and_too_many_are_an_overload, a_certificate_proves_the_shop,
               logins_are_decided, claims_of_a_login_come_back_in_requests,
               missing_topics_are_told_until_they_are_taken,
               a_slow_dns_name_stalls_no_other_hook, one_of_two_is_killed_or_stops,
               the_example_shops_work,
               private_addresses_need_an_entry, mistakes_are_named])
