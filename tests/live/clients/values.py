"""Every kind of value arrives unchanged between the libraries, weftctl, HTTP and MQTT.

Each party sends each row as a request to each library, as a topic value and as an emitted message,
and the libraries respond with their own form of that row. A path ends with the row's index."""

import asyncio
import base64
import json
import math
import os
import subprocess
from collections.abc import Iterator
from typing import Any, NamedTuple

import _http
import _mqtt
from _mesh import SANITIZE, SOURCE, Mesh, Node, Process, check, run_tests
from _python import LIMIT_S, until, weft
from _responders import answer, begin_request, device, session_of

HERE = os.path.dirname(os.path.abspath(__file__))
TYPES = ["", "json", "string", "binary", "int64", "double"]
LIBRARIES = ("c", "javascript", "python")
PARTIES = (*LIBRARIES, "weftctl", "http", "mqtt")


class Row(NamedTuple):
    type: str
    value: Any  # in Python
    javascript: str
    received: str = ""  # in JavaScript, if that differs from what it sends
    not_from: tuple[str, ...] = ()  # parties that have no way to send it

    def text(self) -> str:
        """Returns the value as weftctl takes it."""
        if self.type == "binary":
            return base64.b64encode(self.value).decode()
        return json.dumps(self.value) if self.type == "json" else str(self.value)

    def payload(self) -> bytes:
        return self.value if self.type == "binary" else self.text().encode()

    def python(self) -> Any:
        return weft.Json(self.value) if self.type == "json" and type(self.value) in (
            int, float, str) else self.value

    def http(self) -> dict[str, Any]:
        is_text = self.type in ("binary", "int64")
        return {"type": self.type, "value": self.text() if is_text else self.value}


ROWS = [
    Row("json", None, "null"),
    Row("json", None, "undefined", "null"),
    Row("json", True, "true"),
    Row("json", False, "false"),
    Row("json", 0, "0"),
    Row("json", -1.5, "-1.5"),
    Row("json", 2**53 - 1, "2 ** 53 - 1"),
    Row("json", 0.1 + 0.2, "0.1 + 0.2"),
    Row("json", "", "typed('json', '')", "''"),
    Row("json", {}, "{}"),
    Row("json", [], "[]"),
    Row("json", {"é": [None, "🧵"], "b": "a b"}, "{ é: [null, '🧵'], b: 'a b' }"),
    Row("json", ["\\", 'a "b // c'], r"""['\\', 'a "b // c']"""),
    Row("string", "", "''"),
    Row("string", "null", "'null'", not_from=("mqtt",)),
    Row("string", "Grüße,\n世界 🧵", r"'Grüße,\n世界 🧵'"),
    Row("string", "\ufeffmarked", r"'\ufeffmarked'"),
    Row("string", "a\0b", r"'a\0b'", not_from=("weftctl", "mqtt")),
    Row("binary", b"", "new Uint8Array()"),
    Row("binary", b"\0\xff", "Uint8Array.of(0, 255)"),
    Row("int64", 0, "0n", "0", ("mqtt",)),
    Row("int64", 2**63 - 1, "2n ** 63n - 1n", not_from=("mqtt",)),
    Row("int64", -2**63, "-(2n ** 63n)", not_from=("mqtt",)),
    Row("double", 0.1 + 0.2, "typed('double', 0.1 + 0.2)", "0.1 + 0.2", ("mqtt",)),
    Row("double", -0.0, "typed('double', -0)", "-0", ("mqtt",)),
    Row("double", 5e-324, "typed('double', 5e-324)", "5e-324", ("mqtt",)),
    Row("double", math.inf, "typed('double', Infinity)", "Infinity", ("weftctl", "http", "mqtt")),
]
Seen = dict[str, Any]  # by path: True, or what has arrived instead of the right value


def row_of(path: str) -> Row:
    return ROWS[int(path.rpartition("/")[2])]


def rows_from(party: str) -> list[tuple[int, Row]]:
    return [(at, row) for at, row in enumerate(ROWS) if party not in row.not_from]


def compare(path: str, kind: str, value: Any) -> Any:
    row = row_of(path)  # repr() distinguishes True from 1, and -0.0 from 0.0
    return (kind, repr(value)) == (row.type, repr(row.value)) or (kind, value)


def compare_bytes(path: str, kind: str, data: bytes) -> Any:
    read = {"json": json.loads, "string": bytes.decode, "int64": int, "double": float}
    try:
        return compare(path, kind, read.get(kind, bytes)(data))
    except ValueError:
        return kind, data


def compare_json(path: str, shown: dict[str, Any]) -> Any:
    """Compares a value in the output of weftctl, or of the HTTP API, which names only `binary`."""
    row, value = row_of(path), shown.get("value", "absent")
    if shown.get("type") == "binary" or shown.get("encoding") == "base64":
        return compare_bytes(path, shown["type"], base64.b64decode(value))
    if "type" not in shown and row.type == "double":  # JSON has no -0.0, and null for infinity
        return value == (row.value if math.isfinite(row.value) else None) or value
    kind = shown.get("type", row.type)
    return compare_bytes(path, kind, str(value).encode()) if kind in ("int64", "double") else \
        compare(path, kind, value)


def parse_json(text: str) -> Any:
    return json.loads(text, parse_int=lambda digits: -0.0 if digits == "-0" else int(digits))


def lines_of(process: Process) -> list[str]:
    check(process.process.poll() is None, f"{process.name} runs")
    return process.out().split("\n")[:-1]


def seen_by_c(process: Process) -> Iterator[tuple[str, Any]]:
    for path, number, text in (line.split(" ") for line in lines_of(process)):
        kind = TYPES[int(number)]
        is_number = kind in ("int64", "double")
        yield path, compare_bytes(path, kind, text.encode() if is_number else bytes.fromhex(text))


def start_c(mesh: Mesh, node: Node) -> Process:
    program, library = f"{mesh.folder}/values", os.path.join(os.environ["WEFT_BUILD"], "lib")
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-Wextra", "-Werror", *SANITIZE, "-o", program,
                    "-I", f"{SOURCE}/client", f"{HERE}/_values.c", f"{library}/libweft.so",
                    f"-Wl,-rpath,{library}"], check=True)
    return mesh.run("c", [program, node.clients, *(word for row in ROWS for word in (
        str(TYPES.index(row.type)),
        row.text() if row.type in ("int64", "double") else row.payload().hex()))])


async def serve_python(client: weft.Client, seen: Seen) -> None:
    def note(received: weft.Request | weft.Update) -> Any:
        row = row_of(received.path)
        seen[received.path] = compare(received.path, row.type, received.value)
        return row.python()

    await client.handle("request/python", note)
    await client.subscribe("topic/**", note)
    await client.subscribe("emitted/**", note, emitted=True)


async def send_python(client: weft.Client, seen: Seen) -> None:
    for at, row in rows_from("python"):
        for handler in LIBRARIES:
            path = f"response/{handler}/{at}"
            seen[path] = compare(path, row.type, await client.request(
                f"request/{handler}/python/{at}", row.python()))
        await client.set(f"topic/python/{at}", row.python())
        await client.emit(f"emitted/python/{at}", row.python())


def send_weftctl(mesh: Mesh, node: Node, seen: Seen) -> None:
    for at, row in rows_from("weftctl"):
        def run(*words: str) -> Any:
            return parse_json(mesh.ctl(node, "-o", "json", *words[:-1], "--type", row.type, "--",
                                       words[-1], row.text())[0])

        for handler in LIBRARIES:
            path = f"response/{handler}/{at}"
            seen[path] = compare_json(path, run("req", f"request/{handler}/weftctl/{at}"))
        run("topic", "set", f"topic/weftctl/{at}")
        run("topic", "emit", f"emitted/weftctl/{at}")


def send_http(node: Node, seen: Seen) -> None:
    api = _http.Api(node)
    for at, row in rows_from("http"):
        for handler in LIBRARIES:
            path = f"response/{handler}/{at}"
            seen[path] = compare_json(
                path, api.ok("request", path=f"request/{handler}/http/{at}", **row.http()))
        api.ok("set", path=f"topic/http/{at}", **row.http())
        api.ok("emit", path=f"emitted/http/{at}", **row.http())


def send_mqtt(node: Node, seen: Seen) -> None:
    """A device also answers requests. It has no topic values apart from retained messages."""
    client = device(node, "sender", "replies")
    client.subscribe("rpc/#")
    session = session_of(node, "sender")
    for at, row in rows_from("mqtt"):
        typed = {"content_type": "application/octet-stream"} if row.type == "binary" else {}
        for handler in LIBRARIES:
            client.publish(f"request/{handler}/mqtt/{at}", row.payload(), response_topic="replies",
                           **typed)
            path = f"response/{handler}/{at}"
            seen[path] = compare_bytes(path, row.type, client.message().payload)
        client.publish(f"emitted/mqtt/{at}", row.payload(), **typed)
        response = begin_request(node, f"rpc/{at}", session=session, **row.http())
        request = client.message()
        answer(client, request, row.payload(), **typed)
        seen[request.topic] = compare_bytes(request.topic, row.type, request.payload)
        seen[f"answer/{at}"] = compare_json(request.topic, response.result())


def expected_by(party: str) -> set[str]:
    ways = ["topic", "emitted", *[f"request/{party}"] * (party in LIBRARIES)]
    return {f"{way}/{sender}/{at}" for way in ways for sender in PARTIES
            for at, _ in rows_from(sender) if (way, sender) != ("topic", "mqtt")} | {
        f"response/{handler}/{at}" for handler in LIBRARIES for at, _ in rows_from(party)}


async def exchange(mesh: Mesh, node: Node) -> dict[str, Seen]:
    seen: dict[str, Seen] = {party: {} for party in PARTIES}
    javascript = mesh.run("javascript", [
        "node", f"{HERE}/_values.mjs", f"ws://127.0.0.1:{node.web}/weft",
        *(text for row in ROWS for text in (row.javascript, row.received or row.javascript))])
    c = start_c(mesh, node)
    tools = [mesh.ctl_stream(node, "topic", "sub", "topic/**"),
             mesh.ctl_stream(node, "topic", "sub", "--emitted", "emitted/**")]
    stream = _http.Stream(node, "selector=topic/**&selector=emitted/**&emitted=true")
    subscriber = device(node, "subscriber", "topic/#")
    subscriber.subscribe("emitted/#")
    for process in (c, javascript):
        process.wait_log("ready")
    async with weft.Client(node.clients, timeout=LIMIT_S) as client:
        await serve_python(client, seen["python"])
        await client.emit("start", b"")
        await send_python(client, seen["python"])
        await asyncio.to_thread(send_weftctl, mesh, node, seen["weftctl"])
        await asyncio.to_thread(send_http, node, seen["http"])
        await asyncio.to_thread(send_mqtt, node, seen["mqtt"])
        for _ in expected_by("mqtt") - seen["mqtt"].keys():
            got = await asyncio.to_thread(subscriber.message)
            seen["mqtt"][got.topic] = compare_bytes(got.topic, row_of(got.topic).type, got.payload)

        def is_complete() -> bool:
            seen["c"].update(seen_by_c(c))
            for path, text in (line.split(" ", 1) for line in lines_of(javascript)):
                seen["javascript"][path] = text == "ok" or text
            shown = {"weftctl": [parse_json(line) for tool in tools for line in lines_of(tool)],
                     "http": [data for _, data, _ in stream.events if data]}
            for party, updates in shown.items():
                seen[party].update((each["path"], compare_json(each["path"], each))
                                   for each in updates if "path" in each)
            return all(expected_by(party) <= seen[party].keys() for party in PARTIES)

        await until(is_complete, "every party receives every value")
    return seen


def every_value_arrives_unchanged(mesh: Mesh) -> None:
    node, = _mqtt.cluster(mesh, 1, *_mqtt.settings(
        "mqtt.calls=request/**", "mqtt.requests=rpc/**", "web.api=true"))
    wrong = [f"{party} receives {path}, {row_of(path).value!r}, as {got!r}"
             for party, seen in asyncio.run(exchange(mesh, node)).items()
             for path, got in seen.items() if got is not True]
    print(*wrong, sep="\n")
    check(not wrong, f"{len(wrong)} values have changed")


run_tests([every_value_arrives_unchanged], needs=["nodejs", "python3"])
