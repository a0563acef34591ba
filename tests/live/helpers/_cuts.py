"""_cuts.py - a way to a node that can be cut without a word: what is sent into the cut waits in
TCP, and comes out of it afterwards, also when its sender has hung up meanwhile. As in a real
network new connections work first: an old one sends again at ever longer intervals.

    b = start_behind_cut(mesh, "b", "127.0.0.3", seeds=[a])   peers dial it at that address
    b.way.cut(); ...; b.way.heal(); ...; b.way.let_out()"""

import select
import socket
import threading

from _mesh import wait_until
from _proxy import Forwarder


class Port(Forwarder):
    """One port of a Way."""

    SHUTDOWN = socket.SHUT_WR

    def __init__(self, way, host, port):
        self.way = way
        super().__init__(f"127.0.0.1:{port}", listen=(host, port))

    def route(self, host):
        self.way.is_open.wait()
        return self.target

    def receive(self, connection, source):
        way, cuts = self.way, self.way.cuts
        while True:
            if way.cuts > cuts:
                cuts = way.cuts
                way.waiting.add(threading.current_thread())
                way.has_let_out.wait()
            if not select.select([source], [], [], 0.02)[0]:
                way.waiting.discard(threading.current_thread())
            elif way.cuts == cuts:
                if not (chunk := source.recv(self.CHUNK_BYTES)):
                    return
                yield chunk

    def pump(self, chunks, sink):
        super().pump(chunks, sink)
        self.way.waiting.discard(threading.current_thread())


class Way:
    """Passes on what comes to `host` at the node's three ports."""

    def __init__(self, mesh, host, ports):
        self.is_open = threading.Event()      # to new connections
        self.has_let_out = threading.Event()  # what the old ones hold
        self.is_open.set()
        self.has_let_out.set()
        self.cuts = 0
        self.waiting = set()  # directions of old connections that may still hold something
        mesh.proxies += [Port(self, host, port) for port in ports]

    def cut(self):
        self.is_open.clear()
        self.has_let_out.clear()
        self.cuts += 1

    def heal(self):
        self.is_open.set()

    def let_out(self):
        """Returns when all that had waited has been passed on."""
        self.has_let_out.set()
        wait_until(lambda: not self.waiting, "what waited in the cut comes out of it")


def start_behind_cut(mesh, name, host, *words, **options):
    """A node that its peers reach at that loopback address only; clients reach it directly."""
    node = mesh.start(name, *words, "--advertise", host, **options)
    node.way = Way(mesh, host, [node.port(which) for which in ("clients", "gossip", "forward")])
    node.clients = "127.0.0.1:%d" % node.port("clients")
    return node
