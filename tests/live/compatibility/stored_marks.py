"""The sessions file of 0.4.0 keeps a mark for each node that has ever sent a session a message.
These marks leave the memory of this build, and then the file (_samples.py)."""

import re

import _mqtt
from _marks import DEVICES, NODES, broadcast, wait_small
from _mesh import Mesh, check, run_tests, wait_until
from _samples import Sample, opens, writer
from _stored import stop


@writer(since="0.4.0", until="0.4.0")
def marks(mesh: Mesh, sample: Sample) -> None:
    host = _mqtt.start(mesh, "n0", "--set", "topics.file=topics", **sample.options)
    mesh.wait_ready(host)
    devices = [_mqtt.connect(host, f"d{at}", persistent=True) for at in range(DEVICES)]
    for device in devices:
        device.subscribe("command")
    for index in range(1, NODES + 1):
        mesh.wait_ready(node := _mqtt.start(mesh, f"n{index}", seeds=[host], **sample.options))
        broadcast(node, devices)
        stop(node)
    stop(host)
    sample.notes["instance"] = re.findall(r" name=n1 .* instance=(\w+)", host.log())[0]


@opens(marks)
def marks_from_a_file_expire(mesh: Mesh, sample: Sample) -> None:
    file = sample.folder / "topics.sessions"
    origin = int(sample.notes["instance"], 16).to_bytes(8, "little")
    check(file.read_bytes().count(origin) >= DEVICES, "each session names the departed node")
    node = _mqtt.start(mesh, "n0", *_mqtt.settings("topics.file=topics", "topics.wait=1s",
                                                   "topics.purge=1m"), **sample.options)
    mesh.wait_ready(node)
    wait_small(mesh, node)
    broadcast(node, [_mqtt.resume(node, f"d{at}") for at in range(DEVICES)])
    wait_until(lambda: origin not in file.read_bytes(), "a compaction removes it", limit_s=180)


if __name__ == "__main__":
    run_tests([marks_from_a_file_expire])
