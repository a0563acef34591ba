"""Browsers that come through a proxy with a certificate, set up as the operator's manual says."""

import os
import signal
import socket
import ssl
import subprocess

from _balancers import HAPROXY, NGINX, free_port, manual, need, run_haproxy, run_nginx
from _mesh import check, run_tests, wait_until
from _web import ask, metrics, need_port, start
from _websocket import HELLO, WebSocket, frame, wait_message, wire

NAME = "live.example.org"
CLIENT_FRAMES = 'weft_frames_total{channel="client",direction="in"}'
VISITOR = "127.0.0.2"  # a client's address that is not the proxy's
TOKEN = "0123456789abcdef"
SCRAPER = {"Authorization": f"Bearer {TOKEN}"}
NODES = "10.0.0.11:8310", "10.0.0.12:8310"  # the manual's


def make_tokens(mesh):
    path = os.path.join(mesh.folder, "tokens")
    with open(path, "w") as file:
        file.write(TOKEN + "\n")
    return path


def make_certificate(mesh):
    """(certificate, key)"""
    paths = [os.path.join(mesh.folder, "live." + ending) for ending in ("crt", "key")]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2",
                    "-subj", f"/CN={NAME}", "-addext", f"subjectAltName=DNS:{NAME}",
                    "-out", paths[0], "-keyout", paths[1]], check=True, capture_output=True)
    return paths


class Site:
    """A browser's view of the proxy."""

    def __init__(self, port, certificate):
        self.port = port
        self.context = ssl.create_default_context(cafile=certificate)

    def connect(self, path="/weft", origin=f"https://{NAME}"):
        sock = socket.create_connection(("127.0.0.1", self.port), timeout=30,
                                        source_address=(VISITOR, 0))
        safe = self.context.wrap_socket(sock, server_hostname=NAME)
        return WebSocket(None, path, sock=safe, Host=NAME, Origin=origin)


def serve_browsers(mesh, start_proxy):
    """start_proxy: takes nodes, certificate and key; returns the port."""
    believed = ["--set", f"web.names={NAME}", "--set", "web.proxies=127.0.0.1",
                "--set", 'permissions={"*": ["*"]}', "--set", f"web.token_file={make_tokens(mesh)}"]
    a = start(mesh, "a", "--set", "stop.delay=1m", *believed)
    b = start(mesh, "b", *believed, seeds=[a])
    mesh.wait_agreed(a, b)
    certificate, key = make_certificate(mesh)
    site = Site(start_proxy((a, b), certificate, key), certificate)
    socks = []
    wait_until(lambda: site.connect().status == 101, "the proxy knows the nodes")
    for _ in range(4):
        socks.append(site.connect())
        check(socks[-1].status == 101, "a page of that site connects")
        socks[-1].send(frame(wire.HELLO, HELLO, correlation=1))
        wait_message(lambda: socks[-1].receive()[1], wire.WELCOME)
    rows = mesh.json(a, "session", "ls", "--filter", "$Transport is 'websocket'")["sessions"]
    check({row["properties"]["$ClientIP"] for row in rows} == {VISITOR}, f"from there: {rows}")
    check({row["node"] for row in rows} == {"a", "b"}, f"at all nodes: {rows}")
    for origin in ("https://evil.example", f"http://{NAME}"):  # anybody can change the second one
        check(site.connect(origin=origin).refusal()[0] == 4403, f"a page of {origin} does not")
    check(site.connect(path="/metrics").status in (404, 503), "nothing else is passed on")
    a.signal(signal.SIGTERM)
    wait_until(lambda: ask(a, "/readyz") == (503, "stopping\n"), "a is about to stop")
    frames = metrics(a, SCRAPER)[CLIENT_FRAMES]
    for _ in range(8):
        socks.append(site.connect())
        check(socks[-1].status == 101, "new browsers notice nothing")
        socks[-1].send(frame(wire.HELLO, HELLO, correlation=1))
        wait_message(lambda: socks[-1].receive()[1], wire.WELCOME)
    check(metrics(a, SCRAPER)[CLIENT_FRAMES] == frames, "they come to the other node")
    a.signal(signal.SIGTERM)  # at once


def through_haproxy(mesh):
    def start_proxy(nodes, certificate, key):
        port, both = free_port(), os.path.join(mesh.folder, "live.pem")
        with open(both, "w") as file, open(certificate) as first, open(key) as second:
            file.write(first.read() + second.read())
        places = {"bind :443": f"bind 127.0.0.1:{port}", "/etc/haproxy/live.pem": both}
        places.update(zip(NODES, (f"127.0.0.1:{node.web}" for node in nodes)))
        run_haproxy(mesh, port, manual("frontend browsers", places))
        return port
    serve_browsers(mesh, start_proxy)


def through_nginx(mesh):
    def start_proxy(nodes, certificate, key):
        port = free_port()
        places = {"listen 443": f"listen 127.0.0.1:{port}", "/etc/nginx/live.crt": certificate,
                  "/etc/nginx/live.key": key}
        places.update(zip(NODES, (f"127.0.0.1:{node.web}" for node in nodes)))
        run_nginx(mesh, port, manual("upstream weft {", places))
        return port
    serve_browsers(mesh, start_proxy)


need_port()
need(HAPROXY)
need(NGINX)
run_tests([through_haproxy, through_nginx])
