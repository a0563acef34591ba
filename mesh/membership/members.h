/* members.h - the member table: the newest known instance of each name, with its incarnation and
 * state. It only stores; member_state.h decides.
 *
 *   entry (16 bytes, one per known member)       peer (allocated on first use)
 *   +-------------+------+-------+--------+      +------+-----+----------+-----
 *   | incarnation | peer | state | deaths |      | view | rtt | log head | ...
 *   +-------------+------+-------+--------+      +------+-----+----------+-----
 *
 * Entries are indexed by slot (descriptors.h). Dead and left members remain as tombstones, so that
 * late updates cannot revive them. The oldest tombstone is evicted first.
 * Memory: MEMORY_MEMBERS. */
#ifndef WEFT_MESH_MEMBERSHIP_MEMBERS_H
#define WEFT_MESH_MEMBERSHIP_MEMBERS_H

#include "mesh/membership/descriptors.h"
#include "mesh/membership/membership.h"
#include "mesh/node/context.h"

enum { MEMBER_UNKNOWN = 0 }; /* besides enum member_state */

struct member_entry {
    uint64_t incarnation;
    uint32_t peer;   /* a peer's number + 1; 0: none */
    uint8_t state;   /* enum member_state, or MEMBER_UNKNOWN */
    uint16_t deaths; /* in this slot; identifies stale tombstones */
};

/* What this node knows about a member from direct communication. */
struct peer {
    struct member view;
    uint32_t slot;                     /* of a free one: the next free peer */
    uint32_t position;                 /* in the order of names */
    uint32_t rtt_us, rtt_deviation_us; /* smoothed, RFC 6298; 0: never answered */
    uint32_t usual_rtt_us;             /* follows the shortest round trips; 0: not measured */
    uint32_t sessions, lag_us;
    uint64_t log_head;
    uint64_t alive_ns;  /* when the last answered probe began; 0: never */
    uint64_t probed_ns; /* when the last probe began; 0: never */
    uint64_t pinged_ns; /* when its last ping arrived; 0: never */
    uint64_t used_ns;   /* for member_links.h: when its link was last needed */
    struct {
        uint64_t instance, incarnation;
    } dead_successor; /* a later instance of its name that this node knows only as dead or left */
    uint8_t health, safety;
    bool forward_up;        /* its forward link to this node, as it reports */
    bool is_misrouted;      /* that link ends at another node: no frame arrives */
    bool reports_misrouted; /* it reports the same of this node's forward link */
    bool is_link_lost;      /* this node's gossip link to it was up, and is down */
    bool is_absent;         /* nothing has come from it since the last roll call began */
                            /* Link health (link_health.h): */
    bool reports_stalled;   /* its forward link to this node has stalled */
    bool is_relayed;        /* known alive only by indirect probes or its refutation */
    bool is_link_failed;    /* and this was logged */
    uint8_t faults;         /* consecutive sweeps that found a fault */
    uint64_t faulty_since_ns;
    uint64_t
        asked_ns; /* since when pings for a confirmation or a test are unanswered; 0: none is */
    uint64_t answered_ns;          /* when the last answered ping was sent */
    uint64_t tested_ns, echoed_ns; /* when the last test, and the last one with an echo, began */
};

struct tombstone {
    uint64_t at_ns;
    uint32_t slot;
    uint16_t deaths;
};

struct members {
    struct context *context;
    struct descriptors *descriptors;
    struct member_entry *entries;
    uint32_t capacity;
    uint32_t self;
    uint32_t in_state[MEMBER_LEFT + 1]; /* how many entries have which state */
    uint64_t hash;
    uint64_t buckets[VIEW_BUCKETS];
    struct peer **peers; /* chunks */
    uint32_t peers_chunks, peers_free;
    struct tombstone *tombstones; /* a ring, oldest first */
    uint32_t tombstones_first, tombstones_count, tombstones_capacity;
    uint64_t changes; /* grows with each change, from 1 */
};

void members_init(struct members *members, struct context *context,
                  struct descriptors *descriptors);
void members_clear(struct members *members);

/* Adds a member that is not in the table; members_set must follow. Returns its slot, or MEMBER_NONE
 * if the table is full or the record is incomplete. */
uint32_t members_add(struct members *members, const struct member_record *record);

/* Sets a member's state and incarnation, and updates counts, hashes and tombstones. */
void members_set(struct members *members, uint32_t slot, enum member_state state,
                 uint64_t incarnation);

void members_remove(struct members *members, uint32_t slot);

/* Removes tombstones that are too old. */
void members_expire(struct members *members);

/* Finds an instance, or the one instance with a name. MEMBER_NONE: not in the table. */
uint32_t members_find(const struct members *members, uint64_t instance);
uint32_t members_named(const struct members *members, struct span name);

/* Returns the entry of a slot, or zeros if it is not in use. */
struct member_entry members_entry(const struct members *members, uint32_t slot);
bool members_is_live(const struct members *members, uint32_t slot); /* alive or suspect */
uint32_t members_live(const struct members *members);       /* how many, this node included */
uint32_t members_tombstones(const struct members *members); /* how many are dead or have left */
const struct descriptor *members_descriptor(const struct members *members, uint32_t slot);

/* Iterates over the slots in use. Starts and ends with MEMBER_NONE. */
uint32_t members_next(const struct members *members, uint32_t after);

/* Returns a random live member other than this node; MEMBER_NONE: there is none. */
uint32_t members_random(const struct members *members, struct random *random);

/* Returns a random one of the `newest` newest dead or left members; MEMBER_NONE: none. */
uint32_t members_dead(const struct members *members, struct random *random, uint32_t newest);

/* Return a member's peer record, or NULL. members_peer allocates it if needed and possible. */
struct peer *members_peer(struct members *members, uint32_t slot);
struct peer *members_peer_if_any(const struct members *members, uint32_t slot);

/* Returns the up-to-date struct member for other modules. Returns NULL if out of memory. */
const struct member *members_view(struct members *members, uint32_t slot);

/* Fills in a record for the wire, except for witnesses. */
void members_describe(const struct members *members, uint32_t slot, bool is_full,
                      struct member_record *record);

void members_check(const struct members *members);

/* The members sorted by name; re-sorted when a listing starts after a change.
 * Memory: MEMORY_MEMBERS, 16 bytes per member from the first listing on. */
struct roster_row {
    const char *name;
    uint32_t slot;
};

struct roster {
    struct roster_row *rows;
    uint32_t count, capacity;
    uint64_t changes; /* the table's count of changes when this was sorted */
};

void members_roster_clear(struct roster *roster, struct memory *memory);

/* Iterates over all known members: this node first, then by name. Starts and ends with NULL.
 * Changes to the table appear at the next start. */
const struct member *members_roster_next(struct roster *roster, struct members *members,
                                         const struct member *after);

#endif
