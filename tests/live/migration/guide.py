"""guide.py - runs the recipes of docs/guides/mqtt-migration.md against a secure cluster."""

import json
import os
import pathlib
import re
import signal
import subprocess

from _brokers import dial, issue, need_mosquitto, password_line, start_mosquitto, start_node, write
from _mesh import BIN, SOURCE, check, in_own_network, run_tests, wait_until
from _mqtt import NOT_AUTHORIZED, WebSocketStream, Will, connect, remaining_messages, settings
from _websocket import WebSocket
from _bridge import guide_block, start_bridge

GUIDE = pathlib.Path(SOURCE, "docs/guides/mqtt-migration.md").read_text()
COMMANDS, COPY, BOTH, PERMISSIONS = re.findall(r"```\w*\n(.*?)```", GUIDE, re.S)
TLS = "cafile issuer.crt\ncertfile server.crt\nkeyfile server.key\n"
LISTENERS = (f"listener 1883\nlistener 8883\n{TLS}listener 9001\nprotocol websockets\n"
             f"listener 9002\nprotocol websockets\n{TLS}")
CONF = "persistence true\npassword_file passwords\nacl_file acl\ninclude_dir conf.d\n"
ACL = "pattern devices/%u/#\npattern read commands/%c\nuser admin\ntopic #\ntopic read $SYS/#\n"
RETAINED = {f"devices/{i}/state": b"old" for i in range(3000)}
ADMIN, PUMP = ({"user": user, "password": "secret"} for user in ("admin", "pump"))


def exercise_clients(mesh, addresses):
    """The same clients run against both brokers, over TCP, TLS and both kinds of WebSocket."""
    for index, address in enumerate(addresses):
        sock = dial(mesh, address, is_tls=index % 2 == 1)
        if index >= 2:
            sock = WebSocketStream(WebSocket(None, "/mqtt", "mqtt", sock=sock, Host="broker.test",
                                             Origin="https://app.example.org"))
        pump = connect(None, "p1", sock=sock, **PUMP)
        pump.subscribe("devices/pump/#")
        pump.publish("devices/pump/flow", b"7")
        check(pump.message().payload == b"7", f"{address} delivers")
        check(pump.try_publish("devices/other") == NOT_AUTHORIZED, f"{address} applies the list")
        pump.close()
    monitor = connect(None, "m", sock=dial(mesh, addresses[1]), **ADMIN)
    monitor.subscribe("$SYS/#", 0)
    check(monitor.message().topic.startswith("$SYS/broker/"), "statistics arrive")
    monitor.close()


def start_cluster(mesh):
    """Returns the nodes, and a function that fills in a recipe's placeholders."""
    def shell(script):
        done = subprocess.run(["sh", "-ec", script], cwd=mesh.folder, capture_output=True,
                              text=True, env=dict(os.environ, PATH=f"{BIN}:{os.defpath}"))
        check(done.returncode == 0, f"{done}")
        return done.stdout + done.stderr

    out = shell(COMMANDS.replace("/etc/mosquitto/", ""))
    check("0 omitted or narrowed" in out, out)
    subprocess.run(["mosquitto_passwd", "-b", f"{mesh.folder}/node/users", "new", "x"], check=True)
    nodes = [start_node(mesh, "node/weft.json", *settings(
        f"host={host}", f"topics.file={host}.topics", f"shared.file={host}.shared", "stop.delay=0s",
        "drain.limit=0s", "mqtt.ws_address=0.0.0.0", "mqtt.wss_address=0.0.0.0"),
        name=name, port=7310) for name, host in (("a", "10.0.0.11"), ("b", "10.0.0.12"))]
    mesh.wait_ready(*nodes)
    shell(". prod/admin/env; export WEFT_USER=weft-admin; weftctl -t 30s check cluster --nodes 2")
    notes = shell(". prod/admin/env; WEFT_USER=weft-admin weftctl config import --dry-run")
    check("5 users stay" in notes and "1 single users stay" in notes, notes)
    return nodes, lambda recipe: (
        recipe.replace("/etc/mosquitto/", "").replace("KEY", re.search(r"weft_[\w-]+", out)[0])
        .replace("mqtt.example.org:8883", f"localhost:{nodes[0].mqtts[1]}")
        .replace("cloud.example.org", "localhost").replace("cloud-ca", "ca"))


def retained(node):
    reader = connect(node, **ADMIN)
    reader.subscribe("devices/+/state", 0)
    found = {got.topic: got.payload for got in remaining_messages(reader, reader) if got.retain}
    reader.close()
    return found


def wait_forwarded(source, target, topic):
    def has_arrived():
        source.publish(topic)
        target.ping()
        return any(got.topic == topic for got in target.messages)

    target.subscribe(topic)
    wait_until(has_arrived, f"{topic} crosses the bridge")


def stop(broker):
    broker.signal(signal.SIGTERM)
    broker.wait_exit()


def an_installation_moves(mesh):
    if not in_own_network(an_installation_moves, "10.0.0.11", "10.0.0.12"):
        return
    for words in (["ca"], ["issuer", "ca", True], ["server", "issuer"], ["site", "ca"],
                  ["cloud", "ca"]):
        issue(mesh, *words)
    for name, text in (("mosquitto.conf", CONF), ("conf.d/ports.conf", LISTENERS), ("acl", ACL)):
        write(mesh, name, text)
    passwords = write(mesh, "passwords", "")
    for user, scheme in (("admin", "sha512-pbkdf2"), ("pump", "sha512")):
        subprocess.run(["mosquitto_passwd", "-H", scheme, "-b", passwords, user, "secret"],
                       check=True)
    old = start_mosquitto(mesh, CONF)
    exercise_clients(mesh, [("127.0.0.1", port) for port in (1883, 8883, 9001, 9002)])
    writer = connect(old, **ADMIN)
    for number, message in enumerate(RETAINED.items()):
        writer.publish(*message, qos=number % 2, retain=True)
    writer.publish("typed", retain=True, content_type="text/plain", message_expiry=3600)
    (a, b), fill = start_cluster(mesh)
    stop(old)
    old = start_mosquitto(mesh, CONF + fill(COPY))
    wait_until(lambda: retained(b) == RETAINED, "all retained messages are copied")
    moved = connect(b, **ADMIN)
    moved.subscribe("typed")
    check({"content_type", "message_expiry"} <= set(moved.message().properties), "with properties")
    for number, value in enumerate((b"new", b"newer")):  # each is set while the bridge is down
        stop(old)
        moved.publish("devices/7/state", value, retain=True)
        old = start_mosquitto(mesh, CONF + fill(COPY).replace("topic # out 1\n", BOTH))
        staying = connect(old, **ADMIN)
        wait_forwarded(staying, moved, f"up/{number}")
        wait_forwarded(moved, staying, f"down/{number}")
        check(retained(a) == {**RETAINED, "devices/7/state": value}, "no old value returns")
    branches = "topic devices/8/# out 1\ntopic devices/7/# in 1\n"
    staying.publish("devices/8/state", b"stays", retain=True)
    stop(old)
    moved.publish("devices/7/state", b"moved", retain=True)
    old = start_mosquitto(mesh, CONF + fill(COPY).replace("topic # out 1\n", branches))
    newest = {**RETAINED, "devices/7/state": b"moved", "devices/8/state": b"stays"}
    wait_until(lambda: retained(a) == retained(old) == newest, "one-way branches keep both values")
    stop(old)
    exercise_clients(mesh, [b.mqtt, b.mqtts, b.ws, b.wss])

    start_mosquitto(mesh, "listener 8883\ncafile ca.crt\ncertfile cloud.crt\nkeyfile cloud.key\n"
                          "require_certificate true\nuse_identity_as_username true\n")
    write(mesh, "bridge.password", fill("KEY\n"))
    # The bridge begins with all retained values, which would take 32 s at the example's rate.
    moved.publish_many([(topic, b"") for topic in list(RETAINED)[50:]], retain=True)
    bridge = start_bridge(mesh, [], **json.loads(fill(guide_block("text")).replace("site7/", "")))
    bridge.wait_log("forwarding; ")
    cloud = connect(None, sock=dial(mesh, ("127.0.0.1", 8883), certificate="site"))
    wait_forwarded(moved, cloud, "devices/pump/flow")
    wait_forwarded(cloud, connect(b, "p1", **PUMP), "commands/p1")


def the_example_permits_retained_births_and_wills(mesh):
    write(mesh, "users", password_line("pump") + password_line("dashboard"))
    mesh.wait_ready(node := start_node(mesh, json.loads(f"{{{PERMISSIONS}}}")))
    pump = connect(node, will=Will("devices/pump/status", retain=True), **PUMP)
    pump.publish("devices/pump/status", b"online", retain=True)
    dashboard = connect(node, user="dashboard", password="secret")
    dashboard.subscribe("devices/#")
    check(dashboard.message().payload == b"online", "the birth is retained")
    pump.close()
    dashboard.message()
    dashboard.subscribe("devices/#")
    check(dashboard.message().payload == b"offline", "the will is retained")


need_mosquitto()
run_tests([an_installation_moves, the_example_permits_retained_births_and_wills])
