/* split_groups.h - divides a path's traffic among the handlers that have a share, and the others.
 *
 * Handlers with the same version are replicas, and form one group with the largest of their shares,
 * so that scaling a canary does not change its traffic, and a rolling restart can raise it. Without
 * a version, those with the same share form a group. The plain handlers get what remains. If none
 * is usable, or nothing remains, the shares are scaled to add up to all traffic.
 *
 * A key is tested against the groups in their order, each with a hash of its own, and with the
 * probability that leaves every group its share. Raising the share of the only or the last group
 * thus moves keys only to it. An earlier one also takes keys from later ones, which replace them
 * with plain ones; three groups cannot have both exact shares and fixed keys. The order and the
 * hashes are part of the node protocol.
 * Memory: fixed, and the caller's. A zeroed struct is empty. */
#ifndef WEFT_MESH_REQUESTS_SPLIT_GROUPS_H
#define WEFT_MESH_REQUESTS_SPLIT_GROUPS_H

#include "mesh/requests/handler_value.h"

enum {
    SPLIT_GROUPS_MAX = 16,
    /* These stand in for a group's index. */
    SPLIT_PLAIN = SPLIT_GROUPS_MAX, /* the handlers without a share */
    SPLIT_STANDBY,                  /* those with a share of 0, and those of further groups */
};

struct split_groups {
    uint8_t count;
    bool has_plain;
    uint8_t main; /* takes what the others do not: the plain handlers, or else the largest group */
    uint64_t shares[SPLIT_GROUPS_MAX];  /* as in struct handler_value */
    uint16_t weights[SPLIT_GROUPS_MAX]; /* the scaled shares, of REGISTRATION_SHARE_ALL */
};

/* Adds a usable handler, by the `share` of its struct handler_value. The result does not depend on
 * the order of the calls. */
void split_groups_add(struct split_groups *groups, uint64_t share);

/* Sets `main` and `weights`, after all handlers have been added. */
void split_groups_weigh(struct split_groups *groups);

/* Returns the group of a handler with that share. */
uint8_t split_groups_find(const struct split_groups *groups, uint64_t share);

/* Returns the group that owns a key with that hash. */
uint8_t split_groups_of_key(const struct split_groups *groups, uint64_t hash);

#endif
