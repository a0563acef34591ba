/* recovery_audit.h - asserts what an adoption and a merge preserve.
 *
 * (A1) An adopted session has its replica's ID and a higher epoch, so publishers turn to it.
 * (A2) If it is durable, it has each subscription of the replica.
 * (A3) It has each message that has not expired, at the same position. Positions are packet
 *      identifiers, which the client may still hold.
 *
 * (M1) A merge lowers neither the session's epoch nor its login number, by which it ranks.
 * (M2) It keeps each hosted message, and adds those of the replica that the hosted session has
 *      never had. Exempt are messages that have expired, are replayed or belong to a group, and a
 *      merge in which a limit has dropped any.
 * (M3) No mark ends up below the replica's, so nothing that it had received is admitted again.
 *
 * The audit takes O(inbox), and a broken peer or file can make it fail. It therefore runs only with
 * mesh_config.audits_recovery, which unit tests and the simulator set. Only (M1) depends on this
 * code alone, and is always asserted.
 * Memory: a table of the messages from begin to end, outside the node's accounts. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_RECOVERY_AUDIT_H
#define WEFT_MESH_DURABLE_RECOVERY_RECOVERY_AUDIT_H

#include "mesh/durable/durable_state.h"

struct merge_audit {
    uint32_t epoch;
    uint64_t number, drops;
    struct memory memory;
    struct hashmap owed; /* messages, by origin and seq */
};

/* Checks the session that was restored from a replica's record, and returns a digest of the
 * replica's inbox for the second call. */
uint64_t recovery_audit_begin_adoption(const struct durable *durable, const struct named *replica,
                                       const struct session *session);
void recovery_audit_end_adoption(const struct durable *durable, const struct named *hosted,
                                 uint64_t digest);

/* Enclose the merge of an inbox into a hosted session. */
void recovery_audit_begin_merge(struct merge_audit *audit, const struct durable *durable,
                                const struct named *into, const struct inbox *from);
void recovery_audit_end_merge(struct merge_audit *audit, const struct durable *durable,
                              const struct named *into, const struct inbox *from);

#endif
