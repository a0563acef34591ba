"""_services.py - what the scenarios share: a cluster, and services in the language under test."""

import asyncio
import collections
import functools
import os
import re
import socket
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "live", "helpers"))
from _cluster import Cluster  # noqa: E402
from _mesh import BIN, check, in_own_network, run_tests  # noqa: E402
from _proxy import Proxy  # noqa: E402
from _python import LIMIT_S, until, weft  # noqa: E402

__all__ = ["LIMIT_S", "Proxy", "check", "in_own_network", "run_tests", "until", "weft"]

COMMANDS = {
    "c": [os.path.join(BIN, "..", "tests", "conformance_service")],
    "javascript": [os.environ.get("WEFT_NODE", "node"), os.path.join(HERE, "service.mjs")],
    "python": [sys.executable, "-B", os.path.join(HERE, "service.py")],
}
LANGUAGE = os.environ.get("WEFT_LANGUAGE", "python")


class Service:
    """A running service. settings: its environment variables"""

    def __init__(self, mesh, servers, language=LANGUAGE, **settings):
        reader, writer = os.pipe()
        self.process = mesh.run(
            language, ["bash", "-c", f'exec "$@" <&{reader}', "bash", *COMMANDS[language], servers],
            pass_fds=[reader], env={**os.environ, **settings})
        os.close(reader)
        self.input = os.fdopen(writer, "w", buffering=1)

    def send(self, *words):
        print(*words, file=self.input)

    def events(self, name):
        """Returns the rest of each line that begins with this word."""
        check(self.process.process.poll() is None, "the service is running")
        return re.findall(rf"^{name}\b ?(.*)\n", self.process.out(), re.M)

    async def wait(self, name, count=1):
        await until(lambda: len(self.events(name)) >= count, f"{count} events `{name}`")
        return self.events(name)

    async def register(self, command, path):
        count = len(self.events("handling"))
        self.send(command, path)
        await self.wait("handling", count + 1)

    def node(self):
        return self.events("open")[-1].split()[0]

    def session(self):
        return self.events("open")[-1].split()[1]

    def check_session_kept(self):
        check(len({event.split()[1] for event in self.events("open")}) == 1 and
              not self.events("closed"), f"one session throughout: {self.process.out()[-500:]}")


class Testbed:
    """The nodes, services and Python clients of a scenario."""

    def __init__(self, mesh):
        self.mesh, self.nodes = mesh, Cluster(mesh, self.start_node)
        self.clients, self.sockets, self.services = [], [], []

    def start_node(self, index, *words, **options):
        node = self.mesh.start(f"n{index}", "--web", "--set", "web.port=0", "--set",
                               "drain.limit=25s", *words, seeds=self.nodes.live(), **options)
        node.web = node.wait_log(r" listening .*web=(\S+)").group(1)
        node.address = node.web if LANGUAGE == "javascript" else node.clients
        return node

    async def start(self, *words, **options):
        """Adds a node. Its `address` is the one that the language under test dials."""
        node = await asyncio.to_thread(self.nodes.add, *words, **options)
        await asyncio.to_thread(self.mesh.wait_agreed, *self.nodes.live())
        return node

    async def service(self, *addresses, **settings):
        scheme = "ws://" if LANGUAGE == "javascript" and "://" not in addresses[0] else ""
        service = Service(self.mesh, ",".join(scheme + each for each in addresses), **settings)
        self.services.append(service)
        await service.wait("open")
        return service

    async def client(self, node, **options):
        client = weft.Client(node.clients, timeout=2 * LIMIT_S, **options)
        self.clients.append(client)
        await client.open()
        return client

    async def stop(self, node):
        node.process.terminate()
        await asyncio.to_thread(node.wait_exit)

    def silence(self, address="127.0.0.1:0"):
        """Makes an address drop SYNs, as if its machine were off, by filling a listen queue."""
        host, port = address.rsplit(":", 1)
        listener = socket.create_server((host, int(port)), backlog=0)
        filler = socket.socket()
        filler.setblocking(False)
        filler.connect_ex(listener.getsockname())
        self.sockets += [listener, filler]
        return "%s:%d" % listener.getsockname()

    async def close(self):
        await asyncio.gather(*(client.close() for client in self.clients))
        for each in (*self.sockets, *(service.input for service in self.services)):
            each.close()


def scenario(function):
    """Turns a coroutine function that takes a Testbed into a test."""
    async def run(cluster):
        try:
            await function(cluster)
        finally:
            await cluster.close()

    return functools.wraps(function)(lambda mesh: asyncio.run(run(Testbed(mesh))))


async def outcomes(calls):
    """Awaits the calls, and counts them by the name of their outcome."""
    async def outcome(call):
        try:
            await call
            return "OK"
        except weft.Error as why:
            return why.code.name

    return dict(collections.Counter(await asyncio.gather(*map(outcome, calls))))
