"""outbox.py - the numbered messages of a session that its node may not have yet.

    waiting  --flush-->  sent  --acknowledge--> gone
       ^---- rewind -------'

The node says now and then how many it has received. After a lost connection the rest is sent again,
in the same order."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable

from .numbers import Kind
from .wire import ENVELOPE, Frame

FRAME_BYTES = 256 * 1024  # a frame ends here; a larger message has one of its own
# Such a frame is assembled in a buffer that is kept, up to this size. A new one for each would make
# malloc return its memory to the system, and the page faults cost several times the copy.
BUFFER_BYTES_MAX = 2 * 1024 * 1024
CORRELATION = slice(8, 16)  # where a message has its number
# These have a number of the node's.
_ANSWERS = frozenset({Kind.RESPONSE, Kind.STREAM_DATA, Kind.DECISION})
# These are sent even if their call has ended, or the node would keep what the program has stopped.
_ENDS = frozenset({Kind.UNREGISTER, Kind.UNSUBSCRIBE, Kind.UNLISTEN})


class LargeMessage(bytes):
    """The header and fields of a message. Its body stays apart until it is copied into a frame, but
    len() includes it."""

    body: bytes

    def __len__(self) -> int:
        return super().__len__() + len(self.body)


def number_of(message: bytes) -> int:
    """The correlation of an encoded message."""
    return int.from_bytes(message[CORRELATION], "little")


def _answer_bytes(messages: Iterable[bytes]) -> int:
    return sum(len(message) for message in messages if message[0] in _ANSWERS)


class Outbox:
    """One session's messages, encoded. `bytes` counts those that wait, and `answer_bytes` the
    responses, pieces and decisions among them."""

    def __init__(self) -> None:
        self.keeps_sent = False  # whether the node acknowledges messages
        self.bytes = self.answer_bytes = 0
        self._waiting: list[bytes] = []
        self._sent: deque[bytes] = deque()
        self._buffer = memoryview(b"")
        self._sent_before = 0  # messages that the node has, before the first of `sent`
        self._ended: set[int] = set()  # calls that have ended, and may wait here

    def put(self, message: bytes) -> None:
        """Adds a message."""
        self._waiting.append(message)
        self.bytes += len(message)
        if message[0] in _ANSWERS:
            self.answer_bytes += len(message)

    def flush(self, send: Callable[[Frame], bool], trailer: bytes = b"") -> bool:
        """Sends what waits, in as few frames as possible, until send() returns False. Returns
        whether the trailer, an unnumbered message, has been sent at the end of the last frame.
        send() must copy a frame that it keeps."""
        if self._ended:
            self._sift()
        has_trailer = False
        while self._waiting:
            messages, size = self._next_frame()
            has_trailer = size == self.bytes <= FRAME_BYTES
            if not send(self._encode(messages, size, trailer if has_trailer else b"")):
                return False
            self.bytes -= size
            self.answer_bytes = self.answer_bytes - _answer_bytes(messages) if self.bytes else 0
            if self.keeps_sent:
                self._sent.extend(messages)
            del self._waiting[:len(messages)]
        self._ended.clear()
        return has_trailer

    def _encode(self, messages: list[bytes], size: int, trailer: bytes) -> Frame:
        """Returns the frame of some messages, which have `size` bytes."""
        if LargeMessage not in map(type, messages):
            return b"".join([ENVELOPE, *messages, trailer])
        parts = [ENVELOPE]
        for message in messages:
            parts += (message[:], message.body) if isinstance(message, LargeMessage) else (message,)
        if not FRAME_BYTES < size <= BUFFER_BYTES_MAX:
            return b"".join([*parts, trailer])
        if len(self._buffer) < len(ENVELOPE) + size:
            self._buffer = memoryview(bytearray(len(ENVELOPE) + size))
        end = 0
        for part in parts:
            self._buffer[end:end + len(part)] = part
            end += len(part)
        return self._buffer[:end]

    def _next_frame(self) -> tuple[list[bytes], int]:
        """Returns the oldest messages that fit into a frame, and their size."""
        waiting = self._waiting
        if self.bytes <= FRAME_BYTES:
            return waiting, self.bytes
        count, size = 1, len(waiting[0])
        while count < len(waiting) and size + len(waiting[count]) <= FRAME_BYTES:
            size += len(waiting[count])
            count += 1
        return waiting[:count], size

    def end(self, number: int) -> None:
        """Notes that nobody waits for the answer to a call: it is not sent any more."""
        if self._waiting or self._sent:
            self._ended.add(number)

    def waiting_calls(self) -> set[int]:
        """Returns the numbers of the calls that no node has received, except _ENDS."""
        return {number_of(message) for message in self._waiting
                if message[0] not in (Kind.CANCEL, Kind.STREAM_ACK, *_ANSWERS, *_ENDS)}

    def unacknowledged(self, kind: int) -> list[bytes]:
        """Returns the messages of this kind that the node may lack."""
        return [message for message in (*self._sent, *self._waiting) if message[0] == kind]

    def has_unconfirmed_answers(self) -> bool:
        """Returns whether a response or decision was sent, but not acknowledged."""
        return any(message[0] in _ANSWERS for message in self._sent)

    def has_unconfirmed_emits(self, counts_waiting: bool) -> bool:
        """Returns whether an EMIT that gets no answer is unacknowledged, or else still waits."""
        messages = (*self._sent, *self._waiting) if counts_waiting else self._sent
        return any(message[0] == Kind.EMIT and not number_of(message) for message in messages)

    def _sift(self) -> None:
        """Drops the ended calls that wait, and what was said about them."""
        if not self._ended:
            return
        dropped = self.waiting_calls() & self._ended
        if dropped:
            self._waiting = [message for message in self._waiting
                             if message[0] in _ANSWERS or number_of(message) not in dropped]
            self.bytes = sum(map(len, self._waiting))

    def acknowledge(self, received: int) -> None:
        """Forgets the first `received` messages of the session."""
        count = max(min(received - self._sent_before, len(self._sent)), 0)
        self._sent_before += count
        if count == len(self._sent):
            self._sent.clear()
        else:
            for _ in range(count):
                self._sent.popleft()

    def rewind(self, received: int) -> None:
        """Lets those wait again that the node has not received."""
        self.acknowledge(received)
        self._waiting[:0] = self._sent
        self.bytes += sum(map(len, self._sent))
        self.answer_bytes += _answer_bytes(self._sent)
        self._sent.clear()

    def restart(self, kinds: frozenset[int], repeated: frozenset[int] = frozenset()) -> list[bytes]:
        """Begins at another node, which counts from 0. Returns those that waited and are of these
        kinds, behind those that were sent and are to be repeated: put them again, behind what must
        come first."""
        self._sift()
        kept = [message for message in self._sent if message[0] in repeated]
        kept += [message for message in self._waiting if message[0] in kinds]
        self._ended.clear()
        self._waiting, self.bytes, self.answer_bytes = [], 0, 0
        self._sent.clear()
        self._sent_before = 0
        return kept
