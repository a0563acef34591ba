/* orphans.h - two background sweeps, which run in slices so that other work does not wait. One
 * adopts the entries of dead nodes into this node's log, as fast as the links carry them. The other
 * removes the topics of ended sessions, and clears the owner of a topic whose local owner has lost
 * the permission to remove it. */
#ifndef WEFT_MESH_TOPICS_WRITE_ORPHANS_H
#define WEFT_MESH_TOPICS_WRITE_ORPHANS_H

#include "mesh/topics/internal.h"

void orphans_init(struct topics *topics);
void orphans_clear(struct topics *topics);

/* Starts both sweeps, or restarts them from the first entry. */
void orphans_restart_sweep(struct topics *topics);

/* Starts the sweep of owners. A running one ends first, so that frequent calls cannot starve it. */
void orphans_review_owners(struct topics *topics);

/* Starts adoption if a dead node still has current entries. Called periodically. O(log writers). */
void orphans_sweep_if_needed(struct topics *topics);

/* Returns whether pulling the dead nodes' logs and the files may take seconds. */
bool orphans_may_be_large(const struct topics *topics);

/* Handles a member's answer to the query about a position, for which adoption may be waiting. */
void orphans_answer_received(struct topics *topics, uint64_t peer, uint64_t position);

/* Runs the next slice of a sweep. */
void orphans_on_timer(struct deadline *due);

#endif
