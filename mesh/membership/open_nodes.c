#include "mesh/membership/open_nodes.h"

#include "mesh/membership/internal.h"

bool open_nodes_is_newcomer(const struct membership *membership)
{
    const struct context *context = membership->context;
    /* Two such nodes that start together can meet before either is refused. */
    return context->config->lacks_auth &&
           (!membership->seed_wait.is_ready || (members_live(&membership->members) == 1 &&
                                                context->counters[COUNTER_departures] == 0));
}

static bool has_reported(const struct members *members, uint32_t slot, enum gossip_safety bit)
{
    const struct peer *peer = members_peer_if_any(members, slot);
    return peer != NULL && (peer->safety & bit) != 0;
}

static bool has_open_member(const struct members *members)
{
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        if (slot != members->self && members_is_live(members, slot) &&
            has_reported(members, slot, GOSSIP_SAFETY_OPEN))
            return true;
    }
    return false;
}

/* A member that required logins, and comes back without `auth`, has lost its configuration. After a
 * stop of all nodes, only the addresses of the former members are known. */
static bool is_returning(const struct membership *membership, const struct member_record *record)
{
    uint32_t slot = members_named(&membership->members, record->name);
    return slot != MEMBER_NONE ? !has_reported(&membership->members, slot, GOSSIP_SAFETY_LOGINS)
                               : known_peers_has(&membership->join.peers, record->gossip_address);
}

static void write_reason(struct strbuf *reason, struct span name)
{
    strbuf_start(reason, "the cluster requires logins, but ");
    strbuf_add_span(reason, name);
    strbuf_add(
        reason,
        " has no `auth` settings, and would let every client in; start it with the cluster's "
        "configuration (-c FILE), or set auth.chain and permissions if it is to be open");
}

bool open_nodes_refuse(const struct membership *membership, const struct member_record *record,
                       struct strbuf *reason)
{
    if (!mesh_config_requires_logins(membership->context->config) ||
        is_returning(membership, record) || has_open_member(&membership->members))
        return false;
    write_reason(reason, record->name);
    return true;
}

void open_nodes_stop_if_starting(struct membership *membership, struct span by, struct span reason)
{
    if (!membership->seed_wait.is_ready && open_nodes_is_newcomer(membership))
        refusal_stop(membership, NOTICE_MESH_REFUSED, by, reason);
}

void open_nodes_refusal_received(struct membership *membership, struct span by)
{
    struct context *context = membership->context;
    struct strbuf reason;
    if (!open_nodes_is_newcomer(membership))
        return;
    write_reason(&reason, span_text(context->config->name));
    open_nodes_stop_if_starting(membership, by, strbuf_span(&reason));
    if (!membership->refusal.is_final &&
        log_limiter_admit(&membership->log_limiter, membership_refusal_source(by, ERROR_DENIED),
                          context->now_ns))
        outbox_notice(context->outbox, NOTICE_REFUSED_BY, NULL,
                      (struct span[3]){by, strbuf_span(&reason)});
}
