/* event.h - messages for listening to member, session and room events.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_EVENT_H
#define WEFT_PROTO_EVENT_H

#include "proto/command.h"

/* What a session can listen to. The values are bits, because one LISTEN may name several in a later
 * version. */
enum listen_what {
    LISTEN_SESSION = 1,
    LISTEN_MEMBER = 2,
    LISTEN_ROOM = 4,
};

/* Events of a room. X(number, NAME, text, meaning) */
#define EVENT_ROOM_LIST(X)                                                                         \
    X(1, LIST, "list", "a part of all users; it replaces what the client knew, after `is_last`")   \
    X(2, CHANGED, "changed", "users who came, who have other data, or who are gone")               \
    X(3, COUNTED, "counted", "the room is so large that only their number is told")

enum event_room {
#define EVENT_ROOM_ENUM(number, name, text, what) EVENT_ROOM_##name = (number),
    EVENT_ROOM_LIST(EVENT_ROOM_ENUM)
#undef EVENT_ROOM_ENUM
};

/* Events of a member, as one node sees it. X(number, NAME, text, meaning) */
#define EVENT_MEMBER_LIST(X)                                                                       \
    X(1, JOINED, "joined", "alive, and was not before; all that are there when listening begins")  \
    X(2, SUSPECTED, "suspected", "gives no answer; still served")                                  \
    X(3, REFUTED, "refuted", "was suspected, and is alive")                                        \
    X(4, FAILED, "failed", "held dead")                                                            \
    X(5, LEFT, "left", "stopped on purpose")                                                       \
    X(6, REPLACED, "replaced", "another instance of its name is alive: it is gone for good")

enum event_member {
#define EVENT_MEMBER_ENUM(number, name, text, what) EVENT_MEMBER_##name = (number),
    EVENT_MEMBER_LIST(EVENT_MEMBER_ENUM)
#undef EVENT_MEMBER_ENUM
};

/* Events of a session. X(number, NAME, text, meaning) */
#define EVENT_SESSION_LIST(X)                                                                      \
    X(1, OPENED, "opened", "is there; also for those that are there when listening begins")        \
    X(2, UPDATED, "updated", "the properties asked for have other values")                         \
    X(3, DISCONNECTED, "disconnected", "its client is away; the session waits")                    \
    X(4, RECONNECTED, "reconnected", "its client is back")                                         \
    X(5, CLOSED, "closed", "is over, with a reason")                                               \
    X(6, ENTERED, "entered", "was there, and matches the filter from now on")                      \
    X(7, LEFT, "left", "is there, and matches the filter no more")                                 \
    X(8, UNREACHABLE, "unreachable", "its node is lost")                                           \
    X(9, REACHABLE, "reachable", "its node is back, and so is it")                                 \
    X(10, FAILED_OVER, "failed_over", "goes on at another node")                                   \
    X(11, GONE, "gone", "its node did not come back in time: over, as far as this node can know")

enum event_session {
#define EVENT_SESSION_ENUM(number, name, text, what) EVENT_SESSION_##name = (number),
    EVENT_SESSION_LIST(EVENT_SESSION_ENUM)
#undef EVENT_SESSION_ENUM
};

/* KIND_LISTEN subscribes to events, which carry its correlation. KIND_UNLISTEN ends them.
 * Between nodes, LISTEN requests one listener's events from a node that hosts sessions. Slice 0
 * carries the filter and starts a new epoch; slice n requests the n-th part of the snapshot. */
struct listen {
    uint8_t what;               /* enum listen_what */
    struct span filter;         /* sessions */
    struct span keys;           /* sessions: which properties, as in struct command */
    struct session_id listener; /* between nodes: the session that listens */
    uint64_t number;            /* between nodes: counts all LISTENs of the listener's node */
    uint32_t epoch, slice; /* between nodes: counts restarts of the stream; the requested slice */
    uint32_t most; /* between nodes: maximum sessions in that slice; 0: only the host's own limit */
    struct span room;
};

/* KIND_EVENT to a client consumes credit and has LISTEN's correlation. Body of a session event:
 * groups of struct property. A room event has correlation 0, so that all watchers get the same
 * bytes; its body is groups of struct room_user.
 * KIND_EVENT between nodes reports events of the sender's sessions. Body: groups of session_item.
 * Epoch 0 requests the listener's filter instead. */
struct event {
    uint8_t what;  /* enum listen_what */
    uint8_t event; /* enum event_member, event_session or event_room; 0 between nodes */
    struct span node, zone;
    uint64_t instance;
    uint64_t sequence;         /* counts this listener's events from 1; between nodes, per epoch */
    struct session_id session; /* between nodes: the listener */
    uint8_t state;             /* enum session_state */
    uint8_t reason;            /* closed: enum close_reason; 0: not known */
    bool is_resync;            /* found by resynchronization; earlier events may be missing */
    uint64_t number;           /* between nodes, as in LISTEN */
    uint32_t epoch;            /* between nodes, as in LISTEN */
    /* between nodes: a slice of the snapshot; its last slice. Of a room: the last part of its
     * list */
    bool is_slice, is_last;
    uint16_t code; /* between nodes: enum error; why the sender cannot serve the listener */
    struct span room;
    uint32_t users; /* in the room */
    /* of a list from a node that just started: missing users may return within this time */
    uint32_t grace_ms;
};

/* A group: one event of one session. */
struct session_item {
    struct session_id id;   /* the session that the event concerns */
    uint8_t event;          /* enum event_session */
    uint8_t state;          /* enum session_state */
    uint8_t reason;         /* closed: enum close_reason */
    uint32_t hosts;         /* the session's epoch + 1; 0: unknown */
    struct span properties; /* groups of struct property: fixed keys, then own, sorted */
};

extern const struct schema listen_schema;
extern const struct schema event_schema;
extern const struct schema session_item_schema;

/* Return the text of an event, such as "joined", or "unknown". */
const char *event_member_name(unsigned number);
const char *event_session_name(unsigned number);

#endif
