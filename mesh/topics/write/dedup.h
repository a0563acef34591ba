/* dedup.h - executes an identified write at most once, and in its producer's order.
 *
 * A write is identified by (producer, seq). The client's node binds the producer to the session's
 * principal. An idempotency key becomes a producer of its own, with the write's fingerprint as
 * `seq`. The sequencer then decides by its receipts (receipts.h):
 *
 *     the write has a receipt                  the original result, or OUTCOME_UNKNOWN if another
 *                                              sequencer may have continued without its entry
 *     its key has another fingerprint          INVALID_ARGUMENT
 *     it is settled, or a retry that is older
 *     than the horizon or was overtaken        OUTCOME_UNKNOWN
 *     `after` has no receipt, nor is settled   CLUSTER_REPARTITION
 *     otherwise                                executed */
#ifndef WEFT_MESH_TOPICS_WRITE_DEDUP_H
#define WEFT_MESH_TOPICS_WRITE_DEDUP_H

#include "mesh/topics/internal.h"

static inline bool dedup_is_identified(const struct topic_set *set)
{
    return !session_id_is_none(set->producer);
}

/* Returns whether the write must not be executed without deduplication. */
static inline bool dedup_is_required(const struct topic_set *set)
{
    return set->age_ms != 0 || set->key.bytes > 0;
}

/* Validates the identity of a client's SET and replaces it with the one that nodes use. Returns
 * NULL, or an error message and *code. */
const char *dedup_bind(struct topic_set *set, struct span principal, struct span body,
                       enum error *code);

/* Returns whether the sequencer may execute an identified write. If not, `result` is the reply. */
bool dedup_admit(struct topics *topics, const struct topic_set *set, struct topic_result *result);

/* Records the result of an admitted write. `head` is that of this node's log before it. */
void dedup_record(struct topics *topics, const struct topic_set *set,
                  const struct topic_result *result, uint64_t head);

/* Records the receipt of an entry that arrived in a peer's log, if it has an identity. */
void dedup_entry_received(struct topics *topics, struct log_writer *log_writer,
                          const struct topic_entry *entry);

#endif
