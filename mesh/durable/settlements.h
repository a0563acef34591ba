/* settlements.h - queues the deferred answers to logins and transfers: WELCOME and RELEASE.
 *
 *     committing  ->  passing  ->  handover_settled
 *                        ^------ repeating <-'
 *
 * A *settlement* waits until the replicas have the session (its ticket commits), and then until all
 * members know the session's host (its barrier passes). Suppose that node A has handed a session to
 * node B. If B sent RELEASE at once, A would close its copy, and a crash of B would lose it. If B
 * waited only for the commit, a third node could still route messages to A alone.
 * Memory: an item in the emitter's chains for each settlement. */
#ifndef WEFT_MESH_DURABLE_SETTLEMENTS_H
#define WEFT_MESH_DURABLE_SETTLEMENTS_H

#include "mesh/durable/durable.h"
#include "mesh/queue/chain.h"

struct settlement {
    uint64_t ticket, barrier; /* barrier 0: it only confirms replicas */
    uint64_t handle;
    uint64_t number; /* of the login whose WELCOME it releases; 0: none */
    struct {
        uint64_t instance, handle, version; /* of the transfer that it answers; 0: none */
        uint64_t copy, replica_ns; /* the session here, and until when it may await its replica */
        uint64_t until_ns; /* it is repeated until then, as long as barriers skip a member */
    } release;
};

struct settlements {
    struct chain committing; /* those that await their ticket */
    struct chain passing;    /* their barrier */
    struct chain repeating;  /* those that get another barrier at the next tick */
    uint64_t repeat_ns;      /* not before then */
};

/* Queue a copy of the settlement for its ticket, for its barrier, or for another barrier. */
void settlements_await_commit(struct durable *durable, const struct settlement *settlement);
void settlements_await_barrier(struct durable *durable, const struct settlement *settlement);
void settlements_await_repeat(struct durable *durable, const struct settlement *settlement);

/* Remove the first settlement of `committing`, or of `passing`. */
void settlements_pop_committed(struct durable *durable);
void settlements_pop_passed(struct durable *durable);

/* Requests another barrier for the transfers whose last one skipped a member, if that is due. */
void settlements_repeat_barriers(struct durable *durable);

void settlements_clear(struct durable *durable);

#endif
