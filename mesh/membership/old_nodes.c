#include "mesh/membership/old_nodes.h"

#include "mesh/membership/internal.h"

/* A running node redials this one, or appears in the members' tables, several times within this. */
#define RUNNING_NS (60000 * MS_NS)

const struct strbuf *old_nodes_check(struct membership *membership,
                                     const struct member_record *record)
{
    struct old_nodes *old = &membership->old_nodes;
    if (!features_is_too_old(record->version))
        return NULL;
    old->instance = record->instance;
    old->met_ns = membership->context->now_ns;
    strbuf_start(&old->address, "");
    strbuf_add_span(&old->address, record->gossip_address);
    strbuf_start(&old->reason, "");
    strbuf_add_span(&old->reason, record->name);
    strbuf_add(&old->reason, " runs ");
    strbuf_add_span(&old->reason, record->version);
    strbuf_add(&old->reason, ", but weft " WEFT_VERSION " needs members of 0.");
    strbuf_add_number(&old->reason, FEATURES_OLDEST_RELEASE);
    strbuf_add(&old->reason, ".0 or later; upgrade all nodes to 0.");
    strbuf_add_number(&old->reason, FEATURES_OLDEST_RELEASE);
    strbuf_add(&old->reason,
               ".0 first, or stop all nodes and start " WEFT_VERSION " on their files");
    return &old->reason;
}

static void stop_node(struct membership *membership)
{
    const struct old_nodes *old = &membership->old_nodes;
    refusal_stop(membership, NOTICE_MESH_REFUSED, strbuf_span(&old->address),
                 strbuf_span(&old->reason));
}

bool old_nodes_exclude(struct membership *membership, const struct member_record *record)
{
    if (record->state == MEMBER_DEAD || record->state == MEMBER_LEFT) {
        if (record->instance == membership->old_nodes.instance)
            membership->old_nodes.instance = 0;
        return false; /* it adds no member, and this node may be its successor */
    }
    if (old_nodes_check(membership, record) == NULL)
        return false;
    if (!membership->join.has_joined)
        stop_node(membership);
    return true;
}

const struct old_nodes *old_nodes_running(const struct membership *membership)
{
    const struct old_nodes *old = &membership->old_nodes;
    return old->instance != 0 && membership->context->now_ns - old->met_ns < RUNNING_NS ? old
                                                                                        : NULL;
}

bool old_nodes_may_serve(struct membership *membership)
{
    if (membership->seed_wait.is_established || membership->context->has_met_cluster ||
        old_nodes_running(membership) == NULL)
        return true;
    stop_node(membership);
    return false;
}
