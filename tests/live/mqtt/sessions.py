"""MQTT clients are ordinary sessions: authentication, TLS, WebSocket, permissions, rate limits,
commands by filter, metrics, topics shared with native clients, and persistence."""

import asyncio
import os
import signal
import socket
import ssl
import subprocess
import time
from typing import Any

from _http import api_key
from _identity import Key, key_set, write
from _mesh import BIN, LIMIT_S, Mesh, Node, check, run_tests, wait_until
from _mqtt import (BAD_LOGIN, CONNACK, DISCONNECT, NOT_AUTHORIZED, PINGREQ, PINGRESP, PUBACK,
                   PUBREC, SHUTTING_DOWN, TOO_LARGE, V3, V5, Client, WebSocketStream, Will, cluster,
                   connect, connect_packet, expect_messages, packet, publish_packet,
                   remaining_messages, resume, settings, start)
from _python import until, weft
from _tls import ECDSA, Pair, openssl
from _web import metrics
from _websocket import MIB, WebSocket

REFUSED = {V3: 5, V5: BAD_LOGIN}


def configure(mesh: Mesh, chain: list[str], permissions: Any = None, **more: Any) -> list[str]:
    """Returns the options of a node. Anonymous clients are operators; all may use markers."""
    return ["-c", write(mesh, "weft.json", {
        "auth.chain": chain, "auth.anonymous_roles": "operator", **more,
        "permissions": {"operator": ["*"], "*": ["read:marker/**"], **(permissions or {})}})]


def principals(mesh: Mesh, node: Node) -> dict[str, str]:
    """Returns the principals of all MQTT sessions by client identifier."""
    rows = mesh.json(node, "session", "ls", "-f", "$Transport is 'mqtt'", "--keys",
                     "$Name,$Principal", code=None)["sessions"]
    return {row["properties"]["$Name"]: row["properties"]["$Principal"] for row in rows}


def expect_refused(client: Client, **login: Any) -> None:
    """[3.1.4-2] in MQTT 5; nothing after a refused CONNECT takes effect."""
    client.send(connect_packet(client.version, "intruder", will=Will("t"), **login) +
                publish_packet(client.version, "t"))
    check((code := client.wait_closed()) == REFUSED[client.version], f"{login}: {code}")


def passwords_and_tokens_authenticate(mesh: Mesh) -> None:
    key, stranger = Key("one"), Key("one")
    secret, users = api_key(mesh, "meter")
    with open(users, "a") as file:
        subprocess.run([os.path.join(BIN, "weftctl"), "passwd", "ada", "--role", "member"],
                       input=b"open sesame\n", stdout=file, check=True)
    [a] = cluster(mesh, 1, *configure(
        mesh, ["jwt", "users", "anonymous"], {"member": ["update:t"]}, **{
            "auth.users_file": users, "jwt": {"keys": write(mesh, "keys", key_set(key.jwk())),
                                              "audience": "live", "default_roles": "member"}}))
    watcher = connect(a, "watcher")
    watcher.subscribe("t")
    for version in (V3, V5):
        for login in ({"user": "ada", "password": "wrong"}, {"user": "nobody"},
                      {"user": "", "password": stranger.token()},
                      {"user": "ben", "password": key.token()}):
            expect_refused(Client(a, version), **login)
    clients = [connect(a, "password", V3, user="ada", password="open sesame"),
               connect(a, "named", V3, user="cy", password=key.token(sub="cy")),
               connect(a, "token", V5, password=key.token(sub="di"))]
    for client in clients:
        client.publish("t", b"in")
    expect_messages(watcher, watcher, [b"in"] * 3)
    meter = connect(a, "key", user="meter", password=secret)
    check((found := principals(mesh, a)) == {"watcher": "", "password": "ada", "named": "cy",
                                             "token": "di", "key": "meter"}, f"{found}")
    write(mesh, "users", "")
    a.signal(signal.SIGHUP)
    for revoked in (meter, clients[0]):
        revoked.expect_closed(NOT_AUTHORIZED)
    clients[2].ping()


def expect_reason(client: Client, code: int, text: str) -> None:
    """Requires a DISCONNECT with this reason, after any deliveries."""
    client.acknowledges = False
    got = client.expect(DISCONNECT)
    check(got.code == code and text in got.properties.get("reason", ""), f"{code:#x} {text}: {got}")
    check(client.wait_closed() is None, "the connection ends")


def disconnect_gives_the_reason(mesh: Mesh) -> None:
    key = Key("one")
    [a] = cluster(mesh, 1, *configure(mesh, ["jwt", "anonymous"], {"member": ["*"]}, **{
        "auth.grace": "1s", "shared.file": os.path.join(mesh.folder, "shared"),
        "sessions.queue_bytes": "2MiB",
        "jwt": {"keys": write(mesh, "keys", key_set(key.jwk())), "audience": "live",
                "default_roles": "member"}}))
    watcher = connect(a, "watcher")
    watcher.subscribe("status")

    def log_in_briefly() -> Client | None:  # on a slow machine, the token can expire on its way
        client = Client(a)
        code = client.login("brief", session_expiry=3600, will=Will("status"),
                            password=key.token(exp=int(time.time()) + 1)).code
        return client if code == 0 else None

    expect_reason(wait_until(log_in_briefly, "a login"), NOT_AUTHORIZED, "expired")
    expect_messages(watcher, watcher, [b"offline"])
    device = resume(a, "brief", password=key.token())
    mesh.ctl(a, "config", "set", "user ada")
    expect_reason(device, NOT_AUTHORIZED, "denies this principal")

    device = connect(a, "closed")
    mesh.ctl(a, "session", "close", "-f", "$Name is 'closed'", "--reason", "maintenance")
    expect_reason(device, 0x98, "maintenance")

    device = connect(a, "slow")
    device.subscribe("big/#", 0)

    def overflows() -> bool:
        for _ in range(8):  # distinct topics, so that conflation does not help
            watcher.publish(f"big/{watcher.last_id}", b"x" * 200000, retain=True)
        return bool(mesh.counters(a)["clients_too_slow"])

    wait_until(overflows, "the client that does not read is closed")
    expect_reason(device, 0x97, "queue is full")


def certify(mesh: Mesh, name: str, authority: Pair, server: Pair) -> ssl.SSLContext:
    """Returns the context of a client that has a certificate from this authority."""
    path = os.path.join(mesh.folder, name)
    openssl("req", "-x509", "-newkey", *ECDSA, "-nodes", "-subj", f"/O=plant/CN={name}", "-CA",
            authority.certificate, "-CAkey", authority.key, "-addext", "basicConstraints=CA:false",
            "-out", f"{path}.pem", "-keyout", f"{path}.key")
    context = ssl.create_default_context(cafile=server.certificate)
    context.load_cert_chain(f"{path}.pem", f"{path}.key")
    return context


def tls_carries_mqtt_and_client_certificates(mesh: Mesh) -> None:
    server, authority, other = (Pair(mesh, name, ECDSA) for name in ("server", "ca", "other"))
    [a] = cluster(mesh, 1, *configure(
        mesh, ["certificate", "anonymous"], {"*": ["read:marker/**", "update:d/$Principal"]},
        mqtt={"tls_port": 0, "certificate": server.certificate, "certificate_key": server.key,
              "client_ca": authority.certificate}))
    port = int(a.wait_log(r" listening .* mqtts=\S+:(\d+)").group(1))

    def dial(context: ssl.SSLContext) -> ssl.SSLSocket:
        return context.wrap_socket(socket.create_connection(("127.0.0.1", port), LIMIT_S),
                                   server_hostname="localhost")

    watcher = connect(a, "watcher", sock=dial(server.context))
    watcher.subscribe("d/+")
    pump = connect(a, "pump", sock=dial(context := certify(mesh, "pump-7", authority, server)))
    pump.publish("d/pump-7", b"x" * 100000)
    check(pump.try_publish("d/pump-8") == NOT_AUTHORIZED, "the certificate names the principal")
    expect_messages(watcher, watcher, [b"x" * 100000])
    expect_refused(Client(a), user="pump-7")
    Client(a, sock=dial(context)).login("claims", user="pump-8")
    try:
        forged = Client(a, sock=dial(certify(mesh, "pump-9", other, server)))
        forged.send(connect_packet(V5, "forged"))
        check(forged.receive() is None, "a foreign certificate gets no CONNACK")
    except (ssl.SSLError, ConnectionError):
        pass  # the handshake failed
    found = principals(mesh, a)
    check(found["pump"] == "pump-7" and set(found.values()) == {"", "pump-7"}, f"{found}")


def websockets_carry_packets_in_any_framing(mesh: Mesh) -> None:
    """[6.0.0-1] to [6.0.0-4] in both versions."""
    [a] = cluster(mesh, 1)
    for version, path, offered in ((V3, "/", "mqttv3.1"), (V5, "/mqtt", "x, mqtt")):
        stream = WebSocketStream(WebSocket(a, path, offered))
        client, hello = Client(a, version, stream), connect_packet(version, "page")
        for piece in (hello[:1], b"", hello[1:9], hello[9:] + packet(PINGREQ) + b"\xc0", b"\0"):
            client.send(piece)
        for kind in (CONNACK, PINGRESP, PINGRESP):
            client.expect(kind)
        client.subscribe("t")
        writer = connect(a)
        writer.publish("t", b"x" * 300000)
        expect_messages(client, writer, [b"x" * 300000])
        stream.websocket.send(b"\x30\x03\0\1a", WebSocket.TEXT)
        client.wait_closed()
    with socket.create_connection(("127.0.0.1", a.web), LIMIT_S) as sock:
        sock.sendall(b"GET /any HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\n"
                     b"Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: "
                     b"dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: x, mqtt\r\n\r\n")
        check(b"sec-websocket-protocol: mqtt\r\n" in sock.recv(4096).lower(), "it selects mqtt")
    check(WebSocket(a, "/mqtt", "mqtt", Origin="https://other.example.org").refusal()[0] != 101,
          "web.origins applies")


def permissions_apply_to_publishing_subscribing_and_wills(mesh: Mesh) -> None:
    """[3.3.5-2] in MQTT 3.1.1, [4.3.3-9] in MQTT 5."""
    a, b = cluster(mesh, 2, *configure(mesh, ["anonymous", "allow"], {"*": [
        "read:marker/**", "read:d/$Principal/**", "update:d/$Principal/**", "modify:d/+/state"]}))
    operator = connect(b, "same")
    operator.subscribe("d/#")
    old, ada = connect(a, "same", V3, user="ben"), connect(a, "same", user="ada", will=Will("d/x"))
    for qos in range(3):
        old.publish("d/ada/t", qos=qos)
        check(ada.try_publish("d/ben/t", qos=qos) == (NOT_AUTHORIZED if qos else 0), f"{qos}")
    check(ada.try_publish("d/ada/t", retain=True) == NOT_AUTHORIZED, "RETAIN needs modify_topic")
    ada.send(publish_packet(V5, "d/ben/t", qos=2, id=9))
    ada.expect(PUBREC, 9)
    ada.last_id = 8
    ada.publish("d/ada/state", b"on", 2, retain=True)
    for client, name in ((ada, "ada"), (old, "ben")):
        codes = client.try_subscribe([("+/+/t", 1), ("d/cy/t", 1), (f"$share/g/d/{name}/j", 1),
                                      ("$share/g/d/+/j", 1), ("$SYS/#", 0)])
        check([code < 0x80 for code in codes] == [True, False, True, False, False], f"{codes}")
    for name in ("ada", "ben", "cy"):
        operator.publish(f"d/{name}/t", name.encode())
    expect_messages(ada, operator, [b"ada"])
    expect_messages(old, operator, [b"ben"])
    ada.close()
    wait_until(lambda: mesh.counters(a)["wills_denied"] == 1, "the will is denied")
    expect_messages(operator, operator, [b"on", b"ada", b"ben", b"cy"])


def a_revoked_grant_withholds_queued_messages(mesh: Mesh) -> None:
    a, b = cluster(mesh, 2, *configure(mesh, ["anonymous", "allow"],
                                       {"*": ["read:marker/**", "read:ch/*{grant.channel}"]}))
    mesh.ctl(a, "grant", "set", "ada", "channel=7,9")
    operator, ada = connect(b), connect(a, "phone", user="ada", persistent=True)
    ada.subscribe("ch/+")
    ada.disconnect()
    for channel in "789":
        operator.publish(f"ch/{channel}", channel.encode())
    mesh.ctl(b, "grant", "set", "ada", "channel=8,9")
    ada = resume(b, "phone", user="ada")
    operator.publish("ch/8", b"granted")
    expect_messages(ada, operator, [b"9", b"granted"])
    check(not connect(a, "phone", user="ben", persistent=True).connack.is_present,
          "another principal has its own session")
    ada.ping()


def a_rate_limit_slows_a_publisher_and_loses_nothing(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1, *configure(mesh, ["anonymous", "allow"], {"*": ["*"]}, **{
        "sessions.calls_per_second": 20, "limits": {"operator": {"calls_per_second": 0}}}))
    reader, device, begun = connect(a), connect(a, user="device"), time.monotonic()
    reader.subscribe("t")
    payloads = [b"%d" % number for number in range(50)]
    for payload in payloads:
        device.publish("t", payload)
    check(time.monotonic() - begun >= 1.4, "20 at once, then 20 per second")
    expect_messages(reader, reader, payloads)
    for version, count in ((V3, 50), (V5, 100)):  # the second backlog outlasts the keepalive
        client = connect(a, version=version, user="device", keepalive=2)
        payloads = [b"%d" % id for id in range(1, count + 1)]
        client.send(b"".join(publish_packet(version, "t", id, 1, int(id)) for id in payloads) +
                    packet(PINGREQ))
        replies = [(got.kind, got.code) for _ in range(count + 1) if (got := client.receive())]
        check(replies.count((PUBACK, 0)) == count, f"all are accepted: {replies}")
        check(replies[-1][0] == PUBACK, "PINGRESP does not wait for them")
        expect_messages(reader, reader, payloads)


def operators_list_and_close_clients_on_all_nodes(mesh: Mesh) -> None:
    a, b, c = cluster(mesh, 3)
    watcher = connect(c, "watcher")
    watcher.subscribe("status")
    old = connect(a, "pump-1", V3, will=Will("status"), user="DVES_USER", password="ignored")
    new = connect(b, "pump-2", will=Will("status"))
    offline = connect(b, "pump-3", persistent=True)
    offline.subscribe("t")
    offline.disconnect()
    watcher.publish("t")
    check(principals(mesh, c) == dict.fromkeys(("watcher", "pump-1", "pump-2", "pump-3"), ""),
          "all sessions are listed, and an anonymous node ignores user names")
    [row] = mesh.json(a, "session", "ls", "-f", "$Name is 'pump-3'")["sessions"]
    check((row["state"], row["inbox_messages"]) == ("disconnected", 1), f"{row}")
    wait_until(lambda: [metrics(b).get(f"weft_{name}") for name in
                        ("mqtt_clients", "sessions_offline")] == [1, 1], "metrics of node b")
    mesh.ctl(c, "session", "close", "-f", "$Name matches 'pump-.*'")
    old.expect_closed()
    new.expect_closed(0x98)
    expect_messages(watcher, watcher, [b"offline"] * 2)
    check(not connect(a, "pump-3", persistent=True).connack.is_present, "the inbox is discarded")


async def share_with_native_client(native: Any, device: Client) -> None:
    updates, values = [], []
    await native.subscribe("up/**", updates.append, emitted=True, delivery=1)
    await native.subscribe("up/**", lambda update: values.append(update.value))
    for payload in (b'{"t": 21.5}', b"21.5", b"on", b"\xff"):
        device.publish("up/a", payload, user=[("unit", "C")])
    device.publish("up//*", b"[1]", retain=True)
    await until(lambda: len(updates) >= 5 and values, "the native client receives the messages")
    check([got.value for got in updates] == [{"t": 21.5}, 21.5, "on", b"\xff", [1]], f"{updates}")
    check(list(map(tuple, updates[0].headers)) == [("unit", "C")], f"{updates[0]}")
    check((updates[4].path, values) == ("up/#e/#s", [[1]]), f"{updates[4]} {values}")

    device.subscribe("down/#", 2)
    await native.emit("down/a", {"on": True}, delivery=2, headers=[("by", "ada")])
    got = device.message()
    check((got.payload.replace(b" ", b""), got.qos, got.properties["user"]) ==
          (b'{"on":true}', 2, [("by", "ada")]), f"{got}")
    for call, value, payload in ((native.set, "he", b"he"), (native.append, "llo", b"hello")):
        await call("down/text", value)
        check(((got := device.message()).payload, got.qos) == (payload, 0), f"{got}")
    await native.publish("down/chat", "hi")
    check((got := device.message()).payload == b"hi", f"{got}")


def topics_are_shared_with_native_clients(mesh: Mesh) -> None:
    a, b = cluster(mesh, 2)
    device = connect(a)

    async def run() -> None:
        async with weft.Client(b.clients) as native:
            await share_with_native_client(native, device)

    asyncio.run(run())
    for kind, text in (("int64", "-42"), ("double", "0.1")):
        mesh.ctl(b, "topic", "set", "--type", kind, "--", f"down/{kind}", text)
        check((got := device.message()).payload == text.encode(), f"{got}")
    mesh.ctl(b, "topic", "rm", "down/double")
    expect_messages(device, device, [])
    device.subscribe("down/#")
    found = sorted((got.topic, got.payload, got.retain)
                   for got in remaining_messages(device, device))
    check(found == [("down/int64", b"-42", True), ("down/text", b"hello", True)], f"{found}")


def a_single_node_restarts_from_its_file(mesh: Mesh) -> None:
    words = settings(f"topics.file={mesh.folder}/topics", "mqtt.silent_close=false")
    [a] = cluster(mesh, 1, *words)
    reader = connect(a, "reader", persistent=True, acknowledges=False, will=Will("t/will"))
    reader.subscribe("t/#", 2, subscription_id=5)
    writer = connect(a, "writer", persistent=True)
    writer.publish("t/state", b"1", retain=True, content_type="text/plain")
    writer.send(publish_packet(V5, "t/order", b"2", 2, 9))
    writer.expect(PUBREC, 9)
    sent = [reader.message(), reader.message()]
    a.signal(signal.SIGTERM)
    reader.expect_closed(SHUTTING_DOWN)
    check(a.wait_exit() == 0, "the node stops cleanly")
    a = start(mesh, "a", *words)
    mesh.wait_ready(a)
    reader, writer = resume(a, "reader"), resume(a, "writer")
    writer.last_id = 8
    writer.publish("t/order", b"2", 2, dup=True)
    writer.publish("t/order", b"3")
    found = expect_messages(reader, writer, [b"1", b"2", b"3"])
    check([(got.id, got.dup, got.properties) for got in found[:2]] ==
          [(got.id, True, got.properties) for got in sent], f"{found}")
    writer.subscribe("t/#")
    [got] = expect_messages(writer, writer, [b"1"])
    check((got.qos, got.retain, got.properties) == (1, True, {"content_type": "text/plain"}), got)


def limits_affect_only_the_client_that_exceeds_them(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1, *settings("sessions.inbox_messages=20"))
    reader, writer, offline = connect(a), connect(a), connect(a, "offline", persistent=True)
    reader.subscribe("t")
    size = writer.connack.properties["packet_max"]
    largest = b"x" * (size - len(publish_packet(V5, "t", b"x" * size, 1)) + size)
    writer.publish("t", largest)
    check(size > MIB - 16384 and reader.message().payload == largest, "the announced size works")
    for version in (V3, V5):
        client = connect(a, version=version)
        client.send(publish_packet(version, "t", b"x" * (2 * MIB), 1))
        if version == V5:
            client.expect_closed(TOO_LARGE)
    check(writer.try_publish("t/" + "x" * 2000) == 0x90, "a name above the limit is refused")
    offline.subscribe("t")
    offline.disconnect()
    payloads = [b"%d" % number for number in range(30)]
    for payload in payloads:
        writer.publish("t", payload)
        check(reader.message().payload == payload, "a full inbox affects no other session")
    expect_messages(resume(a, "offline"), writer, payloads[:20])


def a_new_subscriber_receives_100000_retained_messages(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1)
    retained = {f"r/{number // 100}/{number}": b"%d" % number for number in range(100000)}
    writer = connect(a)
    writer.send(b"".join(publish_packet(V5, *message, retain=True) for message in retained.items()))
    writer.publish("r/0/0", b"0", retain=True)
    reader = connect(a)
    reader.subscribe("r/#")
    found = {(got := reader.message()).topic: got.payload for _ in retained}
    check(found == retained, f"{len(found)} distinct messages")
    expect_messages(reader, writer, [])


def a_slow_subscriber_receives_the_latest_of_20000_retained_messages(mesh: Mesh) -> None:
    a, b = cluster(mesh, 2)
    writer, reader = connect(a), connect(b)
    latest: dict[str, bytes] = {}
    found: dict[str, bytes] = {}

    def retain(numbers: range, version: int) -> None:
        values = {f"r/{number}": b"%02d" % version + b"." * 500 for number in numbers}
        latest.update(values)
        writer.send(b"".join(publish_packet(V5, *item, retain=True) for item in values.items()))
        writer.publish("r/plain")

    def read() -> None:
        if (got := reader.message()).topic != "r/plain":
            check(got.payload > found.get(got.topic, b""), f"{got.topic} only becomes newer")
            found[got.topic] = got.payload

    retain(range(20000), 0)
    reader.subscribe("r/#", 0)
    for version in range(1, 21):  # the replay exceeds the socket buffers, so it waits meanwhile
        retain(range(version, 20000, 200), version)
        for _ in range(500):
            read()
    for topic, payload in latest.items():
        while found.get(topic) != payload:
            read()


run_tests([passwords_and_tokens_authenticate, disconnect_gives_the_reason,
           tls_carries_mqtt_and_client_certificates, websockets_carry_packets_in_any_framing,
           permissions_apply_to_publishing_subscribing_and_wills,
           a_revoked_grant_withholds_queued_messages,
           a_rate_limit_slows_a_publisher_and_loses_nothing,
           operators_list_and_close_clients_on_all_nodes, topics_are_shared_with_native_clients,
           a_single_node_restarts_from_its_file, limits_affect_only_the_client_that_exceeds_them],
          loads=[a_new_subscriber_receives_100000_retained_messages,
                 a_slow_subscriber_receives_the_latest_of_20000_retained_messages])
