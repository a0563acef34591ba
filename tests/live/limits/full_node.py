"""Without any quota, a tenant that reaches a limit of the node does not stop the others."""

import http.client
import re

import _mqtt
import _tenants
from _mesh import check, run_tests, wait_until
from _mqtt import expect_messages
from _tenants import MIB, bob, eve, go_offline, retain, start


def offline_queues_of_another_tenant(mesh):
    a, b = start(mesh, 2, {"memory.inboxes": "8MiB"})
    reader, writer = bob(a), bob(a)
    reader.subscribe("t/beta/#")
    for node in (a, b):
        go_offline(bob(node, node.node_name, persistent=True), "t/beta/#")
    payloads = [b"%d" % i * 100000 for i in range(8)]  # more than any single queue of acme
    writer.publish_many([("t/beta/alarm", payload) for payload in payloads[:4]])
    _tenants.fill_inboxes(a, 200, 300000)
    writer.publish_many([("t/beta/alarm", payload) for payload in payloads[4:]])
    expect_messages(reader, writer, payloads)
    counters = mesh.counters(a)
    check(counters["emit_evicted"] > 0 and counters["inbox_bytes"] < 12 * MIB, f"{counters}")
    check(mesh.counters(b)["copies_refused"] == 0, "all sessions keep their replicas")
    for node in (a, b):
        expect_messages(bob(node, node.node_name, persistent=True), writer, payloads)
    a.wait_log(r"inbox-full .*principal=eve limit=memory.inboxes")


def replicas_of_another_tenant(mesh):
    a, b = start(mesh, 2, {"memory.inboxes": "8MiB"})
    writer, payloads = bob(b), [b"%d" % i * 100000 for i in range(10)]
    go_offline(bob(b, "truck", persistent=True), "t/beta/#")
    stuck = [eve(node, f"s{i}", user=f"eve{i}", persistent=True, acknowledges=False)
             for i, node in enumerate([a] * 10 + [b] * 2)]  # connected, so that none moves
    for i, client in enumerate(stuck):
        client.subscribe(f"t/acme/{i}")
        eve(a).publish(f"t/acme/{i}", b"x" * 700000)
        client.message()
    for payload in payloads:
        writer.publish("t/beta/order", payload)
    expect_messages(bob(b, "truck", persistent=True), writer, payloads)


def subscribers_that_never_acknowledge(mesh):
    a, = start(mesh, 1, {"memory.inboxes": "2MiB"})
    writer, sender = bob(a), eve(a)
    go_offline(bob(a, "truck", persistent=True), "t/beta/#")
    writer.publish("t/beta/order", b"1")
    stuck = [eve(a, f"s{i}", persistent=True, acknowledges=False) for i in range(40)]
    for i, client in enumerate(stuck):
        client.subscribe(f"t/acme/{i}", 2)
        sender.publish(f"t/acme/{i}", b"x" * 200000, 1 + i % 2)
        client.message()
    check(mesh.counters(a)["inbox_bytes"] < 3 * MIB, "messages in flight are evicted too")
    expect_messages(bob(a, "truck", persistent=True), writer, [b"1"])
    for i in range(2):
        client = eve(a, f"s{i}", persistent=True)
        sender.publish(f"t/acme/{i}", b"next")
        expect_messages(client, sender, [b"next"])


def expired_messages_behind_an_older_one(mesh):
    a, = start(mesh, 1, {"sessions.inbox_messages": 100})
    office = bob(a)
    go_offline(bob(a, "truck", persistent=True), "t/beta/#")
    office.publish("t/beta/order", b"first")
    office.publish_many([("t/beta/traffic", b"stale")] * 100, message_expiry=1)

    def has_space():
        office.publish("t/beta/traffic", b"stale", message_expiry=1)
        return mesh.counters(a)["emit_expired"] > 1
    wait_until(has_space, "expired messages leave the queue")
    office.publish("t/beta/order", b"second")
    got = _mqtt.remaining_messages(bob(a, "truck", persistent=True), office)
    check([each.payload for each in got if each.topic == "t/beta/order"] == [b"first", b"second"],
          f"{got}")


def drop_oldest_keeps_the_latest(mesh):
    a, b = start(mesh, 2, {"sessions.inbox_messages": 5, "sessions.inbox_overflow": "drop_oldest"})
    office = bob(b)
    go_offline(bob(a, "truck", persistent=True), "t/beta/#")
    office.publish_many([("t/beta/position", b"%d" % i) for i in range(100)])
    expect_messages(bob(b, "truck", persistent=True), office, [b"%d" % i for i in range(95, 100)])
    check(mesh.counters(a)["emit_dropped_inbox"] == 95, "each loss is counted")


def full_topic_store(mesh):
    a, b = start(mesh, 2, {"memory.topics": "1MiB"})
    watcher, sensor, alarm = bob(b), bob(a), b"alarm" * 200
    watcher.subscribe("t/beta/#")
    check(not retain(sensor, "t/beta/smoke", b"ok"), "a value is stored")
    check(watcher.message().payload == b"ok", "it is delivered")
    retain(sensor, "t/beta/status", b"online")
    check(watcher.message().payload == b"online", "so is the value that a will outdates")
    _tenants.fill_store(a)
    before = mesh.counters(a)["emit_retain_failed"]
    for qos in (1, 2):
        check(retain(sensor, f"t/beta/heat{qos}", b"hot" * 400, qos), f"QoS {qos} is refused")
    old = bob(a, "old", version=_mqtt.V3, user="bob")
    old.send(_mqtt.publish_packet(_mqtt.V3, "t/beta/heat", b"hot" * 400, 1, 1, retain=True))
    old.wait_closed()  # MQTT 3.1.1 has no other way to refuse
    sensor.publish("t/beta/smoke", alarm, 0, retain=True)
    bob(a, "dying", will=_mqtt.Will("t/beta/status", alarm, retain=True)).close()
    check([watcher.message().payload for _ in range(2)] == [alarm] * 2,
          "only what cannot be refused is delivered")
    wait_until(lambda: mesh.counters(a)["emit_retain_failed"] == before + 2, "both are counted")
    a.wait_log(r"retain-failed .*principal=bob path=t/beta/")
    for path in ("t/beta/smoke", "t/beta/status"):
        wait_until(lambda: path not in mesh.ctl(b, "topic", "ls", "t/**")[0],
                   f"the outdated value of {path} is removed")
    check("not_retained" in mesh.ctl(a, "trace", "--past", "--topic", "t/beta/#")[0], "and traced")

    mesh.ctl(a, "topic", "emit", "--retain", "t/beta/native", alarm.decode(), code=1)
    a.wait_log(r"limit-reached .*memory.topics")
    sensor.publish("t/beta/end", b"end")
    check(watcher.message().payload == b"end", "a refused native message is not delivered")


def wildcard_shapes(mesh):
    a, = start(mesh, 1, {})
    check(_tenants.fill_shapes(a) == 128, "one tenant gets 128 uncommon shapes")
    client = bob(a)
    for selector in ("t/beta/+/+", "t/beta/+/status/+", "t/beta/+/a/a/a/a/a/a/a/a/a/+"):
        client.subscribe(selector)
    a.wait_log(r"limit-reached .*principal=eve .*wildcard shapes")


def core_bytes(node):
    """Returns the memory of all kinds that a subscription could take, whichever is charged."""
    port = node.wait_log(r" listening .* web=\S+:(\d+)").group(1)
    connection = http.client.HTTPConnection("127.0.0.1", int(port))
    connection.request("GET", "/metrics")
    sizes = re.findall(r'weft_memory_bytes{kind="(?:tables|directory|subscriptions)"} (\d+)',
                       connection.getresponse().read().decode())
    check(len(sizes) == 3, f"{sizes}")
    return sum(map(int, sizes))


def deep_filters(mesh):
    nodes = start(mesh, 2, {"memory.subscriptions": "2MiB"})
    before = {node: core_bytes(node) for node in nodes}
    _tenants.fill_subscriptions(nodes[0])
    nodes[0].wait_log(r"limit-reached .*principal=eve .*memory.subscriptions")
    for node in nodes:
        grown = core_bytes(node) - before[node]
        check(grown < 4 * MIB, f"the budget bounds what the filters take: {grown}")
        bob(node).subscribe("t/beta/#")


def wills_fill_the_memory_for_properties(mesh):
    a, = start(mesh, 1, {"memory.properties": "1MiB"})
    go_offline(bob(a, "truck", persistent=True), "t/beta/#")
    clients = []
    for size in (30000, 1000, 0):
        code = 0
        while code == 0:
            clients.append(_mqtt.Client(a))
            code = clients[-1].login(f"d{len(clients)}", password=_tenants.token("eve", "acme"),
                                     will=_mqtt.Will("t/acme/status", b"x" * size)).code
    a.wait_log(r"limit-reached .*principal=eve .*memory.properties")
    truck = bob(a, "truck", persistent=True, will=_mqtt.Will("t/beta/status", b"x" * 5000))
    check(truck.connack.is_present, "a session resumes")
    check(mesh.counters(a)["sessions_refused_full"] == 3, "an operator logs in")


run_tests([offline_queues_of_another_tenant, subscribers_that_never_acknowledge,
           expired_messages_behind_an_older_one, drop_oldest_keeps_the_latest, full_topic_store,
           wildcard_shapes, deep_filters, wills_fill_the_memory_for_properties,
           replicas_of_another_tenant])
