"""testing.py - nodes for tests, on free loopback ports and without files.

    with weft.testing.Cluster(nodes=3) as cluster:
        client = weft.SyncClient(cluster.servers)

The nodes join the process group of a guard, which is a shell that reads a pipe from this process.
However this process ends, the pipe closes, and the guard kills the group. Logs are unlinked files,
so nothing remains on disk either. pytest_plugin.py has the fixtures."""

from __future__ import annotations

import io
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from types import TracebackType
from typing import Any

__all__ = ["Cluster", "Node", "StartError"]

WAIT_S, POLL_S = 60.0, 0.01  # for a node to start or stop; a loaded machine needs seconds
LOG_LINES = 100  # of each node, in a failure's report

_running: list[Cluster] = []


class StartError(RuntimeError):
    """weftd was not found, or a node has not become ready."""


def _find_weftd() -> str:
    if given := os.environ.get("WEFT_BIN"):
        if found := shutil.which("weftd", path=given):
            return found
        raise StartError(f"WEFT_BIN is {given}, which is not a directory with the program weftd")
    if found := shutil.which("weftd"):
        return found
    raise StartError("weftd was not found: add its directory to PATH, or set WEFT_BIN to it")


class Node:
    """A weftd process of a Cluster.

    name: node-1, node-2 ..
    address: HOST:PORT, for a client or weftctl
    http: the URL of the web port, which serves the HTTP API
    websocket: the same port as a client's ws:// address
    mqtt: HOST:PORT with the setting {"mqtt.port": 0}; otherwise None"""

    def __init__(self, name: str, command: list[str], settings: str, group: int) -> None:
        self.name = name
        self.address = self.http = self.websocket = self._gossip = ""
        self.mqtt: str | None = None
        self._log = tempfile.TemporaryFile()
        self._last_log = ""  # once the file is closed
        # A variable such as WEFT_SEEDS would configure the node for the developer's own cluster.
        environment = {key: value for key, value in os.environ.items()
                       if not key.startswith("WEFT_") and key != "NOTIFY_SOCKET"}
        with tempfile.TemporaryFile() as config:
            config.write(settings.encode())
            config.seek(0)
            self._process = subprocess.Popen(
                [*command, f"--name={name}", "--config=-"], stdin=config, stdout=self._log,
                stderr=self._log, env=environment, process_group=group)

    def __repr__(self) -> str:
        return f"<{self.name} at {self.address}>"

    @property
    def pid(self) -> int:
        """The ID of its process."""
        return self._process.pid

    @property
    def log(self) -> str:
        """All that it has logged so far."""
        if self._log.closed:
            return self._last_log
        descriptor = self._log.fileno()  # read() would move the position at which the node writes
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def stop(self) -> None:
        """Stops it gracefully, so that its clients move to other nodes, and waits for its exit."""
        self._process.send_signal(signal.SIGTERM)
        self._process.wait(WAIT_S)

    def kill(self) -> None:
        """Ends it as a crash does."""
        self._process.kill()
        self._process.wait()

    def _is_running(self) -> bool:
        return self._process.poll() is None

    def _wait_for(self, event: str, peers: list[Node]) -> str:
        """Returns the fields of a log event. Raises StartError if a starting node exits."""
        deadline = time.monotonic() + WAIT_S
        while not (found := re.search(rf"^\S+ +info +{event}((?: .*)?)\n", self.log, re.MULTILINE)):
            for node in peers:
                if not node._is_running():
                    raise StartError(f"weftd has exited with {node._process.returncode}:\n"
                                     f"{node.log}")
            if time.monotonic() > deadline:
                raise StartError(f"{self.name} is not {event} after {WAIT_S:g} s:\n{self.log}")
            time.sleep(POLL_S)
        return found[1]

    def _read_addresses(self, is_encrypted: bool) -> None:
        fields = dict(re.findall(r"(\w+)=(\S+)", self._wait_for("listening", [self])))
        self.address, self._gossip = fields["clients"], fields["gossip"]
        self.mqtt = fields.get("mqtt")
        if "web" in fields:
            self.http = f"http{'s' * is_encrypted}://{fields['web']}"
            self.websocket = f"ws{'s' * is_encrypted}://{fields['web']}"

    def _close(self) -> None:
        self.kill()
        self._last_log = self.log
        self._log.close()


class Cluster:
    """Starts nodes, and returns when all are ready. Raises StartError. Use it in `with`, pass it to
    unittest's enterContext(), or call close(). weftd is taken from the directory WEFT_BIN, or else
    from PATH.
    nodes: how many
    settings: of every node, as in its configuration file"""

    def __init__(self, nodes: int = 1, settings: Mapping[str, Any] | None = None) -> None:
        if type(nodes) is not int or nodes < 1:
            raise ValueError(f"nodes is {nodes!r:.60}, but must be a whole number of at least 1")
        self.nodes: list[Node] = []  # in the order of their start, including stopped ones
        # A node whose seed has ended must not join the test that gets the seed's port next.
        self._settings: dict[str, Any] = {"cluster": f"test-{secrets.token_hex(6)}",
                                          **(settings or {})}
        level = "debug" if self._setting("log", "level") == "debug" else "info"
        self._command = [_find_weftd(), "--port=0", f"--log-level={level}", "--set=log.json=false",
                         "--set=web.port=0"]
        if self._setting("web", "api") is None:
            self._command.append("--set=web.api=true")
        self._guard = subprocess.Popen(
            ["/bin/sh", "-c", "trap '' HUP; read _; kill -9 0"], stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, process_group=0)
        _running.append(self)
        try:
            self._start(nodes)
        except BaseException:
            self.close()
            raise

    def _setting(self, group: str, key: str) -> Any:
        nested = self._settings.get(group)
        return self._settings.get(f"{group}.{key}",
                                  nested.get(key) if isinstance(nested, Mapping) else None)

    def _alive(self) -> list[Node]:
        return [node for node in self.nodes if node._is_running()]

    def _start(self, count: int) -> None:
        command, started = [*self._command, f"--expect={len(self._alive()) + count}"], []
        for _ in range(count):
            seeds = ",".join(node._gossip for node in self._alive()[:3])
            node = Node(f"node-{len(self.nodes) + 1}", [*command, f"--seed={seeds}"],
                        json.dumps(self._settings), self._guard.pid)
            self.nodes.append(node)
            started.append(node)
            node._read_addresses(bool(self._setting("web", "certificate")))
        for node in started:
            node._wait_for("ready", started)

    @property
    def servers(self) -> str:
        """The addresses of the running nodes, as a client takes them."""
        return ",".join(node.address for node in self._alive())

    def add_node(self) -> Node:
        """Starts another node, and returns it when it is ready."""
        if self not in _running:
            raise StartError("the cluster is closed")
        self._start(1)
        return self.nodes[-1]

    def logs(self) -> str:
        """Returns the end of each node's log, for the report of a failure."""
        return "\n".join(f"{node.name}: {line}" for node in self.nodes
                         for line in node.log.splitlines()[-LOG_LINES:])

    def close(self) -> None:
        """Kills all nodes. Their logs remain readable."""
        if self in _running:
            _running.remove(self)
            for node in self.nodes:
                node._close()
            self._guard.kill()
            self._guard.communicate()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        self.close()
        if isinstance(error, Exception):
            error.add_note(self.logs())
        elif isinstance(sys.stderr, io.StringIO):  # `unittest -b` shows it if the test has failed
            print(self.logs(), file=sys.stderr)


def _disown_in_child() -> None:
    """A forked child must neither end the nodes, nor keep them alive with its copy of the pipe."""
    while _running:
        if (pipe := _running.pop()._guard.stdin) is not None:
            pipe.close()


os.register_at_fork(after_in_child=_disown_in_child)
