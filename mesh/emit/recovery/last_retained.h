/* last_retained.h - decides which subscriptions still need a retained value after a partition.
 *
 * A node that was considered dead has missed messages, so it delivers the values that it catches up
 * on. It cannot tell from a value whether its message has arrived too. It therefore remembers the
 * last retained message of each recent path, and omits the subscriptions that have had that very
 * one. When in doubt it delivers the value, because a repeat is better than an outdated state.
 * Memory: a ring and its index in MEMORY_TABLES, from the first retained message on. */
#ifndef WEFT_MESH_EMIT_RECOVERY_LAST_RETAINED_H
#define WEFT_MESH_EMIT_RECOVERY_LAST_RETAINED_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct last_retained_ring {
    struct last_retained *ring; /* NULL: none has arrived yet */
    struct hashmap by_path;
    uint32_t next;
};

/* What is known about the message of a value. */
struct retained_receipt {
    uint64_t origin, seq; /* 0: it is not the last one that has arrived for its path */
    uint64_t barrier;     /* it has served the node's subscriptions up to this one; 0: none */
    uint8_t level;
};

void last_retained_init(struct emitter *emitter);
void last_retained_clear(struct emitter *emitter);

/* Records a retained message that has arrived by address, or for the node's subscriptions. */
void last_retained_record(struct emitter *emitter, const struct emit_delivery *fields,
                          struct span value, bool is_for_node);

/* Records that the path's subscribers have received another value. */
void last_retained_forget(struct emitter *emitter, struct span path);

/* Returns the last barrier that had started when the path's last message arrived; 0: unknown. */
uint64_t last_retained_barrier(const struct emitter *emitter, struct span path);

/* Returns whether a missed value's message has arrived after all, and later ones have followed it.
 * A node that has stalled reads such messages before it can merge their values. */
struct topic_change;
bool last_retained_is_outdated(const struct emitter *emitter, const struct topic_change *change);

/* Returns the receipt of a value that is about to be delivered. Forgets any other message. */
struct retained_value;
struct retained_receipt last_retained_match(struct emitter *emitter,
                                            const struct retained_value *value);

/* Returns whether the subscription has had the value's message, or will get it by address. */
bool last_retained_covers(const struct emitter *emitter, const struct retained_receipt *receipt,
                          const struct emit_subscription *subscription);

#endif
