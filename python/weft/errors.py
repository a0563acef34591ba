"""errors.py - what calls raise."""

from __future__ import annotations

import re
from typing import Any

from . import wire
from .numbers import SENTENCES, Code, Reason, named
from .wire import Message


def code_of(number: int) -> Code:
    """The code of a number. One that this version does not know is an internal error."""
    code = named(Code, number)
    return code if isinstance(code, Code) else Code.INTERNAL


# Of a call that was sent, these say that nothing was done.
_NOT_RUN = frozenset({
    Code.REJECTED, Code.NO_HANDLER, Code.UNHANDLED, Code.NO_SUCH_SESSION, Code.DENIED,
    Code.OVERLOADED, Code.ACCESS_DENIED, Code.INVALID_ARGUMENT, Code.INVALID_FILTER,
    Code.INVALID_PATH, Code.HANDLER_CONFLICT, Code.TOPIC_EXISTS_MISMATCH, Code.NO_SUCH_TOPIC,
    Code.UNSATISFIED_CONSTRAINT, Code.CLUSTER_ROUTING, Code.CLUSTER_REPARTITION, Code.NOT_READY,
    Code.VERSION_MISMATCH, Code.NAME_IN_USE, Code.LIMIT_REACHED, Code.WRONG_MESH, Code.MOVED,
    Code.LEAVING, Code.OFFLINE})


class Error(Exception):
    """A failed call. With the code TIMEOUT, it is also a TimeoutError.

    code, text: the error code, and a readable explanation
    app_code: the application's own code, if a handler has given one to Reject or Fail; else None
    may_have_run: the call may have been executed, so a retry could execute it twice
    incomplete: a stream has failed after some of its pieces
    retry_after: seconds until a retry may succeed, if the session exceeded its rate limit or no
        handler could decide its login; otherwise None
    headers: the (name, value) pairs that the handler set before it rejected a request or failed"""

    headers: tuple[tuple[str, Any], ...] = ()
    app_code: str | None = None
    incomplete = False
    _is_gone = False  # the command was for a session that listeners regard as gone

    def __new__(cls, code: int, *_: Any, **__: Any) -> Error:
        if cls is Error and code == Code.TIMEOUT:
            return TimeoutError.__new__(TimedOut)
        return super().__new__(cls)

    def __init__(self, code: int, text: str = "", line: int = 0, column: int = 0, *,
                 is_sent: bool = True) -> None:
        self.code = code_of(code)
        self.may_have_run = is_sent and self.code not in _NOT_RUN
        self.text = text or SENTENCES.get(code, f"error {code}")
        self.line, self.column = line, column  # of the fault in a filter, from 1
        self.retry_after: float | None = None
        place = f" (line {line}, column {column})" if line else ""
        self.args = (f"{self.code.name}: {self.text}{place}",)

    def __str__(self) -> str:
        return super().__str__() + (f" [{self.app_code}]" if self.app_code else "")

    def __reduce__(self) -> tuple[Any, ...]:
        """Keeps the error whole when a worker process pickles it. `args` is only its message."""
        return type(self), (self.code,), {**self.__dict__, "args": self.args}


class TimedOut(Error, TimeoutError):
    """No answer came in time."""


class Closed(Error):
    """The session is closed permanently, or could not be opened. `reason` has the cause."""

    def __init__(self, reason: int, text: str = "", code: int = Code.SESSION_CLOSED) -> None:
        self.reason = named(Reason, reason)
        super().__init__(code, text or f"{self.reason}", is_sent=False)

    def code_of_calls(self) -> Code:
        """Returns the code with which pending calls fail."""
        return Code.CANCELLED if self.reason == Reason.CLOSED_BY_CLIENT else Code.SESSION_CLOSED


def is_app_code(code: object) -> bool:
    """Returns whether a node accepts it as an application's error code."""
    return isinstance(code, str) and re.fullmatch(r"[A-Za-z0-9_.-]{1,64}", code) is not None


class Deliberate(Exception):
    """An exception whose text is meant for the caller."""

    app_code: str | None = None  # a subclass may set it
    _is_passed_on = False  # `around_request` has raised it, so it has come out of a call

    def __init__(self, text: object = "", *, app_code: str | None = None) -> None:
        super().__init__(text)
        if app_code is not None:
            if not is_app_code(app_code):
                raise Error(Code.INVALID_ARGUMENT, f"app_code is {app_code!r:.80}, but must be 1 "
                            "to 64 ASCII letters, digits, `_`, `.` or `-`")
            self.app_code = app_code


class Reject(Deliberate):
    """Raise it in a handler to refuse a request that has had no effect. The caller gets REJECTED
    with the text and the optional `app_code`, such as "OUT_OF_STOCK"."""


class Fail(Deliberate):
    """Raise it in a handler whose request may have had an effect. The caller gets HANDLER_ERROR
    with the text and the optional `app_code`. Unlike other exceptions, it is not logged."""


class Overloaded(Deliberate):
    """Raise it in a handler that is too busy, before the request has had an effect. The caller gets
    OVERLOADED with the text."""

    def __init__(self, text: object = "") -> None:
        super().__init__(text)


def error_of(message: Message) -> Error:
    """The error that an ERROR tells of."""
    fields = wire.decode("client_error", message.fields)
    error = Error(fields["code"], fields.get("text", ""), fields.get("line", 0),
                  fields.get("column", 0), is_sent=not message.flags & wire.UNSENT)
    if "retry_after_ms" in fields:
        error.retry_after = fields["retry_after_ms"] / 1000
    return error
