"""_mqtt_violations.py - cases for packets that violate the protocol. Each must close its own
connection, in MQTT 5 with the right reason code, and leave other clients unaffected."""

from typing import Callable, Optional

from _mesh import check
from _mqtt import (AUTH, CONNACK, CONNECT, DISCONNECT, MALFORMED, PINGREQ, PINGRESP, PROTOCOL_ERROR,
                   PUBLISH, PUBREL, SUBACK, SUBSCRIBE, TOO_LARGE, UNSUBSCRIBE, V5, Will, ack_packet,
                   connect_packet, expect_messages, packet, publish_packet, string,
                   subscribe_packet, unsubscribe_packet, varint)
from _mqtt_cases import Context, add_case

Build = Callable[[int], bytes]  # from the protocol level
SURROGATE, OVERLONG, NUL = b"a\xed\xa0\x80", b"a\xc0\xaf", b"a\0b"
BAD_FILTER, BAD_TOPIC, BAD_ALIAS = 0x8F, 0x90, 0x94
EITHER = MALFORMED, PROTOCOL_ERROR  # where the specification does not classify the violation


def with_flags(data: bytes, flags: int) -> bytes:
    return bytes([data[0] & 0xF0 | flags]) + data[1:]


def with_tail(data: bytes, tail: bytes) -> bytes:
    """Appends bytes to a short packet."""
    return data[:1] + varint(len(data) - 2 + len(tail)) + data[2:] + tail


def publishing(topic: bytes, **options: object) -> Build:
    return lambda version: publish_packet(version, topic, **options)  # type: ignore[arg-type]


def subscribing(text: bytes, options: int = 0) -> Build:
    return lambda version: subscribe_packet(version, [(text, options)])


# After CONNACK: (name, statements of 3.1.1, statements of 5, packet, reason codes)
AFTER_CONNECT: list[tuple[str, str, str, Build, tuple[int, ...]]] = [
    ("surrogate in a topic", "1.5.3-1 3.3.2-1", "1.5.4-1 3.3.2-1", publishing(SURROGATE),
     (MALFORMED,)),
    ("overlong UTF-8", "1.5.3-1", "1.5.4-1", publishing(OVERLONG), (MALFORMED,)),
    ("NUL in a topic", "1.5.3-2 4.7.3-2", "1.5.4-2 4.7.3-2", publishing(NUL), (MALFORMED,)),
    ("padded length", "", "1.5.5-1", lambda _: b"\xc0\x80\x00", (MALFORMED,)),
    ("five length bytes", "4.8.0-1", "4.13.1-1", lambda _: b"\x30\xff\xff\xff\xff\x01",
     (MALFORMED,)),
    ("user property", "", "1.5.7-1", publishing(b"a", user=("k", SURROGATE)), (MALFORMED,)),
    ("packet type 0", "4.8.0-1", "4.13.1-1", lambda _: packet(0), EITHER),
    ("PINGREQ flags", "2.2.2-1 2.2.2-2", "2.1.3-1", lambda _: packet(PINGREQ, flags=1),
     (MALFORMED,)),
    ("PINGREQ with a body", "4.8.0-1", "4.13.1-1", lambda _: packet(PINGREQ, b"x"), (MALFORMED,)),
    *((f"server packet {kind}", "4.8.0-1", "4.13.1-1", lambda _, data=packet(kind, body): data,
       EITHER) for kind, body in ((CONNACK, b"\0\0"), (SUBACK, b"\0\1\0\0"), (PINGRESP, b""))),
    ("PUBLISH identifier 0", "2.3.1-1", "2.2.1-3", publishing(b"a", qos=1, id=0), EITHER),
    ("SUBSCRIBE identifier 0", "2.3.1-1", "2.2.1-3",
     lambda version: subscribe_packet(version, [("a", 0)], 0), EITHER),
    ("UNSUBSCRIBE identifier 0", "2.3.1-1", "2.2.1-3",
     lambda version: unsubscribe_packet(version, ["a"], 0), EITHER),
    ("no property length", "", "2.2.2-1", lambda _: packet(PUBLISH, string("a")), (MALFORMED,)),
    ("repeated property", "", "4.13.1-1", publishing(b"a", content_type=["a", "b"]),
     (PROTOCOL_ERROR,)),
    ("foreign property", "", "4.13.1-1", publishing(b"a", session_expiry=1), (MALFORMED,)),
    ("second CONNECT", "3.1.0-2", "3.1.0-2", lambda version: connect_packet(version, "again"),
     (PROTOCOL_ERROR,)),
    ("DUP at QoS 0", "3.3.1-2", "3.3.1-2", publishing(b"a", dup=True), EITHER),
    ("QoS 3", "3.3.1-4", "3.3.1-4", publishing(b"a", qos=3), (MALFORMED,)),
    ("truncated topic", "3.3.2-1", "3.3.2-1", lambda _: packet(PUBLISH, b"\0\x09a"), (MALFORMED,)),
    *((f"wildcard in {topic!r}", "3.3.2-2 4.7.1-1", "3.3.2-2 4.7.0-1", publishing(topic),
       (*EITHER, BAD_TOPIC)) for topic in (b"a/+", b"a/#", b"a#e")),
    ("empty topic", "4.7.3-1", "4.7.3-1", publishing(b""), (PROTOCOL_ERROR,)),
    ("alias 0", "", "3.3.2-8", publishing(b"a", alias=0), (BAD_ALIAS, PROTOCOL_ERROR)),
    ("alias above the maximum", "", "3.2.2-17 3.3.2-9", publishing(b"a", alias=65535),
     (BAD_ALIAS,)),
    ("unknown alias", "", "4.13.1-1", publishing(b"", alias=1), (PROTOCOL_ERROR,)),
    ("response topic encoding", "", "3.3.2-13", publishing(b"a", response_topic=NUL), (MALFORMED,)),
    ("response topic wildcard", "", "3.3.2-14", publishing(b"a", response_topic="a/#"),
     (*EITHER, BAD_TOPIC)),
    ("content type encoding", "", "3.3.2-19", publishing(b"a", content_type=OVERLONG),
     (MALFORMED,)),
    ("subscription identifier", "", "3.3.4-6", publishing(b"a", subscription_id=1), EITHER),
    ("a SUBSCRIBE of 200 MiB", "4.8.0-2", "", lambda _: b"\x82" + varint(200 << 20), (TOO_LARGE,)),
    ("announced 200 MiB", "", "3.2.2-15", lambda _: b"\x30" + varint(200 << 20) + b"\0\1a",
     (TOO_LARGE,)),
    ("PUBREL flags", "3.6.1-1", "3.6.1-1", lambda _: with_flags(ack_packet(PUBREL, 1), 0),
     (MALFORMED,)),
    ("SUBSCRIBE flags", "3.8.1-1", "3.8.1-1",
     lambda version: with_flags(subscribe_packet(version, [("a", 0)]), 0), (MALFORMED,)),
    ("filter encoding", "3.8.3-1", "3.8.3-1", subscribing(SURROGATE), (MALFORMED,)),
    ("no filter", "3.8.3-3", "3.8.3-2", lambda version: subscribe_packet(version, []),
     (PROTOCOL_ERROR,)),
    ("filter without options", "4.8.0-1", "4.13.1-1",
     lambda version: packet(SUBSCRIBE, subscribe_packet(version, [("a", 0)])[2:-1]), (MALFORMED,)),
    ("shared No Local", "", "3.8.3-4", subscribing(b"$share/g/a", 4), (PROTOCOL_ERROR,)),
    ("reserved options", "3.8.3-4", "3.8.3-5", subscribing(b"a", 0x40), (MALFORMED,)),
    ("options of MQTT 5", "3.8.3-4", "", subscribing(b"a", 4), ()),
    ("requested QoS 3", "3.8.3-4", "4.13.1-1", subscribing(b"a", 3), EITHER),
    ("Retain Handling 3", "", "4.13.1-1", subscribing(b"a", 0x30), (PROTOCOL_ERROR,)),
    ("UNSUBSCRIBE flags", "3.10.1-1", "3.10.1-1",
     lambda version: packet(UNSUBSCRIBE, unsubscribe_packet(version, ["a"])[2:], 0), (MALFORMED,)),
    ("UNSUBSCRIBE encoding", "3.10.3-1", "3.10.3-1",
     lambda version: unsubscribe_packet(version, [NUL]), (MALFORMED,)),
    ("empty UNSUBSCRIBE", "3.10.3-2", "3.10.3-2", lambda version: unsubscribe_packet(version, []),
     (PROTOCOL_ERROR,)),
    ("DISCONNECT flags", "3.14.1-1", "3.14.1-1", lambda _: packet(DISCONNECT, flags=1),
     (MALFORMED,)),
    ("expiry only at the end", "", "4.13.1-1",
     lambda _: packet(DISCONNECT, b"\0\5\x11\0\0\0\x09"), (PROTOCOL_ERROR,)),
    ("AUTH flags", "", "3.15.1-1", lambda _: packet(AUTH, flags=1), EITHER),
    ("AUTH without a method", "4.8.0-1", "4.12.0-7", lambda _: packet(AUTH), (PROTOCOL_ERROR,)),
]


def connecting(name: bytes = b"refused", **options: object) -> Build:
    return lambda version: connect_packet(version, name, **options)  # type: ignore[arg-type]


# As the first packet: (name, statements of 3.1.1, of 5, packet, return code of 3.1.1). MQTT 5 may
# send a refusing CONNACK, whereas 3.1.1 must close silently unless it has a return code.
FIRST: list[tuple[str, str, str, Build, Optional[int]]] = [
    ("PINGREQ first", "3.1.0-1", "3.1.0-1 3.14.0-1", lambda _: packet(PINGREQ), None),
    ("CONNECT flags", "2.2.2-2", "2.1.3-1",
     lambda version: with_flags(connect_packet(version, "a"), 1), None),
    ("protocol name", "3.1.2-1", "3.1.2-1", connecting(protocol="HTTP"), None),
    ("protocol level", "3.1.2-2 3.2.2-4 3.2.2-5", "", lambda _: connect_packet(6, "a"), 1),
    ("reserved flag", "3.1.2-3 3.2.2-6", "3.1.2-3", connecting(flags=0x01), None),
    ("missing will", "3.1.2-9", "3.1.2-9", connecting(flags=0x04), None),
    ("will QoS without a will", "3.1.2-11 3.1.2-13", "3.1.2-11", connecting(flags=0x08), None),
    ("will QoS 3", "3.1.2-14", "3.1.2-12", connecting(will=Will("a", qos=3)), None),
    ("will retain without a will", "3.1.2-15", "3.1.2-13", connecting(flags=0x20), None),
    ("unannounced field", "3.1.2-18 3.1.2-20 3.1.4-1", "3.1.2-16 3.1.2-18 3.1.4-1",
     lambda version: with_tail(connect_packet(version, "a"), string("ada")), None),
    ("missing user", "3.1.2-19", "3.1.2-17", connecting(flags=0x80), None),
    ("missing password", "3.1.2-21", "3.1.2-19", connecting(user="ada", flags=0x40), None),
    ("password without a user", "3.1.2-22", "", connecting(password="x"), None),
    ("missing identifier", "3.1.3-3", "3.1.3-3",
     lambda version: packet(CONNECT, connect_packet(version, "")[2:-2]), None),
    ("identifier encoding", "3.1.3-4", "3.1.3-4", connecting(SURROGATE), None),
    ("empty persistent identifier", "3.1.3-7 3.1.3-8", "", connecting(b"", clean=False), 2),
    ("long identifier", "3.1.3-9", "3.1.3-8 3.2.2-7", connecting(b"x" * 5000), 2),
    ("will topic encoding", "3.1.3-10", "3.1.3-11", connecting(will=Will(NUL)), None),
    ("will topic wildcard", "4.7.1-1", "4.7.0-1", connecting(will=Will("a/#")), None),
    ("user encoding", "3.1.3-11", "3.1.3-12", connecting(user=OVERLONG), None),
    ("Receive Maximum 0", "", "4.13.1-1", connecting(receive_max=0), None),
    ("authentication method", "", "4.12.0-1", connecting(auth_method="SCRAM-SHA-1"), None),
]

# A server may either refuse these filters in SUBACK or close the connection.
FILTERS = [
    *((text, "4.7.1-2", "4.7.1-1") for text in ("a/#/b", "a#", "#/")),
    *((text, "4.7.1-3", "4.7.1-2") for text in ("a+", "+a/b", "a/++")),
    ("", "4.7.3-1", "4.7.3-1"), ("$share//a", "", "4.8.2-1"),
    *((text, "", "4.8.2-2") for text in ("$share/+/a", "$share/#/a", "$share/g", "$share/g/")),
]


def after_connect(build: Build, codes: tuple[int, ...]) -> Callable[[Context], None]:
    def run(c: Context) -> None:
        """Packets before the violation take effect, those after it do not, and the will is sent."""
        reader, writer = c.pair()
        client = c.connect(will=Will(c.topic))
        client.send(publish_packet(c.version, c.topic, b"before") + build(c.version) +
                    publish_packet(c.version, c.topic, b"after"))
        client.expect_closed(*codes)
        expect_messages(reader, writer, [b"before", b"offline"])
    return run


def as_first_packet(build: Build, return_code: Optional[int]) -> Callable[[Context], None]:
    def run(c: Context) -> None:
        reader, writer = c.pair()
        client = c.open()
        client.send(build(c.version) + publish_packet(c.version, c.topic))
        if c.version == V5:
            first = client.read(2)  # a server that has not recognized MQTT 5 may use either format
            check(not first or (first[0] >> 4 == CONNACK and client.read(first[1])[1] != 0),
                  "CONNECT is refused")
            check(client.receive() is None, "the connection is closed")
        else:
            check((code := client.wait_closed()) == return_code, f"return code {code}")
        expect_messages(reader, writer, [])
    return run


def invalid_filter(text: str) -> Callable[[Context], None]:
    def run(c: Context) -> None:
        client = c.connect()
        client.send(subscribe_packet(c.version, [(text, 0)]))
        got = client.receive()
        check(got.code in (*EITHER, BAD_FILTER) if got else c.version != V5, f"refused: {got}")
    return run


for name, v3, v5, build, codes in AFTER_CONNECT:
    add_case(name, v3, v5 and f"{v5} 4.13.2-1", after_connect(build, codes))
for name, v3, v5, build, return_code in FIRST:
    add_case(name, v3 and f"{v3} 3.1.4-5", v5 and f"{v5} 3.1.4-6",
             as_first_packet(build, return_code))
for text, v3, v5 in FILTERS:
    add_case(f"filter {text!r}", v3, v5, invalid_filter(text))
