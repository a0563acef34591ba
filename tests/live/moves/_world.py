"""_world.py - one run of the matrix: a cluster, a controller on a node that stays, and the traffic
that goes on while sessions move. All sessions under test begin on the first node."""

import asyncio
import contextlib
import dataclasses
import inspect
import itertools
import json
import os
import pathlib
import queue
import signal
import time

import _mqtt
from _mesh import BIN, SMALL, Failed, check
from _proxy import Forwarder, start_thread
from _python import LIMIT_S, weft
from _users import hash_of

PORTS = {"zmq": 7310, "web": 8310, "mqtt": 1883}
PERIOD_S = 0.3  # between two calls of a stream, and between two looks at a condition
WORKERS = ("unnamed", "named", "durable")  # the principals of the sessions under test
PERMISSIONS = {"backend": ["*"], "extra": ["view_stats"], "worker": [
    "send_to_handler", "register_handler", "read", "update", "modify", "enter_room", "view_room",
    "view_session", "view_mesh", "authenticate"]}


async def eventually(look, claim):
    """Waits until look(), which may be async, returns a true value. A weft.Error counts as no."""
    end = asyncio.get_running_loop().time() + LIMIT_S
    while asyncio.get_running_loop().time() < end:
        with contextlib.suppress(weft.Error):
            value = look()
            if value := await value if inspect.isawaitable(value) else value:
                return value
        await asyncio.sleep(PERIOD_S)
    raise Failed(f"waited {LIMIT_S} s: {claim}")


@dataclasses.dataclass
class Call:
    number: int
    began: float
    ended: float | None = None
    error: Exception | None = None


class Stream:
    """Awaits action(number) again and again, and records each outcome in `calls`."""

    def __init__(self, action):
        self.calls, self.task = [], asyncio.create_task(self.run(action))

    async def run(self, action):
        while True:
            self.calls.append(call := Call(len(self.calls), time.monotonic()))
            try:
                await action(call.number)
            except (weft.Error, OSError) as why:
                call.error = why
            call.ended = time.monotonic()
            await asyncio.sleep(PERIOD_S)


class Balancer(Forwarder):
    """A TCP load balancer for one of the nodes' ports, which uses world.backends in turn."""

    def __init__(self, world, port):
        self.world, self.port, self.turns = world, port, itertools.count(1)
        super().__init__(listen=(world.host(250), port))

    def route(self, host):
        turn, nodes = next(self.turns), self.world.backends
        if not nodes:
            raise ConnectionRefusedError
        return nodes[turn % len(nodes)].host, self.port

    def lag(self, seconds):
        """Delays all that the current connections send to their clients from now on."""
        with self.lock:
            for connection in self.connections:
                connection.lag_s = seconds

    def prepare(self, connection):
        connection.lag_s = 0

    def receive(self, connection, source):
        chunks = super().receive(connection, source)
        return chunks if source is connection.sockets[0] else self.delay(connection, chunks)

    @staticmethod
    def delay(connection, chunks):
        """Reads ahead once the connection lags, so that the delays do not add up."""
        def read():
            with contextlib.suppress(OSError):
                for chunk in chunks:
                    waiting.put((time.monotonic() + connection.lag_s, chunk))
            waiting.put((0, b""))

        waiting = queue.SimpleQueue()
        for first in chunks:
            if connection.lag_s:
                waiting.put((time.monotonic() + connection.lag_s, first))
                break
            yield first
        start_thread(read)
        while (item := waiting.get())[1]:
            time.sleep(max(item[0] - time.monotonic(), 0))
            yield item[1]


class World:
    def __init__(self, mesh, number, size):
        self.mesh, self.number, self.size = mesh, number, size
        self.nodes, self.backends, self.balancers, self.streams = [], [], [], {}
        self.key, self.has_files, self.large_bytes = None, False, 0
        self.shared = {}  # by holding: what all its sessions have in common
        self.is_moving, self.move_began = False, 0.0
        self.interrupted = 0.0  # a call that began earlier may have been in flight
        self.users = {"bystander": "worker", **dict.fromkeys(WORKERS, "worker,extra")}
        self.settings = {
            "drain.limit": "60s", "expect": size, "permissions": PERMISSIONS,
            "auth.chain": ["anonymous", "users"], "auth.anonymous_roles": ["backend"],
            "auth.users_file": self.path("users"), "auth.step_timeout": "15s",
            "rebalance.exclude": "$Principal is '' or $Principal is 'bystander'",
            "web.clients": True}
        self.on_start, self.on_held, self.on_move = [], [], []  # coroutine functions
        self.exits, self.sending = contextlib.AsyncExitStack(), asyncio.Lock()

    def path(self, name):
        return os.path.join(self.mesh.folder, name)

    def host(self, index):
        """Each run has its own addresses, so that no node redials into another cluster."""
        return f"127.{20 + os.getpid() % 200}.{self.number % 250}.{index + 1}"

    def live(self):
        return [node for node in self.nodes if node.process.poll() is None]

    def write_config(self, name):
        files = {"topics.file": self.path(f"{name}.topics")} if self.has_files else {}
        config = pathlib.Path(self.path(f"{name}.json"))
        config.write_text(json.dumps({**self.settings, **files}))
        return config

    async def reload(self):
        for node in self.nodes:
            self.write_config(node.node_name)
            node.signal(signal.SIGHUP)
            await eventually(lambda: " reloaded " in node.log(), f"{node.name} reloads")

    def spawn(self, index):
        host, name = self.host(index), f"n{index}"
        config = self.write_config(name)
        node = self.mesh.spawn(
            name, "--config", str(config), "--host", host, "--web", "--mqtt", *SMALL,
            *_mqtt.settings(f"web.host={host}", f"mqtt.host={host}"), port=PORTS["zmq"],
            seeds=[f"{self.host(each)}:{PORTS['zmq'] + 1}" for each in range(self.size)])
        node.host = host
        return node

    async def start_nodes(self):
        self.nodes = [self.spawn(index) for index in range(self.size)]
        await asyncio.to_thread(self.mesh.wait_ready, *self.nodes)

    async def start(self):
        pathlib.Path(self.path("users")).write_text(
            "".join(f"{name} {hash_of(name)} {roles}\n" for name, roles in self.users.items()))
        await self.start_nodes()
        self.backends = self.nodes[:1]
        self.balancers = [Balancer(self, port) for port in PORTS.values()]
        # Over WebSocket it learns no other address, so it returns to its node after a restart.
        self.controller = weft.Client(f"ws://{self.nodes[-1].host}:{PORTS['web']}",
                                      timeout=LIMIT_S)
        await self.exits.enter_async_context(self.controller)
        await self.wait_members()
        for action in self.on_start:
            await action()

    def stop_streams(self):
        for stream in self.streams.values():
            stream.task.cancel()

    async def stop(self):
        await self.exits.aclose()
        for node in self.live():
            node.kill()
        for balancer in self.balancers:
            balancer.close()

    async def wait_members(self):
        async def agree():
            rows = (await self.controller.status()).rows
            return [row.members for row in rows if row.is_ready] == [count] * count

        count = len(self.live())
        await eventually(agree, f"{count} nodes are ready")

    async def counter(self, name):
        return sum(row.value for row in (await self.controller.counters()).rows if row.name == name)

    async def ctl(self, *words):
        """Runs weftctl at the controller's node. Returns its JSON output."""
        process = await asyncio.create_subprocess_exec(
            os.path.join(BIN, "weftctl"), "-s", self.nodes[-1].host, "-o", "json", "-t",
            f"{LIMIT_S}s", *(["--server-key", self.key] if self.key else []), *words,
            stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.PIPE)
        out, err = await process.communicate()
        check(out, f"weftctl {words} has a result: {err}")
        return json.loads(out)

    def stream(self, name, action):
        if name not in self.streams:
            self.streams[name] = Stream(action)

    async def log_in(self, node, principal, name=""):
        """Opens a bare MQTT session, and returns its streams. Raises OSError if it is refused."""
        reader, writer = await asyncio.open_connection(node.host, PORTS["mqtt"])
        self.exits.callback(writer.close)
        writer.write(_mqtt.connect_packet(_mqtt.V3, name, user=principal, password=principal))
        if (connack := await reader.read(4)) != b"\x20\x02\x00\x00":
            writer.close()
            raise ConnectionRefusedError(f"CONNACK {connack.hex()}")
        return reader, writer
