/* link_health.h - finds, replaces and reports broken links to live members. SWIM alone misses them,
 * because a member that answers other nodes is alive, and because gossip has its own connections.
 * See docs/internals/membership.md.
 * Memory: part of struct peer. */
#ifndef WEFT_MESH_MEMBERSHIP_LINK_HEALTH_H
#define WEFT_MESH_MEMBERSHIP_LINK_HEALTH_H

#include "mesh/membership/membership.h"

/* What is known about both channels between this node and a live member, in both directions. */
enum link_health {
    LINK_UNTESTED,
    LINK_TESTED,   /* a test has just begun, or has passed within half a minute */
    LINK_VERIFIED, /* one that began in the last few seconds has passed */
    LINK_DOUBTFUL, /* it has a new fault, or its test is overdue, as on a slow link */
    LINK_BROKEN,   /* `link-failed` was logged, or pings have been unanswered for seconds */
};

/* Checks every link once per redial period, logs changes, and pings members whose link looks
 * broken. */
void link_health_sweep(struct membership *membership);

/* Returns whether the last sweep has found a failed or stalled link. */
bool link_health_has_trouble(const struct membership *membership);

enum link_health link_health_of(const struct membership *membership, uint64_t instance);

/* Returns whether the member has answered this node's latest pings. */
bool link_health_is_answering(const struct membership *membership, uint64_t instance);

/* Tests the link with a ping and a full-sized echo, unless that was just done. */
void link_health_test(struct membership *membership, uint64_t instance);

/* Handles LINK_TEST, also from a node that has stepped out. */
void link_health_receive_test(struct membership *membership, uint64_t sender,
                              const struct message *message);

/* Acts on a member's answer to a ping, which shows how far the forward link has come. */
void link_health_answered(struct membership *membership, uint32_t slot);

#endif
