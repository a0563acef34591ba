/* view_coordinator.h - decides who proposes views and when, and turns promises into a cut.
 *
 * The last proposer is the coordinator, and polls the members. They support no other unless it is
 * dead or silent, and proposing needs the support of a quorum, so a slow or badly connected member
 * cannot disturb a working view. Only availability depends on this: any node could safely propose
 * at any time. */
#ifndef WEFT_MESH_TOPICS_VIEW_COORDINATOR_H
#define WEFT_MESH_TOPICS_VIEW_COORDINATOR_H

#include "mesh/topics/internal.h"

/* Polls, proposes or cuts, if that is due. O(members). */
void view_coordinator_advance(struct topics *topics);

/* Accepts a peer as the coordinator, and gives up this node's own proposal. */
void view_coordinator_follow(struct topics *topics, uint64_t peer);

/* Records whether the sender of any LOG_VIEW supports this node, and has outgrown its proposal. */
void view_coordinator_note_support(struct topics *topics, struct log_writer *peer,
                                   const struct log_view *fields);

/* Adds a promise, with its well-formed heads, to the open proposal. */
void view_coordinator_promise_received(struct topics *topics, struct log_writer *member,
                                       const struct log_view *fields, struct span heads);

/* Fills in this node's promise for a list of which it sees `listed` members alive. The heads are in
 * the scratch arena. Returns false without memory. */
bool view_coordinator_make_promise(struct topics *topics, uint32_t listed, struct log_view *fields,
                                   struct span *heads);

#endif
