/* local_handlers.h - one record per path that a local session serves: the caller properties that it
 * wants, and its statistics. HANDLER_DIRECT paths exist only here, because other nodes only need to
 * find the session.
 * Memory: about 280 bytes per registration, plus path and keys, in MEMORY_PROPERTIES; 864 more
 * after its first request, and 320 for its tuning. */
#ifndef WEFT_MESH_REQUESTS_LOCAL_HANDLERS_H
#define WEFT_MESH_REQUESTS_LOCAL_HANDLERS_H

#include "common/loglinear.h"
#include "mesh/base/hashmap.h"
#include "mesh/node/context.h"
#include "mesh/requests/handler_tuning.h"
#include "proto/request.h"

#define LOCAL_HANDLERS_NONE 0 /* no registration has this number */

enum {
    HANDLERS_PER_SESSION_MAX = 2048, /* 1,024 in the directory, 1,024 direct */
    LOCAL_HANDLERS_ERROR_BYTES = 64, /* retained of the last error message */
    LOCAL_HANDLERS_BITS = 4,         /* precision of times: an eighth */
    LOCAL_HANDLERS_BUCKETS =
        LOGLINEAR_BUCKETS(LOCAL_HANDLERS_BITS, 29), /* up to 2^29 us, the longest deadline */
};

struct local_handler {
    bool is_used;
    uint32_t slot, generation;
    uint32_t session;        /* its slot */
    uint32_t next, previous; /* of the same session; `next` also links free records */
    uint32_t next_of_key;    /* slot + 1 of the next one with the same hash */
    uint8_t kind;            /* enum handler_kind */
    uint16_t path_bytes, keys_bytes;
    uint8_t version_bytes;
    uint8_t *text; /* the path, then the keys, then the version */
    uint32_t in_flight;
    uint16_t concurrency; /* as registered, or from adaptive_limit.h; 0: no limit */
    uint16_t occupied;    /* slots of jobs that began before its client's present connection */
    bool hands_back;      /* as in struct registration */
    bool has_share;       /* likewise */
    uint16_t share;       /* likewise */
    uint32_t reserved;    /* slots of cancelled requests that still run, and of open offers */
    uint64_t refused;     /* requests that its session's queue had no space for */
    uint64_t sampled_ns, sampled_ended, sampled_sum_us; /* for local_handlers_are_slow */
    bool is_slow;
    bool is_away;   /* its client is disconnected, and the node has stopped waiting for it */
    bool is_silent; /* see handler_silence.h */
    /* Used by handler_select.c: */
    bool is_behind;
    uint64_t behind_check_ns;
    /* A bit for each node that has forwarded requests to it since forwarders_ns. */
    uint64_t forwarders, forwarders_ns;
    struct handler_tuning *tuning; /* may be NULL */
    uint32_t waiting_jobs;         /* those that have nested requests (wait_chain.h) */
    /* Used by adaptive_limit.c: */
    bool has_backlog, has_adaptive_limit;
    /* Used by handler_slots.c, if it has a concurrency: */
    struct list_node due;
    uint16_t *waiting; /* the callers of each node that waits for offers, by slot; may be NULL */
    uint32_t waiting_count;
    uint32_t turn;       /* the slot of the node whose turn it is, */
    uint32_t turns_left; /* and how many more requests it may send */
    uint16_t last_offer;
    bool is_own_turn;
    /* Used by missing_topics.c: */
    bool is_unlisted;     /* it is not in the directory, because its client is silent */
    uint64_t notified_ns; /* when it last got a notice */
    uint64_t pinged_ns;   /* when its client got a PING that is still unanswered; 0: none */
    uint64_t requests, ended, errors;
    uint64_t sum_us;     /* sum over those that ended */
    uint32_t *times;     /* LOCAL_HANDLERS_BUCKETS counts; NULL: none yet, or no memory */
    uint16_t last_error; /* enum error; ERROR_OK: none */
    uint8_t series;      /* of request_metrics.h */
    uint8_t last_bytes;
    char last_errmsg[LOCAL_HANDLERS_ERROR_BYTES];
};

struct local_handlers;

struct local_handlers *local_handlers_new(struct context *context, uint32_t sessions);
void local_handlers_destroy(struct local_handlers **table);

/* Adds a registration. Returns ERROR_HANDLER_CONFLICT if the session has it already;
 * ERROR_LIMIT_REACHED if the session has HANDLERS_PER_SESSION_MAX, or there is no memory. */
enum error local_handlers_add(struct local_handlers *table, uint32_t session,
                              enum handler_kind kind, struct span path, struct span keys,
                              struct span version);

/* Removes a registration; returns false if there was none. Its requests in flight have no record
 * then. */
bool local_handlers_remove(struct local_handlers *table, uint32_t session, enum handler_kind kind,
                           struct span path);
void local_handlers_session_ended(struct local_handlers *table, uint32_t session);

/* Finds the session's registration of exactly this path. Returns NULL if there is none. O(1). */
struct local_handler *local_handlers_find(const struct local_handlers *table, uint32_t session,
                                          enum handler_kind kind, struct span path);

/* Finds the most specific registration at or above the path, or NULL. O(depth). */
struct local_handler *local_handlers_find_above(const struct local_handlers *table,
                                                uint32_t session, enum handler_kind kind,
                                                struct span path);

/* Convert between a record and its number. NULL: it was removed. */
uint64_t local_handlers_number(const struct local_handler *local_handler);
struct local_handler *local_handlers_of_number(struct local_handlers *table, uint64_t number);

/* Returns whether the handler's recent latency is so high that a remote one may be faster. */
bool local_handlers_are_slow(const struct local_handlers *table,
                             struct local_handler *local_handler);

void local_handlers_began(struct local_handler *local_handler, uint32_t count);
void local_handlers_ended(struct local_handlers *table, struct local_handler *local_handler,
                          uint32_t count, enum error outcome, struct span errmsg, uint64_t took_ns);
void local_handlers_withdrawn(struct local_handlers *table, struct local_handler *local_handler);

/* Allocates `tuning` if it is NULL. Returns false without memory. */
bool local_handlers_tune(struct local_handlers *table, struct local_handler *local_handler);

/* Returns how long the handler takes to answer a request that it can start at once. */
struct service_time local_handlers_service(const struct local_handler *local_handler,
                                           uint64_t now_ns);

/* A request handler with a concurrency is due when one of its slots may have become free. The
 * second function removes and returns the first such handler, or NULL. */
void local_handlers_set_due(struct local_handlers *table, struct local_handler *local_handler);
struct local_handler *local_handlers_take_due(struct local_handlers *table);

/* Allocates `waiting` if it is NULL. Returns false without memory. */
bool local_handlers_reserve_turns(struct local_handlers *table,
                                  struct local_handler *local_handler);

/* Sets `is_away` of all registrations of the session. */
void local_handlers_set_away(struct local_handlers *table, uint32_t session, bool is_away);

/* Counts a message that needs no response. */
void local_handlers_notified(struct local_handler *local_handler);

struct span local_handlers_path(const struct local_handler *local_handler);
struct span local_handlers_keys(const struct local_handler *local_handler);
struct span local_handlers_version(const struct local_handler *local_handler);

/* Return the mean time and the 99th percentile over all requests that ended; 0 if none did. */
uint64_t local_handlers_mean_us(const struct local_handler *local_handler);
uint64_t local_handlers_p99_us(const struct local_handler *local_handler);

/* Iterates over all records. Starts and ends with NULL. */
const struct local_handler *local_handlers_next(const struct local_handlers *table,
                                                const struct local_handler *after);

/* Iterates over the records of one session. Starts and ends with NULL. */
const struct local_handler *local_handlers_next_of(const struct local_handlers *table,
                                                   uint32_t session,
                                                   const struct local_handler *after);

uint32_t local_handlers_count(const struct local_handlers *table);
uint32_t local_handlers_count_of(const struct local_handlers *table, uint32_t session);
void local_handlers_check(const struct local_handlers *table);

/* Records that the node with that instance has forwarded a request to the handler. */
void local_handlers_add_forwarder(struct local_handler *local_handler, uint64_t instance,
                                  uint64_t now_ns);

/* Returns whether that node has done so lately. Nodes can share a bit, so this is only a hint. */
bool local_handlers_has_forwarder(const struct local_handler *local_handler, uint64_t instance,
                                  uint64_t now_ns);

#endif
