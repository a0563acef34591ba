"""wire.py - bytes to messages and back, by the tables in fields.py. Pure functions: no socket, no
clock. docs/reference/protocol/ describes the format."""

from __future__ import annotations

import re
import struct
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from itertools import count
from typing import Any, NamedTuple

from .fields import FIELDS
from .numbers import Code, Kind

ENVELOPE = b"WEFT\x01\x01\x00\x00"  # version 1, channel 1: client
HEADER = struct.Struct("<BBHIQ")  # kind, flags, bytes of fields, bytes of body, correlation
WANTS_ANSWER = 1
MERGEABLE = 2  # an UPDATE that the path's next one replaces, if that has the flag too
UNCONFLATED = 4  # conflation is off for this message and for the rest of its frame
HAS_PATHS = 8  # each request of a pack has a path of its own
HAS_NUMBERS = 16  # each response of a pack has a correlation of its own
UNSENT = 0x100  # flags an ERROR that this client has made for a call that no node has received
PACK_MAX = 64  # messages that one pack can stand for
MUST_UNDERSTAND = 0x80
# From this size, avoiding the copy of a frame or body is worth the extra objects that it takes.
LARGE_BYTES = 16 * 1024
STREAM_MESSAGE_BYTES = 64  # by which each STREAM_DATA advances the offset, beside its body

_ID = struct.Struct("<QQ")
_LENGTH = struct.Struct("<I")
_PATH_TAG = 1  # in every schema whose fields split_path() and path_field() handle
_SHORT_BYTES = 254  # a shorter field has a length of one byte
_PATH_HEADS = [bytes((_PATH_TAG, size)) for size in range(_SHORT_BYTES)]
_SESSION_ID = re.compile(r"([0-9a-fA-F]{16})-([0-9a-fA-F]{16})")

# A large frame may be a view of the link's buffer, which is valid only while the frame is read.
Frame = bytes | memoryview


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
    """One message of a frame. Its fields are still encoded. The body of a pack may be a view of its
    frame, so unpack() must follow at once."""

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
_PACKS = {Kind.REQUESTS.value: Kind.REQUEST.value, Kind.RESPONSES.value: Kind.RESPONSE.value}
_SCHEMAS = {name: [_Field(*row) for row in rows] for name, rows in FIELDS.items()}
_REQUIRED = {name: frozenset(field.name for field in fields if field.is_required)
             for name, fields in _SCHEMAS.items()}
# These tables are plain tuples, which unpack faster than _Field.
_ENCODERS = {name: [(field.name, field.is_required, field) for field in fields]
             for name, fields in _SCHEMAS.items()}
_DECODERS = {name: {field.tag: (field.name, field.type == "uint", field.most or 1, field)
                    for field in fields} for name, fields in _SCHEMAS.items()}
_UINT_MAX = 2 ** 64 - 1
_UINT_BYTES = [1] * 9 + [2] * 8 + [4] * 16 + [8] * 32  # by the number's bits

# Bound once, because on a hot path the lookups cost as much as the calls.
_from_bytes = int.from_bytes
_header_at, _length_at = HEADER.unpack_from, _LENGTH.unpack_from
# It skips the __new__ of a NamedTuple, which is written in Python.
new_tuple: Callable[[type[Any], tuple[Any, ...]], Any] = tuple.__new__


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
        if not 0 <= number <= (field.most or _UINT_MAX):
            raise ValueError(f"{field.name} is {number}, and can be 0 to {field.most}")
        return number.to_bytes(_UINT_BYTES[number.bit_length()], "little")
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


def _length_bytes(size: int) -> bytes:
    """Encodes the length of a field that is not short."""
    if size < 1 << 16:
        return b"\xfe" + size.to_bytes(2, "little")
    return b"\xff" + size.to_bytes(4, "little")


def encode(schema: str, values: Mapping[str, Any]) -> bytes:
    """Encodes fields. Leaves out those that are zero, false or empty, unless they are required.
    Raises ValueError, which names the field, for a value beyond its limit."""
    out, get = bytearray(), values.get
    for name, is_required, field in _ENCODERS[schema]:
        value = get(name)
        if not is_required and (not value or value == _NONE):
            continue
        data = _value_bytes(field, value)
        out.append(field.tag | MUST_UNDERSTAND if field.must_understand else field.tag)
        if len(data) < _SHORT_BYTES:
            out.append(len(data))
        else:
            out += _length_bytes(len(data))
        out += data
    return bytes(out)


def _number_read(field: _Field, data: bytes) -> int:
    number = _from_bytes(data, "little")
    if len(data) not in (1, 2, 4, 8) or number > (field.most or 1):
        raise Malformed(f"{field.name} is no number that it can be")
    return number


def _value_read(field: _Field, data: bytes) -> Any:
    """Decodes a field that is no uint."""
    size = len(data)
    if field.type == "bool":
        return bool(_number_read(field, data))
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
    decoders, values = _DECODERS[schema], {}
    at = last = 0
    end = len(data)
    while at < end:
        begin = at + 2
        if begin > end:
            raise Malformed("a field is cut off")
        tag, size = data[at] & 0x7f, data[at + 1]  # without MUST_UNDERSTAND
        decoder = decoders.get(tag)
        if tag <= last:
            raise Malformed("tags do not ascend")
        if decoder is None and data[at] & MUST_UNDERSTAND:
            raise Malformed(f"field {tag} is not known, and must be", Code.VERSION_MISMATCH)
        if size >= _SHORT_BYTES:
            begin += 2 if size == _SHORT_BYTES else 4
            size = _from_bytes(data[at + 2:begin], "little")
        at, last = begin + size, tag
        if at > end:
            raise Malformed("a field is cut off")
        if decoder is None:
            continue
        name, is_uint, most, field = decoder
        if not is_uint:
            values[name] = _value_read(field, data[begin:at])
        elif size == 1 and data[begin] <= most:
            values[name] = data[begin]
        else:
            values[name] = _number_read(field, data[begin:at])
    if not _REQUIRED[schema] <= values.keys():
        missing = ", ".join(sorted(_REQUIRED[schema] - values.keys()))
        raise Malformed(f"{schema} lacks {missing}")
    return values


# The same few fields come with almost every response: an outcome, and the type of its value.
decode_known = lru_cache(maxsize=1024)(decode)


# ---- paths ----
# Paths such as orders/<id> change with every message, while the other fields repeat. Handling the
# path apart lets callers cache those.


def path_field(path: bytes) -> bytes:
    """Encodes the field `path`, which precedes all others. It does not validate the path."""
    if len(path) < _SHORT_BYTES:
        return _PATH_HEADS[len(path)] + path
    return bytes((_PATH_TAG,)) + _length_bytes(len(path)) + path


def _find_path(fields: bytes) -> tuple[int, int]:
    """Returns where the value of the field `path` begins and ends. Raises Malformed."""
    if len(fields) < 2 or fields[0] & ~MUST_UNDERSTAND != _PATH_TAG:
        raise Malformed("the first field is not the path")
    begin, size = 2, fields[1]
    if size >= _SHORT_BYTES:
        begin += 2 if size == _SHORT_BYTES else 4
        size = _from_bytes(fields[2:begin], "little")
    if begin + size > len(fields):
        raise Malformed("a field is cut off")
    return begin, begin + size


def split_path(fields: bytes) -> tuple[str, bytes]:
    """Returns the decoded path, and the other fields still encoded. Raises Malformed."""
    try:
        end = fields[1] + 2
        path = fields[2:end].decode()
        if (fields[0] == _PATH_TAG and end < _SHORT_BYTES and end <= len(fields) and
                "\0" not in path):
            return path, fields[end:]
    except (IndexError, UnicodeDecodeError):
        pass
    begin, end = _find_path(fields)
    return _value_read(_SCHEMAS["request"][0], fields[begin:end]), fields[end:]


def without_path(fields: bytes) -> bytes:
    """Returns the encoded fields that follow the path. Raises Malformed."""
    return fields[_find_path(fields)[1]:]


# ---- groups and packs ----


def groups_encode(schema: str, rows: Iterable[Mapping[str, Any]]) -> bytes:
    """Encodes a run of groups."""
    groups = [encode(schema, row) for row in rows]
    return b"".join(_LENGTH.pack(len(group)) + group for group in groups)


def _split(data: Frame) -> list[bytes]:
    """Takes apart what stands behind lengths of four bytes."""
    parts: list[Any] = []
    at, end = 0, len(data)
    try:
        while at < end:
            begin = at + 4
            at = begin + _length_at(data, at)[0]
            parts.append(data[begin:at])
    except struct.error:
        raise Malformed("a length is cut off") from None
    if at > end:
        raise Malformed("a group or value is cut off")
    return parts if isinstance(data, bytes) else list(map(bytes, parts))


def groups_decode(schema: str, data: bytes) -> list[dict[str, Any]]:
    """Decodes a run of groups."""
    return [decode(schema, group) for group in _split(data)]


def pack_values(body: bytes) -> list[bytes]:
    """Takes a pack apart: the values of REQUESTS or RESPONSES."""
    values = _split(body)
    if not 0 < len(values) <= PACK_MAX:
        raise Malformed(f"a pack of {len(values)} values")
    return values


def unpack(pack: Message) -> list[Message]:
    """Returns the messages that REQUESTS or RESPONSES stands for. Raises Malformed."""
    pack_kind, flags, first, fields, body = pack
    kind = _PACKS[pack_kind]
    labelled = flags & (HAS_PATHS if pack_kind == Kind.REQUESTS else HAS_NUMBERS)
    if not labelled:
        return [new_tuple(Message, (kind, 0, number, fields, value))
                for number, value in enumerate(pack_values(body), first)]
    parts = _split(body)
    if len(parts) % 2 or not 0 < len(parts) <= 2 * PACK_MAX:
        raise Malformed(f"a pack of {len(parts)} labels and values")
    if labelled == HAS_NUMBERS:
        if any(len(number) != 8 for number in parts[::2]):
            raise Malformed("a number of a pack is not 8 bytes")
        return [new_tuple(Message, (kind, 0, int.from_bytes(number, "little"), fields, value))
                for number, value in zip(parts[::2], parts[1::2])]
    rest = without_path(fields)
    return [new_tuple(Message, (kind, 0, number, path_field(path) + rest, value))
            for number, path, value in zip(count(first), parts[::2], parts[1::2])]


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


def _has_large_body(frame: Frame) -> bool:
    """Guesses that from the first messages. Small ones are cheaper to slice from a copy of their
    frame than from a view."""
    at = len(ENVELOPE)
    for _ in range(4):
        if at + HEADER.size > len(frame):
            break
        _, _, fields_bytes, body_bytes, _ = _header_at(frame, at)
        if body_bytes >= LARGE_BYTES:
            return True
        at += HEADER.size + fields_bytes + body_bytes
    return False


def messages(frame: Frame) -> list[Message]:
    """Takes a frame apart. Raises Malformed if any of it can't be read."""
    at, end = len(ENVELOPE), len(frame)
    if frame[:at] != ENVELOPE:
        if end < at or frame[:4] != ENVELOPE[:4] or frame[5] != ENVELOPE[5]:
            raise Malformed("no frame for a client of weft")
        if frame[4] != ENVELOPE[4]:
            raise Malformed(f"wire version {frame[4]}", Code.VERSION_MISMATCH)
    if not (isinstance(frame, bytes) or _has_large_body(frame)):
        frame = bytes(frame)
    found: list[Message] = []
    header_bytes = HEADER.size
    try:
        while at < end:
            kind, flags, fields_bytes, body_bytes, correlation = _header_at(frame, at)
            fields_at = at + header_bytes
            body_at = fields_at + fields_bytes
            at = body_at + body_bytes
            found.append(new_tuple(Message, (kind, flags, correlation, frame[fields_at:body_at],
                                             frame[body_at:at])))
    except struct.error:
        raise Malformed("a message is cut off") from None
    if at > end:
        raise Malformed("a message is cut off")
    if not found:
        raise Malformed("a frame without a message")
    if isinstance(frame, bytes):
        return found
    return [new_tuple(Message, (kind, flags, correlation, bytes(fields),
                                body if kind in _PACKS else bytes(body)))
            for kind, flags, correlation, fields, body in found]
