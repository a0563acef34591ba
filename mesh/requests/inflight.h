/* inflight.h - the table of in-flight requests of which this node is the caller's node, the
 * handler's node, or both. An entry has two ends, each a local session or a peer. The handler's end
 * identifies it by slot and generation, so a response finds it, or finds it ended, in O(1).
 * The requests of a pack (proto/pack.h) share one entry. One that ends or is rerouted alone is
 * split off first (inflight_split). All limits and loads count requests, not entries.
 * Memory: a fixed table, touched as used, and hash tables in MEMORY_TABLES that double at a new
 * peak. Nothing is allocated per request, except a copy for retries or while it waits, and a path
 * of more than INFLIGHT_PATH_BYTES. A pack may own a list of its members. */
#ifndef WEFT_MESH_REQUESTS_INFLIGHT_H
#define WEFT_MESH_REQUESTS_INFLIGHT_H

#include "mesh/base/hashmap.h"
#include "mesh/node/context.h"
#include "mesh/requests/pack_members.h"
#include "mesh/requests/payload.h"
#include "proto/envelope.h"
#include "proto/pack.h"
#include "proto/request.h"

#define INFLIGHT_NONE UINT32_MAX

enum {
    INFLIGHT_MOVES_MAX = 2,    /* "moved" replies before the request fails */
    INFLIGHT_RETRIES_MAX = 3,  /* retries of an idempotent request after a loss */
    INFLIGHT_COPIES_SHARE = 8, /* copies may use 1/8 of the queue memory */
    INFLIGHT_PATH_BYTES = 104, /* fills the entry's label to 160 bytes */
};

/* No entry's number has this bit, so nodes use it to mark requests to filters. */
#define INFLIGHT_NUMBER_FOREIGN (UINT64_C(1) << 63)

enum inflight_side { INFLIGHT_CALLER, INFLIGHT_HANDLER, INFLIGHT_SIDES };
enum inflight_end_type {
    INFLIGHT_AT_NONE,
    INFLIGHT_AT_SESSION,
    INFLIGHT_AT_NODE,
    INFLIGHT_AT_SHARE,   /* caller only: a share of a request to a filter (scatter_local.h) */
    INFLIGHT_AT_SCATTER, /* caller only: such a request that began here (scatter_follow.h) */
    INFLIGHT_AT_MOVE,    /* handler only: the handler is moving (moving_handlers.h) */
    INFLIGHT_AT_QUEUE,   /* handler only: its handlers are busy (request_queues.h) */
    INFLIGHT_END_TYPES
};

/* The slot of INFLIGHT_AT_MOVE for entries of INFLIGHT_AT_SCATTER. All others wait in slot 0. */
enum { INFLIGHT_MOVE_PARTS = 1 };

/* Returns whether a caller of that type is a request to a filter. */
static inline bool inflight_is_part(enum inflight_end_type caller)
{
    return caller >= INFLIGHT_AT_SHARE;
}

struct inflight_end {
    enum inflight_end_type end_type;
    uint32_t slot;           /* of the session or node */
    uint32_t next, previous; /* entries with the same end */
};

/* How the handler of a request to a path was selected. */
struct selection {
    uint64_t affinity;   /* the hash of its key; 0: it has none */
    uint32_t path_key;   /* of handler_failures.h; 0: its outcome does not count */
    uint16_t path_bytes; /* of the registration */
    bool is_limited;     /* the handler has a concurrency */
    uint8_t split;       /* 1 + its group, if it counts for the shares (traffic_split.h); else 0 */
    uint8_t series;      /* on the caller's node: of request_metrics.h */
};

/* The pools whose jobs wait for a nested request, and those of them that are blocked. Both are sets
 * of wait_chain.h. */
struct wait_chain {
    uint64_t lineage, blocked;
};

struct inflight {
    uint32_t slot, generation;
    struct inflight_end ends[INFLIGHT_SIDES];
    uint64_t caller_key;         /* a node's instance, a session's serial, or an index in a share */
    uint64_t caller_correlation; /* the caller's number for the (first) request */
    uint32_t next_of_hash;       /* next entry in the hash bucket of both */
    uint8_t count;               /* initial number of requests; above 1 for a pack */
    uint8_t left;                /* requests of them that have not ended */
    uint16_t path_bytes;         /* in its label */
    uint64_t open;             /* one bit for each of those; the lowest bit is the first request */
    struct session_id sender;  /* the caller's session, here or on another node */
    struct session_id handler; /* the session chosen to serve it */
    struct deadline deadline;  /* the request's timeout */
    union {
        uint64_t moved_from[INFLIGHT_MOVES_MAX]; /* to a path: nodes that replied "moved" */
        struct session_id to;                    /* to a session: that session */
    };
    uint8_t moves, retries;
    bool is_to_session;
    bool is_idempotent;
    bool skips_disconnected;   /* a handler's node has stopped waiting for its client */
    bool is_prefetched;        /* its local handler may hand it back (prefetch.h) */
    bool has_traceparent;      /* in its label */
    bool is_withdrawn;         /* it has ended in the queue to the handler's end, unsent */
    uint16_t moved_path_bytes; /* of the registered path that the last "moved" was about */
    struct selection selection;
    uint64_t begun_ns; /* when it was received */
    union {
        uint64_t queued;            /* its number in the queue to the handler's end */
        struct flow_waiter *waiter; /* INFLIGHT_AT_QUEUE */
    };
    uint64_t handed_ns;         /* when it was queued to the handler's end */
    uint64_t local_handler;     /* the registration that serves it (local_handlers.h) */
    struct inflight_copy *copy; /* of an idempotent, held or prefetched request; may be NULL */
    uint32_t sequence;          /* how many requests that registration had received before */
    uint32_t children;          /* the open requests that its job has made */
    uint64_t parent;            /* the number of the request whose job has made it; 0: none */
    struct wait_chain chain;
    uint64_t trace_key;          /* of its first request (request_trace.h) */
    uint32_t ahead;              /* the handler's load before it was handed over */
    struct stream_state *stream; /* NULL unless the caller takes a stream; never in a pack */
    struct pack_members
        *members; /* of a pack with several paths, or gaps in the caller's numbers */
};

struct inflight_copy;
struct inflight_table;

/* Creates the table. own_max limits the requests of local callers, foreign_max all others. */
struct inflight_table *inflight_new(struct context *context, uint32_t own_max, uint32_t foreign_max,
                                    uint32_t sessions, uint32_t nodes, uint32_t shares);
void inflight_destroy(struct inflight_table **table);

/* Allocates an entry for `count` requests, without a handler. The caller's numbers must be free
 * (inflight_are_free), or 0 for a share. Returns NULL if a limit is reached or there is no
 * memory. */
struct inflight *inflight_alloc(struct inflight_table *table, enum inflight_end_type end_type,
                                uint32_t slot, uint64_t caller_key, uint64_t caller_correlation,
                                uint32_t count);

/* Does the same for a pack with that list, which may be nullptr. Frees the list if it fails. */
struct inflight *inflight_alloc_pack(struct inflight_table *table, enum inflight_end_type end_type,
                                     uint32_t slot, uint64_t caller_key,
                                     uint64_t caller_correlation, uint32_t count,
                                     struct pack_members *members);
void inflight_release(struct inflight_table *table, struct inflight *inflight);

/* Moves the open request at `index` of a pack into its own entry and returns that; a single request
 * is returned as it is. The handler must have responded, received a CANCEL, or be gone. The pack's
 * entry may be released by this call. */
struct inflight *inflight_split(struct inflight_table *table, struct inflight *inflight,
                                uint32_t index);

/* Sets the handler's end, or clears it with INFLIGHT_AT_NONE. Returns the handler's new load. */
uint32_t inflight_assign(struct inflight_table *table, struct inflight *inflight,
                         enum inflight_end_type end_type, uint32_t slot, struct session_id handler);

/* Labels a new entry with its request's path and traceparent, which has TRACE_PARENT_BYTES or none.
 * Without memory, a long path is truncated. The spans last as long as the entry. */
void inflight_label(struct inflight_table *table, struct inflight *inflight, struct span path,
                    struct span traceparent);
struct span inflight_path(const struct inflight_table *table, const struct inflight *inflight);
struct span inflight_traceparent(const struct inflight_table *table,
                                 const struct inflight *inflight);

/* Returns the path of the request at `index`. */
struct span inflight_path_at(const struct inflight_table *table, const struct inflight *inflight,
                             uint32_t index);

/* Returns the flag with which the entry's body is a valid pack. */
static inline uint8_t inflight_pack_flags(const struct inflight *inflight)
{
    return pack_members_have_paths(inflight->members) ? MESSAGE_HAS_PATHS : 0;
}

/* Returns whether the caller's numbers of a pack could not share one of its own uniform packs. */
static inline bool inflight_is_sparse(const struct inflight *inflight)
{
    return inflight->count > 1 &&
           (inflight->caller_correlation % PACK_MESSAGES_MAX + inflight->count >
                PACK_MESSAGES_MAX ||
            pack_members_have_gaps(inflight->members));
}

/* Convert between the index of a request in its entry and the caller's number for it. The index of
 * another number is PACK_MESSAGES_MAX. */
static inline uint64_t inflight_caller_number(const struct inflight *inflight, uint64_t index)
{
    return inflight->caller_correlation +
           (inflight->members == nullptr ? index : inflight->members->offsets[index]);
}

static inline uint32_t inflight_index_of(const struct inflight *inflight, uint64_t caller_number)
{
    uint64_t offset = caller_number - inflight->caller_correlation;
    if (inflight->members != nullptr)
        return pack_members_find(inflight->members, offset);
    return offset < PACK_MESSAGES_MAX ? (uint32_t)offset : PACK_MESSAGES_MAX;
}

/* Retains a copy of the request, or of a whole pack, for retries; inflight_split splits it. Returns
 * false if copies already use their share (INFLIGHT_COPIES_SHARE) or there is no memory. */
bool inflight_copy(struct inflight_table *table, struct inflight *inflight,
                   const struct payload *payload);
void inflight_drop_copy(struct inflight_table *table, struct inflight *inflight);
const struct payload *inflight_copied(const struct inflight *inflight);

/* Returns how many bytes further copies may use. */
uint64_t inflight_copies_left(const struct inflight_table *table);

/* Gives an entry a new number, so that messages about its previous dispatch are late. */
void inflight_renumber(struct inflight *inflight);

/* Convert between an entry and the number by which the handler knows its first request; NULL if it
 * has ended. A request's index in its entry is number % PACK_MESSAGES_MAX. */
uint64_t inflight_number(const struct inflight *inflight);
struct inflight *inflight_of_number(struct inflight_table *table, uint64_t number);

/* Finds an entry by the caller's number, or returns NULL. */
struct inflight *inflight_of_caller(struct inflight_table *table, enum inflight_end_type end_type,
                                    uint64_t caller_key, uint64_t caller_correlation);

/* Returns whether none of `count` consecutive numbers of the caller is in use. */
bool inflight_are_free(const struct inflight_table *table, enum inflight_end_type end_type,
                       uint64_t caller_key, uint64_t caller_correlation, uint32_t count);

/* Returns the entry in a slot below inflight_used. A free entry has no ends. */
struct inflight *inflight_at(struct inflight_table *table, uint32_t slot);
uint32_t inflight_used(const struct inflight_table *table);

/* Returns the bits of inflight->open for `count` requests, 1 to PACK_MESSAGES_MAX, from `index`. */
static inline uint64_t inflight_mask(uint64_t index, uint32_t count)
{
    return UINT64_MAX >> (PACK_MESSAGES_MAX - count) << index;
}

/* Returns the first entry with this end, or NULL. inflight->ends[side].next links the others. */
struct inflight *inflight_first(struct inflight_table *table, enum inflight_side side,
                                enum inflight_end_type end_type, uint32_t slot);

/* Returns how many requests of this table that handler session serves now. */
uint32_t inflight_load(const struct inflight_table *table, struct session_id handler);

/* Returns how many requests of one local session are in flight. */
uint32_t inflight_of_session(const struct inflight_table *table, uint32_t slot);

/* Returns a number above which none of a local session's is in use. Libraries count up, so most of
 * their numbers need no lookup. */
uint64_t inflight_highest_number(const struct inflight_table *table, uint32_t slot);

/* Returns how many requests of all local sessions are in flight. */
uint32_t inflight_own(const struct inflight_table *table);
void inflight_check(const struct inflight_table *table);

#endif
