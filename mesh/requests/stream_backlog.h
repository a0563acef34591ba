/* stream_backlog.h - holds the pieces of streams while the queue to their caller or its node is
 * congested. Each stream is bounded by its window, but a thousand of them would still overflow the
 * queue, and every other message would wait behind them. A backlog passes its messages on in small
 * portions instead, each when the previous one has left the queue. It outlives the requests.
 * Memory: copies in MEMORY_QUEUES, at most a quarter of it. A backlog may hold only as much as
 * remains free of that, which leaves space for the others. */
#ifndef WEFT_MESH_REQUESTS_STREAM_BACKLOG_H
#define WEFT_MESH_REQUESTS_STREAM_BACKLOG_H

#include "common/list.h"
#include "mesh/base/keyed.h"
#include "mesh/requests/inflight.h"
#include "mesh/service_base/service_env.h"

struct stream_backlogs {
    const struct service_env *env;
    struct keyed table;  /* by the caller's end; only backlogs with messages exist */
    struct list moving;  /* those that are continued after each pull */
    struct list stalled; /* the others, which `poll` looks at */
    struct deadline poll;
    uint64_t bytes;
    uint64_t held_total; /* numbers the messages of all backlogs */
};

void stream_backlog_init(struct stream_backlogs *backlogs, const struct service_env *env);
void stream_backlog_clear(struct stream_backlogs *backlogs);

/* Queues or holds a STREAM_DATA, whose fields are encoded, for the request's caller. Returns NULL,
 * or why it was dropped. */
const char *stream_backlog_send(struct stream_backlogs *backlogs, struct inflight *inflight,
                                const struct outgoing *message);

/* Returns whether pieces of the request are held. */
bool stream_backlog_has_pieces(const struct stream_backlogs *backlogs,
                               const struct inflight *inflight);

/* Holds a RESPONSE behind the request's pieces. Returns false if the caller must queue it: none are
 * held, or they were dropped for lack of memory, which the receiver sees from the offset. */
bool stream_backlog_hold_end(struct stream_backlogs *backlogs, struct inflight *inflight,
                             const struct outgoing *message);

/* Returns whether messages for that session or node are held. */
bool stream_backlog_exists(const struct stream_backlogs *backlogs, enum inflight_end_type end_type,
                           uint32_t slot);

/* Drops the messages of a session or node that is gone. */
void stream_backlog_drop(struct stream_backlogs *backlogs, enum inflight_end_type end_type,
                         uint32_t slot);

/* Queues the next portions. Call it after a pull if `moving` is not empty. */
void stream_backlog_continue(struct stream_backlogs *backlogs);

#endif
