"""_cuts.py - a way to a node that can be cut without a word: what is sent into the cut waits in
TCP, and comes out of it afterwards, also when its sender has hung up meanwhile. As in a real
network new connections work first: an old one sends again at ever longer intervals.

    b = start_behind_cut(mesh, "b", "127.0.0.3", seeds=[a])   peers dial it at that address
    b.way.cut(); ...; b.way.heal(); ...; b.way.let_out()"""

import select
import socket
import threading

from _mesh import wait_until


class Way:
    """Passes on what comes to `host` at the node's three ports."""

    def __init__(self, host, ports):
        self.is_open = threading.Event()      # to new connections
        self.has_let_out = threading.Event()  # what the old ones hold
        self.is_open.set()
        self.has_let_out.set()
        self.cuts = 0
        self.waiting = set()  # directions of old connections that may still hold something
        self.listeners = [socket.create_server((host, port), backlog=64) for port in ports]
        for listener in self.listeners:
            threading.Thread(target=self.accept, args=(listener,), daemon=True).start()

    def accept(self, listener):
        port = listener.getsockname()[1]
        while True:
            dialler, _ = listener.accept()
            self.is_open.wait()
            try:
                node = socket.create_connection(("127.0.0.1", port), timeout=10)
            except OSError:
                dialler.close()
                continue
            for pair in ((dialler, node), (node, dialler)):
                for sock in pair:
                    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    sock.settimeout(None)
                threading.Thread(target=self.pass_on, args=pair, daemon=True).start()

    def pass_on(self, source, target):
        """One direction. Its end is passed on too, and ends the other one only through the peer."""
        me, cuts = threading.get_ident(), self.cuts
        try:
            while True:
                if self.cuts > cuts:
                    cuts = self.cuts
                    self.waiting.add(me)
                    self.has_let_out.wait()
                if not select.select([source], [], [], 0.02)[0]:
                    self.waiting.discard(me)
                    continue
                if self.cuts > cuts:
                    continue
                data = source.recv(65536)
                if not data:
                    break
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError:
            pass
        self.waiting.discard(me)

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
    node.way = Way(host, [node.port(which) for which in ("clients", "gossip", "forward")])
    node.clients = "127.0.0.1:%d" % node.port("clients")
    return node
