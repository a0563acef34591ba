/* named_control.c - commands wait for the same tickets as emitted messages do. */
#include "mesh/durable/named_control.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/emit/api/lost_sessions.h"
#include "mesh/service_base/lost_names.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"

bool named_control_is_moving(const struct durable *durable, const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    if (durable_holds_input(durable))
        return named == NULL ? session->is_replica_listed : named->host.is_stored;
    if (named == NULL)
        return false;
    if (host_state_is_frozen(durable, named) || durable->node.stage == DURABLE_LEFT)
        return true;
    if (named->host.contested_ns == 0 || !named_recipient(durable, named)->is_refusing)
        return false;
    /* The sender of a handover is listed for a moment longer too, but with a lower number. */
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    return holders.has_same_session && holders.live.name.number >= named->host.name.number;
}

bool named_control_has_rival(const struct durable *durable, const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    if (named != NULL) {
        const struct name_holders holders = name_index_find(durable, &named->key, named->id);
        return holders.live.instance != 0 || holders.has_pending;
    }
    return directory_locate(durable->env.directory, session->id).instance !=
           durable->env.context->instance;
}

bool named_control_has_lasting_namesake(const struct durable *durable,
                                        const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    if (named == NULL || named->host.contested_ns == 0)
        return false;
    const struct name_holders holders = name_index_find(durable, &named->key, named->id);
    return !holders.has_same_session && !holders.has_pending &&
           durable_now_ns(durable) - named->host.contested_ns >= HANDOVER_MERGE_MS * MS_NS;
}

uint8_t named_control_gaps(const struct durable *durable)
{
    if (durable->node.stage >= DURABLE_STOPPING)
        return RESULT_GAP_MOVING;
    if (!durable_is_adopting(durable))
        return durable->table.overflow > 0 ? RESULT_GAP_STRANDED | RESULT_GAP_UNHOSTED : 0;
    return durable->sync.lacks_members ? RESULT_GAP_STRANDED : RESULT_GAP_SETTLING;
}

const struct node *named_control_find_keeper(const struct service_env *env,
                                             const struct lost_host *host)
{
    const struct span name = peers_name(&host->node);
    const struct node *other = NULL;
    bool is_absent = name.bytes > 0 && peers_named(env->peers, name) == NULL;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (lost->state == LOST_REMOVED)
            is_absent = is_absent && !span_equal(peers_name(&lost->node), name);
        else if (lost_nodes_is_expected(env, lost) &&
                 lost->lost_ns < host->lost_ns + LOST_ORPHANED_MS * MS_NS)
            other = &lost->node;
    }
    /* A node that has started since the loss has the host's name only from the members' reports. */
    const struct lost_node *reported = lost_nodes_find(env, host->instance);
    if (name.bytes == 0 && other != NULL && reported != NULL && reported->state != LOST_REMOVED)
        return &reported->node;
    return is_absent ? &host->node : other;
}

/* Returns the absent node that may bring back sessions of the host; NULL: it has none. */
static const struct node *find_stranded(const struct durable *durable, struct lost_host *host)
{
    return lost_hosts_has_unreachable(durable->emitter, host)
               ? named_control_find_keeper(&durable->env, host)
               : NULL;
}

uint32_t named_control_count_stranded(const struct durable *durable, struct lost_names *keepers)
{
    uint32_t sessions = 0;
    keepers->bytes = 0;
    for (struct lost_host *host = lost_hosts_at(durable->emitter->lost.hosts.first); host != NULL;
         host = lost_hosts_at(host->link.next)) {
        const struct node *node = find_stranded(durable, host);
        if (node == NULL)
            continue;
        lost_names_add(keepers, node);
        sessions += host->missing > 0 ? host->missing : 1; /* its first scan may still be running */
    }
    return sessions;
}

uint8_t named_control_lost_gaps(const struct durable *durable, const struct node **keeper)
{
    uint8_t gaps = 0;
    for (struct lost_host *host = lost_hosts_at(durable->emitter->lost.hosts.first); host != NULL;
         host = lost_hosts_at(host->link.next)) {
        const struct node *node = find_stranded(durable, host);
        if (node == NULL)
            continue;
        /* Shortly after the loss, a replica is probably about to be adopted, or this node has yet
         * to learn that it was. Another round of the command then reaches the session. A joiner
         * tracks the host only since it has pulled its shard, which may be long after the loss. */
        const struct lost_node *lost = lost_nodes_find(&durable->env, host->instance);
        uint64_t lost_ns =
            lost != NULL && lost->state == LOST_EXPECTED ? lost->lost_ns : host->lost_ns;
        bool is_recent = durable_replicas_wanted(durable) > 0 &&
                         durable_now_ns(durable) - lost_ns < LOST_OFFER_MS * MS_NS;
        gaps |= is_recent ? RESULT_GAP_SETTLING : RESULT_GAP_UNREACHABLE;
        if (keeper != NULL && !is_recent)
            *keeper = node;
    }
    return gaps;
}

bool named_control_may_adopt(const struct durable *durable)
{
    return peer_stream_is_busy(durable);
}

const uint8_t *named_control_proof(const struct durable *durable, const struct session *session)
{
    const struct named *named = durable->table.by_slot[session->slot];
    if (named != NULL)
        return named->key.bytes;
    return session->reconnect_ms > 0 ? session->token_hash : NULL;
}

bool named_control_fence(struct durable *durable, uint64_t instance)
{
    struct durable_peer *peer = durable_peer_of(durable, instance);
    if (peer == NULL || !peer->is_member || peer->out.has_failed)
        return false;
    const struct op_chunk *last = peer->out.ops.last;
    if (last == NULL || peer->out.ops.is_sealed || last->ticket == 0)
        op_stream_write(peer_stream_writer(durable, peer, true),
                        &(struct durable_op){.type = DURABLE_FENCE});
    return true;
}

bool named_control_changed(struct durable *durable, const struct session *session)
{
    struct named *named = durable->table.by_slot[session->slot];
    if (!named->host.is_stored)
        return false;
    named_store(durable, named); /* an adopted session may not have its new replicas yet */
    named_changed(durable, named, RECIPIENT_CHANGED_RECORD);
    /* The sender of a handover would continue its own copy if this node failed now. */
    if (named->host.contested_ns != 0)
        (void)named_control_fence(durable,
                                  name_index_find(durable, &named->key, named->id).live.instance);
    return named->host.holder_count > 0 || named->host.must_place;
}

uint64_t named_control_ticket(struct durable *durable)
{
    return durable_take_ticket(durable);
}

bool named_control_has_committed(const struct durable *durable, uint64_t ticket)
{
    return ticket <= durable->emitter->gate.committed;
}

bool named_control_was_absent(const struct durable *durable, uint64_t since_ns)
{
    return durable->sync.may_be_dead && durable->sync.began_ns >= since_ns;
}

void named_control_end_grace(struct durable *durable, const struct session *session)
{
    struct named *named = durable->table.by_slot[session->slot];
    if (named != NULL && named->host.grace_ns > durable_now_ns(durable))
        named->host.grace_ns = durable_now_ns(durable);
}

bool named_control_has_due_will(const struct durable *durable, uint32_t slot, uint64_t by_ns)
{
    const struct named *named = durable->table.by_slot[slot];
    if (named == NULL || named->host.life == HOST_CONNECTED ||
        will_state_of(named->session) == WILL_NONE)
        return false;
    return named->host.grace_ns <= by_ns &&
           (named->host.life == HOST_ENDING || named->host.will_ns <= by_ns);
}
