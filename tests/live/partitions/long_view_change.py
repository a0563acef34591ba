"""long_view_change.py - more topics than the 2^20 terms of an era are written before and after a
node's loss. Creating them changes the view, and rewriting them does not."""

import struct

import _partitions
from _mesh import check, run_tests, sized, wait_until
from _mqtt import V3, connect, expect_messages, publish_packet
from _mqtt_nodes import mqtt_cluster

TOPICS, BATCH = sized(1_060_000, 2_000_000), 500


def write_all(node, value):
    ids = range(1, BATCH + 1)
    packets = b"".join(publish_packet(V3, f"GROUP/{id}", value, 1, id, retain=True) for id in ids)
    acks = b"".join(struct.pack(">BBH", 0x40, 2, id) for id in ids)
    sock = connect(node, version=V3).sock
    with sock, sock.makefile("rb") as replies:
        for group in range(TOPICS // BATCH):
            sock.sendall(packets.replace(b"GROUP", b"%05d" % group))
            check(replies.read(len(acks)) == acks, f"all writes of group {group} are acknowledged")


def every_write_succeeds(mesh):
    a, b, c = mqtt_cluster(mesh, 3, "writes.min_members=2", "topics.max=4000000",
                           "memory.topics=1GiB")

    def count_views():
        return mesh.counters(a)["views_installed"]

    write_all(a, b"old")
    views = count_views()
    c.kill()
    wait_until(lambda: count_views() > views, "a view without the lost node")
    views = count_views()
    write_all(b, b"new")
    check(count_views() == views, "inherited topics use up no terms")
    mesh.wait_agreed(a, b)
    reader = connect(a)
    reader.subscribe("+/1", 1)
    expect_messages(reader, connect(a), [b"new"] * (TOPICS // BATCH))


_partitions.enter_own_network()
run_tests([every_write_succeeds])
