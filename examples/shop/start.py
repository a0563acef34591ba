#!/usr/bin/env python3
"""start.py - starts the shop: three nodes of weft, and the shop's own programs.

    examples/shop/start.py      then open http://127.0.0.1:8000

It takes ports between 8000 and 8034. For others, set SHOP_PORT=9000 for all commands of the shop.
What ends is started again after 10 s, as systemd or Kubernetes does it. Ctrl-C ends all."""

from __future__ import annotations

import importlib.util
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request

from common import DATA, HERE, NODES, PORT, WEFT, mqtt_port, running, web_port

AGAIN_S, READY_S = 10, 60
PROGRAMS = {"site": "site.py", "orders-1": "orders.py", "orders-2": "orders.py",
            "prices": "prices.py", "club": "club.py", "tracker": "tracker.py"}
# `pip install` would do the same for Python's client of weft.
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(WEFT / "python")}


class Job:
    """A program that is kept running. kill.py finds its process by the file NAME.pid."""

    def __init__(self, name: str, words: list[str]) -> None:
        self.name, self.words = name, words
        self.log, self.pid = DATA / f"{name}.log", DATA / f"{name}.pid"
        self.start()

    def start(self) -> None:
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.words, stdout=log, stderr=log, env=ENVIRONMENT)
        self.pid.write_text(str(self.process.pid))
        self.ended_at = 0.0

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def look_after(self) -> None:
        """Starts it again a while after it has ended."""
        if self.ended_at and time.monotonic() > self.ended_at + AGAIN_S:
            self.start()
            print(f"{self.name} is back", flush=True)
        elif not self.ended_at and self.has_ended():
            self.ended_at = time.monotonic()
            self.pid.unlink()
            print(f"{self.name} has ended, and starts again in {AGAIN_S} s", flush=True)

    def end(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.pid.unlink(missing_ok=True)


def find_weftd() -> str:
    """Returns the path of the node's program."""
    built = os.environ.get("WEFT_BIN", str(WEFT / "build/release/bin"))
    path = shutil.which("weftd", path=f"{built}:{os.environ['PATH']}")
    return path or sys.exit("there is no weftd yet: examples/quickstart.sh builds it")


def node_words(name: str) -> list[str]:
    """Returns the command that starts a node."""
    seeds = ",".join(f"127.0.0.1:{port + 1}" for port in NODES.values())
    sites = ",".join(f'"http://{host}:{PORT}"' for host in ("127.0.0.1", "localhost"))
    settings = {"jwt.keys": DATA / "secret", "web.port": web_port(name),
                "web.origins": f"[{sites}]", "mqtt.port": mqtt_port(name),
                "topics.file": DATA / f"{name}.topics"}
    return [find_weftd(), "-c", str(HERE / "nodes.json"), "--name", name, "--port",
            str(NODES[name]), "--seed", seeds,
            *(word for key, value in settings.items() for word in ("--set", f"{key}={value}"))]


def check_ports() -> None:
    """Ends this program if another one has a port of the shop."""
    for port in [PORT, *(first + more for first in NODES.values() for more in range(5))]:
        try:
            socket.create_server(("127.0.0.1", port)).close()
        except OSError as error:
            why = os.strerror(error.errno or 0)
            sys.exit(f"port {port}: {why}. For other ports, set SHOP_PORT=9000")


def wait_for(job: Job, address: str) -> None:
    """Waits until an address answers."""
    end = time.monotonic() + READY_S
    while True:
        try:
            urllib.request.urlopen(address, timeout=5).close()
            return
        except OSError as error:
            if job.has_ended() or time.monotonic() > end:
                sys.exit(f"{job.name} does not answer ({error}). Its log:\n{job.log.read_text()}")
        time.sleep(0.05)


def main() -> None:
    if running():
        sys.exit(f"the shop is open already: http://127.0.0.1:{PORT}")
    check_ports()
    if importlib.util.find_spec("paho") is None:
        print(f"Skipping {PROGRAMS.pop('tracker')}, which needs Paho (python3-paho-mqtt).")
    secret = DATA / "secret"
    DATA.mkdir(mode=0o700, exist_ok=True)
    if not secret.exists():
        secret.touch(mode=0o600)
        secret.write_text(secrets.token_hex(32))
    jobs: list[Job] = []
    try:
        jobs += [Job(name, node_words(name)) for name in NODES]
        for job in jobs:
            wait_for(job, f"http://127.0.0.1:{web_port(job.name)}/readyz")
        jobs += [Job(name, [sys.executable, str(HERE / file)]) for name, file in PROGRAMS.items()]
        wait_for(jobs[len(NODES)], f"http://127.0.0.1:{PORT}/me")
        print(f"The shop is open: http://127.0.0.1:{PORT}\n"
              "Log in as ada (customer), kim (courier), olga (staff) or carl (of the other shop); "
              "the password is tea.\n"
              "To kill a node, type in another terminal: examples/shop/kill.py a\n"
              "To close the shop: Ctrl+C", flush=True)
        while True:
            time.sleep(0.1)
            for job in jobs:
                job.look_after()
    finally:
        for job in reversed(jobs):
            job.end()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
try:
    main()
except KeyboardInterrupt:
    print("\nThe shop is closed.")
