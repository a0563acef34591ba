"""store.py - the table of accounts, in SQLite or PostgreSQL. Values reach SQL as parameters."""

import hashlib
import re
import sqlite3
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

SCHEMA = """CREATE TABLE IF NOT EXISTS accounts (
    name TEXT NOT NULL PRIMARY KEY, hash TEXT NOT NULL, roles TEXT NOT NULL)"""
# The hash of an account whose sessions may still exist. The row reserves the name meanwhile,
# because a new owner would inherit the durable sessions with their messages.
REMOVING = ""
# Without these, a connection to a machine that has vanished would block for many minutes.
TIMEOUTS = {"connect_timeout": 3, "tcp_user_timeout": 5000, "keepalives_idle": 5,
            "keepalives_interval": 1}


class DatabaseError(Exception):
    pass


class Account(NamedTuple):
    name: str
    hash: str
    roles: str  # separated by commas

    @property
    def revision(self) -> str:
        """Changes with the password and the roles. Without the salt, it reveals neither."""
        return hashlib.sha256(f"{self.hash} {self.roles}".encode()).hexdigest()[:16]


def check_name(name: str) -> str:
    if not name.isprintable() or name != name.strip() or not 0 < len(name.encode()) <= 256:
        raise ValueError("a name must have 1 to 256 bytes of printable UTF-8, without outer spaces")
    return name


def check_roles(text: str) -> str:
    roles = sorted(set(text.split(","))) if text else []
    if len(roles) > 32 or not text.isprintable() or any(
            not 0 < len(role.encode()) <= 64 or re.search(r"""^\*$|[ "'\\()\[\]]""", role)
            for role in roles):
        raise ValueError("expected at most 32 roles, joined by commas, each of 1 to 64 bytes "
                         "without spaces, quotes or brackets, and not *")
    return ",".join(roles)


class Store:
    """Each thread has its own connection, and each statement is a transaction."""

    def __init__(self, database: str, may_create: bool) -> None:
        self.may_create = may_create
        self.local = threading.local()
        self.driver: Any = sqlite3
        if database.startswith(("postgresql://", "postgres://")):
            import psycopg
            self.driver, self.label = psycopg, "PostgreSQL"
            try:
                self.options = TIMEOUTS | psycopg.conninfo.conninfo_to_dict(database)
            except psycopg.Error:  # its text may quote the password
                raise ValueError("the database's URL is malformed") from None
        elif "://" in database or "=" in database:
            raise ValueError("the database must be a file, or postgresql://USER@HOST/NAME")
        else:
            self.label = str(Path(database).absolute())

    def connect(self) -> Any:
        if self.driver is sqlite3:
            uri = f"{Path(self.label).as_uri()}?mode={'rwc' if self.may_create else 'rw'}"
            connection: Any = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=30)
            connection.execute("PRAGMA journal_mode = WAL")  # so that an import blocks no login
        else:
            connection = self.driver.connect(autocommit=True, **self.options)
        if self.may_create:
            try:
                connection.execute(SCHEMA)
            except self.driver.Error as error:
                try:  # another copy may have been faster, or this user may only read
                    connection.execute("SELECT 1 FROM accounts LIMIT 0")
                except self.driver.Error:
                    raise error from None
        self.may_create = False  # an empty replacement for a lost table would deny everybody
        return connection

    def query(self, sql: str, *values: str | None) -> list[Any]:
        connection = getattr(self.local, "connection", None)
        try:
            connection = self.local.connection = connection or self.connect()
            return list(connection.execute(
                sql if self.driver is sqlite3 else sql.replace("?", "%s"), values))
        except self.driver.Error as error:
            self.local.connection = None
            if connection is not None:
                connection.close()
            raise DatabaseError(f"{self.label}: {error}".splitlines()[0]) from None

    def find(self, name: str) -> Account | None:
        sql = "SELECT name, hash, roles FROM accounts WHERE name = ?"
        try:
            rows = self.query(sql, name)
        except DatabaseError:  # the server may have restarted since this thread's last query
            rows = self.query(sql, name)
        return Account(*rows[0]) if rows else None

    def scan(self) -> Iterator[Account]:
        last = ""
        while rows := self.query("SELECT name, hash, roles FROM accounts WHERE name > ? "
                                 "ORDER BY name LIMIT 10000", last):
            yield from map(Account._make, rows)
            last = rows[-1][0]

    def add(self, accounts: Sequence[Account]) -> set[str]:
        """Inserts the accounts whose names are free, and returns these names."""
        marks = ",".join(["(?,?,?)"] * len(accounts))
        rows = self.query(f"INSERT INTO accounts (name, hash, roles) VALUES {marks} "
                          "ON CONFLICT DO NOTHING RETURNING name",
                          *(value for account in accounts for value in account))
        return {name for name, in rows}

    def change(self, name: str, hash: str | None, roles: str | None) -> bool:
        """Sets what is not None. Returns False if the account is missing or being removed."""
        return bool(self.query(
            "UPDATE accounts SET hash = coalesce(?, hash), roles = coalesce(?, roles) "
            "WHERE name = ? AND hash <> ? RETURNING name", hash, roles, name, REMOVING))

    def finish_removal(self, name: str) -> None:
        self.query("DELETE FROM accounts WHERE name = ? AND hash = ? RETURNING name",
                   name, REMOVING)
