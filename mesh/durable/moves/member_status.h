/* member_status.h - the directory entry in which each node publishes its state and load.
 *
 * Every change travels to all members. A node therefore publishes nothing until the cluster has
 * named sessions, rebalances or drains, and its counts only during a rebalancing round. A member
 * without an entry counts as staying. */
#ifndef WEFT_MESH_DURABLE_MOVES_MEMBER_STATUS_H
#define WEFT_MESH_DURABLE_MOVES_MEMBER_STATUS_H

#include "mesh/base/timer_wheel.h"
#include "mesh/durable/durable.h"

enum {
    STATUS_STARTING,
    STATUS_SERVING,
    STATUS_LEAVING,  /* it hands over what it has, and the others move their replicas away */
    STATUS_STOPPING, /* it accepts no clients, but keeps its sessions and replicas until it stops */
};

enum load_kind { LOAD_CLIENTS, LOAD_OFFLINE, LOAD_KINDS };

/* The entry's value consists of these fields in this order, each a little-endian u32. Later
 * releases may append more. */
struct member_status {
    uint32_t state;
    uint32_t capacity_permille; /* the higher of its use of sessions.max and of memory.inboxes */
    uint32_t sessions_max;
    uint32_t is_full;      /* it has reached sessions.max */
    uint32_t has_overflow; /* it keeps orphans for which it has no slot */
    uint32_t is_adopting;  /* it has more orphans to adopt than one slice takes */
    /* Of the last rebalancing round: */
    uint32_t round, round_state, rate;
    uint32_t is_busy; /* it has many waiting logins, or a backup is running */
    uint32_t clients_at_start;
    uint32_t counts[LOAD_KINDS];
    uint32_t moved[LOAD_KINDS]; /* evicted clients, and pushed sessions */
};

/* This node's status. rebalance.c fills in what concerns rounds. */
struct own_status {
    struct member_status own, published;
    uint64_t next_ns;      /* when `own` is published again; 0: it never was */
    struct deadline timer; /* also advances pushes, rounds and confirmations */
    bool has_seen_names;   /* of sessions on other nodes */
};

struct durable_peer;

/* Returns whether the node is about to stop, whether or not it hands its sessions over. */
static inline bool member_status_is_stopping(const struct member_status *status)
{
    return status->state == STATUS_LEAVING || status->state == STATUS_STOPPING;
}

/* Sets up the timer, which calls `review` with the struct durable as its owner. */
void member_status_init(struct durable *durable, void (*review)(struct deadline *due));
void member_status_clear(struct durable *durable);

/* Makes that timer expire after so long, or earlier. */
void member_status_review_in(struct durable *durable, uint64_t ms);

/* Changes this node's state, which the next member_status_publish announces. */
void member_status_enter_state(struct durable *durable, uint32_t state);

/* Records that another node has a named session. From then on, the status is published. */
void member_status_note_names(struct durable *durable);

/* Counts an offline session that this node has pushed in the present round. */
void member_status_count_push(struct durable *durable);

/* Publishes is_adopting if it has changed. */
void member_status_report_adopting(struct durable *durable, bool is_adopting);

/* Returns this node's capacity ratio in millionths. It can exceed a million. */
uint64_t member_status_capacity_ppm(const struct durable *durable);

/* Updates this node's entry: at once if its state has changed, and otherwise once per second. */
void member_status_publish(struct durable *durable);

/* Reads a new directory entry with the kind of names, if it is a member's status. */
void member_status_read(struct durable *durable, const struct handler *handler);

/* Reads the entry of a new member, which may have arrived before it joined. */
void member_status_load(struct durable *durable, const struct durable_peer *peer);

/* Returns whether the peer is a member that can have named sessions, and is not leaving. */
bool member_status_is_staying(const struct durable_peer *peer);

/* Iterates over the other members that have is_adopting; *slot starts at 0. */
const struct durable_peer *member_status_next_adopter(const struct durable *durable,
                                                      uint32_t *slot);

#endif
