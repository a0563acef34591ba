"""values.py - Python's values as the wire's, and back.

    str -> string   bytes -> binary   int -> int64   float -> double
    dict, list, bool, None and Json(anything) -> json"""

from __future__ import annotations

import json
import struct
from collections.abc import Mapping
from json.encoder import encode_basestring  # type: ignore[attr-defined]
from typing import Any, Union

from .errors import Error
from .numbers import Code, Type, named

_INT64 = struct.Struct("<q")
_DOUBLE = struct.Struct("<d")
_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False)
_make_c_encoder = getattr(json.encoder, "c_make_encoder", None)  # only CPython has it
_json_prefix_of = json.JSONDecoder().raw_decode
# As plain ints, because looking up a member of an enum costs as much as a function call.
JSON, STRING, BINARY, INT64, DOUBLE = map(int, (Type.JSON, Type.STRING, Type.BINARY, Type.INT64,
                                                Type.DOUBLE))


class Json:
    """Sends a value as JSON, even a string or a number: Json(5) instead of the int64 5."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value


# Mapping, because type checkers do not accept a TypedDict as a dict.
Value = Union[str, bytes, int, float, bool, None, Mapping[str, Any], list[Any], tuple[Any, ...],
              Json]


def _json_of(value: Any) -> str:
    """Does what _ENCODER.encode() does, with all its checks. Its wrappers around the encoder in C
    take as long as encoding a small value."""
    if _make_c_encoder is None:
        return _ENCODER.encode(value)
    containers: dict[int, object] = {}  # that are being encoded, to detect a cycle
    encode = _make_c_encoder(containers, _ENCODER.default, encode_basestring, None, ": ", ", ",
                             False, False, False)  # sort_keys, skipkeys, allow_nan
    return "".join(encode(value, 0))


def value_encode(value: Value) -> tuple[int, bytes]:
    """Returns a value's type and bytes. Raises Error INVALID_ARGUMENT for one that has none."""
    kind = type(value)
    if type(value) is bytes:
        return BINARY, value
    try:
        if kind is not dict:
            if isinstance(value, str):
                return STRING, value.encode()
            if kind is int:
                return INT64, _INT64.pack(value)
            if kind is float:
                return DOUBLE, _DOUBLE.pack(value)
            if isinstance(value, (bytes, bytearray, memoryview)):
                return BINARY, bytes(value)
            if isinstance(value, Json):
                value = value.value
        return JSON, _json_of(value).encode()
    except (TypeError, ValueError, struct.error, RecursionError) as why:
        raise Error(Code.INVALID_ARGUMENT, f"a value of the type {kind.__name__} can't be sent: "
                    f"{why}") from None


def is_number(value: object) -> bool:
    """Tells whether a value is a number whose type the program did not choose."""
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def value_as(value: Any, kind: int) -> tuple[int, bytes]:
    """Returns a number as a value of that type. Raises Error TOPIC_EXISTS_MISMATCH if it has none
    without a loss."""
    try:
        if kind == Type.JSON:
            return value_encode(Json(value))
        if kind == Type.STRING:
            return value_encode(repr(value).removesuffix(".0"))
        if kind == Type.INT64 and int(value) == value:
            return value_encode(int(value))
        if kind == Type.DOUBLE and (float(value) == value or value != value):
            return value_encode(float(value))
    except (OverflowError, ValueError):
        pass
    raise Error(Code.TOPIC_EXISTS_MISMATCH, f"the topic has the type {named(Type, kind)!s}, which "
                f"can't hold {value!r}")


def _json_decode(body: bytes) -> Any:
    """Does what json.loads() does. That guesses the encoding and skips white space first, which
    takes longer than parsing a small value, so it gets only the texts that need it."""
    try:
        text = body.decode()
        value, end = _json_prefix_of(text)
        if end == len(text):
            return value
    except ValueError:
        pass
    return json.loads(body)


def value_decode(kind: int, body: bytes) -> Any:
    """Returns the Python value. One that is not of its type, or of a new type, stays bytes."""
    if kind == BINARY:
        return body
    try:
        if kind == JSON:
            return _json_decode(body)
        if kind == STRING:
            return body.decode()
        if kind == INT64:
            return _INT64.unpack(body)[0]
        if kind == DOUBLE:
            return _DOUBLE.unpack(body)[0]
    except (ValueError, struct.error, RecursionError):
        pass
    return body
