/* traffic_split.h - gives the handlers that have a share (split_groups.h) that share of the
 * requests without a key. The caller's node first chooses a group, whatever its location, and
 * handler_select.h then chooses a worker in it.
 *
 * This is deficit round robin: each request that is sent credits every group with its share, and
 * costs the group that gets it one. Unlike a random draw, that is exact after a few requests, and a
 * request that waits can be selected for again and again without raising a free canary's chance. A
 * group that is due but busy or too slow is passed over, and catches up later. The credit at which
 * it is due is random, because every tenth request might always be of one caller or one kind.
 * Memory: a record in MEMORY_TABLES for each path with a share that was used lately. */
#ifndef WEFT_MESH_REQUESTS_TRAFFIC_SPLIT_H
#define WEFT_MESH_REQUESTS_TRAFFIC_SPLIT_H

#include "mesh/requests/requests.h"

/* The outcome of the choice of a group. */
struct split_choice {
    uint8_t split; /* as in struct selection */
    uint32_t run;  /* so many requests, including this one, may go to it; UINT32_MAX: any number */
};

/* Chooses the group for a request, in a pool with candidates and more than one entry. Fills in
 * *group as a copy of the pool in which only that group counts. O(entries). */
struct split_choice traffic_split_choose(struct requests *requests,
                                         const struct choice_search *search,
                                         const struct handler_pool *pool,
                                         const struct inflight *inflight,
                                         struct handler_pool *group);

/* Counts requests that were sent with that selection, whose `split` is not 0. A negative count
 * takes back those that have returned unserved. */
void traffic_split_count(struct requests *requests, const struct selection *selection,
                         int32_t count);

#endif
