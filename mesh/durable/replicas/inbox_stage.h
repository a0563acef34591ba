/* inbox_stage.h - inboxes that belong to no session: those that are still being copied, and large
 * ones that are being freed in slices.
 *
 * A *stage* has only entries, and neither a name nor a record. It is therefore never adopted,
 * saved or counted as a replica, until a whole STATE of its peer takes it (inbox_copy.h).
 * Memory: MEMORY_INBOXES. The sessions of this node lose no messages because of it. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_INBOX_STAGE_H
#define WEFT_MESH_DURABLE_REPLICAS_INBOX_STAGE_H

#include "mesh/durable/named_state.h"

struct inbox_stages {
    struct list stages;    /* that are being filled */
    struct list discarded; /* that are being freed */
    uint64_t discarded_bytes;
};

struct inbox_stage {
    struct list_node link;
    uint64_t peer, id;
    uint64_t stream;        /* of the peer, with which it ends; 0: this node fills and drops it */
    uint64_t charged_bytes; /* its part of emitter->superseded.bytes */
    struct inbox inbox;
};

/* Adds an empty stage, in place of one with that peer and id. */
struct inbox_stage *inbox_stage_new(struct durable *durable, uint64_t peer, uint64_t id);

/* Returns a stage, or NULL. O(stages), which are few because a peer fills one after another. */
struct inbox_stage *inbox_stage_find(const struct durable *durable, uint64_t peer, uint64_t id);

/* Adds the entry that another inbox has at that position, if any, as a peer would read it. Both
 * share its message. */
void inbox_stage_share(struct durable *durable, struct inbox_stage *stage, const struct inbox *from,
                       uint64_t position);

/* Accounts for the messages that a peer has added. */
void inbox_stage_charge(struct durable *durable, struct inbox_stage *stage);

/* Moves a stage's entries into a cleared inbox, and frees it. Returns false if there is none. */
bool inbox_stage_take(struct durable *durable, uint64_t peer, uint64_t id, struct inbox *into);

/* Frees a stage with its entries, if there is one. */
void inbox_stage_drop(struct durable *durable, uint64_t peer, uint64_t id);

/* Like inbox_clear, but leaves the entries of a large inbox to inbox_stage_update. */
void inbox_stage_discard(struct durable *durable, struct inbox *inbox);

/* Drops the stages of streams that have ended, and frees a slice of what was discarded. */
void inbox_stage_update(struct durable *durable);

void inbox_stage_clear(struct durable *durable);

#endif
