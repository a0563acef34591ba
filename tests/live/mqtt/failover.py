"""Sessions, queued messages, wills and shared subscriptions survive the loss of a node.
long_failover.py does the same at random, with real clients."""

import asyncio
import concurrent.futures
import signal
import time
from typing import Any

import _partitions
from _mesh import Mesh, Node, check, run_tests, wait_until
from _mqtt import (PUBACK, PUBREC, PUBREL, TAKEN_OVER, V5, Client, Will, connect,
                   connect_packet, expect_messages, publish_packet, remaining_messages)
from _mqtt_checker import History, Life, Message, find
from _mqtt_nodes import mqtt_cluster, return_to
from _python import until, weft

GRACE_S = 10  # enough to reconnect on a busy machine
GRACE = f"sessions.will_grace={GRACE_S}s"


def numbered(first: int, end: int) -> list[bytes]:
    return [b"%d" % number for number in range(first, end)]


def publish_numbers(writer: Client, first: int, end: int) -> None:
    for payload in numbered(first, end):
        writer.publish("data", payload, 1 + int(payload) % 2)


def expect_numbers(reader: Client, writer: Client, first: int, end: int) -> None:
    expect_messages(reader, writer, numbered(first, end))


def subscriber(node: Node, name: str, text: str = "data", **options: Any) -> Client:
    client = connect(node, name, **{"persistent": True, **options})
    client.subscribe(text, 2)
    return client


def the_last_of_two_nodes_continues_every_exchange(mesh: Mesh) -> None:
    a, b = nodes = mqtt_cluster(mesh, 2)
    writer, clean = connect(b), subscriber(b, "clean", "orders", persistent=False)
    subscriber(a, "offline").disconnect()
    slow = subscriber(a, "slow", acknowledges=False)
    nodes.wait_replicated()
    publish_numbers(writer, 0, 4)
    sent = [slow.message() for _ in range(4)]
    slow.acknowledge(sent[1])
    check(slow.message().kind == PUBREL, "the second message is released")
    seller = connect(a, "seller", persistent=True)
    seller.publish("state", b"open", retain=True)
    seller.send(publish_packet(V5, "orders", b"unreleased", 2, 7))
    seller.expect(PUBREC, 7)
    seller.send(publish_packet(V5, "orders", b"released", 2, 8))
    seller.expect(PUBREC, 8)
    seller.release(8)
    a.kill()

    publish_numbers(writer, 4, 8)
    expect_numbers(return_to(b, "offline"), writer, 0, 8)
    slow = return_to(b, "slow", acknowledges=False)
    again = [slow.message() for _ in range(10)]
    check([(got.id, got.payload, got.dup) for got in again[:4]] ==
          [(got.id, b"", False) if got is sent[1] else (got.id, got.payload, True) for got in sent],
          f"the same identifiers, and PUBREL for the released message: {again}")
    check([got.payload for got in again[4:]] == [b"4", b"", b"5", b"6", b"", b"7"] and
          all(again[at].kind == PUBREL and again[at].id == again[at + 1].id for at in (5, 8)),
          f"while a node is absent, PUBREL precedes each new QoS 2 message: {again}")
    seller = return_to(b, "seller")
    for id, payload in ((7, b"unreleased"), (8, b"reused")):
        seller.send(publish_packet(V5, "orders", payload, 2, id, dup=id == 7))
        seller.expect(PUBREC, id)
        seller.release(id)
    expect_messages(clean, writer, [b"unreleased", b"released", b"reused"])
    expect_messages(subscriber(b, "new", "state"), writer, [b"open"])
    check(mesh.counters(b)["sessions_unreplicated"] > 0, "the exposure is visible")


def only_devices_that_stay_away_cause_a_will(mesh: Mesh) -> None:
    a, b, c = nodes = mqtt_cluster(mesh, 3, GRACE)
    watcher, writer = subscriber(b, "watcher", "status/#"), connect(c)
    wills = {name: Will(f"status/{name}", name.encode(), 2, retain=True)
             for name in ("lost", "lost-durable", "back", "back-durable", "renamed")}
    devices = [connect(a, name, persistent="durable" in name, will=will)
               for name, will in wills.items()]
    nodes.wait_replicated()
    killed = time.monotonic()
    a.kill()
    devices += [connect(b, "back", will=wills["back"]), connect(c, "new", will=wills["renamed"]),
                return_to(c, "back-durable", will=wills["back-durable"])]
    first = watcher.message()
    check(time.monotonic() - killed >= GRACE_S, f"wills wait for the grace period: {first}")
    found = [first, watcher.message()]
    time.sleep(2.5)  # a second replica would take over 2 s after the first
    found += remaining_messages(watcher, writer)
    check(sorted(got.payload for got in found) == [b"lost", b"lost-durable"], f"{found}")


def a_group_continues_without_a_member(mesh: Mesh) -> None:
    a, b, c = nodes = mqtt_cluster(mesh, 3)
    lost = subscriber(a, "lost", "$share/g/jobs", persistent=False, acknowledges=False)
    writer = connect(c)
    nodes.wait_replicated()
    for payload, qos in ((b"started", 2), (b"0", 1), (b"1", 1)):
        writer.publish("jobs", payload, qos)
        lost.message()
    member = subscriber(b, "member", "$share/g/jobs", persistent=False)
    a.kill()
    writer.publish_many([("jobs", payload) for payload in numbered(2, 10)])
    found = [member.message() for _ in range(10)] + remaining_messages(member, writer)
    check(sorted(got.payload for got in found) == numbered(0, 10), f"{found}")


def a_frozen_node_is_replaced_and_returns_without_effect(mesh: Mesh) -> None:
    """When it continues, its sockets still hold a message and the end of a connection."""
    a, b, c = nodes = mqtt_cluster(mesh, 3)
    writer, will = connect(b, "writer", persistent=True), Will("data", qos=2)
    subscriber(a, "moving").disconnect()
    staying = subscriber(c, "staying")
    device = connect(a, "device", persistent=True, will=will)
    nodes.wait_replicated()
    publish_numbers(writer, 0, 3)
    a.signal(signal.SIGSTOP)
    device.send(publish_packet(V5, "data", b"6", 2, 1))
    device.close()
    publish_numbers(writer, 3, 6)
    device = return_to(c, "device", will=will)
    device.publish("data", b"6", 2, dup=True)
    a.signal(signal.SIGCONT)
    mesh.wait_agreed(*nodes)
    wait_until(lambda: mesh.json(b, "session", "ls", "-f", "has $Name")["total"] == 4,
               "each name has one session")
    writer = return_to(a, "writer")
    publish_numbers(writer, 7, 9)
    for reader in (staying, return_to(b, "moving")):
        expect_numbers(reader, writer, 0, 9)


def a_connect_that_waited_at_a_frozen_node_takes_nothing_over(mesh: Mesh) -> None:
    """The kernel accepts connections for a frozen node, and the clients give up and move on."""
    a, b = nodes = mqtt_cluster(mesh, 2)
    watcher, will = subscriber(b, "watcher"), Will("data")
    nodes.wait_replicated()
    a.signal(signal.SIGSTOP)
    abandoned = Client(a)
    abandoned.send(connect_packet(V5, "device", will=will))
    time.sleep(5.5)  # a short timeout of a client
    abandoned.close()
    nodes.wait_dead(a)
    device = connect(b, "device", will=will)
    a.signal(signal.SIGCONT)
    mesh.wait_agreed(a, b)
    wait_until(lambda: mesh.counters(a)["mqtt_connects"] + mesh.counters(a)["mqtt_refused"] > 0,
               "the node has read the CONNECT")
    expect_messages(watcher, device, [])


def a_rolling_restart_loses_nothing_and_sends_no_wills(mesh: Mesh) -> None:
    nodes = mqtt_cluster(mesh, 3, "drain.limit=2s")
    will = Will("data")
    subscriber(nodes[0], "offline").disconnect()
    device = subscriber(nodes[0], "device", will=will)
    for at in range(3):
        leaving, following = nodes[at], nodes[(at + 1) % 3]
        nodes.wait_replicated()
        writer = connect(following)
        leaving.signal(signal.SIGTERM)
        device.expect_closed(None)
        publish_numbers(writer, 10 * at, 10 * at + 5)
        device = return_to(following, "device", will=will)
        check(leaving.wait_exit() == 0, f"{leaving.name} stops cleanly")
        publish_numbers(writer, 10 * at + 5, 10 * at + 10)
        expect_numbers(device, writer, 10 * at, 10 * at + 10)
        nodes.restart(leaving)
    expect_numbers(return_to(nodes[1], "offline"), writer, 0, 30)


def a_queue_survives_the_loss_of_every_node_in_turn(mesh: Mesh) -> None:
    nodes = mqtt_cluster(mesh, 3)
    subscriber(nodes[0], "offline").disconnect()
    for at in range(3):
        nodes.wait_replicated()
        writer = connect(nodes[at - 1])
        writer.send(b"".join(publish_packet(V5, "data", payload, 1, id)
                             for id, payload in enumerate(numbered(200 * at, 200 * at + 200), 1)))
        nodes[at].kill()
        for id in range(1, 201):
            check(writer.expect(PUBACK, id).code == 0, "the publish is accepted")
        nodes.restart(nodes[at])
    expect_numbers(return_to(nodes[0], "offline"), writer, 0, 600)


def a_session_moves_under_load_and_has_one_connection(mesh: Mesh) -> None:
    nodes = mqtt_cluster(mesh, 3)
    reader, writer = subscriber(nodes[0], "reader", acknowledges=False), connect(nodes[2])
    for move in range(6):
        writer.send(b"".join(publish_packet(V5, "data", payload, 1, id)
                             for id, payload in enumerate(numbered(50 * move, 50 * move + 50), 1)))
        reader = return_to(nodes[(move + 1) % 2], "reader", acknowledges=False)
        for id in range(1, 51):
            writer.expect(PUBACK, id)
        found = expect_messages(reader, writer, numbered(0, 50 * move + 50))
    check(len({got.id for got in found}) == 300, "each message has its own identifier")

    def race(node: Node) -> bool:
        """Returns whether the client is refused or taken over, as the winner is later too."""
        client = Client(node)
        return (not client.try_login("twin", clean=False, session_expiry=60) or
                client.wait_closed() == TAKEN_OVER)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        ends = [pool.submit(race, node) for node in nodes]
        wait_until(lambda: sum(end.done() for end in ends) >= 2, "two of three twins are closed")
        wait_until(lambda: mesh.json(nodes[0], "session", "ls", "-f", "$Name is 'twin'",
                                     code=None)["total"] == 1, "one session remains")
        check(not all(end.done() for end in ends), "one connection remains")
        connect(nodes[0], "twin")
        check(all(end.result() for end in ends), f"{ends}")


def a_cluster_restarts_from_its_files(mesh: Mesh) -> None:
    a, b = nodes = mqtt_cluster(mesh, 2, "expect=2", has_files=True)
    for node, name in ((a, "first"), (b, "second"), (a, "closed")):
        subscriber(node, name).disconnect()
    publish_numbers(connect(b), 0, 5)
    nodes.wait_replicated()
    nodes.drain(a)
    connect(b, "closed").disconnect()
    nodes.restart(a)
    check(not connect(nodes[0], "closed", persistent=True).connack.is_present,
          "a stale file does not revive a closed session")
    nodes.wait_replicated()
    writer = connect(nodes[0])
    publish_numbers(writer, 5, 9)
    writer.publish("data", b"9", retain=True, correlation=b"last")
    time.sleep(2)  # how much a crash may lose
    for node in nodes:
        node.signal(signal.SIGSTOP)
    for node in nodes:
        node.kill()
    nodes.restart(*nodes)
    writer = connect(nodes[1])
    for name in ("first", "second"):
        expect_numbers(return_to(nodes[0], name), writer, 0, 10)
    [got] = expect_messages(subscriber(nodes[1], "new"), writer, [b"9"])
    check(got.retain and got.properties == {"correlation": b"last"}, f"{got}")


def both_sides_of_a_partition_serve_and_then_merge(mesh: Mesh) -> None:
    a, b = nodes = mqtt_cluster(mesh, 2, "sessions.will_grace=1s")
    will = Will("status", retain=True)
    reader, device = subscriber(a, "reader"), connect(a, "device", will=will)
    subscriber(a, "offline").disconnect()
    watcher = subscriber(b, "watcher", "status", persistent=False)
    left, right = connect(a), connect(b)
    nodes.wait_replicated()
    _partitions.cut([a], [b])
    try:
        nodes.wait_dead(a)
        nodes.wait_dead(b)
        publish_numbers(left, 0, 3)
        publish_numbers(right, 3, 6)
        check(watcher.message().payload == b"offline", "the other side sends the will")
    finally:
        _partitions.heal()
    mesh.wait_agreed(a, b)
    device.wait_closed()  # so that it announces itself again
    connect(a, "device", will=will).publish("status", b"online", retain=True)
    for client in (reader, return_to(b, "offline")):
        found = [client.message().payload for _ in range(6)]
        check(found in (numbered(0, 6), numbered(3, 6) + numbered(0, 3)), f"{found}")


def a_minority_acknowledges_nothing(mesh: Mesh) -> None:
    a, b, c = nodes = mqtt_cluster(mesh, 3, "writes.min_members=2")
    local = subscriber(a, "local", persistent=False)
    writer, device = connect(a), connect(a, "device", will=Will("data"))
    _partitions.cut([a], [b, c])
    try:
        wait_until(lambda: mesh.members(a) == {"a": "alive", "b": "dead", "c": "dead"}, "alone")
        device.close()
        writer.send(publish_packet(V5, "data", qos=1))
        check((got := writer.receive()) is None or got.kind != PUBACK, f"no PUBACK: {got}")
        check(not Client(a).try_login("new"), "new clients are refused")
        local.ping()
        check(not local.messages, f"neither the message nor the will is sent: {local.messages}")
    finally:
        _partitions.heal()
    mesh.wait_agreed(*nodes)
    connect(a).publish("data")


def a_native_durable_session_survives_likewise(mesh: Mesh) -> None:
    a, b = nodes = mqtt_cluster(mesh, 2)
    values: list[Any] = []

    async def receive(node: Node, count: int) -> None:
        async with weft.Client(node.clients, name="backend", expiry=3600) as client:
            await client.subscribe("data", lambda got: values.append(got.value), emitted=True,
                                   delivery=2)
            await until(lambda: len(values) >= count, f"{count} messages arrive")
            await client.detach()

    asyncio.run(receive(a, 0))
    nodes.wait_replicated()
    writer = connect(b)
    publish_numbers(writer, 0, 3)
    a.kill()
    publish_numbers(writer, 3, 6)
    asyncio.run(receive(b, 6))
    check(values == list(range(6)), f"{values}")


def the_checker_of_the_long_test_finds_planted_faults(_: Mesh) -> None:
    def kinds(messages: str, wills: str = "g", **more: Any) -> list[tuple[str, bool]]:
        history = History({name: Message("p", 2, ["r"], 10, True) for name in "12"},
                          {"g": Life(10, True), "h": Life()}, ["w"], **more)
        history.arrivals.update(r=[(11, name) for name in messages], w=[(11, n) for n in wills])
        return [(finding.kind, finding.is_excluded) for finding in find(history)]

    check(kinds("12") == [], "a correct history has no findings")
    for planted, kind, is_excusable in (
            (["2"], "lost message", False), (["123"], "unexpected message", False),
            (["21"], "out of order", True), (["121"], "QoS 2 duplicate", True),
            (["12", ""], "missing will", True), (["12", "gg"], "repeated will", True),
            (["12", "gh"], "false will", True)):
        for partitions, is_excluded in (([(1, 9), (20, 30)], False), ([(9, 12)], is_excusable)):
            check((found := kinds(*planted, partitions=partitions)) == [(kind, is_excluded)],
                  f"{planted} with {partitions}: {found}")


_partitions.enter_own_network()
run_tests([the_last_of_two_nodes_continues_every_exchange, only_devices_that_stay_away_cause_a_will,
           a_group_continues_without_a_member, a_frozen_node_is_replaced_and_returns_without_effect,
           a_connect_that_waited_at_a_frozen_node_takes_nothing_over,
           a_rolling_restart_loses_nothing_and_sends_no_wills,
           a_queue_survives_the_loss_of_every_node_in_turn,
           a_session_moves_under_load_and_has_one_connection, a_cluster_restarts_from_its_files,
           both_sides_of_a_partition_serve_and_then_merge, a_minority_acknowledges_nothing,
           a_native_durable_session_survives_likewise,
           the_checker_of_the_long_test_finds_planted_faults])
