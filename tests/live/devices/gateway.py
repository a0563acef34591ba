"""What devices and their operators see of rate limits, content types and subscriptions."""

import signal
import socket
import struct
import time

import _mqtt
from _mesh import Mesh, check, run_tests, wait_until


def a_publisher_that_is_not_read_gets_pingresp(mesh: Mesh) -> None:
    """They exceed Receive Maximum, so the node does not read ahead to their PINGREQ."""
    [a] = _mqtt.cluster(mesh, 1, *_mqtt.settings("sessions.bytes_per_second=1KiB",
                                                 "mqtt.receive_max=1"))
    cameras = [_mqtt.Client(a, version) for version in (_mqtt.V3, _mqtt.V5)]
    started = time.monotonic()
    for camera in cameras:  # The second picture waits for five minutes.
        pictures = [_mqtt.publish_packet(camera.version, "t", bytes(300_000), 1, id)
                    for id in (1, 2, 3)]
        camera.send(_mqtt.connect_packet(camera.version, "", keepalive=2) + b"".join(pictures) +
                    _mqtt.packet(_mqtt.PINGREQ))
    for camera in cameras:
        kinds = sorted(got.kind for _ in range(4) if (got := camera.receive()))
        check(kinds[0] == _mqtt.CONNACK and kinds[2:] == [_mqtt.PINGRESP] * 2, f"{kinds}")
        check(time.monotonic() - started > 4, "each follows a whole keepalive of silence")
        camera.close()
    a.wait_log("mqtt-unread")
    wait_until(lambda: mesh.counters(a)["mqtt_read_ahead_full"] == 2, "both are counted")


def a_throttled_publisher_gets_the_pingresp_that_it_requests(mesh: Mesh) -> None:
    """Its PINGREQ is behind 1.5 MB, which take 5 s. Acknowledgements arrive all the time."""
    [a] = _mqtt.cluster(mesh, 1, *_mqtt.settings("sessions.bytes_per_second=256KiB"))
    camera = _mqtt.connect(a, keepalive=1)
    camera.send(b"".join(_mqtt.publish_packet(_mqtt.V5, "t", bytes(50_000), 1, id)
                         for id in range(1, 31)) + _mqtt.packet(_mqtt.PINGREQ))
    kinds = [got.kind for _ in range(31) if (got := camera.receive())]
    check(kinds.count(_mqtt.PUBACK) == 30, f"{kinds}")
    check(kinds[-10:] == [_mqtt.PUBACK] * 10, f"PINGRESP overtakes more than 256 KiB: {kinds}")


def a_publisher_that_receives_acknowledgements_gets_no_pingresp(mesh: Mesh) -> None:
    """Paho for Java disconnects at one. The node does not read for over half of the keepalive."""
    [a] = _mqtt.cluster(mesh, 1, *_mqtt.settings("sessions.bytes_per_second=256KiB"))
    camera = _mqtt.connect(a, version=_mqtt.V3, keepalive=4)
    camera.publish_many([("t", bytes(50_000))] * 28)


def a_publish_does_not_overtake_its_subscription(mesh: Mesh) -> None:
    """The stopped member cannot confirm the subscription, so the PUBLISH waits to its limit."""
    a, b = _mqtt.cluster(mesh, 2, *_mqtt.settings("gossip.period_ms=5000"))  # it stays a member
    reader, asker = _mqtt.connect(a), _mqtt.connect(a)
    reader.subscribe("ask")
    b.signal(signal.SIGSTOP)
    started = time.monotonic()
    asker.send(b"".join(_mqtt.subscribe_packet(_mqtt.V5, [(f"replies/{id}", 1)], id) +
                        _mqtt.publish_packet(_mqtt.V5, "ask", b"%d" % id) for id in range(1, 201)))
    check(reader.message().payload == b"1", "the first message")
    check(time.monotonic() - started > 0.5, "it has waited")
    check(all(reader.message().payload == b"%d" % id for id in range(2, 201)), "the others follow")
    asker.ping()  # no SUBACK has come
    b.signal(signal.SIGCONT)
    asker.expect(_mqtt.SUBACK, 1)


def a_waiting_publish_survives_the_reset_of_its_connection(mesh: Mesh) -> None:
    a, b = _mqtt.cluster(mesh, 2)
    reader, device = _mqtt.connect(a), _mqtt.connect(a, will=_mqtt.Will("t"))
    reader.subscribe("t")
    b.signal(signal.SIGSTOP)
    device.send(_mqtt.subscribe_packet(_mqtt.V5, [("replies", 1)]) + _mqtt.packet(_mqtt.PINGREQ) +
                _mqtt.publish_packet(_mqtt.V5, "t", b"first"))
    device.expect(_mqtt.PINGRESP)
    device.send(_mqtt.publish_packet(_mqtt.V5, "t", b"last") + _mqtt.packet(_mqtt.DISCONNECT))
    device.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    device.close()
    b.signal(signal.SIGCONT)
    _mqtt.expect_messages(reader, reader, [b"first", b"last"])


def a_controller_subscribes_a_device(mesh: Mesh) -> None:
    [a] = _mqtt.cluster(mesh, 1)
    device, writer = _mqtt.connect(a, "pump"), _mqtt.connect(a)
    device.subscribe("own")
    writer.publish("news", b"retained", retain=True)
    mesh.ctl(a, "session", "subscribe", "-f", "$Name is 'pump'", "news")
    got = device.message()
    check((got.payload, got.retain) == (b"retained", True), f"{got}")
    device.acknowledge(got)
    writer.publish("news", b"message")
    got = device.message()
    check((got.payload, got.qos) == (b"message", 1), f"{got}")
    device.acknowledge(got)
    mesh.ctl(a, "session", "unsubscribe", "-f", "$Name is 'pump'", "news")
    writer.publish("news", b"unwanted")
    writer.publish("own", b"last")
    check(device.message().payload == b"last", "the subscription has ended")


def a_content_type_makes_messages_and_wills_binary(mesh: Mesh) -> None:
    [a] = _mqtt.cluster(mesh, 1)
    protobuf = "application/x-protobuf"
    device = _mqtt.connect(a, will=_mqtt.Will("will", b" 1", 1, True, {"content_type": protobuf}))
    device.publish("typed", b" 1", retain=True, content_type=protobuf)
    device.publish("plain", b" 1", retain=True)
    device.close()
    wait_until(lambda: {row["path"]: row["type"] for row in mesh.json(a, "topic", "ls")["topics"]}
               == {"will": "binary", "typed": "binary", "plain": "json"}, "the types of the values")


run_tests([a_publisher_that_is_not_read_gets_pingresp,
           a_throttled_publisher_gets_the_pingresp_that_it_requests,
           a_publisher_that_receives_acknowledgements_gets_no_pingresp,
           a_publish_does_not_overtake_its_subscription,
           a_waiting_publish_survives_the_reset_of_its_connection,
           a_controller_subscribes_a_device,
           a_content_type_makes_messages_and_wills_binary])
