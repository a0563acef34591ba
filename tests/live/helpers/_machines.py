"""_machines.py - nodes as an autoscaler runs them: each on an address of its own, found through a
DNS name, and silent once its machine is gone. It needs _partitions.enter_own_network().

    machines = Machines(mesh)
    a = machines.start(0, seeds=[NAME])
    machines.resolve_to([a.host]); ...; machines.silence(a.host)"""

import ctypes
import json
import os
import subprocess
import urllib.request

import _partitions
from _mesh import LIMIT_S, check

NAME = "nodes.test"
MQTT_PORT = 1883
CLONE_NEWNS = 0x20000
HOSTS_BYTES = 4096  # of the hosts file, which a resolver then reads with one call


def host_of(index):
    return f"127.0.{1 + index // 200}.{11 + index % 200}"


def http(node, path, body=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    request = urllib.request.Request(f"http://{node.host}:{_partitions.WEB_PORT}/{path}",
                                     None if body is None else json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with opener.open(request, timeout=LIMIT_S) as response:
        return response.read().decode()


def api(node, call, **body):
    return json.loads(http(node, f"api/{call}", body))


def metrics(node):
    lines = (line.rsplit(" ", 1) for line in http(node, "metrics").splitlines() if line[0] != "#")
    return {name: float(value) for name, value in lines}


class Machines:
    has_network = False

    def __init__(self, mesh):
        self.mesh = mesh
        _partitions.heal()  # also verifies that this process has its own network
        if not Machines.has_network:
            Machines.has_network = True
            self.replace_resolver()
            self.add_void()

    def replace_resolver(self):
        """Gives this process and its children a private hosts file, and no DNS."""
        check(ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0, "a mount namespace is available")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        for name, text in (("nsswitch.conf", "hosts: files\n"), ("host.conf", "multi on\n"),
                           ("hosts", "")):
            path = os.path.join(self.mesh.folder, name)
            with open(path, "w") as file:
                file.write(text)
            subprocess.run(["mount", "--bind", path, f"/etc/{name}"], check=True)
        Machines.hosts = os.open(path, os.O_WRONLY)
        self.resolve_to([])

    def add_void(self):
        """Adds an interface that swallows packets. A blackhole route would fail connect() at once,
        whereas a machine that is gone makes it time out."""
        _partitions.change_rules(["link add void type veth peer name void-end",
                                  "link set void arp off up", "link set void-end up"])
        with open("/proc/sys/net/ipv4/conf/void/route_localnet", "w") as file:
            file.write("1")

    def resolve_to(self, hosts):
        text = "127.0.0.1 localhost\n" + "".join(f"{host} {NAME}\n" for host in hosts)
        check(len(text) <= HOSTS_BYTES, "the addresses fit into the hosts file")
        os.pwrite(Machines.hosts, text.ljust(HOSTS_BYTES, "\n").encode(), 0)

    def silence(self, *hosts):
        _partitions.change_rules(f"route replace table local {host} dev void src 127.0.0.1"
                                 for host in hosts)

    def spawn(self, index, *settings, seeds=(), name=None, has_files=False, **options):
        """Starts a node without waiting for it. Its files are node.volume + a suffix."""
        name, host = name or f"n{index}", host_of(index)
        volume = os.path.join(self.mesh.folder, name)
        settings = [f"host={host}", f"web.host={host}", f"web.port={_partitions.WEB_PORT}",
                    "web.api=true", "web.threads=1", *settings]
        if has_files:
            settings += [f"topics.file={volume}.topics", f"shared.file={volume}.shared"]
        words = [word for each in settings for word in ("--set", each)]
        node = self.mesh.spawn(name, "--web", *words, port=_partitions.CLIENT_PORT, seeds=seeds,
                               **options)
        node.host, node.volume, node.mqtt = host, volume, (host, MQTT_PORT)
        node.clients = f"{host}:{_partitions.CLIENT_PORT}"
        node.url = f"ws://{host}:{_partitions.WEB_PORT}/weft"
        return node

    def start(self, index, *settings, **options):
        node = self.spawn(index, *settings, **options)
        self.mesh.wait_ready(node)
        return node
