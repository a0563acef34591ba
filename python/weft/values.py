"""values.py - Python's values as the wire's, and back.

    str -> string   bytes -> binary   int -> int64   float -> double
    dict, list, bool, None and Json(anything) -> json"""

from __future__ import annotations

import json
import struct
from collections.abc import Mapping
from typing import Any, Union

from .errors import Error
from .numbers import Code, Type, named

_INT64 = struct.Struct("<q")
_DOUBLE = struct.Struct("<d")
_json_of = json.JSONEncoder(ensure_ascii=False, allow_nan=False).encode  # dumps() makes one a call


class Json:
    """Sends a value as JSON, even a string or a number: Json(5) instead of the int64 5."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value


# Mapping, because type checkers do not accept a TypedDict as a dict.
Value = Union[str, bytes, int, float, bool, None, Mapping[str, Any], list[Any], tuple[Any, ...],
              Json]


def value_encode(value: Value) -> tuple[int, bytes]:
    """Returns a value's type and bytes. Raises Error INVALID_ARGUMENT for one that has none."""
    kind = type(value)
    try:
        if isinstance(value, str):
            return Type.STRING, value.encode()
        if kind is int:
            return Type.INT64, _INT64.pack(value)
        if kind is float:
            return Type.DOUBLE, _DOUBLE.pack(value)
        if isinstance(value, (bytes, bytearray, memoryview)):
            return Type.BINARY, bytes(value)
        data = value.value if isinstance(value, Json) else value
        return Type.JSON, _json_of(data).encode()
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


def value_decode(kind: int, body: bytes) -> Any:
    """Returns the Python value. One that is not of its type, or of a new type, stays bytes."""
    try:
        if kind == Type.STRING:
            return body.decode()
        if kind == Type.INT64:
            return _INT64.unpack(body)[0]
        if kind == Type.DOUBLE:
            return _DOUBLE.unpack(body)[0]
        if kind == Type.JSON:
            return json.loads(body)
    except (ValueError, struct.error, RecursionError):
        pass
    return body
