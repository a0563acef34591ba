"""Any number of nodes can stop at once without losing a durable session."""

import _mqtt
from _elastic import Elastic, stop_several
from _mesh import check, run_tests


def two_of_five_stop(mesh):
    stop_several(mesh, 5, 3)


def all_nodes_stop_and_return(mesh):
    cluster = Elastic(mesh, 3, "expect=3", has_files=True)
    names = cluster.create(30)
    cluster.broadcast(b"kept")
    cluster.stop_and_remove(*cluster)
    Elastic(mesh, 3, "expect=3", has_files=True).verify(names, [b"kept"])


def a_drained_volume_revives_nothing(mesh):
    cluster = Elastic(mesh, 2, has_files=True)
    names = cluster.create(10)
    cluster.broadcast(b"kept")
    cluster.stop_and_remove(cluster[1])
    cluster.kill_and_remove(cluster[0])
    mesh.wait_ready(drained := cluster.add(name="n1"))
    check(not any(_mqtt.connect(drained, name, persistent=True).connack.is_present
                  for name in names), "its sessions file is empty")
    cluster.kill_and_remove(drained)
    mesh.wait_ready(cluster.add(name="n0"))
    cluster.verify(names, [b"kept"])


def an_incomplete_drain_fails_and_keeps_its_file(mesh):
    cluster = Elastic(mesh, 2, "sessions.max=30", "copies.number=0", "drain.limit=4s",
                      has_files=True)
    names, leaving = cluster.create(44), cluster[1]
    cluster.broadcast(b"kept")
    cluster.stop_and_remove(leaving, code=1)
    leaving.wait_log(r" drain-incomplete sessions=[1-9]")
    cluster.add(name="n1")
    cluster.wait_agreed()
    cluster.verify(names, [b"kept"])


def a_drain_without_reachable_members_fails(mesh):
    cluster = Elastic(mesh, 2, has_files=True)
    last = cluster[0]
    cluster.kill_and_remove(cluster[1])
    cluster.wait_agreed()
    cluster.create(10)
    cluster.stop_and_remove(last, code=1)
    last.wait_log(" drain-incomplete sessions=10 .*no member stays")


def a_zone_fails(mesh):
    cluster = Elastic(mesh, 0)
    for index in range(6):
        cluster.add(f"zone=z{index % 3}", name=f"n{index}")
    cluster.wait_agreed()
    names = cluster.create(60, cluster[::3])
    cluster.broadcast(b"kept")
    cluster.kill_and_remove(*cluster[::3])
    cluster.wait_agreed()
    cluster.verify(names, [b"kept"])


run_tests([two_of_five_stop, all_nodes_stop_and_return, a_drained_volume_revives_nothing,
           an_incomplete_drain_fails_and_keeps_its_file, a_drain_without_reachable_members_fails,
           a_zone_fails])
