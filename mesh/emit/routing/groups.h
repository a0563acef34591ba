/* groups.h - chooses the member of a group that receives a message: round-robin among the best. */
#ifndef WEFT_MESH_EMIT_ROUTING_GROUPS_H
#define WEFT_MESH_EMIT_ROUTING_GROUPS_H

#include "mesh/emit/state.h"

/* How well a member can take a message now, worst first. */
enum member_rank {
    MEMBER_UNUSABLE,
    MEMBER_REFUSING,  /* it has just refused one */
    MEMBER_ORPHANED,  /* durable, and its node is lost */
    MEMBER_OFFLINE,   /* it is disconnected, its node's link is down, or its route is parked */
    MEMBER_CONNECTED, /* but busy (group_load.h), or on a node that is suspected */
    MEMBER_AVAILABLE,
};

struct member_query {
    struct session_id sender; /* members with skip_own omit it */
    bool omits_sender;        /* all members do */
    enum member_rank rank_min;
};

/* Returns the next member of the highest rank, or NULL below the minimum. Amortized O(1),
 * however many members are offline. */
struct interest *groups_choose(struct emitter *emitter, struct interest_group *group,
                               const struct member_query *query);

/* Returns whether groups_choose would find a member in the group with that id. */
bool groups_has_member(struct emitter *emitter, uint64_t id, const struct member_query *query);

/* Prefers other members for a moment, because this one has refused a message. */
void groups_avoid(struct emitter *emitter, uint64_t id, struct session_id session);

/* Returns whether a durable session's interest counts although its node is lost. */
bool groups_is_orphaned(const struct emitter *emitter, const struct interest *interest);

#endif
