/* deltas.h - turns an UPDATE into a whole value, refetches a value whose delta does not apply, and
 * turns deltas off when their bases need too much memory.
 * Memory: owns the bases of both nodes of a migration, and the paths to fetch. */
#ifndef WEFT_CLIENT_LIB_API_DELTAS_H
#define WEFT_CLIENT_LIB_API_DELTAS_H

#include "client/lib/api/bases.h"
#include "client/lib/core/timer_heap.h"
#include "proto/delta.h"

struct weft_client;

struct deltas {
    struct timer timer; /* must be first; repeats a failed fetch */
    bool has_timer;     /* it is reserved */
    struct bases current, former;
    struct path_map missing; /* paths whose latest value is undelivered */
    char *fetching;          /* the one being fetched; NULL: none */
};

/* Frees the bases and paths. */
void deltas_clear(struct deltas *deltas);

/* Releases the timer of a client that is being destroyed. */
void deltas_stop(struct weft_client *client);

/* Continues after a WELCOME.
 *   has_moved  the current bases now belong to the former node of a migration
 *   has_gap    updates may be lost, so the bases are useless */
void deltas_on_open(struct weft_client *client, bool takes_deltas, bool has_moved, bool has_gap);

/* Returns whether deltas_apply has anything to do for this UPDATE. */
static inline bool deltas_are_involved(const struct deltas *deltas,
                                       const struct topic_update *fields, struct span body)
{
    return fields->grows || fields->from > 0 || fields->base_term != 0 ||
           body.bytes >= DELTA_VALUE_BYTES_MIN || deltas->current.count > 0 ||
           deltas->former.count > 0 || deltas->missing.count > 0;
}

/* Replaces *value by the whole value. Returns false if there is nothing to deliver.
 *   is_delivered  the caller will deliver the value; otherwise it only becomes a base */
bool deltas_apply(struct weft_client *client, const struct topic_update *fields, bool is_former,
                  bool is_delivered, struct span *value);

/* Forgets a topic that was removed, or is no longer delivered. */
void deltas_drop(struct deltas *deltas, struct span path, bool is_former);

/* Forgets the topics that match the selector, unless `stays` returns true. */
void deltas_drop_matching(struct deltas *deltas, struct span selector,
                          bool (*stays)(struct span path, void *user), void *user);

#endif
