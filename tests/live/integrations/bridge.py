"""bridge.py - examples/bridge forwards both ways, and loses nothing to failures or limits."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import urllib.error
import urllib.request
from typing import Any

from _bridge import CLOUD, EXAMPLE, Site, Stream, guide_block, start_bridge
from _cloud import Cloud, expect_backlogs, start_copy
from _mesh import SOURCE, Mesh, check, in_own_network, run_tests, wait_until
from _mqtt import cluster, connect
from _brokers import need_mosquitto, password_line, read, start_mosquitto, start_node, write


def messages_cross_unchanged_or_are_set_aside(mesh: Mesh) -> None:
    if not in_own_network(messages_cross_unchanged_or_are_set_aside):
        return
    config = json.loads(guide_block("json"))
    config["permissions"] = {"user bridge": config["permissions"]["bridge"],
                             "user device": ["read", "update", "modify"]}
    config["auth"] = {"chain": ["users"], "users_file": "users"}
    write(mesh, "users", password_line("bridge") + password_line("device"))
    mesh.wait_ready(node := start_node(mesh, config, "--mqtt"))
    local = {"urls": [f"mqtt://127.0.0.1:{node.mqtt[1]}"], "username": "bridge",
             "password_file": write(mesh, "password", "\ufeffsecret\r\n")}
    write(mesh, "acl", "topic site7/#\ntopic deny site7/devices/denied\n")
    cloud = start_mosquitto(mesh, f"{CLOUD}max_packet_size 2000\nmessage_size_limit 1000\n"
                                  "acl_file acl\n")
    device, backend = connect(node, user="device", password="secret"), connect(cloud)
    backend.subscribe("site7/devices/#", 9)  # QoS 1, and Retain As Published
    device.subscribe("commands/#", 9)
    device.publish("devices/early", retain=True)
    bridge = start_bridge(mesh, [], local=local)
    for script in ("link", "limits"):
        links = mesh.run(script, ["node", f"{SOURCE}/tests/live/integrations/_bridge_{script}.mjs",
                                  f"{mesh.folder}/example", local["urls"][0]])
        check(links.wait_exit() == 0, links.log())
    bridge.wait_log("forwarding;")
    check(backend.message().topic == "site7/devices/early", "retained values are copied")
    properties: dict[str, Any] = {
        "content_type": "a/b", "response_topic": "r", "correlation": b"\0\xff",
        "user": [("k", "1"), ("k", "2"), ("empty", "")]}
    for writer, topic, reader, mapped in ((device, "devices//*", backend, "site7/devices//*"),
                                          (backend, "site7/commands/1", device, "commands/1")):
        for payload, qos, retain in ((b'{"a": 1.10}', 1, True), (b"\xff", 0, False),
                                     (b"two", 2, False), (b"", 1, True)):
            writer.publish(topic, payload, qos, retain=retain, message_expiry=3600, **properties)
            got = reader.message()
            check((got.topic, got.payload, got.qos, got.retain)
                  == (mapped, payload, min(qos, 1), retain), f"{got}")
            check(got.properties.pop("message_expiry") and got.properties == properties, f"{got}")
    refused = {"devices/denied": b"x", "devices/large": bytes(2000), "devices/\uffff": b"x",
               "devices/payload": bytes(1001)}
    device.publish_many(list(refused.items()))
    for topic, response in (("site7/commands/a", "a/#"), ("site7/commands/b", "+")):
        refused[topic] = b"x"
        backend.publish(topic, response_topic=response)
    backend.publish("site7/commands/next")
    check(device.message().topic == "commands/next" and "DISCONNECT" not in bridge.log(),
          "an invalid response topic interrupts nothing")
    stream = Stream("devices/1")
    stream.send(node, 300, user="device", password="secret")  # above the Receive Maximum
    wait_until(lambda: read(mesh, "refused.jsonl").count("\n") == 6, "refused messages are saved")
    check({json.loads(line)["topic"] for line in read(mesh, "refused.jsonl").splitlines()}
          == set(refused), "with their topics")
    stream.expect(backend)
    os.rename(f"{mesh.folder}/refused.jsonl", f"{mesh.folder}/refused.1")
    write(mesh, "refused.jsonl", "")
    device.publish("devices/denied")
    wait_until(lambda: read(mesh, "refused.jsonl").count("\n") == 1, "the file can be rotated")


def failures_lose_nothing(mesh: Mesh) -> None:
    if in_own_network(failures_lose_nothing):
        Site(mesh).fail_everything(300)


def the_outbox_recovers_in_virtual_time(mesh: Mesh) -> None:
    script = mesh.run("outbox", ["node", f"{SOURCE}/tests/live/integrations/_bridge_outbox.mjs",
                                 str(EXAMPLE)])
    check(script.wait_exit() == 0, script.log())


def a_backlog_passes_brokers_that_throttle(mesh: Mesh) -> None:
    expect_backlogs(mesh, topics=20, count=120, rates=[None])


def a_slow_upload_is_no_dead_link_and_connack_is_heeded(mesh: Mesh) -> None:
    node, = cluster(mesh, 1)
    slow = Cloud(bytes_per_s=10000, server_keepalive=1)
    basic, paced = Cloud(qos_max=0, has_retain=0, session_expiry=3600), Cloud()
    bridges = [start_copy(mesh, node, "slow", slow), start_copy(mesh, node, "basic", basic, 50),
               start_copy(mesh, node, "paced", paced, 1)]
    for bridge in bridges:
        bridge.wait_log("forwarding;")
    device = connect(node)
    device.publish_many([("slow/picture", bytes(30000)), ("slow/reading", b"1")])
    device.publish("basic/reading", retain=True)
    device.publish_many([("paced/reading", b"1")] * 4)
    device.publish("paced/door", b"open", message_expiry=2)
    device.publish("paced/reading", b"2")
    wait_until(lambda: len(slow.accepted) == 2 and basic.accepted and len(paced.accepted) >= 5,
               "all messages arrive")
    check(paced.accepted[4][1] == b"2", f"an expired message is dropped: {paced.accepted}")
    bridges[2].wait_log("out: dropping messages that have expired")
    check(slow.keepalives == [15] and "resending" not in bridges[0].log(), bridges[0].log())
    check(basic.accepted == [("basic/reading", b"x", 0)], f"{basic.accepted}")
    for text in ("only QoS 0", "retains nothing", "only 3600 s"):
        check(text in bridges[1].log(), bridges[1].log())
    slow.is_frozen = True
    bridges[0].wait_log("not forwarding: .*Keepalive timeout")


def health_metrics_and_log_follow_the_brokers(mesh: Mesh) -> None:
    if not in_own_network(health_metrics_and_log_follow_the_brokers):
        return

    def get(path: str, port: int = 9100) -> tuple[int, str]:
        try:
            response = urllib.request.urlopen(f"http://127.0.0.1:{port}{path}")
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.read().decode()

    nodes, cloud = cluster(mesh, 1), start_mosquitto(mesh, CLOUD)
    bridge = start_bridge(mesh, nodes, words=["--monitor", "127.0.0.1:9100", "--log-format=json"],
                          remote={"urls": ["mqtt://127.0.0.1:1883"], "rate": 500})
    bridge.wait_log('"level":"info","event":"forwarding","local_session":"new"')
    idle = [socket.create_connection(("127.0.0.1", 9100)) for _ in range(40)]
    check(get("/healthz") == (200, "ok\n") and get("/")[0] == 404, "a forwarding copy is healthy")
    for sock in idle:
        sock.close()
    Stream("devices/1").send(nodes[0], 10)
    wait_until(lambda: 'forwarded_total{direction="out"} 10\n' in get("/metrics")[1], "counted")
    check('weft_bridge_rate_limit{direction="out"} 500\n' in get("/metrics")[1], "the rate")
    check('weft_bridge_expired_total{direction="out"} 0\n' in get("/metrics")[1], "none expired")
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "metrics"], input=get("/metrics")[1], text=True,
                       check=True)
    taken = start_bridge(mesh, nodes, "taken", ["--monitor", "127.0.0.1:9100"])
    check(taken.wait_exit() == 1 and "cannot listen at --monitor" in taken.log(), taken.log())
    standby = start_bridge(mesh, nodes, "standby",
                           ["--monitor=127.0.0.1:9101", "--log-format=text"])
    standby.wait_log(r"^\S+Z info standing-by\n")
    check(get("/healthz", 9101)[0] == 200, "so is one that stands by")
    cloud.kill()
    bridge.wait_log('"event":"not-forwarding"')
    status, why = get("/healthz")
    check(status == 503 and re.fullmatch("remote broker .*\n", why), why)
    check("weft_bridge_interruptions_total 1\n" in get("/metrics")[1], "the interruption counts")
    bridge.wait_log('"event":"standing-by"')  # while the other copy tries
    check(get("/healthz")[0] == 503, "standing by does not hide the outage")
    nodes[0].kill()
    standby.wait_log('warn not-forwarding why="local broker ')
    check(get("/healthz", 9101)[0] == 503, "a copy without weft cannot stand by")
    bridge.signal(signal.SIGTERM)
    check(bridge.wait_exit() == 0 and all(map(json.loads, bridge.log().splitlines())), bridge.log())


def mistakes_are_named(mesh: Mesh) -> None:
    nowhere = {"urls": ["mqtt://127.0.0.1:1"]}
    cases: dict[str, dict[str, Any]] = {
        "would loop": {"in": [{"topic": "+/devices/1"}]},
        "overlap": {"out": [{"topic": "a/#"}, {"topic": "a"}]},
        "at least 1": {"local": nowhere, "remote": {**nowhere, "rate": 0}},
        'belongs in "remote"': {"rate": 95},
        "needs HOST:PORT": {"words": ["--monitor", "9100"]},
        "text or json": {"words": ["--log-format=xml"]},
        "usage: node": {"words": ["--rate"]},
        "without credentials": {"local": {"urls": ["mqtt://u:hunter2@127.0.0.1:1"]}},
    }
    for number, (text, changes) in enumerate(cases.items()):
        bridge = start_bridge(mesh, [], f"bridge{number}", **changes)
        check(bridge.wait_exit() == 2 and text in bridge.log() and "hunter2" not in bridge.log(),
              bridge.log())


need_mosquitto()
run_tests([messages_cross_unchanged_or_are_set_aside, failures_lose_nothing,
           the_outbox_recovers_in_virtual_time, a_backlog_passes_brokers_that_throttle,
           a_slow_upload_is_no_dead_link_and_connack_is_heeded,
           health_metrics_and_log_follow_the_brokers, mistakes_are_named])
