"""A node that cannot join its cluster stays unready, names the cause, and joins once it can."""

import contextlib
import os
import select
import signal
import socket
import threading

import _web
from _cuts import Way
from _keys import Keys
from _mesh import check, run_tests, wait_until
from _mqtt import connect

REFUSED = (503, "refused by a seed\n")
EMPTY = (503, "empty, and no serving member is reachable\n")


def expect_state(node, state):
    found = _web.ask(node, "/readyz")
    check(found == state and " info ready" not in node.log(), f"{node.node_name}: {found}")


def wait_unready(node, state):
    node.wait_log(rf' warn unready why="{state[1].strip()}"')
    expect_state(node, state)


def every_kind_of_refusal_keeps_a_node_unready(mesh):
    keys = Keys(mesh, "a")
    a = keys.start("a")
    mesh.wait_ready(a)
    keys.make("unlisted")
    keys.make("former")
    with socket.create_server(("127.0.0.1", 0)) as deaf:  # or a refusal by all would stop a node
        seeds = [a, f"127.0.0.1:{deaf.getsockname()[1]}"]
        keys.make("other", "peers")
        a.signal(signal.SIGHUP)
        a.wait_log(" reloaded ")
        nodes = [_web.start(mesh, name, *words, seeds=seeds) for name, words in (
            ("unlisted", keys.words("unlisted")),
            ("rotated", ("--set", f"curve.cluster_key_file={keys.secret('former')}",
                         "--clients", keys.path("clients"))),
            ("keyless", ()),
            ("other", (*keys.words("other"), "--set", "cluster=other")))]
        for node in nodes:
            wait_unready(node, REFUSED)
            check(f"seed={a.gossip} " in node.log(), node.log())
    os.link(keys.public("unlisted"), keys.path("peers", "unlisted.key"))
    a.signal(signal.SIGHUP)
    mesh.wait_agreed(a, nodes[0])
    a.kill()
    mesh.wait_members(nodes[0], {"a": "dead", "unlisted": "alive"})
    for node in nodes[1:]:
        expect_state(node, REFUSED)


def serve_greetings(server, mechanism):
    """Acts as libzmq does when it is first to see that the mechanisms differ: it hangs up without
    sending the rest of its own greeting. Without a mechanism, acts as a proxy with no backend."""
    while True:
        try:
            connection = server.accept()[0]
        except OSError:
            return
        with connection, contextlib.suppress(OSError):
            if mechanism:
                connection.sendall(b"\xff" + bytes(8) + b"\x7f\x03")
                connection.recv(11, socket.MSG_WAITALL)
                if not select.select([connection], [], [], 0.3)[0]:
                    connection.sendall(b"\x01" + mechanism.ljust(52, b"\0"))
                connection.recv(64)


def a_seed_that_hangs_up_is_a_refusal_only_if_it_requires_keys(mesh):
    nodes = []
    with contextlib.ExitStack() as servers:
        for name, mechanism in (("keyed", b"CURVE"), ("proxied", None)):
            server = servers.enter_context(socket.create_server(("127.0.0.1", 0)))
            threading.Thread(target=serve_greetings, args=(server, mechanism), daemon=True).start()
            nodes.append(_web.start(mesh, name, seeds=[f"127.0.0.1:{server.getsockname()[1]}"]))
        wait_unready(nodes[0], REFUSED)
        check("it requires keys" in nodes[0].log(), nodes[0].log())
        mesh.wait_ready(nodes[1])


def a_seed_that_cannot_connect_back_is_named_at_once(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    b = _web.start(mesh, "b", "--advertise", "127.0.0.2", seeds=[a])  # it listens on 127.0.0.1
    b.wait_log(" warn refused by=")
    wait_until(lambda: _web.ask(b, "/readyz") == REFUSED, "/readyz names the refusal")
    wait_unready(b, REFUSED)


def refused_nodes_form_no_cluster_of_their_own(mesh):
    a = mesh.start("a")
    b = mesh.start("b", seeds=[a])
    mesh.wait_agreed(a, b)
    with socket.create_server(("127.0.0.1", 0)) as deaf:  # or a refusal by all would stop a node
        seeds = [a, b, f"127.0.0.1:{deaf.getsockname()[1]}"]
        c = _web.start(mesh, "c", "--set", "cluster=typo", seeds=seeds)
        c.wait_log(" alone ")
        d = _web.start(mesh, "d", "--set", "cluster=typo", seeds=[*seeds, c])
        d.wait_log(" name=c state=alive")
        for node in (d, c):
            wait_unready(node, REFUSED)


def seeds_of_other_clusters_do_not_outweigh_a_serving_member(mesh):
    others = [mesh.start(f"other{i}", "--set", f"cluster=other{i}") for i in range(3)]
    a = mesh.start("a")
    mesh.wait_ready(a, *others)
    a.signal(signal.SIGSTOP)  # so that the refusals come first
    b = _web.start(mesh, "b", seeds=[*others, a])
    wait_until(lambda: _web.ask(b, "/readyz") == REFUSED, "the other clusters refuse it")
    a.signal(signal.SIGCONT)
    mesh.wait_ready(b)
    # This member begins to serve only after the joiner has synchronized with it.
    c = mesh.start("c", "--set", "cluster=late", "--expect", "2")
    d = mesh.start("d", "--set", "cluster=late", seeds=[*others, c])
    mesh.wait_ready(c, d)


def failed_seeds_are_named_before_the_node_is_ready(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        closed, forward = f"127.0.0.1:{unused.getsockname()[1]}", f"127.0.0.1:{a.port('forward')}"
        lone = mesh.start("lone", seeds=[closed, forward])
        b = mesh.start("b", seeds=[closed, a])
        mesh.wait_ready(lone, b)
    log = lone.log().partition(" info ready")[0]
    for seed, why in (closed, "connection refused"), (forward, "it accepts connections but"):
        check(f' warn seed-failed seed={seed} address={seed} why="{why}' in log, log)
    log = b.log().partition(" info ready")[0]
    check(f" info seed-failed seed={closed} " in log and log.count("seed-failed seed=") == 1, log)


def a_joiner_with_a_closed_forward_port_holds_up_no_other_node(mesh):
    a = mesh.start("a")
    mesh.wait_ready(a)
    b = _web.start(mesh, "b", "--advertise", "127.0.0.3", seeds=[a])
    Way(mesh, "127.0.0.3", [b.port("gossip")])
    b.wait_log(rf" warn refused by=.*127.0.0.3:{b.port('forward')} .* forward port")
    c = mesh.start("c", seeds=[a])
    mesh.wait_ready(c)
    expect_state(b, REFUSED)
    Way(mesh, "127.0.0.3", [b.port("forward")])
    mesh.wait_agreed(a, b, c)
    mesh.wait_ready(b)


def a_frozen_seed_is_no_refusal(mesh):
    keys = Keys(mesh, "a", "b")
    a = keys.start("a")
    mesh.wait_ready(a)
    a.signal(signal.SIGSTOP)
    b = keys.start("b", "--expect", "2", "--set", f"topics.file={mesh.folder}/b",
                   "--set", "topics.wait=11s", seeds=[a])  # two handshakes time out meanwhile
    mesh.wait_ready(b)
    a.signal(signal.SIGCONT)


def a_strict_node_serves_alone_only_with_data(mesh):
    def start(name, *words, **options):
        return _web.start(mesh, name, "--expect", "3", "--set", f"topics.file={mesh.folder}/{name}",
                          "--set", "topics.wait=1s", "--set", "mqtt.on=true",
                          "--set", "mqtt.port=0", *words, **options)

    strict = ("--set", "expect_strict=true")
    a = start("a", *strict)
    b = start("b", *strict, seeds=[a])
    for node in (a, b):
        wait_unready(node, EMPTY)
    c = start("c", *strict, seeds=[a])
    mesh.wait_agreed(a, b, c)
    b.kill()
    c.kill()
    mesh.wait_members(a, {"a": "alive", "b": "dead", "c": "dead"})
    d = start("d", *strict, seeds=[a])
    mesh.wait_ready(d)  # with a serving member, although that is empty too
    d.kill()
    a.mqtt = "127.0.0.1", int(a.wait_log(r" listening .* mqtt=\S+:(\d+)").group(1))
    connect(a, "pump", persistent=True).disconnect()
    a.signal(signal.SIGTERM)
    a.wait_exit()
    a = start("a", *strict)  # its only data is a session
    replacement = start("e", *strict, seeds=[a])
    mesh.wait_ready(a, replacement)
    lenient = start("f")
    wait_until(lambda: _web.ask(lenient, "/readyz")[0] == 200, "the default is unchanged")


_web.need_port()
run_tests([a_strict_node_serves_alone_only_with_data,
           a_seed_that_hangs_up_is_a_refusal_only_if_it_requires_keys,
           a_seed_that_cannot_connect_back_is_named_at_once,
           a_joiner_with_a_closed_forward_port_holds_up_no_other_node,
           refused_nodes_form_no_cluster_of_their_own,
           seeds_of_other_clusters_do_not_outweigh_a_serving_member,
           failed_seeds_are_named_before_the_node_is_ready,
           # These come last, because Keys sets WEFT_KEY.
           every_kind_of_refusal_keeps_a_node_unready, a_frozen_seed_is_no_refusal])
