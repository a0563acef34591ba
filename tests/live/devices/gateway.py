"""What devices and their operators see of rate limits, content types and pushed subscriptions."""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import _mqtt  # noqa: E402
from _mesh import Mesh, check, run_tests  # noqa: E402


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


run_tests([a_publisher_that_is_not_read_gets_pingresp])
