/* scatter_table.h - the records of the requests to filters that began here, and their limits.
 * Memory: a fixed table (mesh/base/records.h). Each request takes about 200 bytes of MEMORY_QUEUES
 * per node, a bit per session, and a copy of its value. */
#ifndef WEFT_MESH_REQUESTS_SCATTER_TABLE_H
#define WEFT_MESH_REQUESTS_SCATTER_TABLE_H

#include "mesh/base/records.h"
#include "mesh/requests/requests.h"
#include "mesh/requests/scatter_unreached.h"
#include "mesh/service_base/reply_tracker.h"

enum { SCATTER_PART_BYTES = 128 }; /* assumed size of a PART without a value */

enum { SCATTER_REFUSAL_BYTES = 200 }; /* fits into a node's row of the RESPONSE */

/* One node's part: PENDING until it has counted its sessions, then RECEIVED. */
struct scatter_node {
    struct tracked_node tracked;
    char name[NAME_BYTES_MAX];
    const char *reason; /* a constant, `refusal`, or NULL */
    char *refusal;      /* why it did not count, in SCATTER_REFUSAL_BYTES; may be NULL */
    uint32_t sent, allowed, answered, failed;
    uint32_t returned;    /* moving sessions that it has left to this node */
    uint32_t aged, aging; /* `allowed` at the last two calls of scatter_window_age */
    uint32_t overdue;     /* sessions up to `aged` that have no outcome */
    uint8_t *received;    /* a bit per session with an outcome, to detect duplicates */
};

/* COUNTING -> RECOUNTING, if sessions are moving -> SENDING */
enum scatter_phase { SCATTER_COUNTING, SCATTER_RECOUNTING, SCATTER_SENDING };

/* The moving sessions that a request addresses by ID (scatter_follow.h). */
enum scatter_follows {
    FOLLOW_LISTED, /* those in the members' reports, of which one was incomplete */
    FOLLOW_ALL,    /* also those that members return */
};

struct scatter {
    struct record record;
    enum scatter_phase phase;
    enum scatter_follows follows;
    uint32_t requester;      /* slot of the caller's session */
    uint32_t next_of_caller; /* slot + 1; 0: none */
    uint8_t *content;        /* the path; with `has_copy`, the whole payload */
    size_t content_bytes;
    struct payload payload; /* in `content` */
    size_t value_bytes;
    bool has_copy, is_idempotent;
    uint64_t correlation;
    uint64_t started_ns, expires_ns, aged_ns;
    uint8_t gaps; /* bits of enum result_gap: matching sessions may not have been counted */
    struct scatter_unreached *unreached; /* may be NULL */
    struct deadline deadline;            /* the next poll of the queue, or the timeout */
    struct reply_tracker replies;        /* struct scatter_node */
    struct matching movers;              /* until it is SENDING */
    struct hashmap mover_flags;
    struct {
        uint32_t open, answered, failed;
    } followed;
    uint32_t next_node;
    uint32_t sent, allowed, ended; /* all sessions; those released for sending; with an outcome */
    uint32_t outstanding, overdue; /* sums over the nodes: allowed, but without an outcome */
    uint32_t window;
    size_t largest_bytes;                    /* largest PART so far */
    uint8_t traceparent[TRACE_PARENT_BYTES]; /* zeros: none */
};

/* Returns how many requests may begin on a node, and of how many it may have a share. */
uint32_t scatter_table_capacity(const struct mesh_config *config);

/* Returns how many overdue parts one caller's requests may have outside of their windows. */
uint32_t scatter_table_overdue_max(const struct mesh_config *config);

bool scatter_table_init(struct requests *requests);
void scatter_table_clear(struct requests *requests);

/* Allocates a record without a deadline. Returns NULL, and sets *errmsg, if a limit is reached. */
struct scatter *scatter_table_alloc(struct requests *requests, const struct session *session,
                                    uint64_t correlation, const struct payload *payload,
                                    const char **errmsg);
void scatter_table_release(struct requests *requests, struct scatter *scatter);

/* Counts a limit that has held up a request or one of its parts, and logs it for that session. */
void scatter_table_report_limit(struct requests *requests, const struct session *session,
                                struct span why);

/* Sets how many sessions match on a node. Returns false, and changes nothing, without memory. */
bool scatter_table_set_count(struct requests *requests, struct scatter *scatter,
                             struct scatter_node *part, uint32_t sent);

/* Iterates over the requests of one session. Starts and ends with NULL. */
struct scatter *scatter_table_next_of(const struct requests *requests, uint32_t requester,
                                      const struct scatter *after);
uint32_t scatter_table_count_of(const struct requests *requests, uint32_t requester);

/* Finds a session's request by any of `count` consecutive numbers, or returns NULL. */
struct scatter *scatter_table_find(const struct requests *requests, uint32_t requester,
                                   uint64_t correlation, uint32_t count);

/* Returns the number by which nodes know the request. */
static inline uint64_t scatter_table_number(const struct scatter *scatter)
{
    return INFLIGHT_NUMBER_FOREIGN | records_number(scatter);
}

/* Returns how many of a node's sessions need no further message from it. */
static inline uint32_t scatter_table_ended(const struct scatter_node *part)
{
    return part->answered + part->failed + part->returned;
}

void scatter_table_check(const struct requests *requests);

#endif
