"""Which node a client goes to, first and after a loss: by a name, a list or a load balancer."""

import itertools
import os
import signal
import sys

from _keys import Keys, ctl
from _mesh import BIN, SOURCE, check, run_tests, wait_until
from _proxy import Balancer

sys.path.insert(0, os.path.join(SOURCE, "examples"))
import client as wire  # noqa: E402


def programs_with_one_list_spread_over_the_nodes(mesh):
    nodes = mesh.trio()
    servers = ",".join(node.clients for node in nodes)
    used = set()
    for number in itertools.count():
        handler = mesh.run("echo", [os.path.join(BIN, "example-echo-handler"), servers,
                                    f"echo/{number}"])
        wait_until(lambda: "serving" in handler.out(), "it serves")
        used.add(handler.out().split(" on node ")[1][0])
        if len(used) == 3:
            return
        check(number < 60, f"all sit on {used}")


def clients_stay_behind_their_load_balancer(mesh):
    a, b, c = mesh.trio()
    with Balancer(a, b, c) as balancer:
        streams = [mesh.run("reply", [os.path.join(BIN, "weftctl"), "-s", balancer.address, "reply",
                                      f"path/{i}", "hi"]) for i in range(6)]
        for stream in streams:
            stream.wait_log(r"weftctl: ready")
        check(len(balancer.connections) == 6, "all came through it")
        balancer.use(a, c)
        b.signal(signal.SIGTERM)
        b.wait_exit()
        for event in ("their node has stopped", "they were cut"):
            wait_until(lambda: len(balancer.connections) == 6,
                       f"all are back behind it after {event}")
            for i in range(6):
                mesh.ctl(a, "req", "--wait", "20s", f"path/{i}")
            check(balancer.cut_all() == 6, f"nobody has left it after {event}")


def a_key_is_found_behind_a_load_balancer(mesh):
    """Each connection reaches another node, and each node has another key."""
    keys = Keys(mesh, "a", "b", "c")
    nodes = keys.trio()
    with Balancer(*nodes) as balancer:
        for _ in range(20):
            ctl(balancer.address, "node", "ls", code=0)


def one_key_for_all_nodes_makes_it_one_try(mesh):
    keys = Keys(mesh, "a", "b", "c")
    keys.make("eu")
    nodes = keys.trio("--set", f"curve.client_key_file={keys.secret('eu')}", server_key="eu")
    before = sum(mesh.counters(node)["connections_failed"] for node in nodes)
    with Balancer(*nodes) as balancer:
        for _ in range(6):
            ctl(balancer.address, "node", "ls", code=0)
    after = sum(mesh.counters(node)["connections_failed"] for node in nodes)
    check(after == before, f"no handshake failed: {after - before}")
    _, _, error = ctl(nodes[0].clients, "node", "ls", server_key=keys.public("a"), code=1)
    check("none of the given server keys" in error, f"the node's own key is for nodes: {error}")


def a_name_is_as_good_as_an_address(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    mesh.ctl(f"localhost:{a.port('clients')}", "node", "ls")


def a_python_client_goes_on_when_its_node_is_lost(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    example = os.path.join(SOURCE, "examples", "client.py")
    server = mesh.run("python-serve", [sys.executable, example, b.clients, "serve", "py"])
    server.wait_log(r"serving py")
    session = server.wait_log(r"session (\S+) on node b").group(1)
    wait_until(lambda: mesh.counters(b)["copies_due"] == 0, "the session has its copy")
    caller = wire.Client(a.clients)
    b.signal(signal.SIGTERM)
    b.wait_exit()
    out, _ = mesh.ctl(a, "req", "--wait", "20s", "py", "Ada")
    check(out == "hello Ada, this is Python\n", f"it serves on the other node: {out!r}")
    row = mesh.json(a, "session", "get", session)
    check(row["node"] == "a" and row["epoch"] == 1, f"in the same session: {row}")
    a.kill()
    again = mesh.start("a", port=a.port("clients"))
    mesh.ctl(again, "req", "--wait", "20s", "py", "Ada")
    answer = caller.request("py", "Bob")  # it has slept all the time
    check(answer == ("OK", "hello Bob, this is Python"), f"and a restarted one: {answer}")
    caller.close()


run_tests([
    programs_with_one_list_spread_over_the_nodes,
    clients_stay_behind_their_load_balancer,
    a_name_is_as_good_as_an_address,
    a_python_client_goes_on_when_its_node_is_lost,
    a_key_is_found_behind_a_load_balancer,
    one_key_for_all_nodes_makes_it_one_try,
])
