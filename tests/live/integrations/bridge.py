"""bridge.py - examples/bridge forwards both ways, and loses nothing in failures."""

import json
from typing import Any

from _bridge import CLOUD, Site, Stream, guide_block, start_bridge
from _mesh import SOURCE, Mesh, check, in_own_network, run_tests, wait_until
from _mqtt import connect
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
    links = mesh.run("links", ["node", f"{SOURCE}/tests/live/integrations/_bridge_link.mjs",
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


def failures_lose_nothing(mesh: Mesh) -> None:
    if in_own_network(failures_lose_nothing):
        Site(mesh).fail_everything(300)


def mistakes_are_named(mesh: Mesh) -> None:
    cases: dict[str, dict[str, Any]] = {
        "would loop": {"in": [{"topic": "+/devices/1"}]},
        "overlap": {"out": [{"topic": "a/#"}, {"topic": "a"}]},
        "without credentials": {"local": {"urls": ["mqtt://u:hunter2@127.0.0.1:1"]}},
    }
    for number, (text, changes) in enumerate(cases.items()):
        bridge = start_bridge(mesh, [], f"bridge{number}", **changes)
        check(bridge.wait_exit() == 2 and text in bridge.log() and "hunter2" not in bridge.log(),
              bridge.log())


need_mosquitto()
run_tests([messages_cross_unchanged_or_are_set_aside, failures_lose_nothing, mistakes_are_named])
