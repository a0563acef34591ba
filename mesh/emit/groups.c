/* groups.c - the members rotate, so each publisher's node spreads its messages evenly. */
#include "mesh/emit/groups.h"

#define ORPHANED_NS (30000 * MS_NS) /* as long as replicas try to adopt a session */
#define AVOIDED_NS (100 * MS_NS)    /* many round trips, in which an inbox may have drained */

bool groups_is_orphaned(const struct emitter *emitter, const struct interest *interest)
{
    const struct directory_shard *shard = interest->shard;
    return interest->is_durable && shard->visibility == SHARD_LOST && shard->lost_ns != 0 &&
           emit_now_ns(emitter) - shard->lost_ns < ORPHANED_NS;
}

static enum member_rank rank_member(const struct emitter *emitter, const struct interest *member,
                                    const struct member_query *query)
{
    if ((member->skip_own || query->omits_sender) &&
        session_id_equal(member->session, query->sender))
        return MEMBER_UNUSABLE;
    if (member->shard->visibility != SHARD_LIVE)
        return groups_is_orphaned(emitter, member) ? MEMBER_ORPHANED : MEMBER_UNUSABLE;
    const struct emit_peer *peer = emit_peer_of(emitter, member->shard->writer);
    uint8_t state = directory_shard_session(member->shard, member->session).state;
    if (peer == NULL || state == 0)
        return MEMBER_UNUSABLE;
    if (member->avoided_until_ns > emit_now_ns(emitter))
        return MEMBER_REFUSING;
    bool is_reachable = peer == emitter->peers || emit_link_of(emitter, peer) != NULL;
    return state == SESSION_ACTIVE && is_reachable ? MEMBER_CONNECTED : MEMBER_OFFLINE;
}

static void move_to_back(struct interest_group *group, struct interest *member)
{
    list_remove(&group->members, &member->link);
    list_append(&group->members, &member->link);
}

struct interest *groups_choose(struct emitter *emitter, struct interest_group *group,
                               const struct member_query *query)
{
    struct interest *best = NULL;
    enum member_rank best_rank = MEMBER_UNUSABLE;
    for (unsigned left = group->members.count; left > 0 && best_rank < MEMBER_CONNECTED; left--) {
        struct interest *member = interest_of(group->members.first);
        enum member_rank rank = rank_member(emitter, member, query);
        move_to_back(group, member);
        if (rank > best_rank && rank >= query->rank_min) {
            best = member;
            best_rank = rank;
        }
    }
    if (best != NULL)
        move_to_back(group, best);
    return best;
}

bool groups_has_member(struct emitter *emitter, uint64_t id, const struct member_query *query)
{
    const struct interest_group *group = interest_index_group(&emitter->index, id);
    const struct interest *member = group == NULL ? NULL : interest_of(group->members.first);
    while (member != NULL && rank_member(emitter, member, query) < query->rank_min)
        member = interest_of(member->link.next);
    return member != NULL;
}

void groups_avoid(struct emitter *emitter, uint64_t id, struct session_id session)
{
    const struct interest_group *group = interest_index_group(&emitter->index, id);
    struct interest *member = group == NULL ? NULL : interest_of(group->members.first);
    for (; member != NULL; member = interest_of(member->link.next)) {
        if (session_id_equal(member->session, session))
            member->avoided_until_ns = emit_now_ns(emitter) + AVOIDED_NS;
    }
}
