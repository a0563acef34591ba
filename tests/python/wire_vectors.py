"""wire_vectors.py - the Python client reads and writes what proto/vectors.json says."""

import json
import os
import sys

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(SOURCE, "python"))
from weft import wire  # noqa: E402
from weft.numbers import SCHEMAS, Kind  # noqa: E402


def plain(values):
    """Decoded fields as vectors.json writes them: ids and bytes as text."""
    out = {}
    for name, value in values.items():
        if isinstance(value, wire.SessionId):
            value = str(value)
        out[name] = value.hex() if isinstance(value, bytes) else value
    return out


def numbers(values):
    """The fields of a vector, with its long numbers as numbers, and without zeros."""
    out = {name: int(value, 16) if isinstance(value, str) and value.startswith("0x") else value
           for name, value in values.items()}
    return without_zeros(out)


def without_zeros(values):
    """Fields that are written although they are zero mean the same as absent ones."""
    return {name: value for name, value in plain(values).items()
            if value not in (0, "", False, str(wire.SessionId(0, 0)))}


def read(vector):
    """What the client reads from a vector with one message."""
    message, = wire.messages(bytes.fromhex(vector["hex"]))
    assert Kind(message.kind).name == vector["kind"]
    assert message.flags & 1 == vector["flags"] & 1
    assert message.correlation == int(vector["correlation"], 16)
    assert message.body.hex() == vector["body_hex"]
    schema = SCHEMAS.get(message.kind)
    fields = wire.decode(schema, message.fields) if schema else {}
    assert without_zeros(fields) == numbers(vector["fields"]), (fields, vector["fields"])
    return message, schema, fields


def valid(vector):
    """Reads it, and writes the same bytes."""
    message, schema, fields = read(vector)
    encoded = wire.encode(schema, fields) if schema else b""
    body = message.body
    if "groups" in vector:
        rows = wire.groups_decode(vector["groups"]["of"], body)
        assert [without_zeros(row) for row in rows] == list(map(numbers, vector["groups"]["list"]))
        body = wire.groups_encode(vector["groups"]["of"], rows)
    if "values" in vector:
        assert [value.hex() for value in wire.pack_values(body)] == vector["values"]
    for name, groups in vector.get("groups_in", {}).items():
        rows = wire.groups_decode(groups["of"], fields[name])
        assert [without_zeros(row) for row in rows] == list(map(numbers, groups["list"]))
    again = wire.message(message.kind, encoded, body, message.correlation, message.flags)
    assert (wire.ENVELOPE + again).hex() == vector["hex"]


def batch(vector):
    """Several messages in a frame."""
    found = wire.messages(bytes.fromhex(vector["hex"]))
    assert [Kind(message.kind).name for message in found] == vector["kinds"]
    assert [message.correlation for message in found] == \
        [int(number, 16) for number in vector["correlations"]]


def invalid(vector):
    """Refuses it, with the right error and in the right place."""
    part = "envelope"
    try:
        data = bytes.fromhex(vector["hex"])
        if len(data) >= len(wire.ENVELOPE) and data[:2] == b"WE":
            wire.messages(data[:len(wire.ENVELOPE)] + wire.message(Kind.PING))
            part = "message"
        message, = wire.messages(data)
        part = "fields"
        wire.decode(SCHEMAS[message.kind], message.fields)
        part = "body"
        if message.kind in (Kind.REQUESTS, Kind.RESPONSES):
            wire.pack_values(message.body)
        elif message.kind == Kind.HELLO:
            wire.properties_decode(message.body)
    except wire.Malformed as why:
        assert (why.code.name, part) == (vector["error"], vector["part"]), (why, part)
        return
    raise AssertionError("it was taken")


def main():
    """Tries each vector of the client channel."""
    with open(os.path.join(SOURCE, "proto", "vectors.json"), encoding="utf-8") as file:
        vectors = json.load(file)
    tries = {"valid": valid, "accepted": read, "batches": batch, "invalid": invalid}
    tried = 0
    for section, attempt in tries.items():
        for vector in vectors[section]:
            if vector["channel"] != "client":
                continue
            try:
                attempt(vector)
            except (AssertionError, wire.Malformed, KeyError, ValueError) as why:
                sys.exit(f"FAILED: {section} {vector['name']}: {why!r}")
            tried += 1
    assert tried > 100
    print(f"{tried} vectors hold")


if __name__ == "__main__":
    main()
