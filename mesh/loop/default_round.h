/* default_round.h - gives new members their share of the clients, if rebalance.auto is `default`.
 *
 * Nobody has asked for this round, so it must disturb nobody. It sends an optional MOVE with one
 * receiver to clients that lose nothing by moving and take any node. A client that cannot
 * reach the receiver simply stays. The node cannot know that beforehand, because it depends on the
 * client's addresses, keys and network, so it stops asking after a few clients have not arrived.
 *
 * Unlike the rounds of rebalance.h, this one is not announced. Each node reads the counts of its
 * zone from the directory (client_spread.h), and gives away only its own excess.
 *
 *                  the members change          30 s later, if uneven
 *           IDLE ----------------------> DUE -------------------------> RUNNING --> IDLE
 *                                         ^                                |
 *                                         +--------------------------------+
 *                                  the members change, or clients have not arrived
 *
 * Memory: one entry for each member of the zone while it runs. */
#ifndef WEFT_MESH_LOOP_DEFAULT_ROUND_H
#define WEFT_MESH_LOOP_DEFAULT_ROUND_H

#include "mesh/base/timer_wheel.h"
#include "mesh/loop/client_spread.h"

struct default_round {
    uint64_t changed_ns; /* the change of the members that it has seen last */
    uint64_t due_ns;     /* 0: no round is due */
    uint32_t repeats;    /* since that change */
    uint32_t
        stayed[STAY_REASONS]; /* the clients that the last round has left here, if it stalled */
    struct deadline deadline;
    struct round_state *state; /* NULL: none is running */
};

void default_round_init(struct mesh *mesh);
void default_round_clear(struct mesh *mesh);

/* Starts a round if one is due, or else logs why the clients remain uneven. Call it about once a
 * second. O(1) unless a round is due. */
void default_round_review(struct mesh *mesh);

#endif
