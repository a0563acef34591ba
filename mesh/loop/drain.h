/* drain.h - hands clients over without an outage:
 *
 *     MESH_DRAIN -> [stop.delay] -> HELLO is refused; sessions receive MOVE in batches
 *                -> sessions resume elsewhere; what they began here completes here
 *                -> offline sessions and replicas go to staying members (departure.h)
 *                -> [nothing is left, or drain.limit] -> MESH_STOP
 *
 * With drain.limit `auto`, the drain is brief: it moves only connected clients (brief_drain.h).
 *
 * A moved session stays here for its old connection, hidden from commands, filters and listeners.
 * Its new node reports changes to this one (failover_follow). */
#ifndef WEFT_MESH_LOOP_DRAIN_H
#define WEFT_MESH_LOOP_DRAIN_H

#include "mesh/failover/session_offers.h"
#include "mesh/loop/brief_drain.h"
#include "mesh/loop/drain_targets.h"
#include "mesh/node/context.h"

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
    uint64_t migrated;            /* the counter when the drain began */
    struct deadline deadline;
    struct drain_targets targets;
    struct brief_drain brief;
};

/* Starts draining. The node stops at once if no other member is alive, or the limit is 0. */
void drain_begin(struct mesh *mesh);

/* Advances a connected session whose move has begun, in a drain or a rebalancing round. */
void drain_advance_move(struct mesh *mesh, struct session *session);

/* Handles the timer of the drain. */
void drain_due(struct deadline *due);

/* Returns whether a drain has only enough time left for the requests that have begun. */
bool drain_is_finishing(const struct mesh *mesh);

#endif
