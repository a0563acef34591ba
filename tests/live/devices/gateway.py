"""What devices and their operators see of rate limits, content types and pushed subscriptions."""

import _mqtt
from _mesh import Mesh, check, run_tests, wait_until


def a_publisher_that_is_not_read_gets_pingresp(mesh: Mesh) -> None:
    [a] = _mqtt.cluster(mesh, 1, *_mqtt.settings("sessions.bytes_per_second=1KiB"))
    cameras = [_mqtt.Client(a, version) for version in (_mqtt.V3, _mqtt.V5)]
    for camera in cameras:  # The second picture waits for five minutes.
        pictures = [_mqtt.publish_packet(camera.version, "t", bytes(300_000), 1, id)
                    for id in (1, 2)]
        camera.send(_mqtt.connect_packet(camera.version, "", keepalive=4) + b"".join(pictures) +
                    _mqtt.packet(_mqtt.PINGREQ))
    for camera in cameras:
        kinds = sorted(got.kind for _ in range(4) if (got := camera.receive()))
        check(kinds[0] == _mqtt.CONNACK and kinds[2:] == [_mqtt.PINGRESP] * 2, f"{kinds}")
        camera.close()


def a_controller_subscribes_a_device_only_to_values(mesh: Mesh) -> None:
    [a] = _mqtt.cluster(mesh, 1)
    device, writer = _mqtt.connect(a, "pump"), _mqtt.connect(a)
    [row] = mesh.json(a, "session", "ls", "-f", "$Name is 'pump'")["sessions"]
    for target, is_noted in (([row["id"]], True), (["-f", "$Name is 'pump' or has x"], True),
                             (["-f", "all", "--dry-run"], True),
                             (["-f", "not $Transport is 'mqtt'"], False)):
        _, notes = mesh.ctl(a, "session", "subscribe", *target, "news", code=None)
        check(("receive only topic values" in notes) == is_noted, f"{target}: {notes}")
    writer.publish("news", b"message")
    writer.publish("news", b"1", retain=True)
    mesh.ctl(a, "topic", "set", "news", "2")
    got = device.message()
    check((got.payload, got.qos) == (b"2", 0), f"{got}")


def a_content_type_makes_messages_and_wills_binary(mesh: Mesh) -> None:
    [a] = _mqtt.cluster(mesh, 1, *_mqtt.settings("mqtt.payloads=content_type"))
    protobuf = "application/x-protobuf"
    device = _mqtt.connect(a, will=_mqtt.Will("will", b" 1", 1, True, {"content_type": protobuf}))
    device.publish("typed", b" 1", retain=True, content_type=protobuf)
    device.publish("plain", b" 1", retain=True)
    device.close()
    wait_until(lambda: {row["path"]: row["type"] for row in mesh.json(a, "topic", "ls")["topics"]}
               == {"will": "binary", "typed": "binary", "plain": "json"}, "the types of the values")


run_tests([a_publisher_that_is_not_read_gets_pingresp,
           a_controller_subscribes_a_device_only_to_values,
           a_content_type_makes_messages_and_wills_binary])
