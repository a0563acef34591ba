"""wire.py - bytes to messages and back, by the tables in fields.py. Pure functions: no socket, no
clock. docs/reference/protocol/ describes the format."""

from __future__ import annotations

import re
import struct
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from .fields import FIELDS
from .numbers import Code

ENVELOPE = b"WEFT\x01\x01\x00\x00"  # version 1, channel 1: client
HEADER = struct.Struct("<BBHIQ")  # kind, flags, bytes of fields, bytes of body, correlation
WANTS_ANSWER = 1
MERGEABLE = 2  # an UPDATE that the path's next one replaces, if that has the flag too
UNCONFLATED = 4  # conflation is off for this message and for the rest of its frame
UNSENT = 0x100  # flags an ERROR that this client has made for a call that no node has received
PACK_MAX = 64  # messages that one pack can stand for
MUST_UNDERSTAND = 0x80
STREAM_MESSAGE_BYTES = 64  # by which each STREAM_DATA advances the offset, beside its body

_ID = struct.Struct("<QQ")
_LENGTH = struct.Struct("<I")
_SESSION_ID = re.compile(r"([0-9a-fA-F]{16})-([0-9a-fA-F]{16})")


class Malformed(Exception):
    """Bytes that are no message; `code` is the error that they deserve."""

    def __init__(self, why: str, code: Code = Code.INVALID_MESSAGE) -> None:
        super().__init__(why)
        self.code = code


class SessionId(NamedTuple):
    """A session ID, which is never reused. str() formats it as weftctl does."""

    instance: int  # of the node that created the session
    serial: int

    def __str__(self) -> str:
        return f"{self.instance:016x}-{self.serial:016x}"

    @staticmethod
    def parse(text: str) -> SessionId:
        """Parses the result of str(). Raises ValueError if the text is invalid."""
        match = _SESSION_ID.fullmatch(text)
        if match is None:
            raise ValueError(f"{text!r} is no session id: sixteen hexadecimal digits, a hyphen, "
                             "sixteen more")
        return SessionId(int(match[1], 16), int(match[2], 16))


class Message(NamedTuple):
    """One message of a frame. Its fields are still encoded."""

    kind: int
    flags: int
    correlation: int
    fields: bytes
    body: bytes


class _Field(NamedTuple):
    tag: int
    name: str
    type: str
    is_required: bool
    must_understand: bool
    most: int


_NONE = SessionId(0, 0)
_SCHEMAS = {name: [_Field(*row) for row in rows] for name, rows in FIELDS.items()}
_BY_TAG = {name: {field.tag: field for field in fields} for name, fields in _SCHEMAS.items()}
_REQUIRED = {name: frozenset(field.name for field in fields if field.is_required)
             for name, fields in _SCHEMAS.items()}


# ---- fields ----


def _text_bytes(field: _Field, text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:
        raise ValueError(f"{field.name} has an unpaired surrogate") from None


def _value_bytes(field: _Field, value: Any) -> bytes:
    if field.type in ("uint", "bool"):
        try:
            number = int(value or 0)
        except (TypeError, ValueError, OverflowError):
            raise ValueError(f"{field.name} is {value!r:.60}, and must be a number") from None
        size = next((size for size in (1, 2, 4, 8) if number < 1 << 8 * size), 0)
        if number < 0 or size == 0 or field.most and number > field.most:
            raise ValueError(f"{field.name} is {number}, and can be 0 to {field.most}")
        return number.to_bytes(size, "little")
    if field.type == "id":
        if not isinstance(value, SessionId):
            raise ValueError(f"{field.name} is {value!r}, no SessionId: SessionId.parse(text) "
                             "makes one")
        return _ID.pack(*value)
    data: bytes = _text_bytes(field, value) if isinstance(value, str) else value
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise ValueError(f"{field.name} is {value!r:.60}, and must be a text")
    if len(data) > field.most:
        raise ValueError(f"{field.name} has {len(data)} bytes, and can have {field.most}")
    if field.type == "text" and b"\0" in data:
        raise ValueError(f"{field.name} has a NUL in it")
    return data


def encode(schema: str, values: Mapping[str, Any]) -> bytes:
    """Encodes fields. Leaves out those that are zero, false or empty, unless they are required.
    Raises ValueError, which names the field, for a value beyond its limit."""
    out = bytearray()
    for field in _SCHEMAS[schema]:
        value = values.get(field.name)
        if not field.is_required and (not value or value == _NONE):
            continue
        data = _value_bytes(field, value)
        out.append(field.tag | (MUST_UNDERSTAND if field.must_understand else 0))
        size = len(data)
        if size < 254:
            out.append(size)
        elif size < 1 << 16:
            out += b"\xfe" + size.to_bytes(2, "little")
        else:
            out += b"\xff" + size.to_bytes(4, "little")
        out += data
    return bytes(out)


def _value_read(field: _Field, data: bytes) -> Any:
    size = len(data)
    if field.type in ("uint", "bool"):
        number = int.from_bytes(data, "little")
        if size not in (1, 2, 4, 8) or number > (field.most or 1):
            raise Malformed(f"{field.name} is no number that it can be")
        return number if field.type == "uint" else bool(number)
    if field.type == "id":
        if size != _ID.size:
            raise Malformed(f"{field.name} has {size} bytes, not {_ID.size}")
        return SessionId(*_ID.unpack(data))
    if size > field.most:
        raise Malformed(f"{field.name} has {size} bytes, and can have {field.most}")
    if field.type != "text":
        return data
    try:
        text = data.decode()
    except UnicodeDecodeError:
        raise Malformed(f"{field.name} is no UTF-8") from None
    if "\0" in text:
        raise Malformed(f"{field.name} has a NUL in it")
    return text


def decode(schema: str, data: bytes) -> dict[str, Any]:
    """Decodes fields. One that is absent is zero, false or empty, and not in the answer."""
    by_tag, values = _BY_TAG[schema], {}
    at = last = 0
    end = len(data)
    while at < end:
        if at + 2 > end:
            raise Malformed("a field is cut off")
        tag, size = data[at] & ~MUST_UNDERSTAND, data[at + 1]
        field = by_tag.get(tag)
        if tag <= last:
            raise Malformed("tags do not ascend")
        if field is None and data[at] & MUST_UNDERSTAND:
            raise Malformed(f"field {tag} is not known, and must be", Code.VERSION_MISMATCH)
        at, last = at + 2, tag
        if size >= 254:
            width = 2 if size == 254 else 4
            size = int.from_bytes(data[at:at + width], "little")
            at += width
        if at + size > end:
            raise Malformed("a field is cut off")
        if field is not None:
            values[field.name] = _value_read(field, data[at:at + size])
        at += size
    if not _REQUIRED[schema] <= values.keys():
        missing = ", ".join(sorted(_REQUIRED[schema] - values.keys()))
        raise Malformed(f"{schema} lacks {missing}")
    return values


# The same few fields come with almost every response: an outcome, and the type of its value.
decode_known = lru_cache(maxsize=1024)(decode)


# ---- groups and packs ----


def groups_encode(schema: str, rows: Iterable[Mapping[str, Any]]) -> bytes:
    """Encodes a run of groups."""
    groups = [encode(schema, row) for row in rows]
    return b"".join(_LENGTH.pack(len(group)) + group for group in groups)


def _split(data: bytes) -> list[bytes]:
    """Takes apart what stands behind lengths of four bytes."""
    parts, at, end = [], 0, len(data)
    while at < end:
        if at + _LENGTH.size > end:
            raise Malformed("a length is cut off")
        size, = _LENGTH.unpack_from(data, at)
        at += _LENGTH.size
        if at + size > end:
            raise Malformed("a group or value is cut off")
        parts.append(data[at:at + size])
        at += size
    return parts


def groups_decode(schema: str, data: bytes) -> list[dict[str, Any]]:
    """Decodes a run of groups."""
    return [decode(schema, group) for group in _split(data)]


def pack_values(body: bytes) -> list[bytes]:
    """Takes a pack apart: the values of REQUESTS or RESPONSES."""
    values = _split(body)
    if not 0 < len(values) <= PACK_MAX:
        raise Malformed(f"a pack of {len(values)} values")
    return values


def stream_pieces(body: bytes) -> list[bytes]:
    """Takes the body of a STREAM_DATA apart."""
    if not body:
        raise Malformed("a STREAM_DATA without a piece")
    return _split(body)


def properties_encode(properties: Mapping[str, str | None]) -> bytes:
    """Encodes properties. None: the key is absent."""
    return groups_encode("property", (
        {"key": key, "value": value or "", "is_absent": value is None}
        for key, value in properties.items()))


def properties_decode(data: bytes) -> dict[str, str]:
    """Decodes the properties that a session has."""
    return {row["key"]: row.get("value", "") for row in groups_decode("property", data)}


# ---- frames ----


def message(kind: int, fields: bytes = b"", body: bytes = b"", correlation: int = 0,
            flags: int = 0) -> bytes:
    """One message. A frame is ENVELOPE and then messages."""
    return HEADER.pack(kind, flags, len(fields), len(body), correlation) + fields + body


def messages(frame: bytes) -> list[Message]:
    """Takes a frame apart. Raises Malformed if any of it can't be read."""
    if len(frame) < len(ENVELOPE) or frame[:4] != ENVELOPE[:4] or frame[5] != ENVELOPE[5]:
        raise Malformed("no frame for a client of weft")
    if frame[4] != ENVELOPE[4]:
        raise Malformed(f"wire version {frame[4]}", Code.VERSION_MISMATCH)
    found, at, end = [], len(ENVELOPE), len(frame)
    while at < end:
        if at + HEADER.size > end:
            raise Malformed("a message is cut off")
        kind, flags, fields_bytes, body_bytes, correlation = HEADER.unpack_from(frame, at)
        body_at = at + HEADER.size + fields_bytes
        if body_at + body_bytes > end:
            raise Malformed("a message is cut off")
        found.append(Message(kind, flags, correlation, frame[at + HEADER.size:body_at],
                             frame[body_at:body_at + body_bytes]))
        at = body_at + body_bytes
    if not found:
        raise Malformed("a frame without a message")
    return found
