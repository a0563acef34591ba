"""emit_fields.py - an emitted message as the fields of EMIT, and a named session as those of HELLO.
It checks what the node would, because level 0 gets no answer."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from math import ceil, inf
from typing import Any, Union

from . import wire
from .durations import Duration, seconds
from .errors import Error
from .numbers import Code, Type
from .paths import normal_path
from .values import Value, value_encode

HEADERS_BYTES_MAX, RETAINED_HEADERS_BYTES_MAX = 32 * 1024, 3 * 1024
TTL_S_MAX = 3653 * 86400
BINARY_HEADER = ":correlation"

# What follows the path in a DELIVER of level 0 without options: type, origin and seq.
_UINT = rb"\x01.|\x02..|\x04....|\x08........"  # with its length
_match_plain = re.compile(rb"\x02\x01.(?:\x04(?:%b))?(?:\x05(%b))?" % (_UINT, _UINT),
                          re.DOTALL).fullmatch
KNOWN_DELIVERIES_MAX = 16384  # as many paths as the index of selectors caches

Header = tuple[str, Union[str, bytes]]  # only the value of `:correlation` is bytes
Headers = Union[Mapping[str, Union[str, bytes]], Iterable[Header]]


class Absent(Enum):
    """Marks a value that was not given; None is JSON's null."""

    VALUE = 0


@dataclass(frozen=True)
class Will:
    """The message that is emitted if a named session loses its connection. See emit()."""

    path: str
    value: Value | Absent = Absent.VALUE  # at most 32 KiB
    delay: Duration = 0  # at most until the session ends; reconnecting cancels the will
    headers: Headers = ()
    delivery: int = 0
    retain: bool = False
    ttl: Duration | None = None
    with_sender: bool = False


def check_delivery(delivery: object) -> None:
    """Raises Error INVALID_ARGUMENT unless it is a level of delivery."""
    if not isinstance(delivery, int) or isinstance(delivery, bool) or not 0 <= delivery <= 2:
        raise Error(Code.INVALID_ARGUMENT, f"delivery is {delivery!r:.60}, and can be 0, 1 or 2")


def _header_row(pair: object) -> dict[str, Any]:
    if isinstance(pair, (tuple, list)) and len(pair) == 2 and isinstance(pair[0], str):
        name, value = pair
        if isinstance(value, (str, bytes)) if name == BINARY_HEADER \
                else isinstance(value, str) and "\0" not in value:
            return {"name": name, "value": value}
    raise ValueError("headers takes a dict, or (name, value) pairs, of strings")


def _request_header_row(pair: object) -> dict[str, Any]:
    row = _header_row(pair)
    if row["name"][:5].lower().startswith((":", "weft-")):
        raise ValueError(f"{row['name']!r:.60} is reserved, as are all names that begin with : or "
                         "weft-")
    return row


def _headers_encode(headers: Headers, bytes_max: int,
                    row_of: Callable[[object], dict[str, Any]] = _header_row) -> bytes:
    try:
        pairs = headers.items() if isinstance(headers, Mapping) else headers
        rows = [row_of(pair) for pair in pairs]
        if all(len(row["name"]) + len(row["value"]) <= bytes_max for row in rows):
            encoded = wire.groups_encode("emit_header", rows)
            if len(encoded) <= bytes_max:
                return encoded
    except (TypeError, ValueError) as why:
        raise Error(Code.INVALID_ARGUMENT, f"invalid headers: {why}") from None
    raise Error(Code.LIMIT_REACHED, f"the headers have more than {bytes_max} bytes")


def request_headers_encode(headers: Headers) -> bytes:
    """Encodes the headers of a request or response. Raises Error."""
    return _headers_encode(headers, HEADERS_BYTES_MAX, _request_header_row) if headers else b""


def headers_decode(encoded: bytes) -> tuple[Header, ...]:
    """Decodes the headers of a message, request or response."""
    pairs = ((row.get("name", ""), row.get("value", b""))
             for row in wire.groups_decode("emit_header", encoded))
    return tuple((name, value if name == BINARY_HEADER else value.decode(errors="replace"))
                 for name, value in pairs)


def _emit_path(path: str) -> str:
    path = normal_path(path)
    if "*" in path or ("+" in path and "+" in path.split("/")):
        raise Error(Code.INVALID_PATH, f"{path[:100]!r} has a wildcard")
    return path


@lru_cache(maxsize=1024)
def plain_emit_fields(path: str, kind: int) -> bytes:
    """Encodes the fields of an EMIT without options. Raises Error."""
    return wire.path_field(_emit_path(path).encode()) + _type_field(kind)


@lru_cache(maxsize=None)
def _type_field(kind: int) -> bytes:
    return wire.without_path(wire.encode("emit", {"path": "", "type": kind}))


class PlainDeliveries:
    """Recognizes a DELIVER of level 0 without options. Those of one path and origin differ only in
    the value of their last field, `seq`, so the bytes before that are cached."""

    def __init__(self) -> None:
        self._known: dict[bytes, tuple[str, int, int]] = {}
        self._seq_bytes = 1  # of the last one that was decoded

    def decode(self, fields: bytes) -> tuple[str, int, int] | None:
        """Returns its path, value type and len(fields), or None if it needs the general decoder."""
        known = self._known.get(fields[:-self._seq_bytes])
        if known is not None and known[2] == len(fields):
            return known
        try:
            path, rest = wire.split_path(fields)
        except wire.Malformed:  # a stub has no path
            return None
        if (match := _match_plain(rest)) is None:
            return None
        known = path, rest[2], len(fields)
        if (seq := match[1]) is not None:
            if len(self._known) >= KNOWN_DELIVERIES_MAX:
                self._known.clear()
            self._seq_bytes = seq[0]
            self._known[fields[:-seq[0]]] = known
        return known


def emit_encode(path: str, value: Value | Absent, headers: Headers, delivery: int, retain: bool,
                ttl: Duration | None) -> tuple[dict[str, Any], bytes]:
    """Returns the fields and body of an EMIT. Raises Error."""
    path = _emit_path(path)
    check_delivery(delivery)
    lifetime = 0 if ttl is None or ttl == inf else seconds(ttl)
    if lifetime and not 1 <= lifetime <= TTL_S_MAX:
        raise Error(Code.INVALID_ARGUMENT, f"ttl is {ttl}, and can be 1 s to 10 years")
    clears = bool(retain) and value is Absent.VALUE
    kind, body = (Type.BINARY, b"") if clears \
        else value_encode(None if value is Absent.VALUE else value)
    fields = {"path": path, "type": kind, "delivery": delivery, "ttl_ms": ceil(lifetime * 1000),
              "retain": bool(retain), "clears": clears}
    if headers:
        fields["headers"] = _headers_encode(
            headers, RETAINED_HEADERS_BYTES_MAX if retain else HEADERS_BYTES_MAX)
    return fields, body


def _whole_seconds(given: Duration) -> int:
    return ceil(min(seconds(given), (1 << 32) - 1))


def named_encode(name: str, fresh: bool, expiry: Duration, will: Will | None) -> dict[str, Any]:
    """Returns the fields of HELLO for a named session; none without a name. Raises ValueError."""
    if not (name or fresh or expiry or will):
        return {}
    if not isinstance(name, str) or not name:
        raise ValueError("name must be a string that is not empty; fresh, expiry and will "
                         "require it")
    if will is not None and not isinstance(will, Will):
        raise ValueError(f"will is {will!r:.60}, and must be a weft.Will")
    try:
        # The name takes the place of the token.
        named = {"name": name, "is_fresh": bool(fresh), "expiry_s": _whole_seconds(expiry),
                 "reconnect_ms": 0}
        if will is not None:
            fields, body = emit_encode(will.path, will.value, will.headers, will.delivery,
                                       will.retain, will.ttl)
            fields["with_sender"] = will.with_sender
            named.update(will=wire.groups_encode("emit", [fields]), will_value=body,
                         will_delay_s=_whole_seconds(will.delay))
    except Error as why:
        raise ValueError(f"will: {why.text}") from None
    wire.encode("client_hello", named)  # checks the limits
    return named
