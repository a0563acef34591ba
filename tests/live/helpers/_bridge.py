"""_bridge.py - runs examples/bridge between a cluster and mosquitto.

The ctest fixture bridge_packages installs its packages, because the tests have no network.
"""

import contextlib
import json
import pathlib
import shutil
import signal
import time
from typing import Any, Sequence

from _mesh import BIN, SOURCE, Mesh, Process, check, wait_until
from _mqtt import Client, cluster, connect
from _brokers import start_mosquitto, write
from _proxy import Delay

PACKAGES = pathlib.Path(BIN).parent / "bridge"
EXAMPLE = pathlib.Path(SOURCE, "examples/bridge")
CLOUD = ("listener 1883 127.0.0.1\nallow_anonymous true\npersistence true\n"
         "max_queued_messages 1000000\n")


def guide_block(language: str) -> str:
    guide = pathlib.Path(SOURCE, "docs/guides/bridge.md").read_text()
    return guide.split(f"```{language}\n")[1].split("```")[0]


def start_bridge(mesh: Mesh, nodes: list[Any], label: str = "bridge",
                 words: Sequence[str] = (), **changes: Any) -> Process:
    folder = pathlib.Path(mesh.folder, "example")
    if not folder.exists():
        shutil.copytree(EXAMPLE, folder, ignore=shutil.ignore_patterns("node_modules"))
        (folder / "node_modules").symlink_to(PACKAGES / "node_modules")
    config = {**json.loads((EXAMPLE / "bridge.json").read_text()),
              "local": {"urls": [f"mqtt://127.0.0.1:{node.mqtt[1]}" for node in nodes]},
              "remote": {"urls": ["mqtt://127.0.0.1:1883"]}, **changes}
    return mesh.run(label, ["node", str(folder / "bridge.mjs"), *words,
                            write(mesh, f"{label}.json", json.dumps(config))])


class Stream:
    """Numbered messages of 100 bytes in one direction."""

    def __init__(self, topic: str) -> None:
        self.topic, self.sent, self.received, self.repeats = topic, 0, 0, 0

    def send(self, broker: Any, count: int, **login: Any) -> None:
        with contextlib.closing(connect(broker, **login)) as writer:
            writer.publish_many([(self.topic, b"%100d" % (self.sent + at)) for at in range(count)])
        self.sent += count

    def expect(self, reader: Client) -> None:
        """Checks that all messages arrive, in order apart from repeats."""
        while self.received < self.sent:
            number = int(reader.message().payload)
            check(number <= self.received, f"{self.topic}: {self.received} precedes {number}")
            self.repeats += number < self.received
            self.received += number == self.received


class Site:
    """Three nodes and a bridge, with a round trip of 50 ms to mosquitto."""

    def __init__(self, mesh: Mesh) -> None:
        self.mesh = mesh
        self.nodes = cluster(mesh, 3, "--set", "sessions.inbox_messages=100000",
                             "--set", "sessions.inbox_bytes=64MiB")
        self.up, self.down = Stream("devices/1"), Stream("site7/commands/1")
        self.start_cloud()
        Delay("127.0.0.1:1883", 0.025, listen=("127.0.0.1", 1884))
        self.device = connect(self.nodes[2], "device", persistent=True)
        self.device.subscribe("commands/#")
        self.bridge = self.start_copy("first")
        self.bridge.wait_log("forwarding;")

    def start_cloud(self) -> None:
        self.cloud = start_mosquitto(self.mesh, f"{CLOUD}max_inflight_messages 1024\n")
        self.backend = connect(self.cloud, "backend", persistent=True)
        self.backend.subscribe("site7/devices/#")

    def start_copy(self, label: str) -> Process:
        return start_bridge(self.mesh, self.nodes, label,
                            remote={"urls": ["mqtt://127.0.0.1:1884"]})

    def expect_all(self, after: str) -> None:
        started = time.monotonic()
        self.up.expect(self.backend)
        self.down.expect(self.device)
        print(f"  {after}: complete after {time.monotonic() - started:.1f} s; so far "
              f"{self.up.sent} out, {self.down.sent} in, "
              f"{self.up.repeats + self.down.repeats} repeats", flush=True)

    def fail_everything(self, count: int) -> None:
        """Kills the bridge's node, and then the bridge while mosquitto is down."""
        for node in self.nodes:
            wait_until(lambda: self.mesh.counters(node)["sessions_unreplicated"] == 0, "replicas")
        self.up.send(self.nodes[2], count)
        self.down.send(self.cloud, count)
        self.nodes[0].kill()
        self.expect_all("a node's kill")
        self.start_copy("second").wait_log("standing by|forwarding;")
        self.down.send(self.cloud, count)
        self.up.send(self.nodes[2], count)
        self.cloud.signal(signal.SIGTERM)
        self.cloud.wait_exit()
        self.up.send(self.nodes[2], count)
        self.bridge.kill()
        self.start_cloud()
        self.expect_all("the bridge's kill during an outage")
