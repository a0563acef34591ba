/* cancellations.h - the subscriptions that the client of a durable session has ended.
 *
 * A merge unites the subscriptions of two copies of a session, so it would bring back one that the
 * client has ended on only one of them. Each SUBSCRIBE and UNSUBSCRIBE therefore gets a stamp, and
 * the later one wins. A stamp is the number of the connection's login times STAMPS_PER_MS, plus a
 * count of its requests. The time of the request would not do: a node that was frozen reads it
 * after the client has made later ones elsewhere. A subscription from a release without stamps has
 * 0.
 * Memory: one block of MEMORY_INBOXES, of at most CANCELLATIONS_MAX rows. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_CANCELLATIONS_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_CANCELLATIONS_H

#include "mesh/emit/state.h"

/* Every write of the session's record repeats them, so this bounds its cost at 4 KiB. */
enum { CANCELLATIONS_MAX = 256, STAMPS_PER_MS = 1000 };

struct cancellation {
    uint64_t id; /* interest_index_id of group and selector */
    uint64_t stamp;
};

struct cancellations {
    uint32_t count, capacity;
    struct cancellation all[]; /* oldest first */
};

static inline uint32_t cancellations_count(const struct recipient *recipient)
{
    return recipient->cancellations == NULL ? 0 : recipient->cancellations->count;
}

/* Returns whether the session's client has ever subscribed or unsubscribed. */
static inline bool cancellations_has_requests(const struct recipient *recipient)
{
    return recipient->subscriptions.count > 0 || cancellations_count(recipient) > 0;
}

/* Returns the stamp with which that subscription was cancelled; 0: it was not. */
uint64_t cancellations_find(const struct recipient *recipient, uint64_t id);

/* Adds a cancellation, in place of an earlier one with that id. A full list drops its oldest. */
void cancellations_add(struct emitter *emitter, struct recipient *recipient,
                       struct cancellation added);

/* Removes the cancellation with that id, if there is one. */
void cancellations_remove(struct recipient *recipient, uint64_t id);

/* Removes that many of the oldest, and frees their memory. */
void cancellations_drop(struct emitter *emitter, struct recipient *recipient, uint32_t count);

/* Write and read the rows of `cancellations` in struct durable_record. The reader advances *rows,
 * and returns false at their end. */
void cancellations_encode(const struct recipient *recipient, struct writer *writer);
bool cancellations_next(struct span *rows, struct cancellation *row);

#endif
