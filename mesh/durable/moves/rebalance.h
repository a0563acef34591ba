/* rebalance.h - evens out connected clients and offline sessions, in rounds without a coordinator.
 *
 * A node that starts a round publishes its number (member_status.h), and the others join it. From
 * the published counts, each computes the same means and moves only its own excess. The first node
 * to see the cluster balanced or stalled publishes that, which ends the round everywhere.
 * With rebalance.by_zone, a node considers only the members of its zone, so each zone has its own
 * rounds. By default, mesh/loop/default_round.h replaces the automatic ones. */
#ifndef WEFT_MESH_DURABLE_MOVES_REBALANCE_H
#define WEFT_MESH_DURABLE_MOVES_REBALANCE_H

#include "mesh/durable/moves/member_status.h"

enum { REBALANCE_STABLE_MS = 30000 }; /* from a change of the members to an automatic round */

/* How clients are moved, which needs the layers above this one. */
struct rebalance_hooks {
    void *owner;
    void (*begin)(void *owner);
    uint32_t (*evict)(void *owner, uint32_t wanted); /* returns how many it has asked to move */
    const uint32_t *moving; /* by enum load_kind: the evicted sessions that are still here */
};

struct rebalance {
    struct rebalance_hooks hooks;
    uint64_t auto_ns;    /* when membership will have been stable for long enough; 0: no change */
    uint64_t changed_ns; /* when the members last changed; 0: rounds were stopped since */
    uint64_t began_ns, step_ns;
    uint64_t active_ns;         /* when the round last moved something, or was paused */
    uint64_t plan_ns;           /* when the counts of offline sessions are reliable again */
    uint64_t moved[LOAD_KINDS]; /* by all members, as last seen */
    uint64_t mean;              /* of the clients */
    uint64_t gain;              /* of the receivers, when `credit` was granted */
    uint64_t credit;            /* evictions that are left to this node until they gain more */
    uint64_t tokens;            /* millionths of an eviction, accrued at the rate */
    bool has_credit;            /* the first was granted */
};

void rebalance_set_hooks(struct durable *durable, struct rebalance_hooks hooks);

/* Restarts the wait for an automatic round. */
void rebalance_members_changed(struct durable *durable);

/* Executes an action of REBALANCE, and returns this node's status with its present counts.
 *   rate  clients per second in the cluster; 0: rebalance.rate */
struct member_status rebalance_command(struct durable *durable, uint8_t action, uint32_t rate);

/* Starts, joins, advances or ends a round. O(members). */
void rebalance_update(struct durable *durable);

bool rebalance_is_running(const struct durable *durable);

/* Returns whether this node has enough members, none in its zone is leaving, and no round of this
 * kind is running or due. */
bool rebalance_is_settled(const struct durable *durable);

/* Returns a number that is equal among the nodes that are balanced together. */
uint32_t rebalance_zone_number(const struct durable *durable);

/* Returns whether nothing is known that would keep another member from accepting a client. */
bool rebalance_can_receive(const struct durable *durable, uint64_t instance);

/* Returns whether a member has fewer clients than the mean, and room for more. */
bool rebalance_is_receiver(const struct durable *durable, uint64_t instance);

/* Returns false for a named session that has connected during the round, or is changing hosts. */
bool rebalance_may_evict(const struct durable *durable, const struct session *session);

#endif
