/* census.h - proves that this node's directory shows every copy of every named session.
 *
 * A copy that seems to be the only one may have a newer twin behind a partition, or in a replica
 * that nobody has adopted yet. No timeout can rule that out, so whatever would delete the last
 * trace of a session waits for a census instead:
 *
 *     this node                                    each member
 *     a probe (peer_sync.h)                  ->
 *     waits until it has that much of the    <-    the head of its directory log, its view of the
 *     member's log                                 cluster, and whether it has orphans to adopt
 *
 * A census passes if all members have answered with the same view as this node, none has orphans
 * left, and none expects an absent node (lost_nodes.h). Otherwise it is repeated. Nobody is
 * skipped, so an absent node holds it up until it returns, ends, or ceases to be expected. One
 * census runs at a time, for all who wait. Logins and messages never wait for it.
 * Memory: fixed size. */
#ifndef WEFT_MESH_DURABLE_RECOVERY_CENSUS_H
#define WEFT_MESH_DURABLE_RECOVERY_CENSUS_H

#include "mesh/durable/durable.h"

/* Censuses are numbered from 1, and a later one covers all earlier requests. */
struct census {
    uint64_t wanted, started, passed;
    uint64_t view;       /* of the running one; 0: none is running */
    uint64_t started_ns; /* of the last one */
    uint64_t due_ns;     /* of the next step */
    uint32_t failures;   /* in a row, among the same members */
};

/* Return the number of the first census that begins after now. Only census_request makes it run. */
uint64_t census_next(const struct durable *durable);
uint64_t census_request(struct durable *durable);

bool census_has_passed(const struct durable *durable, uint64_t number);

/* Returns this node's answer: an odd digest of the members, or CENSUS_INCOMPLETE while it expects
 * an absent node or a member is silent. O(members). */
enum { CENSUS_INCOMPLETE = 2 };
uint64_t census_view(const struct durable *durable);

/* Returns a hash of the members, including this node. O(members). */
uint64_t census_members(const struct durable *durable);

/* Abandons the running census, because a node has joined or is gone. */
void census_members_changed(struct durable *durable);

/* Starts, repeats and completes censuses. */
void census_update(struct durable *durable);

#endif
