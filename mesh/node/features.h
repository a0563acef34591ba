/* features.h - which releases can be members, and whether all members run this one. A rule that
 * nodes must apply alike, such as a new way to merge, begins only then. The answer follows from the
 * versions in the member records, so it is known from the moment that a member joins.
 * Memory: a hash map entry for each member of the previous release. */
#ifndef WEFT_MESH_NODE_FEATURES_H
#define WEFT_MESH_NODE_FEATURES_H

#include "mesh/base/hashmap.h"

/* The N of the version 0.N: of this build, and of the oldest release that can be a member. Later
 * releases and unreadable versions count as this one. */
enum { FEATURES_RELEASE = 9, FEATURES_OLDEST_RELEASE = FEATURES_RELEASE - 1 };

struct features {
    struct hashmap previous; /* the instances of the live members of the previous release */
    bool has_lost_count;     /* there was no memory for one, so it may be a member for good */
};

void features_init(struct features *features, struct memory *memory, uint64_t salt);
void features_clear(struct features *features);

/* Record a change of the members. Call them before any other module learns of it. */
void features_member_joined(struct features *features, uint64_t instance, struct span version);
void features_member_gone(struct features *features, uint64_t instance);

/* Returns whether a node of this version cannot be a member. */
bool features_is_too_old(struct span version);

/* Returns whether all live members run this release or a later one. */
static inline bool features_are_all_current(const struct features *features)
{
    return features->previous.count == 0 && !features->has_lost_count;
}

#endif
