"""outcomes.py - decides what a caller learns of a handler's exception, and what is logged.

    Reject, Overloaded, Fail    their text and code      not logged
    Error with an app_code      its text and code        not logged
    anything else               a fixed text             logged with its traceback

REJECTED and OVERLOADED promise that the request had no effect. An Error comes out of a call that
the handler has made, perhaps after other work, so it always becomes HANDLER_ERROR."""

from __future__ import annotations

from . import wire
from .callbacks import LOG
from .errors import Deliberate, Error, Overloaded, Reject, is_app_code
from .numbers import Code
from .producers import StreamFailure
from .responses import TEXT_BYTES

HIDDEN = "the handler failed; see its log"


def failure_encode(why: BaseException, path: str, headers: bytes, has_pieces: bool,
                   exposes_errors: bool) -> tuple[bytes, bytes]:
    """Encodes the response to a handler's exception, and logs an unexpected one. Returns the fields
    before and after those of a job's times and a stream's end, because tags must ascend.
    has_pieces: part of a stream has been sent, so the request has had an effect"""
    cause, code, last = _sole_cause(why), Code.HANDLER_ERROR, b""
    if is_deliberate(cause):
        text = cause.text if isinstance(cause, Error) else _text_of(cause)
        if isinstance(cause, (Reject, Overloaded)) and not (has_pieces or cause._is_passed_on):
            code = Code.REJECTED
        if code == Code.REJECTED and isinstance(cause, Overloaded):
            last = _encode_alone(is_overloaded=True)
        else:
            last = _encode_alone(app_code=getattr(cause, "app_code"))
    else:
        text = _report(why, path, exposes_errors)
    return wire.encode("response", {"outcome": code, "message": fit_text(text),
                                    "headers": headers}), last


def _encode_alone(**fields: object) -> bytes:
    """Encodes fields of a response without its outcome, which the schema requires."""
    outcome = {"outcome": Code.OK}
    return wire.encode("response", outcome | fields)[len(wire.encode("response", outcome)):]


def is_deliberate(why: BaseException) -> bool:
    """Returns whether a program has written the exception's text for its callers. A subclass may
    set `app_code` without the constructor's check, and the node would drop the response."""
    if isinstance(why, Deliberate) and why.app_code is None:
        return not why._is_passed_on
    return isinstance(why, (Deliberate, Error)) and is_app_code(why.app_code)


def fit_text(text: str) -> str:
    """Returns as much of a text as a response can carry."""
    return text.replace("\0", " ").encode(errors="replace")[:TEXT_BYTES].decode(errors="ignore")


def _sole_cause(why: BaseException) -> BaseException:
    """Unwraps the error of a nested call that asyncio.TaskGroup has put into a group. A Reject
    stays wrapped, because the group's other tasks may have had an effect."""
    inner = why
    while isinstance(inner, BaseExceptionGroup) and len(inner.exceptions) == 1:
        inner = inner.exceptions[0]
    return inner if isinstance(inner, Error) else why


def _report(why: BaseException, path: str, exposes_errors: bool) -> str:
    """Logs an unexpected exception, and returns the text for the caller."""
    if isinstance(why, StreamFailure):  # the library's own text
        LOG.error("%s", why)
        return str(why)
    hint = _hint_for(why)
    LOG.error("the handler of %s failed%s", path, hint, exc_info=why)
    return f"{type(why).__name__}: {_text_of(why)}{hint}" if exposes_errors else HIDDEN


def _text_of(why: BaseException) -> str:
    try:
        return str(why)
    except Exception:  # the caller still needs its response
        return type(why).__name__


def _hint_for(why: BaseException) -> str:
    """Explains the mistakes whose traceback does not show them."""
    if isinstance(why, Deliberate) and why.app_code is not None:
        return f"; its app_code {why.app_code!r:.80} is invalid"
    text = _text_of(why)
    if isinstance(why, TypeError) and "cannot pickle" in text and "generator'" in text:
        return "; a stream cannot come from another process, so yield each piece in the handler"
    return ""
