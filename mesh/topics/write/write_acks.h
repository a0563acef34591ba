/* write_acks.h - holds back the reply to a locally sequenced write until a second node has it.
 *
 * `topics.confirmed` is the highest position of this node's log that another serving member has.
 * To learn it, the node pulls its own log from a peer after a push. Every release responds to such
 * a pull with its position, which confirms all earlier entries.
 *
 * Without a serving peer, writes count as unreplicated, and wait for the disk (disk_sync.h). With
 * fewer members than `writes.min_members`, they are refused instead.
 *
 * While views apply, a quorum must have that position (quorum.h), and peers' writes wait too. */
#ifndef WEFT_MESH_TOPICS_WRITE_WRITE_ACKS_H
#define WEFT_MESH_TOPICS_WRITE_WRITE_ACKS_H

#include "mesh/topics/write/pending_writes.h"

void write_acks_init(struct topics *topics);
void write_acks_clear(struct topics *topics);

static inline bool write_acks_is_needed(const struct topics *topics)
{
    return topics->confirmed != UINT64_MAX;
}

/* Records the view in which this node has just sequenced the operation, or a part of it. */
void write_acks_note_executed(struct topics *topics, struct pending_write *operation);

/* Returns whether a later view has begun to serve without that part. */
bool write_acks_is_superseded(const struct topics *topics, const struct pending_write *operation);

/* Raises `topics.confirmed`, and answers the operations up to that position. */
void write_acks_confirm(struct topics *topics, uint64_t position);

/* Sends an executed operation's result: an error at once, success when a peer has this node's log
 * up to its current head. */
void write_acks_finish(struct topics *topics, struct pending_write *operation);

/* Starts or stops requiring confirmations after a change of members. Called between inputs. */
void write_acks_update(struct topics *topics);

/* Ends the waiting operations with OUTCOME_UNKNOWN. */
void write_acks_abandon(struct topics *topics);

/* Queries a peer if new entries need confirmation. Called after log_flush. */
void write_acks_request(struct topics *topics);

/* Queries every serving member behind the entries so far. The answers raise their `answered`. */
void write_acks_query_all(struct topics *topics);

/* Handles a peer's response to a query: it has this node's log up to `position`. */
void write_acks_received(struct topics *topics, uint64_t peer, uint64_t correlation,
                         uint64_t position);

#endif
