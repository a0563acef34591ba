"""silent_connections.py - one address cannot take all places of connections that await a login."""

import resource
import socket

from _mesh import LIMIT_S, check, run_tests
from _mqtt import connect, settings, start

DESCRIPTORS = 400  # half of them may wait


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


run_tests([the_address_with_the_most_loses_first, a_crowd_on_the_web_port_spares_others])
