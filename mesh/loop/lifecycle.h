/* lifecycle.h - readiness, draining and graceful shutdown of a node. */
#ifndef WEFT_MESH_LOOP_LIFECYCLE_H
#define WEFT_MESH_LOOP_LIFECYCLE_H

#include "mesh/failover/session_offers.h"
#include "mesh/node/context.h"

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

/* Returns whether clients' frames wait in the backlog, because the node has no seeds and is about
 * to become ready. It may be the only node, so its clients could not try another one. */
bool lifecycle_holds_clients(const struct mesh *mesh);

/* Shutdown, on request or because the cluster has refused the node:
 *
 *     MESH_STOP -> [backlog] -> GOODBYE to clients without queued input
 *                               the backlog is processed, for SET_STOPPING_MS at most
 *               -> [no backlog] -> GOODBYE to all clients
 *               -> [peers know that this node sequences no topic] -> leave the membership
 *               -> [the leave is acknowledged] -> MESH_STOPPED
 *
 * Pure subscribers are closed first, so updates held for slow ones proceed and cost little. */

/* Closes the sessions without queued input, and accepts no new ones. */
void lifecycle_stop_prepare(struct mesh *mesh);

/* Closes all sessions, in slices, and then leaves the mesh. */
void lifecycle_stop_begin(struct mesh *mesh);

/* Stops the core once the leave is acknowledged, or the mesh has refused this node. */
void lifecycle_stop_update(struct mesh *mesh);

/* Draining hands clients over without an outage, if drain.limit or stop.delay is set:
 *
 *     MESH_DRAIN -> [stop.delay] -> HELLO is refused; sessions receive MOVE in batches
 *                -> sessions resume elsewhere; what they began here completes here
 *                -> offline sessions and replicas go to staying members (departure.h)
 *                -> [nothing is left, or drain.limit] -> MESH_STOP
 *
 * A moved session stays here for its old connection, hidden from commands, filters and listeners.
 * Its new node reports changes to this one (failover_follow). */

struct mesh;
struct session;

enum drain_stage {
    DRAIN_OFF,
    DRAIN_DELAYED, /* during stop.delay, load balancers see that the node is not ready */
    DRAIN_ON,
};

struct drain {
    enum drain_stage stage;
    uint64_t began_ns, ends_ns;
    uint32_t sessions; /* connected when the drain began */
    uint32_t notified; /* of them, those whose move has begun */
    uint32_t next;     /* slot of the next one */
    uint32_t unpolled; /* sessions that the current poll has yet to visit */
    uint32_t moved, finished;
    struct session_offers offers; /* of the current poll */
    uint32_t receiver_slot;       /* where the search for the next poll's receiver begins */
    uint32_t at_risk;             /* sessions that no staying member can continue */
    uint64_t migrated;            /* the counter when the drain began */
    struct deadline deadline;     /* also used for the shutdown that follows */
    struct deadline closing;      /* between two slices of closing the sessions .. */
    uint32_t unclosed;            /* .. of which so many remain to be visited */
};

/* Starts draining. The node stops at once if no other member is alive, or no limit is set. */
void lifecycle_drain_begin(struct mesh *mesh);

/* Advances a connected session whose move has begun, in a drain or a rebalancing round. */
void lifecycle_advance_move(struct mesh *mesh, struct session *session);

/* Retains a session that another node has claimed while its client still uses this node. Returns
 * false if it must be closed. */
bool lifecycle_drain_retain(struct mesh *mesh, struct session *session);

/* Handles the timer of the drain, and of the shutdown that follows it. */
void lifecycle_due(struct deadline *due);

#endif
