/* expiry.h - removes values whose TTL has run out. Every node tracks every deadline, and the
 * path's sequencer writes an ordinary removal.
 *
 * A value from an earlier era may have been refreshed where this node cannot see it. Its expiry
 * therefore starts no term, but takes the version (term, instance, n + 1), and a value of that
 * same version supersedes it. Topics that end with their session are removed in the same way. */
#ifndef WEFT_MESH_TOPICS_WRITE_EXPIRY_H
#define WEFT_MESH_TOPICS_WRITE_EXPIRY_H

#include "mesh/topics/internal.h"

/* Starts expiry once the node has every topic. Before that, it may lack a refresh. */
void expiry_start(struct topics *topics);

/* Returns whether the values that were overdue at the start are gone, or have stopped going. */
bool expiry_has_caught_up(const struct topics *topics);

void expiry_on_timer(struct deadline *due);

#endif
