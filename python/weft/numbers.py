"""numbers.py - the wire's numbers. tests/python/tables.py makes it
from the tables in docs/reference/: do not edit it."""

from __future__ import annotations

from enum import IntEnum
from typing import TypeVar

VERSION = "0.9.0"


class Number(IntEnum):
    """A number with a name, which str() gives."""

    def __str__(self) -> str:
        return self.name


class Event(Number):
    """What happened. It equals its name, too: event == "opened"."""

    def __eq__(self, other: object) -> bool:
        return other == self.name.lower() if isinstance(other, str) else int.__eq__(self, other)

    __hash__ = int.__hash__


Named = TypeVar("Named", bound=Number)


def named(numbers: type[Named], number: int) -> Named | int:
    """The number with its name. One that this version does not know stays as it is."""
    try:
        return numbers(number)
    except ValueError:
        return number


class Code(Number):
    """The result of a call; 0 to 10 are outcomes of requests."""

    OK = 0
    REJECTED = 1
    HANDLER_ERROR = 2
    NO_HANDLER = 3
    UNHANDLED = 4
    NO_SUCH_SESSION = 5
    DENIED = 6
    OVERLOADED = 7
    HANDLER_LOST = 8
    TIMEOUT = 9
    CANCELLED = 10
    OFFLINE = 11
    SESSION_CLOSED = 32
    ACCESS_DENIED = 33
    INVALID_ARGUMENT = 34
    INVALID_FILTER = 35
    INVALID_PATH = 36
    INVALID_MESSAGE = 37
    HANDLER_CONFLICT = 38
    TOPIC_EXISTS_MISMATCH = 39
    NO_SUCH_TOPIC = 40
    UNSATISFIED_CONSTRAINT = 41
    CLUSTER_ROUTING = 42
    CLUSTER_REPARTITION = 43
    OUTCOME_UNKNOWN = 44
    NOT_READY = 45
    VERSION_MISMATCH = 46
    NAME_IN_USE = 47
    LIMIT_REACHED = 48
    INTERNAL = 49
    WRONG_MESH = 50
    MOVED = 96
    LEAVING = 97


class Reason(Number):
    """Why a session ended."""

    CLOSED_BY_CLIENT = 1
    CLOSED_BY_CONTROLLER = 2
    CONNECTION_LOST = 3
    QUEUE_LIMIT_REACHED = 4
    MESSAGE_TOO_LARGE = 5
    INVALID_MESSAGE = 6
    ACCESS_DENIED = 7
    EXPIRED = 8
    INTERNAL_ERROR = 9
    NODE_STOPPING = 10
    MOVED = 11
    REPLACED = 12


class Verb(Number):
    """What a COMMAND does."""

    CLOSE = 1
    GET_PROPERTIES = 2
    LIST_SESSIONS = 3
    SET_PROPERTIES = 4
    CHANGE_ROLES = 5
    SET_CONFLATED = 6
    SUBSCRIBE = 7
    UNSUBSCRIBE = 8
    DISCONNECT = 9
    MEMBERS = 16
    HANDLERS = 17
    STATUS = 18
    COUNTERS = 19
    VERDICTS = 20
    HANDLER_STATS = 21
    SETTINGS = 22
    LOG_LINES = 23
    GET_SHARED = 24
    PUSH_SHARED = 25
    ROOM_USERS = 26
    ROOMS = 27
    EXPLAIN = 28
    REBALANCE = 40
    REMOVE_NODE = 41
    BACKUP = 29
    TRACE = 44
    RECENT = 45
    TOP = 46
    SUBSCRIBERS = 47
    SET_GRANTS = 32
    GRANTS = 33


class Type(Number):
    """The type of a value."""

    JSON = 1
    STRING = 2
    BINARY = 3
    INT64 = 4
    DOUBLE = 5


class Policy(Number):
    """How a topic's updates are conflated for a slow subscriber."""

    CONFLATE = 0
    ALWAYS = 1
    OFF = 2
    UNSUBSCRIBE = 3


class Ended(Number):
    """Why the delivery of a topic or selector has ended."""

    REQUESTED = 1
    AUTHORIZATION = 2
    BACK_PRESSURE = 3
    REMOVED = 4


class SessionState(Number):
    """Whether a session's client is connected."""

    ACTIVE = 1
    DISCONNECTED = 2
    CLOSED = 3


class MemberState(Number):
    """A member's state, as a node sees it."""

    ALIVE = 1
    SUSPECT = 2
    DEAD = 3
    LEFT = 4


class MemberEvent(Event):
    """What happened to a node."""

    JOINED = 1
    SUSPECTED = 2
    REFUTED = 3
    FAILED = 4
    LEFT = 5
    REPLACED = 6


class SessionEvent(Event):
    """What happened to a session."""

    OPENED = 1
    UPDATED = 2
    DISCONNECTED = 3
    RECONNECTED = 4
    CLOSED = 5
    ENTERED = 6
    LEFT = 7
    UNREACHABLE = 8
    REACHABLE = 9
    FAILED_OVER = 10
    GONE = 11


class Kind(Number):
    """What a message is."""

    HELLO = 1
    WELCOME = 2
    REFUSED = 3
    PING = 4
    PONG = 5
    GRANT = 6
    GOODBYE = 7
    DONE = 8
    ERROR = 9
    REQUESTS = 10
    RESPONSES = 11
    MOVE = 12
    RENEW = 13
    PERMISSIONS_CHANGED = 14
    REQUEST = 16
    RESPONSE = 17
    CANCEL = 18
    REGISTER = 19
    UNREGISTER = 20
    LISTEN = 21
    UNLISTEN = 22
    EVENT = 23
    COMMAND = 24
    RESULT = 25
    SPREAD = 26
    PART = 27
    AUTHENTICATE = 28
    DECISION = 29
    REAUTHENTICATE = 30
    MISSING_TOPIC = 31
    SUBSCRIBE = 64
    UNSUBSCRIBE = 65
    UPDATE = 66
    UNSUBSCRIBED = 67
    SET = 68
    REMOVE = 69
    FETCH = 70
    TOPIC = 71
    TOPICS = 72
    SNAPSHOTS_SENT = 73
    MISSED = 74
    KEEP = 75
    EMIT = 76
    EMITTED = 77
    DELIVER = 78
    ACK = 79
    SUBSCRIPTIONS = 80
    DELTAS_OFF = 81
    STREAM_DATA = 92
    STREAM_ACK = 93


# kind -> the schema of its fields
SCHEMAS: dict[int, str] = {
    1: "client_hello",
    2: "client_welcome",
    3: "client_refused",
    5: "client_pong",
    6: "client_grant",
    7: "client_goodbye",
    9: "client_error",
    10: "request",
    11: "response",
    12: "client_move",
    16: "request",
    17: "response",
    18: "cancel",
    19: "registration",
    20: "registration",
    21: "listen",
    22: "listen",
    23: "event",
    24: "command",
    25: "result",
    26: "spread",
    27: "part",
    28: "authenticate",
    29: "decision",
    30: "reauthenticate",
    31: "missing_topic",
    64: "subscription",
    65: "subscription",
    66: "topic_update",
    67: "unsubscribed",
    68: "topic_set",
    69: "topic_remove",
    70: "topic_fetch",
    71: "topic_result",
    72: "topic_rows",
    74: "topic_missed",
    75: "topic_rule",
    76: "emit",
    77: "emit_result",
    78: "emit_delivery",
    79: "emit_ack",
    92: "stream_data",
    93: "stream_ack",
}


# code -> what it means
SENTENCES: dict[int, str] = {
    0: "done",
    1: "the handler refused the request",
    2: "the handler failed; it may have executed the request",
    3: "nobody in the mesh serves the path",
    4: "the target session does not listen on the path",
    5: "no such session in the mesh",
    6: "the session has no permission for the request",
    7: "a limit was reached; the request was not handed over",
    8: "the handler went away after the hand-over; it may have executed",
    9: "the deadline passed; the handler may have executed the request",
    10: "the caller cancelled; the handler may have executed the request",
    11: "the MQTT device is not connected, and did not receive the request",
    32: "the session is closed",
    33: "the session has no permission for that",
    34: "an argument is out of its range",
    35: "the session filter has an error",
    36: "the path has an error",
    37: "the message is malformed",
    38: "this session has a handler on that path already",
    39: "the topic exists with another definition",
    40: "no such topic",
    41: "the condition of the update does not hold",
    42: "the node concerned can't be reached now; try again",
    43: "the mesh is changing and nothing was sent; try again",
    44: "the topic's sequencer was lost before it answered",
    45: "the node has not synchronised yet; try another node or again",
    46: "no common version, or something that must be understood is not",
    47: "a live member has that name",
    48: "a limit was reached",
    49: "an internal error",
    50: "the node belongs to a mesh of another name",
    96: "the session or handler is not on this node",
    97: "the node is leaving the mesh",
}
