/* discovery.h - the outgoing side of joining: seed discovery, partition healing, the join handshake
 * and name conflicts.
 *
 * At startup a node dials every address of every seed and the peers of its previous run, and serves
 * alone if none answers in time. A node that has neither listens briefly, because it may be the
 * seed of a running cluster. Missing seeds and former members are redialed indefinitely, so that a
 * partition heals when one answers.
 * Memory: fixed size, in struct membership. */
#ifndef WEFT_MESH_MEMBERSHIP_DISCOVERY_H
#define WEFT_MESH_MEMBERSHIP_DISCOVERY_H

#include "mesh/base/timer_wheel.h"
#include "mesh/membership/known_peers.h"
#include "mesh/mesh_config.h"
#include "mesh/node/links.h"
#include "proto/gossip.h"
#include "proto/span.h"

/* Seeds. A seed is a host name; it may resolve to several addresses, which may change. */

struct membership;

struct seed_address {
    uint64_t address;  /* hash of host:port */
    uint64_t instance; /* the node that answered there last; may be this node */
    bool is_refusing;  /* it belongs to another mesh or has no wire version in common */
};

struct seed {
    struct seed_address addresses[MESH_ADDRESSES_PER_SEED_MAX];
    uint64_t listed[MESH_ADDRESSES_PER_SEED_MAX]; /* hashes of the `others` */
    uint32_t addresses_count;
    uint32_t next;      /* position in a lookup's result at which dialing continues */
    uint32_t others;    /* the first addresses of the last lookup, excluding this node's */
    bool is_resolved;   /* at least once */
    bool has_tried_all; /* dialing has reached the end of a lookup's result */
    bool is_complete;   /* each of its addresses is that of a live member or of this node */
};

struct seeds {
    struct seed list[MESH_SEEDS_MAX];
    uint32_t next;         /* round-robin position */
    uint64_t untried_ns;   /* when a seed last had addresses that were never dialed; 0: never */
    uint64_t refreshed_ns; /* when complete seeds were last resolved again */
    struct deadline deadline;
    bool is_due; /* the deadline is set */
};

uint32_t discovery_seeds_count(const struct membership *membership);

/* Handles a seed's addresses, one per line. Dials those without a known live member; if they are
 * many, successive lookups take turns. */
void discovery_seeds_resolved(struct membership *membership, uint32_t seed, struct span addresses);

/* Checks whether a new member was the last seed that a starting node waited for. */
void discovery_seeds_member_joined(struct membership *membership);

/* Marks all seeds as incomplete, because a member that is gone may have been at one of their
 * addresses, and dials them soon. */
void discovery_seeds_member_lost(struct membership *membership);
void discovery_seeds_due(struct deadline *due);

/* Partition healing. */

struct heal {
    uint32_t attempts;
};

/* Progress of this node's own join. */
struct join {
    struct deadline redial, listen;
    struct known_peers peers;             /* of the previous run */
    char referral[ADDRESS_BYTES_MAX + 1]; /* a member that a busy seed has named; empty: none */
    uint64_t started_ns;
    uint64_t alone_logged_ns;
    uint64_t deferred_ns; /* when it last repeated a JOIN to a node that has challenged it */
    bool has_joined;      /* or is alone: from then on the node serves */
    bool is_called;       /* another node of the cluster has sent a frame */
    bool has_merged;      /* a node has answered */
    bool is_reading;      /* a part of the initial member table is being applied */
};

void discovery_start(struct membership *membership);
void discovery_redial_due(struct deadline *due);
void discovery_listen_due(struct deadline *due);

/* Records that another node has called. A listening node then waits as long as one with seeds. */
void discovery_called(struct membership *membership);

/* Records that the whole table of this instance was received. */
void discovery_merged(struct membership *membership, uint64_t instance);

/* Records that this node admitted a joiner. If all its seeds resolve to itself, there is no other
 * mesh to wait for. */
void discovery_admitted(struct membership *membership, uint64_t instance);

/* Brackets the application of received updates. is_welcome: they are part of the requested
 * table. */
void discovery_read(struct membership *membership, bool is_welcome);

/* Returns whether the initial table is being applied. The mesh knows all of it, and a joiner that
 * disseminated it again would fill every frame for seconds. */
bool discovery_is_reading(const struct membership *membership);

bool discovery_has_joined(const struct membership *membership);

/* The outgoing handshake, used for seeds, dead members and nodes that demand a new JOIN:
 *   dial -> JOIN -> CHALLENGE -> JOIN with its nonce -> member table */

#define HANDSHAKE_NO_SEED UINT32_MAX
#define HANDSHAKE_KNOWN_PEER (UINT32_MAX - 1)
#define HANDSHAKE_SAME_CLUSTER (UINT32_MAX - 2) /* that node has called, or gossip lists it */

enum { JOIN_OUT_MAX = 128 };

enum handshake_phase {
    HANDSHAKE_DIALING,    /* not connected yet */
    HANDSHAKE_REQUESTING, /* JOIN was sent without a nonce */
    HANDSHAKE_CONFIRMING, /* JOIN was sent with the nonce; the table is expected */
};

struct handshake {
    uint32_t link;
    uint32_t seed;     /* the seed at this address, or one of the constants above */
    uint64_t instance; /* the node that answered; 0: none yet */
    uint64_t nonce;
    uint64_t step_ns, ends_ns; /* when JOIN is resent; when the handshake times out */
    enum handshake_phase phase;
    uint32_t repeats;       /* of JOIN */
    uint64_t asked_ns;      /* when the oldest unanswered JOIN was sent; 0: there is none */
    uint64_t answered_ns;   /* when the last CHALLENGE arrived */
    bool is_refusing;       /* its last JOIN tells an open newcomer why it ends */
    bool has_sent_contacts; /* a refusal may concern those, even if the address is a seed by now */
    bool has_same_name;     /* as this node. If both are starting, neither admits the other */
};

struct join_out {
    struct handshake list[JOIN_OUT_MAX];
    uint32_t count;
    struct deadline deadline;
};

/* Starts a handshake, unless the address is being dialed, is our own or leads to a live member. */
void discovery_dial_start(struct membership *membership, struct span address, uint32_t seed);

void discovery_dial_link_up(struct membership *membership, uint32_t link);

/* Handles a CHALLENGE received on an outgoing link. */
enum error discovery_dial_challenged(struct membership *membership, uint32_t link, uint64_t sender,
                                     const struct gossip_challenge *challenge);

/* Keeps a starting node unready if the link leads to a seed; see seed_wait.h. */
void discovery_dial_rejected(struct membership *membership, uint32_t link);

/* Records that the instance has sent its table. Returns whether this completed a handshake. */
bool discovery_dial_completed(struct membership *membership, uint64_t instance);

/* Returns whether a handshake is waiting for this instance's table. */
bool discovery_dial_awaits_table(const struct membership *membership, uint64_t instance);

void discovery_dial_due(struct deadline *due);

/* A name conflict after a partition. The higher (incarnation, instance) keeps the name. The lower
 * node verifies that the other is alive before it stops. */
struct name_conflict {
    uint64_t instance, incarnation; /* of the other node; 0: there is none */
    struct deadline deadline;
};

/* Handles a record of another live instance with our name. */
void discovery_name_conflict_received(struct membership *membership,
                                      const struct member_record *other);

/* Reclaims the name: the other node did not answer, so its record was stale. */
void discovery_name_conflict_due(struct deadline *due);

/* Handles REFUSED on an outgoing link. A node that has not joined yet must stop if a live member
 * has its name, or if all seeds refuse it permanently. A peer of the previous run that refuses it
 * for such a reason is forgotten instead. */
enum error discovery_refusal_received(struct membership *membership, uint32_t link,
                                      const struct message *message);

/* Stops this node, because a newer live member has its name. */
void discovery_name_lost(struct membership *membership, struct span name, struct span address);

#endif
