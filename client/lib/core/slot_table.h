/* slot_table.h - maps correlation numbers to calls in flight and to unanswered incoming requests.
 * A number is (generation << 32 | index), so a late reply to a reused slot finds nothing. Requests
 * are numbered consecutively instead, so that they can share a pack (proto/pack.h).
 * Memory: slots are in chunks that never move, and are kept until slot_table_clear. */
#ifndef WEFT_CLIENT_LIB_CORE_SLOT_TABLE_H
#define WEFT_CLIENT_LIB_CORE_SLOT_TABLE_H

#include "client/lib/core/timer_heap.h"
#include "client/weft.h"
#include "client/weft_requests.h"
#include "client/weft_streams.h"
#include "client/weft_topics.h"
#include "common/list.h"
#include "proto/client.h"

struct slot;

enum slot_kind {
    SLOT_FREE,
    /* Calls, each with a callback that is called once. */
    SLOT_REQUEST,  /* ended by RESPONSE */
    SLOT_MATCHING, /* a request to a filter, ended by RESPONSE */
    SLOT_STREAM,   /* a request for a stream, ended by stream_reader.c */
    SLOT_COMMAND,  /* ended by RESULT */
    SLOT_TOPIC,    /* a write, ended by TOPIC or EMITTED */
    SLOT_TOPICS,   /* ended by TOPICS */
    /* Resent to each new node. */
    SLOT_REGISTRATION, /* ended by DONE */
    SLOT_SUBSCRIPTION, /* ended by DONE */
    SLOT_LISTENING,    /* events bear its number; ended by events.c */
    /* Requests from the node. */
    SLOT_INCOMING, /* a request to a handler here, ended by our RESPONSE */
    SLOT_LOGIN,    /* ended by our DECISION */
};

/* The connection that a slot belongs to. */
enum slot_route {
    SLOT_CURRENT, /* the current connection */
    SLOT_FORMER,  /* the former one of a migration, which still answers */
    SLOT_LOST,    /* a closed connection: no reply will come */
};

/* Handles DONE (reply->code is ERROR_OK) or ERROR, and releases the slot if that completes it. */
typedef void slot_reply_fn(struct slot *slot, const struct client_error *reply);

/* Links a request to the incoming one whose handler has made it: nested.h. */
struct child_link;
typedef void child_cancel_fn(struct child_link *child);

struct child_link {
    struct list_node node;
    struct slot *parent; /* NULL: none */
    child_cancel_fn *cancel;
    bool is_stream;
};

/* The response to an incoming request, if it is a stream: stream_writer.h. */
struct stream_writer {
    uint64_t offset, consumed;
    weft_space_fn *space; /* NULL: the program does not wait for space */
    void *user;
    uint8_t *headers; /* those of the first piece, which the RESPONSE repeats */
    size_t headers_bytes;
    uint8_t type;    /* of the last piece; 0: none yet */
    bool is_ending;  /* the response comes from weft_stream_end */
    bool has_failed; /* a piece is missing, and without memory that could not be reported yet */
    bool is_suspect; /* messages of the node may have been lost since its last ACK */
};

/* As deadline_ns: the request has none, because its first piece has been sent. */
constexpr uint64_t SLOT_DEADLINE_STREAMING = 0;

struct slot {
    struct timer timer; /* must be first: a timer that fires is cast to its slot */
    struct weft_client *client;
    enum slot_kind kind;
    enum slot_route route;
    bool is_by_id;     /* COMMAND: as in struct call */
    bool is_linked;    /* `children` and `writer`, or `child`, are in use */
    bool is_cancelled; /* INCOMING: it remains only to count against a concurrency */
    uint32_t index;
    uint32_t generation;
    uint32_t handler;      /* INCOMING, once it has started: its handler's number, truncated */
    uint32_t window_bytes; /* likewise, of struct request */
    uint32_t gap_ms;
    uint64_t number;
    slot_reply_fn *on_reply; /* NULL: no reply is expected */
    struct slot *next;       /* in the list of free slots, or in a bucket of a hash table */
    union {
        uint64_t started_ns;  /* of a call */
        uint64_t deadline_ns; /* INCOMING, once it has started; UINT64_MAX: none */
    };
    union {
        weft_response_fn *response;
        const struct weft_matching_calls *matching; /* the caller's */
        void (*cancel)(struct slot *slot);          /* STREAM; runs no callback */
        weft_result_fn *result;
        weft_topic_result_fn *topic;
        weft_topics_fn *topics;
        uint64_t handler;      /* REGISTRATION: handler number */
        uint64_t subscription; /* SUBSCRIPTION: entry number or tag; 0: UNSUBSCRIBE */
        uint64_t correlation;  /* INCOMING, LOGIN: the node's number for it */
    } of;
    void *user; /* INCOMING, LOGIN: its job (concurrency.h), or NULL */
    union {
        struct { /* INCOMING */
            struct list children;
            struct stream_writer *writer; /* owned; may be NULL */
        };
        struct child_link child; /* REQUEST, MATCHING, STREAM */
    };
};

struct slot_table {
    struct slot **chunks;
    uint32_t chunks_count;
    uint32_t used, max;
    struct slot *first_free;
    /* Hash table of the requests in flight. Their consecutive numbers fill it evenly. */
    struct slot **requests;
    uint32_t requests_capacity; /* 0 or a power of two; more than there are requests */
    uint32_t requests_count;
    uint64_t last_request;
    struct slot **writing; /* hash table of the slots with a writer, by correlation; or NULL */
};

/* Initializes an empty table for at most `max` calls and requests at a time. */
void slot_table_init(struct slot_table *slots, uint32_t max);

/* Frees all slots and releases their timers. */
void slot_table_clear(struct slot_table *slots, struct timer_heap *timers);

/* Returns a free slot, with its timer not set; NULL at the limit or without memory. */
struct slot *slot_table_acquire(struct slot_table *slots, struct timer_heap *timers,
                                struct weft_client *client, enum slot_kind kind,
                                slot_reply_fn *on_reply);

/* Returns the slot of that number if it is of that kind, else NULL. */
struct slot *slot_table_find(const struct slot_table *slots, uint64_t number, enum slot_kind kind);

/* Returns the slot of that number, whatever its kind; NULL if it has ended or never was. */
struct slot *slot_table_find_any(const struct slot_table *slots, uint64_t number);

/* Returns whether the slot is a call, whose callback must run exactly once. */
static inline bool slot_table_is_call(const struct slot *slot)
{
    return slot->kind >= SLOT_REQUEST && slot->kind <= SLOT_TOPICS;
}

static inline uint64_t slot_table_number(const struct slot *slot)
{
    return slot->number;
}

/* Prepares `children` and `writer` of an incoming request, unless they are in use. */
static inline void slot_table_link_incoming(struct slot *slot)
{
    if (slot->is_linked)
        return;
    slot->children = (struct list){};
    slot->writer = nullptr;
    slot->is_linked = true;
}

/* Returns the writer of an incoming request, or NULL. */
static inline struct stream_writer *slot_table_writer(const struct slot *slot)
{
    return slot->is_linked ? slot->writer : nullptr;
}

/* Gives an incoming request a zeroed writer. Returns false without memory. */
bool slot_table_add_writer(struct slot_table *slots, struct slot *slot);

/* Returns the incoming request with a writer that has this correlation on that route, or NULL. */
struct slot *slot_table_find_writing(const struct slot_table *slots, uint64_t correlation,
                                     enum slot_route route);

/* Removes a child from its parent, if it has one. */
void slot_table_unlink_child(struct child_link *child);

/* Frees the slot, cancels its timer and invalidates its number. */
void slot_table_release(struct slot_table *slots, struct slot *slot);

/* Returns the next used slot from *index on and advances *index; NULL at the end. Slots may be
 * acquired and released between calls. */
struct slot *slot_table_next(const struct slot_table *slots, uint32_t *index);

#endif
