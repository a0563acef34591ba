"""_service.py - what weft-accounts and weft-archive share: the options --monitor and --log-format,
the diagnosis of a missing server key, and SQLite's files. It is no part of the library's API.

    add_options(parser)
    set_up_logging(options.log_format, "%(name)s: %(message)s")
    log.warning("not connected: %s", why, extra=event("connection-lost", why=why))
    async with monitor(options.monitor, problem, metrics): ..."""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import logging
import os
import re
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from datetime import datetime, timezone
from typing import Any, NamedTuple

from .client import Client

EXIT_CONFIGURATION = 2  # a restart cannot cure it, so the systemd units do not try
LOG_FORMATS = ("text", "json")  # weftd's lines, without and with --log-json
REQUEST_S, REQUEST_BYTES, CONNECTIONS_MAX = 5, 8192, 32  # limits for the monitor's clients


def _parse_address(text: str) -> tuple[str, int]:
    parts = re.fullmatch(r"(?:\[(.+)\]|([^:]+)):([0-9]{1,5})", text)
    if parts is None or not 0 < int(parts[3]) < 65536:
        raise argparse.ArgumentTypeError(f"expected HOST:PORT, not {text!r}")
    return parts[1] or parts[2], int(parts[3])


def _parse_log_format(text: str) -> str:
    if text not in LOG_FORMATS:  # argparse does not check a default against `choices`
        raise argparse.ArgumentTypeError(f"expected text or json, not {text!r}")
    return text


def add_options(parser: argparse.ArgumentParser) -> None:
    """Adds `monitor` and `log_format`, which are None by default."""
    parser.add_argument("--monitor", metavar="HOST:PORT", type=_parse_address,
                        default=os.environ.get("WEFT_MONITOR") or None,
                        help="serve /healthz and /metrics there (default: WEFT_MONITOR, or off)")
    parser.add_argument("--log-format", metavar="FORMAT", type=_parse_log_format,
                        default=os.environ.get("WEFT_LOG_FORMAT") or None,
                        help="text or json: log as weftd does (default: WEFT_LOG_FORMAT, or "
                        "sentences)")


def event(name: str, /, **fields: object) -> dict[str, Any]:
    """Returns the `extra` of a logging call: what --log-format writes instead of the sentence. A
    record without it becomes the event `message`, with the sentence as `text`."""
    return {"weft_event": (name, fields)}


def _quote(value: object) -> str:
    """Returns JSON without the control characters that a terminal interprets."""
    return re.sub("[\x7f-\x9f\ud800-\udfff]", lambda found: f"\\u{ord(found[0]):04x}",
                  json.dumps(value, ensure_ascii=False, separators=(",", ":")))


class _Formatter(logging.Formatter):
    """The formats of daemon/base/logger.c."""

    def __init__(self, is_json: bool) -> None:
        super().__init__()
        self._is_json = is_json

    def format(self, record: logging.LogRecord) -> str:
        name, given = getattr(record, "weft_event", ("message", {"text": record.getMessage()}))
        fields = {key: value if type(value) is int else str(value) for key, value in given.items()}
        if record.exc_info:
            fields["traceback"] = self.formatException(record.exc_info)
        time = datetime.fromtimestamp(record.created, timezone.utc).isoformat("T", "milliseconds")
        level = {"WARNING": "warn", "CRITICAL": "error"}.get(record.levelname, record.levelname)
        head = {"time": time.replace("+00:00", "Z"), "level": level.lower(), "event": name}
        if self._is_json:
            return _quote(head | fields)
        words = list(head.values())
        for key, value in fields.items():
            is_plain = str(value).isprintable() and re.fullmatch(r'[^ "\\=]+', str(value))
            words.append(f"{key}={value if is_plain else _quote(value)}")
        return " ".join(words)


def set_up_logging(log_format: str | None, sentences: str) -> None:
    """Logs to standard error. sentences: the format for `logging` if log_format is None"""
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter(sentences) if log_format is None
                         else _Formatter(log_format == "json"))
    logging.basicConfig(handlers=[handler], force=True)


def explain(why: object, server_keys: str | None) -> str:
    """Returns the text of a client's error or `lost` call. If a node has aborted the handshake, it
    names the likely cause in weftctl's words, and the option that cures it."""
    cause = ("it has none of the given server keys, does not use keys," if server_keys else
             "it requires keys (--server-key or WEFT_SERVER_KEY), is not a weft node,")
    return str(why).replace("it needs other keys or none, is not a weft node,", cause)


def has_handler(client: Client) -> bool:
    """Whether the client's node has a handler of it, which may be withdrawn and return any time."""
    return any(each.is_handler() and each.is_answered and not each.is_withdrawn
               for each in client._session.standings.all)


def check_database_name(text: str) -> None:
    if text.endswith("\r"):
        raise ValueError("the database's name ends in a carriage return; remove the CRLF line "
                         "endings from the file that sets it")


class SQLiteFiles(NamedTuple):
    """The device and inode of a database and of its write-ahead log, or None for a missing file.

    A connection keeps using a file that was deleted or replaced. Closing it then is safe, because
    SQLite neither checkpoints nor deletes the log of a database that has moved."""

    database: tuple[int, int] | None = None
    wal: tuple[int, int] | None = None

    @classmethod
    def at(cls, path: str) -> SQLiteFiles:
        return cls(identify_file(path), identify_file(f"{os.path.realpath(path)}-wal"))

    def check_successor(self, path: str) -> None:
        """Raises OSError if only the database was replaced. SQLite would apply the old log."""
        now = self.at(path)
        if self.wal and now.wal == self.wal and now.database not in (None, self.database):
            raise OSError("the file was replaced, but its -wal and -shm files belong to the old "
                          "one; delete them")


def identify_file(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)
    except OSError:
        return None
    return status.st_dev, status.st_ino


class Metric(NamedTuple):
    name: str
    kind: str  # "counter" or "gauge"
    help: str
    value: float | Mapping[str, float]  # or one for each value of the label, which is not escaped
    label: str = ""


def _render(metrics: Iterable[Metric]) -> str:
    lines = []
    for name, kind, help, value, label in metrics:
        lines += [f"# HELP {name} {help}", f"# TYPE {name} {kind}"]
        samples = ({f'{name}{{{label}="{key}"}}': each for key, each in value.items()}
                   if isinstance(value, Mapping) else {name: value})
        lines += [f"{series} {number + 0}" for series, number in samples.items()]  # True is 1
    return "".join(f"{line}\n" for line in lines)


def _respond(request: bytes, problem: Callable[[], str],
             metrics: Callable[[], Iterable[Metric]]) -> bytes:
    method, _, rest = request.partition(b" ")
    path, kind = re.split(b"[ ?]", rest)[0], "text/plain; charset=utf-8"
    if method not in (b"GET", b"HEAD"):
        status, text = "405 Method Not Allowed\r\nAllow: GET, HEAD", "use GET\n"
    elif path == b"/healthz":
        why = " ".join(problem().split())
        status, text = ("503 Service Unavailable", f"{why}\n") if why else ("200 OK", "ok\n")
    elif path == b"/metrics":
        status, text, kind = "200 OK", _render(metrics()), f"{kind}; version=0.0.4"
    else:
        status, text = "404 Not Found", "there are /healthz and /metrics\n"
    body = text.encode(errors="replace")
    return (f"HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n"
            "Connection: close\r\n\r\n").encode() + (b"" if method == b"HEAD" else body)


@contextlib.asynccontextmanager
async def monitor(address: tuple[str, int] | None, problem: Callable[[], str],
                  metrics: Callable[[], Iterable[Metric]]) -> AsyncIterator[None]:
    """Serves /healthz and /metrics, unless the address is None. Raises OSError if it cannot listen.
    problem() returns why the program cannot do its job, or "". Neither function may block."""
    if address is None:
        yield
        return
    clients: dict[asyncio.StreamWriter, asyncio.Task[None]] = {}

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError, EOFError, asyncio.LimitOverrunError,
                                 asyncio.TimeoutError), contextlib.closing(writer):
            request = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), REQUEST_S)
            writer.write(_respond(request, problem, metrics))

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        for oldest in list(clients)[:1 - CONNECTIONS_MAX]:  # must not lock a health check out
            oldest.close()
        clients[writer] = asyncio.create_task(answer(reader, writer))
        clients[writer].add_done_callback(lambda _: clients.pop(writer))

    try:
        server = await asyncio.start_server(accept, *address, limit=REQUEST_BYTES)
    except OSError as error:
        raise OSError(f"cannot listen at --monitor {address[0]}:{address[1]}: "
                      f"{error.strerror or error}") from None
    try:
        yield
    finally:
        server.close()
        for writer in clients:
            writer.close()
