"""A rolling upgrade from the latest release and the rollback keep durable sessions and stored
values, while a client publishes to them. Subscriptions that clients make and cancel on old and new
nodes on the way stay as they were confirmed. Meanwhile, programs publish and subscribe with that
release's C, JavaScript and Python libraries: none of their calls may fail, and each subscriber
receives each message once and in order."""

import concurrent.futures
import os
import subprocess
import sys

import _mqtt
from _elastic import Elastic
from _mesh import BIN, check, need, outlast_cold_start
from _node_losses import Losses, Publisher, Subscriber
from _partitions import CLIENT_PORT, WEB_PORT, enter_own_network
from _releases import run_with_release
from _stored import stop

MESSAGES_MAX = 150  # per restart, so that all fit into a default inbox


class Libraries(Losses):
    """The clients of _node_losses.py as the release has them, which use the libraries beside them.
    They know the addresses of all nodes."""

    def __init__(self, cluster, release):
        mesh, helpers = cluster.mesh, release.source / "tests" / "live" / "helpers"
        self.mesh, self.nodes, self.publishers = mesh, cluster, {}
        program = os.path.join(mesh.folder, "durable")
        subprocess.run(["cc", "-DINTERVAL_MS=50", "-I", release.source / "client", "-o", program,
                        helpers / "_durable.c", release.library], check=True)
        prefix = ["env", f"LD_LIBRARY_PATH={release.library.parent}", f"PYTHONPATH={helpers}",
                  f"WEFT_SOURCE={release.source}"]
        ports = ",".join(node.clients for node in cluster)
        urls = ",".join(f"ws://127.0.0.1:{node.web}/weft" for node in cluster)
        clients = {"c": ([program], ports),
                   "javascript": (["node", str(helpers / "_durable.mjs")], urls),
                   "python": ([sys.executable, "-B", str(helpers / "_durable.py")], ports)}
        outlast_cold_start()
        mesh.ctl(cluster[0], "topic", "keep", "loss/**", "--last", "10000")
        self.subscribers = [Subscriber(mesh, f"{name} subscriber",
                                       [*prefix, *words, "subscribe", servers, "loss/**"])
                            for name, (words, servers) in clients.items()]
        self.wait(lambda: all(each.is_ready for each in self.subscribers), "all have subscribed")
        for name, (words, servers) in clients.items():
            self.publishers[name] = Publisher(mesh, f"{name} publisher", [
                *prefix, *words, "publish", servers, f"loss/{name}", name])
        self.wait_progress()


def add_node(cluster, name, programs):
    """Starts a node at the addresses that its name always has."""
    offset = 10 * int(name[1:])
    cluster.add(f"web.port={WEB_PORT + offset}", name=name, port=CLIENT_PORT + offset,
                programs=programs)


def restart_oldest(cluster, programs):
    old = cluster[0]
    cluster.stop_and_remove(old)
    add_node(cluster, old.node_name, programs)
    cluster.mesh.ctl(cluster[0], "-t", "50s", "check", "cluster", "--nodes", "3")


def publish_during_restart(cluster, programs, sent):
    writer = _mqtt.connect(cluster[1])
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        restart = pool.submit(restart_oldest, cluster, programs)
        for _ in range(MESSAGES_MAX):
            sent.append(b"%d" % len(sent))
            writer.publish("all", sent[-1])
            writer.publish(f"values/{len(sent)}", sent[-1], retain=True)
            if concurrent.futures.wait([restart], 0.03).done:
                break
        restart.result()
    writer.disconnect()


def change_subscriptions(cluster, step):
    """Each device visits another node than in the step before. It subscribes to two topics, and
    cancels one of that step's."""
    for number in range(len(cluster)):
        device = _mqtt.connect(cluster[(2 * number + step) % len(cluster)], f"roamer{number}",
                               persistent=True)
        check(device.connack.is_present == (step > 0), f"roamer{number} has its session")
        device.subscribe(f"steps/{step}/kept", 1)
        device.subscribe(f"steps/{step}/cancelled", 1)
        if step > 0:
            check(device.unsubscribe(f"steps/{step - 1}/cancelled") == [0], "it still exists")
        device.disconnect()


def verify_subscriptions(cluster, steps):
    writer = _mqtt.connect(cluster[0])
    topics = [f"steps/{step}/{fate}" for step in range(steps) for fate in ("kept", "cancelled")]
    for topic in topics:
        writer.publish(topic, topic.encode())
    expected = [topic.encode() for topic in [*topics[::2], topics[-1]]]
    for number, node in enumerate(cluster):
        _mqtt.expect_messages(_mqtt.resume(node, f"roamer{number}"), writer, expected)


def upgrade_and_roll_back(mesh, release, drain_limit):
    need("nodejs")
    cluster, sent = Elastic(mesh, 0, "expect=3", f"drain.limit={drain_limit}", has_files=True), []

    def start_release():
        for index in range(3):
            add_node(cluster, f"n{index}", release.programs)
        cluster.wait_agreed()

    start_release()
    names = cluster.create(30)
    change_subscriptions(cluster, 0)
    libraries = Libraries(cluster, release)
    for step, programs in enumerate([BIN] * 3 + [release.programs] * 3, start=1):
        publish_during_restart(cluster, programs, sent)
        change_subscriptions(cluster, step)
        libraries.wait_progress()
    published = libraries.finish()
    for subscriber in libraries.subscribers:
        stop(subscriber.process)
    cluster.stop_and_remove(*cluster)
    start_release()  # from the files alone
    cluster.verify(names, sent)
    verify_subscriptions(cluster, step + 1)
    reader = _mqtt.connect(cluster[0])
    reader.subscribe("values/#", 1)
    check({reader.message().payload for _ in sent} == set(sent), "all values are retained")
    counts = {name: publisher.acked for name, publisher in libraries.publishers.items()}
    print(f"  {len(sent)} messages reached {len(names)} sessions; the libraries published "
          f"{counts}, and {len(libraries.subscribers)} subscribers received all {published}")


def nothing_is_lost_with_the_default_drain(mesh, release):
    upgrade_and_roll_back(mesh, release, "auto")


def nothing_is_lost_with_a_full_drain(mesh, release):
    upgrade_and_roll_back(mesh, release, "25s")


enter_own_network()
run_with_release([nothing_is_lost_with_the_default_drain, nothing_is_lost_with_a_full_drain])
