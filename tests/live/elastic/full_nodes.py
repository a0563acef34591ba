"""A node that fills up passes offline sessions on, and a full one forgets none."""

import _mqtt
from _elastic import Elastic, restart_small_nodes
from _mesh import check, run_tests, wait_until


def small_nodes_keep_all_sessions(mesh):
    restart_small_nodes(mesh, 3)


def orphans_wait_for_a_new_node(mesh):
    cluster = Elastic(mesh, 1, "sessions.max=300")
    # Two nearly full nodes would pass sessions around.
    cluster.add("sessions.max=1000", name="n1")
    cluster.wait_agreed()
    names = cluster.create(580)
    cluster.broadcast(b"kept")
    cluster.kill_and_remove(cluster[1])
    cluster[0].wait_log(r" sessions-unhosted sessions=\d+ session=")
    wait_until(lambda: cluster.gauges("sessions_unhosted")[0] >= 580 - 300 - 256,
               "they are counted")
    check(cluster.gauges("capacity_permille")[0] > 1000, "the node is over its capacity")
    cluster.add("sessions.max=1000", name="n2")
    cluster.wait_agreed()
    wait_until(lambda: cluster.gauges("sessions_unhosted") == [0, 0], "all are hosted")
    cluster.verify(names, [b"kept"])


def a_full_holder_refuses_single_replicas(mesh):
    cluster = Elastic(mesh, 2)
    small = cluster.add("memory.inboxes=1MiB", name="small")
    cluster.wait_agreed()
    names, payload = cluster.create(40, cluster[:1]), b"x" * 300000
    _mqtt.connect(cluster[0]).publish_many([(name, payload) for name in names])
    wait_until(lambda: mesh.counters(small)["copies_refused"] > 0, "replicas are refused")
    cluster.wait_agreed()
    cluster.kill_and_remove(cluster[0])
    wait_until(lambda: sum(cluster.gauges("sessions_offline")) == 40, "each had a replica")
    for name in names:
        check(_mqtt.resume(cluster[0], name).message().payload == payload, f"{name} is intact")


def a_session_that_does_not_fit_is_refused_and_kept(mesh):
    cluster = Elastic(mesh, 2)
    small = cluster.add("memory.inboxes=1MiB", name="small")
    cluster.wait_agreed()
    names, payloads = cluster.create(1), [b"x" * 500000] * 8
    _mqtt.connect(cluster[0]).publish_many([("d0", payload) for payload in payloads])
    connack = _mqtt.Client(small).login("d0", clean=False, session_expiry=_mqtt.HOUR_S)
    check(connack.code != 0 and "does not fit" in connack.properties["reason"], f"{connack}")
    cluster.verify(names, payloads)


run_tests([small_nodes_keep_all_sessions, orphans_wait_for_a_new_node,
           a_full_holder_refuses_single_replicas, a_session_that_does_not_fit_is_refused_and_kept])
