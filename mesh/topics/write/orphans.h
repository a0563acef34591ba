/* orphans.h - background sweep that adopts the entries of dead nodes into this node's log, and
 * removes the topics of ended sessions. It also clears the owner of a topic whose local owner has
 * lost the permission to remove it. The sweep runs in slices, so that other work does not wait. */
#ifndef WEFT_MESH_TOPICS_WRITE_ORPHANS_H
#define WEFT_MESH_TOPICS_WRITE_ORPHANS_H

#include "mesh/topics/internal.h"

/* Starts the sweep, or restarts it from the first entry. */
void orphans_restart_sweep(struct topics *topics);

/* Starts the sweep, or schedules another after it, so that frequent requests cannot starve it. */
void orphans_request_sweep(struct topics *topics);

/* Starts the sweep if a dead node still has current entries. Called periodically. O(log
 * writers). */
void orphans_sweep_if_needed(struct topics *topics);

/* Runs the next slice. */
void orphans_on_timer(struct deadline *due);

#endif
