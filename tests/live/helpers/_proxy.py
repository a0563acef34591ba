"""_proxy.py - a TCP proxy that breaks connections, at any byte and in several ways; a load
balancer; and the links of a mesh, each of which can be cut by itself. Seeded: the same seed cuts
after the same numbers of bytes."""

import itertools
import random
import select
import socket
import struct
import threading
import time

from _mesh import check

ABRUPT = struct.pack("ii", 1, 0)  # SO_LINGER: RST instead of FIN


def peer_host(sock):
    try:
        return sock.getpeername()[0]
    except OSError:  # it has just ended
        return None


class Proxy:
    """Listens on a free loopback port and passes on to `target` ("host:port").

    bytes_range: each connection lives for so many bytes, both ways together, drawn anew for each;
    None: until cut_all. How it then ends is drawn too: FIN or RST towards both sides, or only
    towards the client while the node goes on believing in it (half open), until close().
    listen: where to listen, if not at a free port.
    stalled, refused: hosts that are cut off as long as they are in the set. What a stalled one
    sends waits, and arrives later; a refused one's connections are closed as soon as they come."""

    def __init__(self, target, bytes_range=None, seed=1, listen=("127.0.0.1", 0)):
        host, port = target.rsplit(":", 1)
        self.target = (host, int(port))
        self.bytes_range = bytes_range
        self.dice = random.Random(seed)
        self.lock = threading.Lock()
        self.live = []       # pairs of sockets
        self.half_open = []  # sockets to the node that are kept though their client is gone
        self.cuts = self.halves = 0
        self.is_over = False
        self.stalled, self.refused = set(), set()
        self.listener = socket.create_server(listen, backlog=1024)
        self.address = "%s:%d" % self.listener.getsockname()
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def accept(self):
        while not self.is_over:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def wait_passable(self, host):
        """Until nothing stalls the host; false: it is refused, or all is over."""
        while host in self.stalled and not self.is_over:
            time.sleep(0.02)
        return host not in self.refused and not self.is_over

    def serve(self, client):
        if not self.wait_passable(client.getpeername()[0]):
            client.close()
            return
        try:
            node = socket.create_connection(self.target, timeout=10)
        except OSError:
            client.close()
            return
        with self.lock:
            left = self.dice.randint(*self.bytes_range) if self.bytes_range else None
            pair = (client, node)
            self.live.append(pair)
        for sock in pair:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.settimeout(10)
        try:
            self.pass_on(client, node, left)
        except OSError:
            pass
        with self.lock:
            if pair in self.live:
                self.live.remove(pair)
        self.end(client, node)

    def pass_on(self, client, node, left):
        """Until one side ends, or the bytes are used up: the last piece is cut in the middle."""
        other = {client: node, node: client}
        host = client.getpeername()[0]
        while True:
            ready, _, _ = select.select([client, node], [], [], 1)
            if not self.wait_passable(host):
                return
            for sock in ready:
                data = sock.recv(65536)
                if not data:
                    return
                if left is not None and len(data) >= left:
                    other[sock].sendall(data[:left])
                    with self.lock:
                        self.cuts += 1
                    return
                if left is not None:
                    left -= len(data)
                other[sock].sendall(data)

    def end(self, client, node):
        with self.lock:
            way = self.dice.randrange(3)
            if way == 2 and self.bytes_range and not self.is_over:
                self.half_open.append(node)
                self.halves += 1
        for sock in (client, node):
            if sock in self.half_open:
                continue
            try:
                if way == 1:
                    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, ABRUPT)
                sock.close()
            except OSError:
                pass

    def cut_all(self, host=None, share=1):
        """Ends all connections that are there now, or those of one host; returns how many. share:
        of them, drawn at random."""
        with self.lock:
            pairs = [pair for pair in self.live if host in (None, peer_host(pair[0])) and
                     self.dice.random() < share]
            self.live = [pair for pair in self.live if pair not in pairs]
            self.cuts += len(pairs)
        for pair in pairs:
            for sock in pair:
                try:
                    sock.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass
        return len(pairs)

    def close(self):
        self.is_over = True
        self.listener.close()
        self.cut_all()
        for sock in self.half_open:
            sock.close()
        check(self.bytes_range is None or self.cuts > 0, "the proxy did break something")


class Balancer(Proxy):
    """A load balancer: each connection goes to the next of its nodes, or to any of them."""

    def __init__(self, *nodes, is_random=False):
        self.is_random = is_random
        self.use(*nodes)
        super().__init__(nodes[0].clients)
        self.clients = self.address  # as a node has it

    def use(self, *nodes):
        addresses = [("127.0.0.1", node.port("clients")) for node in nodes]
        self.targets = iter(lambda: self.dice.choice(addresses), None) if self.is_random else \
            itertools.cycle(addresses)

    @property
    def target(self):
        return next(self.targets)

    @target.setter
    def target(self, _):
        pass


class Links:
    """Nodes whose links to each other go through proxies. Node number n listens at 127.0.1.n, tells
    the others that it is 127.0.2.n, and dials from where it listens: so a proxy knows whose
    connection it has, and the link between any two can be cut."""

    def __init__(self, mesh):
        self.mesh = mesh
        self.ports, self.proxies = {}, {}  # by a node's number

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for proxy in [proxy for pair in self.proxies.values() for proxy in pair]:
            proxy.close()

    def open(self, number):
        """Proxies for gossip and forwarding, at the same ports as the node's own."""
        dice = random.Random()
        while number not in self.proxies:
            port = dice.randrange(20001, 32000, 3)  # so that two meshes share all three or none
            pair = []
            try:
                for at in (port + 1, port + 2):
                    pair.append(Proxy(f"127.0.1.{number}:{at}", listen=(f"127.0.2.{number}", at)))
            except OSError:  # taken
                for proxy in pair:
                    proxy.close()
                continue
            self.ports[number], self.proxies[number] = port, pair

    def spawn(self, number, name, *words, seeds=()):
        """A node; again under the number of one that has ended, at the same ports."""
        self.open(number)
        node = self.mesh.spawn(name, "--host", f"127.0.1.{number}", "--advertise",
                               f"127.0.2.{number}", *words, seeds=seeds, port=self.ports[number])
        node.number = number
        return node

    def wait_listening(self, node):
        """Its clients need no proxy."""
        node.wait_listening()
        node.clients = f"127.0.1.{node.number}:{self.ports[node.number]}"

    def start(self, number, name, *words, seeds=()):
        node = self.spawn(number, name, *words, seeds=seeds)
        self.wait_listening(node)
        return node

    def cut(self, a, b, is_stall):
        """Nothing passes between the two. is_stall: their connections stand, and what they send
        arrives after the cut; else all are closed, and new ones too."""
        for one, other in ((a, b), (b, a)):
            for proxy in self.proxies[one.number]:
                host = f"127.0.1.{other.number}"
                (proxy.stalled if is_stall else proxy.refused).add(host)
                if not is_stall:
                    proxy.cut_all(host)

    def heal(self, a, b):
        for one, other in ((a, b), (b, a)):
            for proxy in self.proxies[one.number]:
                proxy.stalled.discard(f"127.0.1.{other.number}")
                proxy.refused.discard(f"127.0.1.{other.number}")
