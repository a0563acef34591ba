/* minority.h - sends clients away from a node that stays below writes.min_members.
 *
 * Such a node confirms nothing for named sessions and has suspended grants. Their clients would
 * stay connected and receive nothing, although they may know nodes that work.
 * Memory: part of struct mesh. */
#ifndef WEFT_MESH_MINORITY_H
#define WEFT_MESH_MINORITY_H

#include "mesh/base/timer_wheel.h"

struct mesh;

struct minority {
    struct deadline timer; /* set while the node lacks members */
    uint32_t slot;         /* of the next session to examine */
    uint32_t disconnected;
    bool is_logged;
};

/* Starts or stops the timer. Call it after each input if writes.min_members is above 1. */
void minority_update(struct mesh *mesh);

#endif
