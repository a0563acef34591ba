"""The types and the values that the frames of proto/vectors.json share."""

import functools
import struct
from typing import Any, NamedTuple


class Groups(NamedTuple):
    of: str
    values: list


class Entries(NamedTuple):
    writer: int
    values: list


class TopicEntries(NamedTuple):
    values: list


class Values(NamedTuple):
    """Of a pack."""
    values: list


class Message(NamedTuple):
    channel: str
    kind: str
    correlation: int = 0
    fields: dict = {}
    body: Any = b""
    flags: int = 0


A, B = 0x1A2B3C4D5E6F7081, 0x6731A0C19E02B7D4
PEER = {"mesh": 0x3D8B12F619F6348B, "sender": A, "receiver": B, "sequence": 7}
SESSION = "6731a0c19e02b7d4-00c0ffee00c0ffee"
OTHER = "1a2b3c4d5e6f7081-0123456789abcdef"
TOKEN = bytes(range(0x20, 0x40))
NODES = Groups("node_address", [{"node": "eu-b", "address": "10.0.0.12:7310"},
                                {"node": "eu-a", "address": "[2001:db8::a]:7310"}])
INT64 = (-2).to_bytes(8, "little", signed=True)
VERSIONS = struct.pack("<QQ", 0x123fa9c1d2, 0x11b04e7711)
CHANGE = {"version": 0x123fa9c1d2, "at_ms": 1766200329000, "principal": "ben", "node": "eu-b",
          "comment": "stolen laptop", "lines": "-user bob = desk\n+user bob"}
DOCUMENT = {"version": 0x123fa9c1d2, "ancestors": struct.pack("<Q", 0x119c41aa02),
            "text": "user bob\n", "changes": Groups("shared_change", [CHANGE])}
RECORD = {"name": "eu-a", "instance": A, "incarnation": 0x200000003, "state": 1,
          "gossip_address": "10.0.0.11:7311", "forward_address": "10.0.0.11:7312",
          "client_address": "10.0.0.11:7310", "zone": "az1", "version": "0.1.0", "wire_min": 1,
          "wire_max": 1, "message_bytes_max": 1048576}
SUSPECT = {"name": "eu-c", "instance": 0x3333, "incarnation": 0x100000001, "state": 2,
           "accusers": struct.pack("<QQ", A, B)}
DEAD = {"name": "eu-d", "instance": 0x5555, "incarnation": 0x100000009, "state": 3,
        "refused": struct.pack("<Q", A)}
PROPERTIES = Groups("property", [{"key": "$Principal", "value": "ann"},
                                 {"key": "city", "value": "Z\u00fcrich \u20ac \U0001f9f5"},
                                 {"key": "empty"}, {"key": "gone", "is_absent": True}])
HEADERS = Groups("emit_header", [{"name": "trace", "value": b"4bf92f"}, {"name": "empty"}])
# A DELIVER of the string "hi" at the path "a", as EMIT_FORWARD carries it.
DELIVERED = struct.pack("<BBHIQ", 78, 0, 6, 2, 0) + b"\x01\x01a\x02\x01\x02hi"
SESSION_RECORD = {
    "session": SESSION, "epoch": 3, "change": 70000, "token_hash": TOKEN, "key_owner": 0x77,
    "reconnect_ms": 60000, "is_conflated": True, "properties": PROPERTIES, "granted": b"\x02",
    "lasts_ms": 3600001, "grant": struct.pack("<QQ", 0x9e3779b97f4a7c15, 0x1234),
    "credential": 0x5bd1e9955bd1e995, "overrides": bytes(8) + b"\1\0\0\4site",
    "held_subscriptions": 50, "held_registrations": 20, "restored_ms": 1790000060000,
    "edits": 2,
    "unseen_epochs": 1, "pushed": (1790000000000).to_bytes(8, "little") + b"\x01\x04\x00news",
    "selectors": Groups("subscription", [{"selector": "prices/**"}, {"selector": "seats/4"}]),
    "emitted": Groups("subscription", [{"selector": "jobs/**", "emitted": True}])}


def client(kind, /, correlation=0, flags=0, body=b"", **fields):
    return Message("client", kind, correlation, fields, body, flags)


def gossip(kind, /, correlation=0, flags=0, **fields):
    return Message("gossip", kind, correlation, fields, b"", flags)


def forward(kind, /, correlation=0, flags=0, body=b"", **fields):
    return Message("forward", kind, correlation, fields, body, flags)


hello = functools.partial(client, "HELLO", 1, 1, version_min=1, version_max=1)
HELLO = hello(client_type="python")
WELCOME = client("WELCOME", 1, version=1, session=SESSION, token=TOKEN, node="eu-b", mesh="weft",
                 instance=B, message_bytes_max=1048576, body=NODES)
REQUEST = client("REQUEST", 2, 1, path="hello", type=2, body=b"hi")
RESPONSE = client("RESPONSE", 2, outcome=0, type=2, body=b"hi yourself")
GOODBYE = client("GOODBYE", reason=1)
GRANT = client("GRANT", messages_limit=1000, bytes_limit=1048576)
SUBSCRIBE = client("SUBSCRIBE", 3, 1, selector="prices/**")
DONE = client("DONE", 3)
UPDATE = client("UPDATE", path="prices/tea", type=5, term=7, instance=A, n=2, is_snapshot=True,
                body=struct.pack("<d", 4.5))

ROWS = {
    "members": Groups("member_row", [
        {"name": "eu-b", "zone": "az2", "version": "0.1.0", "address": "10.0.0.12:7311",
         "instance": B, "incarnation": 0x100000000, "state": 1, "sessions": 18190, "lag_us": 912,
         "is_self": True},
        {"name": "eu-a", "instance": A, "incarnation": 0x200000003, "state": 2, "rtt_us": 210},
        {"name": "eu-c", "state": 1, "is_link_failed": True}]),
    "handlers": Groups("handler_row", [
        {"kind": 1, "path": "orders", "node": "eu-a", "session": OTHER, "state": 1},
        {"kind": 4, "path": "chat", "node": "eu-a", "session": OTHER, "state": 1, "in_flight": 2,
         "requests": 1 << 33, "errors": 7, "mean_us": 310, "p99_us": 1100,
         "last_error": "REJECTED: busy"},
        {"kind": 1, "path": "jobs", "session": OTHER, "state": 1, "concurrency": 300,
         "reserved": 1, "refused": 4, "is_silent": True, "has_share": True, "share": 1000,
         "version": "2.0", "principal": "shop", "address": "10.1.4.17:40312"},
        {"kind": 1, "path": "jobs", "session": "0" * 16 + "-" + "0" * 16, "subject": 1,
         "waiting": 12, "queued": 1 << 33}]),
    "sessions": Groups("session_row", [
        {"id": SESSION, "state": 1, "node": "eu-b", "properties": PROPERTIES},
        {"id": OTHER, "state": 2, "is_conflated": True, "queue_messages": 3, "queue_bytes": 4096,
         "conflated_total": 5000000000, "lag_ms": 1700, "epoch": 2, "copies": 1,
         "peak_calls": 240, "peak_bytes": 70000,
         "inbox_messages": 12, "inbox_bytes": 4800, "expiry_s": 3600,
         "selectors": Groups("subscription", [{"selector": "prices/**"}]), "selectors_total": 2,
         "rooms": Groups("room_row", [{"room": "chat/7"}])}]),
    "users": Groups("room_user", [
        {"principal": "ada", "sessions": 2, "type": 1, "data": b'{"mood":"busy"}'},
        {"session": SESSION, "sessions": 1}]),
    "roles": Groups("role", [{"name": "trader"}, {"name": "Z\u00fcrich"}]),
    "previous": Groups("property", [{"key": "desk", "is_absent": True},
                                    {"key": "tier", "value": "trial"}]),
    "status": Groups("status_row", [
        {"is_ready": True, "members": 3, "sessions": 18204, "handlers": 3, "sessions_here": 9,
         "members_hash": 0x1111, "directory_hash": 0x2222, "topics_hash": 0x3333,
         "behind": 1700, "topics": 4, "topics_full": 97, "min_members": 2, "syncs_always": True,
         "rights_hash": 0x4444, "copies_due": 12, "shared_versions": VERSIONS,
         "shared_is_refused": True, "wall_ms": 1781000000000, "everyone": "online",
         "named_due": 7, "hints": 5, "overdue": 6, "expected": "eu-c,eu-d", "links_failed": 1,
         "reports_conditions": True, "conditions": Groups("condition_row", [
             {"name": "sessions-stranded", "summary": "Stranded", "detail": "eu-c (3)",
              "remedy": "Start it.", "is_critical": True, "is_pending": True}]),
         "uneven": "eu-c has 0 clients", "uneven_remedy": "Wait."}]),
    "counters": Groups("counter_row", [
        {"name": "requests_ok", "value": 1 << 40}, {"name": "requests_denied"}]),
    "settings": Groups("setting_row", [
        {"name": "memory.topics", "value": "1GiB", "from": "default"},
        {"name": "permissions", "value": '{"*":["*"]}', "from": "file"}, {"name": "zone"}]),
    "log_lines": Groups("log_line_row", [
        {"number": 17, "at_ms": 1795374867123, "level": 2, "event": "closed",
         "fields": '{"by":"ana","sessions":12}'},
        {"number": 1 << 33, "event": "no-memory"}]),
    "verdicts": Groups("verdict_row", [
        {"at_ms": 1795374867123, "by": "eu-b", "event": "unanswered", "helpers": "eu-a,eu-d",
         "incarnation": 0x100000001},
        {"at_ms": 1795374867400, "by": "eu-a", "event": "confirmed", "confirmations": 1},
        {"at_ms": 1795374867500, "by": "?", "event": "answered", "rtt_us": 210}]),
}


def answers(rows):
    return Groups("node_answer", [
        {"node": "eu-a", "instance": A, "code": 0, "matched": 2, "applied": 1, "failed": 1,
         "total": 2, "took_us": 850, "rows": rows},
        {"node": "eu-b", "code": 42, "text": "no answer"}])
