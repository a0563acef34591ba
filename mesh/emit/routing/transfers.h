/* transfers.h - the sending side of acknowledged delivery to a node: go-back-N over its link.
 * Transfers to this node itself are only queued here; routing.h delivers them.
 * Memory: the pool of emit_message.h. */
#ifndef WEFT_MESH_EMIT_ROUTING_TRANSFERS_H
#define WEFT_MESH_EMIT_ROUTING_TRANSFERS_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct transfers {
    struct list sending; /* peers */
    uint64_t made, forwards_made;
};

/* Starts the numbering of a new member above all that it may have seen from this node. */
void transfers_init_peer(const struct emitter *emitter, struct emit_peer *peer);

/* Returns an unsent transfer of the entry to the peer, with space for a target. */
struct transfer *transfers_open(struct emitter *emitter, struct emit_peer *peer,
                                const struct window_entry *entry);

/* Does the same for the message of a target, which may be a hint. */
struct transfer *transfers_open_for(struct emitter *emitter, struct emit_peer *peer,
                                    const struct target *target);

/* Frees the oldest transfer of a peer, whose targets have been detached. */
void transfers_pop(struct emitter *emitter, struct emit_peer *peer);

/* Returns a target as it travels. */
struct emit_target transfers_describe(const struct target *target);

/* Sends the unsent transfers of a member, as far as its link accepts them. */
void transfers_send(struct emitter *emitter, struct emit_peer *peer);

/* Sends all unacknowledged transfers again. */
void transfers_rewind(struct emitter *emitter, struct emit_peer *peer);

/* Asks the member to repeat its acknowledgement. */
void transfers_probe(struct emitter *emitter, struct emit_peer *peer);

/* Returns whether the member holds its whole share of the window, which is half. */
bool transfers_is_full(const struct emitter *emitter, const struct emit_peer *peer);

/* Returns whether it holds an eighth of that share, or 512 KiB of hints. It then gets no more
 * hints. */
bool transfers_is_busy(const struct emitter *emitter, const struct emit_peer *peer);

static inline struct transfer *transfers_first(const struct emit_peer *peer)
{
    return EMIT_ITEM(peer->out.transfers.first, transfer, of_peer);
}

/* Returns the correlation of a new EMIT_FORWARD, of any level. */
static inline uint64_t transfers_next_correlation(struct transfers *transfers)
{
    return ++transfers->forwards_made;
}

#endif
