/* collector.h - gathers the members' log heads once for all nodes that collect at the same time.
 *
 * After a loss every node collects. Asking each other would take 2N^2 frames, and this takes 4N:
 *
 *     each node   -- REQUEST -->  collector  -- POLL -->   each member
 *                 <-- RESULT --              <-- HEADS --
 *
 * The result has the highest position of each log, a member that holds it, and the members that
 * have answered. It stands for exactly those answers, and the requester asks the other members
 * itself. Nodes therefore need not agree on the members or on the collector, and any node may be
 * one. tests/model/collection.pml checks the rules.
 * Memory: struct gather_peer in each log writer. */
#ifndef WEFT_MESH_TOPICS_WRITE_COLLECTOR_H
#define WEFT_MESH_TOPICS_WRITE_COLLECTOR_H

#include "mesh/topics/internal.h"

void collector_init(struct topics *topics);
void collector_clear(struct topics *topics);

/* Returns whether the cluster is large enough for collectors, and all members support them. */
bool collector_is_used(const struct topics *topics);

/* Sends LOG_GATHER with that body. Returns false if the link is down or congested. */
bool collector_send(struct topics *topics, const struct log_writer *peer, uint64_t correlation,
                    struct log_gather fields, struct span heads);

/* Encodes this node's heads for HEADS or FINAL. They are empty without memory. */
struct span collector_encode_heads(struct topics *topics);

/* Returns how long a round waits for the next answer. */
uint64_t collector_patience_ns(const struct topics *topics);

/* Stops waiting for a member's answer. */
void collector_member_lost(struct topics *topics, struct log_writer *member);

/* Handles REQUEST, POLL or HEADS from a live member. The body must be valid. */
void collector_received(struct topics *topics, struct log_writer *peer,
                        const struct log_gather *fields, const struct message *message);

#endif
