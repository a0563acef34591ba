"""_proxy.py - the tests' TCP proxy. Forwarder copies bytes, and its subclasses add faults: Delay
adds latency, Proxy breaks connections, and Balancer spreads them over nodes. Links puts a Proxy on
each link of a mesh."""

import contextlib
import itertools
import queue
import random
import select
import socket
import struct
import threading
import time

from _mesh import check

ABRUPT = struct.pack("ii", 1, 0)  # SO_LINGER: RST instead of FIN


def start_thread(function, *args):
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def shut_down(sock, how=socket.SHUT_RDWR):
    with contextlib.suppress(OSError):  # it has already ended
        sock.shutdown(how)


class Connection:
    def __init__(self, host, client, node):
        self.host, self.client, self.node = host, client, node  # `host` is the client's
        self.sockets = client, node

    def cut(self):
        for sock in self.sockets:
            shut_down(sock)


class Forwarder:
    """Forwards connections to `target` ("host:port"), or closes them if it is unreachable.

    Most subclasses override to_node() or to_client() with a generator, which takes the chunks that
    arrive and yields those to send. Each direction has a thread, so a generator may block, which
    causes backpressure. The constructor starts accepting, so a subclass calls it last."""

    CHUNK_BYTES = 65536
    SHUTDOWN = socket.SHUT_RDWR  # of one side when the other ends; SHUT_WR is a half-close

    def __init__(self, target=None, listen=("127.0.0.1", 0)):
        if target:
            host, port = target.rsplit(":", 1)
            self.target = host, int(port)
        self.lock, self.connections = threading.Lock(), []
        self.listener = socket.create_server(listen, backlog=1024)
        self.address = "%s:%d" % self.listener.getsockname()
        self.clients = self.address  # so that it can stand in for a node
        start_thread(self.accept)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def accept(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                client, (host, _) = self.listener.accept()
                start_thread(self.serve, client, host)

    def serve(self, client, host):
        try:
            node = socket.create_connection(self.route(host), timeout=10)
        except OSError:
            return client.close()
        node.settimeout(None)
        connection = Connection(host, client, node)
        for sock in connection.sockets:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with self.lock:
            self.prepare(connection)
            self.connections.append(connection)
        replies = start_thread(self.pump, self.to_client(self.receive(connection, node)), client)
        self.pump(self.to_node(self.receive(connection, client)), node)
        replies.join()
        with self.lock:
            if connection in self.connections:
                self.connections.remove(connection)
            self.finish(connection)

    def pump(self, chunks, sink):
        try:
            for chunk in chunks:
                sink.sendall(chunk)
        except OSError:
            if self.SHUTDOWN == socket.SHUT_WR:
                return  # a reset must not look like an orderly half-close
        shut_down(sink, self.SHUTDOWN)

    def route(self, host):
        """Returns the target for a new connection from `host`, or raises OSError to close it."""
        return self.target

    def prepare(self, connection):
        """Sets up a subclass's state for a new connection."""

    def receive(self, connection, source):
        """Yields the chunks of either direction."""
        while chunk := source.recv(self.CHUNK_BYTES):
            yield chunk

    def to_node(self, chunks):
        return chunks

    def to_client(self, chunks):
        return chunks

    def finish(self, connection):
        for sock in connection.sockets:
            sock.close()

    def cut(self, where=lambda connection: True):
        """Ends the current connections that match, and returns their number."""
        with self.lock:
            chosen = list(filter(where, self.connections))
            for connection in chosen:
                self.connections.remove(connection)
                connection.cut()
        return len(chosen)

    def stop_listening(self):
        shut_down(self.listener)

    def close(self):
        self.stop_listening()
        self.cut()


class Delay(Forwarder):
    """Delays the data and the end of both directions. It buffers without limit."""

    def __init__(self, target, delay_s, listen):
        self.delay_s = delay_s
        super().__init__(target, listen)

    def receive(self, connection, source):
        pending = queue.SimpleQueue()

        def read_ahead(chunks):
            with contextlib.suppress(OSError):
                for chunk in chunks:
                    pending.put((time.monotonic(), chunk))
            pending.put((time.monotonic(), b""))

        start_thread(read_ahead, super().receive(connection, source))
        while True:
            arrived, chunk = pending.get()
            time.sleep(max(0, arrived + self.delay_s - time.monotonic()))
            if not chunk:
                return
            yield chunk


class Proxy(Forwarder):
    """Breaks connections. Each ends with FIN or RST, at random. The same seed draws the same ends
    and the same numbers of bytes.

    bytes_range: each connection is cut after a number of bytes in this range, counting both
    directions. It may then also stay half open at the node, until close().
    stalled, refused: sets of hosts that are cut off. The data of a stalled host arrives once it is
    removed from the set. The connections of a refused host are closed."""

    SHUTDOWN = socket.SHUT_RD  # wakes the other direction, and leaves FIN or RST to finish()

    def __init__(self, target=None, bytes_range=None, seed=1, listen=("127.0.0.1", 0)):
        self.bytes_range, self.dice = bytes_range, random.Random(seed)
        self.half_open = []  # sockets to the node that are kept though their client is gone
        self.cuts = self.halves = 0
        self.stalled, self.refused, self.is_over = set(), set(), False
        super().__init__(target, listen)

    def wait_passable(self, host):
        while host in self.stalled and not self.is_over:
            time.sleep(0.02)
        if host in self.refused or self.is_over:
            raise ConnectionRefusedError

    def route(self, host):
        self.wait_passable(host)
        return self.target

    def prepare(self, connection):
        connection.bytes_left = self.dice.randint(*self.bytes_range) if self.bytes_range else None
        for sock in connection.sockets:
            sock.settimeout(10)

    def receive(self, connection, source):
        while connection.bytes_left != 0:
            is_readable = select.select([source], [], [], 1)[0]
            self.wait_passable(connection.host)
            if is_readable:
                if not (chunk := source.recv(self.CHUNK_BYTES)):
                    return
                yield self.truncate(connection, chunk) if self.bytes_range else chunk

    def truncate(self, connection, chunk):
        with self.lock:
            chunk = chunk[:connection.bytes_left]
            connection.bytes_left -= len(chunk)
            if chunk and connection.bytes_left == 0:
                self.cuts += 1
        return chunk

    def finish(self, connection):
        ending = self.dice.choice(("close", "reset", "half open"))
        if ending == "half open" and self.bytes_range and not self.is_over:
            self.half_open.append(connection.node)
            self.halves += 1
            return connection.client.close()
        if ending == "reset":
            for sock in connection.sockets:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, ABRUPT)
        super().finish(connection)

    def cut_all(self, host=None, share=1):
        """Cuts a random share of all connections, or of one host's, and returns their number."""
        count = self.cut(lambda each: host in (None, each.host) and self.dice.random() < share)
        with self.lock:
            self.cuts += count
        return count

    def close(self):
        self.is_over = True
        self.stop_listening()
        self.cut_all()
        for sock in self.half_open:
            sock.close()
        check(self.bytes_range is None or self.cuts > 0, "the proxy did break something")


class Balancer(Proxy):
    """A load balancer: each connection goes to the next of its nodes, or to any of them."""

    def __init__(self, *nodes, is_random=False):
        self.is_random = is_random
        self.use(*nodes)
        super().__init__()

    def use(self, *nodes):
        addresses = [("127.0.0.1", node.port("clients")) for node in nodes]
        self.targets = iter(lambda: self.dice.choice(addresses), None) if self.is_random else \
            itertools.cycle(addresses)

    @property
    def target(self):
        return next(self.targets)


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
