/* join_accept.h - the incoming side of the join handshake, and the binding of node names to keys.
 *
 * A joiner needs the same mesh name, a common wire version, a name that no live member has, and a
 * reachable address. No state is kept for it until it has echoed a nonce, which proves that it
 * receives our replies. Both sides log refusals, once per minute and source.
 * Memory: a bounded list of joiners that are being dialed. */
#ifndef WEFT_MESH_MEMBERSHIP_JOIN_ACCEPT_H
#define WEFT_MESH_MEMBERSHIP_JOIN_ACCEPT_H

#include "mesh/base/random.h"
#include "mesh/base/timer_wheel.h"
#include "mesh/queue/outbox.h"
#include "proto/envelope.h"
#include "proto/gossip.h"

/* Each key belongs to one node, which the operator's files name, so no node can impersonate
 * another. */

struct membership;

enum key_name_verdict {
    KEY_NAME_MATCHES,  /* the sender has the key's name; or no keys are in use */
    KEY_NAME_UNKNOWN,  /* the sender's name is not known yet */
    KEY_NAME_MISMATCH, /* it has another name */
};

/* Verifies a sender's name against `owner`, the name of the frame's key (empty without keys). Uses
 * the name in the member table, or else the one in its JOIN or CHALLENGE. O(1). */
enum key_name_verdict join_accept_verify_key_name(const struct membership *membership,
                                                  uint64_t sender, const struct message *message,
                                                  struct span owner);

/* Logs a name mismatch in a frame from `address`, at most once per minute and key. */
void join_accept_log_key_mismatch(struct membership *membership, struct span owner,
                                  struct span address);

/* Refuses and logs a JOIN with a name mismatch. Either the key file or the name is wrong. */
void join_accept_refuse_key_mismatch(struct membership *membership, const struct envelope *envelope,
                                     uint32_t connection, struct span owner, struct span address,
                                     const struct message *join);

/* The sender of a JOIN, and where to reply. */
struct join_origin {
    const struct envelope *envelope;
    uint32_t connection;
    uint64_t correlation;
    struct span name, address;
};

enum { JOIN_IN_MAX = 4096 };

struct joiner {
    uint64_t instance, incarnation;
    uint64_t correlation;
    uint64_t ends_ns; /* of the current step of dialing it */
    uint32_t steps;   /* that have ended */
    uint32_t slot;    /* its descriptor; holds a reference */
    uint32_t link, connection;
    uint32_t members;
    bool awaits_forward; /* its forward port is being tested */
};

struct join_in {
    struct joiner *list;
    uint32_t count, capacity;
    struct permutation secret; /* for the nonces */
    uint64_t admitted_ns;      /* when a new node last had its turn */
    uint32_t stalled;          /* unsynchronized members that no longer hold joiners back */
    struct deadline deadline;
};

void join_accept_init(struct membership *membership);
void join_accept_clear(struct membership *membership);
void join_accept_link_up(struct membership *membership, uint32_t number);
void join_accept_due(struct deadline *due);

/* Handles a JOIN from any node. */
enum error join_accept_receive(struct membership *membership, const struct envelope *envelope,
                               uint32_t connection, struct span address,
                               const struct message *message);

/* Asks the sender of a frame to rejoin, because it addressed another instance (`called`, else 0) or
 * is not a member. */
void join_accept_challenge(struct membership *membership, const struct envelope *envelope,
                           uint32_t connection, uint64_t called);

#endif
