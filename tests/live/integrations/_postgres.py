"""_postgres.py - a PostgreSQL server that belongs to one test.

    with Postgres() as postgres:
        psycopg.connect(postgres.dsn)
        postgres.stop()
        postgres.start()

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


class Postgres:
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
                             "--encoding=UTF8", "--locale=C").wait()
            check(code == 0, f"initdb succeeds:\n{self.log()}")
            self.start()
        except BaseException:
            self.__exit__(None)
            raise
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.stop(crash=True)
        if kind is not None:
            print(f"--- postgres\n{self.log()[-3000:]}", file=sys.stderr)
        shutil.rmtree(self._folder)

    def start(self, *, fsync: bool = False) -> None:
        """Starts the server, and waits until it accepts connections. Commits survive a crash of the
        server without fsync, which only a measurement needs."""
        server = self._server = self._run("postgres", "-h", "", "-k", str(self._folder),
                                          "-p", "5432", "-c", f"fsync={fsync}")

        def is_ready() -> bool:
            check(server.poll() is None, f"PostgreSQL runs:\n{self.log()}")
            return subprocess.call([self._programs / "pg_isready", "-qd", self.dsn]) == 0

        wait_until(is_ready, "PostgreSQL accepts connections", 2 * LIMIT_S)

    def stop(self, *, crash: bool = False) -> None:
        """Ends the server and all its connections; with `crash`, without a checkpoint."""
        if self._server is not None:
            self._server.send_signal(signal.SIGQUIT if crash else signal.SIGINT)
            self._server.wait(2 * LIMIT_S)
            self._server = None

    def restart(self, *, crash: bool = False, fsync: bool = False) -> None:
        self.stop(crash=crash)
        self.start(fsync=fsync)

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

    def _run(self, program: str, *words: str) -> "subprocess.Popen[bytes]":
        with open(self._folder / "log", "ab") as log:
            return subprocess.Popen([*self._prefix, self._programs / program, "-D", "data", *words],
                                    cwd=self._folder, stdin=subprocess.DEVNULL, stdout=log,
                                    stderr=log)
