/* anti_entropy.h - push-pull synchronization of member tables. A joiner receives a whole table.
 * Members periodically compare hashes and exchange only the buckets that differ. */
#ifndef WEFT_MESH_MEMBERSHIP_ANTI_ENTROPY_H
#define WEFT_MESH_MEMBERSHIP_ANTI_ENTROPY_H

#include "mesh/base/timer_wheel.h"
#include "proto/gossip.h"

struct membership;

struct anti_entropy {
    struct deadline deadline;
    uint64_t partner; /* of the next exchange: a member whose view hash differs; 0: none */
    uint64_t differs_since_ns;
};

void anti_entropy_start(struct membership *membership);

/* Sends all live members. to_mesh: the receiver is a mesh of its own, and either side may consider
 * members of the other dead. Then dead members are included and its table is requested. */
void anti_entropy_send_table(struct membership *membership, uint32_t slot, bool to_mesh);

/* Starts an exchange with a few random members. */
void anti_entropy_pull(struct membership *membership);

/* Answers a member's SYNC, whose updates have already been applied. */
void anti_entropy_received(struct membership *membership, uint32_t slot,
                           const struct gossip_swim *swim);

/* Records the view hash that a member sent with a ping or an ACK. */
void anti_entropy_record_hash(struct membership *membership, uint64_t instance, uint64_t view_hash);

void anti_entropy_due(struct deadline *due);

#endif
