"""_http.py - what the live tests of the HTTP API share: calls, event streams and keys. Each answer
that a test gets is compared with openapi.json."""

import collections
import http.client
import json
import os
import re
import socket
import subprocess
import threading

import jsonschema

from _mesh import BIN, SOURCE, check, wait_until
from _web import start

OPEN = ["--set", "web.api=true"]
ALLOW = ["--set", "auth.chain=allow", "--set", 'permissions={"*": ["*"]}']  # any name is believed
GO_CACHE = os.path.abspath(os.path.join(BIN, "..", "go-cache"))  # net/http is compiled only once
with open(os.path.join(SOURCE, "web", "api", "openapi.json"), encoding="utf-8") as described:
    DESCRIBED = json.load(described)


def resolved(part):
    """The part of openapi.json without references, as a JSON Schema that allows no other fields."""
    if isinstance(part, list):
        return [resolved(item) for item in part]
    if not isinstance(part, dict):
        return part
    if "$ref" in part:
        found = DESCRIBED
        for name in part["$ref"].split("/")[1:]:
            found = found[name]
        return resolved(found)
    part = {name: resolved(value) for name, value in part.items()}
    if part.pop("nullable", False):
        part["type"] = [part["type"], "null"]
    return {"additionalProperties": False, **part} if part.get("type") == "object" else part


def judge(call, method, status, answer):
    operation = DESCRIBED["paths"].get(f"/api/{call}", {}).get(method.lower())
    if operation is None:
        check(status in (404, 405), f"openapi.json lacks {method} {call}, which answers {status}")
        return
    found = operation["responses"].get(str(status))
    check(found, f"openapi.json lacks the status {status} of {call}")
    schema = resolved(found)["content"]["application/json"]["schema"]
    faults = [fault.message for fault in jsonschema.Draft7Validator(schema).iter_errors(answer)]
    check(not faults, f"{call} answers {status} as openapi.json says: {faults}")
    if status != 200:
        says_no = "Nothing was done" in resolved(found)["description"]
        check(not (says_no and answer["error"]["mayHaveRun"]), f"{status} is a no: {answer}")


class Api:
    """Calls of one node over one connection, as a backend makes them."""

    def __init__(self, node, key=None, host="127.0.0.1", source="127.0.0.1"):
        self.node, self.headers = node, {"Authorization": f"Bearer {key}"} if key else {}
        self.connection = http.client.HTTPConnection(host, node.web, 30, (source, 0))

    def send(self, call, body=b"", method="POST", **headers):
        """(status, answer)"""
        self.connection.request(method, f"/api/{call}", body, {**self.headers, **headers})
        answer = self.connection.getresponse()
        said = json.loads(answer.read())
        judge(call.split("?")[0], method, answer.status, said)
        return answer.status, said

    def __call__(self, call, **fields):
        return self.send(call, json.dumps(fields))

    def get(self, call):
        return self.send(call, None, "GET")

    def ok(self, call, **fields):
        status, answer = self(call, **fields)
        check(status == 200, f"{call}: {status} {answer}")
        return answer

    def fails(self, wanted, code, call, **fields):
        status, answer = self(call, **fields)
        check((status, answer["error"]["code"]) == (wanted, code), f"{call}: {status} {answer}")
        return answer["error"]


def talk(node, text, seconds=3):
    """What the node answers to these bytes, until it ends the connection."""
    with socket.create_connection(("127.0.0.1", node.web)) as sock:
        sock.sendall(text)
        sock.settimeout(seconds)
        answer = b""
        try:
            while piece := sock.recv(65536):
                answer += piece
        except TimeoutError:
            answer += b"<open>"
        return answer


def encode(method, target, *headers, body=None):
    """Returns a request's bytes, with these header lines in this order. Adds Host unless they have
    one, and Content-Length if there is a body."""
    has_host = any(line.startswith("Host:") for line in headers)
    lines = [f"{method} {target} HTTP/1.1", *([] if has_host else ["Host: 127.0.0.1"]), *headers]
    if body is not None:
        lines.append(f"Content-Length: {len(body)}")
    return "\r\n".join([*lines, "", ""]).encode() + (body or b"")


class Response(collections.namedtuple("Response", "status headers body")):
    def json(self):
        return json.loads(self.body)

    def __repr__(self):
        return f"{self.status} {dict(self.headers)} {self.body[:300]}"


class Connection:
    """An HTTP connection that sends bytes as they are, and parses the responses. A reset raises
    an exception: the node must close in stages."""

    def __init__(self, node, source="127.0.0.1", preface=b"", tls=None):
        """preface: sent first, in the clear. tls: the Pair whose certificate the node has."""
        self.sock = socket.create_connection(("127.0.0.1", node.web), 30, (source, 0))
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sock.sendall(preface)
        if tls is not None:
            self.sock = tls.context.wrap_socket(self.sock, server_hostname="localhost")
        self.file = self.sock.makefile("rb")

    def send(self, data):
        self.sock.sendall(data)
        return self

    def response(self, has_body=True):
        """Reads the next response. A body without Content-Length stays in self.file."""
        line = self.file.readline()
        check(re.match(rb"HTTP/1\.1 \d{3} ", line), f"a status line: {line[:200]}")
        headers = http.client.parse_headers(self.file)
        length = int(headers.get("Content-Length", 0)) if has_body else 0
        return Response(int(line[9:12]), headers, self.file.read(length))

    def exchange(self, data):
        return self.send(data).response()

    def request(self, *words, **options):
        """Takes the arguments of encode()."""
        return self.exchange(encode(*words, **options))

    def is_usable(self):
        """Returns whether the next response is that of a new request."""
        return self.request("GET", "/healthz").body == b"ok\n"

    def is_closed(self):
        """Returns whether the connection ends without another byte."""
        return self.file.read(1) == b""

    def close(self):
        self.file.close()
        self.sock.close()


class Stream:
    """An event stream: a list of (event, data, id)."""

    def __init__(self, node, query, last_id=None, key=None, host="127.0.0.1"):
        headers = {"Last-Event-ID": last_id} if last_id else {}
        headers |= {"Authorization": f"Bearer {key}"} if key else {}
        self.connection = http.client.HTTPConnection(host, node.web, timeout=30)
        self.connection.request("GET", f"/api/events?{query}", headers=headers)
        self.sock = self.connection.sock
        self.answer = self.connection.getresponse()
        self.events = []
        check(self.answer.status == 200, f"a stream of {query}: {self.answer.status}")
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        event = {}
        try:
            for line in self.answer:
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name:
                    event[name] = value
                    continue
                if "data" in event or "event" in event or "data:" in event:
                    data = json.loads(event["data"]) if event.get("data") else None
                    self.events.append((event.get("event", "message"), data, event.get("id")))
                event = {}
        except (OSError, AttributeError, ValueError):
            pass  # closed here, or by the node

    def values(self):
        return [data["value"] for _, data, _ in self.events if data and "value" in data]

    def wait(self, count, claim):
        wait_until(lambda: len(self.values()) >= count, claim)

    def wait_ready(self):
        wait_until(lambda: "ready" in [name for name, _, _ in self.events], "`ready` has come")
        return self

    def wait_ended(self, claim):
        wait_until(lambda: not self.reader.is_alive(), claim)

    def last_id(self):
        """What a browser would send."""
        return next((name for _, _, name in reversed(self.events) if name is not None), None)

    def close(self):
        self.sock.shutdown(socket.SHUT_RDWR)  # the reader sees the end


def two(mesh, *words):
    a = start(mesh, "a", *OPEN, *words)
    b = start(mesh, "b", *OPEN, *words, seeds=[a])
    mesh.wait_ready(a, b)
    return a, b


def meanwhile(call):
    """Makes the call in a thread. Returns a function that waits for its result."""
    results = []
    thread = threading.Thread(target=lambda: results.append(call()), daemon=True)
    thread.start()
    return lambda: wait_until(lambda: results, "the call has ended")[0]


def hold(mesh, node, call):
    """Begins a request that a handler at the node holds. Returns a function that lets it end, and
    returns its result."""
    held, gate = (os.path.join(mesh.folder, name) for name in ("held", "gate"))
    mesh.ctl_stream(node, "reply", "slow", "--command",
                    f"touch {held}; until [ -e {gate} ]; do sleep 0.1; done; printf done")
    result = meanwhile(lambda: call("request", path="slow", timeout="1m"))
    wait_until(lambda: os.path.exists(held), "the handler has the request")

    def release():
        open(gate, "w", encoding="utf-8").close()
        return result()
    return release


def in_flight(mesh, node, path):
    rows = mesh.json(node, "handler", "stats")["handlers"]
    return sum(row["in_flight"] for row in rows if row["path"] == path)


def api_key(mesh, name):
    """Adds a user with that name and role to the users file. Returns (key, the file)."""
    made = subprocess.run([os.path.join(BIN, "weftctl"), "apikey", name, "--role", name],
                          capture_output=True, text=True, check=True)
    users = os.path.join(mesh.folder, "users")
    with open(users, "a", encoding="utf-8") as file:
        file.write(made.stdout)
    os.chmod(users, 0o600)
    return re.search(rf"weft_{name}_\w+", made.stderr).group(), users
