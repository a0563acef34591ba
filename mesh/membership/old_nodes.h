/* old_nodes.h - keeps nodes out whose release is too old to be a member. All releases have the same
 * wire version, so the version in a member record decides, wherever one arrives:
 *
 *     in a JOIN        the old node is refused with VERSION_MISMATCH
 *     in a CHALLENGE   the old node would accept this one, which ends the handshake as if refused
 *     in gossip        a member of the previous release has admitted the old node
 *
 * In the last case, the members disagree on the sequencers of topics. A node that is joining
 * therefore stops, and one that serves leaves the old node out and raises a condition. A starting
 * node also stops if it has found an old node but no serving member, because it would split the old
 * cluster, alone or with others that have just been upgraded. It does not stop at the first one, or
 * a forgotten old node could keep members from restarting.
 * Memory: fixed size, in struct membership. */
#ifndef WEFT_MESH_MEMBERSHIP_OLD_NODES_H
#define WEFT_MESH_MEMBERSHIP_OLD_NODES_H

#include "mesh/base/strbuf.h"
#include "proto/gossip.h"

struct membership;

/* The last old node that this one has met. */
struct old_nodes {
    uint64_t instance; /* 0: none, or it has ended */
    uint64_t met_ns;
    struct strbuf address;
    struct strbuf reason; /* names it, its version and the way forward */
};

/* Returns NULL if the record's release can be a member. Otherwise remembers the node, and returns
 * the reason for refusing it, which is valid until the next call. */
const struct strbuf *old_nodes_check(struct membership *membership,
                                     const struct member_record *record);

/* Returns whether a gossiped record is that of an old node, and must be ignored. */
bool old_nodes_exclude(struct membership *membership, const struct member_record *record);

/* Returns the old node that is probably still running, or NULL. */
const struct old_nodes *old_nodes_running(const struct membership *membership);

/* Returns whether a starting node may begin to serve, and otherwise makes it stop. */
bool old_nodes_may_serve(struct membership *membership);

#endif
