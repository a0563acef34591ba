"""openapi.py - whether openapi.json says what the HTTP API does: each call of the node, its
fields, its statuses. _http.py compares the answers with it, here and in all other tests."""

import glob
import json
import os
import re
import subprocess
import urllib.parse

import jsonschema

from _http import DESCRIBED, OPEN, Api, Stream, in_flight, resolved
from _mesh import SOURCE, check, run_tests, wait_until
from _web import ask, need_port, start


def sources(*patterns):
    texts = []
    for pattern in patterns:
        for path in glob.glob(os.path.join(SOURCE, "daemon", "http", pattern)):
            with open(path, encoding="utf-8") as file:
                texts.append(file.read())
    return "".join(texts)


def nodes_have_it_as_its_source_makes_it(mesh):
    made = subprocess.run(["node", os.path.join(SOURCE, "web", "make_openapi.mjs")],
                          capture_output=True, text=True, check=True).stdout
    check(DESCRIBED == json.loads(made), "node web/make_openapi.mjs > web/api/openapi.json")
    check(ask(start(mesh, "a", *OPEN), "/api/openapi.json") == (200, made), "the node has it")


def table_of_calls():
    """Returns the rows of the guide's table of calls, as openapi.json describes them."""
    def code(names):
        return f"`{' '.join(names)}` " if names else ""

    rows = []
    for path, operations in DESCRIBED["paths"].items():
        if "post" not in operations:
            continue  # the event stream has its own section
        post = operations["post"]
        body, response = (part["content"]["application/json"]["schema"]
                          for part in (post["requestBody"], post["responses"]["200"]))
        required = body.get("required", [])
        optional = [name for name in body["properties"] if name not in required]
        methods = ", ".join(operations).upper()
        rows.append(f"| `{path.removeprefix('/api/')}` | {methods} | {code(required)}| "
                    f"{code(optional)}| {code(response['properties'])}|\n")
    return "".join(rows)


def the_guide_lists_every_call(_):
    with open(os.path.join(SOURCE, "docs", "guides", "http-api.md"), encoding="utf-8") as file:
        page = file.read()
    rows = table_of_calls()
    check(f"---|\n{rows}\n" in page, f"docs/guides/http-api.md must have these rows:\n{rows}")


def every_call_has_the_fields_of_the_node(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    said = Api(a).fails(404, "INVALID_PATH", "nothing")["message"]
    names = set(re.split(", | and ", said.split("valid calls are ")[1]))
    known = {path.removeprefix("/api/") for path in DESCRIBED["paths"]}
    check(names == known, f"the same calls: {names ^ known}")
    for name in names:
        for method, operation in DESCRIBED["paths"][f"/api/{name}"].items():
            _, answer = Api(a).send(f"{name}?nothing=1", b"", method.upper())
            accepted = answer["error"]["message"].split("this call accepts:")[1]
            fields = accepted.replace(",", "").split()
            if method == "post":
                body = operation["requestBody"]["content"]["application/json"]
                described = set(body["schema"]["properties"])
            else:
                described = {one["name"] for one in operation["parameters"] if one["in"] == "query"}
            check(set(fields) == described, f"{method} {name}: {set(fields) ^ described}")


def every_status_of_the_node_is_described(_):
    """405 and 505 are for methods and HTTP versions that are not described."""
    code = sources("api*.c", "sse*.c", "http_parser.c", "http_server.c")
    statuses = set(re.findall(r"(?:return|status =|\w,) ([2-5]\d\d)[,;]", code)) - {"405", "505"}
    for path, operations in DESCRIBED["paths"].items():
        for operation in operations.values():
            described = set(operation["responses"])
            check(statuses == described, f"{path}: {statuses ^ described}")


def every_example_works(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "echo", "--echo")
    mesh.ctl_stream(a, "session", "open", "--prop", "tier=gold")
    mesh.ctl_stream(a, "room", "enter", "chat/7")
    call = Api(a)
    for path, operations in DESCRIBED["paths"].items():
        name = path.removeprefix("/api/")
        if "post" not in operations:
            continue
        body = operations["post"]["requestBody"]["content"]["application/json"]
        jsonschema.validate(body["example"], resolved(body["schema"]))
        example = body["example"]
        if "version" in example:  # it must name a retained message
            call.ok("keep", selector=example["path"], last=10)
            example = example | call.ok("publish", path=example["path"], value="helo")
        answer = call.ok(name, **example)
        if "get" in operations:
            status, same = call.get(f"{name}?{urllib.parse.urlencode(body['example'])}")
            check((status, same.keys()) == (200, answer.keys()), f"GET {name}: {status} {same}")


def errors_are_as_described(mesh):
    """Those that no other test meets."""
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    mesh.ctl_stream(a, "reply", "busy", "--jobs", "1", "--queue", "0", "--command", "sleep 20")
    first = Api(a).connection
    first.request("POST", "/api/request", '{"path": "busy"}')
    wait_until(lambda: in_flight(mesh, a, "busy") == 1, "the handler is at work")
    Api(a).fails(422, "REJECTED", "request", path="busy")
    status, answer = Api(a).send("set", iter([b"{}"]))
    check(status == 400 and "path" in answer["error"]["message"], f"a body in chunks: {answer}")
    check(Api(a).send("set", b"{}", Cookie="x" * 40000)[0] == 431, "a head that is too large")
    check(Api(a).send("set", None, **{"Content-Length": "0x19"})[0] == 400, "malformed HTTP")


def an_event_is_an_update(mesh):
    a = start(mesh, "a", *OPEN)
    mesh.wait_ready(a)
    call = Api(a)
    call.ok("set", path="shop/tea", value={"stock": 12})
    call.ok("keep", selector="shop/news", last=1, authors=True)
    call.ok("publish", path="shop/news", value="AP8=", type="binary")
    stream = Stream(a, "selector=shop/**&last=1").wait_ready()
    check(len(stream.events) == 3, f"a value, a message and `ready`: {stream.events}")
    for _, update, _ in stream.events[:2]:
        jsonschema.validate(update, resolved(DESCRIBED["components"]["schemas"]["Update"]))


if __name__ == "__main__":
    need_port()
    run_tests([nodes_have_it_as_its_source_makes_it,
               the_guide_lists_every_call,
               every_call_has_the_fields_of_the_node,
               every_status_of_the_node_is_described,
               every_example_works,
               errors_are_as_described,
               an_event_is_an_update])
