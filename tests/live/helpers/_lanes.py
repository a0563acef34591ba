"""_lanes.py - clusters that run side by side, because these tests mostly wait. Each lane has its
own loopback addresses and firewall table. It needs _partitions.enter_own_network()."""

import asyncio
import concurrent.futures
import os
import subprocess
import sys
import time
import traceback
import urllib.error

from _machines import http
from _mesh import BIN, SMALL, Mesh, check
from _partitions import CLIENT_PORT, WEB_PORT, change_rules
from _proxy import Forwarder
from _python import weft

GOSSIP, FORWARD = CLIENT_PORT + 1, CLIENT_PORT + 2
REJECT = "tcp flags & rst == 0 reject with tcp reset"
now = time.monotonic


async def eventually(condition, claim, limit_s=90):
    end = now() + limit_s
    while not await asyncio.to_thread(condition):
        check(now() < end, f"waited {limit_s} s: {claim}")
        await asyncio.sleep(0.25)


def readiness(node):
    try:
        return http(node, "readyz").strip()
    except urllib.error.HTTPError as error:
        return f"{error.code} {error.read().decode().strip()}"


class Swallower(Forwarder):
    """A proxy in front of one port of a node."""

    def prepare(self, connection):
        connection.is_dead, connection.swallowed = False, b""

    def receive(self, connection, source):
        for chunk in super().receive(connection, source):
            if connection.is_dead:
                connection.swallowed += chunk
            else:
                yield chunk

    def swallow(self, sender):
        """Goes on acknowledging the sender's connection, but delivers nothing more."""
        with self.lock:
            connection = [each for each in self.connections if each.host == sender.host][-1]
        connection.is_dead = True
        return connection


class Lane:
    def __init__(self, number, mesh, is_majority):
        self.number, self.mesh, self.is_majority = number, mesh, is_majority
        self.clients, self.tasks, self.proxies = [], [], {}

    def host(self, index, is_proxy=False):
        return f"127.0.{1 + self.number}.{(111 if is_proxy else 11) + index}"

    async def start_node(self, index, programs=BIN):
        host, has_proxies = self.host(index), bool(self.proxies)
        settings = [f"host={host}", f"advertise={self.host(index, has_proxies)}",
                    f"web.host={host}", f"web.port={WEB_PORT}", "web.threads=1", *self.settings]
        node = await asyncio.to_thread(
            self.mesh.start, f"n{index}", "--web", *SMALL,
            *(word for each in settings for word in ("--set", each)), port=CLIENT_PORT,
            seeds=[self.host(each, has_proxies) for each in range(3)], programs=programs)
        node.host, node.url = host, f"ws://{host}:{WEB_PORT}/weft"
        return node

    async def start(self, count, *settings, has_proxies=False, first_programs=BIN):
        self.settings = list(settings)
        if self.is_majority:
            self.settings += [f"expect={count}", f"writes.min_members={count // 2 + 1}"]
            self.settings += ["sessions.safety=majority"] * (count <= 7)  # its limit
        for index in range(count * has_proxies):
            for port in (CLIENT_PORT, GOSSIP, FORWARD):
                self.proxies[index, port] = Swallower(f"{self.host(index)}:{port}",
                                                      listen=(self.host(index, True), port))
        self.nodes = [await self.start_node(index, BIN if index else first_programs)
                      for index in range(count)]
        await self.wait_ready()
        return self.nodes

    async def wait_ready(self):
        await eventually(lambda: all(" ready" in node.log() and readiness(node) == "ready"
                                     for node in self.nodes), "all nodes are ready")
        await self.wait_members(self.nodes)

    async def wait_members(self, nodes):
        line = f'weft_members{{state="alive"}} {len(nodes)}\n'
        await eventually(lambda: all(line in (text := http(node, "metrics")) and
                                     'weft_members{state="suspect"} 0\n' in text for node in nodes),
                         f"{len(nodes)} nodes see only each other")

    async def connect(self, servers, **options):
        """By a node's `url`, a client stays there. By its `clients` address, it can fail over."""
        client = weft.Client(servers, **options)
        await client.open()
        self.clients.append(client)
        return client

    def spawn(self, coroutine):
        self.tasks.append(asyncio.create_task(coroutine))
        return self.tasks[-1]

    def filter(self, *rules):
        """Replaces the lane's firewall rules."""
        table = f"table ip lane{self.number}"
        chain = "\n".join(["type filter hook input priority 0", *rules])
        script = f"add {table}\ndelete {table}\n{table} {{\nchain c {{\n{chain}\n}}\n}}\n"
        subprocess.run(["nft", "-f", "-"], input=script, text=True, check=True)

    def separate(self, node, hosts, action="drop"):
        self.filter(*(f"ip saddr {source} ip daddr {target} {action}" for host in hosts
                      for source, target in ((node.host, host), (host, node.host))))

    def count_logged(self, event):
        return [node.log().count(f" {event} ") for node in self.nodes]

    async def stop(self):
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*(each.close() for each in self.clients), return_exceptions=True)
        for process in self.mesh.processes:
            process.kill()
        for proxy in self.proxies.values():
            proxy.close()


async def play_case(number, case, is_majority, slots):
    name = f"{case.__name__} ({'majority' if is_majority else 'default'})"
    await asyncio.sleep(number / 2)  # starting is what takes processor time
    async with slots:
        try:
            with Mesh() as mesh:
                lane = Lane(number, mesh, is_majority)
                try:
                    print(f"{name}: ok {await case(lane) or ''}", flush=True)
                finally:
                    await lane.stop()
        except Exception:
            print(f"{name}: FAILED\n{traceback.format_exc()}", flush=True)
            return False
    return True


def play(cases, lanes):
    """Plays each case in default and in majority mode, and returns whether all have passed."""
    async def play_all():
        asyncio.get_running_loop().set_default_executor(concurrent.futures.ThreadPoolExecutor(32))
        slots = asyncio.Semaphore(lanes)
        runs = [(case, mode) for case in cases for mode in (False, True)]
        return all(await asyncio.gather(*(play_case(number, *run, slots)
                                          for number, run in enumerate(runs))))
    change_rules(["link set lo mtu 1500 gso_max_size 1500"])
    return asyncio.run(play_all())


def main(cases, lanes):
    chosen = [case for case in cases if case.__name__ in sys.argv[1:] or not sys.argv[1:]]
    check(chosen, f"{os.path.basename(sys.argv[0])} has such a case")
    sys.exit(0 if play(chosen, lanes) else 1)
