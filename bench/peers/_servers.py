"""_servers.py - starts the servers that are measured, and runs the programs that measure them."""

import argparse
import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

from _arena import ROOT

START_LIMIT_S = 30


class Server:
    """One process and the file of what it says."""

    def __init__(self, folder: str, name: str, words: list[str], **environment: str) -> None:
        self.words = words
        self.path = os.path.join(folder, name + ".log")
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=subprocess.STDOUT,
                                            env={**os.environ, **environment})

    def wait_for(self, pattern: str) -> re.Match[str]:
        end = time.monotonic() + START_LIMIT_S
        while time.monotonic() < end and self.process.poll() is None:
            with open(self.path, errors="replace") as log:
                match = re.search(pattern, log.read())
            if match:
                return match
            time.sleep(0.02)
        with open(self.path, errors="replace") as log:
            sys.exit(f"{' '.join(self.words)} did not say {pattern!r}:\n{log.read()}")

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()


class Node(Server):
    """A node of weft, if asked for with a web port."""

    def __init__(self, options: argparse.Namespace, folder: str, number: int,
                 seed: str | None = None, has_web: bool = True, more: Sequence[str] = (),
                 program: str | None = None) -> None:
        program = program or os.path.join(options.bin, "weftd")
        words = [program, "--name", f"n{number}", "--port", "0", *more]
        words += ["--set", "web.port=0"] if has_web else []
        super().__init__(folder, f"weft-{number}", words + (["--seed", seed] if seed else []))
        match = self.wait_for(r" listening clients=(\S+) gossip=(\S+) \S+(?: web=(\S+))?")
        self.clients, self.gossip, self.web = match.groups()
        self.wait_for(r" ready\n")


def nats_server(folder: str, number: int, *words: str) -> Server:
    """A server of NATS at port 4222 + number, for WebSocket at 8222 + number."""
    path = os.path.join(folder, f"nats-{number}.conf")
    with open(path, "w") as file:
        file.write(f'websocket {{ host: "127.0.0.1", port: {8222 + number}, no_tls: true }}\n')
    server = Server(folder, f"nats-{number}",
                    ["nats-server", "-c", path, "-a", "127.0.0.1", "-p", str(4222 + number), "-n",
                     f"n{number}", *words])
    server.wait_for(r"Server is ready")
    return server


def wait_for_routes(ports: Sequence[int]) -> None:
    """Waits until a message from each NATS server has reached all the others. Their logs do not
    show that, because the number of connections per peer depends on the version."""
    end = time.monotonic() + START_LIMIT_S
    with contextlib.ExitStack() as stack:
        clients = {port: stack.enter_context(socket.create_connection(("127.0.0.1", port)))
                   for port in ports}
        for client in clients.values():
            client.sendall(b'CONNECT {"verbose":false}\r\nSUB routes.* 1\r\n')
        received = dict.fromkeys(ports, b"")
        while any(b"MSG routes.%d " % port not in text
                  for port in ports for text in received.values()):
            if time.monotonic() > end:
                sys.exit(f"the NATS servers have not connected within {START_LIMIT_S} s")
            for port, client in clients.items():
                client.sendall(b"PUB routes.%d 0\r\n\r\n" % port)
            time.sleep(0.05)
            for port, client in clients.items():
                with contextlib.suppress(BlockingIOError):
                    received[port] += client.recv(65536, socket.MSG_DONTWAIT)


def nats_cluster(folder: str, count: int) -> dict[str, Server]:
    """Starts NATS servers with routes between them, and returns them by their addresses."""
    servers = [nats_server(folder, number, "--cluster_name", "bench", "--cluster",
                           f"nats://127.0.0.1:{6222 + number}", "--routes", "nats://127.0.0.1:6222")
               for number in range(count)]
    wait_for_routes(range(4222, 4222 + count))
    return {f"127.0.0.1:{4222 + number}": server for number, server in enumerate(servers)}


def run_weftbench(options: argparse.Namespace, words: Sequence[object], seconds: float,
                  tolerated: Sequence[str] = ()) -> Any:
    """Returns its JSON. A failed check or an outcome that is not tolerated ends the program."""
    line = [os.path.join(options.bin, "weftbench"), *map(str, words), "--json", "-"]
    done = subprocess.run(line, capture_output=True, text=True, check=False, timeout=seconds + 120)
    if done.returncode != 0:
        sys.exit(f"{' '.join(line)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    said = json.loads(done.stdout)
    runs = [row["result"] for row in said["rows"]] if "rows" in said else [said]
    if said["verdict"] != "PASS" or any(set(run["outcomes"]) - {"OK", *tolerated} for run in runs):
        sys.exit(f"weftbench found a violation: {done.stdout}")
    return said


class Program:
    """One of the programs here, that prints its result as JSON."""

    def __init__(self, folder: str, name: str, *libraries: str) -> None:
        self.path = os.path.join(folder, name)
        sources = [os.path.join(ROOT, file)
                   for file in (f"bench/peers/{name}.c", "bench/peers/peer.c", "bench/histogram.c",
                                "bench/machine.c", "client/lib/net/websocket_frames.c",
                                "proto/ws_frame.c", "proto/span.c",
                                "common/loglinear.c")]
        subprocess.run(["gcc", "-std=c23", "-O2", "-D_GNU_SOURCE", "-I", ROOT, "-o", self.path,
                        *sources, *libraries], check=True)

    def ask(self, words: Sequence[object], seconds: float) -> Any:
        line = [self.path, *map(str, words)]
        done = subprocess.run(line, capture_output=True, text=True, check=False,
                              timeout=seconds + 120)
        if done.returncode != 0:
            sys.exit(f"{' '.join(line)} ended with {done.returncode}:\n{done.stderr}")
        return json.loads(done.stdout)
