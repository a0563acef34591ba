"""hooks.py - the options `around_request` and `around_handler`.

A hook observes a call, and may refuse it by raising. It cannot change the outcome otherwise, so a
hook that forgets to return a result or swallows an error never makes a failure look complete."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextvars import copy_context
from dataclasses import dataclass
from typing import Any, TypeVar

from .callbacks import InContext, is_own_cancellation
from .emit_fields import Headers, headers_decode, request_headers_encode
from .errors import Deliberate, Error
from .numbers import Code
from .wire import SessionId

Result = TypeVar("Result")
Subject = TypeVar("Subject")
Next = Callable[[], Awaitable[None]]  # runs the call or the handler to its end, or raises its error
Hook = Callable[[Subject, Next], Awaitable[object]]


@dataclass(slots=True)
class Call:
    """An outgoing request, as `around_request` receives it. Only changes of `headers` apply."""

    path: str
    headers: dict[str, Any]  # a copy of the caller's; a repeated name has its last value
    to: SessionId | None = None
    filter: str = ""  # of request_matching()
    is_stream: bool = False


async def run_around(name: str, hook: Hook[Subject], subject: Subject,
                     proceed: Callable[[], Awaitable[Result]]) -> Result:
    """Calls the hook, whose `next` awaits proceed(). Returns or raises what that did, unless the
    hook raises."""
    results: list[Result] = []
    failures: list[BaseException] = []
    has_begun = False

    async def run_once() -> None:
        nonlocal has_begun
        if has_begun:
            raise Error(Code.INVALID_ARGUMENT, f"{name} may await next() only once")
        has_begun = True
        try:
            results.append(await proceed())
        except BaseException as why:
            failures.append(why)
            raise

    try:
        await hook(subject, run_once)
        if results:
            return results[0]
        if failures and (isinstance(failures[0], Exception) or is_own_cancellation(failures[0])):
            raise failures[0]
        raise _unfinished(name, has_begun)
    except Error as why:
        if has_begun and why not in failures:  # it is the hook's own, which ran after the call
            why.may_have_run = True
        raise
    finally:
        has_begun = True  # a `next` that the hook has kept must not start the call later
        failures.clear()  # its traceback refers to this frame


def _unfinished(name: str, has_begun: bool) -> Error:
    return Error(Code.INVALID_ARGUMENT, f"{name} has returned " +
                 ("before next() had finished" if has_begun else "without awaiting next()"))


async def send_around(hook: Hook[Call], call: Call, headers: Headers,
                      send: Callable[[Headers], Awaitable[Result]]) -> Result:
    """Runs `around_request`, and calls send() with the headers as the hook has left them. The
    context variables that the hook sets do not reach the caller's next request."""
    given = headers_decode(request_headers_encode(headers))
    call.headers.update(given)

    def proceed() -> Awaitable[Result]:
        changed, before = call.headers, dict(given)
        if len(before) == len(given) or not isinstance(changed, Mapping):
            return send(changed)
        # A dict cannot hold a repeated name, so the caller's pairs stay unless the hook changed it.
        same = {name for name, value in before.items() if changed.get(name) == value}
        return send([pair for pair in given if pair[0] in same] +
                    [pair for pair in changed.items() if pair[0] not in same])

    results: list[Result] = []

    async def run() -> None:
        results.append(await run_around("around_request", hook, call, proceed))

    try:
        await InContext(copy_context(), run())
    except Deliberate as why:
        why._is_passed_on = True
        raise
    return results[0]
