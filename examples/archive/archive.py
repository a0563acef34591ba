#!/usr/bin/env python3
"""Stores emitted messages in SQLite or PostgreSQL, and acknowledges them after the commit.
See docs/guides/archive.md."""

import argparse
import asyncio
import logging
import os
import secrets
import signal
import sys
import time
from collections import Counter, deque
from contextlib import suppress
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

# In weft's source tree, the library needs no installation.
sys.path.insert(1, str(Path(__file__).resolve().parent.parent.parent / "python"))
import weft  # noqa: E402
from database import Database, Message, database_at, payload_of  # noqa: E402
from weft import _service  # noqa: E402
from weft._service import Metric, event  # noqa: E402
from weft.callbacks import Stop  # noqa: E402

BATCH_MAX = 448  # half of a session's window, so that the next batch arrives during a commit
# Nodes send level 0 messages without waiting for acknowledgements, so these limit their memory.
QUEUE_MAX, QUEUE_BYTES_MAX = 50_000, 64 * 1024 * 1024
RETRY_S, REPORT_S, STOP_S = 1, 10, 5
PROBE_S = 5  # with --monitor, an idle archive checks its database this often
POLL_S = 1  # between two looks for the end of a backlog
MARKER = "archive-marker-"  # the prefix of the groups that find the end of a backlog

# The problems that can repeat quickly, by their event names.
WARNINGS = {
    "messages-missed": "messages may have been lost in the cluster",
    "messages-dropped": "the queue is full, so level 0 messages are dropped",
    "messages-refused": "messages went to the table `refused`",
    "database-stalled": "the database does not answer",
    "database-failed": "cannot write to the database, retrying",
}
NOT_OPEN = "the database is not open yet"  # that follows the first connection to weft

LOG = logging.getLogger("archive")


class Archive:
    """The messages that wait for their commit."""

    def __init__(self, database: Database, probe_s: float | None = None) -> None:
        self._database, self._probe_s = database, probe_s
        self._weft_problem = "not connected to weft yet"
        self._database_problem = NOT_OPEN
        self._stored = self._writing = 0
        self._queue: deque[Message] = deque()
        self._queued_bytes = 0
        self._has_work, self._has_committed = asyncio.Event(), asyncio.Event()
        self._committed = 0
        self._is_stopping = False
        self._totals: Counter[str] = Counter()
        self._quiet_until: dict[str, float] = {}

    def connected(self, opened: weft.Opened) -> None:
        self._weft_problem = ""
        LOG.info("connected to weft", extra=event("connected", node=opened.node))

    def disconnected(self, why: str) -> None:
        self._weft_problem = f"no connection to weft: {why}"
        LOG.warning("%s", self._weft_problem, extra=event("connection-lost", why=why))

    def problem(self) -> str:
        """Returns why messages cannot be stored now, or an empty string."""
        return self._weft_problem or self._database_problem

    def waiting(self) -> int:
        return len(self._queue) + self._writing

    def metrics(self) -> list[Metric]:
        totals = self._totals
        return [
            Metric("weft_archive_connected", "gauge", "Whether the archive is connected to weft.",
                   not self._weft_problem),
            Metric("weft_archive_database_up", "gauge", "Whether the latest write has succeeded.",
                   {} if self._database_problem == NOT_OPEN else not self._database_problem),
            Metric("weft_archive_queued_messages", "gauge",
                   "Messages in the archive's memory that wait for their commit.",
                   self.waiting()),
            Metric("weft_archive_messages_total", "counter", "Messages by their outcome.",
                   {"stored": self._stored, "refused": totals["messages-refused"],
                    "dropped": totals["messages-dropped"], "missed": totals["messages-missed"]},
                   "outcome"),
            Metric("weft_archive_database_errors_total", "counter", "Writes that have failed.",
                   totals["database-failed"])]

    def receive(self, update: weft.Update) -> None:
        if update.missed:
            self._warn("messages-missed", update.missed, update.path)
        elif not update.delivery and (len(self._queue) >= QUEUE_MAX or
                                      self._queued_bytes >= QUEUE_BYTES_MAX):
            self._warn("messages-dropped", 1, update.path)
        elif not (self._is_stopping and update.delivery):
            now = datetime.now(timezone.utc).isoformat(" ", "milliseconds")
            self._queue.append(Message(update, now, payload_of(update)))
            self._queued_bytes += size_of(self._queue[-1])
            self._has_work.set()

    async def flush(self) -> None:
        """Waits until the messages that have been received so far are committed."""
        goal = self._committed + self.waiting()
        while self._committed < goal:
            self._has_committed.clear()
            await self._has_committed.wait()

    def stop(self) -> None:
        """Makes run() return when the queue is empty."""
        self._is_stopping = True
        self._has_work.set()

    async def run(self) -> None:
        """Writes whatever has arrived during the last commit, so batches grow with the load."""
        await self._commit([])  # creates the tables
        if not self._database_problem:
            LOG.info("ready", extra=event("ready"))
        while self._queue or not self._is_stopping:
            if not self._queue:
                self._has_work.clear()
                try:
                    await asyncio.wait_for(self._has_work.wait(), self._probe_s)
                except TimeoutError:
                    await self._commit([])
                continue
            batch = [self._queue.popleft() for _ in range(min(len(self._queue), BATCH_MAX))]
            await self._commit(batch)
            for message in batch:
                message.update.ack()
                self._queued_bytes -= size_of(message)
            self._committed += len(batch)
            self._has_committed.set()
        self._database.close()

    async def _commit(self, batch: list[Message]) -> None:
        """Repeats a batch until it is stored. Unlike nack(), that keeps the order."""
        has_failed, self._writing = False, len(batch)
        while True:
            try:
                write = asyncio.create_task(asyncio.to_thread(self._database.write, batch))
                while not (await asyncio.wait([write], timeout=REPORT_S))[0]:
                    has_failed = True
                    self._database_problem = WARNINGS["database-stalled"]
                    self._warn("database-stalled", 1, "is a table locked?")
                refused = write.result()
                break
            except Exception as error:
                has_failed = True
                why = str(error).partition("\nCONTEXT:")[0]  # the rest may quote a payload
                self._database_problem = f"cannot write to the database: {why}"
                self._warn("database-failed", 1, why)
                if self._is_stopping and not (batch or self._queue):
                    return
                await asyncio.sleep(RETRY_S)
        self._database_problem, self._writing = "", 0
        self._stored += len(batch) - len(refused)
        if has_failed:
            LOG.info("the database works again", extra=event("database-recovered"))
            self._quiet_until |= {"database-failed": 0, "database-stalled": 0}
        if refused:
            self._warn("messages-refused", len(refused), "see its `details`")

    def _warn(self, what: str, count: int, detail: object) -> None:
        """Logs each kind of problem at most once in REPORT_S."""
        self._totals[what] += count
        if time.monotonic() >= self._quiet_until.get(what, 0):
            self._quiet_until[what] = time.monotonic() + REPORT_S
            total, text = self._totals[what], " ".join(str(detail).split())
            LOG.warning("%s (%d so far): %s", WARNINGS[what], total, text,
                        extra=event(what, total=total, detail=text))


def size_of(message: Message) -> int:
    return len(message.payload) + sum(len(key) + len(text) for key, text in message.update.headers)


def read_password(path: str | None) -> bytes:
    if path is None:
        return os.environb.get(b"WEFT_PASSWORD", b"")
    return b"".join(Path(path).read_bytes().removeprefix(b"\xef\xbb\xbf").splitlines()[:1])


async def claim_former(client: weft.Client, archive: Archive) -> dict[weft.Subscription, Stop]:
    """Passes the messages of an earlier run's other subscriptions to the archive, and returns the
    functions that end those subscriptions. Ends at once the ones that it may not read."""
    former = [key for key in await client.stale_subscriptions() if not key.group.startswith(MARKER)]
    stops = {}
    for key in former:
        try:
            stops[key] = await client.subscribe(key.selector, archive.receive, emitted=True,
                                                delivery=1, group=key.group, replay="never",
                                                manual_ack=True)
        except weft.Error as error:
            if error.code != weft.Code.ACCESS_DENIED:
                raise
    for selector, group in set(await client.drop_stale_subscriptions()) & set(former):
        LOG.warning("left %s in the group %s without its backlog, which the archive may not read",
                    selector, group, extra=event("backlog-denied", selector=selector, group=group))
    return stops


async def is_inbox_empty(client: weft.Client) -> bool | None:
    """Returns whether the node has no unacknowledged message, or None without the permission."""
    try:
        return (await client.get_session(client.session)).inbox_messages == 0
    except weft.Closed:
        raise
    except weft.Error as error:
        return None if error.code == weft.Code.ACCESS_DENIED else False


async def store_backlog(client: weft.Client, archive: Archive, selectors: set[str]) -> None:
    """Returns when all that the session's inbox holds now is committed.

    That is so when the node reports an empty inbox or, because an inbox is in order, when a new
    group receives a message. That group copies each new message into the inbox, so it is joined
    only once the archive keeps up. Silence proves nothing, since a node can hold messages back."""
    has_marker, marker = asyncio.Event(), f"{MARKER}{secrets.token_hex(8)}"
    stops: dict[str, Stop] = {}
    may_ask = True

    def note(update: weft.Update) -> None:
        if update.delivery:
            has_marker.set()

    is_last = False
    while not is_last:
        # A whole round follows the marker, whose callback may overtake that of earlier messages.
        is_last = has_marker.is_set()
        await archive.flush()
        await asyncio.sleep(POLL_S)
        if may_ask and (is_empty := await is_inbox_empty(client)) is not False:
            if is_empty:
                break
            may_ask = False
            text = ("without the permission view_session, the former subscriptions stay until a "
                    "new message of level 1 or 2 arrives")
            LOG.warning("%s", text, extra=event("backlog-unknown", detail=text))
        for selector in selectors - stops.keys() if archive.waiting() < BATCH_MAX else ():
            with suppress(weft.Error):  # the next round tries again
                stops[selector] = await client.subscribe(selector, note, emitted=True, delivery=1,
                                                         group=marker)
    for stop in stops.values():
        await stop()
    await archive.flush()


async def leave_former(client: weft.Client, archive: Archive, selectors: list[str]) -> weft.Closed:
    """Leaves the subscriptions of an earlier run, after storing their backlog. Then waits for the
    end of the session."""
    if former := await claim_former(client, archive):
        await store_backlog(client, archive, {*selectors, *(each.selector for each in former)})
    for (selector, group), stop in former.items():
        await stop()
        LOG.warning("left %s in the group %s, which an earlier run had joined, after storing its "
                    "backlog", selector, group,
                    extra=event("subscription-dropped", selector=selector, group=group))
    return await client.wait_closed()


async def serve(archive: Archive, options: argparse.Namespace) -> str | None:
    """Runs until a signal arrives, or returns the reason why it cannot continue."""
    read_password(options.password_file)  # fails now if the file is unreadable
    ends: asyncio.Queue[str | None] = asyncio.Queue()
    async with weft.Client(
            options.server, name=options.name, expiry=options.expiry, wait=True,
            principal=options.user, credentials=lambda: read_password(options.password_file),
            key_file=options.key, server_keys=options.server_key, tls=options.ca,
            ended=lambda what: ends.put_nowait(f"the subscription to {what.path} was withdrawn"),
            lost=lambda why: archive.disconnected(_service.explain(why, options.server_key)),
            opened=archive.connected) as client:
        for selector in options.selectors:
            await client.subscribe(selector, archive.receive, emitted=True, delivery=1,
                                   group=options.group, manual_ack=True)
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, ends.put_nowait, None)
        writer = asyncio.create_task(archive.run())
        session = asyncio.create_task(leave_former(client, archive, options.selectors))
        tasks: list[asyncio.Task[Any]] = [writer, session, asyncio.create_task(ends.get())]
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        session.cancel()  # a stopping archive takes no messages, which would look like no backlog
        for number in (signal.SIGINT, signal.SIGTERM):  # a second signal ends a blocked write
            signal.signal(number, signal.SIG_DFL)
        archive.stop()
        if not (await asyncio.wait([writer], timeout=STOP_S))[0]:
            text = "a write that hangs delays the exit until it ends, or until another signal"
            LOG.warning("stopping before the database has confirmed everything; %s", text,
                        extra=event("stop-delayed", detail=text))
        why = done.pop().result()
        return None if why is None else str(why)


async def serve_when_admitted(options: argparse.Namespace) -> str | None:
    """Repeats a first login that no authentication handler could decide yet, as after a reboot."""
    archive = Archive(database_at(options.database), PROBE_S if options.monitor else None)
    if task := asyncio.current_task():  # until serve() has messages to finish, as for SIGINT
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    async with _service.monitor(options.monitor, archive.problem, archive.metrics):
        while True:
            try:
                return await serve(archive, options)
            except weft.Closed as error:
                if not error.retry_after:
                    raise
                LOG.warning("%s", error, extra=event("login-deferred", why=error))
                await asyncio.sleep(error.retry_after)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add, variable = parser.add_argument, os.environ.get
    add("selectors", nargs="+", metavar="SELECTOR", help="what to store, such as 'sensors/**'")
    add("--name", required=True, help="this copy's session name; keep it across restarts")
    add("--database", default="archive.db",
        help="an SQLite file, or postgresql://USER@HOST/DATABASE (default: archive.db)")
    add("--group", default="archive", help="copies in a group share the work (default: archive)")
    add("--expiry", type=int, default=7 * 86400, metavar="SECONDS",
        help="how long the cluster keeps messages for a stopped copy (default: 7 days)")
    add("-s", "--server", default=variable("WEFT_SERVER", "127.0.0.1:7310"),
        help="nodes, as HOST[:PORT],.. or wss://HOST (default: WEFT_SERVER, 127.0.0.1)")
    add("--user", default=variable("WEFT_USER", ""), help="the principal (default: WEFT_USER)")
    add("--password-file", default=variable("WEFT_PASSWORD_FILE"), metavar="FILE",
        help="its first line is the password (default: WEFT_PASSWORD_FILE, or WEFT_PASSWORD)")
    add("--key", default=variable("WEFT_KEY"), metavar="FILE", help="your secret key, for CURVE")
    add("--server-key", default=variable("WEFT_SERVER_KEY"), help="the nodes' public keys")
    add("--ca", metavar="FILE", help="the certificate authority for wss://")
    _service.add_options(parser)
    options = parser.parse_args()
    if not (options.name and options.group and options.expiry > 0):
        parser.error("--name and --group must not be empty, and --expiry must be above 0")
    if any("#" in selector.split("/") for selector in options.selectors):
        parser.error("in a selector, write ** instead of MQTT's #")
    return options


def main() -> int:
    options, status = parse_options(), 1
    _service.set_up_logging(options.log_format, "%(asctime)s %(levelname)s %(message)s")
    LOG.setLevel(logging.INFO)
    try:
        failure = asyncio.run(serve_when_admitted(options))
    except (weft.Error, OSError) as error:
        failure = _service.explain(error, options.server_key)
    except ValueError as error:
        failure, status = str(error), _service.EXIT_CONFIGURATION
    except (KeyboardInterrupt, asyncio.CancelledError):
        failure = None
    if failure is None:
        return 0
    LOG.error("%s", failure, extra=event("failed", why=failure))
    return status


if __name__ == "__main__":
    sys.exit(main())
