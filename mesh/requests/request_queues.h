/* request_queues.h - the requests of local callers that wait because their handlers are at their
 * concurrency. They wait on the caller's node, so that each can go to whichever worker becomes free
 * on any node, and so that deadlines, cancellation and rerouting need no message.
 *
 * A path's queue has a lane for the requests that any worker may serve, and a lane for each worker
 * with requests that only it may serve (affinity.h). A remote worker's lane also records that the
 * worker is busy, in which case its node sends an OFFER when a slot is free (handler_slots.h).
 * request_scheduler.h takes requests from the lanes.
 *
 * A request is shed, with OVERLOADED, if no worker is free and it can no longer finish in time.
 * Memory: each waiting request has a copy (inflight_copy). Records are in MEMORY_TABLES. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_QUEUES_H
#define WEFT_MESH_REQUESTS_REQUEST_QUEUES_H

#include "mesh/requests/flow_queue.h"
#include "mesh/requests/local_handlers.h"

struct node;
struct requests;

#define REQUEST_QUEUES_TOO_LATE "all handlers are busy, and the request could not finish in time"
#define REQUEST_QUEUES_TOO_MANY "all handlers are busy, and requests wait for too many paths"
#define REQUEST_QUEUES_DEADLOCK "all handlers are busy with jobs that wait for this nested request"

struct request_queue {
    struct keyed_record header;
    uint32_t waiting; /* in all its lanes */
    uint32_t lanes;
    uint64_t queued, refused; /* totals */
    uint64_t used_ns, logged_ns;
    /* The chains of the nested requests that have waited for the pool, here or on a node that has
     * asked this one for offers: since chained_ns, and in the period before. */
    struct wait_chain chains[2];
    uint64_t chained_ns;
    bool has_new_chain; /* the workers' nodes do not know it yet */
    uint16_t path_bytes;
    uint8_t path[];
};

struct request_lane {
    struct keyed_record header;
    struct request_queue *queue;
    struct session_id worker; /* none: any */
    struct flow_queue requests;
    uint64_t busy_until_ns; /* the remote worker counts as busy until then, unless it offers */
    uint16_t offer;         /* the one that is being handled; 0: none */
    uint32_t turn;          /* of the worker's callers, in this lane and in the shared one */
    /* That of the worker, or of the fastest one that has lately had a free slot. */
    struct service_time service;
    struct session_id fastest;
    uint64_t observed_ns;
    /* When the poll last selected for its first request, and directory_handler_changes then. */
    uint64_t selected_ns, selected_changes;
};

struct request_queues {
    struct keyed paths, lanes, flows;
    struct deadline poll; /* frequent while there are lanes */
};

void request_queues_init(struct requests *requests, deadline_fn *poll);
void request_queues_clear(struct requests *requests);

/* Return the lane of a registered path and a worker. The first returns NULL if there is none. The
 * second adds one, and returns NULL at the limit. A lane lasts until request_queues_expire. */
struct request_lane *request_queues_find(const struct requests *requests, struct span path,
                                         struct session_id worker);
struct request_lane *request_queues_get(struct requests *requests, struct span path,
                                        struct session_id worker);

/* Records that a remote worker is busy, or has offered a slot and will offer the next. The record
 * expires, because an offer can be lost. Returns NULL at the limit. */
struct request_lane *request_queues_mark_busy(struct requests *requests, struct span path,
                                              struct session_id worker, bool is_limited);

/* Does the same, and asks the worker's node for offers if the mark is new. A hand-back needs that
 * too, because it may have crossed an OFFER_DECLINED. Returns false at the limit. */
bool request_queues_await_offer(struct requests *requests, const struct node *node,
                                struct span path, struct session_id worker, bool is_limited);

/* Returns whether a remote worker is marked as busy. */
bool request_queues_is_busy(const struct requests *requests, struct span path,
                            struct session_id worker);

/* Returns how many of this node's callers have requests that the worker could take. */
uint16_t request_queues_callers(const struct requests *requests, struct span path,
                                struct session_id worker);

/* Lets a request without a handler wait in that lane. Returns NULL, or else why it must be shed.
 * has_spare: a slow worker is free (handler_fit.h), so a long wait is no reason. */
const char *request_queues_add(struct requests *requests, struct span path,
                               struct session_id worker, struct inflight *inflight,
                               const struct payload *payload, bool has_spare);

/* Removes a waiting request from its lane. It keeps its copy. */
void request_queues_remove(struct requests *requests, struct inflight *inflight);

/* Returns whether a request has too little time left to wait for a worker of that speed. */
bool request_queues_is_late(const struct requests *requests, const struct inflight *inflight,
                            struct service_time service);

/* Record that a request with that chain waits for the pool, and return all such chains. */
void request_queues_add_chain(struct requests *requests, struct span path, struct wait_chain chain);
struct wait_chain request_queues_chain(const struct requests *requests, struct span path);

/* Counts and logs a request that is shed. `path` is that of its handlers. */
void request_queues_report_shed(struct requests *requests, struct span path, const char *why);

/* Records the service time of a worker that can take the lane's requests. */
void request_queues_observe(struct request_lane *lane, struct session_id worker,
                            struct service_time service, uint64_t now_ns);

/* Removes the lanes and queues that are no longer needed, and sets the next poll. */
void request_queues_expire(struct requests *requests);

/* Iterates over the queues, from *cursor = 0 until NULL. */
const struct request_queue *request_queues_next(const struct requests *requests, uint32_t *cursor);

static inline struct span request_queues_path(const struct request_queue *queue)
{
    return span_of(queue->path, queue->path_bytes);
}

#endif
