"""_websocket_cases.py - RFC 6455 conformance cases, the same for a server and for a client.

AUTOBAHN follows the numbering of the Autobahn test suite, categories 1 to 7 and 10. weft is a
binary protocol and no echo server, so:

- A message is a REQUEST to an echo handler, and its reply is a RESPONSE with the same body. Cases
  about framing use binary messages where the suite uses text.
- 1.1 (text messages) and 6 (UTF-8 in text messages) do not apply: any text message is refused with
  1003, which EXTRA checks.
- The empty message of 1.2.1 is no weft frame. It must end the connection as an unreadable frame
  does, not as a WebSocket violation."""

import collections
import random
import struct

from _websocket import MIB, frame, wire

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG = 0, 1, 2, 8, 9, 10
ECHO = "echo"  # the handler's path
DROPPED = 0  # in place of a close code: the connection ended without a Close frame

# reply: (opcode, payload) that the frame causes. announced: a length other than the payload's.
Frame = collections.namedtuple(
    "Frame", "opcode payload is_final reserved reply announced flips_mask",
    defaults=(b"", True, 0, None, None, False))
# codes: the close codes that the frames may cause; empty if the connection stays open.
# chunk: None sends all frames in one write. Otherwise each frame is sent in writes of that size,
# and its reply is awaited before the next frame.
Case = collections.namedtuple("Case", "frames codes chunk", defaults=((), None))
PER_FRAME, PER_BYTE = 1 << 30, 1
VIOLATION = (1002,)

_random = random.Random(6455)


def message(size=80):
    """A request whose WebSocket payload has exactly this size."""
    fields = {1: ECHO, 2: 3, 3: 30000, 5: b"s" * 16}
    body = _random.randbytes(size - len(frame(wire.REQUEST, fields)))
    return Frame(BINARY, frame(wire.REQUEST, fields, body, _random.randrange(1, 1 << 32)),
                 reply=(BINARY, body))


def fragments(step=40, size=80):
    """A request in frames of `step` bytes: by default in two."""
    whole = message(size)
    parts = [Frame(CONTINUATION if at else BINARY, whole.payload[at:at + step], False)
             for at in range(0, size, step)]
    return [*parts[:-1], parts[-1]._replace(is_final=True, reply=whole.reply)]


def ping(payload=b"ping"):
    return Frame(PING, payload, reply=(PONG, payload))


def close(code=1000, reason=b""):
    return Frame(CLOSE, struct.pack(">H", code) + reason)


def ignored(*frames):
    """Frames that must have no reply."""
    return [each._replace(reply=None) for each in frames]


def framing():
    yield "1.2.1", Case([Frame(BINARY)], (1000, DROPPED))
    for number, size in enumerate((125, 126, 127, 128, 65535, 65536), 2):
        yield f"1.2.{number}", Case([message(size)])
    yield "1.2.8", Case([message(65536)], chunk=997)
    yield "10.1.1", Case(fragments(1300, 65536))


def pings():
    for number, payload in enumerate((b"", b"text", b"\0\xff\xc0\x80", bytes(range(125))), 1):
        yield f"2.{number}", Case([ping(payload)])
    yield "2.5", Case([Frame(PING, bytes(126))], VIOLATION)
    yield "2.6", Case([ping(bytes(range(125)))], chunk=PER_BYTE)
    yield "2.7", Case([Frame(PONG)])
    yield "2.8", Case([Frame(PONG, b"unsolicited")])
    yield "2.9", Case([Frame(PONG, b"unsolicited"), ping()])
    yield "2.10", Case([ping(b"%d" % number) for number in range(10)])
    yield "2.11", Case([ping(b"%d" % number) for number in range(10)], chunk=PER_BYTE)


def after_a_message(bad, chunk=None):
    return Case([message(), *ignored(bad, ping())], VIOLATION, chunk)


def reserved_bits():
    yield "3.1", Case(ignored(message()._replace(reserved=1)), VIOLATION)
    for bits, chunk in ((2, None), (3, PER_FRAME), (4, PER_BYTE)):
        yield f"3.{bits}", after_a_message(message()._replace(reserved=bits), chunk)
    for bits, bad in ((5, message()), (6, ping()), (7, close())):
        yield f"3.{bits}", Case(ignored(bad._replace(reserved=bits)), VIOLATION)


def reserved_opcodes():
    for group, opcode in (("4.1", 3), ("4.2", 11)):
        yield f"{group}.1", Case([Frame(opcode)], VIOLATION)
        yield f"{group}.2", Case([Frame(opcode + 1, b"payload")], VIOLATION)
        yield f"{group}.3", after_a_message(Frame(opcode + 2))
        yield f"{group}.4", after_a_message(Frame(opcode + 3, b"payload"))
        yield f"{group}.5", after_a_message(Frame(opcode + 4, b"payload"), PER_BYTE)


def fragmentation():
    def orphan(is_final):
        return Frame(CONTINUATION, b"orphan", is_final)

    for name, opcode in (("5.1", PING), ("5.2", PONG)):
        yield name, Case([Frame(opcode, b"a", False), Frame(CONTINUATION, b"b")], VIOLATION)
    for offset, chunk in enumerate((None, PER_FRAME, PER_BYTE)):
        first, last = fragments()
        yield f"5.{3 + offset}", Case([first, last], chunk=chunk)
        yield f"5.{6 + offset}", Case([first, ping(), last], chunk=chunk)
        yield f"5.{9 + offset}", Case(ignored(orphan(True), message()), VIOLATION, chunk)
        yield f"5.{12 + offset}", Case(ignored(orphan(False), message()), VIOLATION, chunk)
    yield "5.15", Case([*fragments(), *ignored(orphan(False), message())], VIOLATION)
    for name, is_final in (("5.16", False), ("5.17", True)):
        yield name, Case(ignored(orphan(is_final), *fragments()) * 2, VIOLATION)
    first, last = fragments()
    yield "5.18", Case(ignored(first, last._replace(opcode=BINARY)), VIOLATION)
    for name, chunk in (("5.19", None), ("5.20", PER_FRAME)):
        parts = fragments(16)
        yield name, Case([*parts[:2], ping(b"1"), *parts[2:4], ping(b"2"), parts[4]], chunk=chunk)


def closing():
    first, last = fragments()
    yield "7.1.1", Case([message(), close()], (1000,), PER_FRAME)
    yield "7.1.2", Case([close(), close(1001)], (1000,))
    yield "7.1.3", Case(ignored(close(), ping()), (1000,))
    yield "7.1.4", Case(ignored(close(), message()), (1000,))
    yield "7.1.5", Case(ignored(first, close(), last), (1000,))
    yield "7.1.6", Case([message(256 * 1024), *ignored(close(), ping())], (1000,))
    yield "7.3.1", Case([Frame(CLOSE)], (1000,))
    yield "7.3.2", Case([Frame(CLOSE, b"\3")], VIOLATION)
    for number, reason in enumerate((b"", "tschüss".encode(), b"r" * 123), 3):
        yield f"7.3.{number}", Case([close(1000, reason)], (1000,))
    yield "7.3.6", Case([close(1000, b"r" * 124)], VIOLATION)
    yield "7.5.1", Case([close(1000, b"surrogate \xed\xa0\x80")], (1007,))
    for number, code in enumerate((*range(1000, 1004), *range(1007, 1012), 3000, 3999, 4000, 4999)):
        yield f"7.7.{number + 1}", Case([close(code)], (code,))
    for number, code in enumerate((0, 999, 1004, 1005, 1006, 1016, 1100, 2000, 2999)):
        yield f"7.9.{number + 1}", Case([close(code)], VIOLATION)
    yield "7.13.1", Case([close(5000)], VIOLATION)
    yield "7.13.2", Case([close(65535)], VIOLATION)


AUTOBAHN = {name: case for group in (framing, pings, reserved_bits, reserved_opcodes, fragmentation,
                                     closing) for name, case in group()}

EXTRA = {
    "wrong masking": Case(ignored(message()._replace(flips_mask=True)), VIOLATION),
    "wrong masking of a Ping": Case([Frame(PING, flips_mask=True)], VIOLATION),
    "text": Case([Frame(TEXT, b"text")], (1003,)),
    "top bit of the length": Case([Frame(BINARY, announced=1 << 63)], VIOLATION),
    "reserved opcode, payload pending": Case([Frame(3, announced=1 << 40)], VIOLATION),
    "empty fragments": Case([Frame(BINARY, b"", False), Frame(CONTINUATION, b"", False),
                             message()._replace(opcode=CONTINUATION)]),
    "Close 1015": Case([close(1015)], VIOLATION),
    "NUL in a Close reason": Case([close(1000, b"a\0b")], (1000,)),
    # A reply is some 30 bytes shorter than its request.
    "replies around the length boundaries": Case(
        [message(limit + more) for limit in (125, 65535) for more in range(15, 45)],
        chunk=PER_FRAME),
}


def too_large(limit):
    """Returns the cases for a receiver whose frames may have so many MiB."""
    return {"too large": Case([Frame(BINARY, bytes(limit * MIB + 1024))], (1009,)),
            "too large in fragments": Case([Frame(BINARY, bytes(limit * MIB), False),
                                            Frame(CONTINUATION, bytes(1024))], (1009,))}
