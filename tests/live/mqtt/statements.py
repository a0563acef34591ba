"""The normative statements on servers of MQTT 3.1.1 and 5.0, by their numbers in the OASIS
standards. Successive connections of a case go to different nodes. _mqtt_violations.py has the cases
for invalid packets, and sessions.py those that need permissions or WebSockets. Statements on
the format of outgoing packets are checked for every packet by the client in _mqtt.py."""

import time

import _mqtt_violations  # noqa: F401
from _mesh import Mesh, check, run_tests
from _mqtt import (CONNACK, DISCONNECT, HOUR_S, NO_LOCAL, PROTOCOL_ERROR, PUBACK, PUBLISH, PUBREC,
                   PUBREL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, RETAINED_NEVER, SUBACK, TAKEN_OVER,
                   V5, Client, Will, cluster, connect_packet, expect_messages, packet,
                   publish_packet, remaining_messages, subscribe_packet)
from _mqtt_cases import CASES, Context, run_cases, statements

KEEPALIVE_TIMEOUT, RECEIVE_MAX_EXCEEDED = 0x8D, 0x93
FORWARDED = {"payload_format": 1, "content_type": "text/x-test", "response_topic": "a//b",
             "correlation": b"\0\xff", "user": [("b", "1"), (":a", ""), ("b", "0"), ("", "é")]}


def numbered(count: int) -> list[bytes]:
    return [b"%d" % number for number in range(count)]


def retained_on(c: Context) -> list[tuple[bytes, int]]:
    """Returns the payload and QoS of the case's retained messages."""
    client = c.connect()
    client.subscribe(f"{c.root}/#", 2)
    found = remaining_messages(client, client)
    check(all(got.retain for got in found), f"RETAIN is set for a new subscription: {found}")
    return [(got.payload, got.qos) for got in found]


# Connections and sessions

@statements(v3="3.1.3-1 3.1.3-5 3.1.4-4 3.2.0-1 3.2.2-1 3.12.4-1 7.1.1-1",
            v5="3.1.2-28 3.1.3-1 3.1.3-5 3.1.4-5 3.2.0-1 3.2.0-2 3.2.2-1 3.2.2-2 3.2.2-8 3.2.2-9 "
               "3.12.4-1 4.2.0-1 4.12.0-6")
def a_connect_with_every_field_is_accepted(c: Context) -> None:
    client = c.open()
    connack = client.login(c.root.ljust(23, "Z"), will=Will(c.topic), user="ada", password=b"\xff")
    check((connack.code, connack.is_present) == (0, False), f"{connack}")
    check(not {"response_info", "auth_method", "qos_max"} & set(connack.properties), f"{connack}")
    client.ping()


@statements(v3="3.2.0-1", v5="3.2.0-1")
def packets_take_effect_in_order_however_they_are_split(c: Context) -> None:
    for size in (1, 1000):
        client, name = c.open(), f"{c.root}/{size}"
        data = (connect_packet(c.version, name) + subscribe_packet(c.version, [(name, 1)], 7) +
                publish_packet(c.version, name, b"own"))
        for at in range(0, len(data), size):
            client.send(data[at:at + size])
        client.expect(CONNACK)
        client.expect(SUBACK, 7)
        expect_messages(client, client, [b"own"])


@statements(v3="4.5.0-1", v5="4.5.0-1")
def a_client_may_publish_and_leave_without_reading(c: Context) -> None:
    reader, writer = c.pair()
    client = c.open()
    client.send(connect_packet(c.version, c.root, will=Will(c.topic)) +
                publish_packet(c.version, c.topic, b"reading", 1) + packet(DISCONNECT))
    client.wait_closed()
    expect_messages(reader, writer, [b"reading"])


@statements(v3="3.1.3-6", v5="3.1.3-6 3.1.3-7 3.2.2-16")
def empty_identifiers_are_replaced_by_unique_ones(c: Context) -> None:
    clients = [c.open() for _ in range(4)]
    names = [client.login("", session_expiry=60).properties.get("assigned_id")
             for client in clients]
    for client in clients:
        client.ping()
    if c.version == V5:
        check(all(names) and len(set(names)) == len(names), f"{names}")
        check(c.open().login(names[0], clean=False).is_present, "the identifier names the session")


@statements(v3="3.1.2-4 3.1.2-5 3.1.3-2 3.2.2-2 3.2.2-3 4.1.0-1 4.5.0-1",
            v5="3.1.2-5 3.1.2-6 3.1.2-23 3.1.3-2 3.2.2-3 4.5.0-1")
def a_persistent_session_queues_messages(c: Context) -> None:
    reader, writer = c.pair(2, persistent=True)
    check(not reader.connack.is_present, "the session is new")
    for end in (Client.disconnect, Client.close, Client.disconnect):
        end(reader)
        writer.publish(c.topic, b"1", 1)
        writer.publish(c.topic, b"2", 2)
        reader = c.resume("reader")
        found = expect_messages(reader, writer, [b"1", b"2"])
        check([got.qos for got in found] == [1, 2], f"{found}")
        reader.ping()  # the last acknowledgement has arrived


@statements(v3="3.1.2-6 3.1.4-3 3.2.2-1", v5="3.1.2-4 3.1.4-4 3.2.2-2")
def a_clean_start_discards_the_session(c: Context) -> None:
    reader, writer = c.pair(persistent=True)
    reader.disconnect()
    writer.publish(c.topic, b"queued")
    reader = c.connect("reader")
    check(not reader.connack.is_present, "the session is new")
    writer.publish(c.topic, b"later")
    expect_messages(reader, writer, [])
    reader.subscribe(c.topic)
    reader.disconnect()
    check(not c.connect("reader", persistent=True).connack.is_present, "the clean session ended")


@statements(v3="3.1.4-2", v5="3.1.4-3")
def a_second_connection_takes_over(c: Context) -> None:
    for persistent in (False, True):
        watcher = c.connect()
        watcher.subscribe(c.topic)
        first = c.connect(f"device{persistent}", persistent=persistent, will=Will(c.topic))
        second = c.connect(f"device{persistent}", persistent=persistent)
        first.expect_closed(TAKEN_OVER)
        check(second.connack.is_present == persistent, f"{second.connack}")
        second.publish(c.topic, b"online")
        expect_messages(watcher, second, [b"offline", b"online"])


@statements(v3="4.1.0-2", v5="4.1.0-1 4.1.0-2")
def a_session_expires_only_without_a_connection(c: Context) -> None:
    watcher, writer = c.pair()
    will = Will(c.topic, properties={"will_delay": HOUR_S})
    device = c.connect("device", persistent=True, session_expiry=1, will=will)
    device.subscribe(f"{c.root}-in")
    time.sleep(1.5)
    writer.publish(f"{c.root}-in", b"late")
    expect_messages(device, writer, [b"late"])
    if c.version == V5:
        closed = time.monotonic()
        device.close()
        check(watcher.message().payload == b"offline", "the end of the session sends the will")
        check(time.monotonic() - closed >= 1, "the session lasted for its interval")
        check(not c.connect("device", persistent=True).connack.is_present, "the session is gone")


@statements(v5="4.1.0-2 3.14.2-2")
def disconnect_changes_the_session_expiry(c: Context) -> None:
    c.connect("zero", persistent=True).disconnect(session_expiry=0)
    check(not c.connect("zero", persistent=True).connack.is_present, "0 ends the session")
    watcher, _ = c.pair()
    will = Will(c.topic, properties={"will_delay": HOUR_S})
    c.connect("short", persistent=True, will=will).disconnect(4, session_expiry=1)
    check(watcher.message().payload == b"offline", "the shortened session ends")
    c.connect("last", persistent=True).disconnect()
    c.resume("last", session_expiry=0).disconnect()
    check(not c.connect("last", persistent=True).connack.is_present, "CONNECT sets the interval")


@statements(v3="3.1.2-24", v5="3.1.2-22 3.2.2-22")
def a_silent_client_is_closed_after_one_and_a_half_intervals(c: Context) -> None:
    watcher, writer = c.pair()
    begun = time.monotonic()
    device = c.connect(keepalive=1, will=Will(c.topic))
    check("server_keepalive" not in device.connack.properties, f"{device.connack}")
    device.expect_closed(KEEPALIVE_TIMEOUT)
    check(time.monotonic() - begun >= 1.5, "not earlier")
    expect_messages(watcher, writer, [b"offline"])


# Wills

@statements(v3="3.1.2-8 3.1.2-9 3.1.2-10 3.1.2-16", v5="3.1.2-7 3.1.2-8 3.1.2-9 3.1.2-10 3.1.2-14")
def a_lost_connection_sends_the_will_once(c: Context) -> None:
    watcher, writer = c.pair(2)
    for qos in range(3):
        c.connect("device", persistent=True, will=Will(c.topic, b"\0\xff", qos)).close()
        check(watcher.message().qos == qos, "the will has its QoS")
    c.connect("device").disconnect()
    expect_messages(watcher, writer, [])
    check(retained_on(c) == [], "the will is not retained")


@statements(v3="3.1.2-17", v5="3.1.2-15")
def a_will_can_be_retained(c: Context) -> None:
    watcher, _ = c.pair()
    c.connect(will=Will(c.topic, retain=True)).close()
    watcher.message()
    check(retained_on(c) == [(b"offline", 1)], "the will is retained")


@statements(v3="3.1.2-10 3.1.2-12 3.14.4-3", v5="3.1.2-10 3.14.4-3")
def disconnect_discards_the_will(c: Context) -> None:
    watcher, writer = c.pair()
    for persistent in (False, True):
        c.connect("device", persistent=persistent, will=Will(c.topic)).disconnect()
    c.resume("device").close()
    c.connect("device")
    expect_messages(watcher, writer, [])


@statements(v5="3.1.2-8 3.1.3-10")
def a_will_keeps_its_properties_and_can_be_requested(c: Context) -> None:
    watcher, _ = c.pair()
    c.connect(will=Will(c.topic, properties=FORWARDED)).disconnect(4)
    check((got := watcher.message()).properties == FORWARDED, f"{got}")


@statements(v5="3.1.2-8")
def a_will_waits_for_its_delay(c: Context) -> None:
    watcher, writer = c.pair()
    device = c.connect(persistent=True, will=Will(c.topic, properties={"will_delay": 1}))
    closed = time.monotonic()
    device.close()
    watcher.message()
    check(time.monotonic() - closed >= 1, "not earlier")
    c.connect(will=Will(c.topic, b"ended", properties={"will_delay": HOUR_S})).close()
    expect_messages(watcher, writer, [b"ended"])


@statements(v5="3.1.2-8 3.1.3-9")
def resuming_cancels_a_delayed_will_and_a_clean_start_sends_it(c: Context) -> None:
    watcher, writer = c.pair()
    delayed = {"will_delay": HOUR_S}
    c.connect("device", persistent=True, will=Will(c.topic, b"1", properties=delayed)).close()
    c.resume("device", will=Will(c.topic, b"2", properties=delayed))
    c.resume("device", will=Will(c.topic, b"3", properties=delayed)).close()
    expect_messages(watcher, writer, [])
    c.connect("device")
    expect_messages(watcher, writer, [b"3"])


# Publishing

@statements(v3="2.3.1-5 2.3.1-6 3.3.4-1 3.8.4-6 4.3.1-1",
            v5="2.2.1-2 2.2.1-5 3.2.2-10 3.3.4-1 3.4.2-1 3.5.2-1 3.6.2-1 3.7.2-1 3.8.4-8 4.3.1-1")
def a_delivery_has_the_lower_qos(c: Context) -> None:
    readers, writer = [c.connect() for _ in range(3)], c.connect()
    for granted, reader in enumerate(readers):
        reader.subscribe(c.topic, granted)
    for qos, payload in enumerate((b"", bytes(range(256)), b"x" * 200000)):
        writer.publish(c.topic, payload, qos)
        for granted, reader in enumerate(readers):
            [got] = expect_messages(reader, writer, [payload])
            check((got.topic, got.qos, got.dup) == (c.topic, min(qos, granted), False), f"{qos}")


@statements(v3="3.3.1-3 4.3.2-2", v5="3.3.1-3 4.3.2-4 4.3.2-5")
def a_qos_1_identifier_is_free_after_puback(c: Context) -> None:
    reader, writer = c.pair()
    for payload in (b"1", b"2"):
        writer.send(publish_packet(c.version, c.topic, payload, 1, 65535, dup=True))
        writer.expect(PUBACK, 65535)
    check(not any(got.dup for got in expect_messages(reader, writer, [b"1", b"2"])), "no DUP")


@statements(v3="4.3.3-2", v5="4.3.3-8 4.3.3-10 4.3.3-11 4.3.3-12")
def a_repeated_qos_2_publish_is_delivered_once(c: Context) -> None:
    reader, _ = c.pair(2)
    writer = c.connect("writer", persistent=True)
    first = publish_packet(c.version, c.topic, b"1", 2, 9)
    again = publish_packet(c.version, c.topic, b"1", 2, 9, dup=True)
    writer.send(first + again)
    writer.expect(PUBREC, 9)
    writer.expect(PUBREC, 9)
    writer = c.resume("writer")
    writer.send(again)
    writer.expect(PUBREC, 9)
    writer = c.resume("writer")
    writer.release(9)
    writer.release(9)
    writer.send(publish_packet(c.version, c.topic, b"2", 2, 9))
    writer.expect(PUBREC, 9)
    expect_messages(reader, writer, [b"1", b"2"])


@statements(v3="2.3.1-4 3.3.1-1 4.3.2-1 4.3.3-1 4.4.0-1 4.6.0-1",
            v5="2.2.1-4 3.3.1-1 4.3.2-1 4.3.2-2 4.3.2-3 4.3.3-1 4.3.3-2 4.3.3-3 4.3.3-4 4.3.3-5 "
               "4.3.3-6 4.4.0-1")
def unacknowledged_deliveries_are_resent_on_resumption(c: Context) -> None:
    reader, writer = c.pair(2, persistent=True, acknowledges=False)
    for payload, qos in zip(numbered(4), (2, 1, 1, 2)):
        writer.publish(c.topic, payload, qos)
    sent = expect_messages(reader, writer, numbered(4))
    check(len({got.id for got in sent}) == 4 and not any(got.dup for got in sent), f"{sent}")
    reader.acknowledge(sent[0])
    reader.acknowledge(sent[2])
    check((got := reader.message()).kind == PUBREL and got.id == sent[0].id, f"{got}")
    for _ in range(2):
        reader.ping()
        reader = c.resume("reader", acknowledges=False)
        again = [reader.message() for _ in range(3)]
        check([got.id for got in again if got.kind == PUBREL] == [sent[0].id], f"{again}")
        check([(got.id, got.payload, got.dup) for got in again if got.kind == PUBLISH] ==
              [(got.id, got.payload, True) for got in (sent[1], sent[3])], f"{again}")
    for got in again:
        reader.acknowledge(got)
    reader.acknowledge(reader.message())
    reader.ping()
    expect_messages(c.resume("reader", acknowledges=False), writer, [])


@statements(v5="4.4.0-2")
def a_rejected_delivery_is_not_resent(c: Context) -> None:
    reader, writer = c.pair(2, persistent=True, acknowledges=False, receive_max=1)
    for qos in (1, 2, 1):
        writer.publish(c.topic, qos=qos)
        check((got := reader.message()).kind == PUBLISH, f"no PUBREL follows an error: {got}")
        reader.acknowledge(got, 0x80)
    reader.ping()
    expect_messages(c.resume("reader", acknowledges=False), writer, [])


@statements(v3="4.6.0-2 4.6.0-3 4.6.0-4 4.6.0-5 4.6.0-6", v5="4.6.0-5 4.6.0-6")
def messages_and_acknowledgements_keep_their_order(c: Context) -> None:
    reader, writer = c.pair(2)
    for qos in range(3):
        writer.send(b"".join(publish_packet(c.version, c.topic, payload, qos, id, retain=id % 3 < 1)
                             for id, payload in enumerate(numbered(15), 1)))
        for id in range(1, 16 if qos else 0):
            writer.expect(PUBACK if qos == 1 else PUBREC, id)
        for id in range(1, 16 if qos == 2 else 0):
            writer.release(id)
        expect_messages(reader, writer, numbered(15))


@statements(v5="3.3.2-4 3.3.2-15 3.3.2-16 3.3.2-17 3.3.2-18 3.3.2-20")
def properties_are_forwarded_unaltered(c: Context) -> None:
    reader, writer = c.pair()
    empty = {"payload_format": 0, "content_type": "", "correlation": b""}
    for number, properties in enumerate((FORWARDED, {}, empty)):
        topic = f"{c.topic}/{number}"
        writer.publish(topic, b'{"a": 1.50}', retain=True, **properties)
        late = c.connect()
        late.subscribe(topic)
        for got in (reader.message(), late.message()):
            check({"payload_format": 0, **got.properties} == {"payload_format": 0, **properties}
                  and got.payload == b'{"a": 1.50}', f"{got}")


@statements(v5="3.3.2-5 3.3.2-6")
def messages_expire_and_age(c: Context) -> None:
    reader, writer = c.pair(persistent=True)
    reader.disconnect()
    begun = time.monotonic()
    for seconds in (1, 1000):
        writer.publish(f"{c.topic}/{seconds}", b"%d" % seconds, retain=True, message_expiry=seconds)
    time.sleep(2.1)
    late = c.connect()
    late.subscribe(f"{c.root}/#")
    for client in (c.resume("reader"), late):
        [got] = expect_messages(client, writer, [b"1000"])
        check(999 - (time.monotonic() - begun) <= got.properties["message_expiry"] <= 998, f"{got}")


@statements(v5="4.3.3-7 4.3.3-13")
def expiry_does_not_interrupt_a_qos_2_exchange(c: Context) -> None:
    reader, writer = c.pair(2, persistent=True, acknowledges=False)
    writer.send(publish_packet(V5, c.topic, b"x", 2, 9, message_expiry=3))
    writer.expect(PUBREC, 9)
    sent = reader.message()
    time.sleep(3.1)
    check(writer.release(9).code == 0, "the publisher's exchange completes")
    check(c.resume("reader").message().id == sent.id, "the delivery is resent")


@statements(v5="3.3.2-7 3.3.2-12")
def incoming_aliases_belong_to_the_connection(c: Context) -> None:
    reader, _ = c.pair()
    writer = c.connect("writer", persistent=True)
    for alias in (1, writer.connack.properties["alias_max"], 1):
        topic = f"{c.topic}/{writer.last_id}"
        for name in (topic, ""):
            writer.publish(name, alias=alias)
            check((got := reader.message()).topic == topic, f"{got}")
    writer = c.resume("writer")
    writer.send(publish_packet(V5, "", alias=1))
    writer.expect_closed(PROTOCOL_ERROR)


@statements(v5="3.1.2-26 3.1.2-27 3.3.2-8 3.3.2-11")
def outgoing_aliases_respect_the_maximum(c: Context) -> None:
    for maximum in (0, 2):
        reader, writer = c.pair(alias_max=maximum)
        aliases: dict[int, str] = {}
        for number in (0, 0, 1, 2, 3, 0, 1, 2, 3, 3):
            writer.publish(f"{c.topic}/{number}", qos=number % 2)
            got = reader.message()
            if "alias" in got.properties:
                check(0 < (alias := got.properties["alias"]) <= maximum, f"{got}")
                got.topic = aliases[alias] = got.topic or aliases[alias]
            check(got.topic == f"{c.topic}/{number}", f"{got}")


@statements(v5="3.1.2-24 3.1.2-25")
def a_delivery_above_the_maximum_packet_size_is_skipped(c: Context) -> None:
    reader, writer = c.pair(2, packet_max=100, receive_max=1)
    fitting = b"x" * (100 - len(publish_packet(V5, c.topic, b"", 1)))
    for qos in range(3):
        writer.publish(c.topic, fitting + b"xxx", qos)
    writer.publish(c.topic, fitting + b"x")
    writer.publish(c.topic, fitting)
    check(expect_messages(reader, writer, [fitting])[0].size == 100, "the limit is inclusive")


@statements(v5="3.1.2-29 3.2.2-19 3.4.2-2 3.5.2-2 3.9.2-1 3.14.2-3")
def reason_strings_are_omitted_when_unwanted_or_too_large(c: Context) -> None:
    for options in ({"wants_problems": 0}, {"packet_max": 40}):
        client = c.connect(**options)
        client.send(publish_packet(V5, "$SYS/a", qos=1, id=1) +
                    publish_packet(V5, "$SYS/a", qos=2, id=2) +
                    subscribe_packet(V5, [("a" * 2000, 0)], 3))
        replies = [got for _ in range(3) if (got := client.receive())]
        client.send(packet(0))
        check(len(replies) == 3 and all(got.code >= 0x80 for got in replies), f"{replies}")
        if "packet_max" in options:
            replies += [client.connack, client.expect(DISCONNECT)]
            check(all(got.size <= 40 for got in replies), f"{replies}")
        else:
            check(not any(got.properties for got in replies), f"{replies}")


@statements(v5="3.3.4-9 3.3.4-10 4.9.0-1 4.9.0-2 4.9.0-3")
def deliveries_respect_the_receive_maximum(c: Context) -> None:
    reader, writer = c.pair(2, receive_max=2, acknowledges=False)
    for payload in numbered(4):
        writer.publish(c.topic, payload, 2)
    first, _ = reader.message(), reader.message()
    reader.acknowledge(first)
    check((release := reader.message()).kind == PUBREL, f"{release}")
    reader.publish(f"{c.root}-out")
    reader.subscribe(f"{c.root}-in")
    reader.ping()
    check(not reader.messages, f"PUBREC does not restore the quota: {reader.messages}")
    reader.acknowledge(release)
    check(reader.message().payload == b"2", "PUBCOMP restores it")
    reader.ping()
    check(not reader.messages, f"{reader.messages}")


@statements(v5="3.3.4-9 4.9.0-1")
def a_resumed_session_uses_the_new_receive_maximum(c: Context) -> None:
    reader, writer = c.pair(persistent=True, acknowledges=False)
    for payload in numbered(3):
        writer.publish(c.topic, payload)
        reader.message()
    reader = c.resume("reader", receive_max=1, acknowledges=False)
    for payload in numbered(3):
        got = reader.message()
        reader.ping()
        check(got.payload == payload and not reader.messages, f"{got} {reader.messages}")
        reader.acknowledge(got)


@statements(v5="3.3.4-7")
def exceeding_the_receive_maximum_closes_the_connection(c: Context) -> None:
    client = c.connect()
    count = client.connack.properties["receive_max"] + 1
    client.send(b"".join(publish_packet(V5, c.topic, qos=2, id=id + 1) for id in range(count)))
    client.expect_closed(RECEIVE_MAX_EXCEEDED)


# Retained messages

@statements(v3="3.1.2-7 3.3.1-5 3.3.1-6 3.3.1-7 3.3.1-8 3.3.1-9 3.3.1-12",
            v5="3.3.1-5 3.3.1-8 3.3.1-9 3.3.1-12")
def the_last_retained_message_is_stored_with_its_qos(c: Context) -> None:
    reader, _ = c.pair()
    for qos, payload in ((1, b"21.50"), (2, b"\xff"), (0, b"on"), (1, b"[ 1 ]")):
        writer = c.connect()
        writer.publish(c.topic, payload, qos, retain=True)
        writer.publish(c.topic, b"passing")
        found = expect_messages(reader, writer, [payload, b"passing"])
        check(not any(got.retain for got in found), f"{found}")
        writer.disconnect()
        check((stored := retained_on(c)) == [(payload, qos)], f"{stored}")


@statements(v3="3.3.1-10 3.3.1-11", v5="3.3.1-6 3.3.1-7")
def an_empty_retained_message_is_delivered_and_clears(c: Context) -> None:
    reader, writer = c.pair()
    for payload in (b"", b"1", b""):
        writer.publish(c.topic, payload, retain=True)
    expect_messages(reader, writer, [b"", b"1", b""])
    check(retained_on(c) == [], "nothing is retained")


@statements(v5="3.3.1-9 3.3.1-10 3.3.1-11")
def retain_handling_selects_the_replay(c: Context) -> None:
    writer = c.connect()
    writer.publish(c.topic, retain=True)
    for option, counts in ((0, (1, 1)), (RETAINED_IF_NEW, (1, 0)), (RETAINED_NEVER, (0, 0))):
        reader = c.connect()
        for count in counts:
            reader.subscribe(c.topic, 1 | option)
            expect_messages(reader, writer, [b"x"] * count)


@statements(v5="3.3.1-13")
def retain_as_published_keeps_the_flag(c: Context) -> None:
    reader, writer = c.pair(1 | RETAIN_AS_PUBLISHED)
    for qos in (0, 1):
        for retain in (True, False):
            writer.publish(c.topic, qos=qos, retain=retain)
            check(reader.message().retain == retain, f"RETAIN is {retain} at QoS {qos}")


# Subscriptions

@statements(v3="2.3.1-7 3.8.4-1 3.8.4-2 3.8.4-4 3.8.4-5 3.9.3-1 3.9.3-2",
            v5="2.2.1-6 3.8.4-1 3.8.4-2 3.8.4-5 3.8.4-6 3.8.4-7 3.9.3-1 3.9.3-2")
def suback_has_a_code_for_each_filter(c: Context) -> None:
    reader, writer, levels = c.connect(), c.connect(), [2, 0, 1, 1, 0] * 8
    reader.last_id = 40000
    codes = reader.try_subscribe([(f"{c.topic}/{at}", qos) for at, qos in enumerate(levels)])
    check(codes == levels, f"{codes}")
    for at in (0, 1, 37):
        writer.publish(f"{c.topic}/{at}", qos=2)
        check(reader.message().qos == levels[at], f"filter {at} has its own QoS")


@statements(v3="3.8.4-3", v5="3.8.4-3 3.8.4-4")
def a_repeated_subscription_replaces_the_first_without_a_gap(c: Context) -> None:
    reader, writer = c.pair(2)
    writer.send(b"".join(publish_packet(c.version, c.topic, payload, 1, id)
                         for id, payload in enumerate(numbered(15), 1)))
    reader.subscribe(f"{c.root}/#", 1)
    for id in range(1, 16):
        writer.expect(PUBACK, id)
    writer.publish(c.topic, b"last", 2, retain=True)
    check(expect_messages(reader, writer, [*numbered(15), b"last"])[-1].qos == 1, "the new QoS")
    reader.subscribe(f"{c.root}/#", 0)
    [got] = expect_messages(reader, writer, [b"last"])
    check((got.retain, got.qos) == (True, 0), f"the retained message is sent again: {got}")


@statements(v3="3.3.5-1", v5="3.3.4-2 3.3.4-3 3.3.4-4")
def overlapping_subscriptions_yield_the_highest_qos_and_all_identifiers(c: Context) -> None:
    reader, writer = c.connect("reader", persistent=True), c.connect()
    reader.subscribe(f"{c.root}/#", 0, subscription_id=268435455)
    reader.subscribe(f"{c.root}/+", 2, subscription_id=1)
    reader.subscribe(c.topic, 1)
    reader.subscribe(f"{c.root}/other", 1, subscription_id=2)
    for _ in range(2):
        writer.publish(c.topic, qos=2)
        [got] = expect_messages(reader, writer, [b"x"])
        check(got.qos == 2, f"{got}")
        check(c.version != V5 or sorted(got.properties["subscription_id"]) == [1, 268435455],
              f"{got}")
        reader = c.resume("reader")


@statements(v5="3.3.4-3 3.3.4-5")
def replayed_and_shared_messages_carry_their_subscription_identifier(c: Context) -> None:
    reader, writer = c.connect(), c.connect()
    writer.publish(c.topic, retain=True)
    reader.subscribe(c.topic, subscription_id=5)
    check((got := reader.message()).properties == {"subscription_id": [5]}, f"{got}")
    reader.subscribe(f"$share/g/{c.topic}", subscription_id=6)
    writer.publish(c.topic)
    found = expect_messages(reader, writer, [b"x", b"x"])
    check(sorted(got.properties["subscription_id"] for got in found) == [[5], [6]], f"{found}")


@statements(v5="3.8.3-3")
def no_local_omits_own_messages(c: Context) -> None:
    reader, writer = c.pair(1 | NO_LOCAL, persistent=True)
    for qos in range(3):
        reader.publish(c.topic, b"own", qos, retain=qos == 1)
        writer.publish(c.topic, b"other")
        expect_messages(reader, reader, [b"other"])
        reader = c.resume("reader")


@statements(v3="3.10.4-1 3.10.4-2 3.10.4-4 3.10.4-5 3.10.4-6",
            v5="3.10.4-1 3.10.4-2 3.10.4-4 3.10.4-5 3.10.4-6 3.11.3-1 3.11.3-2")
def unsubscribe_compares_filters_literally(c: Context) -> None:
    reader, writer = c.connect("reader", persistent=True), c.connect()
    for level in "abc":
        reader.subscribe(f"{c.root}/{level}")
    codes = reader.unsubscribe(f"{c.root}/a", f"{c.root}/+", f"{c.root}/B", f"{c.root}/c")
    check(codes == ([0, 0x11, 0x11, 0] if c.version == V5 else []), f"{codes}")
    reader.unsubscribe(f"{c.root}/never")
    for _ in range(2):
        for level in "abc":
            writer.publish(f"{c.root}/{level}", level.encode())
        expect_messages(reader, writer, [b"b"])
        reader = c.resume("reader")


@statements(v3="3.10.4-3", v5="3.10.4-3")
def unsubscribing_completes_started_deliveries(c: Context) -> None:
    reader, writer = c.pair(2, persistent=True, acknowledges=False)
    writer.publish(c.topic, b"1", 1)
    writer.publish(c.topic, b"2", 2)
    _, second = reader.message(), reader.message()
    reader.unsubscribe(f"{c.root}/#")
    reader.acknowledge(second)
    check((release := reader.message()).kind == PUBREL, f"{release}")
    reader.acknowledge(release)
    reader.ping()
    expect_messages(c.resume("reader"), writer, [b"1"])


# Topics

def is_match(text: str, topic: str) -> bool:
    wanted, levels = text.split("/"), topic.split("/")
    if topic.startswith("$") and wanted[0] in ("+", "#"):
        return False
    if wanted[-1] == "#":
        wanted, levels = wanted[:-1], levels[:len(wanted) - 1]
    return len(wanted) == len(levels) and all(a in ("+", b) for a, b in zip(wanted, levels))


@statements(v3="1.5.3-3 3.3.2-3 3.8.3-2 4.7.1-2 4.7.1-3 4.7.2-1 4.7.3-4",
            v5="1.5.4-3 3.3.2-3 4.7.1-1 4.7.1-2 4.7.2-1 4.7.3-4")
def filters_match_live_and_retained_topics_literally(c: Context) -> None:
    topics = [name.replace("R", c.root) for name in (
        "R", "R/", "R//", "/R", "$x/R", "R/$x", "R/a", "R/A", "R/a/b", "R//b", "R/ ", "R/a b",
        "R/*", "R/**", "R/a*", "R/%2F", "R/.", "R/..", "R/\ufeffa", "R/\u00e9", "R/e\u0301",
        "R/\U0001F600", "R/$Principal", "R/*{claim.a}")]
    filters = [name.replace("R", c.root) for name in (
        "R/#", "R/+", "R/+/b", "R/a/#", "R/+/#", "R//#", "+/R", "+/R/#", "/R", "$x/+", "R/*",
        "R/**", "R/a", "R/\u00e9", "R/", "R/..")]
    writer, live = c.connect(), [c.connect() for _ in filters]
    for reader, text in zip(live, filters):
        reader.subscribe(text)
    writer.publish_many([(topic, c.root.encode()) for topic in topics], retain=True)
    for reader, text in zip(live, filters):
        for kind in ("live", "retained"):
            found = [got.topic for got in remaining_messages(reader, writer)
                     if got.payload == c.root.encode()]
            check(sorted(found) == sorted(topic for topic in topics if is_match(text, topic)),
                  f"{text} matches {kind} {found}")
            reader.subscribe(text)


# Shared subscriptions

@statements(v3="4.5.0-1", v5="4.8.2-3")
def each_group_receives_each_message_once(c: Context) -> None:
    writer, members, other = c.connect(), [c.connect() for _ in range(3)], c.connect()
    writer.publish(c.topic, b"retained", retain=True)
    for qos, member in enumerate(members):
        member.subscribe(f"$share/g/{c.root}/+", qos)
    other.subscribe(f"$share/h/{c.root}/+", 2)
    for payload in numbered(12):
        writer.publish(c.topic, payload, 2)
    expect_messages(other, writer, numbered(12))
    shares = [remaining_messages(member, writer) for member in members]
    check(sorted(got.payload for share in shares for got in share) == sorted(numbered(12)),
          f"{shares}")
    check([{got.qos for got in share} for share in shares] == [{0}, {1}, {2}], f"{shares}")
    for member in members[1:]:
        member.unsubscribe(f"$share/g/{c.root}/+")
    for payload in numbered(3):
        writer.publish(c.topic, payload)
    expect_messages(members[0], writer, numbered(3))


@statements(v5="4.8.2-4 4.8.2-5 4.8.2-6")
def a_started_or_rejected_shared_delivery_stays_with_its_member(c: Context) -> None:
    writer, shared = c.connect(), f"$share/g/{c.topic}"
    member = c.connect("member", persistent=True, acknowledges=False)
    member.subscribe(shared, 2)
    for payload, qos in ((b"rejected", 1), (b"started", 2)):
        writer.publish(c.topic, payload, qos)
    rejected, started = member.message(), member.message()
    other = c.connect()
    other.subscribe(shared, 2)
    member.acknowledge(rejected, 0x80)
    member.disconnect()
    member = c.resume("member", acknowledges=False)
    check(expect_messages(member, writer, [b"started"])[0].id == started.id, "the same identifier")
    c.connect("member")
    expect_messages(other, writer, [])


def on_one_node(mesh: Mesh) -> None:
    run_cases(cluster(mesh, 1), CASES)


def across_three_nodes(mesh: Mesh) -> None:
    run_cases(cluster(mesh, 3), CASES)


if __name__ == "__main__":
    run_tests([on_one_node, across_three_nodes])
