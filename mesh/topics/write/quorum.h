/* quorum.h - confirmations within a view. A member confirms a sequencer's log only while both have
 * installed the same view and it has promised no later one. Any later cut therefore contains what a
 * quorum has confirmed. write_acks.h decides when to query, and answers the waiting writes. */
#ifndef WEFT_MESH_TOPICS_WRITE_QUORUM_H
#define WEFT_MESH_TOPICS_WRITE_QUORUM_H

#include "mesh/topics/internal.h"

/* Asks the members to confirm this node's log up to its head. */
void quorum_query(struct topics *topics);

/* Handles a query. It stays open until this node has confirmed that position. */
void quorum_query_received(struct topics *topics, struct log_writer *sequencer, uint64_t position);

/* Answers an open query, if this node can confirm more than it has. */
void quorum_answer(struct topics *topics, struct log_writer *sequencer);

/* Records a confirmation. Returns the position that a quorum has, or else `topics.confirmed`. */
uint64_t quorum_confirmed(struct topics *topics, struct log_writer *member,
                          const struct log_view *fields);

#endif
