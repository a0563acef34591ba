"""TTLs and amendments through weftctl and libweft, on three nodes."""

import json
import os

from _mesh import BIN, check, run_tests, wait_until
from _proxy import Forwarder


def events(stream):
    return [json.loads(line) for line in stream.out().splitlines(True) if line.endswith("\n")]


def history(mesh, node, path):
    out, _ = mesh.ctl(node, "-o", "jsonl", "topic", "history", path, code=None)
    return [json.loads(line) for line in out.splitlines()]


def values_expire(mesh, a, b, c):
    stream = mesh.ctl_stream(c, "topic", "sub", "ttl/**")
    mesh.ctl(a, "topic", "set", "ttl/long", "1", "--ttl", "1h")
    mesh.ctl(a, "topic", "append", "ttl/long", "2", "--ttl", "1ms")
    row = mesh.json(a, "topic", "get", "ttl/long")
    check(row["value"] == "12" and 1800000 < row["ttl_ms"] <= 3600000, f"append keeps it: {row}")
    mesh.ctl(b, "topic", "set", "ttl/set", "1")
    wait_until(lambda: "ttl/set" in stream.out(), "the subscriber has the topic")
    mesh.ctl(b, "topic", "set", "ttl/set", "2", "--ttl", "50ms", "--retry")
    mesh.ctl(b, "topic", "append", "ttl/appended", "1", "--ttl", "50ms")
    wait_until(lambda: ("removed", "ttl/set") in [(e["event"], e["path"]) for e in events(stream)],
               "the subscriber sees the expiry as a removal")
    wait_until(lambda: "NO_SUCH_TOPIC" in mesh.ctl(b, "topic", "get", "ttl/appended", code=None)[1],
               "a topic that an append created expires too")
    mesh.ctl(a, "topic", "set", "ttl/long", "3")
    check("ttl_ms" not in mesh.json(a, "topic", "get", "ttl/long"), "a set without --ttl clears it")


def messages_are_amended(mesh, a, b, c):
    plain = mesh.ctl_stream(b, "topic", "sub", "chat/7", "--last", "0")
    amended = mesh.ctl_stream(c, "topic", "sub", "chat/7", "--amendments")
    one, two = (mesh.json(a, "topic", "publish", "chat/7", text)["version"] for text in "12")
    erasure = mesh.json(a, "topic", "erase", "chat/7", one)["version"]
    mesh.ctl(a, "topic", "replace", "chat/7", two, "--type", "json", "[2]")
    for words in (("erase", "chat/7", one), ("replace", "chat/7", one, "again"),
                  ("erase", "chat/7", erasure), ("erase", "chat/none", one)):
        check("NO_SUCH_TOPIC" in mesh.ctl(b, "topic", *words, code=3)[1], f"{words} has no target")
    mesh.ctl(a, "topic", "publish", "chat/7", "last")
    for stream in (plain, amended):
        wait_until(lambda: '"last"' in stream.out(), f"{stream.name} has the last message")
    seen = [(e["event"], e["number"], e.get("amends"), e["type"]) for e in events(amended)]
    check(seen == [("value", 1, None, "string"), ("value", 2, None, "string"),
                   ("erased", 3, one, None), ("replaced", 4, two, "json"),
                   ("value", 5, None, "string")], f"with --amendments: {seen}")
    seen = [(e["event"], e.get("number")) for e in events(plain)]
    check(seen == [("value", 1), ("value", 2), ("value", 5)], f"without --amendments: {seen}")
    rows = history(mesh, c, "chat/7")
    check([(row["number"], row["type"], "amended" in row) for row in rows] ==
          [(2, "json", True), (5, "string", False)] and rows[0]["version"] == two, f"{rows}")


class Stall(Forwarder):
    """Forwards nothing more in either direction once the client has sent the marker."""

    def __init__(self, node, marker):
        self.marker, self.sent = marker, b""
        super().__init__(node.clients)

    def prepare(self, connection):
        self.stop_listening()

    def to_node(self, chunks):
        for chunk in chunks:
            if self.marker not in self.sent:
                self.sent += chunk
                yield chunk

    def to_client(self, chunks):
        return (chunk for chunk in chunks if self.marker not in self.sent)


def a_retried_erasure_gets_its_original_result(mesh, a, b, c):
    """A second execution would find the message erased, and fail."""
    version = mesh.json(c, "topic", "publish", "chat/retried", "secret")["version"]
    with Stall(a, b"chat/retried") as proxy:
        eraser = mesh.run("eraser", [
            os.path.join(BIN, "weftctl"), "-s", f"{proxy.address},{b.clients}", "-t", "2m",
            "topic", "erase", "chat/retried", version, "--retry"])
        wait_until(lambda: not history(mesh, c, "chat/retried"), "the first attempt is executed")
    check(eraser.wait_exit() == 0, f"the retry succeeds: {eraser.log()}")


def ttls_and_amendments(mesh):
    nodes = mesh.trio()
    mesh.ctl(nodes[0], "topic", "keep", "chat/**", "--last", "100")
    for node in nodes:
        wait_until(lambda: mesh.json(node, "topic", "rules")["rules"], f"{node.name} has the rule")
    for part in (values_expire, messages_are_amended, a_retried_erasure_gets_its_original_result):
        part(mesh, *nodes)


run_tests([ttls_and_amendments])
