"""clients.py - the HTTP API with real clients and their default settings: directly, over TLS,
and behind nginx and HAProxy.

Each program in runtimes/ runs once, with a plan. A line of the plan is a call: method, URL, token,
framing of the body (none, whole or stream) and the body's file, separated by tabs. The program
prints the status and the body of each response on one line."""

import http.server
import json
import os
import signal
import subprocess
import sys
import threading

from _balancers import HAPROXY, NGINX, PROXY, need, run_http_proxies
from _http import GO_CACHE, OPEN, Api, api_key, hold
from _mesh import check, run_tests, wait_until
from _tls import ECDSA, Pair
from _web import need_port, start

RUNTIMES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "runtimes")
CLIENTS = {"curl": ["bash", "calls.sh"], "fetch": ["node", "calls.mjs", "fetch"],
           "http.request": ["node", "calls.mjs", "request"], "php": ["php", "calls.php"],
           "requests": [sys.executable, "calls.py"], "ruby": ["ruby", "calls.rb"],
           "go": ["go", "run", "calls.go"], "java": ["java", "Calls.java"]}
BEHIND = ["--set", f"web.proxies={PROXY}", "--set", 'permissions={"*": ["*"]}']
VALUE = {"text": "x" * 100000}


def routes(mesh, nodes, pair):
    """Returns name -> URL. The direct ones lead to the first node."""
    return {"direct": f"http://127.0.0.1:{nodes[0].web}",
            "direct-tls": f"https://127.0.0.1:{nodes[0].web}",
            **run_http_proxies(mesh, nodes, pair)}


def write(mesh, name, text):
    path = os.path.join(mesh.folder, name)
    with open(path, "w", encoding="utf-8") as file:
        file.write(text)
    return path


def trusting(mesh, pair):
    """Returns an environment in which each runtime trusts the certificate."""
    store = os.path.join(mesh.folder, "trusted.p12")
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", pair.certificate, "-keystore",
                    store, "-storepass", "public"], check=True, capture_output=True)
    names = "SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"
    return {**os.environ, **dict.fromkeys(names, pair.certificate), "GOCACHE": GO_CACHE,
            "JAVA_TOOL_OPTIONS": f"-Djavax.net.ssl.trustStore={store} "
                                 "-Djavax.net.ssl.trustStorePassword=public"}


def plan(mesh, urls, key):
    """Yields (line of the plan, status, test of the response's JSON)."""
    files = {framing: write(mesh, framing, json.dumps({"path": f"t/{framing}", "value": VALUE}))
             for framing in ("none", "whole", "stream")}
    large = write(mesh, "large", " " * 3_000_000)
    batch = write(mesh, "batch", json.dumps({"writes": [
        {"op": "set", "path": "b", "value": VALUE}, {"op": "emit", "path": "b", "value": VALUE},
        {"op": "remove", "selector": "b"}]}))
    for name, url in urls.items():
        def call(method, target, framing="none", token=key, file=None):
            return "\t".join((method, f"{url}/api/{target}", token, framing,
                              file or files[framing]))

        for framing in ("whole", "stream"):
            yield call("POST", "set", framing, "wrong"), 401, lambda got: "error" in got
            if name.startswith("direct"):  # proxies have limits of their own
                yield call("POST", "set", framing, file=large), 413, lambda got: "error" in got
            yield call("POST", "set", framing), 200, lambda got: "version" in got
        yield call("GET", "fetch?selector=t/%2B"), 200, \
            lambda got: [row["value"] for row in got["topics"]] == [VALUE, VALUE]
        yield call("POST", "remove?selector=t/%2B"), 200, lambda got: got == {"removed": 2}
        yield call("POST", "emit", "whole"), 200, lambda got: got == {"dropped": 0}
        yield call("POST", "batch", "stream", file=batch), 200, \
            lambda got: got["failed"] == 0 and got["results"][2] == {"removed": 1}


def each_client_calls_by_each_route(mesh):
    pair, (key, users) = Pair(mesh, "live", ECDSA), api_key(mesh, "shop")
    a = start(mesh, "a", *OPEN, *BEHIND, *pair.words(), "--set", "auth.chain=users",
              "--set", f"auth.users_file={users}")
    mesh.wait_ready(a)
    calls, environment = list(plan(mesh, routes(mesh, [a], pair), key)), trusting(mesh, pair)
    path = write(mesh, "plan", "\n".join(line for line, _, _ in calls))
    for name, words in CLIENTS.items():
        done = subprocess.run([*words, path], cwd=RUNTIMES, env=environment, capture_output=True,
                              text=True, timeout=200, check=False)
        responses = done.stdout.splitlines()
        for (line, status, is_right), response in zip(calls, responses):
            check(response[:3] == str(status) and is_right(json.loads(response[4:])),
                  f"{name}, {line}: {response[:300]}")
        check(done.returncode == 0 and len(responses) == len(calls),
              f"{name} ends at {calls[len(responses):][:1]}: {done.stderr}")


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()

    def log_message(self, *_):
        pass


class Browser:
    """Chromium with an EventSource for each route."""

    def __init__(self, mesh, site, urls):
        self.names = {f"{url}/api/events?selector=chat/7": name for name, url in urls.items()}
        self.process = mesh.run("chromium", ["node", os.path.join(RUNTIMES, "event_sources.mjs"),
                                             f"{site}/", *self.names])

    def events(self, kind):
        """Returns name of the route -> data of its events of that type."""
        found = {name: [] for name in self.names.values()}
        for url, what, data in map(json.loads, self.process.out().split("\n")[:-1]):
            check(what not in ("closed", "missed"), f"{self.names[url]}: {what}")
            found[self.names[url]] += [data] * (what == kind)
        return found

    def wait_messages(self, count):
        wait_until(lambda: min(map(len, self.events("message").values())) >= count,
                   f"each route has {count} messages", 60)
        for name, messages in self.events("message").items():
            values = [json.loads(data)["value"] for data in messages]
            check(values == list(range(count)), f"{name} has each once, in order: {values}")


def event_sources_survive_a_drain_and_a_restart(mesh):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site, pair = f"http://127.0.0.1:{server.server_port}", Pair(mesh, "live", ECDSA)
    words = [*OPEN, *BEHIND, *pair.words(), "--set", f"web.origins={site}",
             "--set", "drain.limit=2m"]
    a = start(mesh, "a", *words)
    b = start(mesh, "b", *words, seeds=[a])
    mesh.wait_agreed(a, b)
    Api(b).ok("keep", selector="chat/**", last=100)
    browser = Browser(mesh, site, routes(mesh, [a, b], pair))
    wait_until(lambda: all(browser.events("ready").values()), "each stream is open", 90)

    def publish(node, number):
        wait_until(lambda: Api(node)("publish", path="chat/7", value=number)[0] == 200, "published")

    def direct_attempts():
        """Counts the responses with 200 that had no `ready`, for the slower direct route."""
        opened, ready = browser.events("open"), browser.events("ready")
        return min(len(opened[name]) - len(ready[name]) for name in ("direct", "direct-tls"))

    publish(b, 0)
    browser.wait_messages(1)
    release = hold(mesh, b, Api(a))  # keeps the drain going
    a.signal(signal.SIGTERM)
    wait_until(lambda: direct_attempts() >= 1, "the browser reconnects to the draining node")
    publish(b, 1)
    release()
    check(a.wait_exit() == 0, "a has drained")
    publish(b, 2)
    a = start(mesh, "a", *words, "--set", f"web.port={a.web}", seeds=[b])
    mesh.wait_agreed(a, b)
    browser.wait_messages(3)
    b.signal(signal.SIGTERM)  # the proxies have moved their streams there
    check(b.wait_exit() == 0, "b has drained")
    publish(a, 3)
    browser.wait_messages(4)


if __name__ == "__main__":
    need_port()
    need(HAPROXY)
    need(NGINX)
    run_tests([each_client_calls_by_each_route, event_sources_survive_a_drain_and_a_restart])
