"""_command_soak.py - sessions of four kinds keep reconnecting to five nodes that drain, pause and
die one after another, while controllers change and close them. Each command writes its own property
or role, so no later one can hide its loss."""

import asyncio
import collections
import random
import signal
import struct

import _mqtt
import _partitions
from _controlled import OPEN, eventually, is_done
from _mesh import check, sized
from _mqtt_nodes import mqtt_cluster
from _python import weft
from weft import wire
from weft.numbers import Kind

KINDS = ("mqtt3", "mqtt5", "durable", "resumable")
GROUP = 50  # sessions that share a principal, which commands by filter select
# The other sessions are offline meanwhile. The full size is below the usual limit of descriptors.
CONNECTED_MAX = sized(1000, 15000)
UPGRADE = (b"GET /weft HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n"
           b"Sec-WebSocket-Protocol: weft.1\r\n\r\n")


class Device:
    """A client that does nothing but connect, which is much cheaper than a library's."""

    def __init__(self, kind, name, principal=""):
        self.kind, self.name, self.principal = kind, name, principal
        self.reader = self.writer = None
        self.resumption = {}  # fields of the next HELLO
        self.answer = {}  # the fields of the last WELCOME or REFUSED

    def hang_up(self):
        if self.writer is not None:
            self.writer.transport.abort()

    async def call(self, kind, fields=b""):
        frame = wire.ENVELOPE + wire.message(kind, fields, correlation=1, flags=1)
        self.writer.write(struct.pack(">BBQ4x", 0x82, 0xFF, len(frame)) + frame)
        opcode, size = await self.reader.readexactly(2)
        if opcode != 0x82:
            raise ConnectionError
        if size == 126:
            size = int.from_bytes(await self.reader.readexactly(2), "big")
        return wire.messages(await self.reader.readexactly(size))[0]

    async def connect(self, node):
        """Returns whether the node has accepted the login."""
        self.hang_up()
        if self.kind.startswith("mqtt"):
            self.reader, self.writer = await asyncio.open_connection(*node.mqtt)
            self.writer.write(_mqtt.connect_packet(
                5 if self.kind == "mqtt5" else 4, self.name, clean=False, user=self.principal,
                session_expiry=_mqtt.HOUR_S))
            return (await self.reader.readexactly(4))[3] == 0
        self.reader, self.writer = await asyncio.open_connection(node.host, _partitions.WEB_PORT)
        self.writer.write(UPGRADE % node.host.encode())
        await self.reader.readuntil(b"\r\n\r\n")
        terms = ({"name": self.name, "expiry_s": _mqtt.HOUR_S} if self.kind == "durable" else
                 {"reconnect_ms": 3600000, "can_move": True})
        reply = await self.call(Kind.HELLO, wire.encode("client_hello", {
            "version_min": 1, "version_max": 1, "principal": self.principal, **terms,
            **self.resumption}))
        if reply.kind != Kind.WELCOME:
            self.answer = wire.decode("client_refused", reply.fields)
            if self.answer["code"] == weft.Code.NO_SUCH_SESSION:
                self.resumption = {}
            return False
        self.answer = wire.decode("client_welcome", reply.fields)
        if self.kind == "durable":
            self.resumption = {"previous": self.answer["session"]}
        else:
            self.resumption.update({key: self.answer[key] for key in ("session", "token", "epoch")
                                    if key in self.answer})
            await self.call(Kind.PING)  # the first frame completes a failover
        return True


class Soak:
    def __init__(self, mesh, sessions):
        self.nodes = mqtt_cluster(mesh, 5, OPEN, "auth.chain=anonymous,allow", "drain.limit=2s",
                                  "sessions.reconnect=1h", "sessions.max=100000")
        self.devices = collections.deque(
            Device(KINDS[i // GROUP % 4], f"d{i}", f"g{i // GROUP}") for i in range(sessions))
        self.groups = [f"g{i}" for i in range(sessions // GROUP)]
        self.serving = list(self.nodes)
        self.controllers = {}
        self.ids = {}  # by group
        self.owed = collections.defaultdict(list)  # by session: (verb, key) of the successes
        self.counts = collections.Counter()
        self.allowance = 0  # commands that may be sent so far
        self.is_over = False

    async def reconnect_next(self):
        device = self.devices.popleft()
        while True:
            try:
                if await asyncio.wait_for(device.connect(random.choice(self.serving)), 15):
                    break
            except (OSError, EOFError, asyncio.TimeoutError):
                pass
            await asyncio.sleep(0.05)
        self.counts["logins"] += 1
        self.devices.append(device)
        if len(self.devices) > CONNECTED_MAX:
            self.devices[-CONNECTED_MAX].hang_up()

    async def reconnect_all(self):
        async def work(turns):
            for _ in turns:
                await self.reconnect_next()
        turns = iter(range(len(self.devices)))
        await asyncio.gather(*(work(turns) for _ in range(50)))

    async def keep_reconnecting(self):
        while not self.is_over:
            await self.reconnect_next()
            await asyncio.sleep(0.05)

    async def command(self):
        self.counts["commands"] += 1
        key, group = f"k{self.counts['commands']}", random.choice(self.groups)
        ids, how = [random.choice(self.ids[group])], "by ID"
        target = ids[0]
        if random.random() < 0.03:
            ids, how = self.ids[group], "by filter"
            target = weft.Matching(f"$Principal is '{group}'")
        client = self.controllers[random.choice(self.serving)]
        verb = random.choices(("tag", "role", "unconflate", "close"), (70, 20, 6, 4))[0]
        call = (client.set_properties(target, {key: "x"}) if verb == "tag" else
                client.change_roles(target, add=[key]) if verb == "role" else
                client.set_conflated(target, False) if verb == "unconflate" else
                client.close_sessions(target))
        has_succeeded = await is_done(call)
        self.counts[f"{how}: {'done' if has_succeeded else 'not done'}"] += 1
        for each in ids if has_succeeded else ():
            self.owed[each].append((verb, key, how))

    async def keep_commanding(self):
        while not self.is_over:
            if self.counts["commands"] < self.allowance:
                await self.command()
            await asyncio.sleep(0.05)

    def inject(self, fault, node):
        if fault == "pause":
            node.signal(signal.SIGSTOP)
            self.nodes.wait_dead(node)
            self.nodes.wait_replicated(*self.nodes.others(node))
            node.signal(signal.SIGCONT)
        else:
            self.nodes.drain(node) if fault == "drain" else node.kill()
            self.nodes.wait_replicated(*self.nodes.others(node))
            node = self.nodes.respawn(node)
            self.nodes.mesh.wait_ready(node)
        for each in self.nodes:
            self.nodes.mesh.wait_members(each, {other.node_name: "alive" for other in self.nodes})
        self.nodes.wait_replicated()
        return node

    async def rows(self, group):
        """Returns the sessions on live nodes. A client whose node and replica were both absent has
        opened a new session, and the result goes on reporting its old one as missing."""
        async def attempt():
            result = await self.controllers[self.nodes[0]].list_sessions(
                f"$Principal is '{group}'", limit=5000, keys="$Roles,*U")
            return all(node.code == weft.Code.OK or node.text.startswith("sessions of a lost node")
                       for node in result.nodes) and [result.rows]
        return (await eventually(attempt, "all nodes list their sessions"))[0]

    async def verify(self):
        async def is_merged():
            rows[:] = await self.rows(group)
            return len(rows) == len({row.id for row in rows})

        rows, escapes = [], []
        for group in self.groups:
            await eventually(is_merged, "each session is on one node")
            for row in rows:
                for verb, key, how in self.owed[row.id]:
                    self.counts["verified"] += 1
                    if not {"tag": key in row.properties, "unconflate": not row.is_conflated,
                            "role": f'"{key}"' in row.properties["$Roles"], "close": False}[verb]:
                        escapes.append((KINDS[int(group[1:]) % 4], str(row.id), verb, key, how))
        print(dict(self.counts))
        check(not escapes, f"{len(escapes)} sessions have escaped a command: {escapes[:10]}")
        check(self.counts["verified"] > 0, "some commands have succeeded")


async def run(mesh, connect, sessions, commands, faults, workers):
    soak = Soak(mesh, sessions)
    soak.controllers = {node: await connect(node) for node in soak.nodes}
    await soak.reconnect_all()
    for group in soak.groups:
        soak.ids[group] = [row.id for row in await soak.rows(group)]
    tasks = asyncio.gather(*(work() for work in (soak.keep_reconnecting, soak.keep_commanding)
                             for _ in range(workers)))
    for number, fault in enumerate(faults):
        soak.allowance = commands * (number + 1) // len(faults)
        node = soak.nodes[number % 5]
        soak.serving.remove(node)
        node = await asyncio.to_thread(soak.inject, fault, node)
        soak.controllers[node] = await connect(node)
        soak.serving.append(node)
        while soak.counts["commands"] < soak.allowance and not tasks.done():
            await asyncio.sleep(0.02)
        print(fault, node.node_name, dict(soak.counts), flush=True)
    soak.is_over = True
    await tasks
    await soak.reconnect_all()  # which also brings back the sessions that only replicas have
    await soak.verify()
    for device in soak.devices:
        device.hang_up()
