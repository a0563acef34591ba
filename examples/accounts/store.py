"""store.py - the table of accounts, in SQLite or PostgreSQL. Values reach SQL as parameters."""

import hashlib
import json
import re
import sqlite3
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from weft._service import SQLiteFiles, check_database_name, identify_file

# Readers accept a table without this column, as 0.7.0 created it, and the first claim adds it.
CLAIMS_COLUMN = "claims TEXT NOT NULL DEFAULT ''"
SCHEMA = f"""CREATE TABLE IF NOT EXISTS accounts (
    name TEXT NOT NULL PRIMARY KEY, hash TEXT NOT NULL, roles TEXT NOT NULL, {CLAIMS_COLUMN})"""
CLAIMS_BYTES_MAX = 4096  # a node denies a login with more
# The hash of an account whose sessions may still exist. The row reserves the name meanwhile,
# because a new owner would inherit the durable sessions with their messages.
REMOVING = ""
# Without these, a connection to a machine that has vanished would block for many minutes.
TIMEOUTS = {"connect_timeout": 3, "tcp_user_timeout": 5000, "keepalives_idle": 5,
            "keepalives_interval": 1}
ENCODING = {"client_encoding": "UTF8"}  # or else psycopg returns bytes from an SQL_ASCII database
UNTRANSLATABLE = "22P05"  # SQLSTATE: the database's encoding lacks a character
HIDES_ALL_ROWS = """SELECT 1 WHERE row_security_active('accounts') AND NOT EXISTS (
    SELECT FROM pg_policy, unnest(polroles) AS role
    WHERE polrelid = 'accounts'::regclass AND polpermissive AND polcmd IN ('r', '*')
          AND (role = 0 OR pg_has_role(role, 'USAGE')))"""


class DatabaseError(Exception):
    pass


class Untranslatable(DatabaseError):
    pass


class Account(NamedTuple):
    name: str
    hash: str
    roles: str  # separated by commas
    claims: str = ""  # a JSON object, or empty

    @property
    def revision(self) -> str:
        """Changes with the password, roles and claims. Without the salt, it reveals none of them.
        Without claims it equals that of 0.7.0, whose sessions would otherwise count as outdated."""
        text = f"{self.hash} {self.roles}" + (f" {self.claims}" if self.claims else "")
        return hashlib.sha256(text.encode()).hexdigest()[:16]


def account_of(row: dict[str, Any]) -> Account:
    return Account(row["name"], row["hash"], row["roles"], row.get("claims") or "")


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


def check_claims(arguments: Sequence[str]) -> str:
    """Converts weftctl's NAME=VALUE,.. to JSON that does not depend on their order. It refuses the
    values that a node would drop."""
    claims: dict[str, set[str]] = {}
    for argument in filter(None, arguments):
        name, equals, text = argument.partition("=")
        if not equals or not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", name):
            raise ValueError("--claim expects NAME=VALUE,.., with 1 to 64 letters, digits, _ or - "
                             "in the name")
        if "=" in text.partition(",")[2]:
            raise ValueError("commas separate the values of one claim; repeat --claim for another "
                             "claim, or for a value with =")
        for value in text.split(",") if text else []:
            if (not value.isprintable() or not 0 < len(value.encode()) <= 255 or
                    re.search(r"^\+$|[/*]|^ | $", value)):
                raise ValueError(f"a value of the claim {name} must have 1 to 255 bytes of "
                                 "printable UTF-8 without /, * or outer spaces, and cannot be +")
            claims.setdefault(name, set()).add(value)
    text = json.dumps({name: sorted(claims[name]) for name in sorted(claims)}, ensure_ascii=False,
                      separators=(",", ":"))
    if len(text.encode()) > CLAIMS_BYTES_MAX:
        raise ValueError(f"the claims of an account can have {CLAIMS_BYTES_MAX} bytes as JSON")
    return text if claims else ""


class Store:
    """Each thread has its own connection, and each statement is a transaction. No statement relies
    on an earlier one, because a pooler may run each on another connection."""

    def __init__(self, database: str, may_create: bool) -> None:
        check_database_name(database)
        self.may_create = may_create
        self.files = SQLiteFiles()  # those of the latest connection
        self.local = threading.local()
        self.driver: Any = sqlite3
        if database.startswith(("postgresql://", "postgres://")):
            import psycopg
            self.driver, self.label = psycopg, "PostgreSQL"
            try:
                self.options = TIMEOUTS | ENCODING | psycopg.conninfo.conninfo_to_dict(database)
            except psycopg.Error:  # its text may quote the password
                raise ValueError("the database's URL is malformed") from None
        elif "://" in database or "=" in database:
            raise ValueError("the database must be a file, or postgresql://USER@HOST/NAME")
        else:
            self.label = str(Path(database).absolute())

    def open_file(self) -> sqlite3.Connection:
        path, before = Path(self.label), identify_file(self.label)
        if before and not self.may_create and path.stat().st_size == 0:
            raise OSError("the file is empty")  # a copy may be under way, so write no header
        uri = f"{path.as_uri()}?mode={'rwc' if self.may_create else 'rw'}"
        connection = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=30)
        self.local.file = before or identify_file(self.label)
        connection.execute("PRAGMA journal_mode = WAL")  # so that an import blocks no login
        connection.execute("PRAGMA schema_version").fetchall()  # opens the log
        return connection

    def drop_replaced_file(self) -> None:
        """Closes this thread's connection if its file was deleted or replaced, as by a restore."""
        connection = getattr(self.local, "connection", None)
        if connection is None or identify_file(self.label) != self.local.file:
            try:
                self.files.check_successor(self.label)
            except OSError as error:  # the connection stays, so that its inodes are not reused
                raise DatabaseError(f"{self.label}: {error}") from None
            self.local.connection = None
            if connection is not None:
                connection.close()

    def connect(self) -> Any:
        if self.driver is sqlite3:
            connection: Any = self.open_file()
            self.files = SQLiteFiles.at(self.label)
        else:
            # psycopg numbers its prepared statements per connection. Behind a pooler, a login
            # could thus run another client's statement, and be checked against another's hash.
            connection = self.driver.connect(autocommit=True, prepare_threshold=None,
                                             **self.options)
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

    def query(self, sql: str, *values: str | None) -> list[dict[str, Any]]:
        if self.driver is sqlite3:
            self.drop_replaced_file()
        connection = getattr(self.local, "connection", None)
        try:
            connection = self.local.connection = connection or self.connect()
            cursor = connection.execute(sql if self.driver is sqlite3 else sql.replace("?", "%s"),
                                        values)
            columns = [column[0] for column in cursor.description or ()]
            return [dict(zip(columns, row)) for row in cursor] if columns else []
        except (self.driver.Error, OSError) as error:
            text = f"{self.label}: {error}".splitlines()[0]
            if getattr(error, "sqlstate", None) == UNTRANSLATABLE:
                raise Untranslatable(text) from None
            self.local.connection = None
            if connection is not None:
                connection.close()
            raise DatabaseError(text) from None

    def has_claims(self) -> bool:
        """Returns whether the table has the column. It may be empty, hence the outer join."""
        return "claims" in self.query("SELECT accounts.* FROM (SELECT 1) AS one "
                                      "LEFT JOIN accounts ON accounts.name = ''")[0]

    def migrate(self) -> None:
        """Adds the column for claims if it is missing."""
        if self.has_claims():
            return
        sql = f"ALTER TABLE accounts ADD COLUMN {CLAIMS_COLUMN}"
        try:
            # All logins wait while this waits for its lock, as it does during a backup.
            self.query(sql if self.driver is sqlite3 else
                       f"DO $$ BEGIN SET LOCAL lock_timeout = '1s'; {sql}; END $$")
        except DatabaseError as error:
            if not self.has_claims():  # another command may have been faster
                raise DatabaseError(f"{error}. Claims need a new column; try again, or let the "
                                    f"table's owner run: {sql}") from None

    def check_visible(self) -> None:
        """Raises DatabaseError if an empty result says nothing about the accounts."""
        if self.driver is not sqlite3 and self.query(HIDES_ALL_ROWS):
            raise DatabaseError(f"{self.label}: the table accounts has row-level security, but no "
                                "policy lets this role select")

    def find(self, name: str) -> Account | None:
        sql = "SELECT * FROM accounts WHERE name = ?"
        try:
            rows = self.query(sql, name)
        except Untranslatable:  # no account can have this name
            return None
        except DatabaseError:  # the server may have restarted since this thread's last query
            rows = self.query(sql, name)
        if not rows:
            self.check_visible()
        return account_of(rows[0]) if rows else None

    def scan(self) -> Iterator[Account]:
        self.check_visible()
        last = ""
        while rows := self.query("SELECT * FROM accounts WHERE name > ? ORDER BY name LIMIT 10000",
                                 last):
            yield from map(account_of, rows)
            last = rows[-1]["name"]

    def add(self, accounts: Sequence[Account]) -> set[str]:
        """Inserts the accounts whose names are free, and returns these names."""
        columns = ["name", "hash", "roles"]
        if any(account.claims for account in accounts):
            self.migrate()
            columns.append("claims")
        marks = ",".join([f"({','.join('?' * len(columns))})"] * len(accounts))
        rows = self.query(f"INSERT INTO accounts ({', '.join(columns)}) VALUES {marks} "
                          "ON CONFLICT DO NOTHING RETURNING name",
                          *(value for account in accounts for value in account[:len(columns)]))
        return {row["name"] for row in rows}

    def change(self, name: str, hash: str | None, roles: str | None,
               claims: str | None = None) -> bool:
        """Sets what is not None. Returns False if the account is missing or being removed."""
        values = {"hash": hash, "roles": roles}
        if claims:
            self.migrate()
        if claims or (claims is not None and self.has_claims()):
            values["claims"] = claims
        changes = ", ".join(f"{column} = coalesce(?, {column})" for column in values)
        return bool(self.query(f"UPDATE accounts SET {changes} WHERE name = ? AND hash <> ? "
                               "RETURNING name", *values.values(), name, REMOVING))

    def finish_removal(self, name: str) -> None:
        self.query("DELETE FROM accounts WHERE name = ? AND hash = ?", name, REMOVING)
