"""_subscribers.py - subscribers on every transport that read only when the test asks, through
small socket buffers, and a node that serves them all."""

import http.client
import json
import os
import re
import resource
import socket

import zmq

import _mqtt
from _emit import DELIVER
from _mesh import LIMIT_S, check
from _tls import ECDSA, NAME, Pair
from _websocket import HELLO, WebSocket, frame, messages, wait_message, wire

MIB = 1 << 20
RECEIVE_BYTES = 65536

_, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
zmq.Context.instance().set(zmq.MAX_SOCKETS, 4096)


def start(mesh, *settings, words=(), name="a", seeds=()):
    """Starts a node whose web port has no TLS, and whose MQTT ports have both."""
    pair = Pair(mesh, name, ECDSA)
    node = _mqtt.start(mesh, name, *words, *_mqtt.settings(
        "mqtt.tls_port=0", f"mqtt.certificate={pair.certificate}",
        f"mqtt.certificate_key={pair.key}", "web.api=true", *settings), seeds=seeds)
    node.pair = pair
    node.mqtts = int(node.wait_log(r" listening .* mqtts=\S+:(\d+)").group(1))
    mesh.wait_ready(node)
    return node


def peak_bytes(node):
    with open(f"/proc/{node.pid}/status") as file:
        return int(re.search(r"VmHWM:\s*(\d+)", file.read()).group(1)) * 1024


def payload(size):
    """Returns text that no other message shares a part with."""
    return os.urandom(size // 2).hex().encode()


def connect(port):
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BYTES)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.settimeout(LIMIT_S)
    sock.connect(("127.0.0.1", port))
    return sock


class Mqtt:
    version, options = _mqtt.V3, {}

    def __init__(self, node, *paths):
        self.client = _mqtt.connect(node, version=self.version, sock=self.open(node),
                                    **self.options)
        for path in paths:
            self.client.subscribe(path, 0)
        self.close = self.client.close

    def open(self, node):
        return connect(node.mqtt[1])

    def read(self):
        return self.client.message().payload


class MqttTls(Mqtt):
    def open(self, node):
        return node.pair.context.wrap_socket(connect(node.mqtts), server_hostname=NAME)


class MqttWebSocket(Mqtt):
    """Topic aliases give its packets a header of their own."""
    version, options = _mqtt.V5, {"alias_max": 4}

    def open(self, node):
        return _mqtt.WebSocketStream(WebSocket(node, "/mqtt", "mqtt", room=RECEIVE_BYTES))


class Native:
    """Grants unlimited credit, so that only its socket slows the node down."""

    def begin(self, paths):
        self.send(frame(wire.HELLO, HELLO, correlation=1))
        wait_message(self.receive, wire.WELCOME)
        self.send(frame(wire.GRANT, {1: 0, 2: 1 << 20, 3: 1 << 31}))
        for path in paths:
            self.send(frame(wire.SUBSCRIBE, {1: path, 6: 1}, correlation=2))
            wait_message(self.receive, wire.DONE)
        self.bodies = []

    def read(self):
        while not self.bodies:
            data = self.receive()
            check(data, "the connection stays open")
            self.bodies += [body for kind, _, body in messages(data) if kind == DELIVER]
        return self.bodies.pop(0)


class NativeWebSocket(Native):
    def __init__(self, node, *paths):
        sock = WebSocket(node, room=RECEIVE_BYTES)
        self.send, self.receive, self.close = sock.send, lambda: sock.receive()[1], sock.close
        self.begin(paths)


class ZeroMq(Native):
    def __init__(self, node, *paths, curve=None):
        """curve: the client's public and secret key, and the node's public key."""
        sock = zmq.Context.instance().socket(zmq.DEALER)
        sock.rcvbuf, sock.rcvhwm, sock.linger, sock.reconnect_ivl = RECEIVE_BYTES, 1, 0, -1
        if curve is not None:
            sock.curve_publickey, sock.curve_secretkey, sock.curve_serverkey = curve
        sock.connect("tcp://" + node.clients)
        self.send, self.close = sock.send, sock.close
        self.receive = lambda: sock.recv() if sock.poll(LIMIT_S * 1000) else b""
        self.begin(paths)


def get(node, target):
    connection = http.client.HTTPConnection("127.0.0.1", node.web)
    connection.sock = connect(node.web)
    connection.request("GET", target)
    return connection


class Events:
    def __init__(self, node, *paths):
        selectors = "".join(f"&selector={path}" for path in paths)
        self.response = get(node, "/api/events?emitted=true" + selectors).getresponse()
        self.close = self.response.close
        check(self.response.status == 200, f"the stream opens: {self.response.status}")

    def read(self):
        while (line := self.response.readline()) != b"event: emitted\n":
            check(line, "the stream stays open")
        return json.loads(self.response.readline()[len("data: "):])["value"].encode()


class Response:
    """Requests a topic's value, and leaves the response in the socket."""

    def __init__(self, node, path):
        self.connection = get(node, f"/api/fetch?selector={path}")
        self.close = self.connection.close
        self.connection.sock.recv(1, socket.MSG_PEEK)

    def read(self):
        return json.load(self.connection.getresponse())["topics"][0]["value"].encode()


KINDS = [Mqtt, MqttTls, MqttWebSocket, NativeWebSocket, Events, ZeroMq]
