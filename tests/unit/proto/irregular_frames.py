"""The frames of proto/vectors.json that no encoder writes: tolerated ones, and invalid ones."""

import struct

from frame_parts import A, DEAD, Groups, client, gossip


def raw(kind, fields, body=b"", correlation=1, flags=0):
    """A message from bytes, whatever they are."""
    return struct.pack("<BBHIQ", kind, flags, len(fields), len(body), correlation) + fields + body


def topic(type_, path, rest):
    """An entry of the topics log from bytes, whatever they are."""
    data = struct.pack("<BQQQQH", type_, 1, 1, 1, 1, len(path)) + path + rest
    return struct.pack("<I", len(data)) + data


def accepted(envelope, encode):
    head = envelope("client")
    hello = client("HELLO", 1, version_min=1, version_max=1)
    register = client("REGISTER", 1, kind=1, path="a")
    response = client("RESPONSE", 1, outcome=0)
    return [
        ("integers_longer_than_needed", hello,
         head + raw(1, b"\x01\x08\x01" + bytes(7) + b"\x02\x04\x01\0\0\0")),
        ("zeros_written_out", hello,
         head + raw(1, b"\x01\x01\x01\x02\x01\x01\x03\x00\x08\x01\x00\x09\x10" + bytes(16))),
        ("lengths_longer_than_needed", register,
         head + raw(19, b"\x01\xfe\x01\x00\x01\x02\xff\x01\x00\x00\x00a")),
        ("unknown_fields_between_and_behind", response,
         head + raw(17, b"\x01\x01\x00\x60\x02\xff\xff\x7f\x00")),
        ("known_field_marked_must_understand", response, head + raw(17, b"\x81\x01\x00")),
        ("unknown_flags", response._replace(flags=0xFE),
         head + raw(17, b"\x01\x01\x00", flags=0xFE)),
        ("reserved_bytes_set", response, head[:6] + b"\xff\xff" + encode(response)),
    ]


def invalid(envelope, encode):
    head, peer = envelope("client"), envelope("forward")
    ping = encode(client("PING", 1))
    request = raw(16, b"\x01\x01a\x02\x01\x03")
    bad, mismatch = "INVALID_MESSAGE", "VERSION_MISMATCH"
    entries = b"\x01\x08" + struct.pack("<Q", A) + b"\x02\x01\x01\x03\x01\x01\x04\x01\x01"
    entries += b"\x05\x01\x01"
    topics = entries.replace(b"\x02\x01\x01", b"\x02\x01\x02", 1)
    return [
        ("empty", "client", bad, "envelope", b""),
        ("half_an_envelope", "client", bad, "envelope", head[:5]),
        ("wrong_magic", "client", bad, "envelope", b"WARP" + head[4:] + ping),
        ("frame_of_another_channel", "client", bad, "envelope", peer + ping),
        ("half_a_peer_envelope", "forward", bad, "envelope", peer[:39]),
        ("version_0", "client", mismatch, "envelope", envelope("client", 0) + ping),
        ("version_of_tomorrow", "client", mismatch, "envelope", envelope("client", 2) + ping),
        ("half_a_header", "client", bad, "message", head + ping[:15]),
        ("fields_beyond_the_frame", "client", bad, "message", head + request[:-1]),
        ("body_beyond_the_frame", "client", bad, "message",
         head + struct.pack("<BBHIQ", 4, 0, 0, 0xFFFFFFFF, 1)),
        ("byte_behind_the_last_message", "client", bad, "message", head + ping + b"\0"),
        ("required_field_missing", "client", bad, "fields", head + raw(16, b"\x02\x01\x03")),
        ("fields_missing", "client", bad, "fields", head + raw(17, b"")),
        ("tags_descending", "client", bad, "fields", head + raw(16, b"\x02\x01\x03\x01\x01a")),
        ("tag_twice", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x01\x03\x02\x01\x03")),
        ("tag_0", "client", bad, "fields", head + raw(16, b"\0\x01a\x01\x01a\x02\x01\x03")),
        ("field_beyond_the_fields", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x02\x03")),
        ("integer_of_three_bytes", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x03\x03\0\0")),
        ("integer_of_no_bytes", "client", bad, "fields", head + raw(16, b"\x01\x01a\x02\x00")),
        ("timeout_over_its_limit", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x01\x03\x03\x04" + struct.pack("<I", 300001))),
        ("bool_of_2", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x01\x03\x04\x01\x02")),
        ("id_of_15_bytes", "client", bad, "fields",
         head + raw(16, b"\x01\x01a\x02\x01\x03\x05\x0f" + bytes(15))),
        ("text_not_utf8", "client", bad, "fields", head + raw(16, b"\x01\x01\xff\x02\x01\x03")),
        ("text_with_nul", "client", bad, "fields", head + raw(16, b"\x01\x02a\0\x02\x01\x03")),
        ("text_with_a_surrogate", "client", bad, "fields",
         head + raw(16, b"\x01\x03\xed\xa0\x80\x02\x01\x03")),
        ("path_over_its_limit", "client", bad, "fields",
         head + raw(16, b"\x01\xfe\x01\x04" + b"p" * 1025 + b"\x02\x01\x03")),
        ("unknown_field_that_must_be_understood", "client", mismatch, "fields",
         head + raw(16, b"\x01\x01a\x02\x01\x03\xff\x01\x01")),
        ("pack_value_beyond_the_body", "client", bad, "body",
         head + raw(10, b"\x01\x01a\x02\x01\x03", b"\x01\0\0\0a\x02\0\0\0b")),
        ("pack_with_half_a_length", "client", bad, "body",
         head + raw(10, b"\x01\x01a\x02\x01\x03", b"\x01\0\0\0a\x02\0")),
        ("pack_of_nothing", "client", bad, "body", head + raw(11, b"\x01\x01\0")),
        ("pack_of_65", "client", bad, "body",
         head + raw(10, b"\x01\x01a\x02\x01\x03", bytes(4 * 65))),
        ("property_group_beyond_the_body", "client", bad, "body",
         head + raw(1, b"\x01\x01\x01\x02\x01\x01", b"\x05\0\0\0\x01\x01a")),
        ("property_without_its_key", "client", bad, "body",
         head + raw(1, b"\x01\x01\x01\x02\x01\x01", b"\x03\0\0\0\x02\x01a")),
        ("half_a_group_length", "client", bad, "body",
         head + raw(1, b"\x01\x01\x01\x02\x01\x01", b"\x05\0")),
        ("member_state_unknown", "gossip", bad, "body",
         envelope("gossip") + encode(gossip("SWIM_NEWS", news=Groups(
             "member_record", [{**DEAD, "state": 5}])))),
        ("entry_cut", "forward", bad, "body",
         peer + raw(32, entries, b"\x01\x01\0\0\0\0\0\0\0")),
        ("entry_with_an_unknown_state", "forward", bad, "body",
         peer + raw(32, entries, b"\x01\x01\0\0\0\0\0\0\0\x03")),
        ("entry_of_an_unknown_type", "forward", mismatch, "body",
         peer + raw(32, entries, b"\x07\x01\0\0\0\0\0\0\0\x01")),
        ("claim_of_zero", "forward", bad, "body",
         peer + raw(32, entries, b"\x06\x01\0\0\0\0\0\0\0\x01\0\0\0\0")),
        ("handler_kind_zero", "forward", bad, "body",
         peer + raw(32, entries, b"\x05\x01\0\0\0\0\0\0\0\0\x01\0a")),
        ("topic_entry_cut", "forward", bad, "body",
         peer + raw(32, topics, topic(1, b"a", b"\x01\0\0{}")[:-1])),
        ("topic_entry_without_a_path", "forward", bad, "body",
         peer + raw(32, topics, topic(1, b"", b"\x01\0\0{}"))),
        ("topic_entry_removed_with_a_rest", "forward", bad, "body",
         peer + raw(32, topics, topic(2, b"a", b"x"))),
        ("topic_entry_with_half_a_creator", "forward", bad, "body",
         peer + raw(32, topics, topic(1, b"a", b"\x01\0\x01" + bytes(15)))),
        ("topic_entry_with_unknown_parts", "forward", bad, "body",
         peer + raw(32, topics, topic(1, b"a", b"\x01\0\x04{}"))),
        ("topic_entry_with_parts_beyond_it", "forward", bad, "body",
         peer + raw(32, topics, topic(1, b"a", b"\x01\0\x02\x03\0ab"))),
        ("message_without_a_number", "forward", bad, "body",
         peer + raw(32, topics, topic(4, b"a", b"\x03\0\x01\x01\x02hi"))),
        ("topic_path_missing", "forward", bad, "body", peer + raw(69, b"", b"\0\0\0\0")),
        ("log_head_without_writer", "forward", bad, "body",
         peer + raw(35, b"\x01\x01\x01\x02\x01\x07", b"\x03\0\0\0\x02\x01\x09")),
    ]
