/* lifecycle.h - readiness of a starting node. */
#ifndef WEFT_MESH_LOOP_LIFECYCLE_H
#define WEFT_MESH_LOOP_LIFECYCLE_H

#include "mesh/node/context.h"

struct member;
struct mesh;

/* Advances the node through its stages up to MESH_READY, and logs each:
 *
 *     JOINING -> [the wait for seeds is over] -> SYNCING <-> EXPECTING -> [config.expect] -> READY
 *
 * A node is EXPECTING only while it has the state of every member that it knows. */
void lifecycle_ready_update(struct mesh *mesh);

/* Returns what keeps a starting node unready however long it waits; NULL: nothing. If it served,
 * a load balancer would prefer it, and its clients would find neither their sessions nor each
 * other. */
const char *lifecycle_obstacle(const struct mesh *mesh);

/* Returns a member whose failed link keeps a starting node from synchronizing, or NULL. */
const struct member *lifecycle_blocking_member(const struct mesh *mesh);

/* Returns whether clients' frames wait in the backlog, because the node has no seeds and is about
 * to become ready. It may be the only node, so its clients could not try another one. */
bool lifecycle_holds_clients(const struct mesh *mesh);

#endif
