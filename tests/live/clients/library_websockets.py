"""libweft and weftctl on nodes' web ports, plain and with TLS: a session is the same as over
ZeroMQ. It outlives its node, moves while that drains, and renews its login."""

import json
import os
import pathlib
import re
import signal
import threading
import time
from types import SimpleNamespace

import jwt

from _mesh import BIN, Mesh, check, run_tests, wait_until
from _proxy import Proxy
from _tls import ECDSA, Pair, openssl
from _web import metrics, need_port, start


def trio(mesh, *words):
    """Three nodes, and all their addresses by ws://."""
    nodes = mesh.trio("--web", "--set", "web.port=0", *words)
    for node in nodes:
        node.web = int(node.wait_log(r" listening .* web=\S+:(\d+)").group(1))
    return nodes, ",".join(f"ws://127.0.0.1:{node.web}" for node in nodes)


def home_of(mesh, node, found):
    """Which node has the session with this id, as `node` knows; None: it is gone."""
    listed = mesh.json(node, "session", "ls", "-f", "$Transport is 'websocket'")["sessions"]
    return next((session["node"] for session in listed if session["id"] == found), None)


def a_session_outlives_its_node(mesh):
    (a, b, c), servers = trio(mesh)
    reply = mesh.ctl_stream(SimpleNamespace(clients=servers), "reply", "hello", "hi")
    check(home_of(mesh, b, reply.session) == "a", "the first server is tried first")
    wait_until(lambda: mesh.counters(a)["copies_due"] == 0, "another node has its copy")
    a.kill()
    reply.wait_log(r"weftctl: CLUSTER_ROUTING: the connection to a at ws://\S+ was lost")
    out, _ = mesh.ctl(f"ws://127.0.0.1:{c.web}", "req", "--wait", "30s", "hello")
    check(out == "hi\n", f"it serves at another node: {out}")
    check(home_of(mesh, b, reply.session) in ("b", "c"), "in the same session")


def it_moves_while_its_node_drains(mesh):
    (a, b, _), servers = trio(mesh, "--set", "drain.limit=30s")
    reply = mesh.ctl_stream(SimpleNamespace(clients=servers), "reply", "hello", "hi")
    a.signal(signal.SIGTERM)
    wait_until(lambda: home_of(mesh, b, reply.session) in ("b", "c"), "it moves")
    check(mesh.ctl(b, "req", "hello")[0] == "hi\n", "it serves there")
    check(a.wait_exit() == 0 and "lost" not in reply.log(), "nobody notices")


def one_list_has_both_kinds_of_addresses(mesh):
    node = start(mesh, "a")
    mesh.wait_ready(node)
    web = f"ws://localhost:{node.web}"
    for servers in (f"127.0.0.1:1,{web}", f"ws://127.0.0.1:1/,{node.clients}"):
        mesh.ctl(servers, "node", "ls")


def a_refusal_says_why(mesh):
    node = start(mesh, "a", "--set", "web.clients=false")
    mesh.wait_ready(node)
    port, clients = node.web, node.clients.rsplit(":", 1)[1]
    for server, why in (
            (f"ws://127.0.0.1:{port}", "answered with HTTP 403: this node does not accept "
             "clients on this port; see web.clients"),
            (f"ws://127.0.0.1:{port}/nowhere", "answered with HTTP 404: available paths are "),
            (f"ws://127.0.0.1:{clients}", "does not speak HTTP: is it a node's web port?"),
            (f"wss://127.0.0.1:{port}",
             "does not speak TLS: should the URL be ws:// instead of wss://?"),
            ("ws://127.0.0.1:1", "nothing answers at ws://127.0.0.1:1/weft")):
        _, problem = mesh.ctl(server, "node", "ls", code=1)
        check(why in problem, f"{server}: {problem}")


def a_certificate_proves_the_node(mesh):
    pair = Pair(mesh, "live", ECDSA)
    node = start(mesh, "a", *pair.words())
    mesh.wait_ready(node)
    url = f"wss://localhost:{node.web}"
    mesh.ctl(url, "--ca", pair.certificate, "node", "ls")
    load = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), "req", "-s", url, "-c", "4", "-n",
                                  "40", "-z", "900000", "--check"],
                    env=dict(os.environ, SSL_CERT_FILE=pair.certificate))
    check(load.wait_exit() == 0, f"large values are whole: {load.out()}{load.log()}")
    token = os.path.join(mesh.folder, "token")
    with open(token, "w") as file:
        file.write("secret\n")
    mesh.run("device", [os.path.join(BIN, "example-device"), url, token, "devices/7/load"],
             env=dict(os.environ, SSL_CERT_FILE=pair.certificate))
    wait_until(lambda: "devices/7/load" in mesh.ctl(node, "topic", "ls", code=None)[0],
               "the device publishes")
    _, problem = mesh.ctl(url, "node", "ls", code=1)
    check("has a certificate from an unknown CA" in problem, problem)
    _, problem = mesh.ctl(url, "--ca", "/dev/null", "node", "ls", code=2)
    check("--ca: /dev/null contains no readable certificates" in problem, problem)


def encrypted_connections_break_at_any_byte_and_nothing_is_lost(mesh):
    pair = Pair(mesh, "live", ECDSA)
    node = start(mesh, "a", *pair.words())
    mesh.wait_ready(node)
    with Proxy(f"127.0.0.1:{node.web}", (4000, 60000), seed=1) as proxy:
        url = f"wss://localhost:{proxy.address.rsplit(':', 1)[1]}"
        load = mesh.run("weftbench", [os.path.join(BIN, "weftbench"), "req", "-s", url, "-c", "4",
                                      "-P", "4", "-n", "3000", "--reconnect", "--check",
                                      "--timeout", "60s", "--json", "-"],
                        env=dict(os.environ, SSL_CERT_FILE=pair.certificate))
        check(load.wait_exit(120) == 0, f"no request is lost or doubled: {load.out()}")
        report = json.loads(load.out())
        check(report["outcomes"] == {"OK": report["sent"]}, f"all OK: {report['outcomes']}")
        check(proxy.cuts >= 10, f"the proxy did break connections: {proxy.cuts}")


def a_certificate_for_another_name_is_refused(mesh):
    pair = Pair(mesh, "live", ECDSA)
    openssl("req", "-x509", "-newkey", *ECDSA, "-nodes", "-subj", "/CN=localhost", "-addext",
            "subjectAltName=DNS:other.example.org", "-out", pair.certificate, "-keyout", pair.key)
    node = start(mesh, "a", *pair.words())
    mesh.wait_ready(node)
    for host in ("localhost", "127.0.0.1"):
        _, problem = mesh.ctl(f"wss://{host}:{node.web}", "--ca", pair.certificate, "node", "ls",
                              code=1)
        check("has a certificate for another name" in problem, problem)


def openssl_is_found_under_the_name_of_either_version(mesh: Mesh) -> None:
    """The node's OpenSSL stands in for each version, and an empty file hides the other."""
    pair = Pair(mesh, "live", ECDSA)
    node = start(mesh, "a", *pair.words())
    mesh.wait_ready(node)
    library = re.findall(r"/\S+/libssl\.so\S*", pathlib.Path(f"/proc/{node.pid}/maps").read_text())
    for present, absent in ("34", "43"):
        folder = pathlib.Path(mesh.folder, present)
        folder.mkdir()
        (folder / f"libssl.so.{present}").symlink_to(library[0])
        (folder / f"libssl.so.{absent}").touch()
        ctl = mesh.run("weftctl", [f"{BIN}/weftctl", "-s", f"wss://localhost:{node.web}", "--ca",
                                   pair.certificate, "node", "ls"],
                       env=dict(os.environ, LD_LIBRARY_PATH=str(folder)))
        check(ctl.wait_exit() == 0, f"libssl.so.{present} is loaded: {ctl.log()}")


def a_session_lasts_as_long_as_there_are_tokens(mesh):
    """A file has one that lasts for 6 s, and is replaced each second."""
    pair = Pair(mesh, "live", ECDSA)
    keys, rules, path = (os.path.join(mesh.folder, name) for name in ("keys", "rules", "token"))
    secret = "a secret of at least thirty-two bytes"
    with open(os.open(keys, os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write(secret + "\n")
    with open(rules, "w") as file:
        json.dump({"auth": {"chain": ["jwt"], "grace": "6s"}, "permissions": {"device": ["*"]},
                   "jwt": {"keys": keys, "audience": "live", "default_roles": "device"}}, file)
    node = start(mesh, "a", "-c", rules, *pair.words())
    mesh.wait_ready(node)
    is_over = threading.Event()

    def write():
        with open(path + ".new", "w") as file:
            said = {"sub": "oven-7", "aud": "live", "exp": time.time() + 6}
            file.write(jwt.encode(said, secret, "HS256") + "\n")
        os.rename(path + ".new", path)

    def go_on():
        while not is_over.wait(1):
            write()

    write()
    writer = threading.Thread(target=go_on)
    writer.start()
    try:
        device = mesh.ctl_stream(SimpleNamespace(clients=f"wss://localhost:{node.web}"), "--ca",
                                 pair.certificate, "--password-file", path, "reply", "on", "yes")
        wait_until(lambda: metrics(node)["weft_renewals_asked_total"] >= 2, "it is asked for more")
        check("lost" not in device.log(), f"and goes on: {device.log()}")
    finally:
        is_over.set()
        writer.join()
    check(device.wait_exit() == 1 and "ACCESS_DENIED" in device.log(), f"the end: {device.log()}")


if __name__ == "__main__":
    need_port()
    run_tests([a_session_outlives_its_node, it_moves_while_its_node_drains,
               one_list_has_both_kinds_of_addresses, a_refusal_says_why,
               a_certificate_proves_the_node, a_certificate_for_another_name_is_refused,
               encrypted_connections_break_at_any_byte_and_nothing_is_lost,
               openssl_is_found_under_the_name_of_either_version,
               a_session_lasts_as_long_as_there_are_tokens])
