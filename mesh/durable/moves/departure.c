/* departure.c - the caller polls, so requests are simply repeated until they are answered. */
#include "mesh/durable/moves/departure.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/hint_queues.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/node/disk_sync.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/session_terms.h"
#include "mesh/sessions/will_state.h"
#include "mesh/topics/retained_values.h"
#include "proto/log.h"

enum { RESEND_MS = 250, POLL_MS = 5 };

enum { AUDIT_WORK = 4 }; /* for slices of up to five milliseconds */

void departure_announce(struct durable *durable)
{
    member_status_enter_state(durable, STATUS_LEAVING);
    member_status_publish(durable);
}

void departure_announce_stop(struct durable *durable)
{
    if (durable->status.own.state == STATUS_SERVING)
        member_status_enter_state(durable, STATUS_STOPPING);
    member_status_publish(durable);
}

void departure_begin(struct durable *durable)
{
    durable->departure.is_draining = true;
    member_status_review_in(durable, 0);
}

/* ---- what is left ---- */

static uint32_t count_staying(const struct durable *durable)
{
    const struct durable_peer *peer;
    uint32_t staying = 0;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        staying += member_status_is_staying(peer);
    return staying;
}

/* Counts this node too, unless it is leaving. */
static uint32_t count_remaining(const struct durable *durable)
{
    return count_staying(durable) + (durable->status.own.state != STATUS_LEAVING);
}

/* Returns whether the remaining nodes cannot commit sessions on their own. */
static bool breaks_quorum(const struct durable *durable)
{
    return durable->quorum.replicas > 0 && durable->env.context->config->persists_topics &&
           (count_remaining(durable) <= durable->quorum.replicas || durable->sync.lacks_members);
}

bool departure_keeps_files(const struct durable *durable)
{
    const struct mesh_config *config = durable->env.context->config;
    /* The last node of a larger cluster is probably about to stop too. */
    return breaks_quorum(durable) ||
           (config->persists_topics && config->expect > 2 && count_remaining(durable) == 1);
}

/* Counts the members that take over what this node has. */
static uint32_t count_successors(const struct durable *durable)
{
    return breaks_quorum(durable) ? 0 : count_staying(durable);
}

bool departure_has_staying_member(const struct durable *durable)
{
    return count_staying(durable) > 0;
}

bool departure_cannot_commit(const struct durable *durable)
{
    return durable->quorum.replicas > 0 && durable->sync.lacks_members;
}

/* Counts the staying members that have a replica of the session. With needs_slot, they must also be
 * able to host it. */
static uint32_t count_staying_copies(const struct durable *durable, const struct named *named,
                                     bool needs_slot)
{
    uint32_t copies = 0;
    for (uint32_t i = 0; i < named->host.holder_count; i++) {
        const struct holder *holder = &named->host.holders[i];
        copies += named_has_copy(durable, holder) && member_status_is_staying(holder->peer) &&
                  !(needs_slot && holder->peer->status.is_full);
    }
    return copies;
}

static bool is_resumable(const struct durable *durable, const struct named *named)
{
    return named->session->is_durable && !host_state_ends_here(durable, named);
}

/* Returns whether a staying member has taken the session over. It is then no longer a holder. */
static bool has_staying_receiver(const struct durable *durable, const struct named *named)
{
    const struct durable_peer *peer = durable_peer_of(durable, host_state_receiver(durable, named));
    return peer != NULL && member_status_is_staying(peer) &&
           named->host.transfer.kind == DURABLE_HANDOVER &&
           directory_locate(durable->env.directory, named->id).instance == peer->instance;
}

/* Returns whether a hosted session or its will would be lost if this node stopped now. */
static bool is_at_risk(const struct durable *durable, const struct named *named)
{
    bool has_will =
        will_state_of(named->session) != WILL_NONE && durable_replicas_wanted(durable) > 0;
    return named->host.is_stored && (is_resumable(durable, named) || has_will) &&
           count_staying_copies(durable, named, is_resumable(durable, named)) == 0 &&
           !has_staying_receiver(durable, named);
}

/* Returns whether a quorum needs this node's copy of a large inbox. Without it, no message of the
 * session's host commits until the inbox has reached another member, which can take minutes. A
 * small one gets there in one step. */
static bool is_needed_for_quorum(const struct durable *durable, struct named *named)
{
    uint32_t replicas = durable->quorum.replicas;
    if (replicas == 0 || name_index_is_queue(&named->key) ||
        durable_fits_step(durable, named_inbox(durable, named), 0) ||
        count_staying(durable) <= replicas)
        return false;
    if (named->session != NULL) {
        uint32_t copies =
            count_staying_copies(durable, named, false) + has_staying_receiver(durable, named);
        return is_resumable(durable, named) && copies <= replicas;
    }
    /* The host drops this replica as soon as a staying member has the one that replaces it. */
    const struct durable_peer *host = named->replica.source;
    return named->replica.state == REPLICA_FOLLOWING && host != NULL &&
           member_status_is_staying(host) && durable_replicas_wanted(durable) <= replicas;
}

/* Returns whether a hosted session's replicas would repeat what is still on its way to other nodes,
 * or, once the node has stopped sequencing, whether it is at risk until its transfer arrives. */
static bool is_unsettled(const struct durable *durable, const struct named *named)
{
    if (!departure_cannot_commit(durable) && host_state_awaits_answers(durable, named))
        return true;
    return durable->departure.is_retired && host_state_is_frozen(durable, named) &&
           is_at_risk(durable, named);
}

bool departure_audit(struct durable *durable, bool may_wait)
{
    struct departure *departure = &durable->departure;
    if (departure->slot == 0)
        departure->at_risk = 0;
    for (uint32_t left = context_slice(durable->env.context, AUDIT_WORK); left > 0; left--) {
        struct named *named = slots_next(&durable->table.named, &departure->slot);
        if (named == NULL || (named->session != NULL && may_wait && is_unsettled(durable, named))) {
            departure->slot = 0;
            return named == NULL;
        }
        if (departure->is_draining)
            departure->at_risk += (named->session != NULL && is_at_risk(durable, named)) ||
                                  is_needed_for_quorum(durable, named);
    }
    return false;
}

static bool has_handed_over(const struct durable *durable, uint32_t staying)
{
    const struct durable_peer *peer;
    const struct named *named;
    if (durable->table.unhosted > 0 || durable->adoption.replica_scan.is_running ||
        (durable->quorum.replicas > 0 && durable->table.orphans.count > 0))
        return false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        bool has_other_holder = staying > (member_status_is_staying(peer) ? 1U : 0U) &&
                                staying > durable->quorum.replicas;
        if (peer->in.replicas > 0 && has_other_holder && peer->is_member)
            return false;
    }
    for (uint32_t slot = 0; durable->table.by_key.count > 0 &&
                            (named = slots_next(&durable->table.named, &slot)) != NULL;) {
        if (named->session != NULL && (is_resumable(durable, named) || is_at_risk(durable, named)))
            return false;
    }
    return hint_queues_are_flushed(durable) && !peer_stream_is_busy(durable);
}

/* ---- confirmations ---- */

static void begin_request(struct departure *departure, bool is_final)
{
    departure->request++;
    departure->sent_ns = 0;
    departure->is_final = is_final;
    departure->covered_count = departure->undropped_count;
}

static uint64_t own_log_head(const struct durable *durable)
{
    uint8_t buffer[64];
    struct span heads = retained_values_heads(durable->env.topics, buffer, sizeof buffer);
    struct log_head own;
    enum error error;
    require(schema_group_next(&log_head_schema, &heads, &own, &error));
    return own.have;
}

/* Returns whether all staying members that understand the request have answered it, and sends it to
 * the others. *is_saved: every staying member has answered, and has a file. */
static bool poll_members(struct durable *durable, bool syncs, bool *is_saved)
{
    struct departure *departure = &durable->departure;
    const struct durable_op op = {.type = DURABLE_CONFIRM,
                                  .handle = departure->request,
                                  .number = own_log_head(durable),
                                  .is_whole = syncs};
    const struct durable_peer *peer;
    bool is_due = durable_now_ns(durable) - departure->sent_ns >=
                  retry_pause_ns(durable->env.context, RESEND_MS, 0);
    bool is_answered = true;
    *is_saved = true;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!member_status_is_staying(peer))
            continue;
        bool has_answered = peer->departure.confirmed == departure->request;
        *is_saved = *is_saved && has_answered && peer->departure.has_file;
        if (has_answered)
            continue;
        is_answered = false;
        if (is_due)
            peer_stream_send(durable, peer->instance, &op);
    }
    if (is_due)
        departure->sent_ns = durable_now_ns(durable);
    return is_answered;
}

/* Drops the first sessions that have left from the file. */
static void drop_saved(struct durable *durable, uint32_t count)
{
    struct departure *departure = &durable->departure;
    for (; count > 0; count--) {
        const uint64_t *handle = chain_front(&departure->undropped);
        session_file_drop(&durable->file, *handle);
        chain_pop(&durable->emitter->chains, &departure->undropped);
        departure->undropped_count--;
    }
}

bool departure_advance(struct durable *durable, bool has_clients)
{
    struct departure *departure = &durable->departure;
    uint32_t staying = count_successors(durable);
    bool is_empty = !has_clients && durable->migration.count == 0 &&
                    (staying == 0 || has_handed_over(durable, staying));
    bool is_saved = false;
    if (staying == 0 || !durable->replicator.reports_buckets) /* its file has never had a session */
        return is_empty;
    departure->is_final = departure->is_final && is_empty;
    if (departure->request > 0 && !poll_members(durable, true, &is_saved))
        return false;
    is_saved = is_saved && !departure_keeps_files(durable);
    if (is_saved)
        drop_saved(durable, departure->covered_count);
    departure->covered_count = 0;
    departure->is_saved = departure->is_final && is_saved;
    if (departure->is_final)
        return true;
    if (is_empty || (departure->undropped_count > 0 &&
                     durable_now_ns(durable) - departure->sent_ns >= RESEND_MS * MS_NS / 2))
        begin_request(departure, is_empty);
    return false;
}

bool departure_confirm_log(struct durable *durable)
{
    struct departure *departure = &durable->departure;
    bool is_saved;
    /* The hosts' files prevail over this node's, so they must have what its replicas confirmed. */
    bool syncs = !departure->is_draining && durable->replicator.reports_buckets &&
                 durable->env.context->config->syncs_alone;
    if (!departure->is_draining && !syncs)
        return true;
    if (!departure->is_retired)
        begin_request(departure, false);
    departure->is_retired = true;
    return poll_members(durable, syncs, &is_saved) && durable->migration.count == 0;
}

bool departure_awaits_hosts(const struct durable *durable, bool reports)
{
    const struct departure *departure = &durable->departure;
    const struct durable_peer *peer;
    bool awaits = false;
    if (departure->is_draining || !departure->is_retired)
        return false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!member_status_is_staying(peer) || peer->in.replicas == 0 ||
            peer->departure.confirmed == departure->request)
            continue;
        awaits = true;
        const struct node *node = peers_find(durable->env.peers, peer->instance);
        if (reports && node != NULL)
            outbox_notice(durable->env.context->outbox, NOTICE_STOP_UNCONFIRMED,
                          (const uint64_t[4]){peer->in.replicas},
                          (const struct span[3]){peers_name(node)});
    }
    return awaits;
}

uint32_t departure_finish(struct durable *durable)
{
    struct departure *departure = &durable->departure;
    bool was_draining = departure->is_draining, has_staying = count_successors(durable) > 0;
    uint32_t at_risk = durable->table.unhosted + departure->at_risk;
    departure->is_draining = false;
    if (was_draining && has_staying)
        at_risk += hint_queues_report_stranded(durable);
    session_file_end_drain(&durable->file, departure->is_saved && has_staying && at_risk == 0);
    /* If all members leave, each writes what it has, including what it has just received. */
    departure->covered_count =
        durable->file.is_emptied || !has_staying ? departure->undropped_count : 0;
    /* A lost member may only be cut off, and then the cluster goes on without these sessions. */
    bool cluster_continues = has_staying || durable->env.lost_nodes->is_unreplaced;
    return was_draining && cluster_continues && !breaks_quorum(durable) ? at_risk : 0;
}

bool departure_trim_file(struct durable *durable)
{
    struct departure *departure = &durable->departure;
    for (uint32_t left = context_slice(durable->env.context, AUDIT_WORK); left > 0; left--) {
        struct named *named = NULL;
        if (departure->covered_count > 0) {
            departure->covered_count--;
            drop_saved(durable, 1);
        } else if (durable->file.is_emptied &&
                   (named = slots_next(&durable->table.named, &departure->slot)) != NULL) {
            named_drop_from_file(durable, named);
        } else {
            return true;
        }
    }
    return false;
}

/* ---- staying members ---- */

void departure_receive(struct durable *durable, struct durable_peer *peer,
                       const struct durable_op *op)
{
    struct departure_peer *exchange = &peer->departure;
    if (op->type == DURABLE_CONFIRMED) {
        exchange->confirmed = op->handle;
        exchange->has_file = op->is_whole;
    } else if (op->handle != exchange->request) {
        exchange->request = op->handle;
        exchange->head = op->number;
        exchange->is_departing = true;
        exchange->batch =
            op->is_whole ? disk_sync_force(durable->env.context, MESH_FILE_SESSIONS) : 0;
        member_status_review_in(durable, 0);
    }
}

void departure_answer(struct durable *durable)
{
    struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        struct departure_peer *exchange = &peer->departure;
        if (exchange->request == 0 || !peer->is_member)
            continue;
        if (!retained_values_has_log(durable->env.topics, peer->instance, exchange->head) ||
            !disk_sync_is_done(durable->env.context, MESH_FILE_SESSIONS, exchange->batch)) {
            member_status_review_in(durable, POLL_MS);
            continue;
        }
        peer_stream_send(durable, peer->instance,
                         &(struct durable_op){.type = DURABLE_CONFIRMED,
                                              .handle = exchange->request,
                                              .is_whole = exchange->batch != 0});
        exchange->request = 0;
    }
}

void departure_restart_audit(struct durable *durable)
{
    durable->departure.slot = 0;
}

void departure_clear(struct durable *durable)
{
    chain_clear(&durable->emitter->chains, &durable->departure.undropped);
}
