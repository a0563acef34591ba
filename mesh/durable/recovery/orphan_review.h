/* orphan_review.h - decides what becomes of a replica whose node is lost, or that comes from the
 * file. Each further replica of an orphan waits 2 s longer, and drops it if a live node has
 * continued from a state that is at least as new. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_ORPHAN_REVIEW_H
#define WEFT_MESH_DURABLE_RECOVERY_ORPHAN_REVIEW_H

#include "mesh/durable/name_index.h"

enum orphan_verdict {
    ORPHAN_WAITS,
    ORPHAN_IS_DUE,     /* it is adopted, or merged with the session on this node */
    ORPHAN_IS_OFFERED, /* to the session's live host, which may lack some of its contents */
    ORPHAN_IS_OFFERED_CAUTIOUSLY, /* see enum durable_offer */
    ORPHAN_IS_USELESS,
};

/* Compares an orphan with the copies that the directory lists, and records its successor. */
enum orphan_verdict orphan_review_decide(struct durable *durable, struct named *named);

/* Notes any node's new directory entry of a name, which may be gone before the next review. */
void orphan_review_name_seen(struct durable *durable, const struct name_key *key,
                             const struct name_entry *entry);

#endif
