"""_accounts.py - runs examples/accounts, and nodes with the configuration that it ships."""

import importlib.util
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import _mqtt
from _mesh import SOURCE, Mesh, Node, Process, Skipped, check, wait_until

EXAMPLE = Path(SOURCE).resolve() / "examples" / "accounts"
LIBRARY = Path(SOURCE).resolve() / "python"
PROGRAM = [sys.executable, "-B", str(EXAMPLE / "accounts.py")]
ALLOWED, DENIED, LATER = "allowed", "denied", "later"
COMMAND_S = 200


class Site:
    def __init__(self, mesh: Mesh, count: int, database: str = "accounts.db") -> None:
        if importlib.util.find_spec("argon2") is None:
            raise Skipped("argon2-cffi is not installed")
        self.mesh, self.folder = mesh, Path(mesh.folder)
        settings = json.loads((EXAMPLE / "weftd.json").read_text())
        settings["permissions"]["member"] = ["update:teams/*{claim.team}/**"]
        self.config = self.folder / "weftd.json"
        self.config.write_text(json.dumps(settings))
        with open(self.folder / "users", "w") as users:
            for name in ("accounts", "admin"):
                line, key = run_ctl("apikey", name, "--role", name)
                users.write(line)
                (self.folder / name).write_text(key.split()[-1])
        self.admin = ["--user", "admin", "--password-file", str(self.folder / "admin")]
        self.nodes: list[Node] = []
        for name in "abc"[:count]:
            self.nodes.append(self.start(name))
        self.wait_agreed(count)
        self.options: dict[str, Any] = {"cwd": self.folder, "env": dict(
            os.environ, PYTHONPATH=str(LIBRARY), ACCOUNTS_DATABASE=database, WEFT_USER="accounts",
            WEFT_SERVER=self.nodes[0].clients, WEFT_PASSWORD_FILE="accounts")}

    def start(self, name: str, *words: str) -> Node:
        return _mqtt.start(self.mesh, name, "--config", str(self.config), *words,
                           seeds=self.nodes[:1], cwd=self.folder)

    def wait_agreed(self, count: int) -> None:
        self.ctl("-t", "30s", "check", "cluster", "--nodes", str(count))

    def ctl(self, *words: str) -> str:
        return self.mesh.ctl(self.nodes[0], *self.admin, *words)[0]

    def spawn(self, *words: str) -> Process:
        return self.mesh.run(words[0], [*PROGRAM, *words], **self.options)

    def serve(self, node: Node) -> Process:
        copy = self.spawn("serve", "--server", node.clients)
        copy.wait_log("serving logins")
        return copy

    def run(self, *words: str, code: int = 0, input: str = "") -> tuple[str, str]:
        done = subprocess.run([*PROGRAM, *words], input=input, text=True, capture_output=True,
                              timeout=COMMAND_S, **self.options)
        check(done.returncode == code and "Traceback" not in done.stderr, f"exits {code}: {done}")
        return done.stdout, done.stderr

    def add(self, *names: str) -> dict[str, str]:
        """Adds two or more devices, and returns their passwords."""
        out, _ = self.run("add", "--generate", "--role", "device", *names)
        return dict(line.split("\t") for line in out.splitlines())


def run_ctl(*words: str, input: str = "") -> tuple[str, str]:
    done = subprocess.run([os.path.join(os.environ["WEFT_BIN"], "weftctl"), *words], input=input,
                          text=True, capture_output=True, check=True)
    return done.stdout, done.stderr


def begin_login(node: Node, user: str, password: str, name: str = "", **more: Any) -> _mqtt.Client:
    client = _mqtt.Client(node)
    client.send(_mqtt.connect_packet(_mqtt.V5, name, user=user, password=password, **more))
    return client


def outcome(client: _mqtt.Client) -> str:
    connack = client.receive()
    return LATER if connack is None else DENIED if connack.code else ALLOWED


def attempt(node: Node, user: str, password: str) -> str:
    client = begin_login(node, user, password)
    with client.sock:
        return outcome(client)


def expect(node: Node, user: str, password: str, wanted: str) -> None:
    """Checks the first final decision. A device also retries after a temporary refusal."""
    got = wait_until(lambda: {attempt(node, user, password)} - {LATER}, f"{user} gets a decision")
    check(got == {wanted}, f"{user} is {wanted} at {node.name}, not {got}")
