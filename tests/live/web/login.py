"""Browsers that come through a proxy, or bring a cookie: who they are, and which limits hold."""

import os
import struct
import threading

from _mesh import check, run_tests
from _web import ask, need_port, start
from _websocket import HELLO, WebSocket, frame, wait_message, wire

AUTHENTICATE, DECISION = 28, 29
ALLOW, DENY, ABSTAIN = 1, 2, 3
WELCOME, ACCESS_DENIED, LIMIT_REACHED = "welcome", 33, 48


connections = []  # stay open


def login(node, headers, secret=None):
    """WELCOME, or the code of REFUSED."""
    sock = WebSocket(node, **headers)
    connections.append(sock)
    check(sock.status == 101, f"a WebSocket with {headers}: {sock.status}")
    sock.send(frame(wire.HELLO, {**HELLO, **({7: secret} if secret else {})}, correlation=1))
    kind, said, _ = wait_message(lambda: sock.receive()[1], wire.WELCOME, wire.REFUSED)
    return WELCOME if kind == wire.WELCOME else wire.number(said, 1)


def came_from(address):
    return {"X-Forwarded-For": f"127.0.0.1, {address}"}


PERMIT = ["--set", 'permissions={"*": ["*"]}']


def limits_count_the_client_behind_a_proxy_that_is_believed(mesh):
    limit = ["--set", "sessions.per_address=2", *PERMIT]
    a = start(mesh, "a", "--set", "web.proxies=127.0.0.1", *limit)
    b = start(mesh, "b", *limit)
    mesh.wait_ready(a, b)
    for _ in range(2):
        check(login(a, came_from("203.0.113.9")) == WELCOME, "two of one address")
    check(login(a, came_from("203.0.113.9")) == LIMIT_REACHED, "are as many as may come")
    check(login(a, came_from("203.0.113.10")) == WELCOME, "another address has its own limits")
    rows = mesh.json(a, "session", "ls", "--filter", "$ClientIP is '203.0.113.9'")["sessions"]
    check(len(rows) == 2, f"the mesh knows where they are: {rows}")
    check(login(a, came_from("203.0.113.11:4711")) == WELCOME, "some proxies add the port")
    rows = mesh.json(a, "session", "ls", "--filter", "$ClientIP is '203.0.113.11'")["sessions"]
    check(len(rows) == 1, f"which is not kept: {rows}")
    for _ in range(4):
        check(login(b, came_from("203.0.113.9")) == WELCOME, "b believes nobody")


class Guard(wire.Client):
    """An authentication handler that knows one secret."""

    def __init__(self, node):
        self.asked = []
        super().__init__(node.clients)
        kind, fields, _ = self.call(wire.REGISTER, {1: 2, 2: "site"})
        check(kind == wire.DONE, f"registered: {fields}")

    def receive(self, kind, fields, body, correlation):
        if kind != AUTHENTICATE:
            super().receive(kind, fields, body, correlation)
            return
        secret = fields.get(3, b"").decode()
        self.asked.append(secret)
        name = wire.fields_encode({1: "$Principal", 2: "ada"})
        code = ALLOW if secret == "c00kie" else DENY if secret else ABSTAIN
        self.send(DECISION, {1: code}, struct.pack("<I", len(name)) + name if code == ALLOW
                  else b"", correlation)


def a_cookie_stands_in_for_credentials(mesh):
    path = os.path.join(mesh.folder, "a.json")
    with open(path, "w") as file:
        file.write('{"auth": {"chain": ["handler:site", "anonymous"]}, '
                   '"permissions": {"*": ["*"]}, "web": {"cookie": "sid"}}')
    a = start(mesh, "a", "-c", path)
    mesh.wait_ready(a)
    guard, is_over = Guard(a), threading.Event()

    def serve():
        while not is_over.is_set():
            guard.progress(0.05)
    thread = threading.Thread(target=serve)
    thread.start()
    try:
        for cookie, secret, asked, answer in (
                ("theme=dark; sid=c00kie", None, "c00kie", WELCOME),
                ("sid=stolen", None, "stolen", ACCESS_DENIED),
                ("sid=c00kie", "token", "token", ACCESS_DENIED),
                ("", "c00kie", "c00kie", WELCOME),
                ("xsid=c00kie", None, "", WELCOME),
                ("sid=" + "x" * 5000, None, "", WELCOME)):
            told = login(a, {"Cookie": cookie}, secret)
            check(told == answer and guard.asked == [asked],
                  f"{cookie[:30]} and {secret}: {told}, and the handler was asked {guard.asked}")
            guard.asked.clear()
        rows = mesh.json(a, "session", "ls", "--filter", "$Principal is 'ada'")["sessions"]
        check(len(rows) == 2, f"the handler says who it is: {rows}")
    finally:
        is_over.set()
        thread.join()
    check("c00kie" not in a.log(), "no secret is logged")


SITE = "live.example.org"


def pages_come_through_the_proxies_that_people_use(mesh):
    a = start(mesh, "a", "--set", f"web.names={SITE}", "--set", "web.proxies=127.0.0.1", *PERMIT)
    for headers in ({"X-Forwarded-Proto": "https"},  # haproxy, and nginx as the manual says
                    {"X-Forwarded-Proto": "wss"},    # Traefik
                    {"X-Forwarded-Proto": "http"},   # nginx behind a balancer with the certificate
                    {"X-Forwarded-Proto": "https", "Host": f"{SITE}:443"}):  # $host:$server_port
        page = {"Host": SITE, "Origin": f"https://{SITE}", **came_from("203.0.113.9"), **headers}
        check(login(a, page) == WELCOME, f"with {headers}")
    apache = WebSocket(a, Host="127.0.0.1:8310", Origin=f"https://{SITE}")
    check(apache.refusal()[0] == 4403, "one without ProxyPreserveHost gets a reason")
    a.wait_log(rf" page-refused .* origin=https://{SITE} host=127.0.0.1:8310\n")


def what_comes_through_a_proxy_is_not_from_this_machine(mesh):
    """The proxy may add no header that says so."""
    proxy = ["--set", "web.proxies=127.0.0.1"]
    a = start(mesh, "a", *proxy, *PERMIT)
    for page in ("/metrics", "/status.json"):
        status, why = ask(a, page)
        check(status == 403 and "web.token_file" in why, f"{page}: {status} {why}")
    check(ask(a, "/healthz")[0] == 200, "health checks are for everybody")
    good = ["--set", "web.clients=false"], ["--set", "shared.file=shared.json"], PERMIT, \
        ["--set", "web.proxies=10.0.0.5"]
    for warns, settings in ((True, []), *((False, words) for words in good)):
        b = mesh.spawn("b", *proxy, *settings, "--check-config")
        check(b.wait_exit() == 0 and ('"permissions": {' in b.log()) == warns,
              f"without rules, everybody outside can do everything: {settings} {b.log()}")


def a_node_that_became_open_through_a_proxy_says_so(mesh):
    a = start(mesh, "a")
    check(login(a, {}) == WELCOME and login(a, came_from("203.0.113.9")) == WELCOME, "as before")
    a.wait_log(r' warn open why="browsers connect through a proxy, .*permissions"\n')


def files_with_secrets_are_for_the_node_alone(mesh):
    path = os.path.join(mesh.folder, "tokens")
    with open(path, "w") as file:
        file.write("0123456789abcdef\n")
    for mode, is_open in ((0o644, True), (0o640, False)):
        os.chmod(path, mode)
        a = start(mesh, f"n{mode}", "--set", f"web.token_file={path}")
        mesh.wait_ready(a)  # Warnings come after the line that start() waits for.
        check(("every user of this machine can read" in a.log()) == is_open, f"{mode:o} {a.log()}")


def an_origin_that_can_never_match_is_named(mesh):
    a = start(mesh, "a", "--set", 'web.origins=["https://a.example", "*"]')
    a.wait_log(r" warn config why=\"web.origins has '\*', which matches no origin")


def bad_settings_end_the_start(mesh):
    for setting, why in (("web.proxies=10.0.0.5,proxy.example", "web.proxies has 'proxy.example'"),
                         ("web.cookie=sid=1", "web.cookie is 'sid=1'")):
        node = mesh.spawn("a", "--set", setting)
        check(node.wait_exit() == 2 and why in node.log(), f"{setting}: {node.log()}")


need_port()
run_tests([limits_count_the_client_behind_a_proxy_that_is_believed,
           pages_come_through_the_proxies_that_people_use,
           what_comes_through_a_proxy_is_not_from_this_machine,
           a_node_that_became_open_through_a_proxy_says_so,
           files_with_secrets_are_for_the_node_alone,
           a_cookie_stands_in_for_credentials, an_origin_that_can_never_match_is_named,
           bad_settings_end_the_start])
