"""_hooks.py - what the live tests of weft-hooks share: a web server, and what it knows."""

import base64
import hashlib
import hmac
import http.server
import json
import os
import socket
import subprocess
import sys
import threading
import time

from _mesh import BIN

HOOKS = os.path.join(BIN, "weft-hooks")
OPEN = ["--set", "auth.chain=allow", "--set", 'permissions={"*": ["*"]}']
# Only what a room's hook needs: neither view_mesh nor view_session.
RESTRICTED = [*OPEN[:3], "permissions=" + json.dumps(
    {"*": ["enter_room", "view_room", "read:hooks/**", "update:hooks/**", "modify:hooks/**"]})]
EVERYONE = ["--set", "rooms.everyone=online"]


def need_hooks():
    """Ends the test as skipped if this build has no weft-hooks."""
    if not os.path.exists(HOOKS):
        print("SKIPPED: weft-hooks was not built: libcurl4-openssl-dev is missing")
        sys.exit(77)


class Shop(http.server.ThreadingHTTPServer):
    """A web server. `answers` has, by path, what to do with a post: (status, type, text), or a
    function of the handler and the post. A server that `starts_late` refuses connections until
    start(). Set its answers first, because a client that retries can post at once."""

    daemon_threads = True
    request_queue_size = 1024  # more clients at once are turned away by the kernel

    def __init__(self, secret, port=0, host="127.0.0.1", tls=None, starts_late=False):
        self.secret, self.posts, self.answers = secret, [], {}
        super().__init__((host, port), ShopHandler, bind_and_activate=False)
        self.server_bind()
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.port = self.server_address[1]
        if not starts_late:
            self.start()

    def start(self):
        self.server_activate()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # as from a killed weft-hooks
            super().handle_error(request, client_address)

    def url(self, path):
        return f"http://127.0.0.1:{self.port}{path}"

    def posted(self, path):
        return [post for at, post, _ in self.posts if at == path]


class ShopHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *words):
        pass

    def is_signed(self, body):
        """As the libraries for Standard Webhooks judge."""
        name, at = self.headers["webhook-id"], self.headers["webhook-timestamp"]
        key = base64.b64decode(self.server.secret.removeprefix("whsec_"))
        wanted = hmac.new(key, f"{name}.{at}.".encode() + body, hashlib.sha256).digest()
        signatures = self.headers["webhook-signature"].split(" ")
        return (abs(time.time() - int(at)) < 30 and
                "v1," + base64.b64encode(wanted).decode() in signatures)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not self.is_signed(body):
            self.reply(401, "text/plain", "not signed")
            return
        post = json.loads(body)
        self.server.posts.append((self.path, post, self.headers["webhook-id"]))
        answer = self.server.answers[self.path]
        if callable(answer):
            answer = answer(self, post)
        if answer:
            self.reply(*answer)

    def reply(self, status, kind, text, **headers):
        text = text if isinstance(text, bytes) else text.encode()
        self.send_response(status)
        if kind:
            self.send_header("Content-Type", kind)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


def write(mesh, name, text):
    path = os.path.join(mesh.folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    os.chmod(path, 0o600)
    return path


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as sock:
        return sock.getsockname()[1]


def open_shop(mesh, program=HOOKS, starts_late=False):
    secret = subprocess.run([program, "--new-secret"], capture_output=True, text=True,
                            check=True).stdout
    write(mesh, "sign", "# ours\n" + secret)
    return Shop(secret.strip(), starts_late=starts_late)


def serve(mesh, shop, node, hooks, program=HOOKS, env=None, **keys):
    """Starts weft-hooks and waits until it is connected, and the node has its handlers."""
    def complete(hook):
        if isinstance(hook, dict):
            return hook | {"url": complete(hook["url"])}
        return hook if "://" in hook else shop.url(hook)

    config = {"servers": node.clients, "sign_file": os.path.join(mesh.folder, "sign"),
              "hooks": {name: complete(hook) for name, hook in hooks.items()}, **keys}
    path = write(mesh, f"hooks{len(mesh.processes)}.json",
                 "// the shop's\n" + json.dumps(config, indent=2))
    process = mesh.run("weft-hooks", [program, path], env=env)
    for name in hooks:
        process.wait_log("connected to" if name.startswith("room ") else f"serves {name}\n")
    return process


class Online:
    """Who is online, as a shop knows it from its posts. `dropped`: who was ever set offline."""

    def __init__(self):
        self.users, self.order, self.heard, self.lists = {}, 0, [], 0
        self.dropped, self.count = set(), 0

    def __call__(self, _, post):
        if post["order"] > self.order:
            self.order = post["order"]
            self.heard.append(post["event"])
            users = {} if post.get("first") else dict(self.users)
            for user in post["users"]:
                if post["event"] == "left":
                    users.pop(user["principal"], None)
                else:
                    users[user["principal"]] = user["sessions"]
            self.dropped |= set(self.users) - set(users)
            self.count = post["count"]
            self.users = users  # only now: the test's thread waits for it
            self.lists += bool(post.get("first"))
        return 204, None, ""


def name_addresses(mesh, **addresses):
    """Lets these names lead to these addresses. Only for a test in a network of its own."""
    is_first = not os.path.exists(os.path.join(mesh.folder, "hosts"))
    lines = [f"{address} {name}\n" for name, address in addresses.items()]
    path = write(mesh, "hosts", "".join(lines))
    if is_first:
        subprocess.run(["mount", "--bind", path, "/etc/hosts"], check=True)
