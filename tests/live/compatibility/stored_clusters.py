"""An operator stops all three nodes of a release, and starts this build on their files
(_samples.py). The files of a crashed majority keep its sessions and their tombstones."""

import signal

import _mqtt
import _shared as shared
from _mesh import Mesh, Node, check, run_tests, wait_until
from _mqtt_nodes import return_to
from _partitions import CLIENT_PORT, enter_own_network
from _samples import Sample, check_undamaged, opens, writer
from _stored import call

NAMES = "abc"
PATHS = [f"prices/{number}" for number in range(12)]  # each node sequences some of them
ROLE = "role desk read:prices/**\n"


def start_three(mesh: Mesh, sample: Sample) -> list[Node]:
    """Starts nodes with the addresses and seeds that their state files record, and with the files
    that the release knows. Each release has its own addresses."""
    major, minor, patch = map(int, sample.version.split("."))
    hosts = [f"127.{major + 1}.{minor}.{10 * patch + index}" for index in (1, 2, 3)]
    nodes = []
    for name, host in zip(NAMES, hosts):
        settings = [f"host={host}", "expect=3", f"shared.file={name}.shared",
                    'permissions={"*": ["*"]}']
        settings += [f"topics.file={name}.topics"] * sample.is_at_least("0.3.0")
        settings += ["mqtt.host=127.0.0.1", "web.host=127.0.0.1"] * sample.is_at_least("0.4.0")
        launch = _mqtt.start if sample.is_at_least("0.4.0") else Mesh.start
        nodes.append(launch(mesh, name, *_mqtt.settings(*settings), port=CLIENT_PORT, seeds=hosts,
                            **sample.options))
    mesh.wait_agreed(*nodes)
    return nodes


@writer(since="0.2.0")
def stopped_cluster(mesh: Mesh, sample: Sample) -> None:
    nodes = start_three(mesh, sample)
    sample.ctl(nodes[0], "config", "push", "--force", "-", input=ROLE)
    sample.notes["version"] = shared.version(mesh, nodes[0])
    if sample.is_at_least("0.3.0"):
        sample.ctl(nodes[0], "topic", "keep", "chat", "--last", "10")
        for number, path in enumerate([*PATHS, "prices/removed"]):
            sample.ctl(nodes[number % 3], "topic", "set", path, f"price {number}")
        sample.ctl(nodes[1], "topic", "rm", "prices/removed")
        for node in nodes:
            sample.ctl(node, "topic", "publish", "chat", f"from {node.node_name}")
    if sample.is_at_least("0.4.0"):
        sample.ctl(nodes[2], "grant", "set", "ada", "channel=7")
        for number in range(6):
            device = _mqtt.connect(nodes[number % 3], f"device{number}", persistent=True)
            device.subscribe("all", 1 + number // 3)
            device.disconnect()
        for node in nodes:
            _mqtt.connect(node).publish("all", node.node_name.encode(), 2)
    mesh.wait_agreed(*nodes)
    for node in nodes:
        node.signal(signal.SIGTERM)
    check([node.wait_exit() for node in nodes] == [0, 0, 0], "all stop cleanly")


def check_topics(sample: Sample, nodes: list[Node]) -> None:
    sample.ctl(nodes[1], "topic", "publish", "chat", "new")
    messages = [*enumerate([*(f"from {name}" for name in NAMES), "new"], start=1)]
    for node in nodes:
        values = {row.path: row.value for row in call(node, lambda client: client.fetch("**"))}
        check(values == {path: f"price {number}" for number, path in enumerate(PATHS)},
              f"{node.name} has each value, and not the removed one: {values}")
        wait_until(lambda: messages == [(row["number"], row["value"])
                                        for row in sample.rows(node, "topic", "history", "chat")],
                   f"{node.name} continues the history without a gap")


def check_sessions(nodes: list[Node]) -> None:
    for node in nodes:
        record, = call(node, lambda client: client.grants()).records
        check([*record.grants["channel"]] == ["7"], f"{node.name} has the grant: {record}")
    publisher = _mqtt.connect(nodes[0])
    publisher.publish("all", b"new", 2)
    for number in range(6):  # at another node than before
        device = return_to(nodes[(number + 1) % 3], f"device{number}")
        _mqtt.expect_messages(device, publisher, [b"a", b"b", b"c", b"new"])


@opens(stopped_cluster)
def three_new_nodes_start_on_the_files(mesh: Mesh, sample: Sample) -> None:
    nodes = start_three(mesh, sample)
    for node in nodes:
        check(shared.version(mesh, node) == sample.notes["version"] and
              ROLE in shared.pull(mesh, node), f"{node.name} has the shared configuration")
    if sample.is_at_least("0.3.0"):
        check_topics(sample, nodes)
        sample.ctl(nodes[0], "check", "cluster", "--nodes", "3", "--storage")
    if sample.is_at_least("0.4.0"):
        check_sessions(nodes)
    check_undamaged(sample, *nodes)


MAJORITY = ("sessions.safety=majority", "writes.min_members=2", "topics.fsync=always",
            "topics.wait=1s", "expect=3")


def start_majority(mesh: Mesh, sample: Sample, names: str) -> list[Node]:
    nodes: list[Node] = []
    for name in names:
        settings = _mqtt.settings(f"topics.file={name}.topics", *MAJORITY)
        nodes.append(_mqtt.start(mesh, name, *settings, seeds=nodes[:1], **sample.options))
    mesh.wait_ready(*nodes)
    return nodes


@writer(since="0.6.0")
def crashed_majority(mesh: Mesh, sample: Sample) -> None:
    """The host `c` crashes, and its file keeps two sessions that end afterwards. Then `a` and `b`
    crash, and `a` stays down. Only the file of `b` has the tombstones and the later message."""
    a, b, c = start_majority(mesh, sample, NAMES)
    mesh.wait_agreed(a, b, c)
    for name in ("kept", "discarded", "closed"):
        device = _mqtt.connect(c, name, persistent=True)
        device.subscribe("data", 2)
        device.disconnect()
    _mqtt.connect(c).publish("data", b"with three nodes", 2)
    c.kill()
    for name in ("discarded", "closed"):
        return_to(a, name, acknowledges=False).disconnect()
    _mqtt.connect(a, "discarded").disconnect()
    sample.ctl(a, "session", "close", "-f", "$Name is 'closed'")
    _mqtt.connect(a).publish("data", b"with two nodes", 2)
    a.kill()
    b.kill()


def check_majority(mesh: Mesh, sample: Sample) -> None:
    b, c = start_majority(mesh, sample, "bc")
    device, publisher = return_to(c, "kept"), _mqtt.connect(b)
    publisher.publish("data", b"new", 2)
    _mqtt.expect_messages(device, publisher, [b"with three nodes", b"with two nodes", b"new"])
    for name in ("discarded", "closed"):
        check(not _mqtt.connect(c, name, persistent=True).connack.is_present, f"it stays {name}")
    check_undamaged(sample, b, c)


@opens(crashed_majority)
def majority_sessions_and_tombstones_are_read(mesh: Mesh, sample: Sample) -> None:
    check_majority(mesh, sample)


if __name__ == "__main__":
    enter_own_network()
    run_tests([three_new_nodes_start_on_the_files, majority_sessions_and_tombstones_are_read])
