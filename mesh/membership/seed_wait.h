/* seed_wait.h - decides when a starting node stops waiting for its seeds.
 *
 * Nodes that start together often reach each other before the running cluster. If that ended their
 * wait, they would serve clients without its data. A node therefore waits until all its seeds and
 * remembered peers are members, or until it is *established*: it has heard from an established
 * member, has waited for as long as a node without any peer does, or is ready.
 *
 * A seed that refuses the node proves that a cluster exists, so no timeout ends that wait. Nodes
 * that are refused may also find each other. They go on only if they outnumber the refusing seeds,
 * because one seed with a wrong key must not stop a new cluster. If the numbers are equal, they go
 * on if `expect` is set and asks for no more.
 *
 * Refusals no longer count once a seed has led to a cluster with a ready member: the node has then
 * found its cluster, and the other seeds are outdated. A ready member that has merely joined this
 * node proves nothing, because it may have had no other seed, and so never saw the refusals.
 * Memory: fixed size, in struct membership. */
#ifndef WEFT_MESH_MEMBERSHIP_SEED_WAIT_H
#define WEFT_MESH_MEMBERSHIP_SEED_WAIT_H

#include "proto/client.h"
#include "proto/span.h"

struct membership;
struct seed;

enum { SEED_WAIT_REFUSERS_MAX = 8 }; /* more than the usual number of seeds */

struct seed_wait {
    char refusing[ADDRESS_BYTES_MAX + 1]; /* the last seed that has refused this node */
    uint64_t refused_until_ns;
    struct refusing_seed {
        char address[ADDRESS_BYTES_MAX + 1]; /* empty: unused */
        uint64_t first_ns;
        bool has_repeated;
    } refusers[SEED_WAIT_REFUSERS_MAX];
    bool is_established, is_ready;
    bool has_joined_ready; /* a seed has led to a cluster with a ready member */
    bool has_found_all;    /* all seeds and remembered peers have been members at one time */
};

/* Returns whether a live member, or this node, is known to have answered at the seed's address. */
bool seed_wait_has_found(const struct membership *membership, const struct seed *seed,
                         struct span address);

/* Returns whether a live member advertises this gossip address. O(members). */
bool seed_wait_has_member_at(const struct membership *membership, struct span address);

/* Returns whether all remembered peers are live members. */
bool seed_wait_has_known_peers(const struct membership *membership);

/* Updates has_found_all. Call it after a lookup, and when a member has joined. */
void seed_wait_update(struct membership *membership);

/* Records that the seed at this address has refused the node or its key. */
void seed_wait_refused(struct membership *membership, const char address[ADDRESS_BYTES_MAX + 1]);

/* Records that a member has reported that it is ready. */
void seed_wait_met_ready_member(struct membership *membership);

/* Returns the address of a seed whose refusal keeps this node unready, or NULL. */
const char *seed_wait_refusing(const struct membership *membership);

/* Returns whether nodes that meet this one must go on waiting for their seeds. That includes a
 * refused node, or a second one with the same mistake would be ready before its own refusals. */
bool seed_wait_is_starting(const struct membership *membership);

static inline void seed_wait_establish(struct seed_wait *wait)
{
    wait->is_established = true;
}

static inline bool seed_wait_is_over(const struct seed_wait *wait)
{
    return wait->is_established || wait->has_found_all;
}

enum { SEED_WAIT_SEARCH_MS = 60000 }; /* for a first attempt at each address of a long list */

struct handshake;

/* Returns whether a seed has accepted this joiner's connection, and may only be slow to answer. A
 * hundred joiners that dialed it again would slow it further. */
bool seed_wait_is_for_slow_seed(const struct membership *membership,
                                const struct handshake *handshake);

/* Returns whether a running node has responded, but not admitted this one yet. It waits for the
 * verdict on a silent member with the same name, or for earlier joiners. Two starting nodes that
 * have members of their own can also wait for each other, so that is limited. */
bool seed_wait_is_deferred(const struct membership *membership);

/* Records how late a CHALLENGE was, and the other member that it may name in `referral`. */
void seed_wait_challenged(struct membership *membership, struct handshake *handshake,
                          struct span referral);

/* Returns whether this joiner has lost the node that made it wait, and should dial that member. */
bool seed_wait_needs_referral(const struct membership *membership);

#endif
