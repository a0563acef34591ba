/* migration.h - pushes offline durable sessions to other members. A push is a handover (handover.h)
 * for which no client waits. The first reason that applies decides how many sessions go where:
 *
 *     this node drains             all, to staying members
 *     it exceeds sessions.max      the excess, to any member with room
 *     its capacity is above 0.8    to members at least 0.2 lower, until the gap is 0.1
 *     a round is running           as many as rebalance.c has assigned to each member */
#ifndef WEFT_MESH_DURABLE_MOVES_MIGRATION_H
#define WEFT_MESH_DURABLE_MOVES_MIGRATION_H

#include "mesh/durable/durable.h"

/* Their releases can arrive in one chunk, and ending that many sessions takes about 10 ms. */
enum { MIGRATION_PUSHES_MAX = 256 };

struct migration {
    struct {
        uint64_t handle, bytes;
    } pushes[MIGRATION_PUSHES_MAX]; /* that await RELEASE */
    uint32_t count;
    uint64_t bytes;
    uint32_t cursor;    /* the next slot of durable->table.named */
    uint64_t round;     /* see durable_admit_slice */
    uint64_t paced_ns;  /* of the next push that is not urgent */
    uint64_t paused_ns; /* until then, there are only urgent ones */
};

/* What this node knows of a member as a receiver. */
struct migration_target {
    uint64_t refused_until_ns;
    uint64_t expected_ppm, expected_until_ns; /* its capacity with pushes that its status lacks */
    uint32_t quota;                           /* sessions that the round has assigned to it */
    bool is_shed_to;
};

/* Completes pushes, and starts the next ones within a budget. */
void migration_update(struct durable *durable);

/* Allows only urgent pushes until then. */
static inline void migration_pause(struct migration *migration, uint64_t until_ns)
{
    migration->paused_ns = until_ns;
}

#endif
