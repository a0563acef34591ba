/* expiry.h - decides when an offline session whose expiry has passed may end.
 *
 * Its client may be using another copy, on a node that this one cannot reach. The messages that
 * this copy has accepted must then last until the two merge. A session with a subscription
 * or a message is therefore *overdue* first: it still accepts messages and can be resumed. It ends
 * once a census that began after its expiry has passed, and has shown no other copy. Without that
 * proof, it ends after sessions.hint_window or when the node is full, and `hints-dropped` reports
 * it.
 * Memory: none beyond the session's record. */
#ifndef WEFT_MESH_DURABLE_HOST_EXPIRY_H
#define WEFT_MESH_DURABLE_HOST_EXPIRY_H

#include "mesh/durable/named_state.h"

struct overdue_sessions {
    struct list waiting; /* sessions, for their census */
    uint64_t round;
};

/* Ends a session's wait for its census, if it waits. */
static inline void expiry_cancel_wait(struct overdue_sessions *sessions, struct overdue *overdue)
{
    list_remove(&sessions->waiting, &overdue->in_waiting);
}

/* Returns whether a session whose expiry has passed may end now. Otherwise it is overdue, and is
 * woken when that may have changed. */
bool expiry_review(struct durable *durable, struct named *named);

/* Makes an overdue session wait for another census, because another copy has been seen. */
static inline void expiry_reset(struct named *named)
{
    named->host.overdue.census = 0;
}

/* Gives an offline session the expiry of a copy that has merged into it, if that copy has served
 * the client for longer. */
void expiry_merge(struct durable *durable, struct named *named,
                  const struct durable_record *record);

/* Implements emit_offline_ms for a struct durable. It derives the time from the session's expiry,
 * which survives moves, failovers and restarts. */
uint64_t expiry_offline_ms(const void *owner, const struct session *session);

/* Wakes a slice of the overdue sessions that may end. */
void expiry_update(struct durable *durable);

#endif
