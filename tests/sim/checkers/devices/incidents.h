/* incidents.h - records what has happened to the cluster, which decides what is promised.
 *
 * Time is divided into periods, each of which ends with a healthy cluster. A record holds the last
 * time at which its condition applied, and UINT64_MAX from its onset until the period ends. So
 * `record >= t` asks whether it has applied since t. It sees the fault schedule, the nodes' notices
 * and the metrics `copies_due` and `sessions_unreplicated`.
 * Memory: the caller's. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_INCIDENTS_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_INCIDENTS_H

#include "tests/sim/simulator/faults.h"

enum { INCIDENTS_NODES_MAX = 16 };

#define NODE_BIT(node) (UINT32_C(1) << (node))

struct incidents {
    const struct faults *faults;
    uint64_t period_ns;                        /* its start */
    uint64_t onset_ns;                         /* of the period's first impairment */
    uint64_t disturbed_ns;                     /* any of the following */
    uint64_t impaired_ns[INCIDENTS_NODES_MAX]; /* it was frozen or slow, or its links were */
    uint64_t lost_ns[INCIDENTS_NODES_MAX];     /* its process ended, or began to stop; exact */
    uint64_t loss_ns;                          /* the latest of those */
    uint64_t apart_ns[INCIDENTS_NODES_MAX][INCIDENTS_NODES_MAX]; /* both ran, one was held dead */
    uint64_t partition_ns;                                       /* any of those */
    uint64_t divided_ns;                      /* one in which clients may have reached both sides */
    uint64_t tangled_ns;                      /* one in a storm, which need not have two sides */
    uint64_t revived_ns[INCIDENTS_NODES_MAX]; /* it last saw a dead member return; exact */
    uint64_t joining_ns;                      /* when a node was last not ready yet; exact */
    uint64_t split_seen_ns;                   /* when views last showed a partition; exact */
    uint64_t sides_ns, sides_end_ns;          /* between these, both sides of a split knew of it */
    uint64_t beyond_ns;        /* more than one failure before replicas were rebuilt */
    uint64_t damaged_ns;       /* the same, and one of them may have destroyed all copies */
    uint64_t majority_lost_ns; /* writes.min_members nodes ended without a repair in between */
    uint32_t unrepaired;       /* nodes that have ended since the last repair */
    uint32_t impaired;         /* a bit for each node, in this period */
    uint32_t unsynced;         /* nodes that joined while others were impaired */
    uint32_t unplugged;        /* the node that was cut off from its clients too, as a bit */
    uint32_t bridged;          /* the ends of a link that is cut for long, in this period */
    bool is_scripted;          /* a round injects the failures, and stays within the promise */
    bool is_exposed;           /* replicas have not been rebuilt since the last loss */
    bool has_loss;             /* in this period */
    bool has_silent_replica;   /* commits stopped waiting for a running node, in this period */
    uint64_t strikes;
    uint32_t lives[INCIDENTS_NODES_MAX]; /* of running nodes; 0: down */
};

void incidents_init(struct incidents *incidents, const struct faults *faults);

/* Brings the records up to date. Call it before reading them. */
void incidents_update(struct incidents *incidents, struct world *world);

/* Records that a round impairs these nodes. */
void incidents_impair(struct incidents *incidents, const struct world *world, uint32_t nodes);

/* Records a cut between two nodes that lasts until their messages for each other become hints.
 * That is a partition, although a third node may keep each from declaring the other dead. */
void incidents_note_bridged(struct incidents *incidents, uint32_t node, uint32_t other);

/* Records a login that reaches a node. */
void incidents_note_login(struct incidents *incidents, uint32_t node);

/* Records that a node has given up its replicas on the member with this name. */
void incidents_note_silence(struct incidents *incidents, const struct world *world,
                            struct span name);

void incidents_end_period(struct incidents *incidents, struct world *world);

/* Returns whether nodes agree, at least two are ready, and none has replicas to rebuild. */
bool incidents_are_repaired(struct world *world);

/* Returns the nodes whose record has applied since then. */
uint32_t incidents_nodes_since(const uint64_t records[INCIDENTS_NODES_MAX], uint64_t since_ns);

/* Returns whether faults have overlapped in this period. This is no waiver. */
bool incidents_overlap(const struct incidents *incidents);

/* Return whether any of these nodes was impaired, was lost, or was apart from `other`, since
 * then. */
bool incidents_any_impaired(const struct incidents *incidents, uint32_t nodes, uint64_t since_ns);
bool incidents_any_lost(const struct incidents *incidents, uint32_t nodes, uint64_t since_ns);
bool incidents_any_apart(const struct incidents *incidents, uint32_t nodes, uint32_t other,
                         uint64_t since_ns);

/* Returns the nodes that a barrier at this node may skip now. */
uint32_t incidents_skipped_by(const struct incidents *incidents, uint32_t node);

/* Returns those that may not know a subscription of level 1 or 2 that it has confirmed now. */
uint32_t incidents_unaware_of(const struct incidents *incidents, uint32_t node);

#endif
