"""A rolling upgrade from a release and the rollback keep durable sessions and stored values, while
a client publishes to them. Subscriptions that clients make and cancel on old and new nodes on the
way stay as they were confirmed."""

import concurrent.futures

import _mqtt
from _elastic import Elastic
from _mesh import BIN, check
from _releases import for_releases, run_with_releases

MESSAGES_MAX = 150  # per restart, so that all fit into a default inbox


def restart_oldest(cluster, programs):
    old = cluster[0]
    cluster.stop_and_remove(old)
    cluster.add(name=old.node_name, programs=programs)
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


@for_releases(since="0.4.0")
def nothing_is_lost(mesh, release):
    cluster, sent = Elastic(mesh, 0, "expect=3", has_files=True), []

    def start_release():
        for index in range(3):
            cluster.add(name=f"n{index}", programs=release.programs)
        cluster.wait_agreed()

    start_release()
    names = cluster.create(30)
    change_subscriptions(cluster, 0)
    for step, programs in enumerate([BIN] * 3 + [release.programs] * 3, start=1):
        publish_during_restart(cluster, programs, sent)
        change_subscriptions(cluster, step)
    cluster.stop_and_remove(*cluster)
    start_release()  # from the files alone
    cluster.verify(names, sent)
    verify_subscriptions(cluster, step + 1)
    reader = _mqtt.connect(cluster[0])
    reader.subscribe("values/#", 1)
    check({reader.message().payload for _ in sent} == set(sent), "all values are retained")
    print(f"  {len(sent)} messages reached {len(names)} sessions")


run_with_releases([nothing_is_lost])
