"""silent_connections.py - one address cannot take all places of connections that await a login."""

import contextlib
import resource
import socket
import subprocess
import time

from _mesh import LIMIT_S, check, in_own_network, run_tests, wait_until
from _mqtt import connect, settings, start

DESCRIPTORS = 400  # half of them may wait
NAT = "192.0.2.1"
ZMTP_HANDSHAKE = ((b"\xff" + bytes(8) + b"\x7f\3\0NULL").ljust(64, b"\0")
                  + b"\4\x1c\5READY\x0bSocket-Type\0\0\0\6DEALER")


def open_from(source, address):
    return socket.create_connection(address, LIMIT_S, (source, 0))


def start_small(mesh, *pairs):
    node = start(mesh, "a", *settings("web.threads=1", *pairs), preexec_fn=lambda:
                 resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS)))
    mesh.wait_ready(node)
    return node


def crowd(node, open_one, source):
    """Opens more silent connections than may wait, and returns them once some are evicted."""
    silent = [open_one() for _ in range(DESCRIPTORS // 2 + 50)]
    node.wait_log(f"connections-evicted .*address={source} .*has the most")
    return silent


def the_address_with_the_most_loses_first(mesh):
    def open_for(source):
        sock = open_from("127.0.0.1", a.mqtt)
        sock.sendall(f"PROXY TCP4 {source} 127.0.0.1 1000 1883\r\n".encode())
        return sock

    a = start_small(mesh, "mqtt.proxies=127.0.0.1")
    slow = open_from("127.0.0.2", a.mqtt)
    silent = crowd(a, lambda: open_for("127.0.0.3"), "127.0.0.3")
    connect(a, "slow", sock=slow)
    connect(a, "behind the same NAT", sock=open_for("127.0.0.3"))
    check(silent[0].recv(1) == b"", "its oldest connection is closed")


def a_crowd_on_the_web_port_spares_others(mesh):
    a = start_small(mesh)
    web = "127.0.0.1", int(a.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    slow = open_from("127.0.0.2", a.mqtt)
    silent = crowd(a, lambda: open_from("127.0.0.3", web), "127.0.0.3")
    connect(a, "slow", sock=slow)
    check(silent[0].recv(1) == b"", "its oldest connection is closed")


def zeromq_port(node, name):
    return "127.0.0.1", int(node.wait_log(rf" listening .*{name}=\S+:(\d+)").group(1))


def shake_hands(source, address):
    """Returns a ZeroMQ connection that has completed its handshake, unless the node closed it."""
    sock = open_from(source, address)
    with contextlib.suppress(ConnectionError), sock.makefile("rb") as reader:
        sock.sendall(ZMTP_HANDSHAKE)
        reader.read(65)
    return sock


def a_crowd_on_the_zeromq_ports_spares_others(mesh):
    a = start_small(mesh)
    ports = [zeromq_port(a, name) for name in ("clients", "gossip", "forward")]
    silent = [shake_hands("127.0.0.3", ports[i % 3]) for i in range(DESCRIPTORS)]
    connect(a, "device")
    a.wait_log("connections-evicted .*address=127.0.0.3 .*ZeroMQ")
    check(mesh.counters(a)["connections_refused_address"] > 0, f"some of {len(silent)} are closed")


def a_broken_device_does_not_ban_its_nat(mesh):
    if not in_own_network(a_broken_device_does_not_ban_its_nat, NAT):
        return
    a = start_small(mesh)
    port = zeromq_port(a, "clients")
    for _ in range(400):
        shake_hands(NAT, port).close()
    wait_until(lambda: mesh.counters(a)["connections_closed"] >= 400, "the node has noticed")
    silent = [shake_hands(NAT, port) for _ in range(100)]
    a.wait_log(f"connections-evicted .*address={NAT} ")
    check(mesh.counters(a)["connections_refused_address"] > 0, f"{len(silent)} are too many now")
    time.sleep(1)  # Only connections that have been silent for a second give up their places.
    # From here on, every local connection to the node comes from that address.
    subprocess.run(["ip", "route", "replace", "local", "127.0.0.1", "dev", "lo", "src", NAT,
                    "table", "local"], check=True)
    check(NAT in str(mesh.ctl(a, "session", "ls", "-o", "json")), "its neighbor logs in")


run_tests([the_address_with_the_most_loses_first, a_crowd_on_the_web_port_spares_others,
           a_crowd_on_the_zeromq_ports_spares_others, a_broken_device_does_not_ban_its_nat])
