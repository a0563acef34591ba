/* side_roster.h - keeps nodes that join the smaller side of a partition from making it a second
 * larger one (mesh/topics/write/larger_side.h). The other side does not know of them.
 *
 * A node that finds itself on the smaller side fixes a *roster*: the names that the other side may
 * be counting. Those are its serving members and the absent nodes. The side stays the smaller one
 * until the members in the roster outnumber the absent nodes in it, and the roster then ends.
 *
 *     a | b c            a fixes the roster {a, b, c}
 *     a d e | b c        d and e adopt it from a (lost_reports.h), and it is still 1 of 3
 *     a b d e | c        2 of 3, so the roster ends, and all members count from now on
 *
 * It has names instead of instances, so that a restart changes nobody's status. The larger side has
 * no roster, so it can grow whatever it has lost.
 * Memory: 4 bytes for each name, in MEMORY_MEMBERS. */
#ifndef WEFT_MESH_SERVICE_BASE_SIDE_ROSTER_H
#define WEFT_MESH_SERVICE_BASE_SIDE_ROSTER_H

#include "mesh/service_base/peers.h"

struct side_roster {
    uint32_t *names; /* their hashes. A rare collision lets one more node count */
    uint32_t count;  /* 0: there is no roster */
    uint32_t capacity;
    uint64_t ready_ns; /* when this node became ready; 0: it is starting */
};

void side_roster_clear(struct side_roster *roster, struct memory *memory);

void side_roster_add(struct side_roster *roster, struct memory *memory, uint32_t hash);

uint32_t side_roster_hash(struct span name);

/* O(names). */
bool side_roster_has(const struct side_roster *roster, struct span name);

#endif
