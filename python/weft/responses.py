"""responses.py - decodes what answers a request."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from . import wire
from .emit_fields import Header, headers_decode
from .errors import Error, error_of
from .numbers import Code, Kind
from .wire import Message

TEXT_BYTES = 1024  # of a failure's text; every answer leaves so much room for its fields
_RESPONSE, _OK = int(Kind.RESPONSE), int(Code.OK)  # looking up a member of an enum is slow


def headers_of(fields: Mapping[str, Any]) -> tuple[Header, ...]:
    """Decodes the headers of a response, a part or a stream's first message."""
    return headers_decode(fields["headers"]) if "headers" in fields else ()


def success_of(answer: Message) -> Mapping[str, Any]:
    """Returns the fields of a response with the outcome OK. Raises Error for any other answer."""
    if answer.kind != _RESPONSE:
        raise error_of(answer)
    fields = wire.decode_known("response", answer.fields)
    if fields["outcome"] != _OK:
        error = Error(fields["outcome"], fields.get("message", ""))
        error.headers, error.app_code = headers_of(fields), fields.get("app_code")
        raise error
    return fields
