/* client_moves.h - chooses and moves the clients that a rebalancing round evicts from this node.
 * Each goes through the same steps as in a drain (drain.h), but one that cannot move stays. */
#ifndef WEFT_MESH_LOOP_CLIENT_MOVES_H
#define WEFT_MESH_LOOP_CLIENT_MOVES_H

#include "mesh/durable/moves/rebalance.h"

enum { CLIENT_MOVES_MAX = 1024 }; /* at once; 100 per second if clients need 10 s to reconnect */

struct client_moves {
    struct begun_move {
        struct session_id session;
        uint64_t began_ns;
    } all[CLIENT_MOVES_MAX];
    uint32_t count;
    uint32_t moving[LOAD_KINDS]; /* of those, the connected and the offline ones */
    uint32_t cursor;             /* the next session slot */
    bool has_skipped; /* this pass has left out a session that held a request, so another follows */
    uint64_t began_ns; /* of the round */
    uint64_t arrivals; /* from other nodes, before the round */
    struct deadline deadline;
};

struct mesh;

void client_moves_init(struct mesh *mesh);

#endif
