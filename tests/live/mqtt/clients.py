"""Third-party MQTT clients with their default settings: mosquitto_pub and mosquitto_sub, Paho for
Python and C, and curl. javascript.mjs has MQTT.js."""

import os
import queue
import shutil
import subprocess
import sys
import time
from typing import Any

from _mesh import LIMIT_S, Mesh, Node, check, run_tests, wait_until
from _mqtt import CONNACK, V3, Client, Will, cluster, connect, connect_packet, expect_messages

try:
    import paho.mqtt.publish
    from paho.mqtt.client import Client as Paho, MQTTv5
except ImportError:
    Paho = None


def run(*words: str, text: str = "") -> str:
    done = subprocess.run(words, input=text, capture_output=True, text=True, timeout=LIMIT_S,
                          check=False)
    check(done.returncode == 0, f"{words} exits with {done.returncode}: {done.stderr}")
    return done.stdout


def at(node: Node) -> list[str]:
    return ["-h", node.mqtt[0], "-p", str(node.mqtt[1])]


def mosquitto_tools_speak_all_three_versions(mesh: Mesh) -> None:
    a, b = cluster(mesh, 2)
    for version in ([], ["-V", "31"], ["-V", "5"]):
        name = "".join(["tools", *version])
        session = [*version, "-c", "-i", name, "-q", "2", "-t", f"{name}/#"]
        run("mosquitto_sub", *at(a), *session, "-E")
        run("mosquitto_pub", *at(b), *version, "-t", f"{name}/a", "-q", "1", "-m", "1")
        run("mosquitto_pub", *at(a), *version, "-t", f"{name}/b", "-q", "2", "-l", text="2\n3\n")
        said = run("mosquitto_sub", *at(b), *session, "-C", "3", "-F", "%q %p")
        check(said == "1 1\n2 2\n2 3\n", f"{version}: {said!r}")
        run("mosquitto_pub", *at(a), *version, "-t", f"{name}/c", "-r", "-m", "kept")
        said = run("mosquitto_sub", *at(b), *version, "-t", f"{name}/+", "-C", "1", "-v")
        check(said == f"{name}/c kept\n", f"{version}: {said!r}")
    said = run("mosquitto_sub", *at(a), "-t", "$SYS/broker/version", "-C", "1")
    check("weft" in said, f"the usual health check: {said!r}")


def a_mosquitto_bridge_connects(mesh: Mesh) -> None:
    """Sends what a bridge does by default: its protocol flag, and a will and a state under $SYS."""
    a, b = cluster(mesh, 2)
    state, bridge, local = "$SYS/broker/connection/edge/state", Client(a, V3), connect(a)
    hello = bytearray(connect_packet(V3, "edge", clean=False, will=Will(state, b"0", retain=True)))
    hello[8] |= 0x80
    bridge.send(hello)
    check(bridge.expect(CONNACK).code == 0, "the bridge is accepted")
    bridge.publish(state, b"1", retain=True)
    monitor = connect(b)
    monitor.subscribe("$SYS/broker/connection/#")
    check(((got := monitor.message()).topic, got.payload) == (state, b"1"), f"it is up: {got}")
    for other in ("edge", "edge/state/x", "edge/other", "a/b/state"):
        check(local.try_publish(f"$SYS/broker/connection/{other}") == 0x87, f"{other} is refused")
    bridge.subscribe("t")
    bridge.publish("t", b"own")
    local.publish("t", b"other", retain=True)
    check(expect_messages(bridge, local, [b"other"])[0].retain, "no loop, and RETAIN is kept")
    bridge.close()
    check(((got := monitor.message()).topic, got.payload) == (state, b"0"), f"it is down: {got}")


def paho_for_python_over_tcp_and_websocket(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1)
    for transport, port in (("tcp", a.mqtt[1]), ("websockets", a.web)):
        for options in ({}, {"protocol": MQTTv5}):
            events: queue.Queue[Any] = queue.Queue()
            client = Paho(transport=transport, **options)
            client.on_connect = lambda *_: client.subscribe("paho/#", 2)
            client.on_subscribe = lambda *_: events.put("subscribed")
            client.on_message = lambda _, __, got: events.put((got.payload, got.qos))
            client.connect("127.0.0.1", port)
            client.loop_start()
            check(events.get(timeout=LIMIT_S) == "subscribed", "SUBACK comes first")
            for qos in range(3):
                client.publish("paho/own", b"x" * 70000, qos)
                check(events.get(timeout=LIMIT_S) == (b"x" * 70000, qos), f"QoS {qos}")
            paho.mqtt.publish.single("paho/single", "once", hostname="127.0.0.1", port=port,
                                     transport=transport, **options)
            check(events.get(timeout=LIMIT_S) == (b"once", 0), "a one-shot publisher")
            client.disconnect()
            client.loop_stop()


def a_slow_paho_client_works_off_a_backlog_without_timing_out(mesh: Mesh) -> None:
    """The 400 callbacks take over twice the keepalive, which a PINGRESP must not wait for."""
    [a] = cluster(mesh, 1)
    publisher, clients = connect(a), []
    for qos in (1, 2):
        seen: dict[str, Any] = {"payloads": [], "ends": 0, "ready": False}
        client = Paho(userdata=seen)
        client.on_subscribe = lambda _, own, *__: own.update(ready=True)
        client.on_disconnect = lambda _, own, __: own.update(ends=own["ends"] + 1)
        client.on_message = lambda _, own, message: (own["payloads"].append(message.payload),
                                                     time.sleep(0.04))
        client.connect(*a.mqtt, keepalive=6)
        client.subscribe("jobs", qos)
        client.loop_start()
        clients.append((client, seen))
    wait_until(lambda: all(own["ready"] for _, own in clients), "both have subscribed")
    payloads = [b"%d" % number for number in range(400)]
    for payload in payloads:
        publisher.publish("jobs", payload, qos=2)
    for client, own in clients:
        wait_until(lambda own=own: own["ends"] or len(own["payloads"]) >= len(payloads),
                   "the backlog ends", limit_s=120)
        check(own["ends"] == 0 and own["payloads"] == payloads,
              f"{own['ends']} disconnections after {len(own['payloads'])} messages")
        client.disconnect()
        client.loop_stop()
    a.wait_log(r" queue-congested .*acknowledges slowly")


def paho_for_c_over_tcp_and_websocket(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1)
    program = os.path.join(mesh.folder, "paho")
    run("cc", "-Wall", "-Werror", "-o", program,
        os.path.join(os.path.dirname(__file__), "_mqtt_paho.c"), "-lpaho-mqtt3c")
    for uri in (f"tcp://127.0.0.1:{a.mqtt[1]}", f"ws://127.0.0.1:{a.web}"):
        for version in "45":
            said = run(program, uri, version)
            check(said == "c/t on 0\nc/t on 1\nc/t on 2\n", f"{uri} {version}: {said!r}")


def curl_publishes_and_subscribes(mesh: Mesh) -> None:
    [a] = cluster(mesh, 1)
    url, client = f"mqtt://127.0.0.1:{a.mqtt[1]}/hall/lamp", connect(a)
    client.subscribe("hall/#")
    run("curl", "-q", "-sS", "--noproxy", "*", "-d", "on", url)
    check(expect_messages(client, client, [b"on"])[0].topic == "hall/lamp", "the URL's path")
    client.publish("hall/lamp", b"dimmed", retain=True)
    reader = mesh.run("curl", ["curl", "-q", "-sSN", "--noproxy", "*", url])
    wait_until(lambda: reader.out().endswith("hall/lampdimmed"), "curl prints topic and payload")


if not (Paho and shutil.which("mosquitto_sub") and os.path.exists("/usr/include/MQTTClient.h")):
    print("SKIPPED: needs mosquitto-clients, python3-paho-mqtt and libpaho-mqtt-dev")
    sys.exit(77)
run_tests([mosquitto_tools_speak_all_three_versions, a_mosquitto_bridge_connects,
           paho_for_python_over_tcp_and_websocket, paho_for_c_over_tcp_and_websocket,
           curl_publishes_and_subscribes],
          loads=[a_slow_paho_client_works_off_a_backlog_without_timing_out])
