/* internal.h - struct membership and the helpers shared within this directory. Each part of the
 * struct is modified only by its own file.
 *
 *   membership.c, join_accept.c              inputs
 *   member_state.c, probe.c, suspicion.c,    the SWIM state machine; mutually recursive
 *   roll_call.c, discovery.c
 *   anti_entropy.c, gossip.c                 outgoing messages
 *   the others                               tables
 *
 * Memory: one block of MEMORY_MEMBERS. */
#ifndef WEFT_MESH_MEMBERSHIP_INTERNAL_H
#define WEFT_MESH_MEMBERSHIP_INTERNAL_H

#include "mesh/membership/anti_entropy.h"
#include "mesh/membership/discovery.h"
#include "mesh/membership/gossip.h"
#include "mesh/membership/join_accept.h"
#include "mesh/membership/link_health.h"
#include "mesh/membership/local_health.h"
#include "mesh/membership/local_member.h"
#include "mesh/membership/member_events.h"
#include "mesh/membership/member_history.h"
#include "mesh/membership/member_links.h"
#include "mesh/membership/member_state.h"
#include "mesh/membership/members.h"
#include "mesh/membership/membership.h"
#include "mesh/membership/old_nodes.h"
#include "mesh/membership/open_nodes.h"
#include "mesh/membership/probe.h"
#include "mesh/membership/refusal.h"
#include "mesh/membership/roll_call.h"
#include "mesh/membership/seed_report.h"
#include "mesh/membership/seed_wait.h"
#include "mesh/membership/suspicion.h"
#include "mesh/node/admission.h"
#include "mesh/node/log_limiter.h"

/* Graceful leave. `left` is sent to every member at once, and this node may stop after three acks
 * or one second. */
struct leave {
    struct deadline deadline;
    bool has_begun, is_over;
    uint32_t acks_missing;
    uint64_t number; /* correlation of the `left` message */
};

struct membership {
    struct context *context;
    const struct admission *admission; /* NULL: connections are not tracked */
    struct random random;
    struct descriptors *descriptors;
    bool shares_descriptors;
    bool has_started;
    bool has_link_trouble; /* link_health.h */
    bool has_trials;       /* member_links.h: a link may belong to one */
    uint64_t refused_ns;   /* when a node last refused this one as unreachable; 0: never */
    struct members members;
    struct roster listed;
    /* Mutable aliases of those two, because const callers fill in struct member lazily. */
    struct members *views;
    struct roster *roster;
    struct member_events events;
    struct local_member self;
    struct local_health health;
    struct dissemination dissemination;
    struct gossip gossip;
    struct probe_schedule schedule;
    struct probes probes;
    struct indirect_probes indirect_probes;
    struct roll_call roll_call;
    struct crashes crashes;
    struct suspects suspects;
    struct pause pause;
    struct heal heal;
    struct name_conflict name_conflict;
    struct member_history history;
    struct join_out join_out;
    struct join_in join_in;
    struct seeds seeds;
    struct seed_wait seed_wait;
    struct seed_report seed_report;
    struct join join;
    struct refusal refusal;
    struct old_nodes old_nodes;
    struct log_limiter log_limiter;
    struct anti_entropy anti_entropy;
    struct leave leave;
    void (*on_sweep)(struct membership *); /* shares the redial timer, which saves a wakeup */
};

static inline const struct gossip_config *membership_config(const struct membership *membership)
{
    return &membership->context->config->gossip;
}

/* Sets a timer of this directory. */
static inline void membership_set_deadline(struct membership *membership, struct deadline *deadline,
                                           deadline_fn *expire, uint64_t at_ns)
{
    deadline->expire = expire;
    deadline->owner = membership;
    timer_wheel_set(membership->context->deadlines, deadline, at_ns);
}

/* Sets a timer for periodic work about every_ns from now, with slack to reduce wakeups. */
static inline void membership_set_periodic(struct membership *membership, struct deadline *deadline,
                                           deadline_fn *expire, uint64_t every_ns)
{
    deadline->expire = expire;
    deadline->owner = membership;
    timer_wheel_set_flexible(membership->context->deadlines, deadline,
                             membership->context->now_ns + every_ns);
}

/* Returns the log_limiter source for a refusal of, or by, this node. */
static inline uint64_t membership_refusal_source(struct span node, unsigned code)
{
    return envelope_mesh_name_hash(node) ^ ((uint64_t)code + 1) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Returns whether a graceful leave has begun. */
static inline bool membership_is_leaving(const struct membership *membership)
{
    return membership->leave.has_begun;
}

/* Returns the running suspicion of a member, or NULL. */
static inline const struct suspicion *membership_suspicion(const struct membership *membership,
                                                           uint32_t slot)
{
    uint32_t index = hashmap_get(&membership->suspects.by_slot, hashmap_key_of_number(slot));
    return index == HASHMAP_NONE ? NULL : &membership->suspects.list[index].suspicion;
}

/* Returns whether a member has more peers than observers. Work that every node does in a small
 * cluster is then left to a few. */
static inline bool membership_is_large(const struct membership *membership)
{
    return members_live(&membership->members) > OBSERVERS_MAX + 1;
}

#endif
