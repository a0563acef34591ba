"""database.py - the archive's tables, in SQLite or PostgreSQL. To store other columns, change
TABLES, MESSAGES and row_of()."""

import json
import sqlite3
from contextlib import suppress
from typing import Any, NamedTuple

import weft
from weft._service import SQLiteFiles, check_database_name, identify_file

TABLES = {
    "messages": "id {id}, received_at {time} NOT NULL, path TEXT NOT NULL, value TEXT, "
                "bytes {bytes}, headers TEXT, sender TEXT",
    "refused": "id {id}, received_at {time} NOT NULL, details TEXT NOT NULL, bytes {bytes}",
}
MESSAGES = "messages (received_at, path, value, bytes, headers, sender)"
REFUSED = "refused (received_at, details, bytes)"

Row = tuple[object, ...]


class Message(NamedTuple):
    update: weft.Update
    received_at: str
    payload: bytes


def payload_of(update: weft.Update) -> bytes:
    """Returns the bytes that were sent, or the digits of a number."""
    if isinstance(update.value, bytes):
        return update.value
    if update.ended is not None:  # it clears a retained message
        return b""
    return (update.text or str(update.value)).encode()


def row_of(message: Message) -> Row:
    """Returns the columns of MESSAGES. If this raises, the message is stored as refused."""
    update, received_at, payload = message
    is_text = not isinstance(update.value, bytes) and b"\0" not in payload
    return (received_at, update.path, payload.decode() if is_text else None,
            None if is_text else payload,
            json.dumps(update.headers, default=bytes.hex) if update.headers else None,
            update.principal or None)


def refused_row_of(message: Message, error: Exception) -> Row:
    """Returns only ASCII and bytes, which a database accepts whatever its encoding."""
    update = message.update
    details = {"error": f"{type(error).__name__}: {error}"[:500], "path": update.path,
               "headers": update.headers, "sender": update.principal}
    return message.received_at, json.dumps(details, default=bytes.hex), message.payload


class Database:
    """A connection that is reopened after each failure. One thread at a time may use it."""

    _connection: Any = None
    _placeholder: str
    _variables_max: int  # in one statement

    def write(self, batch: list[Message]) -> list[Row]:
        """Commits each message to one of the two tables, and returns the rows of `refused`. If
        this raises, the caller must repeat the whole batch."""
        rows, refused = [], []
        for message in batch:
            try:
                rows.append((message, row_of(message)))
            except Exception as error:
                refused.append(refused_row_of(message, error))
        try:
            if not self._connection:
                self._open()
            self._begin()
            if rows and self._try_insert([row for _, row in rows]):
                refused += [refused_row_of(message, why) for message, row in rows
                            if (why := self._try_insert([row]))]
            if refused:
                self._insert(REFUSED, refused)
            self._commit()
        except Exception:
            self.close()
            raise
        return refused

    def close(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            with suppress(Exception):
                connection.close()

    def _try_insert(self, rows: list[Row]) -> Exception | None:
        """Inserts all rows, or none and returns why the database refuses their content."""
        refusal = None
        self._connection.execute("SAVEPOINT attempt")
        try:
            self._insert(MESSAGES, rows)
        except Exception as error:
            if not (isinstance(error, (UnicodeError, OverflowError)) or self._is_refusal(error)):
                raise
            refusal = error
            self._connection.execute("ROLLBACK TO attempt")
        self._connection.execute("RELEASE attempt")
        return refusal

    def _insert(self, target: str, rows: list[Row]) -> None:
        """Uses as few statements as the limit on variables allows."""
        marks = f"({','.join([self._placeholder] * len(rows[0]))})"
        step = self._variables_max // len(rows[0])
        for part in (rows[at:at + step] for at in range(0, len(rows), step)):
            self._connection.execute(f"INSERT INTO {target} VALUES {','.join([marks] * len(part))}",
                                     [value for row in part for value in row])

    def _open(self) -> None:
        raise NotImplementedError

    def _begin(self) -> None:
        raise NotImplementedError

    def _commit(self) -> None:
        self._connection.execute("COMMIT")

    def _is_refusal(self, error: Exception) -> bool:
        """Whether a row has caused the error. All other errors count as an outage."""
        raise NotImplementedError


class SQLite(Database):
    """Without AUTOINCREMENT, SQLite reuses the IDs of deleted rows. The tables that weft 0.7.0
    created lack it, and it cannot be added without copying a table. Those tables therefore stay
    as they are, and the table `archive_ids` records the highest ID that each has had."""

    _placeholder = "?"

    def __init__(self, path: str) -> None:
        if path in ("", ":memory:") or "://" in path or "=" in path:
            raise ValueError("--database must be a file name, or begin with postgresql://")
        self._path, self._files = path, SQLiteFiles()

    def _open(self) -> None:
        self._files.check_successor(self._path)
        before = identify_file(self._path)
        self._connection = sqlite3.connect(self._path, isolation_level=None,
                                           check_same_thread=False)
        self._file = before or identify_file(self._path)
        self._connection.execute("PRAGMA journal_mode = WAL")  # readers do not block the archive
        self._connection.execute("PRAGMA synchronous = FULL")  # a commit survives a power failure
        self._variables_max = self._connection.getlimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER)
        for name, columns in TABLES.items():
            columns = columns.format(id="INTEGER PRIMARY KEY AUTOINCREMENT", time="TEXT",
                                     bytes="BLOB")
            self._connection.execute(f"CREATE TABLE IF NOT EXISTS {name} ({columns})")
        self._reusing_ids = [name for name in TABLES if self._is_reusing_ids(name)]
        for name in self._reusing_ids:
            self._connection.execute("CREATE TABLE IF NOT EXISTS archive_ids "
                                     "(name TEXT PRIMARY KEY, last_id INTEGER NOT NULL)")
            self._record_last_id(name)
        self._files = SQLiteFiles.at(self._path)

    def _check_file(self) -> None:
        """Raises OSError if the connection's file was deleted or replaced."""
        if (now := identify_file(self._path)) == self._file:
            return
        if now is None:  # if it was moved, it needs the rows in its log, which a new file discards
            self._connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        if now is None or SQLiteFiles.at(self._path).wal != self._files.wal:
            self._files = SQLiteFiles()  # new files can reuse these inodes
        raise OSError(f"{self._path} was deleted or replaced")

    def _is_reusing_ids(self, table: str) -> bool:
        """Whether SQLite assigns the table's `id`, and does so without AUTOINCREMENT."""
        definition, = self._connection.execute(
            "SELECT lower(sql) FROM sqlite_master WHERE type IN ('table', 'view') AND "
            "name = ? COLLATE NOCASE", [table]).fetchone()
        keys = [(name.lower(), kind.lower()) for _, name, kind, _, _, is_key
                in self._connection.execute(f"PRAGMA table_info({table})") if is_key]
        return keys == [("id", "integer")] and "autoincrement" not in definition

    def _record_last_id(self, table: str) -> None:
        self._connection.execute(f"REPLACE INTO archive_ids VALUES (?, ({last_id_query(table)}))",
                                 [table])

    def _begin(self) -> None:
        self._check_file()
        self._connection.execute("BEGIN IMMEDIATE")

    def _commit(self) -> None:
        super()._commit()
        self._check_file()  # before the messages are acknowledged

    def _insert(self, target: str, rows: list[Row]) -> None:
        table, _, columns = target.partition(" (")
        if table not in self._reusing_ids or "id" in columns.rstrip(")").split(", "):
            super()._insert(target, rows)
            return
        # SQLite continues from the first row's ID.
        last_id, = self._connection.execute(last_id_query(table)).fetchone()
        super()._insert(f"{table} (id, {columns}",
                        [(None if at else last_id + 1, *row) for at, row in enumerate(rows)])
        self._record_last_id(table)

    def _is_refusal(self, error: Exception) -> bool:
        # The texts are those of a JSON function in an index, and of a value without an SQL type.
        return (isinstance(error, (sqlite3.IntegrityError, sqlite3.DataError)) or
                str(error).startswith(("malformed JSON", "Error binding parameter")))


def last_id_query(table: str) -> str:
    """Also considers the table itself, to which other programs may have added rows."""
    return (f"SELECT max(coalesce((SELECT max(id) FROM {table}), 0), "
            f"coalesce((SELECT last_id FROM archive_ids WHERE name = '{table}'), 0))")


class PostgreSQL(Database):
    """Leaves no prepared statement, setting or lock on the server between transactions, because
    a pooler such as PgBouncer may run each transaction on another connection."""

    _placeholder, _variables_max = "%s", 65_535
    # Without the timeouts, a server that vanishes blocks a write for many minutes.
    DEFAULTS = {"connect_timeout": 10, "keepalives_idle": 10, "keepalives_interval": 5,
                "tcp_user_timeout": 30_000, "client_encoding": "UTF8"}
    # SQLSTATE classes: invalid data, a constraint, a size limit, and a trigger's exception.
    REFUSALS = ("22", "23", "54", "P0")
    # Two refusals share their SQLSTATE with outages, so the server's function identifies them: a
    # row that violates a policy, and a JSON escape that SQL_ASCII lacks (before PostgreSQL 16).
    REFUSING_FUNCTIONS = ("ExecWithCheckOptions", "pg_unicode_to_server")
    INSERT_POLICIES = """
        SELECT FROM pg_policy, unnest(polroles) AS role
        WHERE polrelid = %s::regclass AND polpermissive AND polcmd IN ('a', '*')
              AND (role = 0 OR pg_has_role(role, 'USAGE'))"""

    def __init__(self, url: str) -> None:
        try:
            import psycopg
        except ImportError:
            raise ValueError("PostgreSQL requires psycopg 3 (Debian: python3-psycopg)") from None
        self._driver: Any = psycopg
        try:
            self._options = self.DEFAULTS | self._driver.conninfo.conninfo_to_dict(url)
        except psycopg.Error:  # its text may quote a password
            raise ValueError("--database is not a valid PostgreSQL URL") from None
        if self._options.keys() & {"password", "sslpassword"}:
            raise ValueError("other users can read a password in --database; put it into "
                             "~/.pgpass or PGPASSWORD")

    def _open(self) -> None:
        connection = self._connection = self._driver.connect(**self._options, autocommit=True,
                                                             prepare_threshold=None)
        with connection.transaction():
            # Copies may start together, and a role may lack the permission to create tables.
            connection.execute("SELECT pg_advisory_xact_lock(hashtext('weft archive'))")
            for name, columns in TABLES.items():
                if connection.execute("SELECT to_regclass(%s)", [name]).fetchone()[0] is None:
                    columns = columns.format(id="BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
                                             time="TIMESTAMPTZ", bytes="BYTEA")
                    connection.execute(f"CREATE TABLE {name} ({columns})")
            # If row-level security is enabled later, one COPY fails, which leads here again.
            self._secured = [name for name in TABLES if connection.execute(
                "SELECT row_security_active(%s::text)", [name]).fetchone()[0]]

    def _begin(self) -> None:
        self._connection.execute("BEGIN; SET CONSTRAINTS ALL IMMEDIATE")  # no row may fail COMMIT
        # Without a policy every row is a violation, but the messages are not at fault.
        table = MESSAGES.partition(" (")[0]
        if (table in self._secured and
                not self._connection.execute(self.INSERT_POLICIES, [table]).rowcount):
            raise PermissionError(f"the table {table} has row-level security, but no policy "
                                  "lets this role insert")

    def _insert(self, target: str, rows: list[Row]) -> None:
        """Uses COPY, for which psycopg needs a quarter of the CPU time of an INSERT, except
        under row-level security, where PostgreSQL does not support it."""
        if target.partition(" (")[0] in self._secured:
            super()._insert(target, rows)
            return
        with self._connection.cursor().copy(f"COPY {target} FROM STDIN") as copy:
            for row in rows:
                copy.write_row(row)

    def _is_refusal(self, error: Exception) -> bool:
        return (isinstance(error, self._driver.DataError) or
                str(error).startswith("cannot adapt type") or
                (getattr(error, "sqlstate", None) or "").startswith(self.REFUSALS) or
                (isinstance(error, self._driver.Error) and
                 error.diag.source_function in self.REFUSING_FUNCTIONS))


def database_at(location: str) -> Database:
    """Returns the database without connecting to it. Raises ValueError."""
    check_database_name(location)
    is_postgres = location.startswith(("postgresql://", "postgres://"))
    return PostgreSQL(location) if is_postgres else SQLite(location)
