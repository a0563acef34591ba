"""_archive.py - runs copies of examples/archive, and reads what they have stored."""

import asyncio
import os
import sqlite3
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from _mesh import SOURCE, Mesh, Node, Process, check, wait_until
from _postgres import Postgres
from _python import LIMIT_S, weft

PROGRAM = [sys.executable, "-B", os.path.join(SOURCE, "examples/archive/archive.py")]


def program_after(statements: str) -> list[str]:
    """Returns a command that runs these statements in the archive's process before it starts."""
    return [sys.executable, "-Bc", f"import sys\nsys.path[0] = {os.path.dirname(PROGRAM[-1])!r}\n"
            f"import archive\n{statements}\nsys.exit(archive.main())"]


class Store:
    """A database, which is SQLite without `postgres`."""

    def __init__(self, mesh: Mesh, postgres: Postgres | None = None) -> None:
        self.mesh, self.postgres = mesh, postgres
        self.location = postgres.dsn if postgres else os.path.join(mesh.folder, "archive.db")

    def connect(self) -> Any:
        if self.postgres is None:
            return closing(sqlite3.connect(self.location, LIMIT_S, isolation_level=None))
        import psycopg
        return psycopg.connect(self.location, autocommit=True)

    def query(self, statement: str) -> list[Any]:
        with self.connect() as connection:
            cursor = connection.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def count(self, what: str = "DISTINCT value") -> int:
        return self.query(f"SELECT count({what}) FROM messages")[0][0]

    def wait_count(self, count: int) -> None:
        wait_until(lambda: self.count() == count, f"{count} values are stored", 2 * LIMIT_S)

    def start_copy(self, name: str, *nodes: Node, program: list[str] = PROGRAM,
                   location: str = "", words: Sequence[str] = ("sensors/**",)) -> Process:
        copy = self.mesh.run(name, [*program, "--name", name,
                                    "--database", location or self.location,
                                    "-s", ",".join(node.clients for node in nodes), *words])
        copy.wait_log("INFO ready")
        return copy

    @contextmanager
    def outage(self) -> Iterator[None]:
        if self.postgres is None:
            with self.connect() as connection:
                connection.execute("BEGIN EXCLUSIVE")
                yield
        else:
            self.postgres.stop(crash=True)
            yield
            self.postgres.start()


def emit(node: Node, values: Any, path: str = "sensors/1", **options: Any) -> None:
    """Returns when the cluster has acknowledged all values."""
    async def run() -> None:
        async with weft.Client(node.clients, retry=True, timeout=LIMIT_S) as client:
            for at in range(0, len(values), 500):
                dropped = await asyncio.gather(*(client.emit(path, value, delivery=1, **options)
                                                 for value in values[at:at + 500]))
                check(not any(dropped), "no inbox is full")

    asyncio.run(run())


def start_cluster(mesh: Mesh) -> tuple[Node, Node, Node]:
    config = Path(mesh.folder, "weftd.json")
    config.write_text('{"sessions": {"inbox_messages": 500000, "inbox_bytes": "128MiB"}}')
    return mesh.trio("-c", str(config))


def wait_replicated(mesh: Mesh, node: Node) -> None:
    wait_until(lambda: not any(map(mesh.counters(node).get,
                                   ("copies_due", "sessions_unreplicated"))), "replicas")
