"""haproxy with /readyz as its check: clients get to nodes that are ready, and to no others."""

import signal
import socket

from _balancers import HAPROXY, free_port, need, run_haproxy
from _mesh import check, run_tests, wait_until
from _web import ask, metrics, need_port, start

CONFIGURATION = """
defaults
    mode tcp
    timeout connect 2s
    timeout client 2m
    timeout server 2m
listen weft
    bind 127.0.0.1:{port}
    option httpchk GET /readyz
    option redispatch
    default-server check inter 100ms fall 1 rise 1
{servers}
"""


def balance(mesh, nodes, away):
    """Starts haproxy in front of the nodes; returns its address. It takes all for ready until it
    has checked them, so this waits until it knows which ones are away."""
    port = free_port()
    servers = "".join(f"    server {node.node_name} {node.clients} check port {node.web}\n"
                      for node in nodes)
    haproxy = run_haproxy(mesh, port, CONFIGURATION.format(port=port, servers=servers))
    for node in away:
        haproxy.wait_log(f"Server weft/{node.node_name} is DOWN")
    return f"127.0.0.1:{port}"


def frames_of_clients(node):
    return metrics(node)['weft_frames_total{channel="client",direction="in"}']


def only_ready_nodes_get_clients(mesh):
    with socket.create_server(("127.0.0.1", 0)) as deaf:  # takes connections, and says nothing
        a = start(mesh, "a")
        expecting = start(mesh, "b", "--expect", "3", "--set", "stop.delay=1m", seeds=[a])
        joining = start(mesh, "c", "--seed", f"127.0.0.1:{deaf.getsockname()[1]}")
        wait_until(lambda: ask(expecting, "/readyz") == (503, "expecting 2 of 3\n"), "b waits")
        through = balance(mesh, (a, expecting, joining), away=(expecting, joining))
        for _ in range(10):
            mesh.ctl(through, "node", "ls")
            frames = frames_of_clients(joining)
            is_joining = ask(joining, "/readyz") == (503, "joining\n")  # until it gives up the seed
            check(frames == 0 or not is_joining, "no client gets to a node that joins")
        check(frames_of_clients(expecting) == 0, "nor to one that waits for others")
    d = start(mesh, "d", seeds=[a])
    wait_until(lambda: ask(expecting, "/readyz")[0] == 200, "now they are three")

    def has_clients():
        mesh.ctl(through, "node", "ls")
        return frames_of_clients(expecting) > 0
    wait_until(has_clients, "the node that became ready gets clients")
    expecting.signal(signal.SIGTERM)
    wait_until(lambda: ask(expecting, "/readyz") == (503, "stopping\n"), "it says that it stops")

    def has_none():
        before = frames_of_clients(expecting)
        for _ in range(6):
            mesh.ctl(through, "node", "ls")
        return frames_of_clients(expecting) == before
    wait_until(has_none, "then it gets no client, though it still serves those that it has")
    expecting.signal(signal.SIGTERM)  # the second one: at once
    check(expecting.wait_exit() == 0 and d.process.poll() is None, "b has stopped, d runs")


need_port()
need(HAPROXY)
run_tests([only_ready_nodes_get_clients])
