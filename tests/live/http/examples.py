"""examples.py - the examples of the HTTP API in each language that people copy."""

import http.server
import os
import subprocess
import sys
import threading

from _http import GO_CACHE, OPEN, Api, api_key
from _mesh import SOURCE, check, run_tests
from _web import ask, need_port, start

FOLDER = os.path.join(SOURCE, "examples", "http")
RUNNERS = {"price.sh": ["sh"], "price.php": ["php"], "price.rb": ["ruby"],
           "price.py": [sys.executable], "price.go": ["go", "run"], "Price.java": ["java"]}


class FlakyProxy(http.server.BaseHTTPRequestHandler):
    """Forwards calls to a node, but replaces its first responses by server.faults: a status, or
    None to close the connection. Records each key and the node's response in server.calls."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        headers = {name: self.headers[name] for name in ("Authorization", "Idempotency-Key")
                   if name in self.headers}
        status, text = ask(self.server.node, self.path, "POST", headers, body=body)
        self.server.calls.append((headers.get("Idempotency-Key"), status, text))
        if self.server.faults:
            status, text = self.server.faults.pop(0), "<html>try again</html>"
        if status is not None:
            self.send_response(status)
            self.send_header("Content-Length", str(len(text.encode())))
            self.end_headers()
            self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


def run(name, port, key):
    return subprocess.run(
        [*RUNNERS[name], os.path.join(FOLDER, name)], capture_output=True, text=True, check=False,
        env={**os.environ, "WEFT": f"http://127.0.0.1:{port}", "WEFT_KEY": key,
             "GOCACHE": GO_CACHE, "GOFLAGS": "-mod=mod"})


def each_language_retries_its_write_and_reports_errors(mesh):
    check(set(os.listdir(FOLDER)) == set(RUNNERS), "each example is run")
    key, users = api_key(mesh, "shop")
    a = start(mesh, "a", *OPEN, "--set", "auth.chain=users", "--set", f"auth.users_file={users}",
              "--set", 'permissions={"shop": ["read:**", "update:prices/**", "modify:**"]}')
    mesh.wait_ready(a)
    proxy = http.server.HTTPServer(("127.0.0.1", 0), FlakyProxy)
    proxy.node, keys = a, set()
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    for name in RUNNERS:
        done = run(name, a.web, "wrong")
        check(done.returncode != 0 and "auth.chain" in done.stdout + done.stderr,
              f"{name} reports the node's error: {done}")
        # curl's --retry covers timeouts and statuses, but not a closed connection.
        proxy.faults, proxy.calls = [503, 504 if name == "price.sh" else None], []
        done = run(name, proxy.server_port, key)
        check(done.returncode == 0, f"{name}: {done}")
        check(len(proxy.calls) == 3 and len(set(proxy.calls)) == 1,
              f"{name} has one key and causes one write: {proxy.calls}")
        keys.add(proxy.calls[0][0])
        call = Api(a, key)
        topic = call.ok("fetch", selector="prices/tea")["topics"][0]
        check(topic["value"] == {"eur": 4.2} and topic["version"] in done.stdout,
              f"{name}: {topic}")
        call.ok("remove", selector="prices/tea")
    check(len(keys - {None}) == len(RUNNERS), f"the keys differ: {keys}")


if __name__ == "__main__":
    need_port()
    run_tests([each_language_retries_its_write_and_reports_errors])
