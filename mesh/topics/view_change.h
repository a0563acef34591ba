/* view_change.h - a member's part in changing the view (index/views.h).
 *
 *     promise   it raises its era, so that it neither sequences nor confirms in earlier ones, and
 *               returns its heads to the coordinator (view_coordinator.h)
 *     install   it has the view's record, has reached its cut, and has that on disk
 *     serve     a quorum has installed the view; the parked writes continue
 *
 * Views apply while every serving member supports them and sets `writes.min_members` above 1. */
#ifndef WEFT_MESH_TOPICS_VIEW_CHANGE_H
#define WEFT_MESH_TOPICS_VIEW_CHANGE_H

#include "mesh/topics/internal.h"

void view_change_init(struct topics *topics);
void view_change_clear(struct topics *topics);

/* Takes the steps that have become possible. Called between inputs, before writes_unpark. */
void view_change_advance(struct topics *topics);

/* Handles LOG_VIEW. An error is a protocol violation. */
enum error view_change_received(struct topics *topics, uint64_t sender,
                                const struct message *message);

#endif
