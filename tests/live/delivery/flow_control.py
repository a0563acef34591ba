"""MQTT clients that mosquitto tolerates keep their connections, their order and their messages."""

from _mesh import check, run_tests, wait_until
from _mqtt import (PUBACK, PUBREC, PUBREL, V3, V5, ack_packet, cluster, connect, expect_messages,
                   publish_packet, settings)


def an_oversized_publish_is_acknowledged_and_dropped_before_version_5(mesh):
    [a] = cluster(mesh, 1)
    reader, writer = connect(a), connect(a, "bridge", V3, persistent=True)
    reader.subscribe("t")
    for qos in range(3):
        writer.publish("t", bytes(3 << 20), qos, retain=True)
        writer.publish("t", b"%d" % qos, qos)
    expect_messages(reader, writer, [b"0", b"1", b"2"])
    a.wait_log("mqtt-rejected .*messages.max_bytes")
    a.wait_log(r"publish-refused path=t .* 31457\d\d bytes .* 1040384 .*name=bridge")


def a_burst_beyond_receive_maximum_is_slowed_down(mesh):
    [a] = cluster(mesh, 1, *settings("mqtt.receive_max=10"))
    writer = connect(a)
    writer.send(b"".join(publish_packet(V5, "t", b"x", 1, id) for id in range(1, 1501)))
    check(all(writer.expect(PUBACK, id).code == 0 for id in range(1, 1501)), "all are accepted")


def only_bytes_bound_a_backlog_by_default(mesh):
    [a] = cluster(mesh, 1)
    reader, writer = connect(a), connect(a)
    reader.subscribe("t", 0)
    payloads = [b"%200d" % number for number in range(20000)]
    writer.send(b"".join(publish_packet(V5, "t", payload, 0) for payload in payloads))
    writer.publish("other")
    expect_messages(reader, writer, payloads)


def missing_acknowledgements_stop_nothing(mesh):
    a, _ = cluster(mesh, 2)
    reader, writer = connect(a, "r", V3, persistent=True, acknowledges=False), connect(a, "w", V3)
    reader.subscribe("t", 2)
    for payload, qos in ((b"puback", 1), (b"pubrec", 2), (b"pubcomp", 2)):
        writer.publish("t", payload, qos)
        last = reader.message()
    reader.send(ack_packet(PUBREC, last.id))
    check(reader.message().kind == PUBREL, "the third message is released")
    batch, again = b"".join(publish_packet(V3, "t", b"x", 1, id + 1) for id in range(1000)), []
    for _ in range(67):
        writer.send(batch)
        writer.read(4 * 1000)
        acks = []
        while len(acks) < 1000:
            got = reader.message()
            if got.payload == b"x":
                acks.append(ack_packet(PUBACK, got.id))
            else:
                again.append(got.payload)
                reader.acknowledge(got)
        reader.send(b"".join(acks))
    check(again == [b"", b"puback"], f"QoS 2 is released, and QoS 1 delivered again: {again}")
    check(mesh.counters(a)["emit_ack_overdue"] == 3, "all three are counted")


def a_publisher_keeps_its_order_across_qos_levels(mesh):
    a, b = cluster(mesh, 2)
    readers = [connect(b, "far", persistent=True), connect(a, "near", V3, persistent=True)]
    for reader in readers:
        reader.subscribe("t")
    writer, levels = connect(a, "writer", persistent=True), [1, 0, 2, 0, 0] * 20
    writer.send(b"".join(publish_packet(V5, "t", b"%d" % i, qos, i + 1, retain=i < 50)
                         for i, qos in enumerate(levels)))
    for reader in readers:
        got = [int(reader.message().payload) for _ in levels]
        check(got == list(range(len(levels))), f"the order is kept: {got}")
    late = connect(b)
    late.subscribe("t")
    check(late.message().payload == b"49", "the last retained value stays")


def only_retained_messages_wait_for_a_stalled_window(mesh):
    [a] = cluster(mesh, 1)
    reader, writer = connect(a, receive_max=1, acknowledges=False), connect(a)
    reader.subscribe("t")
    for payload, qos, retain in ((b"first", 1, 0), (b"old", 1, 1), (b"live", 0, 0), (b"new", 0, 1)):
        writer.publish("t", payload, qos, retain=retain)
    first = reader.message()
    check(reader.message().payload == b"live", "QoS 0 still arrives")
    reader.acknowledges = True
    reader.acknowledge(first)
    expect_messages(reader, writer, [b"old", b"new"])


def a_busy_member_gives_up_its_share(mesh):
    a, b = cluster(mesh, 2)
    busy = connect(b, "busy", persistent=True, receive_max=1, acknowledges=False)
    idle, writer = connect(a), connect(a)
    for member in (busy, idle):
        member.subscribe("$share/g/jobs")
    writer.publish_many([("jobs", b"%d" % number) for number in range(40)])
    held = busy.message()
    done = [held] + [idle.message() for _ in range(39)]
    check(sorted(int(got.payload) for got in done) == list(range(40)), "the backlog moves")
    for qos in (0, 0, 1, 1, 2, 2):
        writer.publish("jobs", b"new", qos)
        check(idle.message().payload == b"new", "new messages go to the idle member")
    busy.acknowledge(held)

    def has_work():
        writer.publish("jobs", qos=0)
        busy.ping()
        return busy.messages
    wait_until(has_work, "a member that has caught up takes turns again")


run_tests([an_oversized_publish_is_acknowledged_and_dropped_before_version_5,
           a_burst_beyond_receive_maximum_is_slowed_down, only_bytes_bound_a_backlog_by_default,
           missing_acknowledgements_stop_nothing, a_publisher_keeps_its_order_across_qos_levels,
           only_retained_messages_wait_for_a_stalled_window, a_busy_member_gives_up_its_share])
