/* groups.c - the members rotate, so each publisher's node spreads its messages evenly. */
#include "mesh/emit/routing/groups.h"

#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/emit/recovery/session_names.h"

#define AVOIDED_NS (100 * MS_NS) /* many round trips, in which an inbox may have drained */

enum { BUSY_SKIPPED_MAX = 32 }; /* bounds the work per message when all members are busy */

bool groups_is_orphaned(const struct emitter *emitter, const struct interest *interest)
{
    return interest->is_durable && interest->shard->visibility == SHARD_LOST &&
           lost_hosts_is_awaited(emitter, interest);
}

/* Returns whether messages for the session cannot be sent at present, although it may be listed as
 * connected. A parked route passes its groups' messages on to offline members. If those passed them
 * back, the two would repeat that without end, and leave a copy in the inbox each time. */
static bool is_parked(const struct emitter *emitter, struct session_id session)
{
    const struct route *route = emit_route_of(emitter, session);
    return route != NULL && route->parked_ns != 0;
}

static enum member_rank rank_member(const struct emitter *emitter,
                                    const struct group_member *ranked,
                                    const struct member_query *query)
{
    const struct interest *member = &ranked->interest;
    if ((member->skip_own || query->omits_sender) &&
        session_id_equal(member->session, query->sender))
        return MEMBER_UNUSABLE;
    if (member->shard->visibility != SHARD_LIVE)
        return groups_is_orphaned(emitter, member) ? MEMBER_ORPHANED : MEMBER_UNUSABLE;
    const struct emit_peer *peer = emit_peer_of(emitter, member->shard->writer);
    uint8_t state = directory_shard_session(member->shard, member->session).state;
    if (state == 0 &&
        session_names_find_stub(emitter->env.directory, STUB_UNHOSTED, member->session).instance !=
            0)
        return MEMBER_ORPHANED;
    if (peer == NULL || state == 0)
        return MEMBER_UNUSABLE;
    if (ranked->avoided_until_ns > emit_now_ns(emitter))
        return MEMBER_REFUSING;
    bool is_reachable = peer == emitter->tables.peers || emit_link_of(emitter, peer) != NULL;
    if (state != SESSION_ACTIVE || !is_reachable || is_parked(emitter, member->session))
        return MEMBER_OFFLINE;
    /* If its node has failed, a level 1 message would wait for the verdict, and one of level 2
     * might have arrived, so that no other member could get it. */
    bool is_suspected = emitter->env.peers->slots[peer - emitter->tables.peers].is_suspected;
    return member->is_busy || is_suspected ? MEMBER_CONNECTED : MEMBER_AVAILABLE;
}

static void move_to_back(struct group_member *member)
{
    struct list *list = member->offline != NULL ? &member->group->offline : &member->group->members;
    list_remove(list, &member->interest.link);
    list_append(list, &member->interest.link);
}

static bool is_disconnected(const struct interest *member)
{
    return member->shard->visibility != SHARD_STAGED &&
           directory_shard_session(member->shard, member->session).state == SESSION_DISCONNECTED;
}

struct choice {
    struct group_member *member;
    enum member_rank rank;
};

/* Rotates a list until its first member has the highest rank that the list can offer, or once
 * around. Sets aside the members that turn out to be offline. */
static void search_list(struct emitter *emitter, const struct list *list, enum member_rank highest,
                        const struct member_query *query, struct choice *best)
{
    unsigned busy = 0;
    for (unsigned left = list->count; left > 0 && busy < BUSY_SKIPPED_MAX; left--) {
        struct group_member *member = group_member_of(list->first);
        enum member_rank rank = rank_member(emitter, member, query);
        if (rank >= highest || (rank > best->rank && rank >= query->rank_min))
            *best = (struct choice){member, rank};
        if (rank >= highest)
            return;
        busy += rank == MEMBER_CONNECTED;
        move_to_back(member);
        if (member->offline == NULL && is_disconnected(&member->interest))
            interest_index_set_offline(&emitter->index, member);
    }
}

static struct group_member *find_member(struct emitter *emitter, const struct interest_group *group,
                                        const struct member_query *query)
{
    struct choice best = {.rank = MEMBER_UNUSABLE};
    search_list(emitter, &group->members, MEMBER_AVAILABLE, query, &best);
    if (best.rank < MEMBER_CONNECTED && query->rank_min < MEMBER_CONNECTED)
        search_list(emitter, &group->offline, MEMBER_OFFLINE, query, &best);
    return best.member;
}

struct interest *groups_choose(struct emitter *emitter, struct interest_group *group,
                               const struct member_query *query)
{
    struct group_member *member = find_member(emitter, group, query);
    if (member == NULL)
        return NULL;
    move_to_back(member);
    return &member->interest;
}

bool groups_has_member(struct emitter *emitter, uint64_t id, const struct member_query *query)
{
    const struct interest_group *group = interest_index_group(&emitter->index, id);
    return group != NULL && find_member(emitter, group, query) != NULL;
}

void groups_avoid(struct emitter *emitter, uint64_t id, struct session_id session)
{
    const struct interest_group *group = interest_index_group(&emitter->index, id);
    if (group == NULL)
        return;
    /* It was chosen a round trip ago, so it is near the back of one of the lists. */
    uint64_t host = directory_locate(emitter->env.directory, session).instance;
    struct list_node *at[2] = {group->members.last, group->offline.last};
    for (int i = 0; at[0] != NULL || at[1] != NULL; i = 1 - i) {
        struct group_member *member = group_member_of(at[i]);
        if (member == NULL)
            continue;
        at[i] = at[i]->previous;
        if (!session_id_equal(member->interest.session, session))
            continue;
        member->avoided_until_ns = emit_now_ns(emitter) + AVOIDED_NS;
        if (member->interest.shard->writer == host)
            return;
    }
}
