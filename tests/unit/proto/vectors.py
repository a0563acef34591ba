#!/usr/bin/env python3
"""Writes proto/vectors.json, the protocol reference's example session, and the fuzzers' corpora.

A second encoder, independent of the C one: it takes its tables only from docs/reference/protocol/
and proto/node_wire.tsv. test_vectors.c checks the C code against its output, so the specification
and the code cannot drift apart.
Run it after adding to a *_frames.py, and read the difference before committing it.
"""

import json
import pathlib
import re
import struct

import frame_parts
import frames
import irregular_frames

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROTOCOL = ROOT / "docs" / "reference" / "protocol"
CLIENT_PAGES = [PROTOCOL / f"{name}.md"
                for name in ("sessions", "requests", "topics", "emit", "login", "control",
                             "grants")]
EXAMPLE_PAGE = PROTOCOL / "checklist.md"
NODE_WIRE = ROOT / "proto" / "node_wire.tsv"
VECTORS = ROOT / "proto" / "vectors.json"
CORPUS = ROOT / "tests" / "fuzz" / "corpus"
SORTS = ("property node_address node_answer session_row member_row handler_row status_row "
         "counter_row member_record log_head verdict_row "
         "role session_item topic_path topic_row session_record setting_row "
         "log_line_row shared_document shared_change topic_place "
         "room_user room_row topic_receipt grant_record grant_query "
         "explanation backup_page emit emit_header subscription "
         "emit_target emit_exception session_interest "
         "durable_op durable_record durable_name trace_row "
         "condition_row part").split()  # as in fuzz_groups.c
CHANNELS = {"client": 1, "gossip": 2, "forward": 3}
CONVERSATION = [
    ("The client opens an anonymous session", frame_parts.HELLO),
    ("The node returns the session ID, a resume token and two node addresses",
     frame_parts.WELCOME),
    ("The client grants credit for 1,000 messages and 1 MiB", frame_parts.GRANT),
    ("The client sends the string `hi` to the path `hello`", frame_parts.REQUEST),
    ("The node forwards the handler's response", frame_parts.RESPONSE),
    ("The client subscribes to all topics below `prices`", frame_parts.SUBSCRIBE),
    ("The node confirms the subscription", frame_parts.DONE),
    ("The node sends the current value of `prices/tea`, 4.5", frame_parts.UPDATE),
    ("The client closes the session", frame_parts.GOODBYE),
]
ROW = re.compile(r"^\| (\d+) \| `(\w+)` \| (\w+) \| (required|must understand)?\s*"
                 r"\| ?([\d^-]*)\s*\|")
BEGIN = "<!-- conversation: from vectors.json -->\n"
END = "<!-- end of conversation -->\n"


class Field:
    def __init__(self, tag, name, field_type, need, limit):
        self.tag, self.name, self.type = int(tag), name, field_type
        self.required = need == "required"
        self.mark = 0x80 if need == "must understand" else 0
        self.is_long = limit == "2^64-1"


def read_client_tables(text):
    """Returns {schema: fields} and {kind: (number, schema or None)} from the client pages."""
    schemas, kinds, kind, fields = {}, {}, None, None
    for line in text.split("\n"):
        if line.startswith("#"):
            heading = re.match(r"### ([A-Z_]+) \((\d+)\)$", line)
            kind = heading[1] if heading else None
            if heading:
                kinds[kind] = (int(heading[2]), None)
        named = re.search(r"[Ff]ields `(\w+)`:", line)
        same = re.search(r"[Ff]ields as in ([A-Z_]+)", line)
        if named:
            fields = schemas.setdefault(named[1], [])
            if kind:
                kinds[kind] = (kinds[kind][0], named[1])
        elif same and kind:
            kinds[kind] = (kinds[kind][0], kinds[same[1]][1])
        row = ROW.match(line)
        if row and fields is not None:
            fields.append(Field(*row.groups()))
    return schemas, kinds


def read_tables():
    """Returns the client tables, extended by the kinds and fields that only nodes use."""
    schemas, kinds = read_client_tables(CLIENT_TEXT)
    for line in NODE_WIRE.read_text(encoding="utf-8").splitlines():
        record, *cells = line.split("\t")
        if record == "kind":
            number, name, schema = cells
            kinds[name] = (int(number), None if schema == "-" else schema)
        elif record == "field":
            schemas.setdefault(cells[0], []).append(Field(*cells[1:]))
        else:
            assert not line or line.startswith("#"), f"{NODE_WIRE.name}: invalid line {line!r}"
    for fields in schemas.values():
        fields.sort(key=lambda field: field.tag)
    return schemas, kinds


CLIENT_TEXT = "\n".join(page.read_text(encoding="utf-8") for page in CLIENT_PAGES)
SCHEMAS, KINDS = read_tables()


def encode_id(text):
    high, low = text.split("-")
    return struct.pack("<QQ", int(high, 16), int(low, 16))


def encode_value(field, value):
    """The value's bytes, and whether it is one of those that are left out."""
    if field.type in ("uint", "bool"):
        number = int(value, 0) if isinstance(value, str) else int(value)
        width = next(width for width in (1, 2, 4, 8) if number < 1 << 8 * width)
        return number.to_bytes(width, "little"), number == 0
    if field.type == "id":
        return encode_id(value), value == "0" * 16 + "-" + "0" * 16
    data = value.encode() if field.type == "text" else value
    return data, data == b""


def encode_length(length):
    if length < 254:
        return bytes([length])
    return b"\xfe" + struct.pack("<H", length) if length < 65536 else b"\xff" + struct.pack(
        "<I", length)


def encode_fields(schema, values):
    out = b""
    unknown = set(values) - {field.name for field in SCHEMAS.get(schema, [])}
    assert not unknown, f"{schema} has no {unknown}"
    for field in SCHEMAS.get(schema, []):
        assert not field.required or field.name in values, f"{schema} needs {field.name}"
        if field.name not in values:
            continue
        data, is_zero = encode_value(field, values[field.name])
        if not is_zero or field.required:
            out += bytes([field.tag | field.mark]) + encode_length(len(data)) + data
    return out


def encode_groups(groups):
    out = b""
    for values in groups.values:
        fields = encode_fields(groups.of, plain(values))
        out += struct.pack("<I", len(fields)) + fields
    return out


def encode_entries(entries):
    out = b""
    for entry in entries.values:
        instance, serial = (int(half, 16) for half in entry["session"].split("-"))
        foreign = instance != entries.writer
        out += bytes([entry["type"] | (0x80 if foreign else 0)]) + struct.pack("<Q", serial)
        out += struct.pack("<Q", instance) if foreign else b""
        if entry["type"] in (1, 2):
            out += bytes([entry["state"]])
        elif entry["type"] == 6:
            out += struct.pack("<BI", entry["state"], entry["claim"])
        elif entry["type"] in (4, 5):
            path, value = entry["path"].encode(), entry.get("value", "").encode()
            if "parts" in entry:
                value = encode_fields(parts_schema("room_entry", entry), entry["parts"])
            out += struct.pack("<BH", entry["handler_kind"], len(path))
            out += struct.pack("<H", len(value)) if entry["type"] == 4 else b""
            out += path + value
    return out


def encode_topic_entries(entries):
    out = b""
    for entry in entries.values:
        path = entry.get("path", "").encode()
        data = struct.pack("<BQQQQH", entry["type"], entry["position"], entry.get("term", 0),
                           int(entry.get("instance", "0"), 0), entry.get("n", 0), len(path)) + path
        parts = encode_fields("topic_parts", plain(entry.get("parts", {})))
        parts = struct.pack("<H", len(parts)) + parts
        if entry["type"] == 1:
            creator = entry.get("creator")
            data += struct.pack("<BBB", entry["value_type"], entry.get("policy", 0),
                                (1 if creator else 0) | (2 if "parts" in entry else 0))
            data += encode_id(creator) if creator else b""
            data += parts if "parts" in entry else b""
        elif 4 <= entry["type"] <= 11:
            data += parts
        data += bytes.fromhex(entry.get("value", ""))
        data += bytes.fromhex(entry.get("rest", ""))
        out += struct.pack("<I", len(data)) + data
    return out


def encode_pack(values):
    return b"".join(struct.pack("<I", len(value)) + value for value in values)


def encode_body(body):
    if isinstance(body, frame_parts.Values):
        return encode_pack(body.values)
    if isinstance(body, frame_parts.Groups):
        return encode_groups(body)
    if isinstance(body, frame_parts.TopicEntries):
        return encode_topic_entries(body)
    return encode_entries(body) if isinstance(body, frame_parts.Entries) else body


def plain(values):
    """The values with groups replaced by their bytes."""
    return {name: encode_groups(value) if isinstance(value, frame_parts.Groups) else value
            for name, value in values.items()}


def encode_envelope(channel, version=1):
    out = b"WEFT" + struct.pack("<BBH", version, CHANNELS[channel], 0)
    if channel != "client":
        out += struct.pack("<QQQQ", *frame_parts.PEER.values())
    return out


def encode_message(message):
    number, schema = KINDS[message.kind]
    fields = encode_fields(schema, plain(message.fields))
    body = encode_body(message.body)
    header = struct.pack("<BBHIQ", number, message.flags, len(fields), len(body),
                         message.correlation)
    return header + fields + body


def long(number):
    return f"0x{number:016x}"


def as_json(schema, values):
    """Values as vectors.json writes them."""
    out = {}
    for field in SCHEMAS.get(schema, []):
        value = values.get(field.name)
        if value is None:
            continue
        if field.is_long:
            value = long(value)
        elif isinstance(value, bytes):
            value = value.hex()
        out[field.name] = value
    return out


def groups_json(groups):
    out = {"of": groups.of,
           "list": [as_json(groups.of, plain(values)) for values in groups.values]}
    inside = {name: groups_json(value) for values in groups.values
              for name, value in values.items() if isinstance(value, frame_parts.Groups)}
    if inside:
        out["groups_in"] = inside
    return out


def parts_schema(schema, entry):
    return {67: "session_interest", 68: "durable_name"}.get(entry.get("handler_kind"), schema)


def with_parts(schema, entries):
    return [{**entry, "parts": as_json(parts_schema(schema, entry), plain(entry["parts"]))}
            if "parts" in entry else entry for entry in entries.values]


def message_json(message):
    _, schema = KINDS[message.kind]
    out = {"kind": message.kind, "flags": message.flags, "correlation": long(message.correlation),
           "fields": as_json(schema, plain(message.fields)),
           "body_hex": encode_body(message.body).hex()}
    inside = {name: groups_json(value) for name, value in message.fields.items()
              if isinstance(value, frame_parts.Groups)}
    if inside:
        out["groups_in"] = inside
    if isinstance(message.body, frame_parts.Groups):
        out["groups"] = groups_json(message.body)
    if isinstance(message.body, frame_parts.Entries):
        out["entries"] = {"writer": long(message.body.writer),
                          "list": with_parts("room_entry", message.body)}
    if isinstance(message.body, frame_parts.TopicEntries):
        out["topic_entries"] = with_parts("topic_parts", message.body)
    if isinstance(message.body, frame_parts.Values):
        out["values"] = [value.hex() for value in message.body.values]
    return out


def envelope_json(channel):
    out = {"version": 1}
    if channel != "client":
        out.update({name: long(value) for name, value in frame_parts.PEER.items()})
    return out


def valid(name, message):
    data = encode_envelope(message.channel) + encode_message(message)
    return {"name": name, "channel": message.channel, "hex": data.hex(),
            "envelope": envelope_json(message.channel), **message_json(message)}


def accepted(name, message, data):
    return {"name": name, "channel": message.channel, "hex": data.hex(),
            "envelope": envelope_json(message.channel), **message_json(message)}


def batch(name, messages):
    channel = messages[0].channel
    data = encode_envelope(channel) + b"".join(encode_message(each) for each in messages)
    return {"name": name, "channel": channel, "hex": data.hex(),
            "kinds": [each.kind for each in messages],
            "correlations": [long(each.correlation) for each in messages]}


def field_lines(schema, values):
    """The fields of a message or group: [(bytes, what they mean)]."""
    lines = []
    for field in SCHEMAS.get(schema, []):
        if field.name not in values:
            continue
        value, is_zero = encode_value(field, values[field.name])
        shown = json.dumps(values[field.name]) if field.type == "bool" else values[field.name]
        if field.required or not is_zero:
            lines.append((bytes([field.tag | field.mark]) + encode_length(len(value)) + value,
                          f"{field.name}: {value.hex() if field.type == 'bytes' else shown}"))
    return lines


def body_lines(body):
    """The same for a body."""
    if not isinstance(body, frame_parts.Groups):
        return [(body, "value")] if body else []
    lines = []
    for values in body.values:
        size = len(encode_fields(body.of, values))
        lines += [(struct.pack("<I", size), f"{body.of} group, {size} bytes"),
                  *field_lines(body.of, values)]
    return lines


def conversation():
    """The page's example: each frame with its parts on lines of their own."""
    out = []
    for sentence, message in CONVERSATION:
        number, schema = KINDS[message.kind]
        data = encode_message(message)
        fields_size, body_size = struct.unpack_from("<HI", data, 2)
        sizes = [f"{size} bytes of {what}" for size, what in
                 ((fields_size, "fields"), (body_size, "body")) if size]
        about = [f"{message.kind} ({number})", *["wants_answer"] * message.flags, *sizes,
                 f"correlation {message.correlation}"]
        lines = [(data[:16], ", ".join(about)), *field_lines(schema, message.fields),
                 *body_lines(message.body)]
        assert b"".join(part for part, _ in lines) == data, message.kind
        lines.insert(0, (encode_envelope("client"), "envelope"))
        out.append(f"{sentence}:\n\n```text\n" + "".join(map(hex_lines, lines)) + "```\n\n")
    return "".join(out)


def hex_lines(line):
    part, text = line
    rows = [part[at:at + 16].hex(" ") for at in range(0, len(part), 16)]
    return "".join(f"{row:<47}  {text if not index else ''}".rstrip() + "\n"
                   for index, row in enumerate(rows))


def corpus_write(fuzzer, name, data):
    folder = CORPUS / fuzzer
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_bytes(data)


def corpora(vectors):
    """Every frame for the fuzzer of its channel, every run of groups or entries for theirs."""
    for section in ("valid", "accepted", "batches", "invalid"):
        for each in vectors[section]:
            corpus_write(f"{each['channel']}_frame", each["name"], bytes.fromhex(each["hex"]))
    for name, message in frames.VALID:
        for run in [message.body, *message.fields.values()]:
            if isinstance(run, frame_parts.Groups):
                sort = bytes([SORTS.index(run.of)])
                corpus_write("groups", name, sort + encode_groups(run))
            elif isinstance(run, frame_parts.Entries):
                corpus_write("ownership_entries", name,
                             struct.pack("<Q", run.writer) + encode_entries(run))
            elif isinstance(run, frame_parts.TopicEntries):
                corpus_write("topic_entries", name, encode_topic_entries(run))


def main():
    vectors = {
        "about": "Frames and their decoded form; see docs/reference/protocol/checklist.md.",
        "valid": [valid(name, message) for name, message in frames.VALID],
        "accepted": [accepted(name, message, data) for name, message, data in
                     irregular_frames.accepted(encode_envelope, encode_message)],
        "batches": [batch(name, messages) for name, messages in frames.BATCHES],
        "invalid": [{"name": name, "channel": channel, "hex": data.hex(), "error": error,
                     "part": part} for name, channel, error, part, data in
                    irregular_frames.invalid(encode_envelope, encode_message)],
    }
    missing = set(KINDS) - {each["kind"] for each in vectors["valid"]}
    assert not missing, f"no vector of {missing}"
    VECTORS.write_text(json.dumps(vectors, indent=1, ensure_ascii=False) + "\n", encoding="utf-8")
    corpora(vectors)
    page = EXAMPLE_PAGE.read_text(encoding="utf-8")
    head, rest = page.split(BEGIN)
    _, tail = rest.split(END)
    EXAMPLE_PAGE.write_text(head + BEGIN + "\n" + conversation() + END + tail, encoding="utf-8")


if __name__ == "__main__":
    main()
