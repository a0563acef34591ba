"""_web.py - nodes with a web port, and requests to it."""

import gzip
import http.client
import os
import re
import subprocess
import sys

from _mesh import BIN, wait_until


def need_port():
    """Ends the test as skipped if this build has no web port."""
    done = subprocess.run([os.path.join(BIN, "weftd"), "--web", "--check-config"],
                          capture_output=True, text=True, check=False)
    if "was built without a web port" in done.stderr:
        print("SKIPPED: weftd was built without a web port")
        sys.exit(77)


def start(mesh, name, *words, **options):
    """A node with a web port; node.web is its number."""
    node = mesh.start(name, "--web", "--set", "web.port=0", *getattr(mesh, "web_mode", ()),
                      *words, **options)
    node.web = int(node.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    return node


def in_both_modes(*tests):
    """Returns each test twice: with WebSockets on the core's thread, and on the web threads."""
    def in_mode(test, name, is_inline):
        def run(mesh):
            mesh.web_mode = "--set", f"web.inline={is_inline}"
            test(mesh)
        run.__name__ = f"{test.__name__}_{name}"
        return run
    return [in_mode(test, *mode) for test in tests
            for mode in (("inline", "true"), ("threaded", "false"))]


def request(node, path, method="GET", headers=None, host="127.0.0.1", body=None):
    """Returns (status, headers, text)."""
    connection = http.client.HTTPConnection(host, node.web, timeout=30)
    try:
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        body = answer.read()
        if answer.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
        return answer.status, answer.headers, body.decode()
    finally:
        connection.close()


def ask(node, path, *words, **options):
    """Returns (status, text)."""
    status, _, text = request(node, path, *words, **options)
    return status, text


def headers_of(node, path):
    return request(node, path)[1]


def metrics(node, headers=None):
    """name{labels} -> value"""
    text = ask(node, "/metrics", headers=headers)[1]
    rows = re.findall(r"^([a-z_]+(?:\{.*\})?) (\S+)$", text, re.MULTILINE)
    return {name: float(value) for name, value in rows}


def wait_metric(node, name, judge, claim):
    return wait_until(lambda: judge(metrics(node).get(name, -1)), claim)
