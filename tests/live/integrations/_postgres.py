"""_postgres.py - a PostgreSQL server that belongs to one test.

    with Postgres() as postgres:
        psycopg.connect(postgres.dsn)
        postgres.stop()
        postgres.start()
        psycopg.connect(postgres.start_pooler())  # through PgBouncer

The server listens only on a Unix socket in a private directory, so it needs no port and no
password. The test is skipped if PostgreSQL or psycopg is not installed."""

import glob
import importlib.util
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from urllib.parse import quote

from _mesh import LIMIT_S, Skipped, check, wait_until

NOBODY = 65534
POOLER = """[databases]
* = host={folder} port=5432 user=weft
[pgbouncer]
unix_socket_dir = {folder}
listen_port = 6432
auth_type = any
pool_mode = transaction
default_pool_size = {connections}
"""


class Postgres:
    def __init__(self, encoding: str = "UTF8") -> None:
        """encoding: initdb chooses SQL_ASCII on a machine without a locale"""
        self._encoding = encoding
        self._pooler: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Postgres":
        initdb = max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=shutil.which("initdb"))
        if initdb is None or importlib.util.find_spec("psycopg") is None:
            raise Skipped("PostgreSQL or psycopg is not installed")
        self._programs = Path(initdb).parent
        # TMPDIR may be closed to the server's user, or too long for the path of a socket.
        self._folder = Path(tempfile.mkdtemp(prefix="weft-postgres-", dir="/tmp"))
        self._server: subprocess.Popen[bytes] | None = None
        self.dsn = f"postgresql://weft@{quote(str(self._folder), safe='')}:5432/postgres"
        try:
            self._prefix = self._choose_user()
            code = self._run("initdb", "--username=weft", "--auth=trust", "--no-sync",
                             f"--encoding={self._encoding}", "--locale=C").wait()
            check(code == 0, f"initdb succeeds:\n{self.log()}")
            self.start()
        except BaseException:
            self.__exit__(None)
            raise
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.stop_pooler()
        self.stop(crash=True)
        if kind is not None:
            print(f"--- postgres\n{self.log()[-3000:]}", file=sys.stderr)
        shutil.rmtree(self._folder)

    def start(self, *, fsync: bool = False) -> None:
        """Starts the server, and waits until it accepts connections. Commits survive a crash of the
        server without fsync, which only a measurement needs."""
        server = self._server = self._run("postgres", "-h", "", "-k", str(self._folder),
                                          "-p", "5432", "-c", f"fsync={fsync}")
        self._wait_ready(server, self.dsn, "PostgreSQL")

    def stop(self, *, crash: bool = False) -> None:
        """Ends the server and all its connections; with `crash`, without a checkpoint."""
        if self._server is not None:
            self._server.send_signal(signal.SIGQUIT if crash else signal.SIGINT)
            self._server.wait(2 * LIMIT_S)
            self._server = None

    def restart(self, *, crash: bool = False, fsync: bool = False) -> None:
        self.stop(crash=crash)
        self.start(fsync=fsync)

    def start_pooler(self, connections: int = 1) -> str:
        """Starts PgBouncer in transaction mode, and returns its URL. All its clients share that
        many server connections, and with them whatever a session has prepared or set."""
        program = shutil.which("pgbouncer") or shutil.which("pgbouncer", path="/usr/sbin")
        if program is None:
            raise Skipped("PgBouncer is not installed")
        settings = self._folder / "pgbouncer.ini"
        settings.write_text(POOLER.format(folder=self._folder, connections=connections))
        settings.chmod(0o644)
        pooler = self._pooler = self._spawn(program, str(settings))
        dsn = self.dsn.replace(":5432/", ":6432/")
        self._wait_ready(pooler, dsn, "PgBouncer")
        return dsn

    def stop_pooler(self) -> None:
        if self._pooler is not None:
            self._pooler.kill()
            self._pooler.wait()
            self._pooler = None

    def log(self) -> str:
        return (self._folder / "log").read_text(errors="replace")

    def _choose_user(self) -> list[str]:
        """Returns a command prefix that avoids root, as which PostgreSQL refuses to run, and that
        ends the server if the test is killed."""
        prefix = ["setpriv", "--pdeathsig=QUIT"]
        if os.geteuid() != 0:
            return prefix
        try:
            os.chown(self._folder, NOBODY, NOBODY)
        except OSError:  # root is the only user of this user namespace
            return ["unshare", f"--map-user={NOBODY}", *prefix]
        return [*prefix, f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]

    def _wait_ready(self, process: "subprocess.Popen[bytes]", dsn: str, name: str) -> None:
        def is_ready() -> bool:
            check(process.poll() is None, f"{name} runs:\n{self.log()}")
            return subprocess.call([self._programs / "pg_isready", "-qd", dsn]) == 0

        wait_until(is_ready, f"{name} accepts connections", 2 * LIMIT_S)

    def _run(self, program: str, *words: str) -> "subprocess.Popen[bytes]":
        return self._spawn(str(self._programs / program), "-D", "data", *words)

    def _spawn(self, *words: str) -> "subprocess.Popen[bytes]":
        with open(self._folder / "log", "ab") as log:
            return subprocess.Popen([*self._prefix, *words], cwd=self._folder,
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
