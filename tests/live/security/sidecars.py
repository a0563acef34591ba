"""`trust_loopback`: what clients may do that connect from 127.0.0.6, as behind Istio's sidecar."""

import os
import socket
from collections.abc import Iterator

import _mqtt
from _config import hashed, write
from _http import ALLOW, OPEN, Connection, encode
from _mesh import (Mesh, Node, check, in_own_network, read_exactly, run_tests, wait_until,
                   zmtp_handshake)
from _tls import ECDSA, Pair
from _web import ask, need_port
from _websocket import HELLO, WebSocket, frame, messages, wait_message, wire

SIDECAR = "127.0.0.6"
held: list[socket.socket] = []  # so that their sessions count


def both(mesh: Mesh, *words: str) -> Iterator[tuple[Node, bool]]:
    """Yields a node with the default and one with the setting off, and whether each trusts."""
    for setting in [], ["trust_loopback=false"]:
        node = _mqtt.start(mesh, "off" if setting else "default", *words, *_mqtt.settings(*setting))
        wait_until(lambda: ask(node, "/readyz")[0] == 200, "health checks need no trust")
        yield node, not setting


def dial(port: int) -> socket.socket:
    held.append(socket.create_connection(("127.0.0.1", port), 30, (SIDECAR, 0)))
    return held[-1]


def admits_zeromq(node: Node) -> bool:
    sock, hello = dial(node.port("clients")), frame(wire.HELLO, HELLO, correlation=1)
    zmtp_handshake(sock)
    sock.sendall(bytes([0, len(hello)]) + hello)
    is_long = read_exactly(sock, 1)[0] & 2
    length = int.from_bytes(read_exactly(sock, 8 if is_long else 1), "big")
    return any(message[0] == wire.WELCOME for message in messages(read_exactly(sock, length)))


def admits_websocket(node: Node, **headers: str) -> bool:
    sock = WebSocket(None, sock=dial(node.web), Host="127.0.0.1", **headers)
    if sock.status != 101:
        return False
    sock.send(frame(wire.HELLO, HELLO, correlation=1))
    return wait_message(lambda: sock.receive()[1], wire.WELCOME, wire.REFUSED)[0] == wire.WELCOME


def mqtt_code(node: Node, **login: str) -> int | None:
    """Returns the code of CONNACK, or None if the node closes the connection instead."""
    try:
        client = _mqtt.Client(node, sock=dial(node.mqtt[1]))
        client.send(_mqtt.connect_packet(_mqtt.V5, "", **login))
        answer = client.receive()
    except ConnectionError:
        return None
    return None if answer is None else answer.code


def status(node: Node, path: str, *headers: str, tls: Pair | None = None) -> int:
    return Connection(node, SIDECAR, tls=tls).exchange(encode("GET", path, *headers)).status


def clients_are_limited_on_every_port(mesh: Mesh) -> None:
    for node, trusts in both(mesh, "--set", "sessions.per_address=3"):
        for expected in True, trusts:
            got = [admits_zeromq(node), admits_websocket(node), mqtt_code(node) == 0]
            check(got == [expected] * 3, f"trusts={trusts}: {got}")
        mesh.ctl(node, "node", "ls")  # 127.0.0.1 has its own allowance


def failed_logins_are_limited(mesh: Mesh) -> None:
    users = write(mesh, "users", hashed("ada"))
    words = _mqtt.settings("auth.chain=users", f"auth.users_file={users}",
                           "auth.failures_per_address=1")
    for node, trusts in both(mesh, *ALLOW, *words):
        codes = [mqtt_code(node, user="ada", password="wrong") for _ in range(4)]
        check(0 not in codes and (len(set(codes)) == 1) == trusts, f"trusts={trusts}: {codes}")


def metrics_need_a_token(mesh: Mesh) -> None:
    for node, trusts in both(mesh):
        for path in "/metrics", "/status.json":
            check(status(node, path) == (200 if trusts else 403), f"trusts={trusts}: {path}")
    check("trust_loopback is off" in str(ask(node, "/metrics")[1]), "the refusal has the reason")


def a_token_and_a_listed_sidecar_work_either_way(mesh: Mesh) -> None:
    path, token = os.path.join(mesh.folder, "tokens"), "0123456789abcdef" * 2
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
        print(token, file=file)
    for node, _ in both(mesh, *ALLOW, *_mqtt.settings(
            f"web.token_file={path}", f"web.proxies={SIDECAR}", "sessions.per_address=1")):
        check(status(node, "/metrics", f"Authorization: Bearer {token}") == 200, "the token")
        got = [admits_websocket(node, **{"X-Forwarded-For": f"192.0.2.{n}"}) for n in (1, 2, 1)]
        check(got == [True, True, False], f"each reported address has its own limit: {got}")


def a_port_with_a_certificate_requires_tls(mesh: Mesh) -> None:
    pair = Pair(mesh, "web", ECDSA)
    for node, trusts in both(mesh, *OPEN, *pair.words()):
        got = [admits_websocket(node), status(node, "/api/rules") == 200, status(node, "/") == 200]
        check(got == [trusts] * 3, f"trusts={trusts}: {got}")
        check(status(node, "/api/rules", tls=pair) == 200, "TLS is accepted")


def a_port_for_proxies_accepts_only_those(mesh: Mesh) -> None:
    if not in_own_network(a_port_for_proxies_accepts_only_those):
        return
    for node, trusts in both(mesh, *OPEN, *ALLOW, *_mqtt.settings(
            "web.host=0.0.0.0", "web.proxies=127.0.0.2", "mqtt.host=0.0.0.0",
            "mqtt.proxies=127.0.0.2")):
        got = [admits_websocket(node), status(node, "/api/rules") == 200, mqtt_code(node) == 0]
        check(got == [trusts] * 3, f"trusts={trusts}: {got}")


need_port()
run_tests([clients_are_limited_on_every_port, failed_logins_are_limited, metrics_need_a_token,
           a_token_and_a_listed_sidecar_work_either_way, a_port_with_a_certificate_requires_tls,
           a_port_for_proxies_accepts_only_those])
