/* minority.h - sends clients away from a node that stays below writes.min_members.
 *
 * Such a node confirms nothing for named sessions and has suspended grants. Their clients would
 * stay connected and receive nothing, although they may know nodes that work.
 *
 * A node whose disk fails can acknowledge nothing with `topics.fsync: always`, but as a member it
 * would keep its share of the paths and sessions. If the others are a majority with working disks,
 * it therefore *withdraws*: it makes itself a minority by ending all gossip, and sends all clients
 * away. To the others that is a partition, which heals when the disk works again. step_out.h does
 * the same for broken links, also in default mode.
 * Memory: part of struct mesh. */
#ifndef WEFT_MESH_LOOP_MINORITY_H
#define WEFT_MESH_LOOP_MINORITY_H

#include "mesh/base/timer_wheel.h"

struct mesh;

struct minority {
    struct deadline timer; /* set while the node lacks members */
    uint32_t slot;         /* of the next session to examine */
    uint32_t disconnected;
    bool is_logged;
};

/* Starts or stops the timer. Call it after each input if context_min_members is above 1. */
void minority_update(struct mesh *mesh);

/* Withdraws or returns. Call it when topics_file_unsaved_seconds has changed, which it does every
 * second while the disk fails. */
void minority_review_disk(struct mesh *mesh);

#endif
